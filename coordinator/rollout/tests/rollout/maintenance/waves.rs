//! Compares `rollout plan` with the order in which random groups are then updated.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rollcall_ident::SetNames;
use rollcall_rollout::{Health, SetReport, preview};

use crate::script;
use crate::support::{World, group, release};

/// A member's set, its zone, and whether it is a primary.
type Member = (u8, u8, bool);

/// A group that runs release 1, and whose members have fetched release 2.
fn started(members: &[Member], policy: &str) -> (World, Vec<String>) {
    let mut world = World::new();
    world.confirms = true;
    script::run(&mut world, &format!("group min_healthy_time=0s max_unavailable_per_set=1 {policy}")).outcome.unwrap();
    let names: Vec<String> = (0..members.len()).map(|index| format!("n{index}")).collect();
    for (name, (set, zone, is_primary)) in names.iter().zip(members) {
        world.connect(name);
        world.machine(name).zone = Some(zone.to_string());
        world.connect(name);
        world.start_process(name, &release("1"));
        let service = world.service(name);
        (service.health, service.primary) = (Health::Healthy, *is_primary);
        service.facts.sets = SetReport::Named(SetNames::new([set.to_string()]).unwrap());
        world.report_status(name).unwrap();
    }
    let rounds = preview(&world.state, &group(), &release("2")).unwrap().rounds;
    let planned = rounds.into_iter().flat_map(|round| round.steps).map(|step| step.node.to_string()).collect();
    world.start("2").outcome.unwrap();
    names.iter().for_each(|name| assert!(world.prefetch(name)));
    (world, planned)
}

/// Runs the rollout, and returns the order of its grants. Each of `choices` selects the step in flight that ends next.
fn run(world: &mut World, choices: impl IntoIterator<Item = usize>) -> Vec<String> {
    let name_of = |world: &World, id| world.state.nodes()[&id].name.to_string();
    for choice in choices {
        world.plan();
        let Some(rollout) = world.state.active_rollout(&group()) else { break };
        let name = name_of(world, *rollout.in_flight.values().nth(choice % rollout.in_flight.len()).unwrap());
        while world.act(&name, true) {}
    }
    let mut steps: Vec<_> = world.state.latest_rollout(&group()).unwrap().steps.values().collect();
    steps.sort_by_key(|step| step.fence.unwrap());
    steps.into_iter().map(|step| name_of(world, step.node)).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(24), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn plan_predicts_the_order_of_grants(
        members in prop::collection::vec((0..4u8, 0..2u8, prop::bool::weighted(0.3)), 2..10),
        limit in 1..5,
        domain in prop::sample::select(&["", "zone"][..]),
        choices in prop::collection::vec(0..12usize, 10),
    ) {
        let policy = format!("max_parallel={limit} max_unavailable={limit} failure_domain={domain}");
        let (mut world, planned) = started(&members, &policy);
        prop_assert_eq!(&run(&mut world.clone(), [0; 10]), &planned, "steps that take equally long");

        let ran = run(&mut world, choices);
        let by_set = |mut names: Vec<String>| {
            names.sort_by_key(|name| members[name[1..].parse::<usize>().unwrap()].0);
            names
        };
        prop_assert_eq!(by_set(ran), by_set(planned), "steps that end in any order");
    }
}
