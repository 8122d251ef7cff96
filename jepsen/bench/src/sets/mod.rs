//! Measures the cost of a step with budgets for replica sets, by the number of simulated members and of their sets.

mod placement;

use anyhow::{Context, Result, ensure};
use rollcall_harness::binaries::Binaries;
use rollcall_jepsen::check::width;
use rollcall_proto::v1;

use crate::cost::{Cost, FLAT, Reading, idle_cores};
use crate::fleet::{FIRST, Instruction, PACKAGE, SECOND};
use crate::report::Findings;
use crate::rollout::{GROUP, SimulatedGroup, limits};
use crate::row::{Row, number};
use crate::turns::{as_outages, turns};
pub use placement::Placement;

/// Runs the benchmark.
pub async fn measure(quick: bool) -> Result<Findings> {
    let mut rows = by_members(quick).await?;
    rows.extend(by_sets(quick).await?);
    Ok(Findings { rows })
}

/// Members in sets of three. Both fleets have the same limits, so that as many steps share a sync.
async fn by_members(quick: bool) -> Result<Vec<Row>> {
    let (few, many, limit, steps) = if quick { (100, 1_000, 20, 1_000) } else { (1_000, 10_000, 100, 20_000) };
    let budgets = [(limit, "1"), (limit, "none")];
    let [small, small_plain] = roll(&Placement::shards(few), budgets, steps).await?;
    let [large, large_plain] = roll(&Placement::shards(many), budgets, steps).await?;
    let [wall, cpu, log] = compare("members", &format!("{many} members in sets of 3, beside {few}"), &large, &small);
    let budget = |members: usize, with: &Rollouts, without: &Rollouts| {
        let what = format!("{members} members: CPU per step with the set budget, beside none");
        Row::new(format!("P11.budget.{members}"), what, with.whole.cpu_ms_per_step(), "ms")
            .beside(without.whole.cpu_ms_per_step())
    };
    Ok(vec![
        wall,
        cpu.at_most_times(FLAT),
        log,
        growth("members", &format!("{many} members"), &large),
        budget(few, &small, &small_plain),
        budget(many, &large, &large_plain),
    ])
}

/// Members with many sets. Any two share one, so they go one at a time whatever the group's limits are.
async fn by_sets(quick: bool) -> Result<Vec<Row>> {
    let (members, more_members, sets, steps) = if quick { (20, 60, 200, 60) } else { (100, 300, 1_000, 600) };
    let (serial, wide) = ((1, "1"), (10, "1"));
    let [one_set] = roll(&Placement::shards(members), [serial], steps).await?;
    let [many_sets, blocked] = roll(&Placement::partitions(members, sets), [serial, wide], steps).await?;
    let [larger] = roll(&Placement::partitions(more_members, sets), [wide], steps).await?;
    let fleet = format!("{members} members with {sets} sets each");
    let [wall, cpu, log] = compare("sets", &format!("{fleet}, beside one set each"), &many_sets, &one_set);
    let [blocked_wall, blocked_cpu, _] =
        compare("sets.blocked", "the same with group limits of 10, so that the sets block", &blocked, &one_set);
    let [larger_wall, larger_cpu, _] =
        compare("sets.members", &format!("the same with {more_members} members, beside {members}"), &larger, &blocked);
    Ok(vec![
        wall,
        cpu,
        log.at_most_times(1.1),
        blocked_wall,
        blocked_cpu,
        larger_wall,
        larger_cpu.at_most_times(FLAT),
        growth("sets", &fleet, &blocked),
    ])
}

/// The rows for the time, the CPU time and the log's growth per step.
fn compare(id: &str, what: &str, one: &Rollouts, other: &Rollouts) -> [Row; 3] {
    let row = |name: &str, what: &str, unit, per_step: fn(&Cost) -> f64| {
        Row::new(format!("P11.{id}.{name}"), what, per_step(&one.whole), unit).beside(per_step(&other.whole))
    };
    let [gross, other_gross] = [one, other].map(|side| number(side.whole.cpu_ms_per_step()));
    [
        row("wall", &format!("{what}: time per step"), "ms", Cost::wall_ms_per_step)
            .note(format!("up to {} and {} at once", one.most_at_once, other.most_at_once)),
        row("cpu", "CPU of all peers per step", "ms", Cost::net_cpu_ms_per_step)
            .note(format!("{gross} and {other_gross} with heartbeats")),
        row("log", "growth of the log per step", "bytes", Cost::log_bytes_per_step),
    ]
}

