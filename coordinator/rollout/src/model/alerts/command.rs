//! The commands, events and rejections that concern Alertmanager.

use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{Feature, Fence, GroupName, Millis, NodeId, Revision, RolloutId};

use super::{Alert, AlertSettings, AlertSurvey, Connection, MAX_PASSED_ALERTS};

/// An admin's change, or what the leader has learnt from Alertmanager.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[allow(missing_docs, reason = "each variant documents its fields")]
pub enum AlertCommand {
    /// Sets or replaces the connection.
    Connect(Connection),
    /// Removes the connection. The settings stay.
    Disconnect,
    /// Changes the settings.
    Configure(AlertSettingsPatch),
    /// A new leader can't tell how old the answers are, so the gates wait for new ones.
    AskAgain,
    /// The changed answers to the questions that the leader asked with the state of `based_on`.
    NoteAlerts { based_on: Revision, reports: Vec<(GroupName, AlertReport)> },
    /// The leader has tried to make the silences of these turns. `problem` is empty if Alertmanager takes silences.
    NoteSilences { turns: Vec<(NodeId, Fence)>, problem: String },
    /// Changes the settings, and names the heartbeat. An empty one is none. Since feature level 8.
    ConfigureWithHeartbeat(AlertSettingsPatch, String),
    /// A person has expired the silences of these turns, for the lists of matchers with these digests. Since feature level 8.
    NoteExpired(Vec<((NodeId, Fence), String)>),
}

impl AlertCommand {
    /// Whether it is an admin's change. The leader proposes the others.
    pub(crate) fn is_from_admin(&self) -> bool {
        match self {
            Self::Connect(_) | Self::Disconnect | Self::Configure(_) | Self::ConfigureWithHeartbeat(..) => true,
            Self::AskAgain | Self::NoteAlerts { .. } | Self::NoteSilences { .. } | Self::NoteExpired(_) => false,
        }
    }

    pub(crate) fn feature(&self) -> Feature {
        let has_sources =
            |report: &AlertReport| matches!(report, AlertReport::Surveyed(_) | AlertReport::HeartbeatMissing(_));
        match self {
            Self::NoteAlerts { reports, .. } if reports.iter().any(|(_, report)| has_sources(report)) => {
                Feature::AlertSources
            }
            Self::ConfigureWithHeartbeat(..) | Self::NoteExpired(_) => Feature::AlertSources,
            Self::Connect(_)
            | Self::Disconnect
            | Self::Configure(_)
            | Self::AskAgain
            | Self::NoteAlerts { .. }
            | Self::NoteSilences { .. } => Feature::Alerts,
        }
    }
}

/// A change of the [`AlertSettings`]. `None` keeps a value.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[allow(missing_docs, reason = "the fields are those of the settings")]
pub struct AlertSettingsPatch {
    pub min_uptime: Option<Millis>,
    pub grace: Option<Millis>,
    pub max_silence: Option<Millis>,
    pub machine_silences: Option<Vec<String>>,
}

/// The united answers for one group.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum AlertReport {
    /// At least one Alertmanager that has run for long enough has answered. Only level 7 uses it.
    Answered {
        /// In the order of their names.
        alerts: Vec<Alert>,
        /// More alerts fire.
        has_unlisted: bool,
    },
    /// Why the alerts are unknown.
    Unanswered(String),
    /// The alerts are known. Since feature level 8.
    Surveyed(AlertSurvey),
    /// Like `Unanswered`, and no Alertmanager is known to have the heartbeat. Since feature level 8.
    HeartbeatMissing(String),
}

/// An [`Event`](crate::Event) that concerns Alertmanager.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[allow(missing_docs, reason = "the variants read as sentences")]
pub enum AlertEvent {
    AlertmanagerConnected { urls: Vec<String> },
    AlertmanagerDisconnected,
    AlertmanagerConfigured(AlertSettings),
    AlertFired { group: GroupName, alert: Alert },
    AlertEnded { group: GroupName, name: String },
    AlertsUnknown { group: GroupName, problem: String },
    AlertsKnown { group: GroupName },
    AlertPassed { rollout: RolloutId, group: Option<GroupName>, name: String },
    AlertFailedRollout { rollout: RolloutId, group: GroupName, alert: Alert },
    AlertWatchEnded { rollout: RolloutId, group: GroupName },
    SilencesFailed { problem: String },
    SilencesRecovered,
    HeartbeatChanged { heartbeat: String },
    SilenceExpired { comment: String },
}

