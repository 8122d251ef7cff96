//! Nodes that are out, and the redundancy that remains without them.

use rollcall_ident::escape_controls;

use crate::display::output::{Page, Tone, View, cell, table, wrap};
use crate::display::table::{attribution, minute_utc, or_none};
use crate::display::view::{At, NodeView, OutView, RedundancyView, TakenOutView};

impl View for At<TakenOutView> {
    fn to_table(&self, page: &Page) -> String {
        let TakenOutView { node, remaining, .. } = &self.item;
        // The answer to a repeated request shows the node as it is now.
        let state = node.out.as_ref().map_or("is in again".to_owned(), |out| {
            format!("is out {}", terms_text(out.until_at.as_deref(), out.majority_waived))
        });
        let paragraph = |text: String| wrap(&escape_controls(&text), page.width).join("\n");
        let mut blocks = vec![paragraph(format!("node {} {state}, at revision {}", node.name, self.revision))];
        if !remaining.is_empty() {
            blocks.push(redundancy_table(page, remaining));
        }
        let sentences: Vec<_> = consequences(&self.item).into_iter().map(paragraph).collect();
        blocks.extend((!sentences.is_empty()).then(|| sentences.join("\n")));
        blocks.join("\n\n")
    }
}

/// `until 2026-12-07 14:04 UTC, by ann@desk since 2026-11-30 14:04 UTC: new disk`.
pub fn out_text(out: &OutView) -> String {
    let by = attribution(&out.by, out.since_at.as_deref(), out.reason.as_deref());
    escape_controls(&format!("{}, {by}", terms_text(out.until_at.as_deref(), out.majority_waived))).into_owned()
}

pub(super) fn terms_text(until: Option<&str>, is_waived: bool) -> String {
    let waiver = if is_waived { ", with the majority waived" } else { "" };
    format!("until {}{waiver}", until.map_or("it is brought in".to_owned(), minute_utc))
}

fn redundancy_table(page: &Page, remaining: &[RedundancyView]) -> String {
    let rows = remaining.iter().map(|entry| {
        let part = entry.set.as_ref().map_or_else(|| entry.kind.replace('_', " "), |set| format!("set {set}"));
        [
            cell(or_none(entry.group.as_deref()), Tone::Plain),
            cell(entry.members, Tone::Plain),
            cell(entry.up, if entry.up > entry.needed { Tone::Good } else { Tone::Warning }),
            cell(if entry.needed == 0 { "waived".to_owned() } else { entry.needed.to_string() }, Tone::Plain),
            cell(part, Tone::Plain),
        ]
    });
    table(page, ["GROUP", "MEMBERS", "UP", "NEEDED", "OF"], &["MEMBERS"], rows)
}

/// What follows from taking the node out, in sentences.
fn consequences(view: &TakenOutView) -> Vec<String> {
    let TakenOutView { node, remaining, more_sets } = view;
    let Some(out) = &node.out else { return Vec::new() };
    let mut sentences: Vec<_> = remaining.iter().filter_map(|entry| shortage(entry, out.majority_waived)).collect();
    if *more_sets > 0 {
        sentences.push(format!("{more_sets} more sets are not listed. None of them has less to spare."));
    }
    if !out.majority_waived && remaining.iter().any(can_be_waived) {
        sentences
            .push("To let members go down without a majority, repeat the command with --waive-majority.".to_owned());
    }
    if node.disruption_open {
        sentences.push(format!(
            "A step or lock on {0} has not ended, so it still uses the budgets. `rollcall explain {0}` shows its state, \
             and `rollcall token revoke {0} --force` ends it. `rollcall rollout skip` then lets a paused rollout go on.",
            node.name
        ));
    } else {
        sentences.extend(budget_use(node));
    }
    sentences
}

fn can_be_waived(entry: &RedundancyView) -> bool {
    matches!(entry.kind.as_str(), "group" | "set" | "unknown_sets")
        && entry.members > 1
        && entry.needed > 0
        && entry.up <= entry.needed
}

/// Says what happens to a part that has no member to spare.
fn shortage(entry: &RedundancyView, is_waived: bool) -> Option<String> {
    let group = or_none(entry.group.as_deref());
    let part = entry.set.as_ref().map_or_else(|| format!("Group {group}"), |set| format!("Set {set} of {group}"));
    Some(match entry.kind.as_str() {
        _ if entry.needed > 0 && entry.up > entry.needed => return None,
        "voters" => {
            format!("The voters of {group} have none to spare, so the other voters wait. This can't be waived.")
        }
        "unknown_sets" => format!("Its sets in {group} are unknown, so all other members wait while it is down."),
        "peers" => {
            "The peers have none to spare, so the other nodes that host a peer wait. This can't be waived.".to_owned()
        }
        _ if entry.members == 1 => format!("{part} has no other member, so it is down with this node."),
        _ if entry.needed > 0 && is_waived => {
            format!("{part} has no member to spare, so its other members wait: another node is out without a waiver.")
        }
        _ if entry.needed > 0 => format!("{part} has no member to spare, so its other members wait."),
        _ if entry.up == 0 => format!("{part} has no healthy member left."),
        _ if entry.up == 1 => format!("{part} has one healthy member left, and is down during that member's step."),
        _ if entry.up <= entry.members / 2 + 1 => format!("{part} has no majority while another member is down."),
        _ => return None,
    })
}

/// Says in which groups the node still counts.
fn budget_use(node: &NodeView) -> Vec<String> {
    let groups = |discounted| {
        let services = node.services.iter().filter(|service| service.discounted == discounted);
        Some(services.map(|service| service.group.as_str()).collect::<Vec<_>>().join(", ")).filter(|it| !it.is_empty())
    };
    let name = &node.name;
    let discounted = groups(true).map(|groups| {
        format!(
            "{name} does not use the budgets of {groups}. Rollouts skip it. When it returns it gets the releases that it \
             missed, unless catch_up is manual. Repeat a patch that has ended meanwhile."
        )
    });
    let counted = groups(false).map(|groups| match node.presence.as_str() {
        "present" => format!("{name} is available now, so it counts as usual in {groups} until it goes down."),
        _ => format!("{name} is away. It counts as usual in {groups} until its last health report is stale."),
    });
    discounted.into_iter().chain(counted).collect()
}
