//! The monotonic clock of a run, shared by the witness, the samplers and the clients.

use std::time::{Duration, Instant};

/// Measures time since the run began. Copies share that start.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    begun: Instant,
}

impl Clock {
    /// A clock that begins now.
    pub fn start() -> Self {
        Self { begun: Instant::now() }
    }

    /// Time since the beginning.
    pub fn now(&self) -> Duration {
        self.begun.elapsed()
    }
}
