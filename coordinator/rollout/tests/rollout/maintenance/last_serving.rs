//! Healthy members that report `cannot_serve`.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::UPGRADE;
use super::fleet::Fleet;
use super::properties::perform;
use crate::advice::assert_advice_is_sound;
use crate::level_change::restored;

/// The largest budget that does not itself let all four members go.
const ROOMY: &str = "in etcd.main; group max_unavailable=4; in redis.default; group max_unavailable=3 max_parallel=3";

const WORK: &[&str] = &["start 3", "rollout restart", "needs abcd redis.default; task patch abcd", "task run abcd"];

#[test]
fn backup_that_begins_during_a_drain_holds_the_stop_and_pauses_nothing() {
    Fleet::new().expect(&format!(
        "{UPGRADE}; hook a drain waits; start 3; settle; says bcd cannot_serve backup; hook a passes; run
        ? versions => 1 1 1 1; ? rollout => update running; ? explain => no other member can serve
        says bcd cannot_serve; settle; ? rollout => update succeeded"
    ));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(24), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn one_of_the_members_that_serve_is_never_drained(
        work in select(WORK),
        busy in proptest::sample::subsequence(vec!['a', 'b', 'c', 'd'], 1..4),
        lines in prop::collection::vec(select(&["clock 10s", "run", "run", "lock c", "end c"][..]), 1..20),
    ) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("{UPGRADE}; {ROOMY}; says {} cannot_serve backup; {work}", String::from_iter(&busy)));
        for line in lines {
            perform(&mut fleet, line);
            let drained = fleet.query("drained");
            let serves = |(name, drains): (char, &str)| !busy.contains(&name) && drains == "-";
            prop_assert!(('a'..='d').zip(drained.split(' ')).any(serves), "{drained}");
            assert_advice_is_sound(&fleet.world);
        }
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }
}
