//! Random histories of restarts, reboots, updates and locks, judged by what happens on the machines.

use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::RngSeed;
use rollcall_rollout::{orders_changed, orders_for};

use super::fleet::{Fleet, groups};
use super::tasks::{TASK_FAULTS, TASKS};
use crate::advice::{assert_advice_is_sound, assert_way_out_is_named};
use crate::level_change::restored;
use crate::support::shared_machines::NAMES;

/// Commands that take nothing down by themselves. `N` stands for a node.
pub const HARMLESS: &[&str] = &[
    "lock N",
    "lock N",
    "end N",
    "end N",
    "forget N",
    "grant-lock N",
    "rollout restart",
    "rollout reboot",
    "start 3",
    "start 2",
    "in etcd.main",
    "in redis.default",
    "stop",
    "pause",
    "resume",
    "clock 10s",
    "clock 10s",
    "run",
    "leave N",
    "connect N;claim N",
    "connect N;claim N",
    "hold N",
    "release N",
    "hook N ready waits",
    "hook N drain fails",
    "hook N undrain fails",
    "hook N passes",
];

pub const FAULTS: &[&str] = &[
    "sick N",
    "well N",
    "reboot N;end N",
    "revoke N --force",
    "abort",
    "undo",
    "retry",
    "skip N",
    "clock 2h",
    "set-health N healthy",
    "set-health N auto",
    "group max_unavailable=2",
    "connect N",
    "freeze 0s 1h",
    "fail N",
    "lock N damages",
    "lock N repairs --skip-drain",
    "delay-reboots",
];

/// What agents of version 0.3 find out.
pub const FACTS: &[&str] = &[
    "says N sole_primary_of 7",
    "says N sole_primary_of",
    "says N voters 1",
    "says N voters 0",
    "says N drift changed",
    "says N cannot_drain alone",
    "says N cannot_drain",
    "fetches N contents 2",
    "fetches N contents 1",
    "fetches N no_way_back gone",
    "fetches N preflight failed",
    "fetches N well",
];

/// What changes the further budgets.
const PLACEMENT: &[&str] = &[
    "says N sets x",
    "says N sets y",
    "says N sets x,y",
    "says N sets",
    "says N unreadable broken",
    "says N primary true",
    "says N primary false",
    "node-out N",
    "node-out N 1h --waive-majority",
    "node-in N",
    "group max_unavailable_per_set=1 max_unavailable=4 max_parallel=3",
    "group max_unavailable_per_set=67%",
    "group max_unavailable_per_set=none",
    "group failure_domain=zone batch_per_domain=true auto_promote=true",
    "group failure_domain= batch_per_domain=false",
    "group offline_policy=skip",
];

pub fn history(commands: Vec<&'static str>) -> impl Strategy<Value = Vec<String>> {
    let command = prop_oneof![Just("plan;act N"), select(commands)];
    prop::collection::vec((command, select(&NAMES[..])).prop_map(|(line, name)| line.replace('N', name)), 0..150)
}

/// Like [`history`]. A third of the histories also has `tasks`, and begins with the first of them.
pub fn history_with(commands: Vec<&'static str>, tasks: Vec<&'static str>) -> impl Strategy<Value = Vec<String>> {
    let first = tasks[0].to_owned();
    let mixed = history([&commands[..], &tasks, &tasks].concat());
    prop_oneof![2 => history(commands), 1 => mixed.prop_map(move |lines| [vec![first.clone()], lines].concat())]
}

/// The nodes that get a new agent: all of them, or any.
fn upgraded() -> impl Strategy<Value = String> {
    prop_oneof![Just(NAMES.to_vec()), subsequence(NAMES.to_vec(), 0..NAMES.len())].prop_map(|names| names.join(" "))
}

/// Performs a line, and checks that peers would push every order that it changes.
pub fn perform(fleet: &mut Fleet, line: &str) {
    let before = fleet.world.state.clone();
    line.split(';').for_each(|command| drop(fleet.perform(command)));
    let changed = orders_changed(&before, &fleet.world.state);
    for id in before.nodes().keys().filter(|id| !changed.contains(id)) {
        let [was, is] = [&before, &fleet.world.state].map(|state| orders_for(state, *id).unwrap());
        assert_eq!((was.machine, was.tasks), (is.machine, is.tasks), "after {line}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(48), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn no_group_loses_two_members_and_every_lock_ends(lines in history_with(HARMLESS.to_vec(), TASKS.to_vec()), upgraded in upgraded()) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("upgrade {upgraded}"));
        for line in lines {
            perform(&mut fleet, &line);
            for group in groups() {
                prop_assert!(fleet.down(&group).len() <= 1, "{group} after {line}");
            }
        }
        for name in NAMES {
            perform(&mut fleet, &format!("release {name};connect {name};claim {name};hook {name} passes"));
        }
        fleet.expect("job abcd quick");
        for _ in 0..8 {
            perform(&mut fleet, "settle;node-in a;node-in b;node-in c;node-in d;settle");
            // A paused restart keeps a drained node out that has missed it, until an operator decides.
            for name in NAMES {
                if fleet.world.state.nodes().get(&fleet.world.id(name)).is_some_and(|node| node.is_returning()) {
                    perform(&mut fleet, &format!("node-in {name} --force"));
                }
            }
            fleet.expect("settle; end a; end b; end c; end d; settle");
        }
        prop_assert!(fleet.world.state.open_tasks().all(|task| !task.status.is_moving()), "{}", fleet.query("task explain"));
        fleet.expect("? locks => - - - -; ? open => - - - -");
        prop_assert!(fleet.jobs.is_empty() && fleet.world.state.tokens().is_empty());
    }

    /// The linter runs after every entry.
    #[test]
    fn faults_keep_the_invariants_and_never_quarantine_the_running_release(
        lines in history([HARMLESS, FAULTS].concat()),
        upgraded in upgraded(),
    ) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("group failure_action=rollback; upgrade {upgraded}"));
        for line in lines.iter().filter(|line| !line.starts_with("start")) {
            perform(&mut fleet, line);
            fleet.expect("? quarantined => 0; ? versions => 1 1 1 1");
        }
    }

    /// The linter runs after every entry.
    #[test]
    fn updates_under_faults_keep_the_invariants_and_survive_snapshots(
        lines in history_with([HARMLESS, FAULTS, FACTS, &["start 13", "run", "run"]].concat(), [TASKS, TASK_FAULTS].concat()),
        upgraded in upgraded(),
    ) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("need-neighbours; upgrade {upgraded}"));
        for line in lines {
            perform(&mut fleet, &line);
            assert_advice_is_sound(&fleet.world);
            assert_way_out_is_named(&fleet.world);
        }
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }

    /// The linter compares the lanes and the layout with a scan after every entry.
    #[test]
    fn sets_domains_and_nodes_out_keep_the_invariants_and_survive_snapshots(
        lines in history_with([HARMLESS, FAULTS, PLACEMENT, &["start 3", "start 13", "run", "run"]].concat(), [TASKS, TASK_FAULTS].concat()),
        upgraded in upgraded(),
    ) {
        let mut fleet = Fleet::new();
        fleet.expect("zones 1 1 2 2; says ab sets x; says cd sets y; in etcd.main; group max_unavailable=4; in redis.default");
        fleet.expect(&format!("group max_unavailable_per_set=1 max_unavailable=4 max_parallel=3; upgrade {upgraded}; start 3"));
        for line in lines {
            perform(&mut fleet, &line);
            assert_advice_is_sound(&fleet.world);
            assert_way_out_is_named(&fleet.world);
        }
        fleet.query("plan 4");
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }
}
