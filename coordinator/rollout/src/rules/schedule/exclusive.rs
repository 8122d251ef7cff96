//! On which machines an exclusive schedule blocks unattended-upgrades and dnf-automatic: those that it can patch.
//!
//! A hold, a freeze and `node out` end no block, because the person wants no installation then.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, NodeId, WallTime};

use crate::model::schedule::{Schedule, ScheduleSpec};
use crate::model::state::{Node, State};
use crate::model::task::JobKind;
use crate::rules::access::Identity;
use crate::rules::schedule::{DAY, OpenMachines};

impl Schedule {
    /// Whether the node's agent blocks the other updaters for this schedule. An older agent ignores the order.
    pub(crate) fn is_exclusive_on(&self, state: &State, node: &Node) -> bool {
        node.knows(Feature::Schedules) && Coverage::of(state, self).is_some_and(|mut coverage| coverage.includes(node))
    }
}

/// The order for the node's agent. It ignores the agent's level, which is unknown for a moment after each upgrade.
pub(crate) fn blocks_updaters(state: &State, node: &Node) -> bool {
    coverages(state).any(|mut coverage| coverage.includes(node))
}

/// The nodes whose order changes for a cause outside their own record and their groups. It scans the nodes only after a change
/// of an exclusive schedule, of its setter's rights, of the peers' machines or of the date.
pub(crate) fn blocks_changed(before: &State, after: &State) -> BTreeSet<NodeId> {
    if before.schedules.is_empty() && after.schedules.is_empty() {
        return BTreeSet::new();
    }
    let has_same_peers = before
        .peers
        .changes(&after.peers)
        .all(|(_, was, is)| was.zip(is).is_some_and(|(was, is)| was.address == is.address && was.facts == is.facts));
    let is_unchanged = has_same_peers
        && today(before) == today(after)
        && before.access().mode == after.access().mode
        && coverages(before).map(Coverage::terms).eq(coverages(after).map(Coverage::terms));
    if is_unchanged { BTreeSet::new() } else { &blocking_nodes(before) ^ &blocking_nodes(after) }
}

fn blocking_nodes(state: &State) -> BTreeSet<NodeId> {
    let nodes =
        coverages(state).flat_map(|mut coverage| state.nodes.values().filter(move |node| coverage.includes(node)));
    nodes.map(|node| node.id).collect()
}

fn coverages(state: &State) -> impl Iterator<Item = Coverage<'_>> {
    state.schedules.values().filter_map(|schedule| Coverage::of(state, schedule))
}

/// Daylight saving time can decide whether two windows meet. The answer holds for one day in UTC.
fn today(state: &State) -> WallTime {
    WallTime(state.now.wall_time.0 / DAY.0 * DAY.0)
}

/// The machines that one working, exclusive schedule can patch.
struct Coverage<'a> {
    state: &'a State,
    schedule: &'a Schedule,
    /// Present once a machine with windows has needed the calendar.
    open: Option<OpenMachines<'a>>,
}

impl<'a> Coverage<'a> {
    fn of(state: &'a State, schedule: &'a Schedule) -> Option<Self> {
        (schedule.spec.is_exclusive && schedule.halt_in(state).is_none()).then_some(Self {
            state,
            schedule,
            open: None,
        })
    }

    /// What was set, and the present rights of whoever has set it. Those of its stagings decide which machines it leaves out.
    fn terms(self) -> Vec<(&'a ScheduleSpec, Option<Identity<'a>>)> {
        let Self { state, schedule, .. } = self;
        let schedules = [schedule].into_iter().chain(schedule.spec.stagings(state));
        schedules.map(|schedule| (&*schedule.spec, state.identify(schedule.proof, state.now).ok())).collect()
    }

    fn includes(&mut self, node: &'a Node) -> bool {
        let Self { state, schedule, .. } = *self;
        let calendar = || OpenMachines::during(state, schedule.openings_for_groups(state, today(state)), Vec::new());
        schedule.spec.selects(state, node)
            && state.inability_of(node).is_none()
            && state.authorize_task(schedule.proof, state.now, JobKind::Run, [&node.id]).is_ok()
            && (state.groups_of(node).all(|(group, _)| group.windows.is_empty())
                || self.open.get_or_insert_with(calendar).include(node))
    }
}
