//! Groups.

use rollcall_ident::escape_controls;

use crate::display::group_file::{to_config_table, to_members_lines, to_policy_lines, to_window_lines};
use crate::display::output::{Cell, Page, Tone, View, cell, key_values, millis, table, table_with_optional};
use crate::display::table::out::out_text;
use crate::display::table::{FIRST_GROUP, NONE, folded, or_none, short_time, some_of};
use crate::display::view::{At, GroupDetailView, GroupView, List, MemberView, SetsView, SettingsView, short_release};

impl View for List<GroupView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return format!("no groups yet; {FIRST_GROUP}");
        }
        let has_drift = self.items.iter().any(|group| group.drifted().next().is_some());
        let drop_first = [if has_drift { "ROLLOUT" } else { "DRIFT" }, "ROLLOUT", "TARGET", "ON TARGET"];
        let rows = self.items.iter().map(|group| {
            let total = group.members.len();
            let healthy = group.healthy_count();
            let health_tone = if total == 0 {
                Tone::Plain
            } else if healthy == total {
                Tone::Good
            } else {
                Tone::Warning
            };
            [
                cell(&group.name, Tone::Plain),
                cell(short_release(or_none(group.target.as_deref())), Tone::Plain),
                match group.target {
                    None if page.is_brief() => cell(NONE, Tone::Plain),
                    _ => cell(format!("{}/{total}", group.on_target_count()), Tone::Plain),
                },
                cell(format!("{healthy}/{total}"), health_tone),
                drift_cell(group),
                cell(or_none(group.active_rollout_id.as_deref()), Tone::Plain),
                cell(group.waiting_on.as_ref().map(|waiting| waiting.short_text()).unwrap_or_default(), Tone::Plain),
            ]
        });
        table(page, ["GROUP", "TARGET", "ON TARGET", "HEALTHY", "DRIFT", "ROLLOUT", "WAITING ON"], &drop_first, rows)
    }
}

impl View for At<GroupDetailView> {
    fn to_table(&self, page: &Page) -> String {
        let GroupDetailView { group, out_nodes, settings } = &self.item;
        let out: Vec<_> = out_nodes.iter().map(|it| format!("{} {}", it.node_name, out_text(&it.out))).collect();
        let head = key_values(
            page,
            [
                ("group", group.name.clone()),
                ("package", group.package.clone().unwrap_or_default()),
                ("channel", channel_text(group)),
                ("target", or_none(group.target.as_deref()).to_owned()),
                ("pack", settings.as_ref().map(|settings| settings.pack.clone()).unwrap_or_default()),
                ("settings", settings.as_ref().map(settings_lines).unwrap_or_default()),
                ("rollout", or_none(group.active_rollout_id.as_deref()).to_owned()),
                ("waiting on", group.waiting_on.as_ref().map(|waiting| waiting.text()).unwrap_or_default()),
                ("drift", drift_lines(group, page)),
                ("out", some_of(page, &out, "\n")),
                ("skipped", group.left_out_nodes.join(" ")),
                ("a step takes", group.typical_step_ms.map(|ms| format!("about {}", millis(ms))).unwrap_or_default()),
                ("revision", format!("{} (declared at {})", self.revision, group.modified_revision)),
            ],
        );
        let (policy, members) = (to_policy_lines(&group.policy), to_members_lines(group.assignment.as_ref()));
        let windows =
            group.windows.iter().flat_map(|window| [String::new()].into_iter().chain(to_window_lines(window)));
        let config = (!group.config.is_empty()).then(|| to_config_table(&group.config));
        let config =
            config.iter().flat_map(|table| [String::new()].into_iter().chain(table.lines().map(str::to_owned)));
        let declared: Vec<_> = policy.into_iter().chain(members).chain(windows).chain(config).collect();
        format!("{head}\n\n{}\n\n{}", members_table(page, &group.members), declared.join("\n"))
    }
}

fn settings_lines(settings: &SettingsView) -> String {
    let lines = settings.values.iter().map(|(key, value)| match value {
        Some(value) => format!("{key} = {}", escape_controls(value)),
        None => format!("{key} (only for those who may download the release)"),
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn drift_cell(group: &GroupView) -> Cell {
    match group.drifted().count() {
        0 => cell(NONE, Tone::Dim),
        count => cell(format!("{count}/{}", group.members.len()), Tone::Warning),
    }
}

fn drift_lines(group: &GroupView, page: &Page) -> String {
    let line =
        |(nodes, drift): (Vec<String>, &str)| format!("{}: {}", some_of(page, &nodes, ", "), escape_controls(drift));
    folded(group.drifted()).into_iter().map(line).collect::<Vec<_>>().join("\n")
}

fn channel_text(group: &GroupView) -> String {
    match (&group.channel, &group.update_condition) {
        (Some(channel), Some(condition)) => format!("{channel} ({condition})"),
        (Some(channel), None) => channel.clone(),
        (None, _) => "-".to_owned(),
    }
}

fn members_table(page: &Page, members: &[MemberView]) -> String {
    if members.is_empty() {
        return "no members yet: no agent has declared a service of this group".to_owned();
    }
    let rows = members.iter().map(|member| {
        [
            cell(&member.node_name, Tone::Plain),
            cell(&member.presence, Tone::of(&member.presence)),
            cell(&member.health, Tone::of(&member.health)),
            cell(if member.primary { "primary" } else { "" }, Tone::Plain),
            cell(SetsView::short_text(member.sets.as_ref()), Tone::Plain),
            cell(short_release(or_none(member.release.as_deref())), Tone::Plain),
            cell(or_none(member.version.as_deref()), Tone::Plain),
            cell(short_time(member.health_since_at.as_deref()), Tone::Dim),
        ]
    });
    table_with_optional(
        page,
        ["NODE", "PRESENCE", "HEALTH", "ROLE", "SETS", "RELEASE", "VERSION", "HEALTH SINCE (UTC)"],
        &["SETS"],
        &["HEALTH SINCE (UTC)", "VERSION", "SETS", "ROLE"],
        rows,
    )
}
