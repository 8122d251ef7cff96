//! A client that writes to one shard and reads back what was acknowledged to it.
//!
//! Redis replicates asynchronously: a write counts as acknowledged only once a replica has confirmed it, so each `SET`
//! is followed by `WAIT 1` on the same connection. A shard whose replica is away therefore acknowledges nothing; its
//! writers wait, those of the other shards don't.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use rand::Rng;
use redis::{RedisError, RedisResult};
use tokio_stream::StreamExt;

use crate::clock::Clock;
use crate::redis::ledger::{Fate, Ledger, Write};
use crate::redis::link::{Link, redirected_to};
use crate::redis::scale::Scale;
use crate::redis::slots::{SLOT_COUNT, slot_of};
use crate::redis::topology::Topology;

/// Milliseconds that a replica has to confirm a write.
const CONFIRMED_WITHIN_MS: &str = "250";

/// BOUND: redirections per write. A failover causes one or two.
const REDIRECTIONS: usize = 5;

/// The number of writes between two reads of an acknowledged key.
const READ_EVERY: u64 = 5;

/// One client.
pub struct Writer {
    name: String,
    shard: usize,
    scale: Scale,
    topology: Topology,
    ledger: Ledger,
    clock: Clock,
    links: BTreeMap<SocketAddr, Link>,
    acknowledged: Vec<(String, String)>,
}

/// How an operation failed.
enum Failure {
    /// It certainly had no effect, and may be tried elsewhere.
    Redirected,
    /// The outcome is unknown.
    Unknown,
}

impl Writer {
    /// A client named `name` for one shard.
    pub fn new(name: String, shard: usize, scale: Scale, topology: Topology, ledger: Ledger, clock: Clock) -> Self {
        Self { name, shard, scale, topology, ledger, clock, links: BTreeMap::new(), acknowledged: Vec::new() }
    }

    /// Writes until it is aborted. The write in flight at that moment is not recorded.
    pub async fn run(mut self) {
        let mut ticks = tokio_stream::wrappers::IntervalStream::new(tokio::time::interval(self.scale.write_every));
        let mut number: u64 = 0;
        while ticks.next().await.is_some() {
            number += 1;
            self.write(number).await;
            if number.is_multiple_of(READ_EVERY) {
                self.read_one_back().await;
            }
        }
    }

    async fn write(&mut self, number: u64) {
        let key = key_in_shard(&self.name, number, self.shard, self.scale.shard_count);
        let value = format!("{}:{number}", self.name);
        let mut fate = Fate::Unknown;
        for _ in 0..REDIRECTIONS {
            match self.set_and_wait(&key, &value).await {
                Ok(confirmed_by) => {
                    fate = if confirmed_by >= 1 { Fate::Acknowledged } else { Fate::Unknown };
                    break;
                }
                Err(Failure::Redirected) => {}
                Err(Failure::Unknown) => break,
            }
        }
        if fate == Fate::Acknowledged {
            self.acknowledged.push((key.clone(), value.clone()));
        }
        self.ledger.wrote(Write { key, value, fate, shard: self.shard, ended_at: self.clock.now() });
    }

    async fn set_and_wait(&mut self, key: &str, value: &str) -> Result<i64, Failure> {
        let slot = slot_of(key);
        let primary = self.primary_of(slot).await?;
        let link = self.link_to(primary).await?;
        let answer: RedisResult<i64> = async {
            link.ask::<String>(&["SET", key, value]).await?;
            link.ask::<i64>(&["WAIT", "1", CONFIRMED_WITHIN_MS]).await
        }
        .await;
        match answer {
            Ok(confirmed_by) => Ok(confirmed_by),
            Err(error) => Err(self.classify(slot, primary, &error).await),
        }
    }

    async fn read_one_back(&mut self) {
        if self.acknowledged.is_empty() {
            return;
        }
        let (key, value) = self.acknowledged[rand::rng().random_range(0..self.acknowledged.len())].clone();
        for _ in 0..REDIRECTIONS {
            let slot = slot_of(&key);
            let Ok(primary) = self.primary_of(slot).await else { return };
            let Ok(link) = self.link_to(primary).await else { return };
            match link.ask::<Option<String>>(&["GET", &key]).await {
                Ok(found) => {
                    let missed = (found.as_ref() != Some(&value))
                        .then(|| format!("{key} was {found:?} at {:.2} s", self.clock.now().as_secs_f64()));
                    return self.ledger.read(missed);
                }
                // A failed read is no evidence of a loss.
                Err(error) => match self.classify(slot, primary, &error).await {
                    Failure::Redirected => {}
                    Failure::Unknown => return,
                },
            }
        }
    }

    async fn primary_of(&self, slot: u16) -> Result<SocketAddr, Failure> {
        if self.topology.primary_of(slot).is_none() {
            self.topology.refresh().await.map_err(|_| Failure::Unknown)?;
        }
        self.topology.primary_of(slot).ok_or(Failure::Unknown)
    }

    async fn link_to(&mut self, primary: SocketAddr) -> Result<&mut Link, Failure> {
        if !self.links.contains_key(&primary) {
            let Ok(link) = Link::connect(primary).await else {
                // The primary of these slots may have changed.
                let _ = self.topology.refresh().await;
                return Err(Failure::Unknown);
            };
            self.links.insert(primary, link);
        }
        self.links.get_mut(&primary).ok_or(Failure::Unknown)
    }

    /// Classifies an error and updates the slot map.
    async fn classify(&mut self, slot: u16, primary: SocketAddr, error: &RedisError) -> Failure {
        if error.code() == Some("MOVED")
            && let Some(elsewhere) = redirected_to(error)
        {
            self.topology.moved(slot, elsewhere);
            return Failure::Redirected;
        }
        self.links.remove(&primary);
        let _ = self.topology.refresh().await;
        Failure::Unknown
    }
}

/// A unique key in `shard` for a writer's n-th write.
fn key_in_shard(writer: &str, number: u64, shard: usize, shard_count: usize) -> String {
    let mut salt = 0_u32;
    loop {
        let key = format!("{writer}:{number}:{salt}");
        if usize::from(slot_of(&key)) * shard_count / usize::from(SLOT_COUNT) == shard {
            return key;
        }
        salt += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD_COUNT: usize = 10;

    #[test]
    fn keys_fall_into_their_shard_and_differ() {
        let mut keys = std::collections::BTreeSet::new();
        for shard in 0..SHARD_COUNT {
            for number in 0..100 {
                let key = key_in_shard("w", number, shard, SHARD_COUNT);
                assert_eq!(usize::from(slot_of(&key)) * SHARD_COUNT / usize::from(SLOT_COUNT), shard);
                assert!(keys.insert(format!("{shard}/{key}")));
            }
        }
    }
}
