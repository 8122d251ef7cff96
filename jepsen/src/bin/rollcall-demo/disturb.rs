//! Injects the demo's two faults: it kills the leader, and cuts the power of the node being updated. With `--on-peers`
//! it instead cuts the power of each node that hosts a peer, during that node's step.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use rollcall_jepsen::procfs;
use rollcall_jepsen::screen::Tone;
use rollcall_proto::v1::{Phase, Rollout, Step};

use crate::demo_cluster::DemoCluster;
use crate::progress::is_under_way;

/// The index of the step in which the leader is killed. It updates a replica.
const LEADER_DIES_IN_STEP: usize = 1;

/// The index of the step with the power cut. It updates the first primary, which is a replica after its drain.
const POWER_GOES_IN_STEP: usize = 3;

/// The killed leader's downtime. It is longer than an election.
const PEER_AWAY: Duration = Duration::from_secs(4);

/// The node's downtime, about that of a quick reboot.
const NODE_AWAY: Duration = Duration::from_secs(3);

/// A process to restart.
#[derive(Debug)]
enum Away {
    Peer(String),
    Node(String),
}

/// A machine that went down with its peer.
#[derive(Debug)]
pub struct CutMachine {
    /// The node.
    pub node: String,
    /// The peer's address.
    pub peer: String,
    /// The leader's address just before the cut.
    pub leader: String,
}

/// Injects the faults and remembers them.
#[derive(Debug, Default)]
pub struct Disturber {
    /// The peer that was killed while it led.
    pub killed_peer: Option<String>,
    /// The node whose power was cut.
    pub cut_node: Option<String>,
    /// The machines of peers whose power was cut.
    pub cut_machines: Vec<CutMachine>,
    away: Vec<(tokio::time::Instant, Away)>,
}

impl Disturber {
    /// Injects a fault if the rollout has reached its trigger.
    pub async fn look(&mut self, cluster: &mut DemoCluster, rollout: &Rollout) -> Result<()> {
        let Some((place, step)) = rollout.steps.iter().enumerate().find(|(_, step)| is_under_way(step.phase())) else {
            return Ok(());
        };
        if !cluster.hosts.is_empty() {
            return self.cut_peer_machine(cluster, step).await;
        }
        if place == LEADER_DIES_IN_STEP && self.killed_peer.is_none() && has_begun_to_stop(step) {
            self.kill_leader(cluster, step).await?;
        }
        if place == POWER_GOES_IN_STEP && self.cut_node.is_none() && step.phase() == Phase::Verifying {
            self.cut_power(cluster, step)?;
        }
        Ok(())
    }

    /// The time of the next restart.
    pub fn next_return(&self) -> Option<tokio::time::Instant> {
        self.away.iter().map(|(at, _)| *at).min()
    }

    /// Restarts the processes whose downtime is over.
    pub fn bring_back(&mut self, cluster: &mut DemoCluster) -> Result<()> {
        let now = tokio::time::Instant::now();
        let (due, away) = std::mem::take(&mut self.away).into_iter().partition(|(at, _)| *at <= now);
        self.away = away;
        let due: Vec<(tokio::time::Instant, Away)> = due;
        for (_, who) in due {
            match who {
                Away::Peer(address) => {
                    let peer = cluster.processes.peer_at(&address)?;
                    peer.start()?;
                    let name = peer.name.clone();
                    cluster.screen.say(&format!("{name} restarts"));
                }
                Away::Node(name) => {
                    cluster.processes.agent_named(&name)?.start()?;
                    cluster.screen.say(&format!("{name} is back: its agent starts and reads its step journal"));
                }
            }
        }
        Ok(())
    }

    /// Cuts the power of a node that hosts a peer, once its service is being stopped.
    async fn cut_peer_machine(&mut self, cluster: &mut DemoCluster, step: &Step) -> Result<()> {
        let node = &step.node_name;
        let Some(peer) = cluster.hosts.get(node).cloned() else { return Ok(()) };
        if !has_begun_to_stop(step) || self.cut_machines.iter().any(|cut| cut.node == *node) {
            return Ok(());
        }
        let leader = cluster.api.leader_address().await?;
        cluster.processes.peer_at(&peer)?.kill()?;
        self.away.push((tokio::time::Instant::now() + NODE_AWAY, Away::Peer(peer.clone())));
        self.cut_power(cluster, step)?;
        cluster.screen.say(&format!("the peer at {peer} went down too; the leader is {leader}"));
        self.cut_machines.push(CutMachine { node: node.clone(), peer, leader });
        Ok(())
    }

    async fn kill_leader(&mut self, cluster: &mut DemoCluster, step: &Step) -> Result<()> {
        let address = cluster.api.leader_address().await?;
        let peer = cluster.processes.peer_at(&address)?;
        peer.kill()?;
        let name = peer.name.clone();
        let what = format!("SIGKILL to the leader, {name}, while {} is down", step.node_name);
        cluster.screen.say(&cluster.screen.tint(Tone::Yellow, &what));
        self.killed_peer = Some(name);
        self.away.push((tokio::time::Instant::now() + PEER_AWAY, Away::Peer(address)));
        Ok(())
    }

    fn cut_power(&mut self, cluster: &mut DemoCluster, step: &Step) -> Result<()> {
        let node = step.node_name.clone();
        let look = cluster.redis.seen.ask(|seen| seen.latest.get(&node).cloned()).unwrap_or_default();
        let count = cluster.processes.agent_named(&node)?.cut_power()?;
        if look.pid.is_some_and(procfs::is_alive) {
            bail!("the power of {node} was cut, but its Redis is still running");
        }
        cluster.redis.witness.killed(&node, "all")?;
        let role = match look.primary {
            Some(true) => "a primary",
            Some(false) => "a replica since its drain",
            None => "of unknown role",
        };
        let what = format!("power cut: SIGKILL to the agent of {node} and its Redis, {role} ({count} processes)");
        cluster.screen.say(&cluster.screen.tint(Tone::Yellow, &what));
        self.cut_node = Some(node);
        let name = self.cut_node.clone().context("just set")?;
        self.away.push((tokio::time::Instant::now() + NODE_AWAY, Away::Node(name)));
        Ok(())
    }
}

/// Whether the step's node is down, or about to be.
fn has_begun_to_stop(step: &Step) -> bool {
    matches!(step.phase(), Phase::Stopping | Phase::Installing | Phase::Starting | Phase::Verifying)
}
