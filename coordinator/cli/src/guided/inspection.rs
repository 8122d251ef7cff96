//! Asks the agents about their packages and units.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use rollcall_ident::natural_key;
use rollcall_proto::v1;
use rollcall_upgrades::NodeTexts;
use tonic::Streaming;

use crate::app::App;
use crate::client::{assignments, refusal_of_stream};
use crate::failure::Failure;

/// BOUND: how often a broken stream is opened again, each time at another peer.
const MAX_ATTEMPTS: usize = 3;

/// BOUND: the wait for the next answer. A peer answers for a silent agent before that.
const SILENCE_LIMIT: Duration = Duration::from_secs(330);

/// BOUND: the wait for another program that uses a machine's package manager. A step waits as long.
const LOCK_PATIENCE: Duration = Duration::from_secs(600);

/// An agent waits up to a minute itself before it answers that its package manager is locked.
const LOCK_RETRY: Duration = Duration::from_secs(1);

/// An answer that may say that its machine's package manager is in use.
pub trait NodeAnswer {
    /// The node's name, and why it has no complete answer.
    fn problems(&self) -> (&str, Vec<&str>);

    /// Agents of every version say it in these words.
    fn lock_holder(&self) -> Option<(&str, String)> {
        let (name, problems) = self.problems();
        let start_in = |problem: &str| problem.find("apt is locked").or_else(|| problem.find("dnf is locked"));
        problems.into_iter().find_map(|problem| Some((name, problem[start_in(problem)?..].to_owned())))
    }
}

impl NodeAnswer for v1::InspectResponse {
    fn problems(&self) -> (&str, Vec<&str>) {
        (&self.node_name, self.inventory.iter().flat_map(|it| [&*it.problem, &*it.plan_problem]).collect())
    }
}

impl NodeAnswer for v1::MachinePlan {
    fn problems(&self) -> (&str, Vec<&str>) {
        (&self.node_name, vec![&self.problem])
    }
}

/// One node's answer.
#[derive(Debug, Clone)]
pub struct Inspected {
    pub id: String,
    pub name: String,
    pub inventory: v1::Inventory,
}

impl Inspected {
    /// Why it gave no inventory.
    pub fn problem(&self) -> Option<String> {
        Some(self.inventory.problem.clone()).filter(|problem| !problem.is_empty())
    }

    /// Why a group can't assign it.
    pub fn obstacle_to_assignment(&self) -> Option<String> {
        const DECLINED: &str =
            "it accepts no assigned services; set `managed = true` in its agent's config, and restart that";
        self.problem().or_else(|| (!self.inventory.managed && !self.inventory.own_service).then(|| DECLINED.to_owned()))
    }

    pub fn package(&self, name: &str) -> Option<&v1::InstalledPackage> {
        self.inventory.packages.iter().find(|package| package.name == name)
    }
}

/// A version of the package that these nodes have, with its manager and any epoch that they know.
pub fn package_version(packages: &[&v1::InstalledPackage], version: &str) -> Option<v1::PackageVersion> {
    // Agents before 0.4 name no manager.
    let manager = packages.iter().map(|package| &package.manager).max()?.clone();
    let lists_it = |package: &&&v1::InstalledPackage| {
        let mut listed = package.offered.iter().chain(&package.available).chain([&package.version]);
        package.manager == "dnf" && listed.any(|listed| listed == version)
    };
    let version = match packages.iter().find(lists_it) {
        Some(package) => format!("{}:{version}", package.epochs.get(version).unwrap_or(&0)),
        None => version.to_owned(),
    };
    Some(v1::PackageVersion { manager, version })
}

/// Returns the answers in the order of the nodes' names, and prints their warnings.
pub async fn inspect(request: v1::InspectRequest, app: &App) -> Result<Vec<Inspected>, Failure> {
    let is_refresh = request.query.as_ref().is_some_and(|query| query.refresh);
    let doing = if is_refresh { "refreshing the package lists" } else { "asking the nodes" };
    let open =
        async || app.client.call(request.clone(), async |channel, it| assignments(channel).inspect(it).await).await;
    let answers = gather(doing, open, app).await?.into_iter().map(|answer| Inspected {
        id: answer.node_id,
        name: answer.node_name,
        inventory: answer.inventory.unwrap_or_default(),
    });
    let mut answers: Vec<_> = answers.collect();
    answers.sort_by_cached_key(|node| natural_key(&node.name));
    let warnings = answers.iter().flat_map(|node| node.inventory.warnings.iter().map(|it| (&*node.name, it.clone())));
    warn_of(warnings, app);
    Ok(answers)
}

/// Prints the warnings, each a node's name and a text.
pub fn warn_of<'a>(warnings: impl Iterator<Item = (&'a str, String)>, app: &App) {
    NodeTexts::from_iter(warnings).lines().for_each(|line| app.output.note(&format!("warning: {line}")));
}

/// Reads a stream with one answer for each node, and asks again while a package manager is locked. A terminal shows
/// `doing` meanwhile.
pub async fn gather<Answer: NodeAnswer>(
    doing: &'static str,
    open: impl AsyncFn() -> Result<Streaming<Answer>, Failure>,
    app: &App,
) -> Result<Vec<Answer>, Failure> {
    let (begun, mut said) = (Instant::now(), BTreeSet::new());
    loop {
        let answers = fold_answers(doing, &open, Vec::push, app).await?;
        let holders = NodeTexts::from_iter(answers.iter().filter_map(NodeAnswer::lock_holder));
        if holders.is_empty() || begun.elapsed() >= LOCK_PATIENCE {
            return Ok(answers);
        }
        for line in holders.lines().filter(|line| said.insert(line.clone())) {
            app.output.note(&format!("waiting for up to {} minutes: {line}", LOCK_PATIENCE.as_secs() / 60));
        }
        tokio::time::sleep(LOCK_RETRY).await;
    }
}

/// Reads a stream with one answer for each node into a `T`. After a broken stream it begins again at another peer.
pub async fn fold_answers<Answer, T: Default>(
    doing: &'static str,
    open: impl AsyncFn() -> Result<Streaming<Answer>, Failure>,
    add: impl Fn(&mut T, Answer),
    app: &App,
) -> Result<T, Failure> {
    let style = ProgressStyle::with_template("{spinner} {msg}: {pos} answered").expect("the template is valid");
    let progress = ProgressBar::no_length().with_style(style).with_message(doing).with_finish(ProgressFinish::AndClear);
    progress.enable_steady_tick(Duration::from_millis(100));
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
                    refusal_of_stream(status)?;
                    break;
                }
            }
        }
        app.client.prefer_another();
    }
    Err(Failure::Unreachable("the connection broke each time before all nodes had answered".to_owned()))
}

/// Fails with `heading` and the problems, each a node's name and a text, if there are any.
pub fn refuse_problems<'a>(heading: &str, problems: impl Iterator<Item = (&'a str, String)>) -> Result<(), Failure> {
    let problems = NodeTexts::from_iter(problems);
    if problems.is_empty() { Ok(()) } else { Err(Failure::Failed(format!("{heading}{problems}"))) }
}
