//! Sends commands to the primary of their key, and follows `MOVED` and `ASK`.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::SocketAddr;

use redis::{FromRedisValue, RedisResult};

use crate::clock::Clock;
use crate::redis::ledger::Ledger;
use crate::redis::link::{Link, redirected_to};
use crate::redis::slots::slot_of;
use crate::redis::topology::Topology;

/// Milliseconds that a replica has to confirm a write.
const CONFIRMED_WITHIN_MS: &str = "250";

/// BOUND: redirections per command. A failover or a slot that moves causes one or two.
const REDIRECTIONS: usize = 5;

/// The connections of one task.
pub struct Client {
    topology: Topology,
    links: BTreeMap<SocketAddr, Link>,
}

impl Client {
    /// A client that connects on demand.
    pub fn new(topology: Topology) -> Self {
        Self { topology, links: BTreeMap::new() }
    }

    /// Writes a key. Returns the primary that accepted it, or `None` if the outcome is unknown.
    pub async fn set(&mut self, key: &str, value: &str) -> Option<SocketAddr> {
        self.send::<String>(key, &["SET", key, value]).await.map(|(primary, _)| primary)
    }

    /// Whether a replica of `primary` confirms this client's writes.
    pub async fn is_confirmed(&mut self, primary: SocketAddr) -> bool {
        let answer = self.ask::<i64>(primary, false, &["WAIT", "1", CONFIRMED_WITHIN_MS]).await;
        if answer.is_err() {
            self.give_up(primary).await;
        }
        answer.is_ok_and(|replica_count| replica_count >= 1)
    }

    /// Reads an acknowledged key, and records the answer. A failed read is no evidence of a loss.
    pub async fn read_back(&mut self, key: &str, ledger: &Ledger, clock: Clock) {
        let began = clock.now();
        if let Some((_, found)) = self.send(key, &["GET", key]).await {
            ledger.read(key, found, began..clock.now());
        }
    }

    async fn send<T: FromRedisValue>(&mut self, key: &str, words: &[&str]) -> Option<(SocketAddr, T)> {
        let slot = slot_of(key);
        if self.topology.primary_of(slot).is_none() {
            self.topology.refresh().await.ok()?;
        }
        let mut primary = self.topology.primary_of(slot)?;
        let mut is_asking = false;
        for _ in 0..REDIRECTIONS {
            let error = match self.ask(primary, is_asking, words).await {
                Ok(answer) => return Some((primary, answer)),
                Err(error) => error,
            };
            let Some(elsewhere) = redirected_to(&error) else {
                self.give_up(primary).await;
                return None;
            };
            primary = elsewhere;
            // The slot is being moved, and only this key is known to belong to the other primary.
            is_asking = error.code() == Some("ASK");
            if !is_asking {
                self.topology.moved(slot, elsewhere);
            }
        }
        None
    }

    async fn ask<T: FromRedisValue>(&mut self, server: SocketAddr, is_asking: bool, words: &[&str]) -> RedisResult<T> {
        let link = match self.links.entry(server) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Link::connect(server).await?),
        };
        if is_asking {
            link.ask::<String>(&["ASKING"]).await?;
        }
        link.ask(words).await
    }

    /// Drops the connection. Another member may serve its slots now.
    async fn give_up(&mut self, server: SocketAddr) {
        self.links.remove(&server);
        // The next failure asks again.
        let _ = self.topology.refresh().await;
    }
}
