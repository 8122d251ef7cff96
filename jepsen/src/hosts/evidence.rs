//! Collects each peer's audit trail. The trails must agree, and they resolve operations whose outcome the clients never
//! learned.
//!
//! The trails are read throughout the run. In a long run faults may damage every peer's history, so no peer has all of
//! it at the end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use rollcall_proto::v1;
use rollcall_proto::v1::event_service_client::EventServiceClient;
use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;
use tonic::{Code, Status};

use crate::hosts::Hosts;
use crate::hosts::door::{Door, within};
use crate::workload::rollout::OPERATOR;

/// BOUND: timeout for one page.
const PAGE_WITHIN: Duration = Duration::from_secs(10);

/// BOUND: attempts per page, enough for one more change of leader.
const TRIES: usize = 2;

/// The peer name given to records that were read during the run, from any peer.
pub const RECORDER: &str = "recorder";

/// Interval between reads during the run.
const EVERY: Duration = Duration::from_secs(5);

/// The largest response that a peer sends.
const MAX_BYTES: usize = 64 << 20;

/// One record in one peer's log.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Logged {
    /// The peer that returned the record.
    pub peer: String,
    /// The record's revision.
    pub revision: u64,
    /// The audit chain's hash after this record.
    pub hash: String,
    /// The actor of the write.
    pub actor: String,
    /// The actor's reason.
    pub reason: String,
    /// The kinds of the resulting events.
    pub kinds: Vec<String>,
    /// The applied group, or else the first group in the events. Any record may also hold events of expired deadlines.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// The rollout of the first event that has one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub rollout: String,
    /// Nodes to which a token or a lock was granted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub granted: Vec<String>,
    /// Nodes whose token or lock the operator revoked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revoked: Vec<String>,
    /// Nodes whose step completed its soak.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub soaked: Vec<String>,
    /// Nodes whose step succeeded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub succeeded: Vec<String>,
}

impl Logged {
    /// Whether this is a write of the register workload.
    pub fn is_register(&self) -> bool {
        self.actor == "register" && self.kinds.iter().any(|kind| kind == "group_applied")
    }

    /// Builds the record of a register write.
    #[cfg(test)]
    pub fn register(peer: &str, key: &str, value: u64, revision: u64) -> Self {
        Self {
            peer: peer.into(),
            revision,
            actor: "register".into(),
            reason: format!("v{value}"),
            kinds: vec!["group_applied".into()],
            group: format!("{key}.register"),
            ..Self::default()
        }
    }
}

/// The collected audit trails.
#[derive(Debug, Default)]
pub struct Collected {
    /// The records of all peers that could be read.
    pub log: Vec<Logged>,
    /// Problems that occurred during collection.
    pub notes: Vec<String>,
}

/// Reads the audit trails in the background until it is dropped.
#[derive(Debug)]
pub struct Recorder {
    read: Arc<Mutex<BTreeSet<Logged>>>,
    task: JoinHandle<()>,
}

impl Recorder {
    /// Starts the background reads.
    pub fn start(doors: &[Door]) -> Self {
        let read = Arc::new(Mutex::new(BTreeSet::new()));
        let task = tokio::spawn(record(doors.to_vec(), read.clone()));
        Self { read, task }
    }