impl AlertEvent {
    pub(crate) fn group(&self) -> Option<&GroupName> {
        match self {
            Self::AlertFired { group, .. }
            | Self::AlertEnded { group, .. }
            | Self::AlertsUnknown { group, .. }
            | Self::AlertsKnown { group }
            | Self::AlertFailedRollout { group, .. }
            | Self::AlertWatchEnded { group, .. } => Some(group),
            Self::AlertPassed { group, .. } => group.as_ref(),
            Self::AlertmanagerConnected { .. }
            | Self::AlertmanagerDisconnected
            | Self::AlertmanagerConfigured(_)
            | Self::SilencesFailed { .. }
            | Self::SilencesRecovered
            | Self::HeartbeatChanged { .. }
            | Self::SilenceExpired { .. } => None,
        }
    }

    pub(crate) fn rollout(&self) -> Option<RolloutId> {
        match self {
            Self::AlertPassed { rollout, .. }
            | Self::AlertFailedRollout { rollout, .. }
            | Self::AlertWatchEnded { rollout, .. } => Some(*rollout),
            _ => None,
        }
    }
}

impl fmt::Display for AlertEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AlertmanagerConnected { urls } => write!(f, "Alertmanager connected: {}", urls.join(", ")),
            Self::AlertmanagerDisconnected => f.write_str("Alertmanager disconnected"),
            Self::AlertmanagerConfigured(AlertSettings { min_uptime, grace, max_silence, machine_silences }) => write!(
                f,
                "Alertmanager settings: min uptime {min_uptime}, grace {grace}, max silence {max_silence}, \
                 machine silences [{}]",
                machine_silences.join("; ")
            ),
            Self::AlertFired { group, alert } => write!(f, "{alert} fires for {group}"),
            Self::AlertEnded { group, name } => write!(f, "alert {name} has ended or is silenced for {group}"),
            Self::AlertsUnknown { group, problem } => write!(f, "the alerts of {group} are unknown: {problem}"),
            Self::AlertsKnown { group } => write!(f, "the alerts of {group} are known again"),
            Self::AlertPassed { rollout, name, .. } => write!(f, "{rollout} may pass alert {name}"),
            Self::AlertFailedRollout { rollout, alert, .. } => write!(f, "{rollout} has failed by {alert}"),
            Self::AlertWatchEnded { rollout, group } => write!(f, "{rollout} has watched the alerts of {group}"),
            Self::SilencesFailed { problem } => write!(f, "a silence can't be made: {problem}"),
            Self::SilencesRecovered => f.write_str("Alertmanager takes silences again"),
            Self::HeartbeatChanged { heartbeat } if heartbeat.is_empty() => f.write_str("no alert is the heartbeat"),
            Self::HeartbeatChanged { heartbeat } => write!(f, "the heartbeat alert is {heartbeat}"),
            Self::SilenceExpired { comment } => write!(f, "a person has expired a silence of the {comment}"),
        }
    }
}

/// A [`Rejection`](crate::Rejection) that concerns Alertmanager.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr, thiserror::Error)]
#[strum(serialize_all = "snake_case")]
#[allow(missing_docs, reason = "each message documents its variant and its fields")]
pub enum AlertRejection {
    #[error("no Alertmanager is connected; `rollcall alertmanager connect URL` connects one")]
    AlertmanagerMissing,
    #[error("the grace of {grace} must be shorter than the longest silence, which is {max_silence}")]
    GraceTooLong { grace: Millis, max_silence: Millis },
    #[error("only an admin may change `silence_alerts` of {0}, because a matcher can silence every alert")]
    SilenceNeedsAdmin(GroupName),
    #[error("passing an alert needs a reason; add --reason")]
    ReasonMissing,
    #[error("{0} may pass {MAX_PASSED_ALERTS} alerts already; silence the others in Alertmanager")]
    TooManyPassed(RolloutId),
}
