//! Follows a rollout and makes each planned power cut once.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rollcall_jepsen::power::disk::Loss;
use rollcall_jepsen::power::machine::{End, Machine};
use rollcall_jepsen::redis::deployment::NODE_COUNT;
use rollcall_jepsen::report::seconds;
use rollcall_jepsen::screen::Tone;
use rollcall_jepsen::witness::HeldHook;
use rollcall_proto::ShortName;
use rollcall_proto::v1::{Phase, Rollout, RolloutStatus};
use tokio::time::Instant;

use crate::plan::{Moment, Plan, Point};
use crate::power_cut_cluster::{PowerCutCluster, wait_until_listening};

/// BOUND: the time without a phase change. It exceeds a Raft election plus a Redis election.
const MOVES_WITHIN: Duration = Duration::from_secs(90);

/// How often to check whether a paused rollout can be resumed.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The downtime of a machine that reboots itself.
const REBOOT_TAKES: Duration = Duration::from_millis(500);

/// A completed power cut.
#[derive(Debug, Clone)]
pub struct Cut {
    /// The step and phase boundary that triggered it.
    pub point: Point,
    /// The machine that lost power: the step's node or a peer.
    pub machine: String,
    /// The node's boot id before the cut.
    pub boot: String,
    /// The unsynced data that was lost.
    pub loss: Loss,
}

/// The faults of one rollout.
#[derive(Debug, Default)]
pub struct Done {
    /// Cuts of nodes.
    pub nodes: BTreeMap<Point, Cut>,
    /// Cuts of peers.
    pub peers: Vec<Cut>,
    /// Nodes that rebooted themselves, once for each time.
    pub reboots: Vec<String>,
    /// How often the rollout was resumed after a cut made an updated member unhealthy.
    pub resumed_count: usize,
}

/// Executes a plan.
pub struct Cutter<'a> {
    plan: &'a Plan,
    rollout_id: String,
    /// The faults so far.
    pub done: Done,
    /// The time at which each powered-off machine restarts.
    away: BTreeMap<String, Instant>,
    printed: BTreeMap<String, Phase>,
    /// The revision of the latest resume.
    resumed_at: u64,
}

impl<'a> Cutter<'a> {
    /// For one rollout.
    pub fn new(plan: &'a Plan, rollout_id: &str) -> Self {
        let (done, away, printed) = (Done::default(), BTreeMap::new(), BTreeMap::new());
        Self { plan, rollout_id: rollout_id.to_owned(), done, away, printed, resumed_at: 0 }
    }

    /// Follows the rollout until it ends or needs an operator. All machines have power on return.
    pub async fn follow(&mut self, cluster: &mut PowerCutCluster) -> Result<Rollout> {
        let mut held = cluster.redis.witness.hold();
        let mut watch = cluster.api.watch(&self.rollout_id);
        let mut at_rest: Option<Rollout> = None;
        let mut moved_at = Instant::now();
        loop {
            if self.away.is_empty()
                && let Some(rollout) = &at_rest
            {
                if !self.waits_for_a_member(rollout) {
                    return Ok(rollout.clone());
                }
                if self.resume_if_all_are_healthy(cluster).await? {
                    (at_rest, moved_at) = (None, Instant::now());
                }
            }
            let next_return = self.away.values().min().copied();
            tokio::select! {
                hook = held.recv() => self.handle_hook(cluster, hook.context("the witness is gone")?).await?,
                end = cluster.ends.recv() => self.handle_exit(cluster, end.context("no machine is left")?).await?,
                state = watch.next(), if at_rest.is_none() => {
                    let state = state.context("the watch ended too early")?;
                    // Skip states from before the resume.
                    if state.revision < self.resumed_at {
                        continue;
                    }
                    let rollout = state.rollout.context("a state without its rollout")?;
                    if self.print_progress(cluster, &rollout) {
                        moved_at = Instant::now();
                    }
                    at_rest = Some(rollout).filter(is_at_rest);
                }
                () = until(next_return) => self.bring_back(cluster).await?,
                () = tokio::time::sleep(POLL_INTERVAL), if at_rest.is_some() => {}
                () = tokio::time::sleep_until(moved_at + MOVES_WITHIN) => {
                    let explained = cluster.api.rollout("", &self.rollout_id).await?.rollout.unwrap_or_default();
                    bail!("{} hasn't moved for {MOVES_WITHIN:?}: {}", self.rollout_id, phases(&explained));
                }
            }
        }
    }

