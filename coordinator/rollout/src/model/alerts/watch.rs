//! The alerts of one group, as the leader has last reported them.
//!
//! An entry of a watch stands for one of three things, which its key tells:
//!
//! | Key | Entry |
//! | --- | --- |
//! | The name, a line feed, and a digest of the labels | One alert |
//! | The name | All other alerts of that name. Level 7 has only these. |
//! | Empty | The alerts of all other names |

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, Revision, RolloutId, WallTime};

/// BOUND: the names of alerts that a watch lists. Further ones hold steps too.
pub const MAX_LISTED_ALERTS: usize = 32;

/// BOUND: the alerts that a watch tells apart by their labels. Further ones hold steps, and fail no rollout.
pub const MAX_DISTINCT_ALERTS: usize = 64;

/// The alerts of one group.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Watch {
    /// Only an answer to a question from this revision on counts.
    pub asked_at: Revision,
    /// Whether that answer, or its problem, has arrived.
    pub is_answered: bool,
    /// Why no Alertmanager's answer counts. `alerts` are then those of the last answer.
    pub problem: Option<String>,
    /// The entries, each with the revision at which it was first seen. That is zero if its age is unknown.
    pub alerts: Option<BTreeMap<String, (Alert, Revision)>>,
    /// Alerts of more names fire than are listed.
    pub has_unlisted: bool,
    /// The rollouts of other groups that take this group's members down.
    pub(crate) other_rollouts: BTreeSet<RolloutId>,
    /// Where each entry comes from. Level 7 does not record that.
    pub sightings: BTreeMap<String, Sighting>,
    /// What the heartbeat has done since `asked_at`.
    pub heartbeat: HeartbeatStage,
    /// When a missing heartbeat has last returned.
    pub(crate) heartbeat_returned_at: Option<ClusterTime>,
    /// The comment of one of our silences that can hide the group's alerts.
    pub hidden_by: Option<String>,
}

/// A firing alert, or an example of several.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Alert {
    /// The label `alertname`.
    pub name: String,
    /// The other labels, as text.
    pub labels: String,
    /// The `generatorURL`, or empty.
    pub link: String,
    /// Whether it matches `fail_on_alerts`.
    pub fails: bool,
    /// The watch keeps a silenced alert, so that it is not new when the silence ends.
    pub is_silenced: bool,
}

/// Where an alert was seen, and what that proves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Sighting {
    /// One bit for each URL of the connection whose Alertmanager had it in its last answer.
    pub sources: u8,
    /// Its `startsAt`, by the leader's clock.
    pub started_at: Option<WallTime>,
    /// Whether it can fail a rollout.
    pub evidence: AlertEvidence,
}

/// What an entry proves about a release. Every entry that is not silenced holds steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum AlertEvidence {
    /// Its sender says that it fires. Only this can fail a rollout.
    Current,
    /// It may have ended without its Alertmanager hearing of that.
    MaybeStale,
    /// One of our silences matches it, so a planned outage may be its cause.
    Planned,
    /// It stands for the alerts beyond the bound, whose ages are unknown.
    Summary,
}

/// What the leader has seen of the heartbeat since a question.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub enum HeartbeatStage {
    /// It may have outlived its sender.
    #[default]
    Unchanged,
    /// Its sender has repeated it.
    Advanced,
    /// It has lapsed in every Alertmanager, or these have restarted.
    Missing,
}

/// A complete answer for one group.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct AlertSurvey {
    /// The entries by their keys.
    pub alerts: BTreeMap<String, (Alert, Sighting)>,
    /// See [`Watch::heartbeat`].
    pub heartbeat: HeartbeatStage,
    /// See [`Watch::hidden_by`].
    pub hidden_by: Option<String>,
}

/// A firing alert of `fail_on_alerts`, with what decides whether it counts against a rollout.
pub(crate) struct Suspect<'a> {
    pub key: &'a str,
    pub alert: &'a Alert,
    pub first_seen: Revision,
    pub started_at: Option<WallTime>,
    pub is_current: bool,
}

impl Watch {
    /// BOUND: the entries of all three kinds.
    pub(crate) const MAX_ENTRIES: usize = MAX_DISTINCT_ALERTS + MAX_LISTED_ALERTS + 1;

    /// The listed alerts that are not silenced, with the revision at which each was first seen.
    pub fn firing(&self) -> impl Iterator<Item = (&Alert, Revision)> {
        self.unsilenced().map(|(_, alert, first_seen)| (alert, first_seen))
    }

    /// The names of those alerts, each once.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.firing().map(|(alert, _)| alert.name.as_str()).collect::<BTreeSet<_>>().into_iter()
    }

    /// The entry with this key.
    #[must_use]
    pub fn entry(&self, key: &str) -> Option<(&Alert, &Sighting)> {
        let (alert, _) = self.alerts.as_ref()?.get(key)?;
        Some((alert, self.sightings.get(key)?))
    }

    pub(crate) fn suspects(&self) -> impl Iterator<Item = Suspect<'_>> {
        self.unsilenced().filter(|(_, alert, _)| alert.fails).map(|(key, alert, first_seen)| {
            let sighting = self.sightings.get(key);
            let started_at = sighting.and_then(|sighting| sighting.started_at);
            let is_current = sighting.is_none_or(|sighting| sighting.evidence == AlertEvidence::Current);
            Suspect { key, alert, first_seen, started_at, is_current }
        })
    }

    /// Whether an alert of `fail_on_alerts` may fire among those whose names are not listed.
    pub(crate) fn has_unlisted_suspect(&self) -> bool {
        self.entry("").is_some_and(|(rest, _)| rest.fails && !rest.is_silenced)
    }

    fn unsilenced(&self) -> impl Iterator<Item = (&str, &Alert, Revision)> {
        let named = self.alerts.iter().flatten().filter(|(key, (alert, _))| !key.is_empty() && !alert.is_silenced);
        named.map(|(key, (alert, first_seen))| (key.as_str(), alert, *first_seen))
    }
}

impl fmt::Display for Alert {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "alert {}", self.name)?;
        if !self.labels.is_empty() {
            write!(f, " {{{}}}", self.labels)?;
        }
        if self.link.is_empty() { Ok(()) } else { write!(f, " ({})", self.link) }
    }
}
