//! When groups, channels and quarantine entries were deleted, so that a conditional write sees a deletion as a change.

use bincode::{Decode, Encode};
use rollcall_ident::{ChannelName, GroupName, ReleaseIdent, Revision};

use super::Agenda;
use crate::model::map::boxed_keys;

/// BOUND: deletions that are kept. Dropping one raises the floor, which can only make more writes fail.
const MAX_DELETIONS: usize = 10_000;

/// An object that a write can create again under the same name. Other objects have ids that are never reused.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) enum Deletable {
    Group(GroupName),
    Channel(ChannelName),
    Quarantine(ReleaseIdent),
}

boxed_keys!(Deletable);

/// The recent deletions.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Deletions {
    recent: Agenda<Revision, Deletable>,
    /// Deletions up to this revision may be missing.
    floor: Revision,
}

impl Deletions {
    /// An empty record that is complete after `floor`.
    pub fn after(floor: Revision) -> Self {
        Self { recent: Agenda::default(), floor }
    }

    pub fn insert(&mut self, object: Deletable, at: Revision) {
        self.recent.set(object, at);
        if self.recent.len() > MAX_DELETIONS
            && let Some((at, oldest)) = self.recent.next().cloned()
        {
            self.recent.clear(&oldest);
            self.floor = at;
        }
    }

    /// The latest revision at which `object` can have been deleted.
    pub fn latest(&self, object: &Deletable) -> Revision {
        self.recent.get(object).unwrap_or(self.floor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_deletions_raise_the_floor() {
        let channel = |number: u64| Deletable::Channel(number.to_string().parse().unwrap());
        let mut deletions = Deletions::default();
        (1..=MAX_DELETIONS as u64 + 2).for_each(|at| deletions.insert(channel(at), Revision(at)));
        assert_eq!(deletions.recent.len(), MAX_DELETIONS);
        assert_eq!([1, 2, 3].map(|number| deletions.latest(&channel(number)).0), [2, 2, 3]);
    }
}
