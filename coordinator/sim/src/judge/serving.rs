//! Asks one question: did Rollcall drain or stop a member that serves, and leave a group, set, zone or majority short?
//!
//! The machines say who serves, whatever the checks report. A missing member is excused only in these cases:
//!
//! - At the commit point, its last report was no worse than that of the member that goes. Rollcall then could not tell
//!   the two apart, or could not know yet. This never excuses a member that Rollcall itself had taken away, or
//!   one that was silent before a healthy member's hook had agreed.
//! - An operator has waived it: with `node out`, `node drain`, `node let-go`, a health override or a revoked turn.
//! - The member that goes was drained, and does work that it has missed.
//! - The member that goes is unhealthy, and has not come back from its own last turn. Its repair may go at any cost.
//!
//! It shares no code with the gate, and reads none of its indexes.

use std::collections::BTreeMap;

use rollcall_ident::{Fence, GroupName, Revision};
use rollcall_rollout::{Stage, State};

use super::permits::{Absence, Permit, Permits, Report};
use super::position::Position;
use super::{Limits, Violation};
use crate::placement::{Place, Statement};

/// The true condition of a member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Condition {
    /// Its process can answer clients.
    pub works: bool,
    /// Its health check passes.
    pub passes: bool,
    /// The grant under which it is drained, or its machine is in use.
    pub taken_under: Option<Fence>,
}

/// What the judge says of a drain or a stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It breaks no rule. The text names a counter.
    Allowed(&'static str),
    Violated(Violation),
}

/// The members of one group, or the nodes without a group.
pub struct Serving {
    group: Option<GroupName>,
    limits: Limits,
    permits: Permits,
    members: BTreeMap<String, Member>,
}

#[derive(Default)]
struct Member {
    condition: Condition,
    position: Position,
    /// Its process has answered clients at some time. No group misses a member that was never provisioned.
    has_worked: bool,
    /// An operator has revoked its grants up to this one.
    revoked: Fence,
    /// The latest grant under which its `undrain` failed. It may need a repair of that turn although its check passes.
    undrain_failed_under: Option<Fence>,
    /// Its machine has been without power since this time.
    silent_since_ms: Option<u64>,
    /// When its hook first agreed to each stage of each turn, if the log had not decided by then.
    agreed_at_ms: BTreeMap<(Fence, Stage), u64>,
}

/// A member that does not serve, and has no excuse in at least one budget.
struct Missing<'a> {
    name: &'a str,
    position: &'a Position,
    absence: Absence,
}

impl Serving {
    pub(super) fn new(group: Option<&str>, limits: Limits) -> Self {
        let group: Option<GroupName> = group.map(|name| name.parse().expect("the name is well-formed"));
        Self { permits: Permits::new(group.clone()), group, limits, members: BTreeMap::new() }
    }

    fn member(&mut self, node: &str) -> &mut Member {
        self.members.entry(node.to_owned()).or_default()
    }

    /// Records a member's true condition.
    pub fn observed(&mut self, node: &str, condition: Condition) {
        let member = self.member(node);
        member.condition = condition;
        member.has_worked |= condition.works;
        if condition.passes {
            member.position.passes();
        }
    }

    pub(super) fn positions(&self) -> BTreeMap<&str, &Position> {
        self.members.iter().map(|(name, member)| (name.as_str(), &member.position)).collect()
    }

    /// Records the labels with which a node starts.
    pub(super) fn placed(&mut self, node: &str, place: &Place) {
        let position = &mut self.member(node).position;
        position.relabelled(place);
        position.passes();
    }

    pub(super) fn relabelled(&mut self, node: &str, place: &Place) {
        let member = self.member(node);
        member.position.relabelled(place);
        if member.condition.passes {
            member.position.passes();
        }
    }

    pub(super) fn says(&mut self, node: &str, statement: &Statement) {
        self.member(node).position.says(statement);
    }

    pub(super) fn undrain_failed(&mut self, node: &str, fence: Fence) {
        self.member(node).undrain_failed_under = Some(fence);
    }

