//! Rollcall's replicated state machine and planner, as pure functions.
//!
//! - [`State::apply`] takes one log entry at a time and checks every safety rule; it refuses with a [`Rejection`].
//! - [`State::authorize`] says whether a caller may run a command. `apply` asks it first.
//! - [`plan()`] chooses what the leader proposes next. It can be slow or wrong, never unsafe.
//! - [`orders_for`] derives what a node should be doing now.
//! - [`ChainHead`] is the head of the audit trail's hash chain.
//! - [`explain()`] says why something doesn't move, with the checks that `apply` itself uses.
//! - [`diagnose()`] lists the problems in the state, with advice.
//! - [`check()`] is the linter of the state: it names whatever breaks an invariant of `docs/internals/invariants.md`.
//!
//! # Invariants
//! DETERMINISM: the same log gives the same bytes on every peer. No clock, no randomness, no IO, no hash order: this
//! crate can't even name them (`clippy.toml`). Time comes with the entry ([`Stamp`]).
//!
//! # Deliberately absent
//! Consensus, storage, sessions' heartbeats, the wire: the server has those. `apply` never calls `plan`.

#![forbid(clippy::disallowed_types, clippy::disallowed_methods)]

mod access;
mod apply;
mod assignment;
mod audit;
mod check;
mod command;
mod digests;
mod disruption;
mod doctor;
mod event;
mod explain;
mod fetched;
mod follow;
mod gate;
mod inner_wait;
mod legacy;
mod level;
mod lock;
mod log_entry;

mod maintenance_rejection;
mod map;
mod name_list;
#[cfg(debug_assertions)]
mod next_release;
mod notify;
mod orders;
mod placement;
mod plan;
mod planted;
mod policy;
mod queue;
mod quorum;
mod reason;
mod rejection;
pub mod released;
mod report;
#[cfg(test)]
mod scale_test;
mod schedule;
mod state;
mod store;
mod waiting_on;

pub use access::{
    Access, AccessCommand, AccessEvent, AccessRejection, Applicant, CaCertificates, Enrolment, Expiry, Grant, Identity,
    Invitation, Invitee, Key, KeyHolder, NodeAccess, Patterns, PendingCaller, Proof, Proved, Role, SecurityMode, User,
};
pub use apply::{Applied, NewCa, Recovered, RecoveredAccess, Recovery, recovered_revision};
pub use assignment::{Adoption, AssignedService, Assignment, AssignmentPatch, AssignmentRejection, Selector};
pub use audit::{ChainHead, ChainedRecord, canonical_bytes};
pub use check::{Violation, check};
pub use command::{Command, RolloutVerb};
pub use disruption::{Disruption, Scope, SequenceOrder, ServiceOrder, ServiceProgress, Stage, Work};
pub use doctor::{Finding, STATE_CHECKS, Severity, diagnose};
pub use event::{Event, EventCause, HistoryRecord};
pub use explain::{Explanation, Subject, explain, step_waits_on, turns};
pub use follow::{PromotionEffect, StayReason, promotion_effects};
pub use inner_wait::InnerWait;
pub use level::{TooOld, check_level, first_of_level, known_level, next_level};
pub use lock::{Lock, LockChange, LockClaim, LockOrder, LockPhase, LockProgress, lock_waits_for};
pub use log_entry::{Actor, LogEntry, Proposal, Stamp};
pub use maintenance_rejection::MaintenanceRejection;
pub use map::Map;
pub use name_list::NameList;
#[cfg(debug_assertions)]
pub use next_release::{NewLevel, play_next_release};
pub use notify::{
    MAX_RECEIVERS, Message, MessageFormat, MessageId, Notice, NoticeKind, NotifyCommand, NotifyEvent, NotifyRejection,
    Queued, Receiver, RolloutFacts, SealingKeyId, Subscription, Topic,
};
pub use orders::{
    Go, GroupOrders, MachineOrders, Orders, PrefetchOrder, RebootLeave, StepOrder, orders_changed, orders_for,
    sessions_opened,
};
pub use placement::{Redundancy, SetReport, redundancy_without};
pub use plan::{
    PlanNote, PlannedRound, PlannedStep, Preview, WindowFit, next_leaders, plan, plan_ahead, preview, time_left,
};
pub use planted::{Planted, is_planted};
#[cfg(debug_assertions)]
pub use planted::{disable_linter, plant};
pub use policy::*;
pub use queue::Rank;
pub use reason::{Cause, Reason, Time};
pub use rejection::{Rejection, Reply};
pub use report::{
    CheckedStatus, DownloadReport, FetchedReport, Hello, NodeReport, PrefetchReport, Report, SequenceReport,
    ServiceStatus, StepEvent, StepReport,
};
pub use schedule::{Closed, Day, Freeze, Openness, Window, openness};
pub use state::{
    AlarmKey, Batch, Channel, ChannelRelease, DeadlineKey, EndRequest, EndedBy, FetchFacts, GoingBack, Group,
    GroupPatch, Health, HealthOverride, Hold, Instance, Node, Out, PauseCause, PausedBy, Peer, PeerFacts, PeerStanding,
    Phase, Prefetch, Presence, Quarantine, RebootAnswer, Rollout, RolloutKind, RolloutStatus, Service, ServiceFacts,
    Session, SkipCause, Source, State, Step, StepFailure, StepTimings, Tally, Token, Turn, Way,
};
pub use store::{
    Archive, ArchiveFormat, Need, Size, Store, StoreCommand, StoreEvent, StoreLimits, StoreRejection, StoredFile,
    StoredRelease,
};
pub use waiting_on::{Waiting, WaitingOn};
