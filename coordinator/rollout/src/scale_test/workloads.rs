//! The common kinds of work, measured for each entry. None of that work may grow much with the group.

use super::meter::{Means, Meter};
use super::tasks::SHARDS;
use super::{Fleet, Placement, release, status};
use crate::model::log::Command;
use crate::model::policy::{Amount, PolicyPatch};
use crate::model::state::{Health, RolloutStatus};

/// The turns at once. It is the same for all sizes, because each turn blocks the other members of its sets.
const PARALLEL: u32 = 10;

/// Each member is in 201 sets of three. In each round it leads one, whose replicas are one member further away than in the
/// round before. Up to 68 members, any two share a set.
const PARTITIONS: Placement = |index, size| {
    let sets_in = |round: usize| {
        let leader_of = |replica: usize| (index + size - 1 - (round + replica) % (size - 1)) % size;
        [index, leader_of(0), leader_of(1)].map(|leader| format!("partition {round}-{leader}"))
    };
    ((0..67).flat_map(sets_in).collect(), false)
};

/// An entry that changes nothing but the time: the fixed cost of every entry.
pub(super) fn tick(size: u128) -> Means {
    placed(size, None).metered(|fleet| fleet.each("tick", |fleet, _| fleet.run(Command::AdvanceClock)))
}

/// Each member of an idle group fails its check and recovers.
pub(super) fn health(size: u128) -> Means {
    placed(size, None).metered(|fleet| {
        fleet.each("health", |fleet, node| {
            fleet.report_status(node, status(Some(release(1)), Health::Critical));
            fleet.report_healthy(node, release(1));
        });
    })
}

/// A rollout without a set budget.
pub(super) fn rollout(size: u128) -> Means {
    roll(placed(size, None))
}

/// A rollout in sets of three.
pub(super) fn shards(size: u128) -> Means {
    roll(placed(size, Some(SHARDS)))
}

/// A rollout over members with many sets, which block all other steps.
pub(super) fn many_sets(size: u128) -> Means {
    roll(placed(size, Some(PARTITIONS)))
}

/// A patch in sets of three.
pub(super) fn patch(size: u128) -> Means {
    let mut fleet = placed(size, Some(SHARDS));
    fleet.start_patch(PARALLEL);
    fleet.metered(|fleet| {
        fleet.report_plans();
        fleet.patch();
    })
}

/// A fleet whose members have reported their sets, with a budget of one member for each.
fn placed(size: u128, placement: Option<Placement>) -> Fleet {
    let policy = PolicyPatch {
        max_parallel: Some(Amount::Count(PARALLEL)),
        max_unavailable_per_set: placement.and("1".parse().ok()),
        ..PolicyPatch::default()
    };
    let mut fleet = Fleet::new(size, policy);
    fleet.placement = placement;
    fleet.each("sets", |fleet, node| fleet.report_healthy(node, release(1)));
    fleet
}

fn roll(fleet: Fleet) -> Means {
    fleet.metered(|fleet| {
        fleet.start(2);
        fleet.fetch();
        fleet.update();
        assert_eq!(fleet.rollout().status, RolloutStatus::Succeeded);
    })
}

impl Fleet {
    fn metered(mut self, work: impl FnOnce(&mut Self)) -> Means {
        self.meter = Some(Meter::default());
        work(&mut self);
        self.meter.unwrap().means(self.nodes.len())
    }
}

/// A count is flat if it grows by at most this factor, which allows for deeper trees.
const FLAT: f64 = 1.5;

/// Fails if a count is not flat, or if the reads grow by more than the factor `read_growth`.
///
/// A cost that rises during a rollout fails too, because the larger group's rollout is longer.
fn assert_growth(workload: fn(u128) -> Means, sizes: [u128; 2], read_growth: f64) {
    let [small, large] = sizes.map(workload);
    let mut counts: Vec<_> =
        small.iter().zip(&large).map(|((name, small), (_, large))| (name, *small, *large)).collect();
    println!("{counts:.1?}");
    counts.retain(|(name, small, large)| *large > small * if name.ends_with(".reads") { read_growth } else { FLAT });
    assert_eq!(counts, [], "the work for each entry grows");
}

/// The numbers of members to compare. A sample of the tests has a smaller second group.
fn growth_sizes() -> [u128; 2] {
    [100, if std::env::var_os("ROLLCALL_SAMPLE").is_some_and(|value| value == "1") { 300 } else { 1_000 }]
}

#[test]
fn step_in_sets_of_three_is_flat() {
    assert_growth(shards, growth_sizes(), FLAT);
}

/// Any two members share a set, so each step blocks all queued ones. The reads may thus grow as the members do.
#[test]
fn step_of_a_member_with_many_sets_is_flat_except_for_its_reads() {
    assert_growth(many_sets, [20, 60], 3.0);
}

#[test]
fn turn_of_a_patch_is_flat() {
    assert_growth(patch, growth_sizes(), FLAT);
}
