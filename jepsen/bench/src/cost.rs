//! What the peers spend on a rollout.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::rollcall::Rollcall;
use crate::sessions::cpu;
use crate::times::ms;

/// A cost is flat if it grows by at most this factor.
pub const FLAT: f64 = 1.5;

const IDLE_SECONDS: usize = 3;

/// The peers' counters at one time.
pub struct Reading {
    at: Instant,
    cpu: Duration,
    log_bytes: u64,
}

impl Reading {
    pub fn take(rollcall: &Rollcall) -> Result<Self> {
        Ok(Self { at: Instant::now(), cpu: cpu(rollcall)?, log_bytes: log_bytes(rollcall)? })
    }
}

/// The cores that the peers use without a rollout. The quietest second counts, because they may still have other work.
pub async fn idle_cores(rollcall: &Rollcall) -> Result<f64> {
    let mut least = f64::MAX;
    for _ in 0..IDLE_SECONDS {
        let from = Reading::take(rollcall)?;
        tokio::time::sleep(Duration::from_secs(1)).await;
        let to = Reading::take(rollcall)?;
        least = least.min((to.cpu - from.cpu).div_duration_f64(to.at - from.at));
    }
    Ok(least)
}

/// All bytes that the first peer has appended to its log. Each file is named after its offset, so purged ones count.
fn log_bytes(rollcall: &Rollcall) -> Result<u64> {
    let folder = rollcall.cluster.peers.first().context("there is no peer")?.folder().join("data/log");
    let end_of = |file: fs::DirEntry| {
        let offset = file.file_name().to_str()?.strip_prefix("r-")?.strip_suffix(".wal")?.replace('_', "");
        Some(offset.parse::<u64>().ok()? + file.metadata().ok()?.len())
    };
    let end = fs::read_dir(&folder)?.flatten().filter_map(end_of).max();
    end.with_context(|| format!("{} has no log file", folder.display()))
}

/// The sum over some steps.
#[derive(Debug, Clone, Copy, Default)]
pub struct Cost {
    steps: f64,
    wall_ms: f64,
    cpu_ms: f64,
    idle_cpu_ms: f64,
    log_bytes: f64,
}

impl Cost {
    /// Adds the steps between two readings. The peers use `idle_cores` without a rollout.
    pub fn add(&mut self, steps: usize, from: &Reading, to: &Reading, idle_cores: f64) {
        let wall_ms = ms(to.at - from.at);
        self.steps += steps as f64;
        self.wall_ms += wall_ms;
        self.cpu_ms += ms(to.cpu - from.cpu);
        self.idle_cpu_ms += wall_ms * idle_cores;
        self.log_bytes += (to.log_bytes - from.log_bytes) as f64;
    }

    pub fn wall_ms_per_step(&self) -> f64 {
        self.wall_ms / self.steps
    }

    /// The CPU time of all peers.
    pub fn cpu_ms_per_step(&self) -> f64 {
        self.cpu_ms / self.steps
    }

    /// The same, without what the heartbeats of the sessions cost in that time.
    pub fn net_cpu_ms_per_step(&self) -> f64 {
        (self.cpu_ms - self.idle_cpu_ms) / self.steps
    }

    pub fn log_bytes_per_step(&self) -> f64 {
        self.log_bytes / self.steps
    }
}
