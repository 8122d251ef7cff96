//! `rollout status --watch`: follows a rollout until it ends.
//!
//! A terminal gets a bar per node ([`bars`]); anything else gets a line per node ([`lines`]); programs get one
//! document per change. A stream that breaks is opened again at another peer: the watch lasts as long as the rollout.

mod bars;
mod clock;
mod job_output;
mod lines;
mod position;
mod status_screen;
mod task_end;
mod views;
mod waits;

pub use status_screen::StatusScreen;
pub use views::follow_view;

use std::time::Duration;

use rollcall_proto::{WatchedRollout, v1};
use tokio::time::Instant;
use tokio_stream::StreamExt as _;
use tonic::{Status, Streaming};

use self::job_output::JobOutput;
use crate::display::output::{Output, duration};
use crate::display::table::{paused_by_line, step_note};
use crate::display::view::{At, RolloutView, StepView, WaitingOnView};
use crate::input::args::{Format, RolloutSubject};
use crate::input::config::is_capable_terminal;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{RECONNECT_AFTER, WATCH_GRACE, refusal_of_stream, rollouts};

/// How often durations and soak progress are redrawn.
const TICK: Duration = Duration::from_millis(100);

/// A turn's wait is news only after this time. The default soak and a restart of the agent take less.
const USUAL_WAIT: Duration = Duration::from_secs(15);

/// BOUND: the last lines of a failed hook's output that the end of a watch shows.
const OUTPUT_LINES: usize = 5;

/// How a watch is shown.
enum Screen<'a> {
    Bars(Box<bars::Bars>),
    Lines(Box<lines::Lines<'a>>),
    Documents(&'a Output),
    /// Only what the commands of a `run --now` print. It holds the last reason to wait, which goes to stderr.
    CommandOutput(&'a Output, Option<String>),
    /// The command prints one document of its own at the end.
    Nothing,
}

/// What a watch inside a command waits for.
#[derive(Debug, Clone, Copy, Default)]
pub struct Patience {
    /// A failed prefetch counts only once the watch has lasted this long.
    pub for_prefetch: Duration,
    /// The watch ends with [`Failure::Postponed`] when the rollout waits for a window or for the end of a freeze.
    pub ends_when_closed: bool,
}

/// Watches a rollout until it ends. The exit code is 0 only on success.
pub async fn watch(subject: &RolloutSubject, fail_on_pause: bool, app: &App) -> Outcome {
    watch_on(Screen::open(&app.output), JobOutput::new(true, app), subject, fail_on_pause, Patience::default(), app)
        .await
}

/// Watches a rollout as the last part of a command, which fails if the rollout needs a person. Only tables show it.
pub async fn watch_within_command(subject: &RolloutSubject, patience: Patience, app: &App) -> Outcome {
    let screen = if app.output.format() == Format::Table { Screen::open(&app.output) } else { Screen::Nothing };
    watch_on(screen, JobOutput::new(false, app), subject, true, patience, app).await
}

async fn watch_on<'a>(
    screen: Screen<'a>,
    job_output: JobOutput<'a>,
    subject: &RolloutSubject,
    fail_on_pause: bool,
    patience: Patience,
    app: &'a App,
) -> Outcome {
    let patient_until = Instant::now() + patience.for_prefetch;
    let ends_when_closed = patience.ends_when_closed;
    let mut watch = Watch {
        app,
        fail_on_pause,
        patient_until,
        ends_when_closed,
        subject: subject.clone(),
        screen,
        job_output,
        last: None,
    };
    let limit = app.config.watch_timeout;
    let outcome = tokio::select! {
        biased;
        Ok(()) = tokio::signal::ctrl_c() => Ok(Exit::Interrupted),
        outcome = watch.run() => outcome,
        () = tokio::time::sleep(limit.unwrap_or_default() + WATCH_GRACE), if limit.is_some() => {
            Err(watch.timed_out(limit.unwrap_or_default()))
        }
    };
    watch.screen.close();
    if matches!(outcome, Ok(Exit::Interrupted)) {
        let (id, group) = watch.subject.to_wire();
        let name = id + &group;
        app.output.note(&format!(
            "stopped watching; the rollout continues\n  `rollcall rollout status {name} --watch` watches it again, and \
             `rollcall rollout pause {name}` pauses it"
        ));
    }
    outcome
}

struct Watch<'a> {
    app: &'a App,
    subject: RolloutSubject,
    fail_on_pause: bool,
    patient_until: Instant,
    ends_when_closed: bool,
    screen: Screen<'a>,
    job_output: JobOutput<'a>,
    last: Option<RolloutView>,
}

