//! Generic groups with the same package share one budget in a schedule's work.

use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_rollout::{Adoption, AssignmentPatch, Command};

use super::super::fleet::Fleet;
use super::super::{Log, UPGRADE};
use crate::support::{group, release, shared_machines};

/// `a` has the only member of one group, and `b` that of the other. The window has just opened.
fn two_groups_of_one(pack: &str) -> Fleet {
    two_groups_of_one_in(Fleet::new(), pack)
}

fn two_groups_of_one_in(mut fleet: Fleet, pack: &str) -> Fleet {
    fleet.expect(UPGRADE);
    for (name, kept) in [("a", Some(group())), ("b", Some(shared_machines::etcd())), ("c", None), ("d", None)] {
        fleet.world.machine(name).services.retain(|group, _| Some(group) == kept.as_ref());
        fleet.expect(&format!("connect {name}; pending {name} 0"));
    }
    fleet.expect(&format!("settle; schedule store 1 pack={pack} package=ceph-mon"));
    adopt(&mut fleet, group(), "a");
    adopt(&mut fleet, shared_machines::etcd(), "b");
    fleet.expect("schedule set daily 03:00 3h; clock 3h");
    fleet
}

fn adopt(fleet: &mut Fleet, group: GroupName, name: &str) {
    fleet.world.within(&group, |world| {
        let adoption = Adoption { unit: format!("ceph-mon@{name}"), release: release("1") };
        let patch = AssignmentPatch {
            names: Some([name.parse().unwrap()].into()),
            is_systemd: Some(true),
            unit: Some(adoption.unit.clone()),
            adopted: [(world.id(name), adoption)].into(),
            ..AssignmentPatch::default()
        };
        world.start_process(name, &ReleaseIdent::PLACEHOLDER.parse().unwrap());
        world.propose(Command::Assign { group: group.clone(), patch: patch.into() }).outcome.unwrap();
        world.start_process(name, &release("1"));
        shared_machines::become_well(world, name);
    });
}

/// Other versions, so that neither goes first for the other.
fn start_upgrades(fleet: &mut Fleet, pack: &str) {
    fleet.expect(&format!("schedule no-work; schedule upgrade 1 4 pack={pack} package=ceph-mon"));
    fleet.expect(&format!("in etcd.main; schedule upgrade 1 5 pack={pack} package=ceph-mon"));
}

#[test]
fn upgrades_go_one_after_the_other_only_with_the_generic_pack() {
    for (pack, most_turns) in [("generic", 1), ("redis", 2)] {
        let mut fleet = two_groups_of_one(pack);
        start_upgrades(&mut fleet, pack);
        fleet.expect("run");
        assert_eq!(fleet.world.state.disruptions().len(), most_turns, "{pack}");
        fleet.expect("settle; ? release b => 5; ? schedule outcomes => [complete]");
    }
}

#[test]
fn level_9_takes_both_members_down_at_once() {
    let mut fleet = two_groups_of_one_in(Fleet::at_level(9), "generic");
    start_upgrades(&mut fleet, "generic");
    fleet.expect("run");
    assert_eq!(fleet.world.state.disruptions().len(), 2);
}

#[test]
fn member_that_is_down_holds_up_the_other_group_of_one() {
    held_up_upgrade();
}

pub fn held_up_upgrade() -> Log {
    let mut fleet = two_groups_of_one("generic");
    fleet.expect("sick a");
    start_upgrades(&mut fleet, "generic");
    fleet.expect("settle; ? release b => 1; ? explain b => redis.default on a, which is down");
    fleet.expect("in redis.default; well a; settle; in etcd.main; ? release b => 5");
    fleet.world.log
}

#[test]
fn patch_reboots_no_member_beside_the_upgrade_of_the_other() {
    let mut fleet = two_groups_of_one("generic");
    fleet.expect("needs b reboot; schedule upgrade 1 4 pack=generic package=ceph-mon; schedule work; run");
    assert_eq!(fleet.world.state.disruptions().len(), 1);
    fleet.expect("settle; ? release a => 4; ? task status => succeeded");
}
