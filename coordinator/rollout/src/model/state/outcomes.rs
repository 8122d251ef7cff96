//! The outcomes of requests that carried an id, so that a retry gets the first outcome.
//!
//! An outcome is kept for [`RequestId::RETENTION`] of cluster time and never dropped early: a full table refuses new ids. An id that
//! carries its time is kept until it counts as too old, so it is never applied twice.

use bincode::enc::Encoder;
use bincode::error::EncodeError;
use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, Millis, NodeId, RequestId, Revision};

use crate::model::answer::{Rejection, Reply};
use crate::model::log::{Actor, Command, Stamp};
use crate::model::map::{Map, inline_keys};
use crate::model::testing::planted::{Planted, is_planted};
use crate::released::oldest_form;

/// BOUND: outcomes in the table. That allows over 750 requests with an id per second, sustained.
const MAX_OUTCOMES: usize = 500_000;

/// BOUND: encoded bytes of all outcomes. Most take two bytes, but a rejection may quote the user's text.
const MAX_OUTCOME_BYTES: u64 = 64 << 20;

/// BOUND: expired outcomes that one entry removes, so that the first entry after an idle period stays fast.
const MAX_REMOVED_PER_ENTRY: usize = 64;

/// Extra retention for an id with a time, in case the next leader's wall clock is behind this one's.
const LEADER_SKEW: Millis = Millis::from_secs(60);

/// BOUND: extra retention for an id from a client whose clock is ahead.
const MAX_CLIENT_SKEW: Millis = Millis::from_secs(24 * 3600);

/// The first 128 bits of a BLAKE3 hash. The table holds these in place of ids and commands, which can be large.
type Fingerprint = [u8; 16];

inline_keys!(Fingerprint);

fn encode(value: &impl Encode) -> Vec<u8> {
    bincode::encode_to_vec(value, bincode::config::standard()).expect("encoding into memory can't fail")
}

fn fingerprint(value: &impl Encode) -> Fingerprint {
    *blake3::hash(&encode(value)).as_bytes().first_chunk().expect("a hash has 32 bytes")
}

/// The same for every try of one request.
fn fingerprint_of(command: &Command) -> Fingerprint {
    match command {
        Command::StartTask(start) if start.request.is_some() => fingerprint(&start.request),
        Command::StartUpgrade(upgrade) if upgrade.request.is_some() => fingerprint(&upgrade.request),
        _ => fingerprint(&*oldest_form(command)),
    }
}

/// Each proved caller has its own request ids. Unauthenticated callers share theirs.
fn key_of(owner: Option<&Actor>, id: &RequestId) -> Fingerprint {
    owner.map_or_else(|| fingerprint(id), |owner| fingerprint(&(id, owner)))
}

/// The table of outcomes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Decode)]
pub(crate) struct Outcomes {
    by_id: Map<Fingerprint, Outcome>,
    by_expiry: Map<(ClusterTime, Fingerprint), ()>,
    result_bytes: u64,
}

impl Encode for Outcomes {
    fn encode<E: Encoder>(&self, to: &mut E) -> Result<(), EncodeError> {
        let Self { by_id, by_expiry, result_bytes } =
            if is_planted(Planted::RequestsForgotten) { &Self::default() } else { self };
        (by_id, by_expiry, result_bytes).encode(to)
    }
}

/// The outcome of one request.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Outcome {
    pub revision: Revision,
    /// See [`crate::State::node_removed_for`].
    pub removed_node: Option<NodeId>,
    kept_until: ClusterTime,
    command: Fingerprint,
    /// An encoded `Result<Reply, Rejection>`, which is much smaller than the value.
    result: Box<[u8]>,
}

impl Outcome {
    /// The first result, or `None` if the id was used for another command.
    pub fn result_of(&self, command: &Command) -> Option<Result<Reply, Rejection>> {
        let decode = || bincode::decode_from_slice(&self.result, bincode::config::standard());
        (self.command == fingerprint_of(command)).then(|| decode().expect("`insert` encoded it").0)
    }
}

impl Outcomes {
    /// The outcome of a request, unless it has expired.
    pub fn get(&self, owner: Option<&Actor>, id: &RequestId, now: ClusterTime) -> Option<&Outcome> {
        self.by_id.get(&key_of(owner, id)).filter(|outcome| now <= outcome.kept_until)
    }

