//! A bounded list of node names, for messages.

use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::NodeName;

/// The first few of a list of node names.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct NameList {
    named: Vec<NodeName>,
    more: u32,
}

impl NameList {
    /// BOUND: the list is rewritten in the state whenever a reason changes.
    pub(crate) const MAX_NAMED: usize = 8;

    /// The first of `names`, which has `total` of them.
    pub(crate) fn of<'a>(names: impl IntoIterator<Item = &'a NodeName>, total: usize) -> Self {
        let named: Vec<NodeName> = names.into_iter().take(Self::MAX_NAMED).cloned().collect();
        let more = u32::try_from(total.saturating_sub(named.len())).unwrap_or(u32::MAX);
        Self { named, more }
    }

    /// Those that are named.
    #[must_use]
    pub fn named(&self) -> &[NodeName] {
        &self.named
    }

    /// The number of omitted names.
    #[must_use]
    pub fn more(&self) -> u32 {
        self.more
    }
}

impl fmt::Display for NameList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.named.iter().map(NodeName::as_str).collect();
        f.write_str(&names.join(", "))?;
        if self.more > 0 {
            write!(f, " and {} more", self.more)?;
        }
        Ok(())
    }
}
