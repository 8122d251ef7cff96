//! One rollout: why it waits, what has failed, its members, its steps, and who did what.

use maud::{Markup, html};
use rollcall_proto::v1::Phase;
use rollcall_proto::{ShortName as _, v1};

use super::{Drawn, Input};
use crate::parts::chain::explanation;
use crate::parts::timeline::{failure, phase_badge, timeline};
use crate::parts::words::{
    badge, brief, moment, node_link, plain, purpose, rollout_link, spaced, status, status_in, tone_of, version,
};
use crate::parts::{bar, filters};
use crate::route::{Route, ViewName};

const STANDINGS: [&str; 9] = ["healthy", "updating", "queued", "outdated", "new", "held", "out", "unhealthy", "failed"];

pub(super) fn draw(input: &Input<'_>, content: &v1::RolloutView) -> Drawn {
    let group = content.group.clone().unwrap_or_default();
    let title = match &group.rollout {
        Some(rollout) => format!("{} {}: {}", group.name, rollout.rollout_id, spaced(&status_in(&group, rollout))),
        None => group.name.clone(),
    };
    let parts = vec![
        ("head", head(input, &group, content)),
        ("failures", failures(&content.failures)),
        ("packages", packages(group.rollout.as_ref().map_or(&[], |rollout| &rollout.notes))),
        ("members", members(input, &group, content)),
        ("steps", steps(input, &group, &content.timeline)),
        ("people", people(&group, content)),
    ];
    Drawn { headline: title.clone(), title, parts }
}

fn head(input: &Input<'_>, group: &v1::GroupSummary, content: &v1::RolloutView) -> Markup {
    let newer = content
        .rollouts
        .first()
        .filter(|latest| group.rollout.as_ref().is_some_and(|it| it.rollout_id != latest.rollout_id));
    html! {
        h1 { (group.name) @if let Some(rollout) = &group.rollout { " " (badge(&status_in(group, rollout))) } }
        @if let Some(rollout) = &group.rollout {
            p.soft.subtitle {
                (rollout.rollout_id) ": " (spaced(&rollout.kind)) " · " code { (rollout.target) }
                @if rollout.source.starts_with("channel") { " · from " (rollout.source) }
                @if rollout.one_way { " · " strong { "no way back" } }
            }
        }
        @if let Some(latest) = newer {
            p.note.warn { "The group's latest rollout is " (rollout_link(&latest.rollout_id)) ". The members are shown as they are now." }
        }
        div.card #why.needs[!group.needs.is_empty()].warn[!group.needs.is_empty()] {
            (explanation(&group.chain, input.view.now))
            (input.actions(&group.actions))
        }
        div.card #standings { (bar::standings(group)) (bar::facts(group)) }
    }
}

fn failures(steps: &[v1::Step]) -> Markup {
    html! { @if !steps.is_empty() { h2 { "Failures" } @for step in steps { (failure(step)) } } }
}

/// What the members' package plans change and restart.
fn packages(notes: &[v1::PlanNote]) -> Markup {
    let what = |kind: &str| match kind {
        "packages" => "installs".to_owned(),
        "restarted_units" => "also restarts".to_owned(),
        "affected_groups" => "also drains".to_owned(),
        "moved_groups" => "also moves".to_owned(),
        "stale_units" => "leaves on old files".to_owned(),
        other => spaced(other),
    };
    html! {
        @if !notes.is_empty() {
            h2 { "System packages" }
            table {
                thead { tr { th { "Members" } th { "Effect" } th { "What" } } }
                tbody {
                    @for note in notes {
                        tr {
                            td {
                                @for node in &note.nodes { (node_link(node)) " " }
                                @if note.more_nodes > 0 { "and " (note.more_nodes) " more" }
                            }
                            td { (what(&note.kind)) }
                            td.main { (plain(&note.text)) }
                        }
                    }
                }
            }
        }
    }
}

