//! Tasks: patches, runs and drains, which are rollouts over a list of machines.

use jiff::Timestamp;
use rollcall_proto::v1;
use rollcall_proto::v1::job::Kind;
use serde::Serialize;

use super::common::{empty_as_none, zero_as_none};
use super::patch::PatchPlanView;

/// The part of a rollout that only a task has. One of `patch`, `rollback`, `run` and `drain` is set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TaskView {
    /// The job in a few words.
    pub summary: String,
    /// The summary without the hash of a script.
    #[serde(skip)]
    pub title: String,
    pub parallel: u32,
    /// The groups on its machines.
    pub groups: Vec<String>,
    /// The patch whose versions it installs.
    pub like: Option<String>,
    /// The machines that a patch has left for later.
    pub left_count: u32,
    pub patch: Option<PatchJobView>,
    pub rollback: Option<PatchRollbackView>,
    pub run: Option<RunJobView>,
    pub drain: Option<DrainJobView>,
}

/// The options of a patch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PatchJobView {
    /// The patterns of the only packages that it updates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    pub security: bool,
    pub exclude: Vec<String>,
    pub reboot: String,
    pub no_restart: Vec<String>,
    pub remove_old_kernels: bool,
    pub ungrouped_parallel: u32,
    pub keep_going: bool,
    pub until_at: Option<String>,
    pub timeout_ms: Option<u64>,
}

/// What the rollback of a patch takes back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PatchRollbackView {
    /// The patch.
    pub rollout_id: String,
    pub packages: Vec<String>,
    /// A schedule has started it.
    pub automatic: bool,
}

/// The command of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RunJobView {
    /// The program and its arguments, or only the arguments of the script.
    pub arguments: Vec<String>,
    pub script_name: Option<String>,
    /// Lists and watches leave it out.
    pub script: Option<String>,
    pub group: Option<String>,
    pub restart: bool,
    pub reload: bool,
    /// It takes no turn.
    pub now: bool,
    pub timeout_ms: Option<u64>,
}

/// The terms on which a drain takes its node out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DrainJobView {
    pub until_at: Option<String>,
    pub waive_majority: bool,
}

/// The part of a step that only a task has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MachineStepView {
    /// A patch's latest plan. After its turn: what that turn has done.
    pub plan: Option<PatchPlanView>,
    /// The machine had nothing to do, and took no turn.
    pub unchanged: bool,
    /// That of a run's command.
    pub exit_code: Option<i32>,
    /// An operator has let it go on without the drain's hooks.
    pub skips_hooks: bool,
    /// After a drain: the groups of which the machine is still a primary.
    pub primary_of: Vec<String>,
    #[serde(skip)]
    pub is_brought_in: bool,
    /// What has broken there after its turn.
    pub unit_problem: Option<String>,
    /// If a patch has left it for later: the name of what it waited on, and that in words.
    pub left_reason: Option<String>,
    pub left_detail: Option<String>,
}

/// What a task would do on one machine.
#[derive(Debug, Clone, Serialize)]
pub struct MachinePlanView {
    pub node_id: String,
    pub node_name: String,
    /// Why the machine takes no part.
    pub skipped: Option<String>,
    /// Why it could not plan the patch.
    pub problem: Option<String>,
    pub patch: Option<PatchPlanView>,
    pub groups: Vec<String>,
    pub drained_groups: Vec<String>,
    /// What the turn does to each of those, in words.
    pub service_effects: Vec<String>,
    /// The groups that require an approval.
    pub approvals: Vec<String>,
    /// Settings of its groups that won't work as expected.
    pub warnings: Vec<String>,
}

/// Whether a task of this kind fails if it skips a machine for this reason. A script may switch a drained machine off, so
/// no skip is a success there. A timer's patch must not fail each night because of a machine that somebody has set aside.
pub fn is_missed(kind: &str, skipped: &str) -> bool {
    kind != "patch" || matches!(skipped, "offline" | "agent_too_old" | "left_for_later")
}

