//! R1: the number of unhealthy or disrupted members never exceeds the budget.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::availability::Outage;
use crate::check::Verdict;
use crate::disruptions::Disruption;

/// Fewer samples of a member prove nothing.
const LEAST_LOOKS: u64 = 20;

/// The highest number of members that were unhealthy at once, their names, and the time.
pub fn widest(outages: &[Outage]) -> (usize, Vec<String>, Option<Duration>) {
    let mut edges: Vec<(Duration, bool, &str)> = Vec::new();
    for outage in outages {
        edges.push((outage.from, true, &outage.member));
        if let Some(to) = outage.to {
            edges.push((to, false, &outage.member));
        }
    }
    // An outage that ends when another begins does not overlap it.
    edges.sort_by_key(|(at, begins, _)| (*at, *begins));
    let (mut down, mut most) = (BTreeSet::new(), (0, Vec::new(), None));
    for (at, begins, member) in edges {
        if begins {
            down.insert(member);
        } else {
            down.remove(member);
        }
        if down.len() > most.0 {
            most = (down.len(), down.iter().map(|member| (*member).to_owned()).collect(), Some(at));
        }
    }
    most
}

/// Checks the outages. `least_looks` is the lowest number of samples of any member.
pub fn check(outages: &[Outage], least_looks: u64, budget: usize) -> Verdict {
    let promise = format!("at most {budget} member unhealthy at any time");
    if least_looks < LEAST_LOOKS {
        return Verdict::unknown(&promise, format!("a member was sampled only {least_looks} times"));
    }
    let (count, members, at) = widest(outages);
    if count > budget {
        let at = at.unwrap_or_default();
        return Verdict::violated(&promise, format!("{count} at {:.2} s: {}", at.as_secs_f64(), members.join(", ")));
    }
    Verdict::held(&promise, format!("at most {count}, each member sampled {least_looks} times or more"))
}

/// Checks the disruptions of one group, whatever the health of its members. Skips revoked grants, and services that had
/// not served since their start.
pub fn check_disruptions(disruptions: &[Disruption], group: &str, budget: usize) -> Verdict {
    let (members, are) = if budget == 1 { ("member", "is") } else { ("members", "are") };
    let promise = format!("R1 at most {budget} {members} of {group} {are} drained, rebooting or under a command");
    let outages: Vec<Outage> = counted(disruptions, group)
        .map(|it| Outage { member: it.node.to_owned(), from: it.from, to: it.to, why: String::new() })
        .collect();
    match widest(&outages) {
        (_, _, None) => Verdict::unknown(&promise, "no running member was disrupted"),
        (count, members, Some(at)) if count > budget => {
            Verdict::violated(&promise, format!("{count} at {at:.2?}: {}", members.join(", ")))
        }
        _ => Verdict::held(&promise, format!("{} disruptions", outages.len())),
    }
}

/// The disruptions that a group's budgets must have counted.
pub(super) fn counted<'a>(disruptions: &'a [Disruption<'a>], group: &str) -> impl Iterator<Item = &'a Disruption<'a>> {
    disruptions.iter().filter(move |it| it.group == group && it.had_served && !it.is_revoked)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;
    use crate::disruptions::made_up::{disruptions, records};

    fn outage(member: &str, from: u64, to: u64) -> Outage {
        let (from, to) = (Duration::from_millis(from), Some(Duration::from_millis(to)));
        Outage { member: member.into(), from, to, why: String::new() }
    }

    #[test]
    fn one_after_the_other_is_fine() {
        assert_eq!(check(&[outage("a", 0, 100), outage("b", 100, 200)], 100, 1).outcome, Outcome::Held);
    }

    #[test]
    fn two_down_at_once_are_found() {
        let verdict = check(&[outage("a", 0, 101), outage("b", 100, 200)], 100, 1);
        assert_eq!(verdict.outcome, Outcome::Violated);
        assert!(verdict.evidence.contains("a, b"), "{}", verdict.evidence);
    }

    #[test]
    fn an_outage_without_an_end_counts_until_the_end() {
        let lasting = Outage { to: None, ..outage("a", 0, 0) };
        assert_eq!(check(&[lasting, outage("b", 900, 950)], 100, 1).outcome, Outcome::Violated);
    }

    #[test]
    fn without_looks_nothing_is_known() {
        assert_eq!(check(&[], 3, 1).outcome, Outcome::Unknown);
    }

    /// Judges a drain of `db` on the node `b` after this script.
    fn judge_drain_after(script: &str) -> Outcome {
        check_disruptions(&disruptions(&records(&format!("{script}; b db drain 9"))), "db", 1).outcome
    }

    #[test]
    fn member_is_down_from_the_begin_of_its_drain_until_its_undrain_succeeds() {
        assert_eq!(judge_drain_after("a db drain 5; a db undrain 5"), Outcome::Held);
        assert_eq!(judge_drain_after("a web drain 5"), Outcome::Held, "it is another group");
        for rest in ["", "a db +undrain 5", "a db undrain=75 5", "a db undrain=1 5", "a - killed"] {
            assert_eq!(judge_drain_after(&format!("a db +drain 5; {rest}")), Outcome::Violated, "{rest}");
        }
    }

    #[test]
    fn member_is_down_while_a_command_runs_or_a_reboot_is_pending() {
        assert_eq!(judge_drain_after("a - command 5"), Outcome::Held);
        assert_eq!(judge_drain_after("a - +command 5; a db undrain 5"), Outcome::Violated);
        assert_eq!(judge_drain_after("a - +command 5; a - +reboot; a - -command 5"), Outcome::Violated);
        assert_eq!(judge_drain_after("a - +command 5; a - +reboot; a - killed"), Outcome::Held);
    }

    #[test]
    fn unhealthy_member_counts_unless_it_has_not_served_since_its_start() {
        assert_eq!(judge_drain_after("a db drain 5; b db health-check=2"), Outcome::Violated);
        let restarted = "a db drain 5; b - killed; b db +run; b db health-check";
        assert_eq!(judge_drain_after(restarted), Outcome::Held);
        assert_eq!(judge_drain_after(&format!("{restarted}; b db ready-to-update 9")), Outcome::Violated);
        assert_eq!(check_disruptions(&[], "db", 1).outcome, Outcome::Unknown);
    }
}
