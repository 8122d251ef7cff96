//! The audit trail and its verification.

use rollcall_ident::escape_controls;

use crate::display::output::{Page, Tone, View, cell, table, wrap};
use crate::display::table::{NONE, or_none, short_time};
use crate::display::view::{AuditRecordView, CopyView, List, VerificationView};

/// Hash digits shown in tables.
const SHORT_HASH: usize = 8;

impl View for List<AuditRecordView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return format!("no changes; the log is at revision {}", self.revision);
        }
        self.items.iter().map(|record| record_lines(record, page)).collect::<Vec<_>>().join("\n")
    }
}

fn actor(record: &AuditRecordView) -> String {
    let proof = record.proof.as_ref().map(|proof| format!(" ({proof})")).unwrap_or_default();
    format!("{}{proof}", or_none(record.actor.as_deref()))
}

/// Formats the actor and hash on one line, with the events and the reason below.
fn record_lines(record: &AuditRecordView, page: &Page) -> String {
    let (time, actor) = (short_time(record.at.as_deref()), actor(record));
    let head = if page.is_brief() {
        format!("{time}  {actor}")
    } else {
        format!("{:>6}  {time}  {}  {actor}", record.revision, short_hash(record.hash.as_deref()))
    };
    let indent = " ".repeat(8);
    let room = page.width.saturating_sub(indent.len()).max(20);
    let reason = record.reason.iter().map(|reason| format!("because: {reason}"));
    let texts = record.events.iter().map(|event| event.message.clone()).chain(reason);
    let below = texts.flat_map(|text| wrap(&escape_controls(&text), room)).map(|line| format!("\n{indent}{line}"));
    format!("{}{}", Tone::Dim.paint(&head), below.collect::<String>())
}

impl View for VerificationView {
    fn to_table(&self, page: &Page) -> String {
        let rows = self.copies.iter().map(|copy| {
            let (found, tone) = if copy.verified { ("verified", Tone::Good) } else { ("broken", Tone::Bad) };
            [
                cell(&copy.peer_id, Tone::Plain),
                cell(&copy.endpoint, Tone::Plain),
                cell(found, tone),
                cell(copy.anchor_revision.map_or(NONE.to_owned(), |anchor| anchor.to_string()), Tone::Plain),
                cell(copy.record_count, Tone::Plain),
                cell(copy.head_revision, Tone::Plain),
                cell(short_hash(Some(&copy.head_hash)), Tone::Plain),
            ]
        });
        let mut text = table(
            page,
            ["PEER", "ENDPOINT", "COPY", "AFTER", "RECORDS", "UP TO", "HASH"],
            &["AFTER", "RECORDS", "ENDPOINT", "HASH"],
            rows,
        );
        for copy in &self.copies {
            text.push('\n');
            wrap(&conclusion(copy), page.width).iter().for_each(|line| {
                text.push('\n');
                text.push_str(line);
            });
        }
        text
    }
}

fn conclusion(copy: &CopyView) -> String {
    match &copy.problem {
        Some(problem) => Tone::Bad.paint(&format!(
            "peer {}: revision {} is the first that isn't right: {}",
            copy.peer_id, problem.revision, problem.detail
        )),
        None => format!(
            "peer {}: nothing was changed after revision {}; to check against this later, use --expect {}:{}",
            copy.peer_id,
            copy.anchor_revision.unwrap_or(copy.head_revision),
            copy.head_revision,
            copy.head_hash
        ),
    }
}

fn short_hash(hash: Option<&str>) -> &str {
    hash.map_or(NONE, |hash| hash.get(..SHORT_HASH).unwrap_or(hash))
}
