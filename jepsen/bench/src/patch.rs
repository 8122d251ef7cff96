//! Measures what the peers spend on each machine of a patch, by the number of simulated machines.

use anyhow::{Context, Result};
use rollcall_harness::binaries::Binaries;

use crate::cost::{Cost, FLAT, Reading, idle_cores};
use crate::fleet::Instruction;
use crate::report::Findings;
use crate::rollout::SimulatedGroup;
use crate::row::Row;

/// The group's limits and the patch's `--parallel`. Both fleets have the same, so that as many turns share a sync.
const PARALLEL: u32 = 20;

/// Runs the benchmark.
pub async fn measure(quick: bool) -> Result<Findings> {
    let (few, many, turns) = if quick { (30, 300, 300) } else { (100, 1_000, 3_000) };
    let small = patch(few, turns).await.with_context(|| format!("{few} machines"))?;
    let large = patch(many, turns).await.with_context(|| format!("{many} machines"))?;
    let row = |name: &str, what: &str, unit, per_machine: fn(&Cost) -> f64| {
        Row::new(format!("P13.{name}"), what, per_machine(&large), unit).beside(per_machine(&small))
    };
    let fleets = format!("a patch of {many} machines, beside {few}: time per machine");
    let rows = vec![
        row("wall", &fleets, "ms", Cost::wall_ms_per_step),
        row("cpu", "CPU of all peers per machine", "ms", Cost::net_cpu_ms_per_step).at_most_times(FLAT),
        row("log", "growth of the log per machine", "bytes", Cost::log_bytes_per_step).at_most_times(1.1),
    ];
    Ok(Findings { rows })
}

/// Patches one fleet again and again, until its machines have had `turns` turns.
async fn patch(machines: usize, turns: usize) -> Result<Cost> {
    let mut group = SimulatedGroup::start(Binaries::find()?, machines, &PARALLEL.to_string()).await?;
    (0..machines).for_each(|number| group.fleet.order(number, Instruction::TakeTasks));
    group.fleet.report_all("").await?;
    let idle_cores = idle_cores(&group.rollcall).await?;
    let mut cost = Cost::default();
    for _ in 0..turns.div_ceil(machines) {
        let from = Reading::take(&group.rollcall)?;
        group.patch(PARALLEL).await?;
        cost.add(machines, &from, &Reading::take(&group.rollcall)?, idle_cores);
    }
    Ok(cost)
}