    /// Returns the peers' final trails, followed by the records read during the run. Conflicting versions of a record
    /// are all kept.
    pub async fn end(self, hosts: &Hosts) -> Result<Collected> {
        let Collected { mut log, notes } = collect(hosts).await?;
        log.extend(std::mem::take(&mut *self.read.lock().unwrap_or_else(PoisonError::into_inner)));
        Ok(Collected { log, notes })
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn record(doors: Vec<Door>, read: Arc<Mutex<BTreeSet<Logged>>>) {
    let mut reached: BTreeMap<String, u64> = BTreeMap::new();
    loop {
        for door in doors.iter().filter(|door| door.is_in_use()) {
            let since = reached.entry(door.name.clone()).or_default();
            loop {
                match ask(door, *since).await {
                    Ok(page) => {
                        let records = page.records.into_iter().map(|record| logged(RECORDER, record));
                        read.lock().unwrap_or_else(PoisonError::into_inner).extend(records);
                        *since = page.revision;
                        if page.more {
                            continue;
                        }
                    }
                    // The peer's history now starts after the cursor. Restart from its beginning.
                    Err(status) if status.code() == Code::OutOfRange => *since = 0,
                    // Retry in the next round.
                    Err(_) => {}
                }
                break;
            }
        }
        tokio::time::sleep(EVERY).await;
    }
}

/// Reads each peer's whole audit trail. If that fails, restarts the peer as its error message advises, and adds a note.
async fn collect(hosts: &Hosts) -> Result<Collected> {
    let mut collected = Collected::default();
    for door in hosts.doors.iter().filter(|door| door.is_in_use()) {
        let mut found = read(door).await;
        if let Err(error) = &found {
            collected.notes.push(format!("{error:#}; started again"));
            let host = hosts.named(&door.name)?;
            if let Some(process) = host.process() {
                host.kill(process).await?;
            }
            if let Err(error) = hosts.await_recovery().await {
                collected.notes.push(format!("{error:#}"));
            }
            found = read(door).await;
        }
        match found {
            Ok(log) => collected.log.extend(log),
            Err(error) => collected.notes.push(format!("{error:#}")),
        }
    }
    Ok(collected)
}

async fn read(door: &Door) -> Result<Vec<Logged>> {
    let mut all = Vec::new();
    let mut since_revision = 0;
    loop {
        let page = page(door, since_revision).await?;
        all.extend(page.records.into_iter().map(|record| logged(&door.name, record)));
        since_revision = page.revision;
        if !page.more {
            return Ok(all);
        }
    }
}

async fn page(door: &Door, since_revision: u64) -> Result<v1::AuditResponse> {
    let mut latest = None;
    for _ in 0..TRIES {
        match ask(door, since_revision).await {
            Ok(answer) => return Ok(answer),
            Err(status) => latest = Some(status),
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Err(latest.context("no attempt was made")?).with_context(|| format!("can't read the audit trail of {}", door.name))
}

async fn ask(door: &Door, since_revision: u64) -> Result<v1::AuditResponse, Status> {
    let mut client = EventServiceClient::new(door.channel.clone()).max_decoding_message_size(MAX_BYTES);
    let request = within(PAGE_WITHIN, v1::AuditRequest { since_revision, limit: 1_000 });
    Ok(client.audit(request).await?.into_inner())
}

fn logged(peer: &str, record: v1::AuditRecord) -> Logged {
    let events = &record.events;
    let first = |pick: fn(&v1::Event) -> &String| {
        events.iter().map(pick).find(|text| !text.is_empty()).cloned().unwrap_or_default()
    };
    let nodes_of = |kind: &str| {
        events.iter().filter(|event| event.kind == kind).map(|event| event.node_name.clone()).collect::<Vec<_>>()
    };
    // The cluster also revokes a lock that it does not know. That excuses nothing.
    let mut revoked = [nodes_of("token_revoked"), nodes_of("lock_revoked")].concat();
    revoked.retain(|_| record.actor == OPERATOR);
    let declared = events.iter().find(|event| event.kind == "group_applied").map(|event| event.group.clone());
    Logged {
        peer: peer.to_owned(),
        revision: record.revision,
        hash: record.hash.iter().map(|byte| format!("{byte:02x}")).collect(),
        group: declared.unwrap_or_else(|| first(|event| &event.group)),
        rollout: first(|event| &event.rollout_id),
        granted: [nodes_of("token_granted"), nodes_of("lock_granted")].concat(),
        revoked,
        soaked: nodes_of("step_soaked"),
        succeeded: nodes_of("step_succeeded"),
        kinds: events.iter().map(|event| event.kind.clone()).collect(),
        actor: record.actor,
        reason: record.reason,
    }
}
