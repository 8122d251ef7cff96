//! Tokens.

use crate::display::output::{Page, Tone, View, cell, millis, table};
use crate::display::table::{NONE, or_none};
use crate::display::view::{At, List, RevokedView, TokenView};

impl View for List<TokenView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no tokens: no node may be down now".to_owned();
        }
        let rows = self.items.iter().map(|token| {
            let next = match (&token.next_deadline, token.next_deadline_in_ms) {
                (Some(deadline), Some(ms)) => format!("{deadline} in {}", millis(ms)),
                _ => NONE.to_owned(),
            };
            [
                cell(&token.node_name, Tone::Plain),
                cell(&token.group, Tone::Plain),
                cell(or_none(token.rollout_id.as_deref().or(token.lock.as_ref().map(|_| "lock"))), Tone::Plain),
                cell(&token.phase, Tone::of(&token.phase)),
                cell(token.held_ms.map_or_else(|| NONE.to_owned(), millis), Tone::Plain),
                cell(token.fence, Tone::Plain),
                cell(next, Tone::Plain),
            ]
        });
        let tokens = table(
            page,
            ["NODE", "GROUP", "ROLLOUT", "PHASE", "HELD FOR", "FENCE", "NEXT DEADLINE"],
            &["FENCE", "ROLLOUT", "GROUP"],
            rows,
        );
        let locks = self.items.iter().filter_map(|token| Some((&token.node_name, token.lock.as_ref()?)));
        let rows: Vec<_> = locks
            .map(|(node, lock)| [node, &lock.purpose, &lock.waiting_on].map(|text| cell(text, Tone::Plain)))
            .collect();
        if rows.is_empty() {
            return tokens;
        }
        format!("{tokens}\n\n{}", table(page, ["NODE", "LOCK FOR", "WAITS FOR"], &[], rows))
    }
}

impl View for At<RevokedView> {
    fn to_table(&self, _: &Page) -> String {
        let RevokedView { node, rollout_id } = &self.item;
        let mut lines = vec![format!("the token of {node} is revoked at revision {}", self.revision)];
        if let Some(id) = rollout_id {
            lines.push(format!("rollout {id} is paused; check {node}, then run one of:"));
            lines.push(format!("  rollcall rollout retry {id} --node {node}"));
            lines.push(format!("  rollcall rollout skip {id} --node {node}"));
        }
        lines.join("\n")
    }
}
