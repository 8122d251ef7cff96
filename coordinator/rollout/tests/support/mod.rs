//! A test environment for the pure state machine: a log, simulated nodes and a manual clock.
//!
//! The golden scripts and the property tests share it.

#![allow(dead_code, reason = "each test binary uses its part")]
#![allow(clippy::unwrap_used, reason = "a test that can't go on panics")]

pub mod agent;
pub mod docs;
mod machine;
mod reports;
pub mod shared_machines;

use std::collections::BTreeMap;

use rollcall_ident::{
    BootId, ClusterId, ClusterTime, Feature, GroupName, Millis, NodeId, NodeName, PeerId, ReleaseIdent, Revision,
    SessionEpoch, WallTime,
};
use rollcall_rollout::{
    Actor, Applied, Command, Go, GroupOrders, GroupPatch, Health, Hello, Instance, LogEntry, Orders, PeerFacts, Proof,
    Proposal, RebootLeave, Rejection, Reply, Report, RolloutKind, RolloutVerb, SequenceOrder, Stamp, State, StepEvent,
    StepReport, known_level, next_leaders, orders_for, plan,
};

pub use self::machine::{Machine, Service};

pub const GROUP: &str = "redis.default";

pub fn group() -> GroupName {
    GROUP.parse().unwrap()
}

/// `2` is `acme/redis/2/20260101000000`.
pub fn release(version: &str) -> ReleaseIdent {
    let (version, config) = version.split_once('@').map_or((version, String::new()), |(v, c)| (v, format!("@{c}")));
    format!("acme/redis/{version}/20260101000000{config}").parse().unwrap()
}

/// The wall clock when cluster time begins: Monday, 2026-11-30T00:00:00Z.
pub const MIDNIGHT: u64 = 1_795_996_800_000;

#[derive(Clone)]
pub struct World {
    pub state: State,
    pub clock: ClusterTime,
    /// How far the wall clock is ahead of the cluster time.
    pub wall_lead_ms: i64,
    pub log: Vec<(Revision, LogEntry)>,
    pub machines: BTreeMap<String, Machine>,
    /// The group that commands apply to.
    pub group: GroupName,
    /// The actor of the next proposals.
    pub actor: String,
    /// The reason that commands carry.
    pub reason: Option<String>,
    /// Their proof.
    pub proof: Proof,
    /// The expected revision of the next proposals, if any.
    pub expected_revision: Option<Revision>,
    /// Releases that do not allow a rollback.
    pub one_way: Vec<ReleaseIdent>,
    /// Whether agents answer requests for a confirming health check. Agents of version 0.1.0 do not.
    pub confirms: bool,
    /// Only the health checks of [`agent`] read this.
    pub suffers: agent::Suffers,
}

impl World {
    /// A cluster with one peer and no group.
    pub fn new() -> Self {
        Self::at_level(known_level())
    }

    /// Like [`Self::new`], at the given feature level.
    pub fn at_level(level: u32) -> Self {
        let mut world = Self {
            state: State::default(),
            clock: ClusterTime(0),
            wall_lead_ms: 0,
            log: Vec::new(),
            machines: BTreeMap::new(),
            group: group(),
            actor: "tester".to_owned(),
            reason: None,
            proof: Proof::Claimed,
            expected_revision: None,
            one_way: Vec::new(),
            confirms: false,
            suffers: agent::Suffers::Never,
        };
        world.propose(Command::InitCluster { cluster_id: ClusterId([7; 16]) });
        world.propose(Command::AddPeer { address: "127.0.0.1:7400".to_owned() });
        world.state = world.state.at_level(level);
        world
    }

    /// Raises the feature level by one, through the log.
    pub fn raise_level(&mut self) {
        let level = self.state.feature_level() + 1;
        let facts = PeerFacts { machine_id: String::new(), version: String::new(), feature_level: level };
        self.propose(Command::DescribePeer { peer: PeerId(1), facts });
        self.propose(Command::RaiseFeatureLevel { level }).outcome.unwrap();
    }

    pub fn propose(&mut self, command: Command) -> Applied {
        self.propose_as(Proposal {
            actor: Actor(self.actor.clone()),
            reason: self.reason.clone(),
            request_id: None,
            expected_revision: self.expected_revision,
            command: command.proved(self.proof),
        })
    }

    pub fn declare(&mut self, patch: GroupPatch) -> Applied {
        self.propose(Command::declare_group(patch, self.state.feature_level()).unwrap())
    }

    pub fn propose_as(&mut self, proposal: Proposal) -> Applied {
        let stamp = Stamp { cluster_time: self.clock, wall_time: self.wall_time() };
        let entry = LogEntry::new(stamp, proposal);
        let revision = Revision(self.state.revision().0 + 1);
        self.log.push((revision, entry.clone()));
        self.state.apply(revision, &entry)
    }

