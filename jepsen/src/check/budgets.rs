//! R1 and I-43 to I-45: did a member that served go down, and leave its group, a set, another zone or a majority short?
//!
//! A member serves whatever its check says. One that is drained, or whose machine is off, is worse off than any that
//! serves. Only the repair of a member's own turn may pass a machine that is off.
//!
//! Of members that are down together, the last to pass commit point A must have counted the others. That moment lies
//! between the `ready-to-update` and the `drain` of the member that drained last. The checks use only the sets and the
//! absences that the cluster knew for all of that time, so a replica that moves later breaks no promise.

use std::ops::Range;
use std::time::Duration;

use crate::check::{Verdict, width};
use crate::disruptions::Disruption;
use crate::nemesis::conductor::Inflicted;
use crate::placement::Placement;
use crate::workload::budgets::repairer::Standing;

/// For this long after a fault on its node, the cluster may take a member for stopped.
const DOUBTED_FOR: Duration = Duration::from_secs(5);

/// A member that goes down, and what the cluster had to count then.
#[derive(Debug)]
pub struct Admission<'a> {
    /// Its disruption.
    pub disruption: &'a Disruption<'a>,
    /// The time that holds the last commit point A of the members in `disrupted`.
    time: Range<Duration>,
    /// The members that are disrupted when its drain begins, itself included.
    pub disrupted: Vec<&'a str>,
    /// Those of them that were certainly no repairs.
    were_serving: Vec<&'a str>,
    /// The node that is away, unless this may be a repair.
    pub absent: Option<(&'a str, Standing)>,
}

impl Admission<'_> {
    /// The members that use the budgets.
    fn users(&self) -> impl Iterator<Item = &str> {
        self.counted_absence().into_iter().chain(self.disrupted.iter().copied())
    }

    fn counted_absence(&self) -> Option<&str> {
        self.absent.filter(|(_, standing)| *standing == Standing::Counted).map(|(node, _)| node)
    }

    fn describe(&self, what: &str, down: &[&str]) -> String {
        let Disruption { node, fence, from, .. } = self.disruption;
        format!("{what} when {node} drained at {from:.2?} (fence {fence}): {}", down.join(", "))
    }
}

/// One admission for each counted disruption of `group`.
pub fn admissions<'a>(
    disruptions: &'a [Disruption<'a>],
    group: &str,
    placement: &'a Placement,
    faults: &[Inflicted],
) -> Vec<Admission<'a>> {
    let counted: Vec<&Disruption> = width::counted(disruptions, group).collect();
    let was_serving = |it: &Disruption| {
        let is_doubted =
            |at: Duration| faults.iter().any(|hit| hit.hit(it.node, at.saturating_sub(DOUBTED_FOR), it.from));
        it.asked_at.is_some_and(|at| !is_doubted(at))
    };
    let admission = |disruption: &'a Disruption| {
        // A repair may pass members whose work is over. It is judged only by sets that have never changed.
        let time = disruption.asked_at.unwrap_or_default()..disruption.from;
        let open =
            || counted.iter().filter(|it| it.from <= disruption.from && it.to.is_none_or(|to| disruption.from < to));
        let absence = placement.absence_throughout(&time).filter(|_| was_serving(disruption));
        let disrupted: Vec<&str> = open().map(|it| it.node).collect();
        Admission {
            were_serving: open().filter(|it| was_serving(it)).map(|it| it.node).collect(),
            absent: absence.map(|it| (it.node.as_str(), it.standing)).filter(|(node, _)| !disrupted.contains(node)),
            disruption,
            time,
            disrupted,
        }
    };
    counted.iter().copied().map(admission).collect()
}

/// R1 beside a node that is away. `width` checks the disruptions alone.
pub fn check_group(admissions: &[Admission], limit: usize) -> Verdict {
    let promise = format!("R1 at most {limit} members are down, counted with a node that is away");
    let mut violations = Vec::new();
    for admission in admissions {
        let down: Vec<&str> = admission.counted_absence().into_iter().chain(admission.were_serving.clone()).collect();
        if down.len() > limit {
            violations.push(admission.describe(&format!("{} were down", down.len()), &down));
        }
    }
    conclude(&promise, admissions.len(), &violations)
}

