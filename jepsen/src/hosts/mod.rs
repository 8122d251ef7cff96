//! The peers and nodes of a run. Each is a set of namespaces on a shared bridge, with a disk that loses unsynced data
//! in a power cut.

pub mod care;
pub mod door;
pub mod evidence;
pub mod host;
pub mod layout;
pub mod reboots;
pub mod secure;
pub mod sight;
pub mod switches;
pub mod tool;
pub mod turnover;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::binaries::Binaries;
use crate::power::machine::End;
use crate::redis::live::LiveCluster;
use crate::witness::Witness;
use door::Door;
use host::Host;
use reboots::Reboots;
use secure::Admin;
use sight::Lookout;
use switches::Switches;
use turnover::Turnover;

/// BOUND: the wait for all peers to serve after the faults end. It covers a restart, an election and a catch-up on a
/// busy machine.
pub const RECOVERED_WITHIN: Duration = Duration::from_secs(60);

/// All hosts. Dropping this powers them off.
#[derive(Debug)]
pub struct Hosts {
    /// The peers, ordered by name.
    pub peers: Vec<Host>,
    /// The nodes, ordered by name.
    pub nodes: Vec<Host>,
    /// The machines that will become peers, in that order.
    pub spares: Vec<Host>,
    /// The former peers, which are off for good.
    pub retired: Vec<Host>,
    /// The changes that have made spares peers, and retired others.
    pub turnover: Turnover,
    /// A connection to each peer. Those to spare and retired machines are not in use.
    pub doors: Vec<Door>,
    /// The admin of a secure cluster. `doors` use that person's key.
    pub admin: Option<Admin>,
    /// A folder that the hooks of all nodes share.
    pub site: PathBuf,
    /// The reboots that nodes have asked for.
    pub reboots: Reboots,
    /// The nodes that clients want switched off or on.
    pub switches: Switches,
    /// Polls each peer's status.
    pub lookout: Lookout,
    /// Records hook runs and kills.
    pub witness: Arc<Witness>,
    /// The Redis Cluster on the nodes, once the Redis workload has formed it.
    pub redis: Option<Arc<LiveCluster>>,
    /// Reports machines that stop.
    pub ends: UnboundedReceiver<End>,
    /// The binaries for upgrade faults.
    pub next_release: Binaries,
    /// The names and old ids of peers that must be removed, wiped and added again.
    pub to_rebuild: Vec<(String, u64)>,
    /// The hosts that no packet reaches, each with the number of the fault.
    pub cut_links: Vec<(usize, String)>,
}

impl Hosts {
    /// Peers, then nodes.
    pub fn all(&self) -> impl Iterator<Item = &Host> {
        self.peers.iter().chain(&self.nodes)
    }

    /// The host of that name, even if it is spare or retired.
    pub fn named(&self, name: &str) -> Result<&Host> {
        let mut all = self.all().chain(&self.spares).chain(&self.retired);
        all.find(|host| host.name() == name).with_context(|| format!("no host named {name}"))
    }

    /// Like [`Self::named`], but mutable.
    pub fn named_mut(&mut self, name: &str) -> Result<&mut Host> {
        let mut all = self.peers.iter_mut().chain(&mut self.nodes).chain(&mut self.spares).chain(&mut self.retired);
        all.find(|host| host.name() == name).with_context(|| format!("no host named {name}"))
    }

    /// The Redis Cluster, for the faults that need one.
    pub fn redis(&self) -> Result<Arc<LiveCluster>> {
        self.redis.clone().context("this run has no Redis Cluster")
    }

    /// The leader according to the latest poll.
    pub fn leader(&self) -> Option<&Host> {
        let address = self.lookout.leader_address()?;
        self.peers.iter().find(|peer| peer.grpc() == address)
    }

    /// A connection to the leader, or to the first peer if there is none.
    pub fn door(&self) -> Result<&Door> {
        let name = self.leader().or(self.peers.first()).map(Host::name);
        self.doors.iter().find(|door| Some(door.name.as_str()) == name).context("no peers")
    }