    pub fn wall_time(&self) -> WallTime {
        WallTime((MIDNIGHT + self.clock.0).saturating_add_signed(self.wall_lead_ms))
    }

    pub fn advance(&mut self, by: Millis) -> Applied {
        self.clock = self.clock + by;
        self.propose(Command::AdvanceClock)
    }

    /// Applies the planner's commands until it has no more.
    pub fn plan(&mut self) -> Vec<Applied> {
        let mut done = Vec::new();
        loop {
            let mut commands = plan(&self.state);
            // Leadership transfers complete at once.
            commands.extend(next_leaders(&self.state).first().map(|leader| self.led_by(*leader)));
            if commands.is_empty() {
                return done;
            }
            for command in commands {
                let applied = self.propose(command);
                assert!(applied.outcome.is_ok(), "the planner's choice was refused: {:?}", applied.outcome);
                done.push(applied);
            }
            assert!(done.len() < 1000, "the planner never ends");
        }
    }

    /// The command that records a new leader with unchanged standings.
    fn led_by(&self, leader: PeerId) -> Command {
        let standings = self.state.peers().values().map(|peer| (peer.id, peer.standing)).collect();
        Command::NotePeers { leader, standings }
    }

    /// Opens a session for a new or returning machine.
    pub fn connect(&mut self, name: &str) -> Applied {
        let fresh = u8::try_from(self.machines.len() + 1).unwrap();
        let group = self.group.clone();
        let machine = self.machines.entry(name.to_owned()).or_insert_with(|| Machine {
            id: NodeId([fresh; 16]),
            epoch: SessionEpoch(0),
            boot: 1,
            zone: None,
            hosts_peer: None,
            clone_at: None,
            connected: false,
            services: BTreeMap::from([(group, Service::fresh())]),
            next_pid: 100,
            finished: None,
            agent: None,
        });
        machine.connected = true;
        let stops = machine
            .services
            .iter()
            .filter_map(|(group, it)| Some((group.clone(), it.facts.planned_stop_pid?)))
            .collect();
        let hello = self.hello(name);
        let applied = self.propose(Command::open_session(PeerId(1), hello, stops, self.state.feature_level()));
        if let Ok(Reply::SessionOpened(epoch)) = applied.outcome {
            self.machine(name).epoch = epoch;
        }
        applied
    }

    pub fn hello(&mut self, name: &str) -> Hello {
        let groups: Vec<GroupName> = self.machine(name).services.keys().cloned().collect();
        let services = groups.iter().map(|group| self.status_of(name, group)).collect();
        let machine = self.machine(name);
        Hello {
            node: machine.id,
            name: name.parse().unwrap(),
            identity_locus: format!("disk of {name}"),
            machine_id: if machine.clone_at.is_some() { "template".to_owned() } else { format!("machine of {name}") },
            hosts_peer: machine.hosts_peer.clone(),
            boot_id: BootId([machine.boot; 16]),
            agent_version: machine
                .agent
                .as_ref()
                .map_or("0.1.0", |agent| agent.version.unwrap_or(env!("CARGO_PKG_VERSION")))
                .to_owned(),
            address: machine.clone_at.clone().unwrap_or_else(|| format!("{name}:1")),
            labels: machine.zone.iter().map(|zone| ("zone".to_owned(), zone.clone())).collect(),
            services,
            highest_fence: Default::default(),
        }
    }

    pub fn disconnect(&mut self, name: &str, silent_for: Millis) -> Applied {
        let machine = self.machine(name);
        machine.connected = false;
        let (node, epoch) = (machine.id, machine.epoch);
        self.propose(Command::CloseSession { node, epoch, silent_for })
    }

    pub fn machine(&mut self, name: &str) -> &mut Machine {
        self.machines.get_mut(name).unwrap_or_else(|| panic!("no machine {name}"))
    }

    /// The machine's service in the current group.
    pub fn service(&mut self, name: &str) -> &mut Service {
        let group = self.group.clone();
        self.machine(name).services.get_mut(&group).unwrap_or_else(|| panic!("{name} has no service of {group}"))
    }

    /// Adds the group to the machine's config or removes it. This takes effect with the next hello.
    pub fn configure(&mut self, name: &str, group: &GroupName, is_member: bool) {
        let services = &mut self.machine(name).services;
        if is_member {
            services.entry(group.clone()).or_insert_with(Service::fresh);
        } else {
            services.remove(group);
        }
    }

