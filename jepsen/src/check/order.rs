//! Replicas are updated before primaries.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::check::Verdict;
use crate::history::History;

const PROMISE: &str = "replicas before primaries";

/// The start of a node's step, and its role at that time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Turn {
    /// The node's name.
    pub node: String,
    /// When its first disturbing hook began.
    pub at: Duration,
    /// Whether it was a primary, if known.
    pub primary: Option<bool>,
}

/// Finds each node's first `drain` in a rollout to `target`. `role` returns a node's role at a given time.
pub fn turns(history: &History, target: &str, role: impl Fn(&str, Duration) -> Option<bool>) -> Vec<Turn> {
    let mut seen = BTreeSet::new();
    history
        .begins("drain")
        .filter(|begin| begin.to == target && seen.insert(begin.node.clone()))
        .map(|begin| Turn { node: begin.node.clone(), at: begin.at, primary: role(&begin.node, begin.at) })
        .collect()
}

/// Checks the turns in their order.
pub fn check(turns: &[Turn]) -> Verdict {
    if turns.is_empty() {
        return Verdict::unknown(PROMISE, "no step began");
    }
    if let Some(turn) = turns.iter().find(|turn| turn.primary.is_none()) {
        return Verdict::unknown(PROMISE, format!("the role of {} is unknown", turn.node));
    }
    let first_primary = turns.iter().position(|turn| turn.primary == Some(true)).unwrap_or(turns.len());
    if let Some(late) = turns[first_primary..].iter().find(|turn| turn.primary == Some(false)) {
        return Verdict::violated(PROMISE, format!("{} after {}, a primary", late.node, turns[first_primary].node));
    }
    let names: Vec<&str> = turns.iter().map(|turn| turn.node.as_str()).collect();
    let (replicas, primaries) = names.split_at(first_primary);
    Verdict::held(PROMISE, format!("{}, then {}", replicas.join(" "), primaries.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;
    use crate::history::{EventKind, Record};

    fn turn(node: &str, primary: bool) -> Turn {
        Turn { node: node.into(), at: Duration::ZERO, primary: Some(primary) }
    }

    #[test]
    fn a_replica_after_a_primary_is_found() {
        assert_eq!(check(&[turn("a", false), turn("b", true)]).outcome, Outcome::Held);
        let verdict = check(&[turn("a", false), turn("b", true), turn("c", false)]);
        assert_eq!((verdict.outcome, verdict.evidence.as_str()), (Outcome::Violated, "c after b, a primary"));
    }

    #[test]
    fn unknown_role_is_not_a_pass() {
        assert_eq!(check(&[Turn { primary: None, ..turn("a", false) }]).outcome, Outcome::Unknown);
        assert_eq!(check(&[]).outcome, Outcome::Unknown);
    }

    #[test]
    fn a_drain_that_is_called_again_is_one_turn() {
        let drain = |ms, node: &str| {
            let mut record = Record::new(Duration::from_millis(ms), EventKind::Begin, node, "drain");
            record.to = "r2".into();
            record
        };
        let history = History { records: vec![drain(1, "a"), drain(2, "a"), drain(3, "b")] };
        let turns = turns(&history, "r2", |node, _| Some(node == "b"));
        assert_eq!(turns.iter().map(|turn| turn.node.as_str()).collect::<Vec<_>>(), ["a", "b"]);
    }
}
