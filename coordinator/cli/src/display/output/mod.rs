//! Prints views as tables, JSON or YAML.

mod duration;
mod page;
mod table;
mod tone;

use std::io::Write as _;

use serde::Serialize;

use crate::input::args::Format;
use crate::input::config::Config;
use crate::input::failure::Failure;

pub use duration::{duration, millis};
pub use page::{Page, WIDEST, escape_lines, key_values, wrap};
pub use table::{Cell, cell, table, table_with_optional};
pub use tone::Tone;

/// A printable response. Its serde form is the stable JSON and YAML format.
pub trait View: Serialize {
    /// Formats the view for the page's width, without a trailing newline.
    fn to_table(&self, page: &Page) -> String;
}

/// Writes to stdout in the chosen format.
pub struct Output {
    format: Format,
    page: Page,
}

impl Output {
    pub fn new(config: &Config) -> Self {
        Self { format: config.format, page: Page::of_stdout(config) }
    }

    pub fn format(&self) -> Format {
        self.format
    }

    pub fn page(&self) -> &Page {
        &self.page
    }

    /// Prints a command's whole answer.
    pub fn show(&self, view: &impl View) -> Result<(), Failure> {
        self.show_as(view, || view.to_table(&self.page))
    }

    fn show_as(&self, view: &impl Serialize, text: impl FnOnce() -> String) -> Result<(), Failure> {
        let json = || serde_json::to_string_pretty(view).map_err(Failure::failed);
        match self.format {
            Format::Table => self.line(&text()),
            Format::Json => self.verbatim(&json()?),
            Format::Yaml => self.verbatim(to_yaml(&json()?)?.trim_end()),
        }
    }

    /// Prints one item of a stream: one line of JSON, or one YAML document.
    pub fn show_next(&self, view: &impl View) -> Result<(), Failure> {
        let json = || serde_json::to_string(view).map_err(Failure::failed);
        match self.format {
            Format::Table => self.line(&view.to_table(&self.page)),
            Format::Json => self.verbatim(&json()?),
            Format::Yaml => self.verbatim(&format!("---\n{}", to_yaml(&json()?)?.trim_end())),
        }
    }

    /// Prints the result of a write: `line` for tables, `view` for JSON and YAML.
    pub fn show_change(&self, view: &impl Serialize, line: &str) -> Result<(), Failure> {
        self.show_as(view, || self.page.without_revision(line))
    }

    /// Prints text for people. Escapes any control character that a view has let through.
    pub fn line(&self, text: &str) -> Result<(), Failure> {
        self.verbatim(&if self.page.colour { page::escape_coloured_lines(text) } else { escape_lines(text) })
    }

    /// Prints a document whose format does its own escaping.
    pub fn verbatim(&self, text: &str) -> Result<(), Failure> {
        let mut stdout = std::io::stdout().lock();
        writeln!(stdout, "{text}")?;
        stdout.flush()?;
        Ok(())
    }

    /// Prints the parts of a document that has its own line ends.
    pub fn stream(&self, parts: impl IntoIterator<Item = String>) -> Result<(), Failure> {
        let mut stdout = std::io::stdout().lock();
        parts.into_iter().try_for_each(|part| stdout.write_all(part.as_bytes()))?;
        Ok(stdout.flush()?)
    }

    /// Prints a message on stderr.
    pub fn note(&self, text: &str) {
        print_note(text);
    }
}

/// Prints a message on stderr.
pub fn print_note(text: &str) {
    // If stderr is closed, there is nowhere to report that.
    drop(writeln!(std::io::stderr(), "{}", escape_lines(text)));
}

/// Converts the JSON, so both formats have the same content, and no view is compiled for a second serializer.
fn to_yaml(json: &str) -> Result<String, Failure> {
    let value: serde_json::Value = serde_json::from_str(json).map_err(Failure::failed)?;
    serde_saphyr::to_string(&value).map_err(Failure::failed)
}
