//! The doctor: looks at the whole state for what keeps the cluster from doing its work, and says what to do.
//!
//! Where [`explain()`](crate::explain()) follows one subject down to its causes, this goes over everything once and names
//! only what somebody should look at. It is asked for by a person, so it may count.
//!
//! # Deliberately absent
//! Peers, disks, clocks: the server knows those, and adds what it finds.

mod groups;
mod nodes;
mod peers;
mod rollouts;

use rollcall_ident::Millis;

use crate::{Group, Node, Rollout, Stamp, State, check};

/// BOUND: findings of one check; nobody reads more, and the last one says how many there are besides.
const MAX_OF_ONE_CHECK: usize = 20;

/// BOUND: names in one finding.
const MAX_NAMED: usize = 5;

/// How bad it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum Severity {
    /// Something doesn't work, and won't by itself.
    Error,
    /// It works, and somebody should know.
    Warning,
}

/// What somebody should look at.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// How bad it is.
    pub severity: Severity,
    /// The check's name, in snake_case.
    pub check: &'static str,
    /// `group redis.default`, `node redis-1`, `rollout r42`, `state`.
    pub subject: String,
    /// What is so.
    pub text: String,
    /// What to do; a command where there is one.
    pub advice: String,
}

/// Looks for one thing.
type Check = fn(&Ward<'_>, &mut Findings);

/// Each check under its name, in the order in which their findings are told.
const CHECKS: [(&str, Check); 25] = [
    ("state_unsound", state_unsound),
    ("stuck_token", rollouts::stuck_token),
    ("rollout_paused", rollouts::rollout_paused),
    ("target_quarantined", rollouts::target_quarantined),
    ("release_not_fetched", rollouts::release_not_fetched),
    ("budget_used_by_departed", groups::budget_used_by_departed),
    ("member_unhealthy", groups::member_unhealthy),
    ("every_member_held", groups::every_member_held),
    ("order_does_not_fit", groups::order_does_not_fit),
    ("window_never_opens", groups::window_never_opens),
    ("endless_freeze", groups::endless_freeze),
    ("word_pending", rollouts::word_pending),
    ("stopped_half_way", rollouts::stopped_half_way),
    ("group_without_members", groups::group_without_members),
    ("unknown_group", groups::unknown_group),
    ("node_departed", nodes::node_departed),
    ("node_held", nodes::node_held),
    ("health_overridden", nodes::health_overridden),
    ("agent_versions", nodes::agent_versions),
    ("health_not_confirmed", nodes::health_not_confirmed),
    ("service_left_behind", nodes::service_left_behind),
    ("service_remark", nodes::service_remark),
    ("hosts_no_peer", peers::hosts_no_peer),
    ("peers_share_a_machine", peers::peers_share_a_machine),
    ("peers_are_clones", peers::peers_are_clones),
];

/// How many checks [`diagnose`] makes.
pub const STATE_CHECKS: usize = CHECKS.len();

/// Everything in `state` that somebody should look at, the worst first. `now` is the present: an idle cluster writes
/// nothing, so the state's own time may be long past.
#[must_use]
pub fn diagnose(state: &State, now: Stamp) -> Vec<Finding> {
    let ward = Ward { state, now };
    let mut found = Vec::new();
    for (check, examine) in CHECKS {
        let mut findings = Findings { check, found: Vec::new(), more: 0 };
        examine(&ward, &mut findings);
        found.extend(findings.summed_up());
    }
    found.sort_by_key(|finding| finding.severity);
    found
}

/// What is examined, and when.
struct Ward<'a> {
    state: &'a State,
    now: Stamp,
}

impl<'a> Ward<'a> {
    fn since(&self, at: Stamp) -> Millis {
        self.now.cluster_time.since(at.cluster_time)
    }

    /// The same for people: nobody reads milliseconds behind seconds.
    fn lasts(&self, since: Stamp) -> Millis {
        whole_seconds(self.since(since))
    }

    fn groups(&self) -> impl Iterator<Item = (&'a Group, Option<&'a Rollout>)> {
        let state = self.state;
        state.groups.values().map(move |group| (group, state.active_rollout(&group.name)))
    }

    fn active_rollouts(&self) -> impl Iterator<Item = &'a Rollout> {
        self.groups().filter_map(|(_, rollout)| rollout)
    }
}

fn whole_seconds(lasts: Millis) -> Millis {
    if lasts < Millis::from_secs(1) { lasts } else { Millis(lasts.0 - lasts.0 % 1000) }
}

/// What one check finds.
struct Findings {
    check: &'static str,
    found: Vec<Finding>,
    more: usize,
}

impl Findings {
    fn tell(&mut self, severity: Severity, subject: String, text: String, advice: String) {
        if self.found.len() == MAX_OF_ONE_CHECK {
            self.more += 1;
        } else {
            self.found.push(Finding { severity, check: self.check, subject, text, advice });
        }
    }

    fn summed_up(mut self) -> Vec<Finding> {
        if let Some(last) = self.found.last_mut().filter(|_| self.more > 0) {
            last.text.push_str(&format!("; and {} more like this", self.more));
        }
        self.found
    }
}

fn of_group(group: &Group) -> String {
    format!("group {}", group.name)
}

fn of_node(node: &Node) -> String {
    format!("node {}", node.name)
}

/// Worse where a rollout waits for it.
fn where_it_hinders(rollout: Option<&Rollout>) -> Severity {
    if rollout.is_some() { Severity::Error } else { Severity::Warning }
}

/// The first of many names; none of none.
fn few<'a>(names: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let names: Vec<&str> = names.into_iter().collect();
    let (named, more) = names.split_at(names.len().min(MAX_NAMED));
    match (named, more.len()) {
        ([], _) => None,
        (named, 0) => Some(named.join(", ")),
        (named, more) => Some(format!("{} and {more} more", named.join(", "))),
    }
}

fn because(reason: Option<&str>) -> String {
    reason.map_or_else(String::new, |reason| format!(": {reason}"))
}

fn state_unsound(ward: &Ward<'_>, found: &mut Findings) {
    for violation in check(ward.state) {
        let advice = "this is a defect of Rollcall, and no restart mends it: pause the rollouts, keep the folder of one \
                      peer, and report it";
        found.tell(Severity::Error, "state".to_owned(), violation.to_string(), advice.to_owned());
    }
}

#[cfg(test)]
mod test;