    /// Runs `what` with `group` as the current group.
    pub fn within<T>(&mut self, group: &GroupName, what: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.group, group.clone());
        let out = what(self);
        self.group = before;
        out
    }

    pub fn id(&self, name: &str) -> NodeId {
        self.state
            .node_named(&name.parse::<NodeName>().unwrap())
            .map_or_else(|| self.machines.get(name).unwrap_or_else(|| panic!("no machine {name}")).id, |node| node.id)
    }

    /// The machine's orders, without those that earlier peers did not give at its level or to its agent. The scenarios of
    /// those levels thus write the logs that such clusters have.
    pub fn all_orders(&self, name: &str) -> Option<Orders> {
        let mut orders = orders_for(&self.state, self.machines.get(name)?.id)?;
        if !self.state.has(Feature::Disruptions) {
            orders.machine.sequence = SequenceOrder::default();
        }
        let runs_sequences = self.state.nodes()[&self.machines[name].id].runs_sequences;
        for group in &mut orders.groups {
            // The first agents would have run `preflight`.
            group.prefetch.take_if(|prefetch| prefetch.awaits_approval && !runs_sequences);
            if let Some(prefetch) = &mut group.prefetch {
                prefetch.report_to.take_if(|_| !self.state.has(Feature::Facts));
                prefetch.may_swap &= self.state.feature_level() >= 8;
            }
            if let Some(step) = group.step.as_mut().filter(|_| !self.state.has(Feature::SharedReboots)) {
                step.reboot = RebootLeave::NotNeeded;
            }
        }
        Some(orders)
    }

    pub fn orders(&self, name: &str) -> Option<GroupOrders> {
        self.all_orders(name)?.groups.into_iter().find(|orders| orders.group == self.group)
    }

    /// Reports `event` for the step that the machine is ordered to take.
    pub fn report_step(&mut self, name: &str, event: StepEvent) -> Result<(), Rejection> {
        let order = self.orders(name).and_then(|orders| orders.step).unwrap_or_else(|| panic!("{name} has no step"));
        let report = StepReport {
            group: self.group.clone(),
            rollout: order.rollout,
            fence: order.fence,
            attempt: order.attempt,
            event,
        };
        self.report(name, Report::Step(report))
    }

    /// Takes the next action of a correct agent. `is_good` decides whether the new process is healthy. Returns false if
    /// there is nothing to do.
    pub fn act(&mut self, name: &str, is_good: bool) -> bool {
        use rollcall_rollout::Phase;
        if !self.machines[name].connected {
            return false;
        }
        let Some(order) = self.orders(name).and_then(|orders| orders.step) else {
            // Health checks also run outside a step.
            let service = self.service(name);
            if !is_good || service.instance.is_none() || service.health != Health::Unknown {
                return false;
            }
            service.health = Health::Healthy;
            return self.report_status(name).is_ok();
        };
        if let Some(asked) = order.confirm.filter(|_| is_good && self.service(name).health == Health::Healthy) {
            self.service(name).confirmed = asked;
            return self.report_status(name).is_ok();
        }
        let done = match (order.go, order.phase) {
            (Go::TurnBack, Phase::Stopping) => {
                self.stop_process(name);
                self.report_step(name, StepEvent::Stopped { killed: false })
            }
            (Go::TurnBack, Phase::Installing) => {
                self.report_step(name, StepEvent::Installed { hook_ran: true }).unwrap();
                self.report_step(name, StepEvent::TurnedBack)
            }
            (Go::TurnBack, _) => self.report_step(name, StepEvent::TurnedBack),
            (_, Phase::Granted) => self.report_step(name, StepEvent::Accepted),
            // It has asked for commit point A already.
            (_, Phase::Preparing) if self.awaits_silence(name) => return false,
            _ if self.state.disruptions().get(&self.id(name)).is_some_and(|it| it.awaits_rechecks()) => return false,
            (_, Phase::Preparing) => self.report_step(name, StepEvent::Prepared),
            (Go::Drain, _) => self.report_step(name, StepEvent::Drained),
            // Restart the step's release after a crash.
            (Go::Finish, _) if self.service(name).instance.is_none() => {
                self.start_process(name, &order.to);
                Ok(())
            }
            (Go::Finish, _) if self.machine(name).finished.replace(order.fence) != Some(order.fence) => {
                self.report_step(name, StepEvent::Finished { timings: Default::default() })
            }
            (_, Phase::Stopping) => {
                self.stop_process(name);
                let killed = self.service(name).stops_slowly;
                self.report_step(name, StepEvent::Stopped { killed })
            }
            (_, Phase::Installing | Phase::Rebooting) => {
                self.report_step(name, StepEvent::Installed { hook_ran: true })
            }
            (_, Phase::Starting) => {
                let instance = self.start_process(name, &order.to);
                self.report_step(name, StepEvent::Started { instance })
            }
            (_, Phase::Verifying) => {
                let wanted = if is_good { Health::Healthy } else { Health::Critical };
                if self.service(name).health == wanted {
                    return false;
                }
                self.service(name).health = wanted;
                self.report_status(name)
            }
            (Go::Prepare | Go::Replace | Go::Finish, phase) => panic!("{name}: an order in phase {phase}"),
        };
        done.unwrap();
        true
    }

    /// Stops the service, and those that depend on it.
    fn stop_process(&mut self, name: &str) {
        for dependent in self.service(name).facts.dependent_groups.clone() {
            self.within(&dependent, |world| world.stop_process(name));
        }
        let service = self.service(name);
        service.instance = None;
        if service.release.is_some() {
            service.health = Health::Critical;
            self.report_status(name).unwrap();
        }
    }

    /// The machine boots, and its agent connects again.
    pub fn reboot(&mut self, name: &str) -> Applied {
        let machine = self.machine(name);
        machine.boot = machine.boot.wrapping_add(1);
        for service in machine.services.values_mut() {
            service.instance = None;
            service.facts.planned_stop_pid = None;
            if service.release.is_some() {
                service.health = Health::Unknown;
            }
        }
        self.connect(name)
    }

    fn awaits_silence(&self, name: &str) -> bool {
        let mut silences = self.state.alerting().silences.iter();
        silences.any(|((node, _), it)| *node == self.id(name) && it.stage == rollcall_rollout::SilenceStage::Awaited)
    }

    /// Sends an operator command to the group's latest rollout.
    pub fn steer(&mut self, verb: RolloutVerb) -> Applied {
        let rollout = self.state.latest_rollout(&self.group).map(|rollout| rollout.id).unwrap_or_default();
        self.propose(Command::Steer { rollout, verb })
    }

    /// A new process of `release`, whose health isn't known yet.
    pub fn start_process(&mut self, name: &str, release: &ReleaseIdent) -> Instance {
        let machine = self.machine(name);
        machine.next_pid += 1;
        let instance = Instance {
            pid: machine.next_pid,
            start_time: u64::from(machine.next_pid),
            boot_id: BootId([machine.boot; 16]),
            release: release.clone(),
        };
        let service = self.service(name);
        service.release = Some(release.clone());
        service.instance = Some(instance.clone());
        service.health = Health::Unknown;
        self.report_status(name).unwrap();
        instance
    }

    /// Runs the planner and one machine, round-robin, `turns` times.
    pub fn run_for(&mut self, turns: usize) {
        let names: Vec<String> = self.machines.keys().cloned().collect();
        for name in names.iter().cycle().take(turns) {
            self.plan();
            if self.machine(name).services.contains_key(&group()) {
                let _ = self.prefetch(name) | self.act(name, true);
            }
        }
    }

    /// Runs the planner and all machines until they are idle. Time does not advance.
    pub fn run(&mut self, is_good: bool) {
        for _ in 0..10_000 {
            let names: Vec<String> = self.machines.keys().cloned().collect();
            let groups: Vec<GroupName> = self.state.groups().keys().cloned().collect();
            let mut is_busy = !self.plan().is_empty() | agent::answer_rechecks(self);
            for (name, group) in names.iter().flat_map(|name| groups.iter().map(move |group| (name, group))) {
                if self.machine(name).services.contains_key(group) {
                    is_busy |= self.within(group, |world| world.prefetch(name) | world.act(name, is_good));
                }
            }
            if !is_busy {
                return;
            }
        }
        panic!("the cluster never becomes idle");
    }

    /// Like [`run`](Self::run), and advances the clock to each deadline while a rollout is moving.
    pub fn run_to_end(&mut self, is_good: bool) {
        for _ in 0..1_000 {
            self.run(is_good);
            let is_active = self
                .state
                .groups()
                .keys()
                .any(|group| self.state.active_rollout(group).is_some_and(|rollout| rollout.status.is_moving()));
            let alarm = self.state.next_alarm().map(|at| ClusterTime(at.0.saturating_sub(MIDNIGHT)));
            match self.state.next_deadline().into_iter().chain(alarm).min().filter(|_| is_active) {
                Some(at) => {
                    self.advance(at.since(self.clock));
                }
                None => return,
            }
        }
        panic!("the rollout never ends");
    }

    pub fn start(&mut self, version: &str) -> Applied {
        let (group, target) = (self.group.clone(), release(version));
        self.propose(Command::StartRollout { group, target, digest: None, kind: RolloutKind::Update })
    }
}
