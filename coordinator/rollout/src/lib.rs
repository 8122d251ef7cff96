//! Rollcall's replicated state machine and planner, as pure functions.
//!
//! - [`State::apply`] takes one log entry at a time and checks every safety rule; it refuses with a [`Rejection`].
//! - [`State::authorize`] says whether a caller may run a command. `apply` asks it first.
//! - [`plan()`] chooses what the leader proposes next. It can be slow or wrong, never unsafe.
//! - [`orders_for`] derives what a node should be doing now.
//! - [`ChainHead`] is the head of the audit trail's hash chain.
//! - [`explain()`] says why something doesn't move, with the checks that `apply` itself uses.
//! - [`concerns()`] lists what needs a person.
//! - [`diagnose()`] lists the problems in the state, with advice.
//! - [`check()`] is the linter of the state: it names whatever breaks an invariant of `docs/internals/invariants.md`.
//!
//! # Floors
//! Imports only go down: `derived`, `apply`, `rules`, `model`. Each of these modules says what belongs in it. `legacy` and
//! [`released`] serve earlier feature levels. The names below are for other crates; a module imports a name from its owner.
//!
//! # Invariants
//! DETERMINISM: the same log gives the same bytes on every peer. No clock, no randomness, no IO, no hash order: this
//! crate can't even name them (`clippy.toml`). Time comes with the entry ([`Stamp`]).
//!
//! # Deliberately absent
//! Consensus, storage, sessions' heartbeats, the wire: the server has those.

#![forbid(clippy::disallowed_types, clippy::disallowed_methods)]

mod apply;
mod derived;
mod legacy;
mod model;
pub mod released;
mod rules;
#[cfg(test)]
mod scale_test;

