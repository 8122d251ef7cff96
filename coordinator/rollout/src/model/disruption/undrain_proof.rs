//! Whether an agent before 0.5 has run `undrain` after a `node drain`.
//!
//! Such an agent reports only whether its journal has a drain, so one that has lost its journal looks undrained. A journal is
//! lost only between two processes. An agent that reports the drain and then its end in one session has thus run the hook.

use bincode::{Decode, Encode};
use rollcall_ident::SessionEpoch;

/// What the agent has shown. Since feature level 9.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) enum UndrainProof {
    /// The agent's report is enough.
    #[default]
    NotNeeded,
    /// The agent has not reported since `node in`.
    Awaited,
    /// The agent knew the drain in this session.
    DrainKnownIn(SessionEpoch),
    /// The agent knows no drain, and nothing shows that the hook has run.
    Missing,
}

impl UndrainProof {
    /// The proof after a report in this session.
    pub fn after_report(self, session: SessionEpoch, knows_drain: bool) -> Self {
        match self {
            Self::NotNeeded => self,
            Self::Awaited | Self::DrainKnownIn(_) | Self::Missing if knows_drain => Self::DrainKnownIn(session),
            Self::DrainKnownIn(known_in) if known_in == session => Self::NotNeeded,
            Self::Awaited | Self::DrainKnownIn(_) | Self::Missing => Self::Missing,
        }
    }
}
