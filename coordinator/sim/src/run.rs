//! One run: builds the system, advances time, injects the scheduled faults, and returns the verdict.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context as _;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rollcall_steps::Hook;
use tempfile::TempDir;
use turmoil::Sim;

use crate::access::{OPERATOR_HOST, people};
use crate::judge::{Judge, Violation};
use crate::machines::{Machines, PeerMachine};
use crate::nights::LONGEST_NIGHT_MS;
use crate::node::{self, Machine};
use crate::observer::Observer;
use crate::operator::{self, Control, Stage};
use crate::schedule::{Event, Fault, Verb};
use crate::setup::{Setup, stream};
use crate::trace::Trace;
use crate::unattended::AWAY_MS;
use crate::{clock, disk, faults, panics, peer, restore};

/// BOUND: the time to create the cluster and connect the nodes, without faults.
const SETUP_MS: u64 = 60_000;

/// BOUND: the time to finish after the faults stop. It covers two rollouts over six nodes, the policy deadlines that
/// they may wait for, and a progress deadline.
const RECOVERY_MS: u64 = 400_000;

/// BOUND: what each patch, run or drain adds to that. Its step on a broken machine fails three times by a deadline.
const RECOVERY_MS_PER_TASK: u64 = 60_000;

/// BOUND: the time for the locks that are left after the last rollout.
const RESTING_MS: u64 = 90_000;

/// BOUND: the time for the slowest peer to catch up.
const CATCHING_UP_MS: u64 = 30_000;

/// The result of a run.
#[derive(Debug, Clone)]
pub struct Report {
    /// The first violation, if any.
    pub violation: Option<Violation>,
    /// The simulated duration.
    pub took_ms: u64,
    /// Lines of its trace.
    pub lines: u64,
    /// Their digest.
    pub digest: String,
    /// Counters of what the run exercised.
    pub counts: BTreeMap<&'static str, u64>,
}

/// Runs a seed, without these events of its schedule.
///
/// # Errors
/// The simulator itself failed, so there is no verdict.
pub fn run(setup: Setup, without: &BTreeSet<usize>, sinks: Vec<Box<dyn Write + Send>>) -> anyhow::Result<Report> {
    let shared_memory = std::path::Path::new("/dev/shm");
    let parent = if shared_memory.is_dir() { shared_memory.to_owned() } else { std::env::temp_dir() };
    let dir =
        tempfile::Builder::new().prefix("rollcall-sim-").tempdir_in(parent).context("no place for the peers' data")?;
    let judge = Judge::new(Trace::new(sinks), &setup);
    let panicked = panics::catch();
    clock::stop_for_this_thread();
    let ran = catch_unwind(AssertUnwindSafe(|| Run::new(setup, without, &dir, judge.clone()).finish()));
    match ran {
        Ok(result) => result?,
        Err(_) => judge.report(Violation::new("panic", panicked.last())),
    }
    let (lines, digest) = judge.trace();
    Ok(Report { violation: judge.verdict(), took_ms: judge.now_ms(), lines, digest, counts: judge.counts() })
}

/// A run in progress.
pub(crate) struct Run<'a> {
    pub sim: Sim<'a>,
    pub setup: Rc<Setup>,
    pub judge: Judge,
    pub machines: Arc<Machines>,
    pub nodes: Vec<Rc<RefCell<Machine>>>,
    pub rng: StdRng,
    pub control: Rc<Control>,
    observer: Observer,
    schedule: Vec<Event>,
    /// Delayed actions, with their due times.
    pub later: Vec<(u64, Later)>,
    /// Hosts that are down. All but the lost peers will be started.
    pub down: BTreeSet<String>,
    /// How many peers, counted from the first, are gone for good.
    pub lost_peers: usize,
    faults_since: Option<u64>,
    /// The node that the operator keeps without power.
    absent: Option<usize>,
    /// Faults that trigger when a node starts a hook.
    pub armed: Vec<(Hook, u64, Fault)>,
}

/// A delayed action, usually the repair of a fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Later {
    Start(String),
    Repair(Vec<(String, String)>),
    RepairOneWay(String, String),
    Release(Vec<(String, String)>),
    NormalLatency,
    NoLoss,
    RepairDisk(usize),
    Fault(Fault),
}

