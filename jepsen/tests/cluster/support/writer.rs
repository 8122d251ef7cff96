//! Background writers that create channels through the CLI, one after another.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use rollcall_jepsen::binaries::Binaries;

use super::{rollcall, stderr};

/// The result of one write.
#[derive(Debug, Clone)]
pub struct Write {
    /// The channel that it made.
    pub name: String,
    pub ended: Instant,
    /// Why the command failed, if it did.
    pub failure: Option<String>,
}

/// The running writer threads.
pub struct Writers {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Vec<Write>>>,
}

impl Writers {
    /// Starts one writer per endpoint. Each tries a different endpoint first.
    pub fn start(programs: &Binaries, endpoints: &[String]) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let writer = |number: usize| {
            let mut order = endpoints.to_vec();
            order.rotate_left(number);
            let (programs, order, stop) = (programs.clone(), order.join(","), stop.clone());
            std::thread::spawn(move || write_until(&stop, &programs, &order, number))
        };
        let threads = (0..endpoints.len()).map(writer).collect();
        Self { stop, threads }
    }

    /// Waits for the writes in flight, and returns all results.
    pub fn stop(self) -> Vec<Write> {
        self.stop.store(true, Ordering::Relaxed);
        self.threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    }
}

fn write_until(stop: &AtomicBool, programs: &Binaries, endpoints: &str, writer: usize) -> Vec<Write> {
    let mut writes = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let name = format!("w{writer}-{}", writes.len());
        // After peers have moved, the only address that is still valid may be restarting.
        let output =
            rollcall(programs, endpoints, &["--wait-for-peers", "--timeout", "20s", "channel", "create", &name]);
        let failure = (!output.status.success()).then(|| stderr(&output));
        writes.push(Write { name, ended: Instant::now(), failure });
    }
    writes
}

/// The longest time in which no write was answered.
pub fn longest_gap(writes: &[Write]) -> Duration {
    let mut ends: Vec<_> = writes.iter().map(|write| write.ended).collect();
    ends.sort();
    ends.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
}

/// Asserts that every write succeeded and is in `found`.
pub fn assert_none_failed_or_lost(writes: &[Write], found: &[String]) {
    let failed: Vec<_> = writes.iter().filter_map(|write| Some((&write.name, write.failure.as_ref()?))).collect();
    assert!(failed.is_empty(), "{failed:?}");
    let lost: Vec<_> = writes.iter().map(|write| &write.name).filter(|name| !found.contains(name)).collect();
    assert!(lost.is_empty(), "{lost:?} of {}", writes.len());
    assert!(!writes.is_empty());
}
