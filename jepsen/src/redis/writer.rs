//! A client that writes to one shard and reads back what was acknowledged to it.
//!
//! Redis replicates asynchronously: a write counts as acknowledged only once a replica has confirmed it, so each `SET`
//! is followed by `WAIT 1` on the same connection. A shard whose replica is away therefore acknowledges nothing; its
//! writers wait, those of the other shards don't.

use rand::seq::IndexedRandom;
use tokio_stream::StreamExt;

use crate::clock::Clock;
use crate::redis::client::Client;
use crate::redis::ledger::{Fate, Ledger, Write};
use crate::redis::scale::Scale;
use crate::redis::slots::{SLOT_COUNT, slot_of};
use crate::redis::topology::Topology;

/// The number of writes between two reads of an acknowledged key.
const READ_EVERY: u64 = 5;

/// One client.
pub struct Writer {
    name: String,
    shard: usize,
    /// If there are any, each key has one of these hash tags.
    tags: Vec<String>,
    scale: Scale,
    client: Client,
    ledger: Ledger,
    clock: Clock,
    acknowledged: Vec<String>,
}

impl Writer {
    /// A client named `name` for the slots that one shard has at first.
    pub fn new(name: String, shard: usize, scale: Scale, topology: Topology, ledger: Ledger, clock: Clock) -> Self {
        let client = Client::new(topology);
        Self { name, shard, tags: Vec::new(), scale, client, ledger, clock, acknowledged: Vec::new() }
    }

    /// Writes only to these slots.
    #[must_use]
    pub fn only_to(self, slots: std::ops::Range<u16>) -> Self {
        let tag_of = |slot| (0_u32..).map(|number| number.to_string()).find(|tag| slot_of(tag) == slot);
        Self { tags: slots.filter_map(tag_of).collect(), ..self }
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
        let key = match self.tags.choose(&mut rand::rng()) {
            Some(tag) => format!("{{{tag}}}{}:{number}", self.name),
            None => key_in_shard(&self.name, number, self.shard, self.scale.shard_count),
        };
        let value = format!("{}:{number}", self.name);
        let accepted_by = self.client.set(&key, &value).await;
        let mut fate = Fate::Unknown;
        if let Some(primary) = accepted_by
            && self.client.is_confirmed(primary).await
        {
            fate = Fate::Acknowledged;
            self.acknowledged.push(key.clone());
        }
        self.ledger.wrote(Write { key, value, fate, shard: self.shard, ended_at: self.clock.now(), accepted_by });
    }

    async fn read_one_back(&mut self) {
        let Some(key) = self.acknowledged.choose(&mut rand::rng()) else { return };
        self.client.read_back(key, &self.ledger, self.clock).await;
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
