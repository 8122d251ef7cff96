//! The reasons why the alert gate holds a step.

use std::fmt;

use bincode::{Decode, Encode};

use super::Alert;

/// Why a step waits for Alertmanager.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr, strum::VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum AlertWait {
    /// An alert of one of the group's lists fires. `None` stands for those beyond the listed ones.
    AlertFiring(Option<Box<Alert>>),
    /// The leader is asking.
    AlertsAsked,
    /// Why no answer counts.
    AlertsUnknown(String),
    /// The group has a list, and the cluster has no connection.
    AlertmanagerMissing,
    /// A member's step runs or has succeeded, and `alert_watch_time` has not passed.
    AlertWatch {
        /// It is the watch at the end of the rollout, and not that of the first member.
        is_last: bool,
    },
    /// The watch's time is over, and our silence with this comment can hide its alerts. Since feature level 8.
    AlertWatchSilenced(String),
    /// The watch's time is over, and this heartbeat has not been repeated since. Since feature level 8.
    AlertWatchHeartbeat(String),
}

impl AlertWait {
    /// Whether the wait ends although nobody repairs the monitoring, so that it needs no deadline.
    pub(crate) fn is_expected(&self) -> bool {
        matches!(
            self,
            Self::AlertFiring(_) | Self::AlertWatch { .. } | Self::AlertWatchSilenced(_) | Self::AlertWatchHeartbeat(_)
        )
    }
}

/// It completes the sentence "it waits on …".
impl fmt::Display for AlertWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AlertFiring(Some(alert)) => write!(f, "the end of {alert}"),
            Self::AlertFiring(None) => f.write_str("the end of more alerts than Rollcall lists"),
            Self::AlertsAsked => f.write_str("the answer of Alertmanager"),
            Self::AlertsUnknown(problem) => write!(f, "an answer from Alertmanager: {problem}"),
            Self::AlertmanagerMissing => f.write_str("an Alertmanager: none is connected"),
            Self::AlertWatch { is_last: false } => f.write_str("the watch for alerts after the first member"),
            Self::AlertWatch { is_last: true } => f.write_str("the watch for alerts after the last member"),
            Self::AlertWatchSilenced(comment) => {
                write!(f, "the end of a silence that can hide the watched alerts: {comment}")
            }
            Self::AlertWatchHeartbeat(heartbeat) => {
                write!(f, "the next heartbeat {heartbeat}, which shows that Prometheus still runs")
            }
        }
    }
}
