//! The commands that control an existing rollout, such as `pause` and `resume`.

use clap::Args;
use rollcall_proto::v1;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use crate::commands::rollout::status::WatchArgs;
use crate::display::view::{At, EffectsView, RolloutView, StepView};
use crate::flows::effects::{note_effects, show_with_effects};
use crate::flows::live;
use crate::input::args::{AcceptArgs, Format, ReadArgs, RolloutSubject, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::when::When;
use crate::remote::app::App;
use crate::remote::client::rollouts;
use crate::remote::{groups, rollouts};

/// The arguments of every verb.
#[derive(Debug, Args)]
pub struct VerbArgs {
    /// The rollout, or a group for its active one
    #[arg(value_name = "ID|GROUP")]
    pub subject: RolloutSubject,
    #[command(flatten)]
    pub write: WriteArgs,
}

impl VerbArgs {
    /// The arguments with what the caller accepts.
    pub fn accepting(self, accept: AcceptArgs) -> Self {
        Self { write: self.write.accepting(accept), ..self }
    }
}

/// A command for an existing rollout. `RollBack` is an abort that `rollcall rollback` has ordered.
#[derive(Debug, Clone)]
pub enum Verb {
    Approve,
    Deny,
    Pause { until: Option<When> },
    Resume { until: Option<When> },
    Promote { full: bool },
    Next,
    Stop,
    Abort,
    RollBack,
    Retry { node: Option<String>, skip_drain: bool, kill: bool },
    Skip { node: String },
}

impl Verb {
    /// Sends the verb and prints the result.
    pub async fn run(self, args: VerbArgs, app: &App) -> Outcome {
        self.run_and_watch(args, None, app).await
    }

    /// Like [`Self::run`], and then watches the rollout if `watch` says so.
    pub async fn run_and_watch(self, args: VerbArgs, watch: Option<&WatchArgs>, app: &App) -> Outcome {
        let rollout_id = id_of(&args.subject, app).await?;
        let request = v1::RolloutVerbRequest {
            rollout_id,
            options: Some(args.write.into_wire()),
            node: self.node().unwrap_or_default().to_owned(),
            until: self.until().map(When::into_wire),
            full: matches!(self, Self::Promote { full: true }),
            skip_drain: matches!(self, Self::Retry { skip_drain: true, .. }),
            kill: matches!(self, Self::Retry { kill: true, .. }),
        };
        let response = app.client.call(request, async |channel, request| self.send(channel, request).await).await?;
        let rollout = response.rollout.ok_or_else(|| Failure::incomplete_answer("the rollout"))?;
        let view = At { revision: response.revision, item: RolloutView::from(rollout) };
        self.show_or_watch(view, &response.effects.into(), watch, app).await
    }

    /// Shows the rollout as the verb has left it.
    pub async fn show_or_watch(
        &self,
        view: At<RolloutView>,
        effects: &EffectsView,
        watch: Option<&WatchArgs>,
        app: &App,
    ) -> Outcome {
        if let Some(watch) = watch.filter(|watch| watch.watch) {
            return self.watch(&view, effects, watch, app).await;
        }
        show_with_effects(&view, &self.line(&view), effects, &[&view.item.rollout_id], app)?;
        if let Some(note) = self.note(&view.item).filter(|_| app.output.format() == Format::Table) {
            app.output.note(&note);
        }
        Ok(Exit::Done)
    }

    async fn watch(&self, view: &At<RolloutView>, effects: &EffectsView, watch: &WatchArgs, app: &App) -> Outcome {
        // The other formats print one document for each change, and nothing else.
        if app.output.format() == Format::Table {
            app.output.line(&app.output.page().without_revision(&self.line(view)))?;
        }
        note_effects(effects, &[&view.item.rollout_id], app);
        let subject = view.item.rollout_id.parse().map_err(|_| Failure::incomplete_answer("the rollout's id"))?;
        let is_meant_to_go_back = matches!(self, Self::Abort | Self::RollBack) || view.item.is_going_back();
        let exit = match live::watch(&subject, watch.fail_on_pause, app).await {
            Err(Failure::RolledBack(_)) if is_meant_to_go_back => Exit::Done,
            outcome => outcome?,
        };
        if is_meant_to_go_back {
            groups::note_differences(&view.item.group, app).await;
        }
        Ok(exit)
    }

    /// Calls the verb's method.
    pub async fn send(
        &self,
        channel: Channel,
        request: Request<v1::RolloutVerbRequest>,
    ) -> Result<Response<v1::RolloutVerbResponse>, Status> {
        let mut rollouts = rollouts(channel);
        match self {
            Self::Approve => rollouts.approve(request).await,
            Self::Deny => rollouts.deny(request).await,
            Self::Pause { .. } => rollouts.pause(request).await,
            Self::Resume { .. } => rollouts.resume(request).await,
            Self::Promote { .. } => rollouts.promote(request).await,
            Self::Next => rollouts.next(request).await,
            Self::Stop => rollouts.stop(request).await,
            Self::Abort | Self::RollBack => rollouts.abort(request).await,
            Self::Retry { .. } => rollouts.retry(request).await,
            Self::Skip { .. } => rollouts.skip(request).await,
        }
    }

    fn node(&self) -> Option<&str> {
        match self {
            Self::Retry { node, .. } => node.as_deref(),
            Self::Skip { node } => Some(node),
            _ => None,
        }
    }

    fn until(&self) -> Option<When> {
        match self {
            Self::Pause { until } | Self::Resume { until } => *until,
            _ => None,
        }
    }

    /// `r42 paused at revision 57, until 2026-12-01 02:00 UTC`.
    fn line(&self, view: &At<RolloutView>) -> String {
        let done = match self {
            Self::Approve => "approved",
            Self::Deny => "denied",
            Self::Pause { .. } => "paused",
            Self::Resume { .. } => "resumed",
            Self::Promote { full: false } => "promoted",
            Self::Promote { full: true } => "promoted in full",
            Self::Next => "may take its next step",
            Self::Stop => "stopped",
            Self::Abort => "aborted",
            Self::RollBack if view.item.status == "denied" => "withdrawn",
            Self::RollBack => "began its rollback",
            Self::Retry { .. } => "retried",
            Self::Skip { node } => &format!("skipped {node}"),
        };
        let rollout = &view.item;
        let until = self.until().map(|until| format!(", until {}", until.in_words())).unwrap_or_default();
        let now = if rollout.status == done || rollout.status == "running" {
            String::new()
        } else {
            format!("; it is {} now", rollout.status.replace('_', " "))
        };
        format!("{} {done} at revision {}{until}{now}", rollout.rollout_id, view.revision)
    }

    /// Returns the operator's next step, if the rollout needs one.
    fn note(&self, rollout: &RolloutView) -> Option<String> {
        match self {
            Self::Pause { .. } => None,
            Self::Abort if rollout.task.is_some() => Some(
                "nothing is taken back; no further machine begins, and a command or an installation that runs goes on to its end".to_owned(),
            ),
            Self::Abort | Self::RollBack if rollout.status == "rolling_back" => {
                Some(format!("`rollcall rollout status {} --watch` shows it", rollout.rollout_id))
            }
            Self::Stop if rollout.task.is_some() && rollout.steps.iter().any(has_failed_in_job) => {
                let nodes: Vec<_> = rollout.steps.iter().filter(|step| has_failed_in_job(step)).map(|step| &*step.node_name).collect();
                Some(format!("warning: nothing is taken back; repair what the failed {} has left on {}", rollout.kind, nodes.join(", ")))
            }
            Self::Resume { .. } if rollout.status == "paused" => {
                let id = &rollout.rollout_id;
                Some(format!("the cause of the pause remains; see `rollcall explain {id}`"))
            }
            _ => rollout.next_command(),
        }
    }
}

fn has_failed_in_job(step: &StepView) -> bool {
    step.failure.is_some() && step.has_begun_job()
}

/// Resolves a group to its active or latest rollout. If that has ended, the coordinator refuses the verb, or returns
/// the first outcome for a repeated request.
pub(super) async fn id_of(subject: &RolloutSubject, app: &App) -> Result<String, Failure> {
    match subject {
        RolloutSubject::Id(id) => Ok(id.to_string()),
        RolloutSubject::Group(_) => {
            let latest = rollouts::fetch(subject, &ReadArgs::default(), app).await;
            if latest.as_ref().map_or_else(|it| it.is_refusal("unknown_rollout"), |it| it.item.ended_at.is_some()) {
                let tasks = crate::commands::status::active_task_ids(app).await.unwrap_or_default();
                if !tasks.is_empty() {
                    app.output
                        .note(&format!("name a patch, a run or a drain by its id; active now: {}", tasks.join(", ")));
                }
            }
            Ok(latest?.item.rollout_id)
        }
    }
}
