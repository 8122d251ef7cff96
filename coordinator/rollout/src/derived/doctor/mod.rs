//! The checks of `rollcall doctor` that need only the replicated state.
//!
//! [`explain()`](crate::explain()) follows one subject to its causes. These checks cover everything and report only
//! problems. They run on request, so they may scan the whole state.
//!
//! # Deliberately absent
//! Checks of live peers, disks and clocks. The server adds those.

mod access;
mod alerts;
mod assignments;
mod concerns;
mod copies;
mod disruptions;
mod groups;
mod kept;
mod nodes;
mod overdue;
mod peers;
mod placement;
mod problems;
mod receivers;
mod releases;
mod reminder;
mod rollouts;
mod schedules;
mod selection;
mod store;

use std::collections::BTreeSet;

pub use alerts::heartbeat_warning;
pub use copies::{REFUSED_AGENT_RETRY, copy_advice};
pub use problems::LastingErrors;

use rollcall_ident::{Millis, StableSort as _, mask_secrets};

use crate::derived::advice::AdviceList;
use crate::model::concern::{Concern, ConcernKind, ConcernSeverity, Subject};
use crate::model::log::Stamp;
use crate::model::problem::ProblemKey;
use crate::model::problem_subject::ProblemSubject;
use crate::model::state::{Group, Node, Rollout, State};
use crate::rules::concerns::conditions::{MAX_OF_ONE_CHECK, is_held_up_for_good};
use crate::rules::concerns::{Assessment, concerns};
use crate::rules::invariants::check;

/// BOUND: names in one finding.
const MAX_NAMED: usize = 5;

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum Severity {
    /// Something is broken and needs an operator.
    Error,
    /// Something works but needs attention.
    Warning,
    /// Something is worth knowing. It does not change the exit code.
    Note,
}

/// A problem, with advice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The severity.
    pub severity: Severity,
    /// The check's name, in snake_case.
    pub check: &'static str,
    /// What it is about.
    pub subject: ProblemSubject,
    /// The problem.
    pub text: String,
    /// What to do.
    pub advice: AdviceList,
}