    /// Cuts the power if the plan says so for this hook. Otherwise lets the hook continue.
    async fn handle_hook(&mut self, cluster: &mut PowerCutCluster, hook: HeldHook) -> Result<()> {
        let record = &hook.record;
        let of_rollout = record.rollout == self.rollout_id && record.to == cluster.redis.releases.second;
        let Some(moment) = Moment::of(record).filter(|_| of_rollout) else {
            hook.answer();
            return Ok(());
        };
        let point = (record.node.clone(), moment);
        let cut = Cut {
            point: point.clone(),
            machine: record.node.clone(),
            boot: record.boot.clone(),
            loss: Loss::default(),
        };
        if let Some((peer, away)) = self.plan.peers.get(&point).copied() {
            self.cut_peer(cluster, peer, away, cut.clone()).await?;
        }
        match self.plan.nodes.get(&point).copied().filter(|_| !self.done.nodes.contains_key(&point)) {
            // The hook dies with its machine and gets no reply.
            Some(away) => self.cut_node(cluster, away, cut).await?,
            None => hook.answer(),
        }
        Ok(())
    }

    async fn cut_node(&mut self, cluster: &mut PowerCutCluster, away: Duration, mut cut: Cut) -> Result<()> {
        let node = named(&mut cluster.nodes, &cut.machine)?;
        if !node.is_running() {
            return Ok(());
        }
        cut.loss = node.cut_power().await?;
        cluster.redis.witness.killed(&cut.machine, "all")?;
        self.print_cut(cluster, &cut, away);
        self.away.insert(cut.machine.clone(), Instant::now() + away);
        self.done.nodes.insert(cut.point.clone(), cut);
        Ok(())
    }

    /// Cuts a peer's power, at most once. Restarts any other peer first, to keep a quorum.
    async fn cut_peer(
        &mut self,
        cluster: &mut PowerCutCluster,
        peer: usize,
        away: Duration,
        mut cut: Cut,
    ) -> Result<()> {
        let name = cluster.peers.get(peer).context("the plan names a peer that isn't there")?.name().to_owned();
        if self.done.peers.iter().any(|done| done.machine == name) {
            return Ok(());
        }
        for other in cluster.peers.iter_mut().filter(|other| !other.is_running()) {
            other.switch_on().await?;
            self.away.remove(other.name());
            wait_until_listening(other).await?;
        }
        let peer = &mut cluster.peers[peer];
        cut.machine = name;
        cut.loss = peer.cut_power().await?;
        self.print_cut(cluster, &cut, away);
        self.away.insert(cut.machine.clone(), Instant::now() + away);
        self.done.peers.push(cut);
        Ok(())
    }

    /// Handles the exit of a machine's init process: a reboot by a hook, a planned cut, or a crash.
    async fn handle_exit(&mut self, cluster: &mut PowerCutCluster, end: End) -> Result<()> {
        let all = cluster.nodes.iter_mut().chain(&mut cluster.peers);
        let Some(machine) = all.into_iter().find(|machine| machine.number() == end.number) else { return Ok(()) };
        if !machine.is_running() || machine.boot_count() != end.boot {
            return Ok(());
        }
        if !end.rebooted {
            bail!("the program of {} exited unexpectedly; its log: {}", machine.name(), machine.log().display());
        }
        let loss = machine.clean_up().await?;
        let name = machine.name().to_owned();
        cluster.redis.witness.killed(&name, "all")?;
        cluster.screen.say(&format!("{name} reboots itself in its install hook{}", lost(loss)));
        self.away.insert(name.clone(), Instant::now() + REBOOT_TAKES);
        self.done.reboots.push(name);
        Ok(())
    }