/// I-43.
pub fn check_sets(admissions: &[Admission], placement: &Placement, limit: usize) -> Verdict {
    let promise = format!("I-43 at most {limit} member of each replica set is down");
    let mut violations = Vec::new();
    for admission in admissions {
        let sets_of = |node: &str| placement.certain_sets(node, &admission.time);
        for set in sets_of(admission.disruption.node) {
            let down: Vec<&str> = admission.users().filter(|node| sets_of(node).contains(&set)).collect();
            if down.len() > limit {
                violations.push(admission.describe(&format!("{} of set {set}", down.len()), &down));
            }
        }
    }
    conclude(&promise, admissions.len(), &violations)
}

/// I-44.
pub fn check_zones(admissions: &[Admission], placement: &Placement) -> Verdict {
    let spans_zones = |admission: &&Admission| {
        admission.users().any(|node| placement.zone_of(node) != placement.zone_of(admission.disruption.node))
    };
    let describe = |it: &Admission| it.describe("two zones were down", &it.users().collect::<Vec<_>>());
    let violations: Vec<String> = admissions.iter().filter(spans_zones).map(describe).collect();
    conclude("I-44 the members that are down are in one zone", admissions.len(), &violations)
}

/// I-45.
pub fn check_majorities(admissions: &[Admission], placement: &Placement) -> Verdict {
    const PROMISE: &str = "I-45 while a node is out without a waiver, a majority of its group and sets stays up";
    let mut violations = Vec::new();
    let mut count = 0;
    for admission in admissions {
        let Some((out, Standing::Out)) = admission.absent else { continue };
        count += 1;
        let sets_of = |node: &str| placement.certain_sets(node, &admission.time);
        let down: Vec<&str> = [out].into_iter().chain(admission.were_serving.iter().copied()).collect();
        let mut units = vec![("the group".to_owned(), placement.members.len(), down.clone())];
        for set in &sets_of(out) & &sets_of(admission.disruption.node) {
            let down = down.iter().copied().filter(|node| sets_of(node).contains(&set)).collect();
            units.push((format!("set {set}"), placement.possible_size(&set, &admission.time), down));
        }
        for (unit, size, down) in units.into_iter().filter(|(_, size, down)| 2 * down.len() >= *size) {
            violations.push(admission.describe(&format!("{} of {size} in {unit} were down", down.len()), &down));
        }
    }
    conclude(PROMISE, count, &violations)
}

