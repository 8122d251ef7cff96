//! Reads a peer's CPU time in nanoseconds. The clock ticks of `/proc/PID/stat` are longer than most commands.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;

use anyhow::{Context, Result};

use crate::rollcall::Rollcall;

/// The CPU time of one peer's threads at the start of a measurement.
pub struct CpuClock {
    pid: u32,
    began: BTreeMap<OsString, u64>,
}

impl CpuClock {
    pub fn start(rollcall: &Rollcall, address: &str) -> Result<Self> {
        let peer = rollcall.cluster.peers.iter().find(|peer| peer.grpc == address);
        let pid = peer.and_then(|peer| peer.id()).with_context(|| format!("no peer runs at {address}"))?;
        Ok(Self { pid, began: nanoseconds_by_thread(pid)? })
    }

    /// The milliseconds since the start. It misses the threads that have ended, which tokio's do after ten idle seconds.
    pub fn elapsed_ms(&self) -> Result<f64> {
        let since_start = |(thread, now): (OsString, u64)| now.saturating_sub(*self.began.get(&thread).unwrap_or(&0));
        Ok(nanoseconds_by_thread(self.pid)?.into_iter().map(since_start).sum::<u64>() as f64 / 1e6)
    }
}

fn nanoseconds_by_thread(pid: u32) -> Result<BTreeMap<OsString, u64>> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).context("the peer is gone")?;
    let time_of = |thread: fs::DirEntry| {
        let statistics = fs::read_to_string(thread.path().join("schedstat")).ok()?;
        Some((thread.file_name(), statistics.split(' ').next()?.parse().ok()?))
    };
    Ok(threads.flatten().filter_map(time_of).collect())
}
