//! The log on stderr. If that is the systemd journal, each line starts with its priority, which journald removes.

use std::io::{self, IsTerminal as _, Write};

use rollcall_ident::escape_controls;
use tracing::{Level, Metadata};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::MakeExt as _;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::debug_fn;

/// The format of a log line.
#[derive(Debug, Clone, Copy)]
pub enum Format {
    /// Plain text. In the journal it has no time stamp, because journald adds one.
    Text,
    /// One JSON object, with the same keys wherever it goes.
    Json {
        /// Whether the event's fields are at the top level instead of in `fields`.
        flatten: bool,
    },
}

/// Installs the global logger.
///
/// # Errors
/// A logger is already installed.
pub fn init(filter: EnvFilter, format: Format) -> io::Result<()> {
    let stderr = Stderr::detect();
    let builder =
        tracing_subscriber::fmt().with_env_filter(filter).with_ansi(io::stderr().is_terminal()).with_writer(stderr);
    // Fields may hold the output of hooks.
    let escaped = debug_fn(|line, field, value| {
        if field.name() != "message" {
            write!(line, "{field}=")?;
        }
        line.write_str(&escape_controls(&format!("{value:?}")))
    })
    .delimited(" ");
    let outcome = match format {
        Format::Text if stderr.is_journal => builder.fmt_fields(escaped).without_time().try_init(),
        Format::Text => builder.fmt_fields(escaped).try_init(),
        Format::Json { flatten } => builder.json().flatten_event(flatten).try_init(),
    };
    outcome.map_err(io::Error::other)
}

/// Prints the error that ends the program. Needs no logger.
pub fn print_fatal(message: &str) {
    // There is nowhere to report a broken stderr.
    let _ = Stderr::detect().at(Level::ERROR).write_all(format!("{message}\n").as_bytes());
}

#[derive(Clone, Copy)]
struct Stderr {
    is_journal: bool,
}

impl Stderr {
    /// A process with a redirected stderr can inherit `JOURNAL_STREAM`, so the device and inode must match.
    fn detect() -> Self {
        let is_journal = std::env::var("JOURNAL_STREAM").is_ok_and(|stream| {
            rustix::fs::fstat(io::stderr()).is_ok_and(|file| stream == format!("{}:{}", file.st_dev, file.st_ino))
        });
        Self { is_journal }
    }

    fn at(self, level: Level) -> PrefixedLines {
        PrefixedLines(match level {
            _ if !self.is_journal => "",
            Level::ERROR => "<3>",
            Level::WARN => "<4>",
            Level::INFO => "<6>",
            _ => "<7>",
        })
    }
}

impl MakeWriter<'_> for Stderr {
    type Writer = PrefixedLines;

    fn make_writer(&self) -> PrefixedLines {
        self.at(Level::INFO)
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> PrefixedLines {
        self.at(*event.level())
    }
}

/// Writes to stderr. Each call must pass whole lines.
struct PrefixedLines(&'static str);

impl Write for PrefixedLines {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        let mut stderr = io::stderr().lock();
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            stderr.write_all(&[self.0.as_bytes(), line].concat())?;
        }
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
