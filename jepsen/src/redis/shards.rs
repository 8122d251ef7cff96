//! Which members form each shard, according to Redis alone, and what the samplers saw of each shard.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result};

use crate::availability::{Availability, Outage};
use crate::check::width::widest;
use crate::redis::link::Link;
use crate::redis::sampler::Member;

/// The names of the members of each shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shards(pub BTreeSet<BTreeSet<String>>);

impl Shards {
    /// Asks each member of a healthy cluster. A primary and its replicas have the same replication id.
    pub async fn read(members: &[Member]) -> Result<Self> {
        let mut ids = Vec::new();
        for member in members {
            let info: String = Link::connect(member.address).await?.ask(&["INFO", "replication"]).await?;
            let id = info.lines().find_map(|line| line.strip_prefix("master_replid:"));
            ids.push((member.name.clone(), id.context("INFO has no replication id")?.to_owned()));
        }
        Ok(Self::group_by(ids))
    }

    /// Groups members by the name or id of their shard.
    pub fn group_by<K: Ord>(members: impl IntoIterator<Item = (String, K)>) -> Self {
        let mut shards = BTreeMap::<K, BTreeSet<String>>::new();
        for (member, shard) in members {
            shards.entry(shard).or_default().insert(member);
        }
        Self(shards.into_values().collect())
    }

    /// The most members of one shard whose outages overlap.
    pub fn widest(&self, outages: &[Outage]) -> Vec<String> {
        let mut by_member = BTreeMap::<&String, Vec<Outage>>::new();
        outages.iter().for_each(|outage| by_member.entry(&outage.member).or_default().push(outage.clone()));
        let of_shard = |shard: &BTreeSet<String>| {
            let own: Vec<Outage> = shard.iter().filter_map(|member| by_member.get(member)).flatten().cloned().collect();
            widest(&own).1
        };
        self.0.iter().map(of_shard).max_by_key(Vec::len).unwrap_or_default()
    }

    /// The fewest shards that had a primary up at one time, between `from` and `to`.
    ///
    /// The members are sampled at different times, so a handover can look like a short gap. Gaps up to `resolution` do
    /// not count.
    pub fn fewest_primaries(&self, seen: &Availability, from: Duration, to: Duration, resolution: Duration) -> usize {
        let outage_edges = seen.outages.iter().flat_map(|outage| [Some(outage.from), outage.to]).flatten();
        let changes = outage_edges.chain(seen.roles.iter().map(|(at, _, _)| *at));
        let times: BTreeSet<Duration> = changes.filter(|at| (from..to).contains(at)).chain([from, to]).collect();
        let is_primary_up = |member: &String, at: Duration| {
            let covers = |outage: &Outage| outage.from <= at && outage.to.is_none_or(|to| at < to);
            seen.was_primary(member, at) == Some(true)
                && !seen.outages.iter().any(|outage| outage.member == *member && covers(outage))
        };
        let mut gaps = Vec::new();
        for (number, shard) in self.0.iter().enumerate() {
            let mut since = None;
            for &at in &times {
                if at < to && !shard.iter().any(|member| is_primary_up(member, at)) {
                    since.get_or_insert(at);
                } else if let Some(from) = since.take().filter(|since| at - *since > resolution) {
                    gaps.push(Outage { member: number.to_string(), from, to: Some(at), why: String::new() });
                }
            }
        }
        self.0.len() - widest(&gaps).0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::availability::Look;

    const PRIMARY: Option<bool> = Some(true);
    const REPLICA: Option<bool> = Some(false);
    const DOWN: Option<bool> = None;

    fn shards() -> Shards {
        Shards::group_by(["a1", "a2", "b1", "b2"].map(|name| (name.to_owned(), &name[..1])))
    }

    /// The samples of a cluster whose primaries are `a1` and `b1` at first.
    fn seen(samples: &[(u64, &str, Option<bool>)]) -> Availability {
        let mut seen = Availability::default();
        let first = [(0, "a1", PRIMARY), (0, "a2", REPLICA), (0, "b1", PRIMARY), (0, "b2", REPLICA)];
        for &(ms, member, primary) in first.iter().chain(samples) {
            let ailment = primary.is_none().then(|| "does not answer".to_owned());
            seen.add(Duration::from_millis(ms), member, Look { ailment, primary, ..Look::default() });
        }
        seen
    }

    fn fewest_primaries(samples: &[(u64, &str, Option<bool>)]) -> usize {
        let [from, to, resolution] = [0, 9_000, 200].map(Duration::from_millis);
        shards().fewest_primaries(&seen(samples), from, to, resolution)
    }

    #[test]
    fn only_members_of_one_shard_count_together() {
        let apart = [(10, "a2", DOWN), (10, "b2", DOWN), (20, "a2", REPLICA), (30, "a1", DOWN)];
        assert_eq!(shards().widest(&seen(&apart).outages).len(), 1);
        assert_eq!(shards().widest(&seen(&[(10, "b2", DOWN), (30, "b1", DOWN)]).outages), ["b1", "b2"]);
    }

    #[test]
    fn shard_has_no_primary_until_one_returns_or_takes_over() {
        assert_eq!(fewest_primaries(&[(10, "a2", DOWN), (10, "b2", DOWN)]), 2);
        assert_eq!(fewest_primaries(&[(10, "a1", DOWN), (60, "a2", PRIMARY)]), 2, "a handover");
        assert_eq!(fewest_primaries(&[(10, "a1", DOWN), (900, "a1", PRIMARY), (900, "b1", DOWN)]), 1);
        assert_eq!(fewest_primaries(&[(10, "a1", DOWN), (500, "b1", REPLICA), (900, "a2", PRIMARY)]), 0);
    }
}
