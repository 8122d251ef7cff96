//! Receivers of notifications.

use crate::display::output::{Page, Tone, View, cell, table};
use crate::display::view::{List, ReceiverView};

/// A receiver of all kinds of feature level 7 also gets the later ones.
const KINDS_OF_LEVEL_7: [&str; 9] = [
    "needs_approval",
    "paused",
    "blocked",
    "failed",
    "stuck_lock",
    "finished",
    "group_down",
    "agent_dead",
    "quorum_lost",
];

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
            let has_all_kinds = KINDS_OF_LEVEL_7.iter().all(|kind| receiver.kinds.iter().any(|own| own == kind));
            let disabled = if receiver.disabled { "disabled: " } else { "" };
            let refused = receiver.refused_recipients.iter();
            let refused = refused.map(|refused| format!("it refuses {}: {}", refused.address, refused.problem));
            let problem = receiver.problem.clone().or_else(|| refused.reduce(|all, next| format!("{all}; {next}")));
            [
                cell(&receiver.name, Tone::Plain),
                cell(format!("{}{header}", receiver.format), Tone::Plain),
                cell(listed(&receiver.groups, receiver.groups.is_empty()), Tone::Plain),
                cell(listed(&receiver.kinds, has_all_kinds), Tone::Plain),
                match problem {
                    Some(problem) => cell(format!("{}; {disabled}{problem}", counts.join(", ")), Tone::Bad),
                    None => cell(counts.join(", "), Tone::Plain),
                },
            ]
        });
        table(page, ["RECEIVER", "FORMAT", "GROUPS", "KINDS", "MESSAGES"], &[], rows)
    }
}
