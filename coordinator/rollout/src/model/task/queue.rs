//! The queued steps of a task, indexed so that neither the planner nor a gate scans its machines.

use std::ops::Bound::{Included, Unbounded};

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, NodeId, StableSort as _};

use crate::model::map::{Map, boxed_keys};

/// The queued steps of an active task.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct TaskQueue {
    places: Map<TaskPlace, ()>,
    /// The steps that take down a replica, by its group, their duty, and its set. The set is empty if it is unknown.
    replicas: Map<(GroupName, Duty, String, NodeId), ()>,
}

/// A step's place in the queue. The fields compare in their order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
pub(crate) struct TaskPlace {
    pub readiness: Readiness,
    pub kind: MachineKind,
    /// The sort key of the node's name, after the prefix of its [`Precedence`].
    pub name: String,
    pub node: NodeId,
    /// The group and the set of each replica that the step takes down.
    pub replicas: Vec<(GroupName, String)>,
}

boxed_keys!(TaskPlace);

/// How near a queued step is to its turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
pub(crate) enum Readiness {
    /// Only the gates stand before its grant.
    #[default]
    Ready,
    /// Its agent has not planned it yet.
    Unplanned,
    /// Its node is held or away for a moment. In a patch that keeps going, it may also await another try or another patch.
    Stalled,
    /// Its node is out or departed. The task skips it when nothing else is left.
    Absent,
}

/// What the gates of whole groups read of a machine.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
pub(crate) struct MachineKind {
    /// Every service that the step takes down is healthy.
    pub is_routine: bool,
    /// No earlier turn has changed it. A machine is finished before the next one begins, so that the first proves the job.
    pub is_untouched: bool,
    pub duty: Duty,
    /// The machine's groups, and whether the step takes each down.
    pub groups: Vec<(GroupName, bool)>,
}

/// The roles of the services that a step takes down. A step waits only for those with a lower duty, so none can deadlock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
pub(crate) enum Duty {
    #[default]
    NoPrimary,
    Mixed,
    OnlyPrimaries,
    /// Its turn restarts nothing, so a budget that stops the others may not stop it. Only in a patch that keeps going.
    NeedsNoBudget,
}

/// Which steps of a patch go before or after the others. FORMAT: a place has fixed fields, so its name carries this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Precedence {
    /// An earlier patch has run out of time before its turn.
    First,
    Usual,
    /// It has had a setback.
    Last,
}

impl Precedence {
    /// The lowest name that has it. No node's name begins with one of these characters.
    fn lowest_name(self) -> char {
        match self {
            Self::First => '\0',
            Self::Usual => '\u{1}',
            Self::Last => '\u{10fffe}',
        }
    }

    /// The prefix of a step that has been first or last since this revision. The oldest sorts first.
    pub fn prefix(self, since: u64) -> String {
        format!("{}{since:020}", self.lowest_name())
    }
}

impl TaskPlace {
    pub fn precedence(&self) -> Precedence {
        let mut unusual = [Precedence::First, Precedence::Last].into_iter();
        unusual.find(|precedence| self.name.starts_with(precedence.lowest_name())).unwrap_or(Precedence::Usual)
    }

    fn is_like(&self, other: &Self) -> bool {
        (self.readiness, &self.kind, self.precedence()) == (other.readiness, &other.kind, other.precedence())
    }
}

const LAST_NODE: NodeId = NodeId([u8::MAX; 16]);

impl TaskQueue {
    /// Adds a place with `Some(())`, and removes it with `None`.
    pub fn put(&mut self, place: &TaskPlace, entry: Option<()>) {
        for (group, set) in &place.replicas {
            self.replicas.put((group.clone(), place.kind.duty, set.clone(), place.node), entry);
        }
        self.places.put(place.clone(), entry);
    }

    /// All places, in order.
    pub fn places(&self) -> impl Iterator<Item = &TaskPlace> {
        self.places.keys()
    }

    pub fn with(&self, readiness: Readiness) -> impl Iterator<Item = &TaskPlace> {
        let first = TaskPlace { readiness, ..TaskPlace::default() };
        self.starting_at(first).take_while(move |place| place.readiness == readiness)
    }

    /// The first ready place of each kind.
    pub fn first_of_each_kind(&self) -> impl Iterator<Item = &TaskPlace> {
        let next_kind = |place: &&TaskPlace| {
            let after_all = TaskPlace { name: char::MAX.to_string(), ..(*place).clone() };
            self.starting_at(after_all).next()
        };
        std::iter::successors(self.places().next(), next_kind).take_while(|it| it.readiness == Readiness::Ready)
    }

    /// The first ready place of each kind and precedence, in the order of their turns.
    pub fn firsts_by_precedence(&self) -> Vec<&TaskPlace> {
        let mut firsts = Vec::new();
        for first in self.first_of_each_kind() {
            for precedence in [Precedence::First, Precedence::Usual, Precedence::Last] {
                let lowest = TaskPlace { name: precedence.lowest_name().to_string(), ..first.clone() };
                firsts.extend(self.starting_at(lowest.clone()).next().filter(|place| place.is_like(&lowest)));
            }
        }
        firsts.stable_sort_by_key(|&place| {
            let precedence = place.precedence();
            let age_if = |wanted| (precedence == wanted).then_some(place.name.as_str());
            let MachineKind { is_routine, is_untouched, .. } = place.kind;
            (age_if(Precedence::Last), is_routine, is_untouched, precedence, age_if(Precedence::First))
        });
        firsts
    }

    /// This place, and the later ones of its kind and precedence.
    pub fn of_kind<'a>(&'a self, first: &'a TaskPlace) -> impl Iterator<Item = &'a TaskPlace> {
        self.starting_at(first.clone()).take_while(|place| place.is_like(first))
    }

    fn starting_at(&self, first: TaskPlace) -> impl Iterator<Item = &TaskPlace> {
        self.places.range((Included(first), Unbounded)).map(|(place, ())| place)
    }

    /// The steps with this duty that take down a replica of `group`: one of `set`, or with `None` any.
    pub fn replicas<'a>(
        &'a self,
        group: &GroupName,
        duty: Duty,
        set: Option<&str>,
    ) -> impl Iterator<Item = NodeId> + use<'a> {
        let (first, last) = match set {
            Some(set) => (set.to_owned(), set.to_owned()),
            None => (String::new(), char::MAX.to_string()),
        };
        let range = (group.clone(), duty, first, NodeId::default())..=(group.clone(), duty, last, LAST_NODE);
        self.replicas.range(range).map(|((.., node), ())| *node)
    }
}
