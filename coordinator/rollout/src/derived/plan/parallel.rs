//! Which budgets allow fewer machines at a time than a task's `--parallel`.
//!
//! Each budget's own gate is asked for machine after machine, on a copy of the state in which the admitted ones have their turn.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rollcall_ident::{GroupName, NodeName, StableSort as _};

use crate::model::answer::{NameList, WaitingOn};
use crate::model::state::{Node, State};
use crate::model::task::{Job, PatchPlan};
use crate::rules::budget::{Member, check_member, is_uncovered, uncovered_nodes_take_turns};
use crate::rules::cluster::quorum::{hosted, may_host_a_peer, survives_without};
use crate::rules::gates::task_step::uses_every_budget;

/// BOUND: the budgets that a plan names.
const MAX_NAMED: usize = 8;

/// BOUND: the machines for which the quorum guard is asked. Among clones, any may host a peer, and each answer scans the nodes.
const MAX_PEER_MACHINES: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Budget<'a> {
    Group(&'a GroupName),
    /// With what the job allows.
    Uncovered(u32),
    Quorum,
}

/// A budget that has refused a machine.
struct Limit<'a> {
    budget: Budget<'a>,
    machine_count: usize,
    admitted_count: usize,
    refusal: WaitingOn,
}

/// One sentence for each such budget, first those that need the most rounds. A patch without a plan takes the whole machine.
#[must_use]
pub fn parallel_limits<'a>(
    state: &'a State,
    job: &Job,
    parallel: u32,
    machines: impl Iterator<Item = (&'a Node, Option<&'a PatchPlan>)>,
) -> Vec<String> {
    if parallel <= 1 || !job.kind().takes_turns() {
        return Vec::new();
    }
    let mut users = BTreeMap::<Budget<'a>, Vec<&Node>>::new();
    for (node, plan) in machines {
        if state.absence_of(node, job.kind()).is_none() && !plan.is_some_and(PatchPlan::is_empty) {
            budgets_of(state, job, node, plan)
                .into_iter()
                .for_each(|budget| users.entry(budget).or_default().push(node));
        }
    }
    let mut limits: Vec<_> =
        users.into_iter().filter_map(|(budget, nodes)| budget.limit(state, nodes, parallel as usize)).collect();
    limits.stable_sort_by_key(|limit| {
        Reverse(limit.machine_count.checked_div(limit.admitted_count).unwrap_or(usize::MAX))
    });
    let more = (limits.len() > MAX_NAMED).then(|| format!("{} more", limits.len() - MAX_NAMED));
    let causes = limits.iter().take(MAX_NAMED).map(|limit| limit.in_words(state)).chain(more);
    causes.map(|cause| format!("--parallel {parallel} is limited by {cause}")).collect()
}

fn budgets_of<'a>(state: &'a State, job: &Job, node: &'a Node, plan: Option<&PatchPlan>) -> Vec<Budget<'a>> {
    let scope = job.planned_scope(state, node, plan);
    let uses_all = uses_every_budget(state, job.kind(), plan);
    let groups = state.groups_of(node).map(|(group, _)| &group.name).filter(|name| uses_all || scope.contains(name));
    let has_peer = !hosted(state, node).is_empty() || may_host_a_peer(state, node);
    groups
        .map(Budget::Group)
        .chain(is_uncovered(state, node).then_some(Budget::Uncovered(job.ungrouped_parallel())))
        .chain(has_peer.then_some(Budget::Quorum))
        .collect()
}

impl<'a> Budget<'a> {
    fn limit(self, real: &State, mut nodes: Vec<&Node>, parallel: usize) -> Option<Limit<'a>> {
        nodes.stable_sort_by(|one, other| one.name.cmp(&other.name));
        let mut state = real.clone();
        let mut admitted_count = 0;
        let mut refusal = None;
        for node in nodes.iter().take(if self == Self::Quorum { MAX_PEER_MACHINES } else { usize::MAX }) {
            if let Err(on) = self.admit(&state, node) {
                refusal = Some(on);
                continue;
            }
            admitted_count += 1;
            if admitted_count == parallel {
                return None;
            }
            state.assume(|transition| transition.assume_turn(node.id));
        }
        Some(Limit { budget: self, machine_count: nodes.len(), admitted_count, refusal: refusal? })
    }

    fn admit(self, state: &State, node: &Node) -> Result<(), WaitingOn> {
        match self {
            Self::Group(name) => check_member(&Member::new(state, &state.groups[name], node)),
            // An assumed turn belongs to no patch, and would allow no other.
            Self::Uncovered(limit) if state.uncovered.len() < limit as usize => Ok(()),
            Self::Uncovered(limit) => uncovered_nodes_take_turns(state, node, limit, &|_| true),
            Self::Quorum => match survives_without(state, node) {
                Err(WaitingOn::LeaderMoves { .. } | WaitingOn::HostsPeerUnconfirmed { .. }) => Ok(()),
                verdict => verdict,
            },
        }
    }
}

impl Limit<'_> {
    fn in_words(&self, state: &State) -> String {
        let pace = match &self.refusal {
            // The number differs from domain to domain.
            WaitingOn::OtherDomain { label, .. } if self.admitted_count > 0 => format!("one {label} at a time"),
            _ => format!("{} of {} at a time", self.admitted_count, self.machine_count),
        };
        let name = match self.budget {
            Budget::Group(name) => name,
            Budget::Uncovered(_) => return format!("the budget of the machines without a group: {pace}"),
            Budget::Quorum => return format!("the quorum of the peers on these machines: {pace}"),
        };
        let rule = match &self.refusal {
            WaitingOn::BudgetExhausted { max_unavailable, .. } => format!("max_unavailable = {max_unavailable}"),
            WaitingOn::SetBudgetExhausted { max_unavailable, .. } => {
                format!("max_unavailable_per_set = {max_unavailable}")
            }
            WaitingOn::MajorityNeeded { voters, .. } => format!("a majority of {voters} voters"),
            WaitingOn::OtherDomain { .. } => "failure_domain".to_owned(),
            WaitingOn::OutMajority { .. } => "a majority while a member is out".to_owned(),
            other => other.name().replace('_', " "),
        };
        let mut missing: Vec<&NodeName> = state.groups[name].disrupted.keys().map(|id| &state.nodes[id].name).collect();
        missing.stable_sort();
        let now = match missing.len() {
            0 => String::new(),
            count => format!("; unavailable now: {}", NameList::of(missing, count)),
        };
        format!("the budget of {name} ({rule}): {pace}{now}")
    }
}
