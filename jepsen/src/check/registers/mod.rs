//! Checks L1 to L5 by replaying register operations in revision order, without a search.
//!
//! 1. `resolve` finds the revision of each write that took effect, from acknowledgements, reads and the audit trails.
//! 2. `real_time` checks those revisions against real time, which also limits the states that an operation can have seen.
//! 3. `refusals` treats each refusal as a read: it must be true in one of those states.
//! 4. `values` checks what reads returned and what conditional writes expected.

mod real_time;
mod refusals;
mod replay;
mod resolve;
#[cfg(test)]
mod tests;
mod values;

use std::collections::BTreeMap;
use std::fmt;

use crate::check::Verdict;
use crate::hosts::evidence::Logged;
use crate::ops::{Kind, Op, Pair, pairs};
use crate::workload::register::{Access, OPERATIONS, Refusal, WRITES};

const ORDER: &str = "L1 reads, refusals and conditional writes see the latest write";
const LOST: &str = "L2 no acknowledged write is lost";
const PHANTOM: &str = "L3 no unwritten or refused value appears";
const ONCE: &str = "L4 each request has one outcome";
const TIME: &str = "L5 revisions agree with real time";

/// Checks a history. `log` holds the peers' audit trails, and may be empty.
pub fn check(history: &[Op], log: &[Logged]) -> Vec<Verdict> {
    let of_registers = pairs(history).into_iter().filter(|pair| OPERATIONS.contains(&pair.invoked.f.as_str()));
    let mut operations: Vec<Operation> = of_registers.map(Operation::parse).collect();
    let mut violations = Violations::default();
    resolve::resolve(&mut operations, log, &mut violations);
    let mut replay = replay::Replay::new(&operations, resolve::first_audited(log));
    real_time::check(&operations, &mut replay, &mut violations);
    values::check(&operations, &replay, &mut violations);

    let count = |matches: fn(&Operation) -> bool| operations.iter().filter(|it| matches(it)).count();
    let ok_count = count(|it| it.pair.kind() == Kind::Ok);
    let evidence = format!(
        "{} operations, {ok_count} ok, {} refused; {} writes took effect, {} of them unacknowledged",
        operations.len(),
        count(|it| it.refusal.is_some()),
        count(|it| it.is_write() && it.revision.is_some()),
        count(|it| it.pair.kind() == Kind::Info && it.revision.is_some()),
    );
    let verdict = |promise| match violations.0.remove(promise) {
        None if ok_count == 0 => Verdict::unknown(promise, "no operation was acknowledged"),
        found => Verdict::from_violations(promise, &evidence, &found.unwrap_or_default()),
    };
    [ORDER, LOST, PHANTOM, ONCE, TIME].map(verdict).into()
}

/// A parsed register operation.
struct Operation<'a> {
    pair: Pair<'a>,
    f: &'a str,
    access: Access,
    refusal: Option<Refusal>,
    /// The revision at which it took effect or read, if known.
    revision: Option<u64>,
}

impl<'a> Operation<'a> {
    fn parse(pair: Pair<'a>) -> Self {
        let access: Access = serde_json::from_value(pair.value().clone()).unwrap_or_default();
        let revision = access.revision.filter(|_| pair.kind() == Kind::Ok);
        Self { pair, f: &pair.invoked.f, refusal: Refusal::of(&pair, &access), access, revision }
    }

    fn is_write(&self) -> bool {
        WRITES.contains(&self.f)
    }

    fn is_delete(&self) -> bool {
        self.f == "delete"
    }

    /// Whether it must see every operation that completed before it. A stale read and a repeat need not.
    fn is_linearizable(&self) -> bool {
        !matches!(self.f, "stale_read" | "resend")
    }
}

impl fmt::Display for Operation<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.f, self.pair.invoked.index)?;
        if self.access.key.is_empty() { Ok(()) } else { write!(formatter, " of {}", self.access.key) }
    }
}

/// Messages by the promise that was broken.
#[derive(Default)]
struct Violations(BTreeMap<&'static str, Vec<String>>);

impl Violations {
    fn add(&mut self, promise: &'static str, message: String) {
        self.0.entry(promise).or_default().push(message);
    }
}