impl Run<'_> {
    fn new<'a>(setup: Setup, without: &BTreeSet<usize>, dir: &TempDir, judge: Judge) -> Run<'a> {
        let setup = Rc::new(setup);
        let seed = setup.seed;
        let mut builder = turmoil::Builder::new();
        builder
            .rng_seed(stream(seed, "network").random())
            .epoch(UNIX_EPOCH)
            .tick_duration(Duration::from_millis(setup.tick_ms))
            .simulation_duration(Duration::from_secs(86_400))
            .min_message_latency(Duration::from_millis(setup.latency_ms.0))
            .max_message_latency(Duration::from_millis(setup.latency_ms.1))
            .tcp_capacity(4_096)
            .enable_random_order();
        let mut sim = builder.build();
        let peers = (0..setup.peers).map(|peer| {
            let name = peer_name(peer);
            PeerMachine::new(&name, dir.path().join(&name), setup.sync_ms.0, setup.drift_ppm[peer])
        });
        let machines = Machines::new(peers.collect(), stream(seed, "machines").random(), judge.clone());
        rollcall_coordinator::environment::simulate(machines.clone());
        let control = Rc::new(Control::default());
        for peer in 0..setup.peers {
            let (machines, tuning, judge) = (machines.clone(), setup.tuning, judge.clone());
            let securing = control.securing.clone();
            sim.host(peer_name(peer), move || {
                peer::run(peer, machines.clone(), tuning, securing.clone(), judge.clone())
            });
        }
        let mut nodes = Vec::new();
        for number in 1..=setup.nodes + setup.plain_nodes {
            let machine = Rc::new(RefCell::new(Machine::new(number, &setup)));
            nodes.push(machine.clone());
            let judge = judge.clone();
            let name = machine.borrow().name.clone();
            sim.host(name, move || node::run(machine.clone(), judge.clone()));
        }
        for host in people::hosts().filter(|_| setup.is_secure) {
            let (setup, control, judge) = (setup.clone(), control.clone(), judge.clone());
            sim.host(host, move || people::run(host, setup.clone(), control.clone(), judge.clone()));
        }
        let absent_joiner = setup.joiner.map(|_| nodes[setup.nodes - 1].borrow().name.clone());
        absent_joiner.iter().for_each(|name| sim.crash(name.clone()));
        let (told, works, looks) = (setup.clone(), control.clone(), judge.clone());
        sim.host(OPERATOR_HOST, move || operator::run(told.clone(), works.clone(), looks.clone()));
        let schedule = setup.schedule.iter().filter(|event| !without.contains(&event.number)).cloned().collect();
        Run {
            sim,
            judge,
            machines,
            nodes,
            rng: stream(seed, "run"),
            control,
            observer: Observer::default(),
            schedule,
            later: Vec::new(),
            down: absent_joiner.into_iter().collect(),
            lost_peers: 0,
            faults_since: None,
            absent: None,
            armed: Vec::new(),
            setup,
        }
    }

    fn finish(mut self) -> anyhow::Result<()> {
        while self.judge.verdict().is_none() {
            self.step()?;
            let now_ms = self.judge.now_ms();
            match (self.control.stage.get(), self.faults_since) {
                (Stage::Setup, _) if now_ms > SETUP_MS => self.report_timeout("the cluster did not form"),
                (Stage::Setup, _) => {}
                (Stage::Faults, None) => self.faults_since = Some(now_ms),
                (Stage::Faults, Some(since)) => {
                    self.run_schedule(now_ms - since);
                    if now_ms - since > self.setup.faults_ms {
                        self.heal();
                    }
                }
                (Stage::Recovery, since) => {
                    self.judge.look_for_needs();
                    self.judge.look_at_night();
                    self.judge.look_for_hidden_pauses();
                    let end_ms = since.unwrap_or(now_ms) + self.setup.faults_ms + self.recovery_ms();
                    if now_ms > end_ms {
                        let waits = self.control.waits_for.borrow().clone();
                        self.report_timeout(&format!("recovery timed out: {waits}"));
                    }
                }
                (Stage::Done, _) => return self.compare(),
            }
        }
        Ok(())
    }

    fn recovery_ms(&self) -> u64 {
        if let Some(plan) = &self.setup.nights {
            return LONGEST_NIGHT_MS * plan.nights.len() as u64;
        }
        let starts_task = |event: &&Event| matches!(event.fault, Fault::Command(_, Verb::StartTask(_)));
        let away_ms = if self.setup.unattended.is_some() { AWAY_MS + RECOVERY_MS } else { 0 };
        away_ms + RECOVERY_MS + RECOVERY_MS_PER_TASK * self.setup.schedule.iter().filter(starts_task).count() as u64
    }

    fn report_timeout(&self, what: &str) {
        self.judge.report(Violation::new("R13", what));
    }

    /// Advances the simulation by one tick.
    fn step(&mut self) -> anyhow::Result<()> {
        self.sim.step().map_err(|error| anyhow::anyhow!("the simulation fails: {error}"))?;
        let now_ms = u64::try_from(self.sim.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.judge.advance(now_ms);
        self.observer.observe(
            &self.nodes,
            &self.judge,
            self.setup.depends_on_neighbours && self.control.stage.get() == Stage::Faults,
        );
        let is_due =
            |machine: &&Rc<RefCell<Machine>>| machine.borrow().pending_reboot.is_some_and(|(_, at_ms)| at_ms <= now_ms);
        for machine in self.nodes.iter().filter(is_due).cloned().collect::<Vec<_>>() {
            let name = machine.borrow().name.clone();
            if !self.down.contains(&name) {
                let failed_boot_ms = machine.borrow().system.as_ref().map_or(0, |system| system.failed_boot_ms());
                if failed_boot_ms > 0 {
                    self.judge.count("boots that hang");
                }
                let away_ms = self.rng.random_range(500..6_000) + failed_boot_ms;
                self.sim.crash(name.clone());
                self.start_later(name.clone(), away_ms);
            }
            machine.borrow_mut().reboot();
            self.judge.note(&name, "reboots");
            self.judge.count("reboots");
            self.judge.agent_crashed(&name);
        }
        for peer in 0..self.setup.peers {
            let name = peer_name(peer);
            if !self.down.contains(&name) && !self.sim.is_host_running(name.clone()) {
                let away_ms = self.rng.random_range(500..3_000);
                self.start_later(name, away_ms);
            }
        }
        for (name, hook) in self.judge.fresh_hooks() {
            faults::trigger(self, &name, hook);
        }
        if self.setup.growth.is_some() {
            self.show_agents();
        }
        self.follow_absence();
        self.control.faults.take().into_iter().for_each(|fault| faults::inject(self, fault));
        if let Some((node, group)) = self.control.repaired.take() {
            self.nodes[node].borrow().services[group].borrow_mut().broken_in = None;
        }
        let emptied = self.control.emptied.take();
        emptied.into_iter().for_each(|peer| self.empty(peer));
        if let Some(snapshot) = self.control.restores.take() {
            restore::restore(self, &snapshot)?;
        }
        let (due, later) = std::mem::take(&mut self.later).into_iter().partition(|(at_ms, _)| *at_ms <= now_ms);
        self.later = later;
        let due: Vec<(u64, Later)> = due;
        due.into_iter().for_each(|(_, what)| self.do_now(what));
        Ok(())
    }

    /// Cuts or restores the power of the node that the operator names.
    fn follow_absence(&mut self) {
        let wanted = self.control.absent.get();
        match (std::mem::replace(&mut self.absent, wanted), wanted) {
            (None, Some(node)) => {
                faults::inject(self, Fault::CutNodePower { node, for_ms: self.recovery_ms(), is_silent: false });
            }
            (Some(node), None) => {
                let start = Later::Start(self.nodes[node].borrow().name.clone());
                self.later.iter_mut().filter(|(_, what)| *what == start).for_each(|(at_ms, _)| *at_ms = 0);
            }
            _ => {}
        }
    }

    /// Starts the agent of the node that joins late, unless it has joined.
    pub(crate) fn join(&mut self) {
        let machine = self.nodes[self.setup.nodes - 1].clone();
        if !std::mem::replace(&mut machine.borrow_mut().has_joined, true) {
            self.judge.count("nodes that join late");
            self.configure_peers(self.setup.nodes - 1);
            let name = machine.borrow().name.clone();
            self.do_now(Later::Start(name));
        }
    }

    /// Replaces a peer's disk with an empty one.
    fn empty(&mut self, peer: usize) {
        let name = peer_name(peer);
        if !self.down.contains(&name) {
            self.sim.crash(name.clone());
            self.start_later(name.clone(), 200);
        }
        let emptied = self.machines.with(peer, |machine, _| {
            machine.disk.synced_nothing();
            std::fs::remove_dir_all(&machine.data_dir)
        });
        self.judge.note(&name, format_args!("gets an empty disk: {}", emptied.is_ok()));
    }

    /// Starts a host again after a while.
    pub(crate) fn start_later(&mut self, host: String, in_ms: u64) {
        self.down.insert(host.clone());
        self.later.push((self.judge.now_ms() + in_ms, Later::Start(host)));
    }

    fn do_now(&mut self, what: Later) {
        match what {
            Later::Start(host) => {
                self.down.remove(&host);
                self.sim.bounce(host);
            }
            Later::Repair(pairs) => pairs.into_iter().for_each(|(a, b)| self.sim.repair(a, b)),
            Later::RepairOneWay(from, to) => self.sim.repair_oneway(from, to),
            Later::Release(pairs) => pairs.into_iter().for_each(|(a, b)| self.sim.release(a, b)),
            Later::NormalLatency => {
                self.sim.set_max_message_latency(Duration::from_millis(self.setup.latency_ms.1));
            }
            Later::NoLoss => self.sim.set_fail_rate(0.0),
            Later::Fault(fault) => faults::inject(self, fault),
            Later::RepairDisk(peer) => {
                self.machines.with(peer, |machine, _| machine.disk.sync_mode = disk::SyncMode::Normal)
            }
        }
    }

    /// Executes the scheduled events that are due at `at_ms`.
    fn run_schedule(&mut self, at_ms: u64) {
        while self.schedule.first().is_some_and(|event| event.at_ms <= at_ms) {
            let event = self.schedule.remove(0);
            self.judge.note("--", &event);
            match event.fault {
                Fault::Command(group, verb) => self.control.commands.borrow_mut().push_back((group, verb)),
                fault => faults::inject(self, fault),
            }
        }
    }

    /// Stops injecting faults, restarts all hosts and repairs the network and disks.
    fn heal(&mut self) {
        self.judge.note("--", "faults stop");
        self.armed.clear();
        self.judge.heal_monitoring();
        self.join();
        for (_, what) in std::mem::take(&mut self.later) {
            if !matches!(what, Later::Fault(_)) {
                self.do_now(what);
            }
        }
        for peer in 0..self.setup.peers {
            self.do_now(Later::RepairDisk(peer));
            self.machines.with(peer, |machine, _| machine.wall_offset_ms = 0);
        }
        let now_ms = self.judge.now_ms();
        self.nodes.iter().for_each(|machine| machine.borrow_mut().heal(now_ms));
        self.control.stage.set(Stage::Recovery);
    }

    fn is_at_rest(&self) -> bool {
        self.judge.is_at_rest()
            && self.nodes.iter().all(|it| it.borrow().is_at_rest())
            && self.judge.monitoring(|monitoring, now_ms| monitoring.silenced_at(now_ms).next().is_none())
    }

    /// Checks that every disruption ends, and that all peers converge and hold every acknowledged write.
    fn compare(&mut self) -> anyhow::Result<()> {
        let until_ms = self.judge.now_ms() + RESTING_MS;
        while self.judge.verdict().is_none() && !self.is_at_rest() {
            if self.judge.now_ms() > until_ms {
                self.report_timeout("a lock, a drain, a task, a silence or an open disruption is left");
            }
            self.step()?;
        }
        let until_ms = self.judge.now_ms() + CATCHING_UP_MS;
        let names: Vec<_> = (self.lost_peers..self.setup.peers).map(peer_name).collect();
        while self.judge.verdict().is_none() && !self.judge.agree(&names) {
            if self.judge.now_ms() > until_ms {
                self.report_timeout("the peers did not reach the same revision");
            }
            self.step()?;
        }
        self.judge.writes(|writes| writes.broken()).into_iter().for_each(|violation| self.judge.report(violation));
        if self.judge.verdict().is_none() && self.judge.unread() > 0 {
            let what = format!("{} records have no predecessor", self.judge.unread());
            self.judge.report(Violation::new("L6", what));
        }
        self.judge.rights(|rights| rights.broken()).into_iter().for_each(|violation| self.judge.report(violation));
        self.judge.note("--", "the run is complete");
        Ok(())
    }
}

/// The host of a peer.
pub(crate) fn peer_name(peer: usize) -> String {
    format!("p{}", peer + 1)
}
