//! Runs the process that reads a source, and passes its entries on.

use std::io;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::mask_secrets;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::process::{ChildStdout, Command};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::named_file::LogFile;
use super::reader::Job;
use super::{Entry, Extent, Source, journal};
use crate::host::task::spawn;

/// BOUND: the entries that are read ahead.
const QUEUED_ENTRIES: usize = 64;

/// BOUND: one line of a log.
const LINE_BYTES: usize = 4 << 10;

/// BOUND: one line of JSON from the process. The longest line of a file fits, with each byte escaped.
const RECORD_BYTES: u64 = 256 << 10;

/// BOUND: how long a process that does not follow its source may stay silent.
const SILENCE_LIMIT: Duration = Duration::from_secs(20);

/// An entry, with `journal` or the path of its file.
type Sourced = (Arc<str>, Entry);

/// The entries of some sources. Dropping it kills the processes that read them.
pub(crate) struct Reading {
    pub entries: mpsc::Receiver<Sourced>,
    _tasks: JoinSet<()>,
}

/// Reads the sources one after the other, or all at once to follow them.
pub(crate) fn read_sources(sources: Vec<Source>, extent: Extent) -> Reading {
    read_sources_until(sources, extent, std::future::pending())
}

/// The same, but once `end` completes, the files are followed only to their present ends.
pub(crate) fn read_sources_until(
    sources: Vec<Source>,
    extent: Extent,
    end: impl Future<Output = ()> + Send + 'static,
) -> Reading {
    let (sender, entries) = mpsc::channel(QUEUED_ENTRIES);
    let mut tasks = JoinSet::new();
    let ended = CancellationToken::new();
    let guard = ended.clone().drop_guard();
    tasks.spawn(async move {
        end.await;
        drop(guard);
    });
    for sources in sources.chunks(if extent.follows { 1 } else { usize::MAX }).map(<[Source]>::to_vec) {
        let sink = Sink { sender: sender.clone(), extent, ended: ended.clone() };
        tasks.spawn(async move {
            for source in sources {
                sink.read(source).await;
            }
        });
    }
    Reading { entries, _tasks: tasks }
}

struct Sink {
    sender: mpsc::Sender<Sourced>,
    extent: Extent,
    ended: CancellationToken,
}

impl Sink {
    async fn read(&self, source: Source) {
        match source {
            Source::Journal(unit) => {
                let (command, remark) = journal::command(&unit, self.extent).await;
                if let Some(remark) = remark {
                    self.send(&"journal".into(), remark).await;
                }
                let since = self.extent.since.max(self.extent.start.map(|start| start.at));
                self.run("journal".into(), command, |record| journal::parse(record, since)).await;
            }
            Source::Own(path) => self.read_file(Job { path, named_by: None, extent: self.extent }).await,
            Source::Named(named) => self.read_named(named).await,
        }
    }

    /// While it follows, it changes to each file that the hooks name.
    async fn read_named(&self, mut named: watch::Receiver<Option<LogFile>>) {
        loop {
            let file = named.borrow_and_update().clone();
            let reading = async {
                if let Some(file) = file {
                    self.read_file(Job::of_named_file(file, self.extent)).await;
                }
                if self.extent.follows {
                    std::future::pending::<()>().await;
                }
            };
            tokio::select! {
                () = reading => return,
                Ok(()) = named.changed(), if self.extent.follows => {}
            }
        }
    }

    async fn read_file(&self, job: Job) {
        let parse = |record: &[u8]| Some(vec![serde_json::from_slice(record).ok()?]);
        self.run(job.path.to_string_lossy().into(), job.command(), parse).await;
    }

    async fn run(&self, source: Arc<str>, mut command: Command, parse: impl Fn(&[u8]) -> Option<Vec<Entry>>) {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
        let running = async {
            let mut child = command.spawn()?;
            // The end of its input tells a file's reader to stop following.
            let (input, ended) = (child.stdin.take(), self.ended.clone());
            let _closing = AbortOnDropHandle::new(spawn(async move {
                ended.cancelled().await;
                drop(input);
            }));
            let mut output = BufReader::new(child.stdout.take().expect("it is piped"));
            while let Some(record) = self.next_record(&mut output).await? {
                let left_out = || vec![Entry::Note("a line is left out, because it is too long or damaged".to_owned())];
                for entry in parse(&record).unwrap_or_else(left_out) {
                    self.send(&source, entry).await;
                }
            }
            let status = child.wait().await?;
            if status.success() { Ok(()) } else { Err(io::Error::other(format!("its reader has ended with {status}"))) }
        };
        if let Err(error) = running.await {
            self.send(&source, Entry::Problem(format!("can't read it: {error}"))).await;
        }
    }

    /// The next line, or its last part if it is too long.
    async fn next_record(&self, output: &mut BufReader<ChildStdout>) -> io::Result<Option<Vec<u8>>> {
        let limit = if self.extent.follows { Duration::MAX } else { SILENCE_LIMIT };
        loop {
            let mut record = Vec::new();
            let byte_count = timeout(limit, (&mut *output).take(RECORD_BYTES).read_until(b'\n', &mut record)).await??;
            if byte_count == 0 || record.ends_with(b"\n") {
                return Ok(Some(record).filter(|record| !record.is_empty()));
            }
        }
    }

    async fn send(&self, source: &Arc<str>, mut entry: Entry) {
        if let Entry::Line { text, .. } = &mut entry {
            *text = mask_secrets(text);
            if text.len() > LINE_BYTES {
                *text = format!("{}…", &text[..text.floor_char_boundary(LINE_BYTES - '…'.len_utf8())]);
            }
        }
        // The receiver is dropped together with this task.
        let _ = self.sender.send((Arc::clone(source), entry)).await;
        // The agent has one thread, and a loud service must not keep it.
        tokio::task::yield_now().await;
    }
}
