//! What the state knows of Alertmanager: the connection, the alerts that the gate reads, and the silences of the turns.
//!
//! The leader does the HTTP. It asks for the alerts of each [`Watch`], logs what has changed, and keeps one set of
//! silences in place for each [`Silence`].
//!
//! # Invariants
//! - INVARIANT I-59: a step that takes a healthy member down begins only after an answer without its groups' alerts.
//! - INVARIANT I-60: every silence ends. It has a deadline, and outlasts neither a failure nor its maximum.
//! - INVARIANT I-67: a watch ends only with a complete answer, and only a current alert that is newer than the first stop fails
//!   a rollout.
//! - The state holds the connection's credentials only as ciphertext.
//!
//! # Deliberately absent
//! The syntax of matchers. The server checks and evaluates them, and the state stores their text.

mod command;
mod wait;
mod watch;

use std::collections::{BTreeMap, BTreeSet};

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, Fence, GroupName, Millis, NodeId, Revision, RolloutId, WallTime};

pub use command::{AlertCommand, AlertEvent, AlertRejection, AlertReport, AlertSettingsPatch};
pub use wait::AlertWait;
pub(crate) use watch::Suspect;
pub use watch::{
    Alert, AlertEvidence, AlertSurvey, HeartbeatStage, MAX_DISTINCT_ALERTS, MAX_LISTED_ALERTS, Sighting, Watch,
};

use crate::model::access::Patterns;
use crate::model::answer::Reason;
use crate::model::disruption::Scope;
use crate::model::log::Stamp;
use crate::model::map::Map;
use crate::model::notify::SealingKeyId;
use crate::model::state::State;

/// BOUND: the alerts that operators may let one rollout pass.
pub(crate) const MAX_PASSED_ALERTS: usize = 64;

/// How long commit point A waits for a silence.
pub(crate) const SILENCE_WAIT: Millis = Millis::from_secs(5);

/// Everything about Alertmanager.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Alerting {
    /// `None` until an admin connects one, and after a restore.
    pub connection: Option<Connection>,
    /// The settings for all groups.
    pub settings: AlertSettings,
    /// The groups that have `hold_on_alerts` or `fail_on_alerts`.
    pub(crate) gated_groups: Map<GroupName, ()>,
    /// Those of them for which work waits or runs. The leader asks only for these.
    pub watches: Map<GroupName, Watch>,
    /// The silences, by the node and the grant of their turn.
    pub silences: Map<(NodeId, Fence), Silence>,
    /// Since when silences can't be made, and the latest problem.
    pub silence_failure: Option<(Stamp, String)>,
    /// The name or the matchers of an alert that always fires, or empty. An answer without it does not count.
    pub heartbeat: String,
    /// For each turn, the digests of the lists of matchers whose silence a person has expired.
    pub expired_silences: Map<(NodeId, Fence), BTreeSet<String>>,
}

/// How to reach one Alertmanager, or the several of one cluster.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Connection {
    /// Their URLs, which hold no credentials.
    pub urls: Vec<String>,
    /// The certificates of a private CA as PEM, or empty.
    pub ca: String,
    /// The key, and the credentials that it encrypts.
    pub sealed_header: Option<(SealingKeyId, Vec<u8>)>,
}

/// What an admin sets for all groups.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AlertSettings {
    /// How long an Alertmanager must have run before its answer counts.
    pub min_uptime: Millis,
    /// How long a silence outlasts its turn.
    pub grace: Millis,
    /// How long a silence lasts at most, with its grace.
    pub max_silence: Millis,
    /// The matchers for a turn that takes a whole machine down.
    pub machine_silences: Vec<String>,
}

impl Default for AlertSettings {
    fn default() -> Self {
        // With its defaults, Prometheus scrapes and evaluates once a minute, and repeats an alert within two minutes.
        Self {
            min_uptime: Millis::from_secs(180),
            grace: Millis::from_secs(120),
            max_silence: Millis::from_secs(3_600),
            machine_silences: Vec::new(),
        }
    }
}

/// What a rollout remembers of alerts.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct RolloutAlerts {
    /// The alerts that it may pass, each in the groups for which an operator has said so.
    pub passed: BTreeMap<String, Patterns>,
    /// The groups with lists of which it has taken a member past commit point B.
    pub exposures: BTreeMap<GroupName, Exposure>,
    /// The alert that has last failed it.
    pub failure: Reason,
    /// The wall time at which each exposure began.
    pub exposed_at: BTreeMap<GroupName, WallTime>,
}

impl RolloutAlerts {
    pub fn passes(&self, alert: &Alert, group: &GroupName) -> bool {
        self.passed.get(&alert.name).is_some_and(|groups| groups.allow(group.as_str()))
    }
}

/// How far a rollout is with watching one group.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Exposure {
    /// When the first member passed commit point B.
    pub since: Revision,
    /// The latest success that has not been watched for `alert_watch_time`.
    pub unwatched_success: Option<ClusterTime>,
    /// That time is over, and the rollout waits for one more answer.
    pub awaits_answer: bool,
    pub is_first_watched: bool,
}

/// The silence of one turn.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Silence {
    /// The turn's rollout, or `None` for a lock.
    pub rollout: Option<RolloutId>,
    /// What it covers.
    pub scope: Scope,
    /// The work and its reason, for people who read the silence.
    pub comment: String,
    /// When its maximum passes.
    pub latest_end: ClusterTime,
    /// How far it is.
    pub stage: SilenceStage,
}

/// The stages of a silence, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum SilenceStage {
    /// Commit point A waits for it.
    Awaited,
    /// The turn runs.
    Held,
    /// The turn has ended, and the silence ends at this time.
    Grace(ClusterTime),
    /// It has ended before its turn, which gets no other.
    Ended,
    /// One of its services has broken in the grace, so Alertmanager must page. The others' planned alerts may still fire, and
    /// the gate ignores those until this time. Since feature level 8.
    Lifted(ClusterTime),
}

impl SilenceStage {
    /// Whether Alertmanager is to have the silence.
    #[must_use]
    pub fn silences(self) -> bool {
        matches!(self, Self::Awaited | Self::Held | Self::Grace(_))
    }
}

impl State {
    /// The connection to Alertmanager, the alerts and the silences.
    #[must_use]
    pub fn alerting(&self) -> &Alerting {
        &self.alerting
    }
}
