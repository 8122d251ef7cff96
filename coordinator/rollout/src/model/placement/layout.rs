//! A group's index of its replica sets and failure domains. A change to one member costs one update for each of its sets.

use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{NodeId, SetNames};

use crate::model::map::{Map, MapValue};

/// What the layout knows of a provisioned member.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Placed {
    /// `None` if they are unknown.
    pub sets: Option<SetNames>,
    pub domain: Option<String>,
    /// `None` if it is healthy and has no open disruption.
    pub share: Option<Share>,
    pub is_queued_replica: bool,
    /// Repairs wait only for the disruptions that are at work. A change must wake their lanes.
    pub is_at_work: bool,
}

/// What a member adds to the [`Usage`] of each of its sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Share {
    pub is_down: bool,
    pub is_discounted: bool,
    pub is_guarded: bool,
    pub is_open: bool,
}

/// The members that use the budgets of one set or domain.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Usage {
    /// Those in [`Group::disrupted`](crate::Group::disrupted).
    pub down: Map<NodeId, ()>,
    pub discounted: u32,
    pub guarded: u32,
    open: u32,
}

/// All members of one set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
struct Size {
    members: u32,
    /// Those with a queued step that primaries wait for.
    queued_replicas: u32,
}

/// A change copies the keys beside its own, so they must be cheap to clone.
type ByName<T> = Map<Arc<str>, T>;

/// It holds the members that have sets, and all members of a group whose policy has budgets for sets or domains.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Layout {
    members: Map<NodeId, Placed>,
    sizes: ByName<Size>,
    /// Only the sets and domains that are in use, so that these maps don't grow with the group.
    sets: ByName<Usage>,
    domains: ByName<Usage>,
    /// The members whose sets are unknown.
    pub unknown: Usage,
    unknown_size: Size,
}

fn recount(count: &mut u32, counted_before: bool, counts_now: bool) {
    *count = *count + u32::from(counts_now) - u32::from(counted_before);
}

impl Placed {
    /// Its sets in order. None if they are unknown.
    pub fn set_names(&self) -> &[String] {
        self.sets.as_ref().map_or(&[], SetNames::as_slice)
    }
}

impl Usage {
    /// Replaces a member's share.
    fn change(&mut self, id: NodeId, before: Option<Share>, now: Option<Share>) {
        let before = before.unwrap_or_default();
        let now = now.unwrap_or_default();
        recount(&mut self.discounted, before.is_discounted, now.is_discounted);
        recount(&mut self.guarded, before.is_guarded, now.is_guarded);
        recount(&mut self.open, before.is_open, now.is_open);
        self.down.put(id, now.is_down.then_some(()));
    }
}

impl Size {
    /// Replaces whether a member is a queued replica. `None` means that it is not a member.
    fn change(&mut self, before: Option<bool>, now: Option<bool>) {
        recount(&mut self.members, before.is_some(), now.is_some());
        recount(&mut self.queued_replicas, before == Some(true), now == Some(true));
    }
}

/// Moves a member's part from the entries `before` to the entries `now`, and removes those that become empty. Both
/// lists of names are sorted.
fn move_member<Total: MapValue + Default + PartialEq, Part: Copy + PartialEq>(
    totals: &mut ByName<Total>,
    [before, now]: [Option<(&[String], Part)>; 2],
    replace: impl Fn(&mut Total, Option<Part>, Option<Part>),
) {
    let empty = Total::default();
    let mut change = |name: &str, before: Option<Part>, now: Option<Part>| match totals.named_mut(name) {
        Some(total) => {
            replace(total, before, now);
            if *total == empty {
                totals.remove(&name.into());
            }
        }
        None => {
            let mut total = Total::default();
            replace(&mut total, None, now);
            totals.insert(name.into(), total);
        }
    };
    let [old, new] = [before, now].map(|side| side.map_or(&[][..], |(names, _)| names));
    let [before, now] = [before, now].map(|side| side.map(|(_, part)| part));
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

    /// Those of `names` whose budgets a member uses. No other set can refuse a disruption.
    pub fn sets_in_use<'a>(&'a self, names: &'a SetNames) -> impl Iterator<Item = &'a String> + use<'a> {
        // Walking both sorted lists is faster than a search for each name, unless this list is much shorter.
        let is_walked = self.sets.len() <= 4 * names.as_slice().len();
        let mut used = is_walked.then(|| self.sets.keys().peekable());
        names.as_slice().iter().filter(move |name| match &mut used {
            Some(used) => {
                while used.next_if(|used| ***used < ***name).is_some() {}
                used.peek().is_some_and(|used| ***used == ***name)
            }
            None => self.set(name).is_some(),
        })
    }

    /// `None` if no member uses the set's budgets.
    pub fn set(&self, name: &str) -> Option<&Usage> {
        self.sets.named(name)
    }

    /// `None` if no member uses the domain's budget.
    pub fn domain(&self, name: &str) -> Option<&Usage> {
        self.domains.named(name)
    }

    pub fn member_count(&self, set: &str) -> u32 {
        self.sizes.named(set).map_or(0, |size| size.members)
    }

    pub fn has_queued_replica_of_unknown_sets(&self) -> bool {
        self.unknown_size.queued_replicas > 0
    }

    /// Whether a healthy replica of the set has a queued step.
    pub fn has_queued_replica(&self, set: &str) -> bool {
        self.sizes.named(set).is_some_and(|size| size.queued_replicas > 0)
    }

    /// Sets or removes a member's entry.
    pub fn put(&mut self, id: NodeId, now: Option<Placed>) {
        let before = self.members.remove(&id);
        let sides = [before.as_ref(), now.as_ref()];
        let of_sets = sides.map(|side| side.and_then(|it| Some((it.sets.as_ref()?.as_slice(), it))));
        let use_budget = |usage: &mut Usage, before, now| usage.change(id, before, now);
        let sizes = of_sets.map(|side| side.map(|(names, it)| (names, it.is_queued_replica)));
        move_member(&mut self.sizes, sizes, Size::change);
        let shares = of_sets.map(|side| side.and_then(|(names, it)| Some((names, it.share?))));
        move_member(&mut self.sets, shares, use_budget);
        let shares = sides.map(|side| side.and_then(|it| Some((it.domain.as_slice(), it.share?))));
        move_member(&mut self.domains, shares, use_budget);
        let [old, new] = sides.map(|side| side.filter(|it| it.sets.is_none()));
        self.unknown.change(id, old.and_then(|it| it.share), new.and_then(|it| it.share));
        self.unknown_size.change(old.map(|it| it.is_queued_replica), new.map(|it| it.is_queued_replica));
        self.members.put(id, now);
    }
}
