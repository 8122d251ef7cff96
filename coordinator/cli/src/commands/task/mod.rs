//! `rollcall patch`, `run`, `node drain` and the `rollback` of a patch. Each plans a task, shows the plan, asks, starts it and watches it.

pub mod drain;
pub mod patch;
pub mod rollback;
mod rules;
pub mod run;
mod script;

use std::collections::BTreeSet;

use rollcall_ident::{Millis, StableSort as _, escape_controls, natural_key};
use rollcall_planning::patch::survey_of;
use rollcall_proto::v1;
use rollcall_upgrades::patch::Survey;
use serde::Serialize;

use crate::display::view::{MachinePlanView, RolloutView};
use crate::flows::guided::{Roll, SelectorArgs, announce, gather};
use crate::input::args::Format;
use crate::input::failure::{Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::tasks;

pub use rules::RuleArgs;

/// The options that choose the machines and their pace.
#[derive(Debug, clap::Args)]
#[command(mut_arg("nodes", |arg| arg.help("Only these nodes, by name: 'web-*', 'm[1-6]' or a,b,c [default: all]")))]
pub struct MachineArgs {
    #[command(flatten)]
    pub selector: SelectorArgs,
    /// The most machines at a time after the first, within the budgets of their groups [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub parallel: Option<u32>,
}

impl MachineArgs {
    fn request(&self, job: v1::job::Kind) -> v1::TaskRequest {
        let (nodes, labels) = self.selector.to_wire();
        // Zero lets a command without a turn run on all machines at once.
        let parallel = self.parallel.unwrap_or(u32::from(!matches!(job, v1::job::Kind::RunNow(_))));
        let job = Some(v1::Job { kind: Some(job) });
        v1::TaskRequest { job, nodes, labels, parallel, ..Default::default() }
    }
}

/// Takes the place of the global `--timeout`. Its value is `Config::job_timeout`.
pub fn job_timeout_arg(help: &'static str) -> clap::Arg {
    clap::Arg::new("timeout")
        .long("timeout")
        .value_name("DURATION")
        .value_parser(clap::value_parser!(Millis))
        .help(help)
}

/// A task from its plan to its end. It is also the document that the commands print.
#[derive(Debug, Serialize)]
struct Task {
    /// `None` unless the task has started.
    revision: Option<u64>,
    dry_run: bool,
    /// Whether the command has started a task, or would.
    changed: bool,
    machines: Vec<MachinePlanView>,
    /// The budgets that allow fewer machines at a time than `--parallel`, in words.
    parallel_limits: Vec<String>,
    /// As it was when the command ended.
    rollout: Option<RolloutView>,
    #[serde(skip)]
    request: v1::TaskRequest,
    /// The machines' plans, as the rules of a patch read them.
    #[serde(skip)]
    survey: Survey,
}

impl Task {
    /// Asks what `request` would do, and narrows it to the machines that it selects now.
    async fn plan(request: v1::TaskRequest, roll: &Roll, app: &App) -> Result<Self, Failure> {
        let is_patch = request.unattended_patch.is_some()
            || matches!(request.job, Some(v1::Job { kind: Some(v1::job::Kind::Patch(_)) }));
        let doing = if is_patch { "refreshing the package lists" } else { "asking the cluster" };
        // The actor decides whose approval counts. A plan must not use up the request id of the start.
        let planned = v1::TaskRequest { options: Some(roll.write.for_follow_up().into_wire()), ..request.clone() };
        let open = async || app.client.call(planned.clone(), async |channel, it| tasks(channel).plan(it).await).await;
        let mut plans = gather(doing, open, app).await?;
        plans.stable_sort_by_key(|machine| natural_key(&machine.node_name));
        let terms = request.unattended_patch.as_ref().and_then(|patch| patch.terms);
        let survey = survey_of(&plans, terms.is_some_and(|terms| terms.keep_going));
        let parallel_limits = plans.iter().flat_map(|machine| machine.parallel_limits.clone()).collect();
        let machines: Vec<_> = plans.into_iter().map(MachinePlanView::from).collect();
        if machines.is_empty() {
            return Err(Failure::Failed(
                "no node is selected; `rollcall node list` shows the nodes that have joined".to_owned(),
            ));
        }
        let node_ids = machines.iter().map(|machine| machine.node_id.clone()).collect();
        let request = v1::TaskRequest { node_ids, nodes: Vec::new(), labels: [].into(), ..request };
        Ok(Self { machines, parallel_limits, request, survey, ..Self::unplanned(roll) })
    }

    fn unplanned(roll: &Roll) -> Self {
        let (dry_run, request) = (roll.consent.dry_run, v1::TaskRequest::default());
        Self {
            revision: None,
            dry_run,
            changed: false,
            machines: Vec::new(),
            parallel_limits: Vec::new(),
            rollout: None,
            request,
            survey: Survey::default(),
        }
    }

    /// The machines that take part.
    fn participants(&self) -> impl Iterator<Item = &MachinePlanView> {
        self.machines.iter().filter(|machine| machine.skipped.is_none())
    }

    /// Asks, starts the task, and watches it as the options say.
    async fn roll(&mut self, question: &str, roll: &Roll, app: &App) -> Outcome {
        self.changed = true;
        for warning in self.participants().flat_map(|machine| &machine.warnings).collect::<BTreeSet<_>>() {
            app.output.note(&format!("warning: {warning}"));
        }
        for limit in &self.parallel_limits {
            app.output.note(&format!("note: {}", escape_controls(limit)));
        }
        if !roll.consent.ask(question)? {
            return crate::flows::guided::say("this was a dry run; nothing was changed", app);
        }
        let request = v1::TaskRequest { options: Some(roll.write.clone().into_wire()), ..self.request.clone() };
        let response = app.client.call(request, async |channel, request| tasks(channel).start(request).await).await?;
        self.revision = Some(response.revision);
        let started = announce(response, app)?;
        let (outcome, last) =
            roll.follow_to_end(&started.rollout_id, crate::flows::live::Patience::default(), app).await;
        self.rollout = Some(started);
        if let Some(last) = last {
            (self.revision, self.rollout) = (Some(last.revision), Some(last.item));
        }
        outcome
    }

    /// Prints the document for programs, unless the command has failed before it started anything.
    fn conclude(&self, document: &impl Serialize, outcome: Outcome, app: &App) -> Outcome {
        if app.output.format() != Format::Table && (outcome.is_ok() || self.rollout.is_some()) {
            app.output.show_change(document, "")?;
        }
        outcome
    }
}