/// One check.
type Check = fn(&Context<'_>, &mut Findings);

/// The checks by name, in the order of their findings.
const CHECKS: [(&str, Check); 95] = [
    ("state_unsound", state_unsound),
    ("peers_reverted", copies::peers_reverted),
    ("group_down", concerns::group_down),
    ("group_drained", concerns::group_drained),
    ("stuck_token", rollouts::stuck_token),
    ("stuck_lock", disruptions::stuck_lock),
    ("lock_stalled", disruptions::lock_stalled),
    ("not_recovered", disruptions::not_recovered),
    ("drain_mismatch", concerns::drain_mismatch),
    ("suspect_versions", concerns::suspect_versions),
    ("missed_work", concerns::missed_work),
    ("repair_cycle", disruptions::repair_cycle),
    ("rollout_paused", rollouts::rollout_paused),
    ("rollout_blocked", concerns::rollout_blocked),
    ("stalled", concerns::stalled),
    ("target_quarantined", rollouts::target_quarantined),
    ("release_not_fetched", rollouts::release_not_fetched),
    ("budget_used_by_departed", groups::budget_used_by_departed),
    ("degraded", concerns::degraded),
    ("member_unhealthy", groups::member_unhealthy),
    ("member_warns", groups::member_warns),
    ("every_member_held", groups::every_member_held),
    ("order_does_not_fit", groups::order_does_not_fit),
    ("label_missing", placement::label_missing),
    ("sets_unknown", placement::sets_unknown),
    ("set_of_one", placement::set_of_one),
    ("set_not_limited", placement::set_not_limited),
    ("set_names_alike", placement::set_names_alike),
    ("set_in_one_domain", placement::set_in_one_domain),
    ("window_never_opens", groups::window_never_opens),
    ("endless_freeze", groups::endless_freeze),
    ("word_pending", rollouts::word_pending),
    ("stopped_half_way", rollouts::stopped_half_way),
    ("member_kept", kept::member_kept),
    ("drift", releases::drift),
    ("pack_outdated", releases::pack_outdated),
    ("release_demoted", releases::release_demoted),
    ("awaits_finalize", releases::awaits_finalize),
    ("store_nearly_full", store::store_nearly_full),
    ("group_without_members", groups::group_without_members),
    ("unknown_group", groups::unknown_group),
    ("assignment_not_taken_up", assignments::not_taken_up),
    ("adoption_awaits_approval", assignments::awaits_approval),
    ("needless_group", assignments::needless_group),
    ("upgrade_would_pause", assignments::upgrade_would_pause),
    ("rollback_differences", assignments::rollback_differences),
    ("node_departed", nodes::node_departed),
    ("cloned_node", copies::cloned_node),
    ("node_held", nodes::node_held),
    ("node_out", placement::node_out),
    ("health_overridden", nodes::health_overridden),
    ("agent_versions", nodes::agent_versions),
    ("service_left_behind", nodes::service_left_behind),
    ("service_lost", nodes::service_lost),
    ("service_remark", nodes::service_remark),
    ("stale_units", nodes::stale_units),
    ("other_updater", nodes::other_updater),
    ("schedule_halted", schedules::schedule_halted),
    ("occurrence_missed", schedules::occurrence_missed),
    ("machines_left", schedules::machines_left),
    ("night_needs_person", schedules::night_needs_person),
    ("machines_overdue", overdue::machines_overdue),
    ("updates_held", overdue::updates_held),
    ("machines_out", overdue::machines_out),
    ("schedule_needs_person", schedules::schedule_needs_person),
    ("security_source_missing", schedules::security_source_missing),
    ("support_ended", schedules::support_ended),
    ("schedules_overlap", schedules::schedules_overlap),
    ("nobody_listens", schedules::nobody_listens),
    ("ping_failed", schedules::ping_failed),
    ("unpatched_without_schedule", reminder::unpatched_without_schedule),
    ("hosts_no_peer", peers::hosts_no_peer),
    ("hosts_peer_unconfirmed", peers::hosts_peer_unconfirmed),
    ("peers_share_a_machine", peers::peers_share_a_machine),
    ("peers_are_clones", peers::peers_are_clones),
    ("peer_host_unknown", peers::peer_host_unknown),
    ("receiver_failing", receivers::receiver_failing),
    ("receiver_missed", receivers::receiver_missed),
    ("recipient_refused", receivers::recipient_refused),
    ("alertmanager_missing", alerts::alertmanager_missing),
    ("alerts_unknown", alerts::alerts_unknown),
    ("alerts_hidden", alerts::alerts_hidden),
    ("heartbeat_missing", alerts::heartbeat_missing),
    ("silence_failed", alerts::silence_failed),
    ("second_key", access::second_key),
    ("cluster_open", access::cluster_open),
    ("key_missing", access::key_missing),
    ("user_suspended", access::user_suspended),
    ("ca_expiring", access::ca_expiring),
    ("key_expiring", access::key_expiring),
    ("invitation_expiring", access::invitation_expiring),
    ("ca_key_not_exported", access::ca_key_not_exported),
    ("ca_rotation_unfinished", access::ca_rotation_unfinished),
    ("downloads_open", access::downloads_open),
    ("group_hosts_peer", access::group_hosts_peer),
];

/// How many checks [`diagnose`] makes.
pub const STATE_CHECKS: usize = CHECKS.len();

/// All findings in `state`, most severe first. The caller passes `now` because an idle cluster's state has an old time.
#[must_use]
pub fn diagnose(state: &State, now: Stamp) -> Vec<Finding> {
    let context = Context { state, now, concerns: concerns(state, now.cluster_time).into_iter().collect(), only: None };
    let mut found = Vec::new();
    for (check, examine) in CHECKS {
        let mut findings = Findings { check, only: None, found: Vec::new(), more: 0 };
        examine(&context, &mut findings);
        found.extend(findings.finish());
    }
    found.stable_sort_by_key(|finding| finding.severity);
    found
}

/// The present finding of a problem that the state tells. `None` once that has ended.
pub(crate) fn finding_behind(state: &State, key: &ProblemKey) -> Option<Finding> {
    let (check, examine) = CHECKS.into_iter().find(|(check, _)| *check == key.check)?;
    let concerns = Assessment::new(state, state.clock()).open_of(&key.clone().into()).into_iter().collect();
    let mut findings = Findings { check, only: Some(key.subject.clone()), found: Vec::new(), more: 0 };
    examine(&Context { state, now: state.now, concerns, only: Some(&key.subject) }, &mut findings);
    findings.found.into_iter().min_by_key(|finding| finding.severity)
}

/// The input of a check.
struct Context<'a> {
    state: &'a State,
    now: Stamp,
    concerns: BTreeSet<Concern>,
    /// The subject of the one problem whose words are wanted.
    only: Option<&'a ProblemSubject>,
}

