//! From feature level 3 on, digits in versions, names and labels are numbers.

use rollcall_rollout::{Reply, RolloutKind, promotion_effects, turns};

use crate::script::run;
use crate::support::{World, group, release};

/// Promotes a version, and returns "moves" or the reason why the group stays.
fn promote(world: &mut World, version: &str) -> &'static str {
    let Ok(Reply::Promoted(started)) = run(world, &format!("promote {version}")).outcome else { panic!("{version}") };
    let effects = promotion_effects(&world.state, &"stable".parse().unwrap(), &[release(version)], &started);
    let [effect] = &effects[..] else { panic!("{effects:?}") };
    assert_eq!(effect.target, world.state.groups()[&group()].target);
    effect.outcome.as_ref().map_or_else(|reason| reason.name(), |_| "moves")
}

fn queue(world: &World) -> Vec<&str> {
    let steps = turns(&world.state, world.state.latest_rollout(&group()).unwrap());
    steps.iter().map(|(step, _)| world.state.nodes()[&step.node].name.as_str()).collect()
}

#[test]
fn channel_moves_a_group_to_the_newer_version_only() {
    for versions in
        [["v1.9.0", "v1.10.0", "v1.9.1"], ["release-8", "release-10", "release-9"], ["1-rc8", "1-rc10", "1-rc9"]]
    {
        for (level, expected) in
            [(2, ["moves", "target_is_newer", "moves"]), (3, ["moves", "moves", "target_is_newer"])]
        {
            let mut world = World::at_level(level);
            run(&mut world, "group channel=stable");
            assert_eq!(versions.map(|version| promote(&mut world, version)), expected, "{versions:?} at level {level}");
        }
    }
}

#[test]
fn rollout_and_hooks_tell_an_update_from_a_rollback() {
    let mut world = World::new();
    run(&mut world, "group");
    world.connect("a");
    for (version, kind) in
        [("v1.9", RolloutKind::Update), ("v1.10", RolloutKind::Update), ("v1.9.1", RolloutKind::Rollback)]
    {
        world.start(version);
        world.run(true);
        assert_eq!(world.state.latest_rollout(&group()).unwrap().kind, kind, "{version}");
        assert_eq!(world.orders("a").unwrap().step.unwrap().kind, kind, "{version}");
        world.run_to_end(true);
    }
}

#[test]
fn promotion_says_why_a_group_stays() {
    for (setup, reason) in [
        ("group auto_start=false", "auto_start_off"),
        ("start 2", "already_target"),
        ("start 3", "target_is_newer"),
        ("quarantine 2", "quarantined"),
        ("promote 3; start 1", "head_declined"),
        ("group order=label:zone", "label_missing"),
    ] {
        let mut world = World::new();
        run(&mut world, "group channel=stable");
        world.connect("a");
        setup.split(';').for_each(|line| drop(run(&mut world, line).outcome.unwrap()));
        assert_eq!(promote(&mut world, "2"), reason);
    }
}

#[test]
fn members_sort_naturally_from_the_first_rollout_after_the_raise() {
    for (order, before, after) in [
        ("name", ["n-1", "n-10", "n-2", "n-3"], ["n-1", "n-2", "n-3", "n-10"]),
        ("label:zone", ["n-3", "n-1", "n-10", "n-2"], ["n-3", "n-2", "n-10", "n-1"]),
    ] {
        let mut world = World::at_level(2);
        for (name, zone) in [("n-1", "rack 10"), ("n-2", "rack 2"), ("n-3", "rack 02"), ("n-10", "rack 2")] {
            world.connect(name);
            world.machine(name).zone = Some(zone.to_owned());
            world.connect(name);
        }
        run(&mut world, &format!("group order={order}"));
        world.start("1");
        world.raise_level();
        world.connect("n-2");
        assert_eq!(queue(&world), before);
        world.start("2");
        assert_eq!(queue(&world), after);
    }
}
