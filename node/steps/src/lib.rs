//! The agent's rules as pure code: the step machine, journal recovery, orders and reports. The agent and the simulator
//! both run them.
//!
//! A step moves one service on one node to one release. The service's journal records it as a sequence of [`Event`]s.
//! [`ServiceState::apply`] folds the events and rejects impossible sequences. [`wanted`] interprets the orders, and
//! [`decide()`] chooses the next action. The agent executes it and reports through a [`ReportQueue`].
//! [`Sequence`] takes all services of a lock, a reboot or a task through the same steps. [`Tasks`] has the rules of
//! the tasks' jobs.
//!
//! # Invariants
//! - An intent is durable before its phase begins, and an outcome before it is reported. After any crash, the journal
//!   alone determines the next action.
//! - A hook with an unknown outcome is *settled* before it can run again: [`Action::Settle`] applies its re-run policy.
//! - After commit point B, [`decide()`] continues without orders. Orders can still end the step at its next phase
//!   boundary, and they are journalled before they take effect.
//!
//! # Deliberately absent
//! Clocks, files and processes, which the crate's `clippy.toml` bans. The generated API types depend on tonic, so their
//! conversion is in `rollcall-wire`.

#![forbid(clippy::disallowed_types, clippy::disallowed_methods)]

mod decide;
mod event;
mod fences;
mod health;
mod in_place;
mod milestone;
mod orders;
mod pending;
mod phase;
mod policy;
mod recovery;
mod report;
mod report_queue;
mod sequence;
mod service;
mod shutdown;
mod status;
mod step;
mod task;

pub use decide::{Action, Facts, Wanted, decide, end_to_record, resumes_without_orders};
pub use event::{Baseline, Drain, Event, Failure, FailureReason, Instance, Outcome, RunToken, StepOpened, Timings};
pub use fences::Fences;
pub use health::{Health, HealthRules};
pub use in_place::CheckedSwap;
pub use milestone::Milestone;
pub use orders::{
    Direction, GroupOrders, OrderedStep, PrefetchFor, RebootPermission, Target, abandons_hook, journal_is_behind,
    order_for, skips_hooks, wanted,
};
pub use pending::{InstallationReport, PendingUpdates};
pub use phase::{Ending, Go, Hook, Phase, Reason};
pub use policy::{Rerun, Settled, rerun_policy, settle};
pub use recovery::{Cause, CrashPoint, Recovery, ServicePlan, ordered_recovery_table, recover, recovery_table};
pub use report::{
    DownloadReport, Loss, MachineReport, PackageChange, PackagePlan, PrefetchOutcome, Report, ReportReply,
    ServiceFacts, ServiceProgress, ServiceStatus, StepMilestone, UnfinishedHook,
};
pub use report_queue::ReportQueue;
pub use sequence::{
    Drains, LockAnswer, LockCall, LockCallState, LockClaim, LockOrder, LockPhase, LockProgress, LostDrain,
    MachineOrders, Member, Sequence, ServiceOrder, Stage,
};
pub use service::{OpenRefusal, ServiceState, check_open};
pub use shutdown::{InstallExit, InstallVerdict, Shutdown, ShutdownKind, judge_install};
pub use status::{Impossible, Status, StatusKind, TRANSITIONS};
pub use step::{HookMark, StepState, lost_step_events};
pub use task::{
    Job, JobKind, KeepGoing, KernelFallback, LeftOutPackage, OwedRestart, PatchChange, PatchJob, PatchPlan,
    PatchRollback, PatchRules, Progress, RebootRule, RunJob, TaskAction, TaskEvent, TaskFailure, TaskFault, TaskId,
    TaskJournal, TaskKills, TaskLane, TaskNews, TaskOrder, TaskOutcome, TaskRecord, TaskReport, TaskSupport, TaskTurn,
    Tasks, UnitAnswer, UnitCheck, VersionSet, Warnings,
};
