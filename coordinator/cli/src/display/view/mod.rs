//! The stable format of `-o json`, described in this crate's README.
//!
//! - Names are snake_case, enums use their short names, and ids are strings. A missing value is `null`, never omitted.
//! - A time has two fields: `x_at` is the leader's wall time in RFC 3339, and `x_at_cluster_ms` is cluster time, for
//!   computing durations. Durations are milliseconds and end in `_ms`.
//! - One thing is an object with its `revision`; several are `{"revision", "items"}`.
//!
//! Fields may be added; none is renamed, removed or given another meaning.

mod access;
mod advice;
mod alertmanager;
mod assignment;
mod audit;
mod channel;
mod cluster;
mod common;
mod cve;
mod doctor;
mod effect;
mod event;
mod explain;
mod freeze;
mod group;
mod log;
mod node;
mod out;
mod package;
mod patch;
mod plan;
mod quarantine;
mod receiver;
mod rollout;
mod schedule;
mod sets;
mod snapshot;
mod start;
mod status;
mod step;
mod store;
mod task;
mod token;
mod updates;
mod window;

use serde::Serialize;

pub use access::{
    CallerView, ContextView, ContextsView, GrantView, InvitationView, KeyView, SecretView, SecurityView, UserView,
};
pub use alertmanager::{AlertmanagerTests, AlertmanagerView};
pub use assignment::AssignmentView;
pub use audit::{AuditRecordView, CopyView, ProblemView, VerificationView};
pub use channel::{ChannelView, DeploymentView, FollowerView, PromotionView};
pub use cluster::{ClusterView, PeerView, PeersView, RemovedPeerView};
pub use common::{WaitingOnView, empty_as_none, short_release, time};
pub use cve::CveView;
pub use doctor::{DoctorView, FindingView};
pub use effect::{EffectsView, WithEffects};
pub use event::EventView;
pub use explain::{ExplainView, ExplanationView};
pub use freeze::{FreezeCreatedView, FreezeView};
pub use group::{GroupDetailView, GroupView, MemberView, PolicyView, SettingsView};
pub use log::{LogEntryView, LogKind};
pub use node::{HealthOverrideView, HoldView, NodeServiceView, NodeView};
pub use out::{OutMemberView, OutView, RedundancyView, TakenOutView};
pub use package::ReleaseView;
pub use patch::{LeftOutView, PatchChangeView, PatchPlanView, PendingView};
pub use plan::{PlanNoteView, PlanView, PlannedRoundView, WindowFitView};
pub use quarantine::{QuarantineListView, QuarantineView, SuspectsView};
pub use receiver::ReceiverView;
pub use rollout::{History, RolloutView};
pub use schedule::{OccurrenceView, ScheduleHistoryView, SchedulePreviewView, ScheduleView};
pub use sets::SetsView;
pub use snapshot::{MissingReleaseView, RefoundedView, SavedReleasesView, SavedSnapshotView, SnapshotView};
pub use start::{StartView, StartedView};
pub use status::{ConcernView, GroupSummaryView, PendingTotalsView, RolloutSummaryView, StatusView, TaskSummaryView};
pub use step::StepView;
pub use store::{DownloadView, StoreLimitsView, StoredView, UploadView};
pub use task::{DrainJobView, MachinePlanView, PatchJobView, RunJobView, TaskView, is_missed};
pub use token::{RevokedView, TokenView};
pub use updates::{InstallationView, InstalledView, LastPatchView, UpdatesView};
pub use window::{GroupWindowsView, WindowAddedView, WindowView};

/// Several things, as of one revision.
#[derive(Debug, Serialize)]
pub struct List<T> {
    /// The log index at which the items were read.
    pub revision: u64,
    pub items: Vec<T>,
}

/// One thing, as of one revision.
#[derive(Debug, Serialize)]
pub struct At<T> {
    /// The log index at which the item was read.
    pub revision: u64,
    #[serde(flatten)]
    pub item: T,
}

/// The result of a write that returns only its revision.
#[derive(Debug, Serialize)]
pub struct Changed {
    /// The log index of the change.
    pub revision: u64,
}
