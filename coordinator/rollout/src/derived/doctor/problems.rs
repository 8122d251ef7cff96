//! Decides which errors of `doctor` become concerns: those that last, unless another concern covers them. The reminder,
//! degraded groups, demoted releases and hooks without a guard for data take the same way.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{ClusterTime, GroupName, Millis};

use super::releases::lacks_guard_for_data;
use super::{Finding, Severity, of_group};
use crate::derived::explain::Degradation;
use crate::model::concern::Subject;
use crate::model::problem::{
    DEGRADED_CHECK, DEMOTED_CHECK, MAX_PROBLEMS, OUTDATED_PACK_CHECK, Problem, ProblemChanges, ProblemKey,
    REMINDER_CHECK, WITHHELD_CHECKS,
};
use crate::model::state::{Group, State};
use crate::rules::concerns::{concerns, groups_with_errors};

/// A shorter error is no concern, such as that of a peer that restarts.
const SHORTEST_PROBLEM: Millis = Millis::from_secs(20);

/// A group that is degraded again within this time is flapping, and has not recovered.
const SHORTEST_RECOVERY: Millis = Millis::from_secs(60);

/// BOUND: a decision starts only while there are fewer problems than this, which leaves room for errors.
const MAX_PROBLEMS_FOR_DECISION: usize = MAX_PROBLEMS / 2;

/// BOUND: the characters of a problem's text, and of its advice.
const MAX_TEXT: usize = 600;

/// The checks whose errors are concerns of their own kinds.
pub const CHECKS_OF_CONCERNS: [&str; 11] = [
    "group_down",
    "group_drained",
    "drain_mismatch",
    "missed_work",
    "rollout_paused",
    "rollout_blocked",
    "stalled",
    "stuck_lock",
    "node_departed",
    "word_pending",
    "adoption_awaits_approval",
];

/// The checks that describe why a group or its work is in trouble. A concern of that group covers them.
const CHECKS_OF_CAUSES: [&str; 9] = [
    "stuck_token",
    "lock_stalled",
    "not_recovered",
    "target_quarantined",
    "release_not_fetched",
    "budget_used_by_departed",
    "member_unhealthy",
    "every_member_held",
    "alerts_unknown",
];

/// Follows the findings of one leader from one run of `doctor` to the next.
#[derive(Debug, Clone, Default)]
pub struct LastingErrors {
    /// The findings that nothing covers, and when each was first found.
    found_at: BTreeMap<ProblemKey, ClusterTime>,
    /// The groups that are degraded, or were within `SHORTEST_RECOVERY`.
    losses: BTreeMap<ProblemKey, RecentLoss>,
}

#[derive(Debug, Clone, Default)]
struct RecentLoss {
    recovered_at: Option<ClusterTime>,
    is_flapping: bool,
}

impl LastingErrors {
    /// The problems that have started or ended, by the findings of a run at `now`.
    pub fn follow(&mut self, state: &State, now: ClusterTime, findings: &[Finding]) -> ProblemChanges {
        let degradations = degradations(state);
        self.follow_losses(now, &degradations);
        // Without a leader nothing is logged, and `status` says that itself.
        let is_own = |check: &str| CHECKS_OF_CONCERNS.contains(&check) || check == "no_leader";
        let counts = |finding: &Finding| {
            finding.severity == Severity::Error
                || [REMINDER_CHECK, DEMOTED_CHECK].contains(&finding.check)
                || WITHHELD_CHECKS.contains(&finding.check)
                || names_missing_guard(state, finding)
        };
        let errors: Vec<&Finding> =
            findings.iter().filter(|finding| counts(finding) && !is_own(finding.check)).collect();
        let is_silent = |subject: &str| errors.iter().any(|it| it.check == "peer_unreachable" && it.subject == subject);
        let is_away = |subject: &str| {
            let node = subject.strip_prefix("node ").and_then(|name| state.node_named(&name.parse().ok()?));
            node.is_some_and(|node| node.session().is_none() && node.out.is_none())
        };
        // Nobody knows whether the disk of a silent peer is still full, or the service of a silent node still unhealthy.
        let has_ended = |key: &&ProblemKey| match key.degraded_group() {
            Some(_) if self.losses.get(*key).is_some_and(|loss| loss.is_flapping) => false,
            Some(name) => state.groups.get(&name).is_none_or(|group| Degradation::has_ended(state, group)),
            None => errors.iter().all(|it| key_of(it) != **key) && !is_silent(&key.subject) && !is_away(&key.subject),
        };
        let ended: Vec<ProblemKey> = state.problems.keys().filter(has_ended).cloned().collect();

        let troubled = if errors.is_empty() { BTreeSet::new() } else { troubled_groups(state, now) };
        let degraded = unreported(state, now, degradations);
        let uncovered = errors.iter().copied().filter(|it| !is_covered(state, it, &errors, &troubled)).chain(&degraded);
        let uncovered: BTreeMap<ProblemKey, &Finding> = uncovered.map(|it| (key_of(it), it)).collect();
        let may_return = |key: &ProblemKey| self.losses.get(key).is_some_and(|loss| loss.recovered_at.is_some());
        self.found_at.retain(|key, _| uncovered.contains_key(key) || may_return(key));
        let mut started = Vec::new();
        for (key, finding) in &uncovered {
            let limit = if key.is_decision() { MAX_PROBLEMS_FOR_DECISION } else { MAX_PROBLEMS };
            let has_room = state.problems.len() + started.len() < limit + ended.len();
            let found_at = *self.found_at.entry(key.clone()).or_insert(now);
            if has_room && now.since(found_at) >= patience_for(state, key) && !state.problems.contains_key(key) {
                started.push(problem_of(state, finding, &errors));
            }
        }
        ProblemChanges { started, ended }
    }

