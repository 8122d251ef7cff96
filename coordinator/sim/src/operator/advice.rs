//! Chooses among the advice of `explain`. The operator knows no other way out of a wait.
//!
//! It takes at once what lets the work go on. It leaves a member or a rollout behind only after nothing has moved for a
//! while, and never in the last rollout. It gives up a guarantee only to revoke a turn that a restore has brought back,
//! and to force a node in whose missed work can't begin.
//! Otherwise all machines are up and the last release is good, so a run that needs such advice has found a fault.

use std::collections::BTreeMap;

use rollcall_proto::v1;

use crate::groups::{GROUPS, LAST_RELEASE};
use crate::judge::Violation;
use crate::schedule::Verb;
use crate::setup::Setup;

/// How long nothing must have moved before the operator leaves something behind.
const PATIENCE_MS: u64 = 10_000;

/// The same before it gives up a guarantee. No phase that still runs is silent for so long.
const LAST_RESORT_MS: u64 = 35_000;

/// BOUND: how long nothing may move. It exceeds the timeout of each phase, and ends before `progress_deadline`.
const STANDSTILL_MS: u64 = 60_000;

/// How often the operator follows the same advice before it tries the next.
const MAX_TRIES: u32 = 2;

/// What `explain` says of a group or a task whose work is not done.
pub(super) struct Answer {
    /// The group's index, or 0 for a task.
    pub group: usize,
    /// Whether its last rollout has begun.
    pub is_last: bool,
    pub chain: Vec<v1::Explanation>,
}

/// What the operator does on advice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Deed {
    Command { group: usize, rollout_id: String, verb: Verb },
    Repair { group: usize, node: usize },
}

/// The operator's memory of what it has tried.
#[derive(Default)]
pub(super) struct Chooser {
    repairs_by_hand: bool,
    /// The second group stops with the first. No release of the first repairs it, so the operator always does.
    has_dependents: bool,
    /// The same holds for each group whose service the packages of the other, or a task, can break.
    has_packages: bool,
    is_restored: bool,
    /// The node that stays without power, and so can't follow any advice.
    absent: Option<usize>,
    revision: u64,
    moved_at_ms: u64,
    tries: BTreeMap<String, u32>,
}

impl Chooser {
    pub fn new(setup: &Setup, is_restored: bool, absent: Option<usize>) -> Self {
        let Setup { repairs_by_hand, has_dependents, has_packages, .. } = *setup;
        let has_packages = has_packages || setup.tasks.is_some();
        Self { repairs_by_hand, has_dependents, has_packages, is_restored, absent, ..Self::default() }
    }

