//! Simulates many nodes in one process. Each has its own key, connection and session, and its hooks finish instantly.
//!
//! To a peer they look like agents, with the same messages, heartbeats, keep-alives and back-off. They have no disk or
//! processes, because the benchmark measures the cluster.

mod idle;
mod node;
mod patch;
mod step;
mod stream;
mod trust;

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use rollcall_tls::{Connector, Invitation};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};

use crate::times::Times;

pub use idle::IdleFleet;
pub use node::{Instruction, node_name};
pub use patch::Trouble;

/// The package that all nodes run.
pub const PACKAGE: &str = "acme/bench";

/// The nodes' initial release.
pub const FIRST: &str = "acme/bench/1.0.0/20260101000000";

/// The rollout's target release.
pub const SECOND: &str = "acme/bench/2.0.0/20260201000000";

/// BOUND: the wait for all sessions to open.
const OPEN_WITHIN: Duration = Duration::from_secs(300);

/// Concurrent first connections. More would only queue at the peers.
const CONNECT_AT_ONCE: usize = 256;

/// The nodes. Dropping it ends their sessions.
pub struct Fleet {
    shared: Arc<Shared>,
    nodes: Vec<(mpsc::UnboundedSender<Instruction>, JoinHandle<()>)>,
    /// The key of each node.
    pub connectors: Vec<Connector>,
}

/// Counters shared by all nodes.
#[derive(Default)]
struct Shared {
    open: watch::Sender<usize>,
    answered: AtomicU64,
    refused: AtomicU64,
    expects_pauses: AtomicBool,
    /// The number of finished steps. `finished_at` is the revision of the latest.
    finished: watch::Sender<usize>,
    finished_at: AtomicU64,
    refusals: Mutex<HashMap<String, u64>>,
}

impl Fleet {
    /// Enrols `count` nodes of a group and waits for their sessions.
    pub async fn start(count: usize, group: &str, invitation: Invitation) -> Result<Self> {
        let shared = Arc::new(Shared::default());
        let gate = Arc::new(tokio::sync::Semaphore::new(CONNECT_AT_ONCE));
        let mut enrolments = JoinSet::new();
        for number in 0..count {
            enrolments.spawn(node::Node::enrol(
                number,
                group.to_owned(),
                invitation.clone(),
                shared.clone(),
                gate.clone(),
            ));
        }
        let mut nodes = enrolments.join_all().await.into_iter().collect::<Result<Vec<_>>>()?;
        nodes.sort_by_key(|node| node.number);
        let connectors = nodes.iter().map(|node| node.tls.clone()).collect();
        let nodes = nodes
            .into_iter()
            .map(|node| {
                let (order, orders) = mpsc::unbounded_channel();
                (order, tokio::spawn(node.run(orders)))
            })
            .collect();
        let fleet = Self { shared, nodes, connectors };
        fleet.await_open(OPEN_WITHIN).await?;
        Ok(fleet)
    }

    /// The number of nodes.
    pub fn count(&self) -> usize {
        self.nodes.len()
    }

    /// Waits until every node has a session.
    pub async fn await_open(&self, within: Duration) -> Result<()> {
        let (mut open, count) = (self.shared.open.subscribe(), self.count());
        let all = open.wait_for(|open| *open == count);
        if tokio::time::timeout(within, all).await.is_err() {
            bail!("{} of {count} sessions are open after {within:?}", *self.shared.open.borrow());
        }
        Ok(())
    }

    /// Sends an instruction to one node.
    pub fn order(&self, number: usize, order: Instruction) {
        // A node that was stopped takes none.
        let _ = self.nodes[number].0.send(order);
    }

    /// Ends one node and its session.
    pub fn stop(&self, number: usize) {
        self.nodes[number].1.abort();
    }

    /// Makes every node report its status and returns the response times, which include any reconnection.
    pub async fn report_all(&self, detail: &str) -> Result<Times> {
        let began = Instant::now();
        let (answered_at, mut answers) = mpsc::unbounded_channel();
        for (order, _) in &self.nodes {
            let _ = order.send(Instruction::Report {
                detail: detail.to_owned(),
                is_healthy: true,
                answered_at: Some(answered_at.clone()),
            });
        }
        drop(answered_at);
        let mut times = Vec::with_capacity(self.count());
        let all = async {
            while let Some(at) = answers.recv().await {
                times.push(at - began);
            }
        };
        if tokio::time::timeout(OPEN_WITHIN, all).await.is_err() || times.len() != self.count() {
            bail!("{} of {} reports are answered after {OPEN_WITHIN:?}", times.len(), self.count());
        }
        Ok(Times::new(times))
    }

    /// Waits until `count` steps have finished and returns the revision of the last.
    pub async fn await_finished(&self, count: usize, within: Duration) -> Result<u64> {
        let mut finished = self.shared.finished.subscribe();
        let all = finished.wait_for(|finished| *finished >= count);
        if tokio::time::timeout(within, all).await.is_err() {
            bail!(
                "{} of {count} steps are finished after {within:?}{}",
                *self.shared.finished.borrow(),
                self.refusals()
            );
        }
        Ok(self.shared.finished_at.load(Ordering::SeqCst))
    }

    /// Follows the number of finished steps.
    pub fn watch_finished(&self) -> watch::Receiver<usize> {
        self.shared.finished.subscribe()
    }

    /// The number of answered reports.
    pub fn answered(&self) -> u64 {
        self.shared.answered.load(Ordering::SeqCst)
    }

    /// Stops counting the refusals of reports on cancelled steps, which a pause causes.
    pub fn expect_pauses(&self) {
        self.shared.expects_pauses.store(true, Ordering::SeqCst);
    }

    /// Fails if any report was refused.
    pub fn ensure_nothing_refused(&self) -> Result<()> {
        match self.shared.refused.load(Ordering::SeqCst) {
            0 => Ok(()),
            count => bail!("{count} reports were refused{}", self.refusals()),
        }
    }

    fn refusals(&self) -> String {
        let refusals = self.shared.refusals.lock().unwrap_or_else(PoisonError::into_inner);
        if refusals.is_empty() { String::new() } else { format!(": {refusals:?}") }
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        for (_, node) in &self.nodes {
            node.abort();
        }
    }
}

impl Shared {
    fn note_refusal(&self, refusal: &str) {
        if refusal == "stale_fence" && self.expects_pauses.load(Ordering::SeqCst) {
            return;
        }
        self.refused.fetch_add(1, Ordering::SeqCst);
        *self.refusals.lock().unwrap_or_else(PoisonError::into_inner).entry(refusal.to_owned()).or_default() += 1;
    }

    fn note_finished(&self, revision: u64) {
        self.finished_at.fetch_max(revision, Ordering::SeqCst);
        self.finished.send_modify(|count| *count += 1);
    }
}
