//! Checks that a running service agrees before a command or a reboot takes it down, and knows when it must soak afterwards.
//!
//! A service that has stopped need not agree, and neither does one whose turn an operator has revoked.

use std::collections::BTreeMap;

use rollcall_ident::{Fence, Revision};

use super::Violation;

/// How long the log may still take a service for stopped after its start. A slow health check delays the report.
const REPORT_DELAY_MS: u64 = 3_000;

/// The turns of one group.
#[derive(Default)]
pub struct Turns {
    /// When each grant was first seen in the log.
    granted_at_ms: BTreeMap<Fence, u64>,
    members: BTreeMap<String, Member>,
    restored_at: Fence,
}

#[derive(Default)]
struct Member {
    /// The last time at which its service had no process, if there was one. `u64::MAX` while it has none.
    stopped_until_ms: Option<u64>,
    /// The grants up to this one are revoked.
    revoked: Fence,
    /// It need not soak under the grants up to this one: it was skipped, or had stopped before.
    skipped: Fence,
}

impl Turns {
    fn member(&mut self, node: &str) -> &mut Member {
        self.members.entry(node.to_owned()).or_default()
    }

    pub(super) fn granted(&mut self, fence: Fence, at_ms: u64) {
        self.granted_at_ms.entry(fence).or_insert(at_ms);
    }

    pub(super) fn revoked(&mut self, node: &str, up_to: Fence) {
        self.member(node).revoked = up_to;
    }

    /// Records that a restored cluster begins at `revision`. It can't complete the turns that it has lost.
    pub(super) fn restored(&mut self, revision: Revision) {
        self.restored_at = Fence(revision.0);
    }

    pub(super) fn skipped(&mut self, node: &str, up_to: Fence) {
        let member = self.member(node);
        member.skipped = member.skipped.max(up_to);
    }

    /// Records that a node's service starts or stops.
    pub fn runs(&mut self, node: &str, is_running: bool, at_ms: u64) {
        self.member(node).stopped_until_ms = Some(if is_running { at_ms } else { u64::MAX });
    }

    /// Whether the grant is revoked, or the log may have taken the service for stopped under it.
    fn is_exempt(&self, node: &str, fence: Fence) -> bool {
        let granted_at_ms = self.granted_at_ms.get(&fence).copied().unwrap_or_default();
        fence < self.restored_at
            || self.members.get(node).is_some_and(|member| {
                fence <= member.revoked
                    || member
                        .stopped_until_ms
                        .is_some_and(|at_ms| at_ms.saturating_add(REPORT_DELAY_MS) >= granted_at_ms)
            })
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
        fence > self.restored_at
            && self.members.get(node).is_none_or(|member| fence > member.revoked.max(member.skipped))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule_without_agreement(prepare: impl FnOnce(&mut Turns)) -> Option<String> {
        let mut turns = Turns::default();
        turns.granted(Fence(9), 10_000);
        prepare(&mut turns);
        turns.disturbed("n1", Fence(9), false).map(|violation| violation.rule)
    }

    #[test]
    fn running_service_must_agree_unless_its_turn_is_revoked() {
        assert_eq!(rule_without_agreement(|_| {}).as_deref(), Some("R16"));
        assert_eq!(rule_without_agreement(|turns| turns.runs("n1", true, 1_000)).as_deref(), Some("R16"));
        assert_eq!(rule_without_agreement(|turns| turns.runs("n1", false, 1_000)), None);
        assert_eq!(rule_without_agreement(|turns| turns.revoked("n1", Fence(9))), None);
    }
}