pub use apply::{Applied, NewCa, Recovered, RecoveredAccess, Recovery, recovered_revision};
pub use derived::advice::{Action, Advice, AdviceList, Guarantee};
pub use derived::concerns::ConcernText;
pub use derived::doctor::{
    Finding, LastingErrors, REFUSED_AGENT_RETRY, STATE_CHECKS, Severity, copy_advice, diagnose, few, heartbeat_warning,
};
pub use derived::downgrades::{CatchUp, catch_up_from, downgrade_warnings};
pub use derived::explain::{
    Explanation, explain, is_rollback_best, step_waits_on, task_step_waits_on, task_steps_in_order, turns,
};
pub use derived::letter::{Letter, MAX_SUBJECT_CHARS};
pub use derived::message::Message;
pub use derived::orders::{
    Go, GroupOrders, GuardsOrder, KeepGoingOrder, MachineOrders, Orders, PrefetchOrder, RebootLeave, StepOrder,
    TaskOrder, TaskTurn, orders_changed, orders_for, sessions_opened,
};
pub use derived::plan::{
    AlertsAhead, Move, PlanNote, PlannedRound, PlannedStep, Preview, RollbackPreview, Stop, WindowFit, alerts_ahead,
    changes, hidden_alerts_warning, loss_of_clients, losses_by_needed_units, next_leaders, package_notes,
    parallel_limits, plan, plan_ahead, preview, preview_rollback, preview_upgrade, service_effects,
    service_notes_of_rollout, service_notes_of_task, task_notes, time_left, waves_ahead,
};
pub use derived::schedule::{schedule_effects, schedule_obstacles, sentences_about, upgraded_groups};
pub use derived::schedule_history::{MachineResult, machine_results, machines_worst_first};
pub use derived::schedule_warnings::schedule_warnings;
pub use derived::shorten::shortened;
pub use derived::status::{
    LockOrder, Redundancy, SequenceOrder, ServiceOrder, lock_waits_for, outage_in, redundancy_without, trouble_in,
};
pub use model::access::{
    Access, AccessCommand, AccessEvent, AccessRejection, Applicant, CaCertificates, Enrolment, Expiry, Grant,
    Invitation, Invitee, Key, KeyHolder, NodeAccess, Patterns, Proof, Proved, Role, SecurityMode, User,
};
pub use model::alerts::{
    Alert, AlertCommand, AlertEvent, AlertEvidence, AlertRejection, AlertReport, AlertSettings, AlertSettingsPatch,
    AlertSurvey, AlertWait, Alerting, Connection, HeartbeatStage, MAX_DISTINCT_ALERTS, MAX_LISTED_ALERTS, Sighting,
    Silence, SilenceStage, Watch,
};
pub use model::answer::{
    Cause, InnerWait, MaintenanceRejection, NameList, Reason, Rejection, Reply, Time, Waiting, WaitingOn,
};
pub use model::assignment::{Adoption, AssignedService, Assignment, AssignmentPatch, AssignmentRejection, Selector};
pub use model::concern::{Concern, ConcernKind, ConcernSeverity, Subject};
pub use model::disruption::{Disruption, Scope, ServiceProgress, Stage, Work};
pub use model::history::{ChainHead, ChainedRecord, Event, EventCause, HistoryRecord, canonical_bytes};
pub use model::log::{
    Actor, CheckedStatus, Command, DownloadReport, FetchedReport, Hello, LogEntry, NodeReport, PrefetchReport,
    Proposal, Report, RolloutVerb, SequenceReport, ServiceStatus, Stamp, StepEvent, StepReport,
};
pub use model::map::{Map, MapKey, MapValue};
pub use model::notify::{
    EndedConcern, Ending, GroupFacts, LostPart, MAX_RECEIVERS, MessageFormat, MessageId, Notice, NoticeKind,
    NotifyCommand, NotifyEvent, NotifyRejection, OutageFacts, Queued, Receiver, Recipients, Refusal, RolloutFacts,
    SealingKeyId, SmtpRefusal, Subscription, SubscriptionPatch, TaskFacts, Topic,
};
pub use model::placement::SetReport;
pub use model::policy::{
    Amount, Closed, FailureAction, Freeze, KeyTooNew, KillAction, Mode, OfflinePolicy, OnDemote, Openness, Order,
    Policy, PolicyPatch, Ratio, SetLimit, TimeoutAction, UpdateCondition, WarningPolicy, Window, day_of, openness,
};
pub use model::problem::{MAX_PROBLEMS, Problem, ProblemChanges, ProblemEvent, ProblemKey};
pub use model::problem_subject::ProblemSubject;
pub use model::schedule::{Follow, Offer, OfferKey, StagingRecord, StagingTrouble, StagingWait, WaitCause};
pub use model::schedule::{
    GroupOutcome, GroupPart, GroupVerdict, LackedUpdate, LeftMachine, LeftReason, MachineOutcome, MachineScan,
    MissingKernel, Occurrence, OccurrenceOutcome, OccurrenceResult, Ping, PlannedUpgrade, PutOff, Remainder,
    RemainderKind, Remainders, ScannedUpdate, Schedule, ScheduleChange, ScheduleCommand, ScheduleEvent,
    ScheduleRejection, ScheduleSpec, ScheduleVerb, SealedUrl, SharedRemainder, UpdateObstacle,
};
pub use model::state::{
    AfterTurnBack, AlarmKey, Batch, Channel, ChannelRelease, DeadlineKey, EndRequest, EndedBy, FetchFacts, GoingBack,
    Group, GroupPatch, Health, HealthOverride, Hold, Instance, Lock, LockChange, LockClaim, LockPhase, LockProgress,
    Node, Out, PauseCause, PausedBy, Peer, PeerFacts, PeerStanding, Phase, Prefetch, Presence, Quarantine, Rank,
    RebootAnswer, Rollout, RolloutKind, RolloutStatus, Service, ServiceFacts, Session, SkipCause, Source, State, Step,
    StepFailure, StepTimings, Tally, Token, Way,
};
pub use model::state::{DrainProblem, Obstacle, OfGroup, RolloutOf};
pub use model::state::{
    PackageChange, PackageManager, PackagePlan, PackageVersion, Profile, ProfilePatch, Upgrade, VersionCopy,
};
pub use model::store::{
    Archive, ArchiveFormat, Need, Size, Store, StoreCommand, StoreEvent, StoreLimits, StoreRejection, StoredFile,
    StoredRelease,
};
pub use model::task::StagedVersions;
pub use model::task::{
    DrainJob, Installation, InstalledOffer, Job, JobKind, KernelFallback, LastPatch, LeftByPatch, LeftOutPackage,
    LeftStep, Loss, MachineRepair, MachineStep, Machines, OfMachines, PatchChange, PatchJob, PatchPlan, PatchRollback,
    PatchRules, PatchTerms, PatchWait, PatchedVersion, PendingUpdates, RebootRule, RunJob, StartTask, StepChange,
    Suspects, TakenBack, Task, TaskChange, TaskEvent, TaskFailure, TaskProgress, TaskRejection, TaskReport,
    TaskSupport, UnitReport, VersionSets,
};
#[cfg(debug_assertions)]
pub use model::testing::next_release::{NewLevel, play_next_release};
pub use model::testing::planted::{Planted, is_planted};
#[cfg(debug_assertions)]
pub use model::testing::planted::{disable_linter, plant};
pub use rules::access::{Identity, PendingCaller};
pub use rules::cluster::level::{TooOld, check_level, first_of_level, known_level, level_to_propose, next_level};
pub use rules::concerns::concerns;
pub use rules::concerns::problems::CHECKS_OF_CONCERNS;
pub use rules::invariants::{Violation, check};
pub use rules::releases::follow::{PromotionEffect, StayReason, promotion_effects};
pub use rules::releases::routine_upgrade::RoutineUpgrade;
pub use rules::schedule::ScheduleHalt;
pub use rules::schedule::offers::{Following, PendingPackage, dependency_wait};
pub use rules::schedule::passed_versions;
pub use rules::schedule::staging::{is_same_version, trouble_of_machine};
pub use rules::work::suspects::BarredVersions;
pub use rules::work::turn_rules::TurnRule;