fn members(input: &Input<'_>, group: &v1::GroupSummary, content: &v1::RolloutView) -> Markup {
    let route = input.route;
    let standings: Vec<(&str, &str)> = [("", "any")].into_iter().chain(STANDINGS.map(|it| (it, it))).collect();
    let fields = html! {
        @if route.id.is_empty() { input type="hidden" name="group" value=(route.group); } @else { input type="hidden" name="id" value=(route.id); }
        (filters::text("Name", "name", &route.name))
        (filters::choice("Standing", "standing", &route.standing, &standings))
        (filters::choice("Arrange by", "by", &content.by, &[("set", "shard"), ("domain", "zone"), ("name", "name")]))
    };
    let unit = if content.by == "set" { "shard" } else { "zone" };
    html! {
        h2 { "Members" }
        @if group.member_count > 0 { (filters::form(ViewName::Rollout, "Members", &fields)) }
        @if content.members.is_empty() {
            p.empty { @if group.member_count > 0 { "No member matches." } @else { "No node has joined this group." } }
        }
        div.units {
            @for rows in content.members.chunk_by(|one, other| one.unit == other.unit) {
                div.unit.large[rows.len() > 4 || content.by == "name"] {
                    @if content.by != "name" {
                        h3 { @if rows[0].unit.is_empty() { "No " (unit) } @else { span.soft { (unit) " " } (brief(&rows[0].unit)) } }
                    }
                    ul.members { @for row in rows { (tile(row)) } }
                }
            }
        }
        (filters::pager(content.range, route))
    }
}

fn tile(row: &v1::MemberRow) -> Markup {
    let Some(member) = &row.member else { return html! {} };
    let facts = member.facts.as_ref();
    let reported = facts.map(|facts| facts.version.as_str()).filter(|version| !version.is_empty());
    let drift = facts.map(|facts| facts.drift.as_str()).filter(|drift| !drift.is_empty());
    let is_well = matches!(member.health(), v1::Health::Healthy | v1::Health::Unprovisioned);
    let shows_phase = row.standing == "updating" && row.phase() != Phase::Unspecified;
    let is_said = shows_phase || row.phase().short_name() == row.standing;
    html! {
        li.member.(tone_of(&row.standing).0) id={ "member-" (member.node_id) } {
            div {
                (node_link(&member.node_name))
                @if shows_phase { (phase_badge(row.phase())) } @else { (badge(&row.standing)) }
            }
            p.soft {
                @if member.primary { strong { "primary" } " · " }
                @if !member.release.is_empty() { (brief(reported.unwrap_or(version(&member.release)))) " · " }
                (if member.presence == "present" { member.health().short_name() } else { member.presence.clone() })
                @if !is_said && row.phase() != Phase::Unspecified { " · step " (row.phase().short_name()) }
            }
            @if !is_well && !member.health_detail.is_empty() { p { (brief(&member.health_detail)) } }
            @else if let Some(drift) = drift { p { "drift: " (brief(drift)) } }
        }
    }
}

fn steps(input: &Input<'_>, group: &v1::GroupSummary, steps: &[v1::Step]) -> Markup {
    html! {
        @if group.rollout.is_some() {
            h2 { "Steps" }
            @if steps.is_empty() { p.empty { "No step has begun." } } @else {
                div.card {
                    (timeline(steps, input.view.now))
                    @if steps.len() < group.steps_done as usize { p.soft { "These are the latest " (steps.len()) " steps." } }
                }
            }
        }
    }
}

fn people(group: &v1::GroupSummary, content: &v1::RolloutView) -> Markup {
    let Some(rollout) = &group.rollout else { return html! {} };
    let events = Route { rollout: rollout.rollout_id.clone(), ..Route::to(ViewName::History) };
    html! {
        h2 { "Who did what" }
        table {
            thead { tr { th { "Time" } th { "Who" } th { "What" } th { "Reason" } } }
            tbody {
                @for decision in &content.decisions {
                    tr {
                        td.soft { (moment(decision.at)) }
                        td { strong { (plain(&decision.by)) } }
                        td { (decision.verb) @if !decision.node.is_empty() { " " (node_link(&decision.node)) } }
                        td.main { (plain(&decision.reason)) }
                    }
                }
            }
        }
        p { a href=(events.href()) { "All events of " (rollout.rollout_id) } }
        @if content.rollouts.len() > 1 {
            h2 { "Rollouts of this group" }
            table {
                thead { tr { th { "Started" } th { "Rollout" } th { "Status" } th { "By" } } }
                tbody {
                    @for it in &content.rollouts {
                        tr {
                            td.soft { (moment(it.started_at)) }
                            td.main { (rollout_link(&it.rollout_id)) " " (purpose(it)) }
                            td { (badge(&status(it))) }
                            td { (plain(&it.started_by)) }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plans_are_shown_with_their_members_and_escaped() {
        assert_eq!(packages(&[]).into_string(), "");
        let note = v1::PlanNote {
            kind: "restarted_units".to_owned(),
            nodes: vec!["node-1".to_owned()],
            more_nodes: 9_999,
            text: "<b>.service".to_owned(),
        };
        let shown = packages(&[note]).into_string();
        for part in ["node-1", "and 9999 more", "also restarts", "&lt;b&gt;.service"] {
            assert!(shown.contains(part), "{shown}");
        }
    }
}
