//! Checks that the members of one budget really take turns, whatever takes them down.
//!
//! A member is *out* from the start of its `drain` until its `undrain` has succeeded, while the command of its lock runs,
//! and while its reboot is pending. Its health does not matter. A member whose service has stopped costs nothing, and
//! neither does one whose turn an operator has revoked.

use std::collections::BTreeMap;

use rollcall_ident::Fence;

use super::Violation;
use crate::placement::{Place, Sets};

/// How long the log may still take a service for stopped after its start. A slow health check delays the report.
const REPORT_DELAY_MS: u64 = 3_000;

/// The turns of one group, or of the nodes without a group.
pub struct Turns {
    limit: usize,
    /// The highest limit that a set can have.
    per_set: Option<usize>,
    /// When each grant was first seen in the log.
    granted_at_ms: BTreeMap<Fence, u64>,
    members: BTreeMap<String, Member>,
}

#[derive(Default)]
struct Member {
    /// The grant under which it is out, if that counts.
    out_under: Option<Fence>,
    is_out: bool,
    /// The last time at which its service had no process, if there was one. `u64::MAX` while it has none.
    stopped_until_ms: Option<u64>,
    /// The grants up to this one are revoked.
    revoked: Fence,
    /// It need not soak under the grants up to this one: it was skipped, or had stopped before.
    skipped: Fence,
    /// The latest grant that took an open disruption over.
    took_over: Fence,
    /// The sets that it has never left. The log has no excuse for not knowing them.
    sets: Sets,
    domain: Option<u8>,
}

impl Turns {
    pub(super) fn new(limit: usize) -> Self {
        Self { limit, per_set: None, granted_at_ms: BTreeMap::new(), members: BTreeMap::new() }
    }

    fn member(&mut self, node: &str) -> &mut Member {
        self.members.entry(node.to_owned()).or_default()
    }

    pub(super) fn place(&mut self, node: &str, place: &Place, per_set: Option<usize>) {
        self.per_set = per_set;
        let member = self.member(node);
        (member.sets, member.domain) = (place.sets_with(&place.says), place.domain);
    }

    pub(super) fn stays_in(&mut self, node: &str, sets: &Sets) {
        self.member(node).sets.retain(|set| sets.contains(set));
    }

    pub(super) fn granted(&mut self, fence: Fence, at_ms: u64) {
        self.granted_at_ms.entry(fence).or_insert(at_ms);
    }

    pub(super) fn revoked(&mut self, node: &str, up_to: Fence) {
        let member = self.member(node);
        member.revoked = up_to;
        member.out_under.take_if(|fence| *fence <= up_to);
    }

    pub(super) fn skipped(&mut self, node: &str, up_to: Fence) {
        let member = self.member(node);
        member.skipped = member.skipped.max(up_to);
    }

    pub(super) fn took_over(&mut self, node: &str, fence: Fence) {
        self.member(node).took_over = fence;
    }

    /// Records that a node's service starts or stops.
    pub fn runs(&mut self, node: &str, is_running: bool, at_ms: u64) {
        self.member(node).stopped_until_ms = Some(if is_running { at_ms } else { u64::MAX });
    }

    /// Whether the grant is revoked, or the log may have taken the service for stopped under it.
    fn is_exempt(&self, node: &str, fence: Fence) -> bool {
        let granted_at_ms = self.granted_at_ms.get(&fence).copied().unwrap_or_default();
        self.members.get(node).is_some_and(|member| {
            fence <= member.revoked
                || member.stopped_until_ms.is_some_and(|at_ms| at_ms.saturating_add(REPORT_DELAY_MS) >= granted_at_ms)
        })
    }

    /// Checks the budget as a member goes out under `fence`, or records its return.
    pub fn is_out(&mut self, node: &str, fence: Option<Fence>) -> Option<Violation> {
        let counted = fence.filter(|fence| !self.is_exempt(node, *fence));
        let member = self.member(node);
        let was_out = std::mem::replace(&mut member.is_out, fence.is_some());
        if was_out && fence.is_some() {
            return None;
        }
        member.out_under = counted.filter(|fence| *fence != member.took_over);
        let fence = member.out_under?;
        let own = &self.members[node];
        let check = |rule, limit, shares_budget: &dyn Fn(&Member) -> bool| {
            let others = self.members.iter().filter(|(name, it)| *name != node && it.out_under.is_some());
            let others: Vec<_> = others.filter(|(_, it)| shares_budget(it)).map(|(name, _)| name).collect();
            (others.len() >= limit)
                .then(|| Violation::new(rule, format_args!("{node} goes out under {fence} while {others:?} are")))
        };
        check("R1", self.limit, &|_| true)
            .or_else(|| own.sets.iter().find_map(|set| check("I-43", self.per_set?, &|it| it.sets.contains(set))))
            .or_else(|| check("I-44", 1, &|it| it.domain != own.domain))
    }

    /// Checks that a service has agreed to the command or the reboot that now begins on its machine.
    pub fn disturbed(&mut self, node: &str, fence: Fence, has_agreed: bool) -> Option<Violation> {
        if self.is_exempt(node, fence) {
            self.skipped(node, fence);
            return None;
        }
        let what = format!("{node} is disturbed under {fence} before its ready-to-update and drain have succeeded");
        (!has_agreed).then(|| Violation::new("R16", what))
    }

    /// Whether the service had to soak after work under `fence`.
    pub(super) fn owes_soak(&self, node: &str, fence: Fence) -> bool {
        self.members.get(node).is_none_or(|member| fence > member.revoked.max(member.skipped))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule_of_second_turn(prepare: impl FnOnce(&mut Turns)) -> Option<String> {
        let mut turns = Turns::new(1);
        [5, 9].into_iter().for_each(|fence| turns.granted(Fence(fence), 10_000));
        assert_eq!(turns.is_out("n1", Some(Fence(5))), None);
        prepare(&mut turns);
        turns.is_out("n2", Some(Fence(9))).map(|violation| violation.rule)
    }

    #[test]
    fn running_member_waits_until_the_other_is_back_or_revoked() {
        assert_eq!(rule_of_second_turn(|_| {}).as_deref(), Some("R1"));
        assert_eq!(rule_of_second_turn(|turns| turns.runs("n2", true, 1_000)).as_deref(), Some("R1"));
        assert_eq!(rule_of_second_turn(|turns| turns.runs("n2", false, 1_000)), None);
        assert_eq!(rule_of_second_turn(|turns| drop(turns.is_out("n1", None))), None);
        assert_eq!(rule_of_second_turn(|turns| turns.revoked("n1", Fence(7))), None);
    }

    #[test]
    fn members_of_one_set_or_of_two_domains_take_turns() {
        let rule = |places: [(u8, u8); 2]| {
            rule_of_second_turn(|turns| {
                turns.limit = 2;
                for (node, (set, domain)) in ["n1", "n2"].into_iter().zip(places) {
                    turns.place(
                        node,
                        &Place { labelled: Some(set), domain: Some(domain), ..Place::default() },
                        Some(1),
                    );
                }
            })
        };
        assert_eq!(rule([(0, 0), (1, 0)]), None);
        assert_eq!(rule([(0, 0), (0, 0)]).as_deref(), Some("I-43"));
        assert_eq!(rule([(0, 0), (1, 1)]).as_deref(), Some("I-44"));
    }
}
