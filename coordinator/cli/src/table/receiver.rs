//! Receivers of notifications.

use crate::output::{Page, Tone, View, cell, table};
use crate::view::{List, ReceiverView};

/// The number of kinds that there are.
const ALL_KINDS: usize = 6;

impl View for List<ReceiverView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no receivers: `rollcall notify add` adds one".to_owned();
        }
        let listed = |items: &[String], is_all: bool| if is_all { "all".to_owned() } else { items.join(", ") };
        let rows = self.items.iter().map(|receiver| {
            let counts = [
                (receiver.delivered_count, "sent"),
                (receiver.pending_count, "pending"),
                (receiver.missed_count, "missed"),
            ];
            let counts = counts.iter().filter(|(count, what)| *count > 0 || *what == "sent");
            let counts: Vec<String> = counts.map(|(count, what)| format!("{count} {what}")).collect();
            let header = receiver.header_name.as_ref().map(|name| format!(" with {name}")).unwrap_or_default();
            let disabled = if receiver.disabled { "disabled: " } else { "" };
            [
                cell(&receiver.name, Tone::Plain),
                cell(format!("{}{header}", receiver.format), Tone::Plain),
                cell(listed(&receiver.groups, receiver.groups.is_empty()), Tone::Plain),
                cell(listed(&receiver.kinds, receiver.kinds.len() == ALL_KINDS), Tone::Plain),
                match &receiver.problem {
                    Some(problem) => cell(format!("{}; {disabled}{problem}", counts.join(", ")), Tone::Bad),
                    None => cell(counts.join(", "), Tone::Plain),
                },
            ]
        });
        table(page, ["RECEIVER", "FORMAT", "GROUPS", "KINDS", "MESSAGES"], &[], rows)
    }
}