    pub(super) fn is_silent(&mut self, node: &str, since_ms: Option<u64>) {
        self.members.get_mut(node).into_iter().for_each(|member| member.silent_since_ms = since_ms);
    }

    pub(super) fn agrees(&mut self, node: &str, (fence, stage): (Fence, Stage), at_ms: u64) {
        if self.permits.get(fence, stage).is_none() {
            self.member(node).agreed_at_ms.entry((fence, stage)).or_insert(at_ms);
        }
    }

    pub(super) fn revoked(&mut self, node: &str, up_to: Fence) {
        self.members.entry(node.to_owned()).and_modify(|member| member.revoked = up_to);
    }

    /// Records that a restored cluster begins at `revision`. It can't know the turns of the entries that it has lost.
    pub(super) fn restored(&mut self, revision: Revision) {
        for member in self.members.values_mut() {
            member.revoked = Fence(revision.0);
            member.position.forget_reports();
        }
    }

    /// Reads the decisions and the reports of an applied state.
    pub(super) fn reached(&mut self, state: &State) {
        let (true, Some(group)) = (self.permits.reached(state), &self.group) else { return };
        for node in state.nodes().values().filter(|_| self.limits.budgets.is_some()) {
            if let Some((member, service)) = self.members.get_mut(node.name.as_str()).zip(node.services.get(group)) {
                member.position.reached(node, service, state.revision());
            }
        }
    }

    /// Whether the log surely knew the member as healthy when the turn with this fence passed commit point B.
    pub(super) fn was_healthy_at_b(&self, node: &str, fence: Fence) -> bool {
        let known = self.permits.get(fence, Stage::Act).and_then(|permit| permit.members.get(node));
        known.is_some_and(|known| known.report == Report::Healthy)
    }

    /// Judges the start of a drain (`Stage::Drain`), or of a stop, a command or a reboot (`Stage::Act`).
    pub(super) fn takes(&self, node: &str, fence: Fence, stage: Stage) -> Verdict {
        let agreed_at_ms = self.members.get(node).and_then(|member| member.agreed_at_ms.get(&(fence, stage)));
        let verdict = match self.permits.get(fence, stage) {
            Some(permit) => self.judge(node, permit, agreed_at_ms.copied()),
            None => Verdict::Allowed("outages without a known commit point"),
        };
        match verdict {
            Verdict::Violated(Violation { rule, detail }) => {
                let verb = if stage == Stage::Drain { "drained" } else { "stopped" };
                let of = self.group.as_ref().map(|group| format!(" {group}")).unwrap_or_default();
                Verdict::Violated(Violation::new(
                    &rule,
                    format_args!("{node} serves{of}, and is {verb} under {fence} {detail}"),
                ))
            }
            allowed @ Verdict::Allowed(_) => allowed,
        }
    }

    fn judge(&self, node: &str, permit: &Permit, agreed_at_ms: Option<u64>) -> Verdict {
        let member = self.members.get(node).filter(|member| member.condition.works);
        let own = permit.members.get(node).filter(|own| own.report != Report::Down);
        let Some((member, own)) = member.zip(own) else {
            return Verdict::Allowed("outages of members that may not serve");
        };
        let is_healthy = own.report == Report::Healthy;
        // An operator who takes an unhealthy member out, or lets it go, says that nobody relies on it.
        let is_waived = !is_healthy && (own.is_let_go || own.absence != Absence::Counts);
        let standing = if is_waived { Report::Down } else { own.report };
        let missing = self.missing_beside(node, standing, permit, agreed_at_ms.filter(|_| is_healthy));
        let is_repair =
            permit.continues_turn.is_some_and(|first| !is_healthy || member.undrain_failed_under >= Some(first));
        match self.shortage(&member.position, own.is_voter, &missing, permit) {
            Some(_) if permit.is_return => Verdict::Allowed("outages of drained members beside a short budget"),
            Some(_) if is_repair => Verdict::Allowed("repairs that left a budget short"),
            Some((rule, what)) => {
                Verdict::Violated(Violation::new(rule, format_args!("as {:?} while {what}", own.report)))
            }
            None if is_healthy => Verdict::Allowed("outages of healthy members"),
            None if is_waived => Verdict::Allowed("outages that an operator waived"),
            None => Verdict::Allowed("outages of unhealthy members that serve"),
        }
    }