fn growth(id: &str, fleet: &str, rollouts: &Rollouts) -> Row {
    let what = format!("{fleet}: CPU per step late in a rollout, beside early");
    Row::new(format!("P11.{id}.late"), what, rollouts.late.net_cpu_ms_per_step(), "ms")
        .beside(rollouts.early.net_cpu_ms_per_step())
        .at_most_times(FLAT)
}

/// The rollouts of one fleet under one policy.
#[derive(Debug, Clone, Copy, Default)]
struct Rollouts {
    whole: Cost,
    /// From 10% to 50% of each rollout's steps, which leaves out its start and the downloads.
    early: Cost,
    /// From 50% to 90%.
    late: Cost,
    most_at_once: usize,
}

/// Rolls one fleet under each of `budgets` in turn, until each has had `steps` steps. A budget is both group limits,
/// and `max_unavailable_per_set`.
async fn roll<const N: usize>(
    placement: &Placement,
    budgets: [(usize, &str); N],
    steps: usize,
) -> Result<[Rollouts; N]> {
    let count = placement.member_count;
    let mut group = start_group(placement).await?;
    let idle_cores = idle_cores(&group.rollcall).await?;
    let (mut found, rounds) = ([Rollouts::default(); N], steps.div_ceil(count));
    let marks = [0, count / 10, count / 2, count * 9 / 10, count];
    for (turn, release) in (0..rounds * N).zip([SECOND, FIRST].into_iter().cycle()) {
        let ((limit, per_set), found) = (budgets[turn % N], &mut found[turn % N]);
        apply_budget(&group, limit, per_set).await?;
        let readings = group.roll(release, marks, Reading::take).await.with_context(|| format!("{count} members"))?;
        for (cost, from, to) in [(&mut found.whole, 0, 4), (&mut found.early, 1, 2), (&mut found.late, 2, 3)] {
            cost.add(marks[to] - marks[from], &readings[from], &readings[to], idle_cores);
        }
        if turn / N == rounds - 1 {
            found.most_at_once = check_latest(&group, placement, per_set != "none").await?;
        }
    }
    Ok(found)
}

/// Starts a group whose members have reported their sets.
pub async fn start_group(placement: &Placement) -> Result<SimulatedGroup> {
    let group = SimulatedGroup::start(Binaries::find()?, placement.member_count, "1").await?;
    for (number, names) in placement.names().into_iter().enumerate() {
        group.fleet.order(number, Instruction::JoinSets(names));
    }
    group.fleet.report_all("").await?;
    Ok(group)
}

/// Sets both group limits to `limit`, and `max_unavailable_per_set` to `per_set`.
pub async fn apply_budget(group: &SimulatedGroup, limit: usize, per_set: &str) -> Result<()> {
    let policy = v1::Policy { max_unavailable_per_set: Some(per_set.to_owned()), ..limits(limit) };
    group.rollcall.apply_policy(GROUP, PACKAGE, policy).await
}

/// Fails unless the peers know all sets, and the latest rollout has kept to them. Returns its most steps at once.
async fn check_latest(group: &SimulatedGroup, placement: &Placement, has_set_budget: bool) -> Result<usize> {
    let rollout = group.rollcall.api.rollout(GROUP, "").await?.rollout.context("the group has no rollout")?;
    let set_count = |step: &v1::Step| {
        let sets = step.member.as_ref()?.facts.as_ref()?.sets.as_ref()?;
        Some(sets.names.len() + sets.more as usize)
    };
    let known: usize = rollout.steps.iter().filter_map(set_count).sum();
    let reported: usize = placement.names().iter().map(Vec::len).sum();
    ensure!(known == reported, "the members have reported {reported} names of sets, and the peers know {known}");
    let outages = as_outages(&turns(&rollout)?);
    if has_set_budget {
        let together = placement.by_node_name().widest(&outages);
        ensure!(together.len() <= 1, "{} share a set, and had their steps together", together.join(" and "));
    }
    Ok(width::widest(&outages).0)
}
