//! The silences that the state wants. The gate ignores what they match, whether or not an Alertmanager has them.

use std::collections::BTreeMap;
use std::sync::Arc;

use rollcall_ident::{Fence, NodeId};
use rollcall_rollout::{Scope, Silence, SilenceStage, State};

use super::api::FiringAlert;
use super::selection::{Selector, meets_all};
use crate::messages::matcher::{LabelTest, Matcher, Matchers};

/// A node, and the grant of its turn.
pub(super) type Turn = (NodeId, Fence);

/// The wanted silences, compiled.
#[derive(Clone, Default)]
pub(super) struct WantedSilences(BTreeMap<Turn, Arc<TurnSilences>>);

struct TurnSilences {
    record: Silence,
    lists: Vec<(Vec<Matcher>, Vec<LabelTest>)>,
}

impl WantedSilences {
    /// The silences of any of these states. Those that `self` has are not compiled again. Blocks.
    pub fn updated(&self, states: [&State; 2]) -> Self {
        let mut updated = Self::default();
        for state in states {
            for (turn, record) in state.alerting().silences.iter() {
                let compiled = |all: &Self| all.0.get(turn).filter(|known| known.record == *record).cloned();
                match compiled(&updated).or_else(|| compiled(self)) {
                    Some(known) => drop(updated.0.insert(*turn, known)),
                    None if record.stage == SilenceStage::Ended => {}
                    None => updated.insert(*turn, record.clone(), matchers_of(state, turn.0, &record.scope)),
                }
            }
        }
        updated
    }

    /// Leaves out a list that can't be compiled. Alertmanager refuses its silence too.
    pub fn insert(&mut self, turn: Turn, record: Silence, lists: Vec<Vec<Matcher>>) {
        let compile = |matchers: Vec<Matcher>| {
            let tests = matchers.iter().map(Matcher::compile).collect::<Result<_, _>>().ok()?;
            Some((matchers, tests))
        };
        self.0.insert(turn, Arc::new(TurnSilences { record, lists: lists.into_iter().filter_map(compile).collect() }));
    }

    /// The comment of a silence that matches the alert.
    pub fn hiding(&self, alert: &FiringAlert) -> Option<&str> {
        let hiding = self.0.values().find(|turn| turn.lists.iter().any(|(_, tests)| meets_all(alert, tests)))?;
        Some(&hiding.record.comment)
    }

    /// The comment of a silence on a member's machine that could match an alert of `fail_on_alerts`.
    pub fn overlapping(&self, selectors: &[Selector], is_member: impl Fn(&NodeId) -> bool) -> Option<&str> {
        let overlaps = |(matchers, tests): &(Vec<Matcher>, Vec<LabelTest>)| {
            selectors.iter().any(|selector| selector.fails && selector.may_share_an_alert_with(matchers, tests))
        };
        let (_, found) = self.0.iter().find(|((node, _), turn)| is_member(node) && turn.lists.iter().any(overlaps))?;
        Some(&found.record.comment)
    }
}

/// The matchers of the node's services in the scope, and of the machine if that goes down. `doctor` names a list that the
/// node can't fill.
pub(super) fn matchers_of(state: &State, node: NodeId, scope: &Scope) -> Vec<Vec<Matcher>> {
    let Some(node) = state.nodes().get(&node) else { return Vec::new() };
    let groups = node.services.keys().filter(|name| scope.contains(name)).filter_map(|name| state.groups().get(name));
    let of_groups = groups.flat_map(|group| group.policy.silence_alerts.iter().map(move |text| (text, Some(group))));
    let of_machine = state.alerting().settings.machine_silences.iter().filter(|_| *scope == Scope::Machine);
    let mut lists: Vec<Vec<Matcher>> = Vec::new();
    for (text, group) in of_groups.chain(of_machine.map(|text| (text, None))) {
        match Matchers::parse(text).and_then(|matchers| matchers.for_node(node, group)) {
            Ok(matchers) => lists.extend(matchers.filter(|matchers| !lists.contains(matchers))),
            Err(problem) => tracing::warn!(node = %node.name, problem, "a silence is left out"),
        }
    }
    lists
}
