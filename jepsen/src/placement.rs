//! What the cluster must have known of each member's replica sets and absences, according to the clients' history.
//!
//! Reports arrive late. So a fact counts only from the read that showed it until the moment that it may have changed.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use serde::de::DeserializeOwned;

use crate::history::{EventKind, Record};
use crate::ops::{Kind, Op, Pair, pairs};
use crate::workload::budgets::mover::Move;
use crate::workload::budgets::repairer::{Repair, Standing};
use crate::workload::budgets::{Member, set_of};

/// The members of one group over time.
#[derive(Debug, Clone, Default)]
pub struct Placement {
    /// The members, with their zones.
    pub members: Vec<Member>,
    /// Their sets.
    pub stays: Vec<Stay>,
    /// The times in which one was away.
    pub absences: Vec<Absence>,
    /// The nodes that returned after an update, which was the last of the run.
    pub returns: Vec<Return>,
}

/// One list of sets of a member.
#[derive(Debug, Clone)]
pub struct Stay {
    /// The member's node.
    pub node: String,
    /// Its sets.
    pub sets: BTreeSet<String>,
    /// From the begin of its move until the next move is complete. The cluster may believe in these sets meanwhile.
    pub during: Range<Duration>,
}

/// A time in which the cluster knew a node to be unavailable.
#[derive(Debug, Clone)]
pub struct Absence {
    /// The node.
    pub node: String,
    /// Whether it was out.
    pub standing: Standing,
    /// From the read that showed it until its return, its next hook, or an `out` or `in`.
    pub during: Range<Duration>,
}

/// The return of a node that has missed an update.
#[derive(Debug, Clone)]
pub struct Return {
    /// The node.
    pub node: String,
    /// The release of that update.
    pub missed: String,
    /// When it was switched on.
    pub at: Duration,
}

impl Placement {
    /// Reads the operations of the budgets workload.
    pub fn find(members: &[Member], history: &[Op], records: &[Record]) -> Self {
        let pairs = pairs(history);
        let mut found = Self { members: members.to_vec(), ..Self::default() };
        let first = |it: &Member| Stay { node: it.node.to_owned(), sets: set_of(it.first_sets), during: ALWAYS };
        found.stays.extend(members.iter().map(first));
        for (pair, Move { node, sets }) in operations(&pairs, &["move"]) {
            if let Some(earlier) = found.stays.iter_mut().rfind(|stay| stay.node == node) {
                earlier.during.end = completed_at(pair).unwrap_or(Duration::MAX);
            }
            found.stays.push(Stay { node, sets, during: invoked_at(pair)..Duration::MAX });
        }
        // One client does all of these, one after the other, to one node at a time.
        let mut next_hook_at = Duration::ZERO;
        for (pair, Repair { node, standing, missed }) in operations(&pairs, &["leave", "absent", "out", "in", "return"])
        {
            match (pair.invoked.f.as_str(), completed_at(pair)) {
                ("leave", Some(left_at)) => {
                    let is_next = |it: &&Record| it.node == node && it.event != EventKind::Killed && it.at > left_at;
                    next_hook_at = records.iter().find(is_next).map_or(Duration::MAX, |record| record.at);
                }
                ("absent", Some(at)) => found.absences.push(Absence { node, standing, during: at..next_hook_at }),
                ("return" | "out" | "in", _) => {
                    let at = invoked_at(pair);
                    found.absences.iter_mut().for_each(|absence| absence.during.end = absence.during.end.min(at));
                    found.returns.extend(missed.map(|missed| Return { node, missed, at }));
                }
                _ => {}
            }
        }
        found
    }

    /// The zone of a member.
    pub fn zone_of(&self, node: &str) -> Option<&str> {
        self.members.iter().find(|member| member.node == node).map(|member| member.zone)
    }

    /// The sets that the member was certainly known to be in, for all of this time.
    pub fn certain_sets(&self, node: &str, time: &Range<Duration>) -> BTreeSet<String> {
        let lists = self.stays_in(time).filter(|stay| stay.node == node).map(|stay| stay.sets.clone());
        lists.reduce(|common, sets| &common & &sets).unwrap_or_default()
    }