    /// Checks that a request whose id is not in the table may run. Urgent ones have a reserve of a tenth.
    pub fn admit(&self, id: &RequestId, now: Stamp, is_urgent: bool) -> Result<(), Rejection> {
        if id.made_at().is_some_and(|made_at| now.wall_time.0.saturating_sub(made_at.0) > RequestId::RETENTION.0) {
            return Err(Rejection::RequestTooOld { id: id.clone(), leader_time: now.wall_time });
        }
        let reaches = |used: u64, limit: u64| used >= limit + if is_urgent { limit / 10 } else { 0 };
        let is_full =
            reaches(self.by_id.len() as u64, MAX_OUTCOMES as u64) || reaches(self.result_bytes, MAX_OUTCOME_BYTES);
        match self.by_expiry.first().filter(|_| is_full) {
            Some(((kept_until, _), ())) => {
                Err(Rejection::Busy { retry_after: Millis::from_secs(kept_until.since(now.cluster_time).0 / 1000 + 1) })
            }
            None => Ok(()),
        }
    }

    /// Stores the result of the request that was applied at `revision`.
    pub fn insert(
        &mut self,
        owner: Option<&Actor>,
        id: &RequestId,
        command: &Command,
        result: &Result<Reply, Rejection>,
        revision: Revision,
        now: Stamp,
    ) {
        let key = key_of(owner, id);
        // An expired outcome with this id may still be in the table.
        self.remove(key);
        let ahead = id.made_at().map(|made_at| made_at.0.saturating_sub(now.wall_time.0).min(MAX_CLIENT_SKEW.0));
        let kept_until = now.cluster_time + RequestId::RETENTION + Millis(ahead.map_or(0, |ms| ms + LEADER_SKEW.0));
        let (removed_node, result) = (command.removed_node(), encode(result).into_boxed_slice());
        self.result_bytes += result.len() as u64;
        self.by_expiry.insert((kept_until, key), ());
        self.by_id
            .insert(key, Outcome { revision, removed_node, kept_until, command: fingerprint_of(command), result });
    }

    /// Removes some of the expired outcomes. Expiry sets no deadline, so an idle cluster still writes nothing.
    pub fn remove_expired(&mut self, now: ClusterTime) {
        for _ in 0..MAX_REMOVED_PER_ENTRY {
            match self.by_expiry.first() {
                Some((&(kept_until, key), ())) if kept_until < now => self.remove(key),
                _ => return,
            }
        }
    }

    fn remove(&mut self, key: Fingerprint) {
        if let Some(outcome) = self.by_id.remove(&key) {
            self.by_expiry.remove(&(outcome.kept_until, key));
            self.result_bytes -= outcome.result.len() as u64;
        }
    }

    /// Whether both maps agree on their size and on the outcome that expires next.
    pub fn is_consistent(&self) -> bool {
        let is_known = |(at, key): &_| self.by_id.get(key).is_some_and(|outcome| outcome.kept_until == *at);
        self.by_id.len() == self.by_expiry.len() && self.by_expiry.first().is_none_or(|(next, ())| is_known(next))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fills a table with copies of `result` until it refuses, and returns how many it took.
    fn capacity(result: &Result<Reply, Rejection>) -> usize {
        let id = |number: usize| number.to_string().parse::<RequestId>().unwrap();
        let (mut table, mut now, mut count) = (Outcomes::default(), Stamp::default(), 0);
        while table.admit(&id(count), now, false).is_ok() && count <= MAX_OUTCOMES {
            table.insert(None, &id(count), &Command::AdvanceClock, result, Revision(1), now);
            count += 1;
        }
        now.cluster_time = now.cluster_time + RequestId::RETENTION;
        table.remove_expired(now.cluster_time);
        assert_eq!(table.admit(&id(count), now, false), Err(Rejection::Busy { retry_after: Millis(1000) }));
        assert_eq!(table.admit(&id(count), now, true), Ok(()), "urgent commands have a reserve");
        assert_eq!(table.by_id.len(), count, "nothing is dropped early");
        table.remove_expired(now.cluster_time + Millis(1));
        assert_eq!(table.admit(&id(count), now, false), Ok(()));
        assert_eq!(table.by_id.len(), count - MAX_REMOVED_PER_ENTRY);
        count
    }

    #[test]
    fn full_table_refuses_new_ids_and_uses_bounded_memory() {
        let used = allocation_counter::measure(|| assert_eq!(capacity(&Ok(Reply::Done)), MAX_OUTCOMES));
        assert!(used.bytes_max < 128 << 20, "{used:?}");
    }

    #[test]
    fn large_outcomes_fill_the_table_sooner() {
        assert_eq!(capacity(&Err(Rejection::AlreadySo("x".repeat(1 << 19).as_str().into()))), 128);
    }
}