impl Watch<'_> {
    async fn run(&mut self) -> Outcome {
        loop {
            match self.open_drawing().await {
                Ok(stream) => {
                    if let Some(ended) = self.follow(stream).await? {
                        self.summarize(&ended)?;
                        return outcome_of(&ended, self.app).await;
                    }
                }
                // After the first response, wait for an unreachable cluster to return.
                Err(Failure::Unreachable(_) | Failure::TimedOut(_)) if self.last.is_some() => {}
                Err(failure) => return Err(failure),
            }
            self.screen.reconnecting();
            self.app.client.prefer_another();
            tokio::time::sleep(RECONNECT_AFTER).await;
        }
    }

    /// Opens a stream and keeps redrawing meanwhile.
    async fn open_drawing(&mut self) -> Result<Streaming<v1::GetRolloutResponse>, Failure> {
        let opening = open(&self.subject, self.app);
        tokio::pin!(opening);
        let mut ticks = tokio::time::interval(TICK);
        loop {
            tokio::select! {
                stream = &mut opening => return stream,
                _ = ticks.tick() => self.screen.tick()?,
            }
        }
    }

    /// Shows the states from a stream. Returns the rollout once it has ended, or `None` if the stream ends first.
    async fn follow(&mut self, mut stream: Streaming<v1::GetRolloutResponse>) -> Result<Option<RolloutView>, Failure> {
        let mut ticks = tokio::time::interval(TICK);
        let mut watched = WatchedRollout::default();
        loop {
            let message = tokio::select! {
                message = stream.next() => message,
                Some((turn, lines)) = self.job_output.next() => {
                    self.job_output.show_followed(&turn, lines, &self.screen)?;
                    continue;
                }
                _ = ticks.tick() => {
                    self.screen.tick()?;
                    self.check_blocker()?;
                    continue;
                }
            };
            let Some(view) = rollout_of(message, &mut watched)? else { return Ok(None) };
            // Stay with this rollout after a reconnect, even if the group has a newer one.
            if let Ok(subject) = view.item.rollout_id.parse() {
                self.subject = subject;
            }
            if self.last.is_none() {
                if view.item.is_run_now() && self.job_output.shows_all() && self.screen.is_for_people() {
                    self.screen.close();
                    self.screen = Screen::CommandOutput(&self.app.output, None);
                }
                self.screen.begin(&view.item)?;
            }
            self.job_output.update(&view.item, &mut self.screen).await?;
            self.screen.update(&view)?;
            if view.item.is_ended() {
                return Ok(Some(view.item));
            }
            if self.fail_on_pause && view.item.status == "paused" {
                self.summarize(&view.item)?;
                return Err(pause_failure(&view.item));
            }
            self.last = Some(view.item);
            self.check_blocker()?;
        }
    }

    /// Says what a task has done on each machine.
    fn summarize(&mut self, rollout: &RolloutView) -> Result<(), Failure> {
        if rollout.task.is_none() || !self.screen.is_for_people() {
            return Ok(());
        }
        if matches!(self.screen, Screen::CommandOutput(..)) {
            if rollout.steps.iter().any(|step| step.phase != "succeeded") {
                self.app.output.note(&task_end::summary(self.app.output.page(), rollout));
            }
            return Ok(());
        }
        self.screen.close();
        self.app.output.line(&format!("\n{}", task_end::summary(self.app.output.page(), rollout)))
    }

    /// Fails if the last state needs a person.
    fn check_blocker(&self) -> Result<(), Failure> {
        let Some(rollout) = self.last.as_ref().filter(|_| self.fail_on_pause) else { return Ok(()) };
        let Some(blocker) = rollout.blocker() else {
            let is_closed = |on: &&WaitingOnView| matches!(on.reason.as_str(), "outside_window" | "frozen");
            let closed = rollout.waiting_on.as_ref().filter(is_closed).filter(|_| self.ends_when_closed);
            return closed.map_or(Ok(()), |on| {
                Err(Failure::Postponed(format!("{} waits on {}", rollout.rollout_id, on.text())))
            });
        };
        let retry = match blocker.reason.as_str() {
            "prefetch_failed" if Instant::now() < self.patient_until => return Ok(()),
            "prefetch_failed" => "\n  the nodes try again at least once a minute",
            _ if rollout.kind == "patch" => {
                "\n  it stays queued, and goes on by itself once that ends; with --keep-going or --until, a patch ends"
            }
            _ if rollout.task.is_some() => "\n  it stays queued, and goes on by itself once that ends",
            _ => "",
        };
        let id = &rollout.rollout_id;
        let cause = blocker.text();
        Err(Failure::Failed(format!(
            "{id} is blocked by {cause}{retry}\n  `rollcall explain {id}` shows how to continue"
        )))
    }

    fn timed_out(&self, limit: Duration) -> Failure {
        Failure::TimedOut(match &self.last {
            Some(rollout) => format!(
                "{} is {} after {}, with {}; the rollout continues\n  `rollcall explain {}` says what it waits on",
                rollout.rollout_id,
                rollout.shown_status().replace('_', " "),
                duration(limit),
                rollout.progress(),
                rollout.rollout_id,
            ),
            None => format!("no state of the rollout arrived within {}", duration(limit)),
        })
    }
}