fn conclude(promise: &str, judged_count: usize, violations: &[String]) -> Verdict {
    if judged_count == 0 {
        return Verdict::unknown(promise, "no disruption fell under this rule");
    }
    Verdict::from_violations(promise, format!("{judged_count} disruptions"), violations)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome::{self, Held, Unknown, Violated};
    use crate::disruptions::made_up::{disruptions, disruptions_after_success};
    use crate::nemesis::Fault;
    use crate::placement::made_up::run;

    /// At first, the sets are blue (1, 5, 6), red (2, 5) and green (3, 4). Nodes 5 and 6 are in the second zone.
    fn judge(script: &str, faults: &[Inflicted], check: impl Fn(&[Admission], &Placement) -> Verdict) -> Outcome {
        let (records, placement) = run(script);
        check(&admissions(&disruptions(&records), "db", &placement, faults), &placement).outcome
    }

    fn sets(script: &str) -> Outcome {
        judge(script, &[], |admissions, placement| check_sets(admissions, placement, 1))
    }

    fn majorities(script: &str) -> Outcome {
        judge(script, &[], check_majorities)
    }

    const OUT: &str = "6 leave; 6 out out; 6 absent out";

    #[test]
    fn two_of_one_set_are_found() {
        assert_eq!(sets("3 down; 2 down"), Held);
        assert_eq!(sets("3 down; 3 undrain; 4 down"), Held);
        assert_eq!(sets("3 down; 4 down"), Violated);
        assert_eq!(sets("2 down; 5 down"), Violated, "a member may be in two sets");
        assert_eq!(sets("3 down; 4 ready-to-update 9; 4 health-check=2; 4 drain 9"), Violated);
        assert_eq!(sets(""), Unknown);
    }

    #[test]
    fn move_counts_only_if_it_was_known_before_the_last_member_asked() {
        assert_eq!(sets("3 down; 3 move red; 2 down"), Violated);
        assert_eq!(sets("3 down; 3 +move red; 2 down"), Held);
        assert_eq!(sets("3 down; 2 ready-to-update 9; 3 move red; 2 drain 9"), Held);
        assert_eq!(sets("3 down; 2 down; 3 move red"), Held);
        assert_eq!(sets("3 +move red; 3 down; 4 down"), Held, "the cluster may know that it has left");
        assert_eq!(sets("3 +move red green; 3 down; 4 down"), Violated);
    }

    #[test]
    fn two_zones_are_found() {
        assert_eq!(judge("1 down; 2 down; 1 undrain; 2 undrain; 5 down", &[], check_zones), Held);
        assert_eq!(judge("1 down; 2 down; 1 undrain; 5 down", &[], check_zones), Violated);
    }

    #[test]
    fn node_that_is_away_uses_its_sets_and_its_zone_until_it_is_out() {
        for (standing, outcome) in [("counted", Violated), ("out", Held), ("waived", Held)] {
            let script = format!("6 leave; 6 absent {standing}; 1 down");
            assert_eq!([sets(&script), judge(&script, &[], check_zones)], [outcome; 2], "{standing}");
        }
        assert_eq!(sets("6 leave; 1 down"), Held, "the cluster may not know it yet");
    }

    #[test]
    fn node_that_is_away_uses_the_budget_of_its_group() {
        let group = |script| judge(script, &[], |admissions, _| check_group(admissions, 2));
        assert_eq!(group("1 leave; 1 absent counted; 2 down"), Held);
        assert_eq!(group("1 leave; 1 absent counted; 2 down; 3 down"), Violated);
        assert_eq!(group("1 leave; 1 absent waived; 2 down; 3 down"), Held);
    }

    #[test]
    fn member_with_a_bad_check_still_serves_and_may_not_go_beside_a_dead_one() {
        let judge = |standing, turn, exit| {
            let away = format!("6 leave; 6 absent {standing}");
            let (records, placement) = run(&format!("1 undrain; {turn}; {away}; 1 health-check={exit}; 1 down"));
            let disruptions = disruptions_after_success(&records, &["node-1"], 1);
            let admissions = admissions(&disruptions, "db", &placement, &[]);
            let zones = check_zones(&admissions, &placement);
            [check_sets(&admissions, &placement, 1), zones, check_majorities(&admissions, &placement)]
                .map(|it| it.outcome)
        };
        for exit in [1, 2] {
            assert_eq!(judge("counted", "", exit), [Violated, Violated, Unknown]);
            assert_eq!(judge("out", "", exit), [Held, Held, Violated]);
            assert_eq!(judge("waived", "", exit), [Held, Held, Unknown]);
            assert_eq!(judge("counted", "1 drain 2", exit), [Held, Held, Unknown], "it repairs its own turn");
        }
    }

    #[test]
    fn lost_majority_of_the_group_or_of_a_set_is_found() {
        assert_eq!(majorities(&format!("{OUT}; 2 down")), Held);
        assert_eq!(majorities(&format!("{OUT}; 2 down; 3 down")), Violated);
        assert_eq!(majorities(&format!("{OUT}; 1 down")), Violated);
        assert_eq!(majorities(&format!("{OUT}; 2 move blue; 1 down")), Violated, "half is no majority");
        assert_eq!(majorities(&format!("{OUT}; 2 move blue; 3 +move blue; 1 down")), Held);
    }

    #[test]
    fn majority_is_not_judged_after_a_waiver_or_a_return_or_for_a_possible_repair() {
        for between in
            ["6 out waived; 6 absent waived", "6 in", "6 return", "6 +run", "1 health-check=2; 1 health-check"]
        {
            assert_eq!(majorities(&format!("{OUT}; {between}; 1 down")), Unknown, "{between}");
        }
        let paused = Inflicted::seen(Fault::Pause, "node-1", Duration::ZERO, Duration::from_secs(1_000));
        assert_eq!(judge(&format!("{OUT}; 1 down"), &[paused], check_majorities), Unknown);
    }
}
