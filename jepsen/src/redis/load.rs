//! The load of a run: several writers for each shard.

use anyhow::Result;
use tokio::task::JoinHandle;

use crate::clock::Clock;
use crate::redis::ledger::Ledger;
use crate::redis::scale::Scale;
use crate::redis::topology::Topology;
use crate::redis::writer::Writer;

/// With two writers, a blocked one does not hide the shard's recovery.
const WRITERS_PER_SHARD: usize = 2;

/// Running writers. Dropping it stops them.
#[derive(Debug)]
pub struct Load {
    writers: Vec<JoinHandle<()>>,
}

impl Load {
    /// Starts the writers of a cluster with the demo's size.
    pub async fn start(topology: &Topology, ledger: &Ledger, clock: Clock) -> Result<Self> {
        Self::start_at(Scale::DEMO, topology, ledger, clock).await
    }

    /// Starts the writers.
    pub async fn start_at(scale: Scale, topology: &Topology, ledger: &Ledger, clock: Clock) -> Result<Self> {
        topology.refresh().await?;
        let writers = (0..scale.shard_count * WRITERS_PER_SHARD)
            .map(|number| {
                let (name, shard) = (format!("w{number}"), number % scale.shard_count);
                tokio::spawn(Writer::new(name, shard, scale, topology.clone(), ledger.clone(), clock).run())
            })
            .collect();
        Ok(Self { writers })
    }

    /// Starts one more writer.
    pub fn add(&mut self, writer: Writer) {
        self.writers.push(tokio::spawn(writer.run()));
    }

    /// Stops the writers and waits for them.
    pub async fn stop(mut self) {
        for writer in self.writers.drain(..) {
            writer.abort();
            // A writer only ends by being aborted, so the error is expected.
            let _ = writer.await;
        }
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.writers.iter().for_each(JoinHandle::abort);
    }
}