async fn open(subject: &RolloutSubject, app: &App) -> Result<Streaming<v1::GetRolloutResponse>, Failure> {
    let (rollout_id, group) = subject.to_wire();
    let request = v1::WatchRolloutRequest { rollout_id, group, changes_only: true };
    app.client.call(request, async |channel, request| rollouts(channel).watch(request).await).await
}

/// `None` where the stream has ended or broken.
fn rollout_of(
    message: Option<Result<v1::GetRolloutResponse, Status>>,
    watched: &mut WatchedRollout,
) -> Result<Option<At<RolloutView>>, Failure> {
    match message {
        Some(Ok(response)) => {
            let response = watched.complete(response).map_err(|_| Failure::incomplete_answer("some steps"))?;
            let rollout = response.rollout.ok_or_else(|| Failure::incomplete_answer("the rollout"))?;
            let item = RolloutView::from(rollout).at_moment(response.now.as_ref());
            Ok(Some(At { revision: response.revision, item }))
        }
        Some(Err(status)) => refusal_of_stream(status).map(|()| None),
        None => Ok(None),
    }
}

/// Names the causes of a pause, with the operator or the steps behind them.
fn pause_failure(rollout: &RolloutView) -> Failure {
    let id = &rollout.rollout_id;
    let mut lines = vec![format!("{id} is paused: {} ({})", rollout.pause_causes.join(", "), rollout.progress())];
    lines.extend(paused_by_line(rollout));
    lines.extend(rollout.paused_for.iter().cloned());
    let at_fault = rollout.steps.iter().filter(|step| step.phase == "failed" || step.service_killed);
    for step in at_fault {
        lines.push(format!("{}: {}", step.node_name, step_note(step)));
        let output: Vec<&str> = step.failure.iter().flat_map(|failure| failure.output.trim_end().lines()).collect();
        lines.extend(output[output.len().saturating_sub(OUTPUT_LINES)..].iter().map(|line| format!("  | {line}")));
    }
    let mut waits = rollout.steps.iter().filter_map(|step| step.waiting_on.as_ref());
    let waiting = waits.find(|waiting| waiting.reason == "no_way_back");
    lines.extend(waiting.map(|waiting| format!("it waits on {}", waiting.text())));
    lines.extend(task_end::hint_at_keep_going(rollout).map(str::to_owned));
    lines.push(format!("`rollcall explain {id}` shows how to continue"));
    Failure::Failed(lines.join("\n  "))
}

async fn outcome_of(rollout: &RolloutView, app: &App) -> Outcome {
    if rollout.status == "succeeded" {
        for step in rollout.steps.iter().filter(|step| step.service_killed) {
            app.output.note(&format!("warning: {}: {}", step.node_name, step_note(step)));
        }
        if rollout.task.is_some() || rollout.left_count() > 0 {
            return task_end::outcome_of_success(rollout, app.output.page());
        }
        for step in rollout.steps.iter().filter(|step| step.skipped.as_deref() == Some("out")) {
            let later = match rollout.kind.as_str() {
                "restart" | "reboot" | "reload" => "`rollcall node in` repeats this only if the node is drained",
                _ => "it catches up when it returns, unless catch_up is manual",
            };
            app.output.note(&format!("{} was skipped because it is out; {later}", step.node_name));
        }
        for step in rollout.steps.iter().filter(|step| step.skipped.as_deref() == Some("offline")) {
            app.output.note(&format!("warning: {} was skipped because it has departed", step.node_name));
        }
        for step in rollout.steps.iter().filter(|step| step.skipped.as_deref() == Some("kept")) {
            let advice = format!("`rollcall explain {}` says why, and how to move it", rollout.group);
            app.output.note(&format!("warning: {} was not updated; {advice}", step.node_name));
        }
        return Ok(Exit::Done);
    }
    let next = match rollout.status.as_str() {
        _ if rollout.task.is_some() => format!("`rollcall rollout status {}` shows its machines", rollout.rollout_id),
        "superseded" => format!("`rollcall rollout status {}` shows the rollout that replaced it", rollout.group),
        _ => format!("`rollcall explain {}` shows the state of its nodes", rollout.group),
    };
    let why = why_ended(rollout, app).await.map(|why| format!(": {why}")).unwrap_or_default();
    let status = rollout.status.replace('_', " ");
    let text = format!("{} ended as {status}{why}\n  {next}", rollout.rollout_id);
    Err(if rollout.status == "rolled_back" { Failure::RolledBack(text) } else { Failure::Failed(text) })
}