    /// The other members that don't serve, and of which Rollcall knew that, or could have found out after `agreed_at_ms`.
    fn missing_beside<'a>(
        &'a self,
        node: &str,
        own: Report,
        permit: &Permit,
        agreed_at_ms: Option<u64>,
    ) -> Vec<Missing<'a>> {
        let missing = |(name, member): (&'a String, &'a Member)| {
            let Condition { works, taken_under, .. } = member.condition;
            let position = &member.position;
            let is_needed = member.has_worked || self.group.is_none();
            // It is as good as switched off.
            if let Some(&absence) = permit.drained.get(name).filter(|_| taken_under.is_some()) {
                return (Report::Down > own).then_some(Missing { name, position, absence });
            }
            if is_needed && taken_under.is_some_and(|fence| member.revoked < fence && fence.0 <= permit.knew_up_to.0) {
                return Some(Missing { name, position, absence: Absence::Counts });
            }
            let was_silent = member.silent_since_ms.zip(agreed_at_ms).is_some_and(|(since_ms, at_ms)| since_ms < at_ms);
            let known = permit.members.get(name).filter(|known| known.report > own || was_silent)?;
            (!works || taken_under.is_some()).then_some(Missing { name, position, absence: known.absence })
        };
        self.members.iter().filter(|(name, _)| *name != node).filter_map(missing).collect()
    }

    /// The first budget that can't spare one more member, with its rule.
    fn shortage(
        &self,
        own: &Position,
        is_voter: bool,
        missing: &[Missing<'_>],
        permit: &Permit,
    ) -> Option<(&'static str, String)> {
        let revision = permit.knew_up_to;
        let allowed = permit.ungrouped_parallel.filter(|_| self.group.is_none());
        let check = |rule, of: &str, may_miss: usize, counts: &dyn Fn(&Missing<'_>) -> bool| {
            let names: Vec<_> = missing.iter().filter(|other| counts(other)).map(|other| other.name).collect();
            (names.len() >= may_miss.max(1)).then(|| (rule, format!("{of} misses {names:?}")))
        };
        let is_counted = |other: &Missing<'_>| other.absence == Absence::Counts;
        let majority_beside_out = |of: &str, size: usize, belongs: &dyn Fn(&Missing<'_>) -> bool| {
            missing.iter().find(|other| belongs(other) && other.absence == Absence::KeepsMajority)?;
            check("I-45", of, minority_of(size), &|other| belongs(other) && other.absence != Absence::Waived)
        };
        let budgets = self.limits.budgets;
        let of_set = |set: u8| {
            let size = self.members.values().filter(|member| member.position.may_be_in(set)).count();
            let belongs = |other: &Missing<'_>| other.position.sets_at(revision).contains(&set);
            let limit = budgets.and_then(|budgets| budgets.per_set).map(|limit| limit.of(size));
            limit
                .and_then(|limit| check("I-43", "its set", limit, &|other| is_counted(other) && belongs(other)))
                .or_else(|| majority_beside_out("the majority of its set", size, &belongs))
        };
        let is_elsewhere = |other: &Missing<'_>| is_counted(other) && other.position.is_in_another_zone_than(own);
        let size = self.members.len();
        check("R1", "its group", allowed.unwrap_or(self.limits.max_unavailable), &is_counted)
            .or_else(|| check("R1", "the majority of the voters", minority_of(size), &|_| is_voter))
            .or_else(|| check("I-44", "another zone", 1, &is_elsewhere))
            .or_else(|| majority_beside_out("the majority of its group", size, &|_| true))
            .or_else(|| own.sets_at(revision).into_iter().find_map(of_set))
    }
}

/// How many of `size` members may be missing beside a majority.
fn minority_of(size: usize) -> usize {
    size.saturating_sub(1) / 2
}

#[cfg(test)]
#[path = "serving_test.rs"]
mod tests;
