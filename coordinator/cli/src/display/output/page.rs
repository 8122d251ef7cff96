//! The width of the output, and text that is wrapped to it.

use rollcall_ident::escape_controls;

use super::Tone;
use crate::input::config::Config;

/// BOUND: the width of output on a wider terminal. Longer lines are hard to follow.
pub const WIDEST: usize = 100;

/// The keys that only `-o wide` and a pipe show.
const INTERNAL_KEYS: [&str; 6] = ["revision", "fence", "log", "session", "boot", "machine"];

/// The space that output must fit into.
#[derive(Debug, Clone, Copy)]
pub struct Page {
    /// `usize::MAX` if there is no limit.
    pub width: usize,
    pub colour: bool,
    /// Only a terminal gets rows that continue on the next line.
    pub is_terminal: bool,
    /// `-o wide`: no long list is shortened.
    pub is_wide: bool,
}

impl Page {
    /// Takes the width from `COLUMNS`, or else from the terminal, up to [`WIDEST`]. Other output, and `-o wide`, has no
    /// limit.
    pub fn of_stdout(config: &Config) -> Self {
        let terminal = console::Term::stdout();
        let is_terminal = terminal.is_term();
        let columns =
            std::env::var("COLUMNS").ok().and_then(|text| text.trim().parse().ok()).filter(|width| *width > 0);
        let width = columns.or_else(|| is_terminal.then(|| usize::from(terminal.size().1)));
        let width = width.map(|width| if is_terminal { WIDEST.min(width) } else { width });
        Self {
            width: width.filter(|_| !config.is_wide).unwrap_or(usize::MAX),
            colour: config.colour,
            is_terminal,
            is_wide: config.is_wide,
        }
    }

    /// Whether to leave out revisions, batches, levels and hashes. A pipe keeps them, because scripts count columns.
    pub fn is_brief(&self) -> bool {
        self.is_terminal && !self.is_wide
    }

    /// The result of a write, which says ` at revision 57` unless the page is brief.
    pub fn without_revision(&self, line: &str) -> String {
        match line.split_once(" at revision ").filter(|_| self.is_brief()) {
            Some((done, rest)) => {
                done.trim_end_matches(',').to_owned() + rest.trim_start_matches(|c: char| c.is_ascii_digit())
            }
            None => line.to_owned(),
        }
    }
}

/// Escapes all control characters except line breaks.
pub fn escape_lines(text: &str) -> String {
    text.split('\n').map(escape_controls).collect::<Vec<_>>().join("\n")
}

/// Like [`escape_lines`], but keeps the colour codes that this program adds.
pub fn escape_coloured_lines(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let mut escaped = escape_lines(parts.next().unwrap_or_default());
    for part in parts {
        let is_colour = part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';').starts_with('m');
        escaped.push_str(if is_colour { "\x1b[" } else { r"\x1b[" });
        escaped.push_str(&escape_lines(part));
    }
    escaped
}

/// Formats keys and values in two columns. Omits empty values.
pub fn key_values<'a>(page: &Page, pairs: impl IntoIterator<Item = (&'a str, String)>) -> String {
    let is_shown =
        |(key, value): &(&str, String)| !(value.is_empty() || (page.is_brief() && INTERNAL_KEYS.contains(key)));
    let pairs: Vec<_> = pairs.into_iter().filter(is_shown).collect();
    let key_width = pairs.iter().map(|(key, _)| key.len()).max().unwrap_or(0);
    let room = page.width.saturating_sub(key_width + 2).max(20);
    let mut lines = Vec::new();
    for (key, value) in pairs {
        for (index, line) in wrap(&value, room).into_iter().enumerate() {
            let key = if index == 0 { key } else { "" };
            lines.push(format!("{}  {line}", Tone::Dim.paint(&format!("{key:key_width$}"))));
        }
    }
    trim_lines(&lines.join("\n"))
}

/// Breaks text at spaces; a word that is too long stays whole, so that it can still be copied.
pub fn wrap(text: &str, room: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for paragraph in text.lines() {
        let (mut line, mut width) = (String::new(), 0);
        for word in paragraph.split(' ') {
            let word_width = console::measure_text_width(word);
            if !line.is_empty() && width + 1 + word_width > room {
                lines.push(std::mem::take(&mut line));
                width = 0;
            } else if !line.is_empty() {
                line.push(' ');
                width += 1;
            }
            line.push_str(word);
            width += word_width;
        }
        lines.push(line);
    }
    lines
}

pub(super) fn trim_lines(text: &str) -> String {
    text.lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}