/// Asks the coordinator why a rollout ended.
async fn why_ended(rollout: &RolloutView, app: &App) -> Option<String> {
    let request = v1::ExplainRequest { subject: rollout.rollout_id.clone(), options: None };
    let answer = app.client.call(request, async |channel, request| rollouts(channel).explain(request).await).await;
    let why = answer.ok()?.chain.into_iter().find(|link| link.reason == "ended")?.text;
    // The caller already prints the status.
    let said = [format!("it has ended, {}: ", rollout.status), format!("{}: ", rollout.status)];
    let why = said.iter().fold(why.as_str(), |why, said| why.strip_prefix(said).unwrap_or(why));
    (why != rollout.status).then(|| why.to_owned())
}

impl<'a> Screen<'a> {
    fn open(output: &'a Output) -> Self {
        match output.format() {
            Format::Json | Format::Yaml => Self::Documents(output),
            Format::Table if is_capable_terminal() => Self::Bars(Box::new(bars::Bars::new())),
            Format::Table => Self::Lines(Box::new(lines::Lines::new(output))),
        }
    }

    fn is_for_people(&self) -> bool {
        matches!(self, Self::Bars(_) | Self::Lines(_) | Self::CommandOutput(..))
    }

    /// Lets `print` write lines that stay.
    fn interject<T>(&self, print: impl FnOnce() -> T) -> T {
        if let Self::Bars(bars) = self { bars.suspend(print) } else { print() }
    }

    /// Lets a log show a step's phases up to its command, before that command's output.
    fn begin_output_of(&mut self, step: &StepView) -> Result<(), Failure> {
        if let Self::Lines(lines) = self { lines.print_phases_before_output(step) } else { Ok(()) }
    }

    fn begin(&self, rollout: &RolloutView) -> Result<(), Failure> {
        if let Self::Lines(lines) = self { lines.begin(rollout) } else { Ok(()) }
    }

    fn update(&mut self, view: &At<RolloutView>) -> Result<(), Failure> {
        match self {
            Self::Bars(bars) => {
                bars.update(&view.item);
                Ok(())
            }
            Self::Lines(lines) => lines.update(&view.item),
            Self::Documents(output) => output.show_next(view),
            Self::CommandOutput(output, said) => {
                let waiting = view.item.waiting_on.as_ref().filter(|it| it.is_informative() && !it.is_turn());
                let waiting = waiting.filter(|it| it.reason != "prefetching").map(WaitingOnView::text);
                if let Some(text) = waiting.as_ref().filter(|text| said.as_ref() != Some(*text)) {
                    output.note(&format!("{} waits on {text}", view.item.rollout_id));
                }
                *said = waiting;
                Ok(())
            }
            Self::Nothing => Ok(()),
        }
    }

    fn tick(&mut self) -> Result<(), Failure> {
        match self {
            Self::Bars(bars) => bars.draw(),
            Self::Lines(lines) => lines.print_due_waits()?,
            Self::Documents(_) | Self::CommandOutput(..) | Self::Nothing => {}
        }
        Ok(())
    }

    fn reconnecting(&mut self) {
        match self {
            Self::Bars(bars) => bars.reconnecting(),
            Self::Lines(lines) => lines.reconnecting(),
            Self::Documents(_) | Self::CommandOutput(..) | Self::Nothing => {}
        }
    }

    fn close(&mut self) {
        if let Self::Bars(bars) = self {
            bars.close();
        }
    }
}
