//! A finished member that somebody stops, restarts or reboots outside any turn.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use rollcall_ident::Millis;
use rollcall_rollout::{Health, Rejection};

use super::fleet::Fleet;
use super::properties::{FAULTS, HARMLESS, history, perform};
use super::tasks::TASK_FAULTS;
use super::{Log, UPGRADE, assert_only_new_rules_fail_at, run};
use crate::advice::assert_advice_is_sound;
use crate::level_change::restored;

const PLANNED_STOPS: &str = include_str!("../../maintenance/planned_stops.txt");
const BOOTS: &str = include_str!("../../maintenance/boots.txt");

/// No budget holds a second member back, and `b` waits before its drain.
const ROOMY: &str =
    "in etcd.main; group max_unavailable=4; in redis.default; group max_unavailable=4; hook b ready waits";

const WORK: &[&str] = &["start 3", "rollout restart", "needs abcd redis.default; task patch abcd", "task run abcd"];

impl Fleet {
    /// `stopping` begins a planned stop, `stopped` completes one, and `crashed` ends the process without one. The agent starts
    /// the service again when it acts next.
    pub(super) fn end_process(&mut self, how: &str, name: &str) -> Result<(), Rejection> {
        let service = self.world.service(name);
        let Some(pid) = service.instance.as_ref().map(|instance| instance.pid) else { return Ok(()) };
        service.facts.planned_stop_pid = (how != "crashed").then_some(pid);
        if how != "stopping" {
            service.instance = None;
            service.health = Health::Critical;
        }
        if self.world.machine(name).connected { self.world.report_status(name) } else { Ok(()) }
    }
}

fn with_first_member_done(mut fleet: Fleet, work: &str) -> Fleet {
    fleet.expect(&format!("{UPGRADE}; {ROOMY}; {work}; settle; hook b passes"));
    fleet
}

pub fn logs() -> Vec<Log> {
    [run(UPGRADE, PLANNED_STOPS), run(UPGRADE, BOOTS)].concat()
}

#[test]
fn scenarios_with_planned_stops_and_boots_hold() {
    logs();
}

#[test]
fn scenarios_with_boots_fail_at_level_10() {
    assert_only_new_rules_fail_at(10, UPGRADE, BOOTS);
}

#[test]
fn level_8_pauses_at_once() {
    with_first_member_done(Fleet::at_level(8), "start 3").expect("stopped a; ? rollout => update paused");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(24), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn no_drain_begins_within_a_soak_after_a_restart_and_the_work_succeeds(
        work in select(WORK),
        lines in prop::collection::vec(select(&["stopped a", "clock 4s", "run", "run"][..]), 0..30),
        stop in select(&["stopped a", "reboot a"][..]),
    ) {
        let mut fleet = with_first_member_done(Fleet::new(), work);
        let mut stopped_at = fleet.world.clock;
        for line in std::iter::once("stopped a").chain(lines) {
            let line = if line == "stopped a" { stop } else { line };
            let before = fleet.query("drained");
            perform(&mut fleet, line);
            if line == stop {
                stopped_at = fleet.world.clock;
            }
            let has_new_drain = fleet.query("drained").chars().any(|name| !before.contains(name));
            prop_assert!(!has_new_drain || fleet.world.clock.since(stopped_at) >= Millis::from_secs(10), "{line}");
        }
        fleet.expect("settle; ? rollout => succeeded");
        prop_assert_eq!(fleet.world.state.open_tasks().count(), 0, "{}", fleet.query("task explain"));
    }

    /// The linter runs after every entry.
    #[test]
    fn stops_under_faults_keep_the_invariants_and_survive_snapshots(
        work in select(WORK),
        lines in history([HARMLESS, FAULTS, TASK_FAULTS, &["stopping a", "stopped a", "stopped N", "crashed a", "reboot a"].repeat(4)].concat()),
    ) {
        let mut fleet = with_first_member_done(Fleet::new(), work);
        fleet.expect("stopped a");
        for line in lines.iter().take(50) {
            perform(&mut fleet, line);
            assert_advice_is_sound(&fleet.world);
        }
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }
}
