//! The enumerated values of a policy, named as in the group file.

use std::fmt;
use std::str::FromStr;

use bincode::{Decode, Encode};

/// Which member goes first.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Order {
    /// By name.
    Name,
    /// As `inventory` lists them.
    Inventory,
    /// By the value of this label, then by name.
    Label(String),
    /// What the suitability hook reports, lowest first.
    Priority,
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name => f.write_str("name"),
            Self::Inventory => f.write_str("inventory"),
            Self::Label(key) => write!(f, "label:{key}"),
            Self::Priority => f.write_str("priority"),
        }
    }
}

impl FromStr for Order {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "name" => Ok(Self::Name),
            "inventory" => Ok(Self::Inventory),
            "priority" => Ok(Self::Priority),
            _ => match text.strip_prefix("label:") {
                Some(key) if !key.is_empty() => Ok(Self::Label(key.to_owned())),
                _ => Err(format!("{text:?} is none of name, inventory, priority, label:<key>")),
            },
        }
    }
}

/// Which head of the followed channel starts a rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum UpdateCondition {
    /// Only a release that is newer than the group's target.
    Latest,
    /// Any change of the head, including a downgrade after a demotion.
    TrackChannel,
}

/// Whether WARNING counts as healthy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum WarningPolicy {
    /// A warning counts as unhealthy.
    Fail,
    /// A warning counts as healthy.
    Pass,
}

/// Who starts the next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum Mode {
    /// The planner, as soon as all gates are open.
    Auto,
    /// A person, with `rollout next`.
    Manual,
}

/// What happens if a service is not ready or drained in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum TimeoutAction {
    /// The step fails, and the service keeps running.
    Fail,
    /// The step continues without waiting for the hook.
    Force,
}

/// What a rollout does when its next member has departed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum OfflinePolicy {
    /// It pauses.
    Pause,
    /// It waits for the node.
    Wait,
    /// It skips the node, which is caught up when it returns.
    Skip,
}

/// What a failed step does to its rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum FailureAction {
    /// It pauses.
    Pause,
    /// It rolls back, or pauses if the release forbids that.
    Rollback,
    /// It continues within `max_failure_ratio`.
    Continue,
}

/// What the demotion of its target does to a rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum OnDemote {
    /// It ends; nodes stay as they are.
    Stop,
    /// It rolls back.
    Rollback,
}

/// What a rollout does after a service exceeded its `stop_timeout` and was killed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum KillAction {
    /// It pauses after that step, because the next node could lose data too.
    Pause,
    /// It continues.
    Continue,
}