impl From<v1::TaskDetails> for TaskView {
    fn from(task: v1::TaskDetails) -> Self {
        let title = task.title.clone();
        let v1::TaskDetails { job, parallel, groups, summary, like, terms, left_count, .. } = task;
        let view = Self {
            summary,
            title,
            parallel,
            groups,
            like: empty_as_none(like),
            left_count,
            patch: None,
            rollback: None,
            run: None,
            drain: None,
        };
        match job.and_then(|job| job.kind) {
            Some(Kind::Patch(job)) => Self { patch: Some(PatchJobView::of(job, terms.unwrap_or_default())), ..view },
            Some(Kind::Rollback(job)) => {
                let v1::PatchRollback { rollout_id, packages, automatic, .. } = job.rollback.unwrap_or_default();
                Self { rollback: Some(PatchRollbackView { rollout_id, packages, automatic }), ..view }
            }
            Some(Kind::Run(job)) => Self { run: Some(job.into()), ..view },
            Some(Kind::RunNow(job)) => Self { run: Some(RunJobView { now: true, ..job.into() }), ..view },
            Some(Kind::Drain(job)) => Self { drain: Some(job.into()), ..view },
            None => view,
        }
    }
}

impl PatchJobView {
    fn of(job: v1::PatchJob, terms: v1::PatchTerms) -> Self {
        let v1::PatchRules {
            security,
            exclude,
            reboot,
            no_restart,
            remove_old_kernels,
            ungrouped_parallel,
            packages,
            ..
        } = job.rules.unwrap_or_default();
        let reboot = empty_as_none(reboot).unwrap_or_else(|| "if-needed".to_owned());
        Self {
            packages,
            security,
            exclude,
            reboot,
            no_restart,
            remove_old_kernels,
            ungrouped_parallel: ungrouped_parallel.max(1),
            keep_going: terms.keep_going,
            until_at: time_of(terms.until_ms),
            timeout_ms: zero_as_none(job.timeout_ms),
        }
    }
}

impl From<v1::RunJob> for RunJobView {
    fn from(job: v1::RunJob) -> Self {
        Self {
            arguments: job.arguments,
            script_name: empty_as_none(job.script_name),
            script: empty_as_none(String::from_utf8_lossy(&job.script).into_owned()),
            group: empty_as_none(job.group),
            restart: job.restart,
            reload: job.reload,
            now: false,
            timeout_ms: zero_as_none(job.timeout_ms),
        }
    }
}

impl From<v1::DrainJob> for DrainJobView {
    fn from(job: v1::DrainJob) -> Self {
        Self { until_at: time_of(job.until_ms), waive_majority: job.waive_majority }
    }
}

fn time_of(epoch_ms: Option<u64>) -> Option<String> {
    Some(format!("{:.3}", Timestamp::from_millisecond(epoch_ms?.try_into().ok()?).ok()?))
}

impl From<v1::MachineStep> for MachineStepView {
    fn from(step: v1::MachineStep) -> Self {
        let v1::MachineStep {
            plan,
            unchanged,
            exit_code,
            skips_hooks,
            primary_of,
            unit_problem,
            brought_in,
            left_reason,
            left_detail,
        } = step;
        Self {
            plan: plan.map(Into::into),
            unchanged,
            exit_code,
            skips_hooks,
            primary_of,
            is_brought_in: brought_in,
            unit_problem: empty_as_none(unit_problem),
            left_reason: empty_as_none(left_reason),
            left_detail: empty_as_none(left_detail),
        }
    }
}

impl From<v1::MachinePlan> for MachinePlanView {
    fn from(plan: v1::MachinePlan) -> Self {
        Self {
            service_effects: plan.service_effects,
            node_id: plan.node_id,
            node_name: plan.node_name,
            skipped: empty_as_none(plan.skipped),
            problem: empty_as_none(plan.problem),
            patch: plan.patch.map(Into::into),
            groups: plan.groups,
            drained_groups: plan.drained_groups,
            approvals: plan.approvals,
            warnings: plan.warnings,
        }
    }
}
