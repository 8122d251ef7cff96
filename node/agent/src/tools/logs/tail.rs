//! Builds the text that a failed step carries: the last lines of each log.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use rollcall_ident::StableSort as _;

use super::{Entry, Extent, Source, StartMark, read_sources};
use crate::tools::hooks::TAIL_BYTES;

/// BOUND: the lines of each log.
const LINE_COUNT: u32 = 20;

/// BOUND: a log that can't be read must not delay the report of a failure for long.
const READ_LIMIT: Duration = Duration::from_secs(6);

/// The end of one log.
#[derive(Debug, Default)]
struct Section {
    source: Arc<str>,
    text: String,
    /// `None` if the service has written nothing there.
    written_at: Option<Timestamp>,
    has_problem: bool,
}

/// The last lines of these logs, in at most [`TAIL_BYTES`].
pub(crate) async fn tail_of(sources: Vec<Source>) -> String {
    tail_after(sources, None).await
}

/// The same, without the lines before `start`.
pub(crate) async fn tail_after(sources: Vec<Source>, start: Option<StartMark>) -> String {
    let extent = Extent { line_count: Some(LINE_COUNT), start, ..Extent::default() };
    let mut reading = read_sources(sources, extent);
    let mut sections: Vec<Section> = Vec::new();
    let collecting = async {
        while let Some((source, entry)) = reading.entries.recv().await {
            let mut section =
                sections.pop_if(|last| last.source == source).unwrap_or(Section { source, ..Section::default() });
            section.add(entry);
            sections.push(section);
        }
    };
    // What has arrived by then is still useful.
    let _ = tokio::time::timeout(READ_LIMIT, collecting).await;
    join(sections)
}

impl Section {
    fn add(&mut self, entry: Entry) {
        self.has_problem |= matches!(entry, Entry::Problem(_));
        match entry {
            Entry::Line { text, .. } | Entry::Problem(text) => self.text.extend([&text, "\n"]),
            Entry::WrittenAt(at) => self.written_at = Some(at),
            Entry::Note(_) => {}
        }
        self.text = last_lines(&self.text, TAIL_BYTES).to_owned();
    }
}

/// Messages show only the last line, so the log that was written last comes last.
fn join(mut sections: Vec<Section>) -> String {
    sections.retain(|section| !section.text.is_empty());
    sections.stable_sort_by_key(|section| section.written_at);
    let share = TAIL_BYTES / sections.len().max(1);
    let with_heading = |section: &Section| {
        let needs_heading = sections.len() > 1 || section.has_problem;
        let heading =
            if needs_heading { format!("-- {}\n", last_lines(&section.source, share / 4)) } else { String::new() };
        format!("{heading}{}", last_lines(&section.text, share - heading.len()))
    };
    sections.iter().map(with_heading).collect()
}

/// The last whole lines that fit, or else the end of the last line.
fn last_lines(text: &str, limit_bytes: usize) -> &str {
    if text.len() <= limit_bytes {
        return text;
    }
    let end = &text[text.ceil_char_boundary(text.len() - limit_bytes)..];
    end.split_once('\n').map(|(_, whole)| whole).filter(|whole| !whole.is_empty()).unwrap_or(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn section(source: &str, text: &str, second: i64) -> Section {
        let written_at = Timestamp::from_second(second).ok();
        Section { source: source.into(), text: text.to_owned(), written_at, has_problem: false }
    }

    #[test]
    fn the_log_that_was_written_last_comes_last() {
        let sections = vec![section("run.log", "bad directive\n", 2), section("redis.log", "bye\n", 1)];
        assert_eq!(join(sections), "-- redis.log\nbye\n-- run.log\nbad directive\n");
        assert_eq!(join(vec![section("run.log", "", 2), section("redis.log", "bye\n", 1)]), "bye\n");
    }

    #[test]
    fn a_loud_log_leaves_room_for_the_other() {
        let text = join(vec![section("a", "the cause\n", 1), section("b", &"é noise\n".repeat(1000), 2)]);
        assert!(text.starts_with("-- a\nthe cause\n-- b\né noise\n") && text.len() <= TAIL_BYTES, "{text}");
    }
}
