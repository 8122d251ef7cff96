//! The common interface to Rollcall and etcd.

use anyhow::Result;

use crate::client::Client;
use crate::connection::Connection;
use crate::drive::Acknowledged;

/// The number of peers in each cluster.
pub const MEMBERS: usize = 3;

/// A cluster of three peers on this machine's disk.
pub trait System {
    /// The display name.
    const NAME: &'static str;

    /// The peers' addresses, leader first, so that a single client talks to the leader in both systems.
    fn addresses(&self) -> &[String];

    /// Connects to one peer with a client's credentials.
    async fn connect(&self, address: &str) -> Result<Connection>;

    /// Creates a client that uses `connection`.
    fn client(&self, connection: Connection) -> Client;

    /// Waits until all peers run, agree on a leader and have caught up. Returns the leader's address.
    async fn await_ready(&mut self) -> Result<String>;

    /// Kills a peer with SIGKILL.
    fn kill(&mut self, address: &str) -> Result<()>;

    /// Starts a peer that was killed.
    fn start_member(&mut self, address: &str) -> Result<()>;

    /// Checks that every acknowledged write is stored unchanged.
    ///
    /// # Errors
    /// Names the first missing or changed write.
    async fn read_back(&self, run: &str, acknowledged: &[Acknowledged]) -> Result<()>;

    /// Creates `count` clients, each with its own connection, spread over the peers.
    async fn clients(&self, count: usize) -> Result<Vec<Client>> {
        let mut clients = Vec::with_capacity(count);
        for address in self.addresses().iter().cycle().take(count) {
            clients.push(self.client(self.connect(address).await?));
        }
        Ok(clients)
    }
}

/// Moves the leader's address to the front.
pub fn put_first(addresses: &mut [String], leader: &str) {
    addresses.sort_by_key(|address| address != leader);
}
