//! A group's index of its replica sets and failure domains. A change to one member costs one update for each of its sets.

use bincode::{Decode, Encode};
use rollcall_ident::{NodeId, SetNames};

use super::{domain_of, sets_of};
use crate::check::Findings;
use crate::{Group, Map, State, WaitingOn};

/// What the layout knows of a provisioned member.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Placed {
    /// `None` if they are unknown.
    pub sets: Option<SetNames>,
    domain: Option<String>,
    share: Share,
    /// Repairs wait only for open disruptions, or for those that are at work. A change must wake their lanes.
    is_open: bool,
    is_at_work: bool,
}

/// What a member adds to the [`Usage`] of each of its sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
struct Share {
    is_down: bool,
    is_discounted: bool,
    is_guarded: bool,
    is_queued_replica: bool,
}

/// The members of one set or domain.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Usage {
    pub members: u32,
    /// Those in [`Group::disrupted`].
    pub down: Map<NodeId, ()>,
    pub discounted: u32,
    pub guarded: u32,
    /// Those with a queued step that primaries wait for.
    pub queued_replicas: u32,
}

/// It holds the members that have sets, and all members of a group whose policy has budgets for sets or domains.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Layout {
    members: Map<NodeId, Placed>,
    sets: Map<String, Usage>,
    domains: Map<String, Usage>,
    /// The members whose sets are unknown.
    pub unknown: Usage,
}

impl Placed {
    /// What the layout should say of a member. Reads the group's other indexes.
    pub fn of(state: &State, group: &Group, id: NodeId) -> Option<Self> {
        let (policy, node) = (&group.policy, state.nodes.get(&id)?);
        let service = node.services.get(&group.name).filter(|service| service.release.is_some())?;
        let has_sets = service.sets.is_some() || !policy.set_label.is_empty();
        if !has_sets && !policy.limits_sets() && policy.failure_domain.is_empty() {
            return None;
        }
        let step = state.active_rollout(&group.name).filter(|_| policy.limits_sets()).and_then(|it| it.steps.get(&id));
        let is_open = group.open.contains_key(&id);
        Some(Self {
            sets: sets_of(policy, node, service).ok(),
            domain: domain_of(policy, node).map(str::to_owned),
            share: Share {
                is_down: group.disrupted.contains_key(&id),
                is_discounted: group.discounted.contains_key(&id),
                is_guarded: group.guarded.contains_key(&id),
                is_queued_replica: step.and_then(|step| step.rank.as_ref()).is_some_and(|rank| rank.is_replica()),
            },
            is_open,
            is_at_work: is_open && state.disruptions.get(&id).is_some_and(|open| !open.is_work_over()),
        })
    }
}

impl Usage {
    /// Replaces a member's share. `None` means that it is not a member.
    fn change(&mut self, id: NodeId, before: Option<Share>, now: Option<Share>) {
        let count = |count: &mut u32, counts: fn(Share) -> bool| {
            *count = *count + u32::from(now.is_some_and(counts)) - u32::from(before.is_some_and(counts));
        };
        count(&mut self.members, |_| true);
        count(&mut self.discounted, |share| share.is_discounted);
        count(&mut self.guarded, |share| share.is_guarded);
        count(&mut self.queued_replicas, |share| share.is_queued_replica);
        self.down.put(id, now.is_some_and(|share| share.is_down).then_some(()));
    }

    /// Moves a member from the units `before` to the units `now`. Both lists of names are sorted.
    fn move_member(
        units: &mut Map<String, Self>,
        id: NodeId,
        before: Option<(&[String], Share)>,
        now: Option<(&[String], Share)>,
    ) {
        let mut change = |name: &String, before: Option<Share>, now: Option<Share>| match units.get_mut(name) {
            Some(usage) if now.is_some() || usage.members > 1 => usage.change(id, before, now),
            Some(_) => drop(units.remove(name)),
            None => {
                let mut usage = Self::default();
                usage.change(id, None, now);
                units.insert(name.clone(), usage);
            }
        };
        let [old, new] = [before, now].map(|side| side.map_or(&[][..], |(names, _)| names));
        let [before, now] = [before, now].map(|side| side.map(|(_, share)| share));
        if std::ptr::eq(old, new) {
            return new.iter().take_while(|_| before != now).for_each(|name| change(name, before, now));
        }
        old.iter().filter(|name| new.binary_search(name).is_err()).for_each(|name| change(name, before, None));
        for name in new {
            let before = before.filter(|_| old.binary_search(name).is_ok());
            if before != now {
                change(name, before, now);
            }
        }
    }
}

impl Layout {
    pub fn of(&self, id: NodeId) -> Option<&Placed> {
        self.members.get(&id)
    }

    pub fn members(&self) -> impl Iterator<Item = (&NodeId, &Placed)> {
        self.members.iter()
    }

    pub fn sets_of(&self, id: NodeId) -> Option<&SetNames> {
        self.of(id)?.sets.as_ref()
    }

    /// # Panics
    /// If no member is in the set.
    pub fn set(&self, name: &String) -> &Usage {
        self.sets.get(name).expect("the name is from a member's sets")
    }

    pub fn domain(&self, name: &str) -> Option<&Usage> {
        self.domains.get(&name.to_owned())
    }

    /// Checks that the set's primary may go.
    pub fn has_no_queued_replica(&self, set: &String) -> Result<(), WaitingOn> {
        if self.set(set).queued_replicas == 0 { Ok(()) } else { Err(WaitingOn::PrimaryLastInSet { set: set.clone() }) }
    }

    /// Sets or removes a member's entry.
    pub fn put(&mut self, id: NodeId, now: Option<Placed>) {
        let before = self.members.remove(&id);
        let sides = [before.as_ref(), now.as_ref()];
        let [old, new] = sides.map(|side| side.and_then(|it| Some((it.sets.as_ref()?.as_slice(), it.share))));
        Usage::move_member(&mut self.sets, id, old, new);
        let [old, new] = sides.map(|side| side.map(|it| (it.domain.as_slice(), it.share)));
        Usage::move_member(&mut self.domains, id, old, new);
        let [old, new] = sides.map(|side| side.filter(|it| it.sets.is_none()).map(|it| it.share));
        self.unknown.change(id, old, new);
        self.members.put(id, now);
    }
}

/// Compares the layout with one that is built anew.
pub(crate) fn check_layout(state: &State, group: &Group, found: &mut Findings) {
    let mut built = Layout::default();
    for (id, placed) in group.members.keys().filter_map(|id| Some((*id, Placed::of(state, group, *id)?))) {
        found.require("I-06", group.layout.of(id) == Some(&placed), || {
            format!("{id} in {}: placed {:?} instead of {placed:?}", group.name, group.layout.of(id))
        });
        built.put(id, Some(placed));
    }
    found.require("I-06", built == group.layout, || format!("the sets and domains of {} are out of date", group.name));
}