impl<'a> Context<'a> {
    fn asks_about(&self, subject: &ProblemSubject) -> bool {
        self.only.is_none_or(|only| only == subject)
    }

    /// An error if the list of concerns has this one as an error, and otherwise a warning.
    fn severity_of(&self, kind: ConcernKind, subject: Subject) -> Severity {
        let error = Concern { severity: ConcernSeverity::Error, kind, subject };
        if self.concerns.contains(&error) { Severity::Error } else { Severity::Warning }
    }

    fn since(&self, at: Stamp) -> Millis {
        self.now.cluster_time.since(at.cluster_time)
    }

    /// The time since `since`, rounded for display.
    fn lasts(&self, since: Stamp) -> Millis {
        whole_seconds(self.since(since))
    }

    fn groups(&self) -> impl Iterator<Item = (&'a Group, Option<&'a Rollout>)> {
        let state = self.state;
        let only = self.only.and_then(|only| if let ProblemSubject::Group(name) = only { Some(name) } else { None });
        let groups = state.groups.values().filter(move |group| only.is_none_or(|name| *name == group.name));
        groups.map(move |group| (group, state.active_rollout(&group.name)))
    }

    fn active_rollouts(&self) -> impl Iterator<Item = &'a Rollout> {
        self.groups().filter_map(|(_, rollout)| rollout)
    }
}

fn whole_seconds(lasts: Millis) -> Millis {
    if lasts < Millis::from_secs(1) { lasts } else { Millis(lasts.0 - lasts.0 % 1000) }
}

/// What one check finds. The last finding says how many were omitted.
struct Findings {
    check: &'static str,
    /// The one subject whose findings are wanted.
    only: Option<ProblemSubject>,
    found: Vec<Finding>,
    more: usize,
}

impl Findings {
    fn add(
        &mut self,
        severity: Severity,
        subject: impl Into<ProblemSubject>,
        text: String,
        advice: impl Into<AdviceList>,
    ) {
        let subject = subject.into();
        if self.only.as_ref().is_some_and(|only| *only != subject) {
            return;
        }
        if self.found.len() == MAX_OF_ONE_CHECK {
            self.more += 1;
            // The exit code must not depend on the order, so a more severe finding takes the place of another.
            let Some(milder) = self.found.iter().rposition(|finding| finding.severity > severity) else { return };
            self.found.remove(milder);
        }
        self.found.push(Finding { severity, check: self.check, subject, text, advice: advice.into() });
    }

    fn finish(mut self) -> Vec<Finding> {
        if let Some(last) = self.found.last_mut().filter(|_| self.more > 0) {
            last.text.push_str(&format!("; and {} more like this", self.more));
        }
        self.found
    }
}

fn of_group(group: &Group) -> ProblemSubject {
    ProblemSubject::Group(group.name.clone())
}

fn of_node(node: &Node) -> ProblemSubject {
    ProblemSubject::Node(node.name.clone())
}

/// An error if the problem blocks a rollout, and otherwise a warning.
fn error_if_blocking(rollout: Option<&Rollout>) -> Severity {
    if is_held_up_for_good(rollout) { Severity::Error } else { Severity::Warning }
}

/// Lists the first few names, or returns `None` if there are none.
#[must_use]
pub fn few<'a>(names: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let names: Vec<&str> = names.into_iter().collect();
    let (named, more) = names.split_at(names.len().min(MAX_NAMED));
    match (named, more.len()) {
        ([], _) => None,
        (named, 0) => Some(named.join(", ")),
        (named, more) => Some(format!("{} and {more} more", named.join(", "))),
    }
}

fn because(reason: Option<&str>) -> String {
    reason.map_or_else(String::new, |reason| format!(": {}", mask_secrets(reason)))
}

/// An invariant is broken. This is a bug in Rollcall. Severity: error.
fn state_unsound(context: &Context<'_>, found: &mut Findings) {
    for violation in check(context.state) {
        let advice = "this is a defect of Rollcall, and a restart won't fix it: pause the rollouts, keep the folder of one \
                      peer, and report it";
        found.add(Severity::Error, "state".to_owned(), violation.to_string(), advice.to_owned());
    }
}

#[cfg(test)]
mod test;
