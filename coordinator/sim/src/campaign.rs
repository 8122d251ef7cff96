//! Runs many seeds in child processes, so that one seed's crash cannot end the others. Short runs share a process,
//! because the tables of some libraries cost as much as such a run.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::Context as _;

/// BOUND: the CPU time of a run, which catches a busy loop. A normal run takes seconds, or up to a minute without
/// optimisation. CPU time depends far less on the machine's load than wall time does.
const CPU_LIMIT: Duration = Duration::from_secs(300);

/// BOUND: the wall time of a run, which catches one that blocks.
const WALL_LIMIT: Duration = Duration::from_secs(1_800);

/// The kernel's unit of CPU time (`USER_HZ`, the same on every Linux).
const TICKS_PER_SECOND: u64 = 100;

/// The result of one seed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeedResult {
    /// The first rule violated, if any.
    pub rule: Option<String>,
    /// The summary line.
    pub line: String,
}

impl SeedResult {
    fn of(line: String) -> Self {
        let rule = line.split("VIOLATED ").nth(1).and_then(|rest| rest.split(':').next()).map(str::to_owned);
        Self { rule, line }
    }

    /// The counters in the summary line.
    pub fn counts(&self) -> impl Iterator<Item = (&str, u64)> {
        let counts = self.line.split_once(" lines, ").and_then(|(_, rest)| rest.split(';').next()).unwrap_or_default();
        counts
            .split(", ")
            .filter_map(|count| count.rsplit_once(' '))
            .filter_map(|(what, n)| Some((what, n.parse().ok()?)))
    }
}

/// Runs seeds in child processes.
#[derive(Debug, Clone)]
pub struct Children {
    /// The simulator's executable.
    pub program: PathBuf,
    /// The arguments passed in addition to the seed.
    pub arguments: Vec<String>,
}

impl Children {
    /// Runs a seed, without these events.
    ///
    /// # Errors
    /// The child cannot be started, or the simulator itself fails.
    pub fn run(&self, seed: u64, without: &BTreeSet<usize>) -> anyhow::Result<SeedResult> {
        let without = (!without.is_empty()).then(|| format!("--without={}", list(without)));
        let (output, is_killed) = self.start_and_wait(seed, without)?;
        if is_killed {
            let line =
                format!("seed {seed} VIOLATED busy: time doesn't pass, or takes more than {CPU_LIMIT:?} of work");
            return Ok(SeedResult { rule: Some("busy".to_owned()), line });
        }
        let text = String::from_utf8_lossy(&output.stdout);
        let line = text.lines().last().unwrap_or_default().to_owned();
        match output.status.code() {
            Some(0 | 1) => Ok(SeedResult::of(line)),
            code => {
                let result = String::from_utf8_lossy(&output.stderr);
                let panic = result.lines().find(|line| line.starts_with("panicked: "));
                let last = panic.or(result.lines().last()).unwrap_or_default().to_owned();
                // A crash of the child counts as a violation.
                anyhow::ensure!(code != Some(3), "seed {seed}: {last}");
                Ok(SeedResult { rule: Some("died".to_owned()), line: format!("seed {seed} VIOLATED died: {last}") })
            }
        }
    }

    /// Runs the seeds in as few processes as possible. A seed in which a shared process has ended runs again alone.
    fn run_all(&self, mut seeds: Range<u64>) -> anyhow::Result<Vec<(u64, SeedResult)>> {
        let mut results = Vec::new();
        while !seeds.is_empty() {
            if seeds.end - seeds.start > 1 {
                let (output, _) = self.start_and_wait(seeds.start, Some(format!("--last-seed={}", seeds.end - 1)))?;
                let text = String::from_utf8_lossy(&output.stdout);
                let lines = text.lines().filter(|line| line.starts_with("seed "));
                results.extend(lines.zip(&mut seeds).map(|(line, seed)| (seed, SeedResult::of(line.to_owned()))));
            }
            if let Some(seed) = seeds.next() {
                results.push((seed, self.run(seed, &BTreeSet::new())?));
            }
        }
        Ok(results)
    }

