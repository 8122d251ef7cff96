//! Answers a peer's queries for logs.
//!
//! A reader sends one chunk for each query. So a slow caller stops the reading, and a loud service puts at most one chunk
//! for each reader ahead of a heartbeat or a report.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use rollcall_proto::v1::agent_message::Kind;
use rollcall_proto::v1::log_query::Action;
use rollcall_proto::v1::{AgentMessage, LogChunk, LogEntry, LogQuery, LogSelection, log_entry, log_selection};
use rollcall_steps::Hook;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

use crate::context::node::NodeContext;
use crate::duties::roster::Services;
use crate::duties::task::task_output;
use crate::host::disk::Layout;
use crate::host::task::spawn;
use crate::service::logs::Subject;
use crate::tools::logs::{Entry, Extent, Reading, read_sources, read_sources_until};

/// BOUND: the readers of one agent. Each has up to two processes.
const MAX_READERS: usize = 8;

/// BOUND: a chunk takes no further entry once it has this size.
const CHUNK_BYTES: usize = 16 << 10;

/// The readers of one session, by number. Dropping it ends them.
pub(super) struct LogReaders {
    node: Arc<NodeContext>,
    layout: Layout,
    readers: BTreeMap<u64, Reader>,
}

struct Reader {
    /// Takes the number of each query.
    queries: mpsc::Sender<u64>,
    _task: AbortOnDropHandle<()>,
}

impl LogReaders {
    pub fn new(node: Arc<NodeContext>, layout: Layout) -> Self {
        Self { node, layout, readers: BTreeMap::new() }
    }

    /// Answers in the background.
    pub fn answer(&mut self, query: LogQuery, services: &Services, outgoing: &mpsc::Sender<AgentMessage>) {
        self.readers.retain(|_, reader| !reader.queries.is_closed());
        let number = query.number;
        let last_entries = match query.action {
            Some(Action::Open(selection)) => match self.open(number, &selection, services, outgoing.clone()) {
                Ok(()) => return,
                Err(problem) => vec![LogEntry { kind: Some(log_entry::Kind::Problem(problem)), ..LogEntry::default() }],
            },
            Some(Action::Next(reader))
                if self.readers.get(&reader).is_some_and(|it| it.queries.try_send(number).is_ok()) =>
            {
                return;
            }
            Some(Action::Next(_)) | None => Vec::new(),
            Some(Action::Close(reader)) => return drop(self.readers.remove(&reader)),
        };
        let outgoing = outgoing.clone();
        spawn(async move { send(&outgoing, number, last_entries).await });
    }

    fn open(
        &mut self,
        number: u64,
        selection: &LogSelection,
        services: &Services,
        outgoing: mpsc::Sender<AgentMessage>,
    ) -> Result<(), String> {
        if self.readers.len() >= MAX_READERS {
            return Err(format!("its agent already serves {MAX_READERS} readers of logs; end one of them"));
        }
        let since = selection.since.map(|since| Timestamp::new(since.seconds, since.nanos)).transpose();
        let since = since.map_err(|error| format!("since: {error}"))?;
        let extent = Extent { line_count: selection.lines, since, start: None, follows: selection.follow };
        let (queries, numbers) = mpsc::channel(1);
        queries.try_send(number).expect("the channel is new");
        let task = if let Some(log_selection::Source::Task(rollout)) = &selection.source {
            let rollout = rollout.parse().map_err(|error| format!("task: {error}"))?;
            let (node, layout) = (Arc::clone(&self.node), self.layout.clone());
            spawn(async move {
                let (sources, end) = task_output(node, &layout, rollout, extent.follows).await;
                serve(read_sources_until(sources, extent, end), numbers, outgoing).await;
            })
        } else {
            let service = services.managed.iter().find(|(group, _)| group.as_str() == selection.group);
            let (_, service) = service.ok_or("its agent does not manage this service")?;
            let sources = service.context().log_sources(subject_of(selection)?);
            spawn(serve(read_sources(sources, extent), numbers, outgoing))
        };
        self.readers.insert(number, Reader { queries, _task: AbortOnDropHandle::new(task) });
        Ok(())
    }
}

fn subject_of(selection: &LogSelection) -> Result<Subject, String> {
    match &selection.source {
        Some(log_selection::Source::Service(_)) => Ok(Subject::Service),
        Some(log_selection::Source::Hook(name)) => {
            let hook = Hook::ALL.into_iter().find(|hook| hook.name() == name);
            let unknown = || format!("there is no such hook; the hooks are {}", Hook::ALL.map(Hook::name).join(", "));
            hook.map(Subject::Hook).ok_or_else(unknown)
        }
        Some(log_selection::Source::Task(_)) | None => {
            Err("its agent does not know this kind of log; upgrade rollcall-node there".to_owned())
        }
    }
}

/// Answers each query as soon as there is an entry, and the last one with none.
async fn serve(mut reading: Reading, mut numbers: mpsc::Receiver<u64>, outgoing: mpsc::Sender<AgentMessage>) {
    while let Some(number) = numbers.recv().await {
        let mut entries = Vec::new();
        let mut byte_count = 0;
        while byte_count < CHUNK_BYTES {
            let next = if entries.is_empty() { reading.entries.recv().await } else { reading.entries.try_recv().ok() };
            let Some((source, entry)) = next else { break };
            if let Some(entry) = to_wire(&source, entry) {
                byte_count += prost::Message::encoded_len(&entry);
                entries.push(entry);
            }
        }
        let has_ended = entries.is_empty();
        send(&outgoing, number, entries).await;
        if has_ended {
            return;
        }
    }
}

fn to_wire(source: &str, entry: Entry) -> Option<LogEntry> {
    let (kind, at) = match entry {
        Entry::Line { text, at } => (log_entry::Kind::Line(text), at),
        Entry::Note(text) => (log_entry::Kind::Note(text), None),
        Entry::Problem(text) => (log_entry::Kind::Problem(text), None),
        Entry::WrittenAt(_) => return None,
    };
    let at = at.map(|at| prost_types::Timestamp { seconds: at.as_second(), nanos: at.subsec_nanosecond() });
    Some(LogEntry { source: source.to_owned(), kind: Some(kind), at })
}

async fn send(outgoing: &mpsc::Sender<AgentMessage>, number: u64, entries: Vec<LogEntry>) {
    // The session may have ended.
    let _ = outgoing.send(AgentMessage { kind: Some(Kind::LogChunk(LogChunk { number, entries })) }).await;
}
