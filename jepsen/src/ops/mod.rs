//! Client operations as Jepsen records them: an invocation, followed by a completion.
//!
//! `Ok` means that the operation took effect. `Fail` means that it did not and never will. `Info` means that the
//! outcome is unknown: the operation stays open until later evidence resolves it, and its logical process ends.

pub mod book;
pub mod edn;
pub mod outcome;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The type of a history entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// It is about to be sent.
    Invoke,
    /// It took effect.
    Ok,
    /// It had no effect and never will.
    Fail,
    /// It may have had an effect, or still have it. The nemesis's lines are of this kind too.
    Info,
}

/// One line of a history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Op {
    /// The position in the history, which defines real-time order.
    pub index: u64,
    /// Nanoseconds since the run began.
    pub time: u64,
    /// The logical process, or `None` for the nemesis.
    pub process: Option<u64>,
    /// Invocation or outcome.
    #[serde(rename = "type")]
    pub kind: Kind,
    /// The operation's name, such as `read` or `write`.
    pub f: String,
    /// The arguments and result, in the workload's format.
    pub value: Value,
    /// The peer that was called.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// Why it isn't `Ok`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// An invocation with its completion.
#[derive(Debug, Clone, Copy)]
pub struct Pair<'a> {
    /// The invocation.
    pub invoked: &'a Op,
    /// The completion, or `None` if the run ended first.
    pub completed: Option<&'a Op>,
}

impl<'a> Pair<'a> {
    /// The outcome. An operation without a completion counts as `Info`.
    pub fn kind(&self) -> Kind {
        self.completed.map_or(Kind::Info, |op| op.kind)
    }

    /// The index of the completion, or `u64::MAX` if the outcome is unknown.
    pub fn ends_at(&self) -> u64 {
        match self.completed {
            Some(op) if matches!(op.kind, Kind::Ok | Kind::Fail) => op.index,
            _ => u64::MAX,
        }
    }

    /// Its arguments and, once it is `Ok`, its answer.
    pub fn value(&self) -> &'a Value {
        self.completed.filter(|op| op.kind == Kind::Ok).map_or(&self.invoked.value, |op| &op.value)
    }

    /// From its invocation to its completion, in nanoseconds.
    pub fn took(&self) -> Option<u64> {
        Some(self.completed?.time.saturating_sub(self.invoked.time))
    }
}

/// The operations of clients, in the order of their invocations.
pub fn pairs(history: &[Op]) -> Vec<Pair<'_>> {
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    let mut pairs: Vec<Pair> = Vec::new();
    for op in history {
        let Some(process) = op.process else { continue };
        if op.kind == Kind::Invoke {
            open.insert(process, pairs.len());
            pairs.push(Pair { invoked: op, completed: None });
        } else if let Some(pair) = open.remove(&process).and_then(|place| pairs.get_mut(place)) {
            pair.completed = Some(op);
        }
    }
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;

    fn op(index: u64, process: u64, kind: Kind) -> Op {
        let (f, value) = ("read".to_owned(), Value::Null);
        Op { index, time: index * 10, process: Some(process), kind, f, value, peer: None, error: None }
    }

    #[test]
    fn invocations_find_their_completions() {
        let history = [
            op(0, 0, Kind::Invoke),
            op(1, 1, Kind::Invoke),
            op(2, 0, Kind::Ok),
            op(3, 1, Kind::Info),
            op(4, 2, Kind::Invoke),
        ];
        let pairs = pairs(&history);
        let ends: Vec<u64> = pairs.iter().map(Pair::ends_at).collect();
        assert_eq!(ends, [2, u64::MAX, u64::MAX], "what is unknown never ends");
        assert_eq!((pairs[0].took(), pairs[2].took()), (Some(20), None));
        assert_eq!(pairs[2].kind(), Kind::Info);
    }
}
