//! The table of rollouts, with an index by group.

use std::ops::{Deref, DerefMut};

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, RolloutId};

use super::Rollout;
use crate::model::map::Map;

/// The rollouts by their ids. Only that map is stored, so the index needs no feature level.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Rollouts {
    by_id: Map<RolloutId, Rollout>,
    by_group: Map<(GroupName, RolloutId), ()>,
}

impl Rollouts {
    pub fn insert(&mut self, id: RolloutId, rollout: Rollout) {
        self.by_group.insert((rollout.group.clone(), id), ());
        self.by_id.insert(id, rollout);
    }

    pub fn remove(&mut self, id: &RolloutId) {
        if let Some(rollout) = self.by_id.remove(id) {
            self.by_group.remove(&(rollout.group, *id));
        }
    }

    /// The group's rollouts, in the order of their ids.
    pub fn of_group<'a>(&'a self, group: &GroupName) -> impl DoubleEndedIterator<Item = &'a Rollout> + use<'a> {
        let keys = (group.clone(), RolloutId(0))..=(group.clone(), RolloutId(u64::MAX));
        self.by_group.range(keys).map(|((_, id), ())| &self.by_id[id])
    }

    /// Whether the index names each rollout, and nothing else.
    pub fn is_indexed(&self) -> bool {
        let has_entry = |rollout: &Rollout| self.by_group.contains_key(&(rollout.group.clone(), rollout.id));
        self.by_group.len() == self.by_id.len() && self.by_id.values().all(has_entry)
    }
}

impl From<Map<RolloutId, Rollout>> for Rollouts {
    fn from(by_id: Map<RolloutId, Rollout>) -> Self {
        let by_group = by_id.iter().map(|(id, rollout)| ((rollout.group.clone(), *id), ())).collect();
        Self { by_id, by_group }
    }
}

impl Deref for Rollouts {
    type Target = Map<RolloutId, Rollout>;

    fn deref(&self) -> &Self::Target {
        &self.by_id
    }
}

/// For changes within a rollout. Its group never changes.
impl DerefMut for Rollouts {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.by_id
    }
}

impl Encode for Rollouts {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.by_id.encode(encoder)
    }
}

impl<C> Decode<C> for Rollouts {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Map::decode(decoder).map(Self::from)
    }
}
