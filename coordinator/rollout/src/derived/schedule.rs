//! What a schedule will do to its machines, and what it can never do alone. Everything here scans the nodes.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{GroupName, Millis, NodeName, WallTime};

use crate::derived::plan::{Stop, loss_of_clients};
use crate::model::answer::NameList;
use crate::model::schedule::Schedule;
use crate::model::state::{Node, SkipCause, State};
use crate::model::task::RebootRule;
use crate::rules::quorum::nodes_of;
use crate::rules::schedule::OpenMachines;

/// BOUND: the sentences of one list.
const MAX_SENTENCES: usize = 100;

/// Sentences, each with the machines for which it holds.
#[derive(Default)]
struct Remarks<'a>(BTreeMap<String, Vec<&'a NodeName>>);

impl<'a> Remarks<'a> {
    fn add(&mut self, node: &'a Node, text: impl Into<String>) {
        self.0.entry(text.into()).or_default().push(&node.name);
    }

    fn into_sentences(self) -> Vec<String> {
        let remarks = self.0.into_iter().take(MAX_SENTENCES);
        remarks.map(|(text, names)| format!("{}: {text}", NameList::of(names.iter().copied(), names.len()))).collect()
    }
}

/// What a person should know before they set the schedule.
#[must_use]
pub fn schedule_effects(state: &State, schedule: &Schedule) -> Vec<String> {
    let with_peer: BTreeSet<_> = state.peers.keys().flat_map(|peer| nodes_of(state, *peer)).collect();
    let stop = if schedule.spec.patch.rules.reboot == RebootRule::Never { Stop::IfNeeded } else { Stop::Always };
    let mut remarks = Remarks::default();
    let mut adopted = BTreeSet::new();
    for node in schedule.machines_in(state) {
        let losses = state.groups_of(node).filter_map(|(group, member)| loss_of_clients(group, member, stop));
        losses.for_each(|loss| remarks.add(node, loss));
        if with_peer.contains(&node.id) {
            remarks
                .add(node, "the peer is upgraded too, if Rollcall comes from a repository and the options allow that");
        }
        let Some(pending) = &node.pending else { continue };
        for updater in &pending.other_updaters {
            remarks.add(node, format!("{updater} is active, and bypasses every budget"));
        }
        adopted.extend(pending.package_groups.iter().map(GroupName::as_str));
    }
    let mut sentences = remarks.into_sentences();
    if !adopted.is_empty() {
        sentences
            .push(format!("it leaves the packages of {} to `rollcall upgrade`", Vec::from_iter(adopted).join(", ")));
    }
    sentences
}

/// What no occurrence can do without a person.
#[must_use]
pub fn schedule_obstacles(state: &State, schedule: &Schedule, now: WallTime) -> Vec<String> {
    let mut open = OpenMachines::during(state, schedule.spec.window.openings(now), Vec::new());
    let mut remarks = Remarks::default();
    for node in schedule.machines_in(state) {
        if !open.include(node) {
            remarks.add(node, "its groups' windows are never open together with the schedule's");
        }
        if !schedule.may_patch(state, node) {
            remarks.add(node, format!("{} may not patch it", schedule.set_by.0));
        }
        match state.inability_of(node) {
            Some(SkipCause::Unmanaged) => remarks.add(node, "its agent accepts no patches"),
            Some(_) if node.session().is_some() => remarks.add(node, "its agent is too old to patch"),
            Some(_) | None => {}
        }
        for (group, _) in state.groups_of(node).filter(|(group, _)| group.policy.approval_required) {
            remarks.add(node, format!("each patch waits for an approval for {}", group.name));
        }
    }
    let mut sentences = remarks.into_sentences();
    if schedule.machines_in(state).next().is_none() {
        sentences.push("it selects no machine".to_owned());
    }
    let needed = time_for_all_turns(state, schedule);
    let length = schedule.spec.window.length;
    if needed > length {
        sentences.push(format!("a turn of every machine takes about {needed} or more, and the window has {length}"));
    }
    sentences
}

/// By the groups' earlier steps or their soaks. It counts no reboot.
fn time_for_all_turns(state: &State, schedule: &Schedule) -> Millis {
    let turn_ms = |node: &Node| {
        state
            .groups_of(node)
            .map(|(group, _)| group.typical_step.unwrap_or_default().max(group.policy.min_healthy_time).0)
            .max()
    };
    let total_ms = schedule.machines_in(state).filter_map(turn_ms).fold(0, u64::saturating_add);
    Millis::from_secs(total_ms / u64::from(schedule.spec.parallel.max(1)) / 1_000)
}