    /// Connections for a client. In a secure cluster it is the person `name`, an operator of the groups that match.
    pub async fn doors_for(&self, name: &str, groups: &str) -> Result<Vec<Door>> {
        let Some(admin) = &self.admin else { return Ok(self.doors.clone()) };
        let tls = admin.add_operator(name, groups).await?;
        self.doors.iter().map(|door| door.with_key(&tls)).collect()
    }

    /// A peer's id according to the most up-to-date status.
    pub fn peer_id_of(&self, name: &str) -> Option<u64> {
        let grpc = self.named(name).ok()?.grpc().to_owned();
        let latest = self.lookout.latest();
        let newest = latest.values().max_by_key(|status| status.revision)?;
        newest.peers.iter().find(|peer| peer.address == grpc).map(|peer| peer.peer_id)
    }

    /// Adds peers that report damaged data to `to_rebuild`, if their id is known.
    pub fn find_damaged(&mut self) {
        let is_known = |name: &str| self.to_rebuild.iter().any(|(known, _)| known == name);
        let damaged = self.peers.iter().filter(|peer| !is_known(peer.name()) && peer.asks_to_be_rebuilt().is_some());
        let found: Vec<_> =
            damaged.filter_map(|peer| Some((peer.name().to_owned(), self.peer_id_of(peer.name())?))).collect();
        self.to_rebuild.extend(found);
    }

    /// Describes a peer that is not serving, if there is one. A running process is not enough: a damaged peer restarts
    /// in a loop.
    pub fn unavailable_peer(&self) -> Option<String> {
        let latest = self.lookout.latest();
        let serves = |peer: &Host| latest.get(peer.name()).is_some_and(|status| status.condition == "serving");
        self.peers.iter().find_map(|peer| match peer.living() {
            Ok(_) if serves(peer) => None,
            Ok(_) => Some(format!("{} doesn't serve", peer.name())),
            Err(why) => Some(why),
        })
    }

    /// Returns why a peer's data must not be destroyed now. `None` means that the others form a quorum that can add it
    /// again.
    pub fn cannot_spare_a_peer(&self) -> Option<String> {
        if !self.to_rebuild.is_empty() {
            return Some("another peer has to be rebuilt first".to_owned());
        }
        let ill = self.peers.iter().find(|peer| peer.machine.ailment().is_failing());
        ill.map(|peer| format!("the disk of {} is failing", peer.name())).or_else(|| self.unavailable_peer())
    }

    /// Cuts a host's power, waits until its processes are gone, and returns what its disk lost.
    pub async fn cut_power(&mut self, name: &str) -> Result<crate::power::disk::Loss> {
        let host = self.named_mut(name)?;
        let loss = host.machine.cut_power().await?;
        if !host.is_peer() {
            self.witness.killed(name, "all")?;
        }
        Ok(loss)
    }

    /// Waits until the leader reaches all voters and they have caught up. Returns the time taken.
    pub async fn await_recovery(&self) -> Result<Duration> {
        let begun = tokio::time::Instant::now();
        // The highest revision when all peers were first back. Every peer must reach it.
        let mut goal = None;
        // Wait until every peer has been polled again.
        tokio::time::sleep(2 * sight::POLL_TIMEOUT).await;
        loop {
            let latest = self.lookout.latest();
            let whole = latest.len() == self.peers.len()
                && latest.values().all(|status| status.condition == "serving")
                && latest.values().any(|status| {
                    status.leader_peer_id == status.answering_peer_id
                        && status.peers.len() == self.peers.len()
                        && status.peers.iter().all(|peer| peer.voter && peer.reachable)
                });
            if whole {
                let goal = *goal.get_or_insert(latest.values().map(|status| status.revision).max().unwrap_or_default());
                if latest.values().all(|status| status.revision >= goal) {
                    return Ok(begun.elapsed());
                }
            }
            if begun.elapsed() > RECOVERED_WITHIN {
                let stands: Vec<String> = latest
                    .iter()
                    .map(|(name, status)| {
                        let voters = status.peers.iter().filter(|peer| peer.voter).count();
                        format!("{name} {} with {voters} voters at revision {}", status.condition, status.revision)
                    })
                    .collect();
                bail!("the peers have not recovered after {RECOVERED_WITHIN:?}: {}", stands.join(", "));
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}