    fn follow_losses(&mut self, now: ClusterTime, degradations: &Degradations<'_>) {
        self.losses.retain(|key, loss| {
            degradations.contains_key(key) || now.since(*loss.recovered_at.get_or_insert(now)) < SHORTEST_RECOVERY
        });
        for key in degradations.keys() {
            let loss = self.losses.entry(key.clone()).or_default();
            loss.is_flapping |= loss.recovered_at.take().is_some();
        }
    }
}

/// A schedule swaps no hooks, so only a person brings a new guard to a group.
fn names_missing_guard(state: &State, finding: &Finding) -> bool {
    let lacks_guard = |name: &GroupName| state.groups.get(name).is_some_and(|group| lacks_guard_for_data(state, group));
    finding.check == OUTDATED_PACK_CHECK && groups_of(state, finding).iter().any(lacks_guard)
}

/// How long a finding lasts before it is a problem.
fn patience_for(state: &State, key: &ProblemKey) -> Millis {
    let group = key.degraded_group().and_then(|name| state.groups.get(&name));
    group.map_or(SHORTEST_PROBLEM, |group| group.policy.progress_deadline.max(SHORTEST_PROBLEM))
}

type Degradations<'a> = BTreeMap<ProblemKey, (&'a Group, Degradation)>;

fn degradations(state: &State) -> Degradations<'_> {
    let degraded = state.groups.values().filter_map(|group| Some((group, Degradation::of(state, group)?)));
    degraded.map(|(group, degradation)| (ProblemKey::of_degraded(&group.name), (group, degradation))).collect()
}

/// Those whose group has neither that problem nor an error. `doctor` names one only once it has lasted.
fn unreported(state: &State, now: ClusterTime, mut degradations: Degradations<'_>) -> Vec<Finding> {
    let with_errors = LazyCell::new(|| groups_with_errors(state, &concerns(state, now)));
    degradations.retain(|key, (group, _)| !state.problems.contains_key(key) && !with_errors.contains(&group.name));
    let findings = degradations.into_values().map(|(group, Degradation { text, advice })| Finding {
        severity: Severity::Warning,
        check: DEGRADED_CHECK,
        subject: of_group(group),
        text,
        advice,
    });
    findings.collect()
}

fn key_of(finding: &Finding) -> ProblemKey {
    ProblemKey { check: finding.check.to_owned(), subject: finding.subject.clone() }
}

/// The groups with an error that is no problem.
fn troubled_groups(state: &State, now: ClusterTime) -> BTreeSet<GroupName> {
    let listed = concerns(state, now);
    groups_with_errors(state, listed.iter().filter(|concern| !matches!(concern.subject, Subject::Problem(_))))
}

fn is_covered(state: &State, finding: &Finding, errors: &[&Finding], troubled: &BTreeSet<GroupName>) -> bool {
    match finding.check {
        // A turn that takes too long has a concern of its own.
        "peer_unreachable" => {
            state.peers.keys().any(|id| finding.subject == format!("peer {id}") && state.is_peer_in_turn(*id))
        }
        "quorum" => errors.iter().any(|other| other.check == "peer_unreachable"),
        check => CHECKS_OF_CAUSES.contains(&check) && groups_of(state, finding).iter().any(|it| troubled.contains(it)),
    }
}

fn groups_of(state: &State, finding: &Finding) -> Vec<GroupName> {
    let subject = match finding.subject.split_once(' ') {
        Some(("group", name)) => name.parse().ok().map(Subject::Group),
        Some(("rollout", id)) => id.parse().ok().map(Subject::Rollout),
        Some(("node", name)) => {
            name.parse().ok().and_then(|name| state.node_names.get(&name).copied()).map(Subject::Node)
        }
        _ => None,
    };
    subject.map(|subject| state.groups_behind(&subject)).unwrap_or_default()
}

fn problem_of(state: &State, finding: &Finding, errors: &[&Finding]) -> Problem {
    let quorum = errors.iter().find(|other| other.check == "quorum" && finding.check == "peer_unreachable");
    let text = quorum.map_or_else(|| finding.text.clone(), |quorum| format!("{}; {}", finding.text, quorum.text));
    let [text, advice] = [text, finding.advice.to_string()].map(|text| text.chars().take(MAX_TEXT).collect());
    Problem { key: key_of(finding), groups: groups_of(state, finding), text, advice }
}