    async fn bring_back(&mut self, cluster: &mut PowerCutCluster) -> Result<()> {
        let now = Instant::now();
        for machine in cluster.nodes.iter_mut().chain(&mut cluster.peers) {
            if self.away.get(machine.name()).is_some_and(|at| *at <= now) {
                machine.switch_on().await?;
                self.away.remove(machine.name());
            }
        }
        Ok(())
    }

    /// Whether a cut explains the pause. An updated member becomes unhealthy if it loses power at the end of its step,
    /// or if its primary does before the drain. Any other pause is a failure.
    fn waits_for_a_member(&self, rollout: &Rollout) -> bool {
        rollout.status() == RolloutStatus::Paused
            && rollout.pause_causes == ["member_unhealthy"]
            && self.done.nodes.len() > self.done.resumed_count
    }

    /// Resumes the rollout, as an operator would, once both the samplers and Rollcall see all members healthy.
    async fn resume_if_all_are_healthy(&mut self, cluster: &PowerCutCluster) -> Result<bool> {
        if cluster.redis.seen.ask(|seen| seen.healthy_count()) < NODE_COUNT || !cluster.members_are_healthy().await? {
            return Ok(false);
        }
        self.resumed_at = cluster.api.resume_rollout(&self.rollout_id).await?;
        self.done.resumed_count += 1;
        cluster.screen.say("a power cut paused the rollout; all members are healthy again: rollcall rollout resume");
        Ok(true)
    }

    fn print_cut(&self, cluster: &PowerCutCluster, cut: &Cut, away: Duration) {
        let (node, moment) = &cut.point;
        let whose = if cut.machine == *node { String::new() } else { format!("of {node} ") };
        let what =
            format!("{}  power cut: {} {whose}for {}{}", cut.machine, moment.name(), seconds(away), lost(cut.loss));
        cluster.screen.say(&cluster.screen.tint(Tone::Yellow, &what));
    }

    /// Prints finished steps. Returns whether any step changed its phase.
    fn print_progress(&mut self, cluster: &PowerCutCluster, rollout: &Rollout) -> bool {
        let mut moved = false;
        for (place, step) in rollout.steps.iter().enumerate() {
            let phase = step.phase();
            if self.printed.insert(step.node_name.clone(), phase) == Some(phase) {
                continue;
            }
            moved = true;
            let place = format!("{}/{}", place + 1, rollout.steps.len());
            match phase {
                Phase::Succeeded => {
                    let done = cluster.screen.tint(Tone::Green, "healthy on its new release");
                    cluster.screen.say(&format!("{place}  {}  {done}", step.node_name));
                }
                Phase::Failed => {
                    let failure = step.failure.clone().unwrap_or_default();
                    let what = format!("{place}  {}  failed: {}: {}", step.node_name, failure.reason, failure.detail);
                    cluster.screen.say(&cluster.screen.tint(Tone::Red, &what));
                }
                _ => {}
            }
        }
        moved
    }
}

/// Fails unless the rollout succeeded.
pub fn ensure_succeeded(rollout: &Rollout) -> Result<()> {
    if rollout.status() != RolloutStatus::Succeeded {
        let why = rollout.waiting_on.as_ref().map(|waiting| waiting.detail.clone()).unwrap_or_default();
        let causes = rollout.pause_causes.join(", ");
        bail!("rollout {} is {} {causes} {why}", rollout.rollout_id, rollout.status().short_name());
    }
    Ok(())
}

/// Lists the phase of each step.
fn phases(rollout: &Rollout) -> String {
    let steps = rollout.steps.iter().map(|step| format!("{} {}", step.node_name, step.phase().short_name()));
    steps.collect::<Vec<_>>().join(", ")
}

fn is_at_rest(rollout: &Rollout) -> bool {
    rollout.ended_at.is_some() || rollout.status() == RolloutStatus::Paused
}

fn named<'a>(machines: &'a mut [Machine], name: &str) -> Result<&'a mut Machine> {
    machines.iter_mut().find(|machine| machine.name() == name).with_context(|| format!("no machine named {name}"))
}

fn lost(loss: Loss) -> String {
    if loss == Loss::default() { String::new() } else { format!("; lost {} bytes, {} names", loss.bytes, loss.names) }
}

async fn until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}
