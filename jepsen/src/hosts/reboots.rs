//! Restarts the machines that ask the witness for a reboot. The harness does it between its other actions, so no fault
//! finds a machine that has stopped by itself.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use tokio::time::Instant;

use crate::history::REBOOT;
use crate::hosts::Hosts;

/// The shortest time from a request to its reboot. The reboot is pending meanwhile.
const DELAY: Duration = Duration::from_millis(500);

/// The interval between two looks at the witness.
const EVERY: Duration = Duration::from_millis(50);

/// The requests for a reboot.
#[derive(Debug, Default)]
pub struct Reboots {
    /// How many of the witness's records have been read.
    read_count: usize,
    /// When each boot must end, by its id.
    due: BTreeMap<String, Instant>,
}

impl Hosts {
    /// Runs `work`, and meanwhile reboots each node that asks for it, and serves the clients' switches. A reboot loses
    /// unsynced data.
    pub async fn serve_reboots<T>(&mut self, work: impl Future<Output = T>) -> Result<T> {
        let mut work = std::pin::pin!(work);
        loop {
            self.reboot_those_due().await?;
            self.switch_those_asked_for().await?;
            if let Ok(result) = tokio::time::timeout(EVERY, &mut work).await {
                return Ok(result);
            }
        }
    }

    async fn reboot_those_due(&mut self) -> Result<()> {
        let records = self.witness.records_after(self.reboots.read_count);
        self.reboots.read_count += records.len();
        for request in records.into_iter().filter(|record| record.hook == REBOOT) {
            self.reboots.due.entry(request.boot).or_insert(Instant::now() + DELAY);
        }
        let is_due = |boot_id: String| self.reboots.due.get(&boot_id).is_some_and(|at| *at <= Instant::now());
        let due = self.nodes.iter().filter(|node| node.machine.is_running() && is_due(node.machine.boot_id()));
        let names: Vec<String> = due.map(|node| node.name().to_owned()).collect();
        for name in names {
            self.cut_power(&name).await?;
            self.named_mut(&name)?.machine.switch_on().await?;
        }
        Ok(())
    }
}
