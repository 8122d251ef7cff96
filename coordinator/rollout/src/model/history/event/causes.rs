//! Why an event happened, in a form that programs can read.

use super::Event;
use crate::model::answer::{Cause, Reason};
use crate::model::state::AfterTurnBack;

/// A code with its values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventCause {
    /// The code, in snake_case.
    pub code: String,
    /// The values by name.
    pub values: Vec<(&'static str, String)>,
}

impl From<&Cause> for EventCause {
    fn from(cause: &Cause) -> Self {
        Self { code: <&str>::from(cause).to_owned(), values: cause.values() }
    }
}

impl Event {
    /// The event's causes, the most general first.
    #[must_use]
    pub fn into_causes(mut self) -> Vec<EventCause> {
        let own = match &self {
            Self::RolloutPaused { cause, .. } => Some((cause.to_string(), None)),
            Self::RolloutEnded { status, .. } => Some((status.to_string(), None)),
            Self::StepSkipped { cause, .. } => Some((cause.to_string(), None)),
            Self::StepTurned { turn: AfterTurnBack::Fail { reason, .. }, .. } => Some((reason.clone(), None)),
            Self::StepFailed { reason, phase, .. } => Some((reason.clone(), Some(("phase", phase.to_string())))),
            Self::HealthChanged { to, .. } => Some(("health".to_owned(), Some(("health", to.to_string())))),
            Self::StartRefused { refusal, target, .. } => {
                Some((refusal.name().to_owned(), Some(("release", target.to_string()))))
            }
            Self::RolloutNotStarted { reason, target: release, .. } | Self::PrefetchFailed { reason, release, .. } => {
                Some((reason.clone(), Some(("release", release.to_string()))))
            }
            Self::Task(event) => event.code().map(|code| (code, None)),
            _ => None,
        };
        let own = own.map(|(code, value)| EventCause { code, values: value.into_iter().collect() });
        let reason = self.reason_mut().map(std::mem::take).unwrap_or_default();
        own.into_iter().chain(reason.causes().iter().map(EventCause::from)).collect()
    }

    pub(crate) fn reason_mut(&mut self) -> Option<&mut Reason> {
        match self {
            Self::RollbackBegun { why: reason, .. }
            | Self::MemberWentBad { detail: reason, .. }
            | Self::GroupClosed { why: reason, .. }
            | Self::ReleaseQuarantined { why: reason, .. }
            | Self::StepForced { timeout: reason, .. }
            | Self::StepFailed { detail: reason, .. }
            | Self::HealthChanged { detail: reason, .. }
            | Self::StepSoakLost { detail: reason, .. }
            | Self::StepTurned { turn: AfterTurnBack::Fail { detail: reason, .. }, .. } => Some(reason),
            Self::Task(event) => event.reason_mut(),
            Self::StartRefused { refusal, .. } => refusal.reason_mut(),
            _ => None,
        }
    }
}
