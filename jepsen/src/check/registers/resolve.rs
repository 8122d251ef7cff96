//! Finds the revision of each write, and checks that all evidence agrees on it (L2, L3, L4).

use std::collections::{BTreeMap, HashMap, HashSet};

use super::{LOST, ONCE, Operation, PHANTOM, Violations};
use crate::hosts::evidence::{Logged, RECORDER};
use crate::ops::Kind;

/// Evidence that the write identified by `value` took effect at `revision`.
struct Evidence {
    source: String,
    /// The register that held the value, if the source shows it.
    key: Option<String>,
    value: u64,
    revision: u64,
}

/// Sets the revision of each unacknowledged write that a read or an audit trail shows.
pub fn resolve(operations: &mut [Operation], log: &[Logged], violations: &mut Violations) {
    let writes = operations.iter().enumerate().filter(|(_, it)| it.is_write());
    let by_value: HashMap<u64, usize> = writes.filter_map(|(index, it)| Some((it.access.value?, index))).collect();
    for Evidence { source, key, value, revision } in collect_evidence(operations, log) {
        let write = by_value.get(&value).map(|index| &mut operations[*index]);
        let Some(write) = write.filter(|it| key.as_ref().is_none_or(|key| *key == it.access.key && !it.is_delete()))
        else {
            violations.add(PHANTOM, format!("{source} shows {value}, which no client wrote to that register"));
            continue;
        };
        if write.pair.kind() == Kind::Fail {
            violations.add(PHANTOM, format!("{source} shows {write} at revision {revision}, but it had failed"));
            continue;
        }
        let known = *write.revision.get_or_insert(revision);
        if known != revision {
            violations.add(ONCE, format!("{source} shows {write} at revision {revision}, but it ran at {known}"));
        }
    }
    for repeat in operations.iter().filter(|it| it.f == "resend" && it.refusal.is_some()) {
        let first = repeat.access.value.and_then(|value| by_value.get(&value)).map(|index| &operations[*index]);
        if let Some(first) = first.filter(|first| first.refusal != repeat.refusal) {
            violations.add(ONCE, format!("{repeat} was refused, but {first} had a different outcome"));
        }
    }
    check_lost(operations, log, violations);
}

/// The revision from which the final audit trails show every write.
pub fn first_audited(log: &[Logged]) -> u64 {
    log.iter().filter(|logged| logged.peer != RECORDER).map(|logged| logged.revision).min().unwrap_or(u64::MAX)
}

fn collect_evidence(operations: &[Operation], log: &[Logged]) -> Vec<Evidence> {
    let mut all = Vec::new();
    for operation in operations.iter().filter(|it| it.pair.kind() == Kind::Ok) {
        let evidence = |key, value, revision| Evidence { source: operation.to_string(), key, value, revision };
        for (key, version) in operation.access.returned() {
            all.extend(version.map(|version| evidence(Some(key.to_owned()), version.value, version.modified)));
        }
        if let ("resend", Some(value), Some(revision)) = (operation.f, operation.access.value, operation.revision) {
            all.push(evidence(None, value, revision));
        }
    }
    all.extend(log.iter().filter_map(|logged| {
        let value = written_value(logged)?;
        let key = logged.is_register().then(|| logged.group.trim_end_matches(".register").to_owned());
        Some(Evidence { source: format!("the log of {}", logged.peer), key, value, revision: logged.revision })
    }));
    all
}

/// The value that identifies the register write or delete in an audit record.
fn written_value(logged: &Logged) -> Option<u64> {
    let is_delete = logged.actor == "register" && logged.kinds.iter().any(|kind| kind == "group_deleted");
    (logged.is_register() || is_delete).then(|| logged.reason.trim_start_matches('v').parse().unwrap_or(0))
}

/// Each acknowledged write must be in every audit trail that reaches back to its revision.
fn check_lost(operations: &[Operation], log: &[Logged], violations: &mut Violations) {
    let mut first_by_peer: BTreeMap<&str, u64> = BTreeMap::new();
    let mut audited = HashSet::new();
    for logged in log.iter().filter(|logged| logged.peer != RECORDER) {
        first_by_peer.entry(&logged.peer).or_insert(logged.revision);
        audited.insert((logged.peer.as_str(), logged.revision, written_value(logged)));
    }
    for write in operations.iter().filter(|it| it.is_write() && it.pair.kind() == Kind::Ok) {
        let Some(revision) = write.revision else { continue };
        for (peer, first) in &first_by_peer {
            if revision >= *first && !audited.contains(&(*peer, revision, write.access.value)) {
                violations.add(LOST, format!("{write} at revision {revision} is missing from the log of {peer}"));
            }
        }
    }
}
