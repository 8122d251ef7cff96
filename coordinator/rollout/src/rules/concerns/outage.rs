//! Whether a group, one of its replica sets, or the majority of its voters has stopped serving, whatever the policy allows.

use rollcall_ident::{Feature, NodeId};

use crate::model::notify::LostPart;
use crate::model::policy::WarningPolicy;
use crate::model::state::{Absent, AbsentCount, Group, Node, State};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::budget::provisioned_in;

/// What a group has lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Outage {
    pub part: LostPart,
    /// No member of that part has failed.
    pub is_only_drained: bool,
}

impl Absent {
    /// What the index should say of a member. Reads the group's other indexes.
    pub fn of(state: &State, group: &Group, id: NodeId) -> Option<Self> {
        let may_be_absent = group.unavailable.contains_key(&id) || group.open.contains_key(&id);
        let node = state.nodes.get(&id).filter(|_| may_be_absent && state.has(Feature::Vigilance))?;
        let is_under_repair =
            || node.out.is_some() && (node.is_departed() || node.is_broken(&group.name, WarningPolicy::Pass));
        let has_failed = || (fails_undrain(state, group, node) || is_under_repair()) && !state.has_running_turn(id);
        let is_absent = node.is_drained() || group.down.contains_key(&id) || has_failed();
        is_absent.then(|| Self {
            is_drained: node.is_drained(),
            is_voter: group.voters.contains_key(&id),
            sets: group.layout.sets_of(id).cloned(),
        })
    }
}

pub(crate) fn fails_undrain(state: &State, group: &Group, node: &Node) -> bool {
    let affected = state.disruptions.get(&node.id).and_then(|open| open.services.get(&group.name));
    affected.is_some_and(|service| service.undrain_fails)
}

/// The group's worst outage: a failure before a drain, and then the largest part.
pub(crate) fn outage_of(state: &State, group: &Group) -> Option<Outage> {
    let absences = &group.absences;
    let (first, _) = absences.members.first().filter(|_| !is_planted(Planted::OutagesUnreported))?;
    let outage = |part, count: AbsentCount| Outage { part, is_only_drained: count.failed == 0 };
    let whole = (absences.all.total() >= provisioned_in(group, None)).then(|| outage(LostPart::Group, absences.all));
    let voter_count = u32::try_from(group.voters.len()).unwrap_or(u32::MAX);
    // The service knows its votes best. Those that no member holds count as present.
    let voter = Some(first).filter(|id| group.voters.contains_key(id)).or(group.voters.keys().next());
    let reported = voter.and_then(|id| state.nodes[id].services[&group.name].facts.voters);
    let votes = reported.filter(|votes| *votes > 1).unwrap_or(voter_count);
    let serving = voter_count.max(votes).saturating_sub(absences.voters.total());
    let majority = (absences.voters.total() > 0 && serving * 2 <= votes)
        .then(|| outage(LostPart::Majority { serving, votes }, absences.voters));
    let set = absences.lost_sets.first().map(|((is_only_drained, name), ())| Outage {
        part: LostPart::Set(name.to_string()),
        is_only_drained: *is_only_drained,
    });
    [whole, majority, set].into_iter().flatten().min_by_key(|outage| outage.is_only_drained)
}

impl Outage {
    /// Whether the member belongs to the lost part.
    pub fn includes(&self, member: &Absent) -> bool {
        match &self.part {
            LostPart::Group => true,
            LostPart::Majority { .. } => member.is_voter,
            LostPart::Set(name) => member.set_names().contains(name),
        }
    }
}