    /// What to do about the answers at `revision`. `None` means to wait.
    pub fn choose(&mut self, answers: &[Answer], revision: u64, now_ms: u64) -> Result<Option<Deed>, Violation> {
        answers.iter().flat_map(|answer| &answer.chain).try_for_each(check_list)?;
        let offers = answers
            .iter()
            .flat_map(|answer| answer.chain.iter().flat_map(|link| &link.advice).map(move |advice| (answer, advice)));
        let is_possible = |advice: &v1::Advice| self.absent.is_none() || node_of(advice) != self.absent;
        let (offers, risky): (Vec<_>, Vec<_>) =
            offers.filter(|(_, advice)| is_possible(advice)).partition(|(_, advice)| advice.gives_up.is_empty());
        // That agent runs already, and reconnects after its delay.
        let awaits_agent = offers.iter().any(|(_, advice)| advice.action == "start_agent");
        if std::mem::replace(&mut self.revision, revision) != revision || awaits_agent {
            self.moved_at_ms = now_ms;
        }
        let still_ms = now_ms - self.moved_at_ms;
        let going_on = offers.iter().filter_map(|(answer, advice)| self.going_on(answer, advice));
        let may_leave = |(answer, _): &&(&Answer, _)| !answer.is_last && still_ms >= PATIENCE_MS;
        let leaving = offers.iter().filter(may_leave).filter_map(|(answer, advice)| leaving_behind(answer, advice));
        let may_revoke = self.is_restored && still_ms >= LAST_RESORT_MS;
        let revocations = risky.iter().filter(|(_, advice)| may_revoke && advice.action == "revoke");
        let revoking =
            revocations.filter_map(|(answer, advice)| Some(command(answer, advice, Verb::Revoke(node_of(advice)?))));
        let overrides = risky.iter().filter(|(_, advice)| still_ms >= LAST_RESORT_MS && advice.action == "force_in");
        let forcing =
            overrides.filter_map(|(answer, advice)| Some(command(answer, advice, Verb::ForceIn(node_of(advice)?))));
        // Each killed service pauses its rollout again, so it renews the tries.
        let links = answers.iter().flat_map(|answer| &answer.chain);
        let kills = links.filter(|link| link.reason == "service_killed");
        let kills: Vec<_> = kills.map(|link| (&link.subject, &link.text)).collect();
        let key = |deed: &Deed| format!("{deed:?} {kills:?}");
        let is_untried = |deed: &Deed| self.tries.get(&key(deed)).is_none_or(|count| *count < MAX_TRIES);
        let chosen = going_on.chain(leaving).chain(revoking).chain(forcing).find(is_untried);
        match &chosen {
            // Each batch needs its own.
            Some(Deed::Command { verb: Verb::Promote, .. }) => {}
            Some(deed) => *self.tries.entry(key(deed)).or_default() += 1,
            None if still_ms >= STANDSTILL_MS => return Err(standstill(answers)),
            None => {}
        }
        Ok(chosen)
    }

    /// The deed, if the advice lets the work go on.
    fn going_on(&self, answer: &Answer, advice: &v1::Advice) -> Option<Deed> {
        let is_of_dependent = self.has_packages || (self.has_dependents && group_of(answer, advice) == 1);
        // No release reaches a broken member that is out. Only such a member's majority can be waived.
        let mut offers = answer.chain.iter().flat_map(|link| &link.advice);
        let is_out = offers.any(|other| other.action == "waive_majority" && other.node == advice.node);
        let verb = match advice.action.as_str() {
            "repair" if is_of_dependent || is_out || (self.repairs_by_hand && !answer.is_last) => {
                return Some(Deed::Repair { group: group_of(answer, advice), node: node_of(advice)? });
            }
            "resume" => Verb::Resume,
            "retry" => Verb::Retry,
            "promote" => Verb::Promote,
            "release" => Verb::Release(node_of(advice)?),
            "in" => Verb::BringIn(node_of(advice)?),
            "lift_freeze" => Verb::LiftFreeze(advice.freeze_id.parse().ok()?),
            _ => return None,
        };
        Some(command(answer, advice, verb))
    }
}

/// The deed, if the advice leaves a member or a rollout behind.
fn leaving_behind(answer: &Answer, advice: &v1::Advice) -> Option<Deed> {
    let verb = match advice.action.as_str() {
        "out" => Verb::TakeOut { node: node_of(advice)?, for_ms: advice.duration_ms, waives_majority: false },
        "skip" => Verb::Skip(node_of(advice)?),
        "abort" => Verb::Abort,
        "stop" => Verb::Stop,
        "undo" => Verb::Undo,
        "start_rollout" if advice.release.is_empty() => Verb::Start(LAST_RELEASE),
        "start_rollout" => Verb::Start(GROUPS[group_of(answer, advice)].index_of(&advice.release.parse().ok()?)),
        _ => return None,
    };
    Some(command(answer, advice, verb))
}

fn command(answer: &Answer, advice: &v1::Advice, verb: Verb) -> Deed {
    Deed::Command { group: group_of(answer, advice), rollout_id: advice.rollout_id.clone(), verb }
}

