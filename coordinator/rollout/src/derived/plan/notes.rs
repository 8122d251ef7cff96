//! What an operator should know about the members before a rollout, although it blocks nothing.

use rollcall_ident::ReleaseIdent;

use super::outages::{Stop, loss_of_clients, losses_by_needed_units};
use crate::derived::downgrades::{downgraded_by, forbidden_hops_of, kept_by};
use crate::derived::remarks::by_remark;
use crate::model::answer::NameList;
use crate::model::placement::sets_of;
use crate::model::state::{Group, Node, Rollout, Service, SkipCause, State};

/// One remark, and the members that it is true of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanNote {
    /// `outage`, `downgrade`, `kept`, `drift`, `dependents`, `no_way_back`, `not_checked`, `sets_unknown`, `out` or `offline`. From package
    /// plans: `moved_groups`, `affected_groups`, `restarted_units`, `packages` or `stale_units`. From a rollout's releases:
    /// `version`, `settings` or `config`. From a task also `command`, `reboot` or `restarted_groups`. From the policy:
    /// `alerts_hidden`. From the members' hooks: `services`. From the target's manifest: `readable`.
    pub kind: &'static str,
    /// The members. Empty if a remark on the policy or on a rollout's releases holds for every step.
    pub nodes: NameList,
    /// The remark.
    pub text: String,
}

impl PlanNote {
    /// A note on what a rollout changes, as a sentence about the rollout.
    pub(crate) fn sentence(&self) -> String {
        let verb = match self.kind {
            "version" => "changes the version:",
            "settings" => "changes the settings:",
            "config" => "changes `[config]`:",
            "moved_groups" => "also moves",
            "affected_groups" => "also affects",
            "restarted_units" => "also restarts",
            "removed_packages" => "removes",
            "patch_warnings" => "warns that",
            "dead_sources" => "lacks the updates of",
            "command" => "runs",
            "reboot" => "reboots for",
            "restarted_groups" => "restarts",
            "reloaded_groups" => "reloads",
            "stale_units" => "leaves on old files",
            _ => "installs",
        };
        let place = if self.nodes.named().is_empty() { String::new() } else { format!("on {} ", self.nodes) };
        format!("{place}it {verb} {}", self.text)
    }
}

/// All notes on the members of `group`.
pub(super) fn notes(state: &State, group: &Group) -> Vec<PlanNote> {
    let is_unknown = |service: &Service| service.release.as_ref().is_some_and(|it| *it.package() != group.package);
    let no_way_back = |service: &Service| {
        let text = "it runs no release of this package, so a rollback may be refused; `rollcall adopt`, or `adopt` in the agent's config, names one";
        if is_unknown(service) { text.to_owned() } else { String::new() }
    };
    let sets_unknown = |node: &Node, service: &Service| {
        let counts = group.policy.limits_sets() && service.release.is_some();
        let problem = counts.then(|| sets_of(&group.policy, node, service).err()).flatten();
        problem.map(|problem| format!("it goes alone, because its sets are unknown: {problem}")).unwrap_or_default()
    };
    let of_needing_groups = |node: &Node, service: &Service| {
        let restarted = Vec::from_iter((!service.facts.switches_in_place).then(|| group.name.clone()));
        losses_by_needed_units(state, node, &[], &restarted).join("; ")
    };
    let out = |node: &Node, _: &Service| {
        let later = if group.policy.catch_up { "and is caught up later" } else { "and needs another rollout later" };
        let text = || format!("it is out, so it is skipped unless it returns in time, {later}");
        if state.is_set_aside(group, node) { text() } else { String::new() }
    };
    [
        of_kind(state, group, "outage", |service| loss_of_clients(group, service, Stop::IfNeeded).unwrap_or_default()),
        on_members(state, group, "outage", of_needing_groups),
        on_members(state, group, "sets_unknown", sets_unknown),
        on_members(state, group, "out", out),
        of_kind(state, group, "drift", |service| service.facts.drift.clone()),
        of_kind(state, group, "dependents", dependents),
        of_kind(state, group, "no_way_back", no_way_back),
    ]
    .concat()
}

/// The members that a new rollout downgrades, and those that it keeps.
pub(super) fn on_downgrades(state: &State, rollout: &Rollout) -> Vec<PlanNote> {
    let kinds = [
        ("downgrade", downgraded_by(state, rollout)),
        ("forbidden_hop", forbidden_hops_of(state, rollout)),
        ("kept", kept_by(state, rollout)),
    ]
    .into_iter();
    kinds
        .flat_map(|(kind, remarks)| remarks.into_iter().map(move |(nodes, text)| PlanNote { kind, nodes, text }))
        .collect()
}

/// The members that a simulated rollout has skipped under `offline_policy = "skip"`.
pub(super) fn on_departed(state: &State, group: &Group, simulated: &Rollout) -> Vec<PlanNote> {
    on_members(state, group, "offline", |node, _| {
        let is_skipped = simulated.steps.get(&node.id).is_some_and(|step| step.skipped == Some(SkipCause::Offline));
        if is_skipped { "it has departed, so it is skipped unless it returns in time" } else { "" }.to_owned()
    })
}

/// What the members check only after a rollout to `target` is approved.
pub(super) fn not_checked(state: &State, group: &Group, target: &ReleaseIdent) -> Vec<PlanNote> {
    of_kind(state, group, "not_checked", |service| {
        let is_fetched = service.prefetch.as_ref().is_some_and(|it| it.release == *target);
        let hook = "the release's `preflight` hook, which runs after the approval";
        match (service.release.as_ref() == Some(target), is_fetched) {
            (true, _) => String::new(),
            (false, true) => hook.to_owned(),
            (false, false) => format!("the release's files, and {hook}"),
        }
    })
}

fn dependents(service: &Service) -> String {
    let groups: Vec<&str> = service.facts.dependent_groups.iter().map(|group| group.as_str()).collect();
    let budgets = if groups.is_empty() { String::new() } else { format!(", in the budget of {}", groups.join(", ")) };
    service.facts.dependents.join(", ") + &budgets
}

/// [`on_members`] for a remark on the service alone.
pub(crate) fn of_kind(
    state: &State,
    group: &Group,
    kind: &'static str,
    text_of: impl Fn(&Service) -> String,
) -> Vec<PlanNote> {
    on_members(state, group, kind, |_, service| text_of(service))
}

/// Groups the members by the remark that `text_of` makes. An empty one makes no note.
pub(crate) fn on_members(
    state: &State,
    group: &Group,
    kind: &'static str,
    text_of: impl Fn(&Node, &Service) -> String,
) -> Vec<PlanNote> {
    let remarks = state.members(group).map(|(node, service)| (text_of(node, service), &node.name));
    let notes = by_remark(remarks.filter(|(text, _)| !text.is_empty())).into_iter();
    notes.map(|(nodes, text)| PlanNote { kind, nodes, text }).collect()
}
