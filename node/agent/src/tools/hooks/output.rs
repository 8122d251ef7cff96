//! Writes a hook's output to a bounded log and keeps the tail in memory.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

use rollcall_ident::mask_secrets;

use super::StatusLines;
use crate::host::disk::append_private;

/// Size of the output tail that a failure event carries.
pub const TAIL_BYTES: usize = 4 << 10;

/// BOUND: bytes logged per run. Further output is only counted.
const RUN_BYTES: usize = 256 << 10;

/// BOUND: a larger log is rotated before the next run. One old generation is kept.
const LOG_BYTES: u64 = 1 << 20;

/// The last bytes of a stream.
#[derive(Debug, Default)]
struct Tail(Vec<u8>);

impl Tail {
    fn push(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
        // Keep more than is shown, so that a secret at the cut is still recognised. Trim rarely, to amortise the copying.
        if self.0.len() > 4 * TAIL_BYTES {
            self.0.drain(..self.0.len() - 2 * TAIL_BYTES);
        }
    }

    fn text(&self) -> String {
        let from = self.0.len().saturating_sub(TAIL_BYTES);
        String::from_utf8_lossy(&self.0[from..]).into_owned()
    }

    fn masked_text(&self) -> String {
        let mut text = mask_secrets(&String::from_utf8_lossy(&self.0));
        text.split_off(text.ceil_char_boundary(text.len().saturating_sub(TAIL_BYTES)))
    }
}

/// Stdout or stderr.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stream {
    Out,
    Err,
}

/// Collects the output of one run.
#[derive(Debug)]
pub(super) struct Collector {
    log: Option<File>,
    logged: usize,
    skipped: u64,
    both: Tail,
    out: Tail,
    status_lines: StatusLines,
}

/// The output of one run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HookOutput {
    /// The last 4 KiB of both streams, in order of arrival. Secrets are masked.
    pub tail: String,
    /// The last 4 KiB of stdout.
    pub stdout: String,
    /// The `status` lines of all of stdout.
    pub status_lines: StatusLines,
}

impl HookOutput {
    /// The value in the last line `status KEY=VALUE` of standard output, up to 4 KiB of it.
    #[must_use]
    pub fn status(&self, key: &str) -> Option<&str> {
        let value = self.status_lines.get(key)?;
        let end = (0..=value.len().min(TAIL_BYTES)).rfind(|end| value.is_char_boundary(*end))?;
        Some(&value[..end])
    }

    /// The output of a hook that has printed `stdout`.
    #[cfg(test)]
    #[must_use]
    pub fn of(stdout: &str) -> Self {
        let mut collector = Collector::new(None);
        stdout.as_bytes().chunks(TAIL_BYTES).for_each(|chunk| collector.push(Stream::Out, chunk));
        collector.finish()
    }
}

impl Collector {
    /// Opens the log. If that fails, the hook still runs and the tail is still kept.
    pub(super) fn open(log: &Path, headline: &str) -> Self {
        let open = || -> std::io::Result<File> {
            if fs::metadata(log).is_ok_and(|metadata| metadata.len() > LOG_BYTES) {
                fs::rename(log, log.with_extension("log.1"))?;
            }
            let mut file = append_private(log)?;
            writeln!(file, "-- {headline}")?;
            Ok(file)
        };
        let log = open()
            .inspect_err(|error| tracing::warn!(log = %log.display(), %error, "could not open a hook's log"))
            .ok();
        Self::new(log)
    }

    fn new(log: Option<File>) -> Self {
        let status_lines = StatusLines::default();
        Self { log, logged: 0, skipped: 0, both: Tail::default(), out: Tail::default(), status_lines }
    }

    pub(super) fn push(&mut self, stream: Stream, bytes: &[u8]) {
        self.both.push(bytes);
        if stream == Stream::Out {
            self.out.push(bytes);
            self.status_lines.push(bytes);
        }
        let room = (RUN_BYTES - self.logged).min(bytes.len());
        if let Some(file) = &mut self.log {
            // A full disk must not fail the hook.
            let _ = file.write_all(&bytes[..room]);
        }
        self.logged += room;
        self.skipped += (bytes.len() - room) as u64;
    }

    pub(super) fn finish(mut self) -> HookOutput {
        self.status_lines.end_line();
        let output =
            HookOutput { tail: self.both.masked_text(), stdout: self.out.text(), status_lines: self.status_lines };
        if let (Some(file), 1..) = (&mut self.log, self.skipped) {
            let _ = writeln!(file, "\n-- {} bytes left out, up to here:\n{}", self.skipped, output.tail);
        }
        output
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_masked_before_the_tail_is_cut() {
        let end = "sesame@db\n";
        let printed = format!("postgres://app:open-{end}{}", "x".repeat(TAIL_BYTES - end.len()));
        assert!(HookOutput::of(&printed).tail.starts_with("pp:***@db\n"));
    }

    #[test]
    fn output_burst_is_bounded_and_its_tail_is_kept() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("install.log");
        let mut collector = Collector::open(&log, "install");
        for _ in 0..1000 {
            collector.push(Stream::Out, &[b'x'; 8192]);
        }
        collector.push(Stream::Err, b"the end");
        let output = collector.finish();
        assert!(output.tail.ends_with("xxthe end") && output.tail.len() <= TAIL_BYTES);
        assert!(output.stdout.ends_with("xx"));
        assert!(fs::metadata(&log).unwrap().len() < (RUN_BYTES + 3 * TAIL_BYTES) as u64);
    }
}
