//! Two groups on the same machines, with releases that reboot them.

use proptest::prelude::*;
use rollcall_ident::{GroupName, Millis, WallTime};
use rollcall_rollout::{Command, Health, Order, Phase, PolicyPatch, RolloutStatus, Subject, explain};

use crate::support::shared_machines::{NAMES, REBOOTS, act, announce, become_well, down, etcd, finish, run, world};
use crate::support::{MIDNIGHT, World, group, release};

fn waiting_on(world: &World, group: &GroupName) -> String {
    world
        .state
        .active_rollout(group)
        .and_then(|it| it.waiting.as_ref())
        .map_or_else(String::new, |it| it.on.to_string())
}

#[test]
fn a_reboot_waits_until_the_other_group_can_spare_the_machine() {
    let mut world = world([PolicyPatch::default(), PolicyPatch::default()]);
    world.within(&etcd(), |world| {
        world.service("d").health = Health::Critical;
        world.report_status("d").unwrap();
    });
    world.start(REBOOTS).outcome.unwrap();
    for _ in 0..100 {
        world.plan();
        for name in NAMES {
            act(&mut world, name);
        }
    }
    // The first node stopped, was refused its reboot and restarted its old release. Its step is queued again.
    let rollout = world.state.active_rollout(&group()).unwrap().clone();
    let step = &rollout.steps[&world.id("a")];
    assert_eq!((step.phase, step.attempt, step.failures), (Phase::Queued, 1, 0));
    assert_eq!(world.service("a").release, Some(release("1")));
    assert!(world.state.tokens().is_empty());
    let expected =
        "etcd.main, which can't spare its member on the machine of a: d not known healthy; at most 1 may be down";
    assert_eq!(waiting_on(&world, &group()), expected);
    let explained = explain(&world.state, &Subject::Node(world.id("a"))).unwrap();
    assert!(explained.iter().any(|link| link.text.contains(expected)), "{explained:#?}");

    // A change in the other group updates the waiting reason at once.
    world.within(&etcd(), |world| become_well(world, "d"));
    assert_eq!(waiting_on(&world, &group()), "nothing");
    finish(&mut world);
    assert_eq!(world.state.latest_rollout(&group()).unwrap().status, RolloutStatus::Succeeded);
}

#[test]
fn announced_reboot_is_checked_before_anything_stops() {
    let mut world = world([PolicyPatch::default(), PolicyPatch::default()]);
    let until = Some(WallTime(MIDNIGHT + 3_600_000));
    world.propose(Command::CreateFreeze { groups: vec![etcd()], from: None, until }).outcome.unwrap();
    world.start(REBOOTS).outcome.unwrap();
    announce(&mut world);
    for _ in 0..20 {
        world.plan();
        for name in NAMES {
            act(&mut world, name);
        }
    }
    let rollout = world.state.active_rollout(&group()).unwrap();
    assert_eq!(rollout.steps[&world.id("a")].attempt, 0, "the node was disturbed");
    assert!(waiting_on(&world, &group()).contains("etcd.main"), "{}", waiting_on(&world, &group()));
    // The end of the freeze sets an alarm, although the frozen group has no rollout.
    assert_eq!(world.state.next_alarm(), until);
    world.advance(Millis::from_secs(3600));
    finish(&mut world);
    assert_eq!(world.state.latest_rollout(&group()).unwrap().status, RolloutStatus::Succeeded);
}

#[test]
fn the_machine_of_another_groups_primary_is_rebooted_last() {
    let primaries = PolicyPatch { primary_last: Some(true), ..PolicyPatch::default() };
    let mut world = world([PolicyPatch::default(), primaries]);
    world.within(&etcd(), |world| {
        world.service("a").primary = true;
        world.report_status("a").unwrap();
    });
    world.start(REBOOTS).outcome.unwrap();
    announce(&mut world);
    let first = world.state.active_rollout(&group()).unwrap().queue.first().map(|(_, node)| *node);
    assert_eq!(first, Some(world.id("b")));
    run(&mut world);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(64), ..ProptestConfig::default() })]

    /// Both groups move to a release that reboots. In any interleaving, no group has two services down at once, and
    /// both rollouts finish without a deadlock.
    #[test]
    fn two_groups_share_machines_that_reboot(turns in prop::collection::vec((0..4usize, 0..2usize), 0..300), is_announced: bool) {
        let by_name = PolicyPatch { order: Some(Order::Name), ..PolicyPatch::default() };
        let mut world = world([by_name.clone(), by_name]);
        let groups = [group(), etcd()];
        for group in &groups {
            world.within(group, |world| world.start(REBOOTS)).outcome.unwrap();
        }
        if is_announced {
            announce(&mut world);
        }
        for (name, of) in turns {
            world.plan();
            world.within(&groups[of], |world| act(world, NAMES[name]));
            for group in &groups {
                prop_assert!(down(&mut world, group).len() <= 1, "{}: {:?}", group, down(&mut world, group));
            }
        }
        finish(&mut world);
        for group in &groups {
            let last = world.state.latest_rollout(group).unwrap();
            prop_assert_eq!(last.status, RolloutStatus::Succeeded, "{:?} {:?}", last.pause_causes, last.waiting);
        }
    }
}