    /// How many members the set may have had at some moment of this time.
    pub fn possible_size(&self, set: &str, time: &Range<Duration>) -> usize {
        self.stays_in(time).filter(|stay| stay.sets.contains(set)).map(|stay| &stay.node).collect::<BTreeSet<_>>().len()
    }

    /// The absence that lasted for all of this time.
    pub fn absence_throughout(&self, time: &Range<Duration>) -> Option<&Absence> {
        self.absences.iter().find(|absence| absence.during.start <= time.start && time.end < absence.during.end)
    }

    fn stays_in(&self, time: &Range<Duration>) -> impl Iterator<Item = &Stay> {
        self.stays.iter().filter(|stay| stay.during.start <= time.end && time.start <= stay.during.end)
    }
}

const ALWAYS: Range<Duration> = Duration::ZERO..Duration::MAX;

/// The operations with these names, and their arguments.
fn operations<'a, T: DeserializeOwned>(pairs: &'a [Pair<'a>], names: &[&str]) -> Vec<(&'a Pair<'a>, T)> {
    let named = pairs.iter().filter(|pair| names.contains(&pair.invoked.f.as_str()));
    named.filter_map(|pair| Some((pair, serde_json::from_value(pair.invoked.value.clone()).ok()?))).collect()
}

fn invoked_at(pair: &Pair) -> Duration {
    Duration::from_nanos(pair.invoked.time)
}

fn completed_at(pair: &Pair) -> Option<Duration> {
    pair.completed.filter(|op| op.kind == Kind::Ok).map(|op| Duration::from_nanos(op.time))
}

/// Made-up histories for the tests of the checks.
#[cfg(test)]
pub(crate) mod made_up {
    use super::*;
    use crate::disruptions;
    use crate::workload::budgets::MEMBERS;

    /// Parses lines about the nodes of [`MEMBERS`], which serve in `db` at first. `2 down` makes `node-2` ready and drains
    /// it. `2 move red`, `6 out waived` and the other operations of clients complete at once, but `2 +move red` never
    /// does. Other words after the number are a hook and its fence, as in [`disruptions::made_up::records`].
    pub fn run(script: &str) -> (Vec<Record>, Placement) {
        let serves = |member: Member| format!("{0} db health-check; {0} db health-check;", member.node);
        let (mut hooks, mut history) = (MEMBERS.map(serves).concat(), Vec::new());
        for (process, line) in (1..).zip(script.split(';').filter(|line| !line.trim().is_empty())) {
            let words: Vec<&str> = line.split_whitespace().collect();
            let (node, f, rest) = (format!("node-{}", words[0]), words[1], &words[2..]);
            let value = match f {
                "move" | "+move" => serde_json::json!({ "node": node, "sets": rest }),
                "return" => serde_json::json!({ "node": node, "standing": "out", "missed": rest.first() }),
                "leave" | "absent" | "out" | "in" => {
                    serde_json::json!({ "node": node, "standing": rest.first().unwrap_or(&"counted") })
                }
                "down" => {
                    hooks += &format!("{node} db ready-to-update {process}; {node} db drain {process};");
                    continue;
                }
                _ => {
                    hooks += &format!("{node} db {};", words[1..].join(" "));
                    continue;
                }
            };
            let last_hook_at = disruptions::made_up::records(&hooks).last().unwrap().at;
            for kind in [Kind::Invoke, Kind::Ok].into_iter().take(if f == "+move" { 1 } else { 2 }) {
                let (index, f) = (history.len() as u64, f.trim_start_matches('+').to_owned());
                let time = u64::try_from(last_hook_at.as_nanos()).unwrap() + 1 + index;
                let (process, value) = (Some(process), value.clone());
                history.push(Op { index, time, process, kind, f, value, peer: None, error: None });
            }
        }
        let records = disruptions::made_up::records(&hooks);
        let placement = Placement::find(&MEMBERS, &history, &records);
        (records, placement)
    }
}
