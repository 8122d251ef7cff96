//! Random histories with restores and members that change by themselves. The judge knows only what operators asked for
//! and what members reported, and shares no code with the rule.

use std::collections::{BTreeMap, BTreeSet};

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rollcall_ident::{NodeId, ReleaseIdent};
use rollcall_rollout::{Command, Event, Phase, RolloutKind, State, known_level};

use super::story::Story;
use crate::support::group;

const NAMES: [&str; 4] = ["a", "b", "c", "d"];

/// The version with `rollback = false`.
const ONE_WAY: u32 = 3;

fn version_of(release: &ReleaseIdent) -> u32 {
    release.version().parse().unwrap()
}

fn release_of(state: &State, node: NodeId) -> Option<ReleaseIdent> {
    state.nodes().get(&node)?.services.get(&group())?.release.clone()
}

#[derive(Clone, Default)]
struct Judge {
    /// The version that an operator named last, with the version that each member ran at the times of naming it.
    named: (u32, BTreeSet<(NodeId, u32)>),
    /// The versions that the group has aimed at.
    targets: BTreeSet<u32>,
    /// The members that have run [`ONE_WAY`], and nothing lower since then.
    migrated: BTreeSet<NodeId>,
    /// What each member ran in the restored snapshot, until an operator starts a rollout.
    restored: BTreeMap<NodeId, Option<ReleaseIdent>>,
}

impl Judge {
    /// Judges one entry. `state` is the state after it.
    fn watch(&mut self, command: &Command, events: &[Event], state: &State) {
        for event in events {
            match event {
                Event::RolloutStarted { target, kind, .. } if *kind != RolloutKind::CatchUp => {
                    self.note_start(version_of(target), matches!(command, Command::StartRollout { .. }), state);
                }
                Event::ReleaseChanged { node, to: Some(to), .. } => self.note_change(*node, to, state),
                Event::StepEntered { rollout, node, phase: Phase::Stopping, .. } => {
                    let rollout = &state.rollouts()[rollout];
                    if let Some(from) = release_of(state, *node) {
                        self.judge_step(*node, &from, rollout.target_of(&rollout.steps[node]));
                    }
                }
                _ => {}
            }
        }
    }

    fn note_start(&mut self, target: u32, is_named: bool, state: &State) {
        self.targets.insert(target);
        self.restored.clear();
        if self.named.0 != target {
            self.named = (target, BTreeSet::new());
        }
        let members = state.nodes().keys().filter_map(|node| Some((*node, version_of(&release_of(state, *node)?))));
        self.named.1.extend(members.filter(|_| is_named));
    }

    fn note_change(&mut self, node: NodeId, to: &ReleaseIdent, state: &State) {
        if version_of(to) == ONE_WAY {
            self.migrated.insert(node);
        } else if version_of(to) < ONE_WAY {
            self.migrated.remove(&node);
        }
        // The restored cluster has ordered this change, or wants it.
        if state.tokens().contains_key(&node) || state.groups()[&group()].target.as_ref() == Some(to) {
            self.restored.remove(&node);
        }
    }

    fn judge_step(&self, node: NodeId, from: &ReleaseIdent, to: &ReleaseIdent) {
        let is_as_restored = self.restored.get(&node).is_none_or(|restored| restored.as_ref() == Some(from));
        assert!(from == to || is_as_restored, "{node} differs from the snapshot, and goes from {from} to {to}");
        let is_named = self.named.0 == version_of(to) && self.named.1.contains(&(node, version_of(from)));
        if version_of(to) >= version_of(from) || is_named {
            return;
        }
        assert!(self.targets.contains(&version_of(from)), "{node} goes from {from} to {to} unasked");
        let loses_data = self.migrated.contains(&node) && version_of(to) < ONE_WAY;
        assert!(!loses_data, "{node} goes from {from} to {to}, past `rollback = false`");
    }
}

fn command() -> impl Strategy<Value = String> {
    let with_version = |verb: &'static str| (1..=5).prop_map(move |version| format!("{verb} {version}"));
    let name = || prop::sample::select(NAMES.to_vec());
    let plain = [
        "undo",
        "abort",
        "stop",
        "retry",
        "resume",
        "run-bad",
        "snapshot",
        "restore",
        "lift",
        "lift",
        "clock 3m",
        "group config=one",
        "group config=two",
        "group failure_action=rollback",
        "group on_demote=rollback",
        "group update_condition=track-channel",
        "group offline_policy=skip",
    ];
    prop_oneof![
        2 => with_version("start"),
        3 => with_version("promote"),
        2 => with_version("demote"),
        10 => prop::sample::select(plain.to_vec()).prop_map(str::to_owned),
        2 => (name(), 1..=5).prop_map(|(name, version)| format!("arrives {name} {version}")),
        1 => name().prop_map(|name| format!("leave {name}")),
        2 => name().prop_map(|name| format!("back {name}")),
        3 => Just("go".to_owned()),
        4 => Just("run".to_owned()),
    ]
}

/// Runs the commands, and shows the judge every entry.
fn judge_history(level: u32, commands: &[String]) {
    let mut story = Story::at_level(level);
    let mut judge = Judge::default();
    let mut judge_at_snapshot = Judge::default();
    let first = ["one-way 3", "join a b c d", "promote 2", "run", "snapshot"];
    let last = ["back a b c d", "lift", "run"];
    for line in first.into_iter().chain(commands.iter().map(String::as_str)).chain(last) {
        let mut state = story.world.state.clone();
        story.world.log.clear();
        story.run(line);
        // An agent reports the manifest of its release after its hello.
        for name in NAMES {
            let Some(machine) = story.world.machines.get(name).filter(|machine| machine.connected) else { continue };
            if machine.services[&group()].release.as_ref().is_some_and(|release| version_of(release) == ONE_WAY) {
                story.run(&format!("says-one-way {name}"));
            }
        }
        for (revision, entry) in &story.world.log {
            let applied = state.apply(*revision, entry);
            judge.watch(entry.proposal.command.without_proof(), &applied.record.events, &state);
        }
        let state = &story.world.state;
        if line == "snapshot" {
            judge_at_snapshot = judge.clone();
        } else if line == "restore" {
            judge = judge_at_snapshot.clone();
            judge.restored = state.nodes().keys().map(|node| (*node, release_of(state, *node))).collect();
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(crate::sampled(96)) })]

    #[test]
    fn no_step_installs_a_lower_version_unless_somebody_asked(commands in vec(command(), 40)) {
        judge_history(known_level(), &commands);
    }
}

#[test]
#[should_panic(expected = "unasked")]
fn judge_finds_the_downgrade_of_level_6() {
    judge_history(6, &["arrives a 4".to_owned()]);
}
