//! Measures an agent on a machine with systemd: at rest with ten supervised services, in a step with each driver, and in
//! the comparison of its machine. Needs root. The machine's disk is in memory, so the times include no syncs.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use rollcall_harness::binaries::Binaries;
use rollcall_harness::machines::{Suite, download};
use serde_json::Value;
use tokio::process::Command;

use crate::builds::{Builds, SIZE_PAIRS};
use crate::limit::Limit::AtMost;
use crate::report::Findings;
use crate::row::{Figure, Row};

/// Runs the benchmark.
pub async fn measure(builds: &Builds, quick: bool) -> Result<Findings> {
    let rounds = builds.alternate(SIZE_PAIRS, |binaries| measure_once(binaries, quick)).await?;
    Ok(Findings { rows: rounds.rows_comparing(&["drivers.memory"])? })
}

async fn measure_once(binaries: Binaries, quick: bool) -> Result<Vec<Row>> {
    // A full run covers two rounds of health checks.
    let (rollouts, idle_seconds) = if quick { (5, 5) } else { (31, 60) };
    let results = run_script(&binaries, rollouts, idle_seconds).await?;
    let (idle, rollouts) = results.split_first().context("the script printed nothing")?;
    let (memory, cpu) =
        (number(idle, "/memory_kib")? / 1024.0, number(idle, "/cpu_us")? / 1e4 / f64::from(idle_seconds));
    let (runs, rollouts): (Vec<&Value>, Vec<&Value>) = rollouts.iter().partition(|it| it.get("run_ms").is_some());
    // The drivers take turns.
    let supervise = median(rollouts.iter().step_by(2).copied().map(step_ms))?;
    let systemd = median(rollouts.iter().skip(1).step_by(2).copied().map(step_ms))?;
    let mut rows = vec![
        Figure::new("drivers.memory", "ten services: memory of the agent", memory, "MiB")
            .goal(AtMost(24.0))
            .note("with its helpers")
            .advise(AtMost(18.0)),
        Figure::new("drivers.cpu", "ten services: CPU of the agent", cpu, "% of a core")
            .goal(AtMost(1.0))
            .note("with its helpers and hooks")
            .advise(AtMost(0.25)),
        Figure::new("drivers.step", "extra time of a step through systemd, p50", systemd - supervise, "ms")
            .goal(AtMost(100.0))
            .note(format!("{systemd:.0} ms, and {supervise:.0} ms with supervise"))
            .advise(AtMost(60.0)),
    ];
    if !runs.is_empty() {
        // Runs with and without the comparison take turns.
        let compared = median(runs.iter().step_by(2).map(|run| number(run, "/run_ms")))?;
        let uncompared = median(runs.iter().skip(1).step_by(2).map(|run| number(run, "/run_ms")))?;
        rows.push(
            Figure::new(
                "drivers.comparison",
                "extra time of a turn for the comparison, p50",
                compared - uncompared,
                "ms",
            )
            .goal(AtMost(1_000.0))
            .note(format!("{compared:.0} ms, and {uncompared:.0} ms with --accept loss"))
            .advise(AtMost(1_000.0)),
        );
    }
    Ok(rows)
}

async fn run_script(binaries: &Binaries, rollouts: u32, idle_seconds: u32) -> Result<Vec<Value>> {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let downloads = download(&repository, Suite::Default, &["nginx"])?;
    let output = Command::new(repository.join("scripts/machines"))
        .args(["run", "bash", "-c", include_str!("drivers.sh"), "drivers.sh"])
        .args([rollouts.to_string(), idle_seconds.to_string(), downloads])
        .current_dir(repository.join("jepsen/tests/machines"))
        .env("PROGRAMS", binaries.folder.canonicalize()?)
        .kill_on_drop(true)
        .output()
        .await
        .context("can't start scripts/machines")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::Deserializer::from_slice(&output.stdout).into_iter().collect::<Result<_, _>>()?)
}

/// The time of a step without its hooks. The stop and the start count, because the service itself needs no time.
fn step_ms(rollout: &Value) -> Result<f64> {
    Ok(number(rollout, "/steps/0/timings/total_ms")? - number(rollout, "/steps/0/timings/hooks_ms")?)
}

fn median(times: impl Iterator<Item = Result<f64>>) -> Result<f64> {
    let mut times: Vec<f64> = times.collect::<Result<_>>()?;
    times.sort_by(f64::total_cmp);
    times.get(times.len() / 2).copied().context("nothing was measured")
}

fn number(value: &Value, pointer: &str) -> Result<f64> {
    value.pointer(pointer).and_then(Value::as_f64).with_context(|| format!("{pointer} is missing in {value}"))
}