fn group_of(answer: &Answer, advice: &v1::Advice) -> usize {
    GROUPS.iter().position(|group| group.name == advice.group).unwrap_or(answer.group)
}

fn node_of(advice: &v1::Advice) -> Option<usize> {
    advice.node.strip_prefix('n')?.parse::<usize>().ok()?.checked_sub(1)
}

/// Checks that a link has advice, and that what gives up a guarantee comes last.
fn check_list(link: &v1::Explanation) -> Result<(), Violation> {
    if !link.advice.is_empty() && link.advice.is_sorted_by_key(|advice| !advice.gives_up.is_empty()) {
        return Ok(());
    }
    Err(Violation::new("R13", format_args!("the advice is missing or out of order: {}", describe_link(link))))
}

fn standstill(answers: &[Answer]) -> Violation {
    let mut offers = answers.iter().flat_map(|answer| &answer.chain).flat_map(|link| &link.advice);
    let only_waits = offers.all(|advice| matches!(advice.action.as_str(), "none" | "wait" | "look"));
    let why = if only_waits { "the only advice is to wait" } else { "no safe advice helps" };
    Violation::new("R13", format_args!("nothing moves, and {why}: {}", describe(answers)))
}

/// The reasons and the names of their advice, in one line.
pub(super) fn describe(answers: &[Answer]) -> String {
    answers.iter().flat_map(|answer| &answer.chain).map(describe_link).collect::<Vec<_>>().join(" | ")
}

fn describe_link(link: &v1::Explanation) -> String {
    let actions: Vec<_> = link.advice.iter().map(|advice| advice.action.as_str()).collect();
    format!("{}: {} [{}]", link.subject, link.text, actions.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An answer with these actions. One that ends in `!` gives up a guarantee.
    fn answer(actions: &str, is_last: bool) -> [Answer; 1] {
        let advice = |action: &str| v1::Advice {
            action: action.trim_end_matches('!').to_owned(),
            gives_up: if action.ends_with('!') { "budget".to_owned() } else { String::new() },
            ..Default::default()
        };
        let link = v1::Explanation { advice: actions.split_whitespace().map(advice).collect(), ..Default::default() };
        [Answer { group: 0, is_last, chain: vec![link] }]
    }

    /// What the operator does while nothing moves, and the violation that it then reports.
    fn follow(answers: &[Answer]) -> (Vec<Verb>, String) {
        let mut chooser = Chooser::default();
        let mut verbs = Vec::new();
        for now_ms in (0..=STANDSTILL_MS).step_by(1_000) {
            match chooser.choose(answers, 1, now_ms) {
                Ok(Some(Deed::Command { verb, .. })) => verbs.push(verb),
                Ok(_) => {}
                Err(violation) => return (verbs, violation.detail),
            }
        }
        (verbs, String::new())
    }

    #[test]
    fn waiting_is_a_violation_only_while_nothing_moves() {
        let answers = answer("wait", false);
        assert!(follow(&answers).1.contains("the only advice is to wait"));
        let mut chooser = Chooser::default();
        for revision in 1..4 {
            assert_eq!(chooser.choose(&answers, revision, revision * STANDSTILL_MS), Ok(None));
        }
    }

    #[test]
    fn operator_goes_on_before_it_stops_and_gives_up_no_guarantee() {
        let (verbs, violation) = follow(&answer("stop retry resume!", false));
        assert_eq!(verbs, [Verb::Retry, Verb::Retry, Verb::Stop, Verb::Stop]);
        assert!(violation.contains("no safe advice helps"), "{violation}");
    }

    #[test]
    fn last_rollout_is_never_left() {
        assert_eq!(follow(&answer("abort stop", true)).0, []);
    }

    #[test]
    fn missing_advice_and_an_early_loss_of_a_guarantee_are_violations() {
        for actions in ["", "revoke! wait"] {
            assert!(follow(&answer(actions, false)).1.contains("missing or out of order"), "{actions}");
        }
    }
}
