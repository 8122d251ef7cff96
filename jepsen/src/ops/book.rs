//! Records operations as they happen, in memory and in a file of JSON lines.

use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context, Result};
use serde_json::Value;

use crate::clock::Clock;
use crate::ops::{Kind, Op};

/// An append-only history. Clones share it.
#[derive(Debug, Clone)]
pub struct Book {
    inner: Arc<Mutex<Inner>>,
    clock: Clock,
}

#[derive(Debug)]
struct Inner {
    file: File,
    ops: Vec<Op>,
    next_process: u64,
}

/// An [`Op`] without its index and time, which [`Book::add`] assigns.
#[derive(Debug, Clone)]
pub struct Entry {
    /// The logical process, or `None` for the nemesis.
    pub process: Option<u64>,
    /// Invocation or outcome.
    pub kind: Kind,
    /// The operation's name.
    pub f: String,
    /// Arguments and answer.
    pub value: Value,
    /// The peer that was called.
    pub peer: Option<String>,
    /// Why it isn't `Ok`.
    pub error: Option<String>,
}

impl Book {
    /// Creates an empty history with its file at `path`.
    pub fn create(path: &Path, clock: Clock) -> Result<Self> {
        let file = File::create(path).with_context(|| format!("can't create {}", path.display()))?;
        let inner = Inner { file, ops: Vec::new(), next_process: 0 };
        Ok(Self { inner: Arc::new(Mutex::new(inner)), clock })
    }

    /// The clock of its entries.
    pub fn clock(&self) -> Clock {
        self.clock
    }

    /// Allocates a logical process id.
    pub fn new_process(&self) -> u64 {
        let mut inner = self.lock();
        inner.next_process += 1;
        inner.next_process - 1
    }

    /// Appends an entry and returns its index. Add an invocation before sending, and a completion after receiving.
    pub fn add(&self, entry: Entry) -> u64 {
        let mut inner = self.lock();
        // Read the clock under the lock, so that indexes and times have the same order.
        let time = u64::try_from(self.clock.now().as_nanos()).unwrap_or(u64::MAX);
        let Entry { process, kind, f, value, peer, error } = entry;
        let index = inner.ops.len() as u64;
        let op = Op { index, time, process, kind, f, value, peer, error };
        if let Ok(mut line) = serde_json::to_vec(&op) {
            line.push(b'\n');
            // Write each line at once, so that an aborted run leaves its history.
            let _ = inner.file.write_all(&line);
        }
        inner.ops.push(op);
        index
    }

    /// Counts the clients' entries of one kind, optionally for one operation.
    pub fn count(&self, f: Option<&str>, kind: Kind) -> usize {
        let wanted = |op: &&Op| op.kind == kind && op.process.is_some() && f.is_none_or(|f| op.f == f);
        self.lock().ops.iter().filter(wanted).count()
    }

    /// All lines so far.
    pub fn ops(&self) -> Vec<Op> {
        self.lock().ops.clone()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reads a file of JSON lines. Ignores a truncated last line.
pub fn read_lines<T: serde::de::DeserializeOwned>(path: &Path) -> Result<Vec<T>> {
    let file = File::open(path).with_context(|| format!("can't open {}", path.display()))?;
    let lines: Vec<String> = BufReader::new(file).lines().collect::<Result<_, _>>()?;
    let last = lines.len().saturating_sub(1);
    let mut found = Vec::with_capacity(lines.len());
    for (place, line) in lines.iter().enumerate() {
        match serde_json::from_str(line) {
            Ok(item) => found.push(item),
            Err(_) if place == last => {}
            Err(error) => return Err(error).with_context(|| format!("{}, line {}", path.display(), place + 1)),
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn history_is_read_back_without_its_truncated_last_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.jsonl");
        let book = Book::create(&path, Clock::start()).unwrap();
        let process = Some(book.new_process());
        for kind in [Kind::Invoke, Kind::Ok] {
            let (f, value) = ("read".to_owned(), Value::from(7));
            book.add(Entry { process, kind, f, value, peer: Some("peer-1".into()), error: None });
        }
        assert_eq!(book.count(Some("read"), Kind::Ok), 1);
        let mut text = std::fs::read_to_string(&path).unwrap();
        text.push_str("{\"index\":2,\"ti");
        std::fs::write(&path, text).unwrap();
        assert_eq!(read_lines::<Op>(&path).unwrap(), book.ops());
    }
}
