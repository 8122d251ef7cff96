//! Random histories of a group whose pack allows only the next version. The judge counts versions, and knows no rule.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use rollcall_ident::ReleaseIdent;
use rollcall_rollout::{Event, Phase, known_level};

use super::story::Story;
use crate::support::group;

/// No command names a release.
fn command() -> impl Strategy<Value = String> {
    let plain =
        vec!["run", "run", "go", "stop", "abort", "undo", "group config=one", "group config=two", "leave b", "back b"];
    let with_version = vec!["promote", "demote", "upgrade dpkg", "copy 1", "arrives b", "arrives c"];
    prop_oneof![
        select(plain).prop_map(str::to_owned),
        (select(with_version), 1..=5).prop_map(|(command, version)| format!("{command} {version}")),
    ]
}

fn judge_history(hops: &str, commands: &[String]) {
    let number = |release: &ReleaseIdent| release.version().parse::<u32>().unwrap();
    let mut story = Story::at_level(known_level());
    let uploads = (1..=5).map(|version| format!("upload-pack {version} {hops}"));
    for line in uploads.chain(["join a b c", "promote 1", "run"].map(str::to_owned)) {
        story.run(&line);
    }
    let mut state = story.world.state.clone();
    story.world.log.clear();
    for line in commands.iter().map(String::as_str).chain(["back b", "run"]) {
        story.run(line);
    }
    for (revision, entry) in &story.world.log {
        for event in state.apply(*revision, entry).record.events {
            let Event::StepEntered { rollout, node, phase: Phase::Stopping, .. } = event else { continue };
            let rollout = &state.rollouts()[&rollout];
            let from = number(state.nodes()[&node].services[&group()].release.as_ref().unwrap());
            let to = number(rollout.target_of(&rollout.steps[&node]));
            assert!(to <= from + 1, "a step skips a version, from {from} to {to}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(crate::sampled(64)) })]

    #[test]
    fn no_automatic_rollout_skips_a_version(commands in vec(command(), 30)) {
        judge_history("1>2 2>3 3>4 4>5", &commands);
    }
}

#[test]
#[should_panic(expected = "from 1 to 3")]
fn judge_finds_the_skip_of_a_release_without_hops() {
    judge_history("", &["promote 3".to_owned()]);
}
