//! Asks the agents about their packages and units.

use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use rollcall_planning::{Cluster as _, Inspected, LockWait, NodeAnswer};
use rollcall_proto::v1;
use rollcall_upgrades::NodeTexts;
use tonic::Streaming;

use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{assignments, refusal_of_stream};

/// BOUND: how often a broken stream is opened again, each time at another peer.
const MAX_ATTEMPTS: usize = 3;

/// BOUND: the wait for the next answer. A peer answers for a silent agent before that.
const SILENCE_LIMIT: Duration = Duration::from_secs(330);

/// Returns the answers in the order of the nodes' names, and prints their warnings.
pub async fn inspect(request: v1::InspectRequest, app: &App) -> Result<Vec<Inspected>, Failure> {
    let is_refresh = request.query.as_ref().is_some_and(|query| query.refresh);
    let doing = if is_refresh { "refreshing the package lists" } else { "asking the nodes" };
    let open =
        async || app.client.call(request.clone(), async |channel, it| assignments(channel).inspect(it).await).await;
    Ok(Inspected::all_of(gather(doing, open, app).await?, app))
}

/// Prints the warnings, each a node's name and a text.
pub fn warn_of<'a>(warnings: impl Iterator<Item = (&'a str, String)>, app: &App) {
    app.warn_of(&warnings.collect());
}

/// Reads a stream with one answer for each node, and asks again while a package manager is locked. A terminal shows
/// `doing` meanwhile.
pub async fn gather<Answer: NodeAnswer>(
    doing: &'static str,
    open: impl AsyncFn() -> Result<Streaming<Answer>, Failure>,
    app: &App,
) -> Result<Vec<Answer>, Failure> {
    let begun = Instant::now();
    let mut wait = LockWait::default();
    loop {
        let answers = fold_answers(doing, &open, Vec::push, app).await?;
        if !wait.goes_on(&answers, begun.elapsed(), |text| app.output.note(text)) {
            return Ok(answers);
        }
        tokio::time::sleep(LockWait::PAUSE).await;
    }
}

/// Reads a stream with one answer for each node into a `T`. After a broken stream it begins again at another peer.
pub async fn fold_answers<Answer, T: Default>(
    doing: &'static str,
    open: impl AsyncFn() -> Result<Streaming<Answer>, Failure>,
    add: impl Fn(&mut T, Answer),
    app: &App,
) -> Result<T, Failure> {
    fold_stream(&spinner(doing, "{spinner} {msg}: {pos} answered"), open, add, app).await
}

/// Shows `doing` at a terminal, until it is dropped.
pub fn spinner(doing: &'static str, template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template).expect("the template is valid");
    let progress = ProgressBar::no_length().with_style(style).with_message(doing).with_finish(ProgressFinish::AndClear);
    progress.enable_steady_tick(Duration::from_millis(100));
    progress
}

/// Like [`fold_answers`], for any stream. `progress` counts its messages.
pub async fn fold_stream<Answer, T: Default>(
    progress: &ProgressBar,
    open: impl AsyncFn() -> Result<Streaming<Answer>, Failure>,
    mut add: impl FnMut(&mut T, Answer),
    app: &App,
) -> Result<T, Failure> {
    let mut cause = String::new();
    for _ in 0..MAX_ATTEMPTS {
        let (mut stream, mut answers) = (open().await?, T::default());
        progress.set_position(0);
        while let Ok(message) = tokio::time::timeout(SILENCE_LIMIT, stream.message()).await {
            match message {
                Ok(Some(answer)) => {
                    add(&mut answers, answer);
                    progress.inc(1);
                }
                Ok(None) => return Ok(answers),
                Err(status) => {
                    cause = format!(": {}", status.message());
                    refusal_of_stream(status)?;
                    break;
                }
            }
        }
        app.client.prefer_another();
    }
    Err(Failure::Unreachable(format!("the connection broke each time before all nodes had answered{cause}")))
}

/// Fails with `heading` and the problems, each a node's name and a text, if there are any.
pub fn refuse_problems<'a>(heading: &str, problems: impl Iterator<Item = (&'a str, String)>) -> Result<(), Failure> {
    let problems = NodeTexts::from_iter(problems);
    if problems.is_empty() { Ok(()) } else { Err(Failure::Failed(format!("{heading}{problems}"))) }
}