    /// Returns the child's output, and whether it was killed at a limit.
    fn start_and_wait(&self, seed: u64, option: Option<String>) -> anyhow::Result<(Output, bool)> {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).arg("--seed").arg(seed.to_string()).args(option);
        let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child = child.context("a child can't be run")?;
        let (began, mut is_killed) = (Instant::now(), false);
        while child.try_wait()?.is_none() {
            if cpu_time(child.id()) > CPU_LIMIT || began.elapsed() > WALL_LIMIT {
                child.kill()?;
                is_killed = true;
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok((child.wait_with_output()?, is_killed))
    }
}

/// The CPU time that a process has used.
fn cpu_time(process: u32) -> Duration {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    // The name is in parentheses, and may hold anything; utime and stime are the 14th and 15th field (proc(5)).
    let fields = stat.rsplit_once(") ").map_or("", |(_, fields)| fields).split(' ');
    let ticks: u64 = fields.skip(11).take(2).filter_map(|field| field.parse::<u64>().ok()).sum();
    Duration::from_millis(ticks * 1_000 / TICKS_PER_SECOND)
}

/// Joins numbers with commas.
#[must_use]
pub fn list(numbers: &BTreeSet<usize>) -> String {
    numbers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// Runs the seeds in `at_once` processes, `per_process` in each. Prints each result and the sums of the counters, and
/// returns the failures.
///
/// # Errors
/// A child can't be run.
pub fn run(
    children: &Children,
    seeds: Range<u64>,
    at_once: usize,
    per_process: u64,
) -> anyhow::Result<Vec<(u64, SeedResult)>> {
    let (next, count) = (AtomicU64::new(seeds.start), seeds.end - seeds.start);
    let per_process = per_process.min(count.div_ceil(at_once.max(1) as u64)).max(1);
    let (failed, sums) = (Mutex::new(Vec::new()), Mutex::new(BTreeMap::<String, u64>::new()));
    let began = Instant::now();
    std::thread::scope(|scope| {
        let worker = || {
            loop {
                let first = next.fetch_add(per_process, Ordering::Relaxed);
                if first >= seeds.end {
                    return anyhow::Ok(());
                }
                for (seed, result) in children.run_all(first..seeds.end.min(first + per_process))? {
                    println!("{}", result.line);
                    let mut sums = sums.lock().expect("nothing panics under it");
                    result.counts().for_each(|(what, count)| *sums.entry(what.to_owned()).or_default() += count);
                    if result.rule.is_some() {
                        failed.lock().expect("nothing panics under it").push((seed, result));
                    }
                }
            }
        };
        let workers: Vec<_> = (0..at_once).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().try_for_each(|worker| worker.join().expect("a worker doesn't panic"))
    })?;
    let mut failed = failed.into_inner().expect("nothing panics under it");
    failed.sort_by_key(|(seed, _)| *seed);
    let sums = sums.into_inner().expect("nothing panics under it");
    println!("in all: {}", sums.iter().map(|(what, sum)| format!("{what} {sum}")).collect::<Vec<_>>().join(", "));
    let minutes = began.elapsed().as_secs_f64() / 60.0;
    println!("{count} seeds, {} violated, {:.1} seeds a minute", failed.len(), count as f64 / minutes.max(1e-9));
    Ok(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_grows_while_a_process_computes() {
        let own = std::process::id();
        let before = cpu_time(own);
        let began = Instant::now();
        let mut sum = 0_u64;
        while cpu_time(own) < before + Duration::from_millis(50) {
            sum = std::hint::black_box(sum.wrapping_add(1));
            assert!(began.elapsed() < Duration::from_secs(60), "{sum}");
        }
        assert_eq!(cpu_time(u32::MAX), Duration::ZERO, "nobody has that number");
    }
}
