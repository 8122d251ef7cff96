//! Checks of replica sets, failure domains and nodes that are out.

use std::collections::BTreeMap;

use super::{Context, Findings, Severity, because, few, of_group, of_node};
use crate::derived::advice::{Action, Advice};
use crate::derived::explain::APPLY_GROUP;
use crate::derived::plan::notes_on_members;
use crate::model::answer::{MaintenanceRejection, Rejection};
use crate::model::placement::{label_of, sets_of};
use crate::model::policy::in_words;
use crate::model::state::{Group, Node, Service, State, member_count};

/// The label that stands for the failure domain in a group that names none.
const USUAL_DOMAIN_LABEL: &str = "zone";

/// A member lacks the label of `failure_domain` or `set_label`, so rollouts are refused. Severity: error.
pub(super) fn label_missing(context: &Context<'_>, found: &mut Findings) {
    for (group, _) in context.groups() {
        let verdict = context.state.has_policy_labels(group);
        if let Err(Rejection::Maintenance(MaintenanceRejection::PolicyLabelMissing { key, label, nodes, .. })) = verdict
        {
            let text = format!("{key} is {label:?}, and {nodes} have no such label; a rollout is refused");
            let advice = "add the label to `labels` in their agents' configuration, and restart the agents".to_owned();
            found.add(Severity::Error, of_group(group), text, advice);
        }
    }
}

/// A member's sets are unknown. Severity: warning.
pub(super) fn sets_unknown(context: &Context<'_>, found: &mut Findings) {
    for group in groups_with_sets(context) {
        // A member reports its sets again when its step ends.
        let problem_of = |node: &Node, service: &Service| {
            let counts = service.release.is_some() && !group.updaters.contains_key(&node.id);
            sets_of(&group.policy, node, service).err().filter(|_| counts).unwrap_or_default()
        };
        for note in notes_on_members(context.state, group, "sets_unknown", problem_of) {
            let text =
                format!("the sets of {} are unknown: {}; such a member goes down only alone", note.nodes, note.text);
            let advice =
                "report `sets` in the status file or the health check, or name a label with set_label".to_owned();
            found.add(Severity::Warning, of_group(group), text, advice);
        }
    }
}

/// A replica set has only one member, so the set is down during each step of that member. Severity: warning; note if every set
/// has one member.
pub(super) fn set_of_one(context: &Context<'_>, found: &mut Findings) {
    for group in groups_with_sets(context) {
        let sets = members_by_set(context.state, group);
        let lone = sets.iter().filter(|(_, nodes)| nodes.len() == 1);
        let lone: Vec<String> = lone.map(|(set, nodes)| format!("{set} ({})", nodes[0].name)).collect();
        let Some(names) = few(lone.iter().map(String::as_str)) else { continue };
        // A group without any replica is probably meant to be so.
        let severity = if lone.len() == sets.len() { Severity::Note } else { Severity::Warning };
        let text = format!("sets with one member are down during each of its steps: {names}");
        found.add(severity, of_group(group), text, "add a replica to each".to_owned());
    }
}

/// The policy allows all members of a replica set to be down together. Severity: warning.
pub(super) fn set_not_limited(context: &Context<'_>, found: &mut Findings) {
    for (group, _) in context.groups() {
        let text = match group.policy.max_unavailable_per_set.0 {
            None if group.policy.set_label.is_empty() => continue,
            None => "it has a set_label but no max_unavailable_per_set, so a whole set may go down".to_owned(),
            Some(limit) => {
                let fits = |size: u32| {
                    size > 1 && size <= limit.of(size).min(group.policy.max_unavailable.of(member_count(group)))
                };
                let sets = members_by_set(context.state, group);
                let whole = sets.iter().filter(|(_, nodes)| u32::try_from(nodes.len()).is_ok_and(fits));
                let Some(names) = few(whole.map(|(set, _)| *set)) else { continue };
                format!("{limit} of a set may be down, so all members of these sets may go down together: {names}")
            }
        };
        let advice = Advice::new(
            "set `max_unavailable_per_set = 1` in the group file, and run",
            Action::Run { line: APPLY_GROUP.to_owned() },
        );
        found.add(Severity::Warning, of_group(group), text, advice);
    }
}

/// The names of two replica sets differ only in case, so they count as different sets. Severity: warning.
pub(super) fn set_names_alike(context: &Context<'_>, found: &mut Findings) {
    for group in groups_with_sets(context) {
        let mut spellings = BTreeMap::<String, Vec<&str>>::new();
        for set in members_by_set(context.state, group).into_keys() {
            spellings.entry(set.to_lowercase()).or_default().push(set);
        }
        if let Some(names) = few(spellings.into_values().filter(|names| names.len() > 1).flatten()) {
            let text = format!("these sets differ only in case, and count as separate sets: {names}");
            found.add(
                Severity::Warning,
                of_group(group),
                text,
                "if they are one set, spell its name in one way".to_owned(),
            );
        }
    }
}

/// All members of a replica set are in one failure domain, or have the same value of the label `zone`. Severity: warning; note
/// without `failure_domain`.
pub(super) fn set_in_one_domain(context: &Context<'_>, found: &mut Findings) {
    for (group, _) in context.groups().filter(|(it, _)| it.policy.limits_sets() || !it.policy.failure_domain.is_empty())
    {
        let (label, severity) = match group.policy.failure_domain.as_str() {
            "" => (USUAL_DOMAIN_LABEL, Severity::Note),
            label => (label, Severity::Warning),
        };
        let in_one_domain = |(set, nodes): (&str, Vec<&Node>)| {
            let domain = label_of(nodes.get(1)?, label)?;
            nodes.iter().all(|node| label_of(node, label) == Some(domain)).then(|| format!("{set} ({label} {domain})"))
        };
        let sets: Vec<String> = members_by_set(context.state, group).into_iter().filter_map(in_one_domain).collect();
        if let Some(names) = few(sets.iter().map(String::as_str)) {
            let text = format!("sets whose members all lie in one {label} are lost with it: {names}");
            found.add(severity, of_group(group), text, format!("move a replica of each to another {label}"));
        }
    }
}

/// A node is out. Severity: note; warning without `--until`.
pub(super) fn node_out(context: &Context<'_>, found: &mut Findings) {
    for (node, out) in context.state.nodes.values().filter_map(|node| Some((node, node.out.as_ref()?))) {
        let (severity, end) = match out.until {
            Some(until) => (Severity::Note, format!("until {}", in_words(until))),
            None => (Severity::Warning, "without an end".to_owned()),
        };
        let waiver = if out.waives_majority { ", with the majority waived" } else { "" };
        let text = format!(
            "{} took it out {} ago, {end}{waiver}{}",
            out.by.0,
            context.lasts(out.at),
            because(out.reason.as_deref())
        );
        let advice = Advice::run(Action::In { node: node.name.clone() }).remark(" when it is repaired");
        found.add(severity, of_node(node), text, advice);
    }
}

fn groups_with_sets<'a>(context: &Context<'a>) -> impl Iterator<Item = &'a Group> {
    context.state.groups.values().filter(|group| group.policy.limits_sets())
}

fn members_by_set<'a>(state: &'a State, group: &'a Group) -> BTreeMap<&'a str, Vec<&'a Node>> {
    let mut sets = BTreeMap::<&str, Vec<&Node>>::new();
    for (id, placed) in group.layout.members() {
        let node = &state.nodes[id];
        placed.sets.iter().flat_map(|it| it.as_slice()).for_each(|set| sets.entry(set).or_default().push(node));
    }
    sets
}
