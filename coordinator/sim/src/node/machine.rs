//! A node's machine: everything that survives an agent crash.

use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rollcall_ident::{BootId, Fence};
use rollcall_steps::{Instance, LockCall};
use tokio::sync::Notify;

use super::defect::Defect;
use super::packages::Packages;
use super::system::{Pids, System};
use super::{ServiceModel, model};
use crate::groups::{GROUPS, index_of};
use crate::growth::addresses_of;
use crate::judge::{Judge, NO_GROUP};
use crate::placement::Place;
use crate::schedule::{Effect, LockRequest};
use crate::setup::{Setup, stream};

/// The machine of a node.
pub struct Machine {
    /// Its name.
    pub name: String,
    /// The node's id.
    pub id: String,
    /// One service per group.
    pub services: Vec<Rc<RefCell<ServiceModel>>>,
    /// Its system packages, in a run whose releases install some.
    pub(super) packages: Option<Packages>,
    /// What tasks work on, in a run that has some.
    pub system: Option<System>,
    /// In a run with a bad upgrade: whether that breaks this machine.
    pub(super) is_victim_of_upgrade: Option<bool>,
    /// The addresses in its agent's config.
    pub configured_peers: Vec<String>,
    /// The addresses that its agent has last received and stored.
    pub learnt_peers: Vec<String>,
    /// False until the agent of a late joiner starts.
    pub has_joined: bool,
    /// Its labels, and what its services said at the start.
    pub place: Place,
    /// The run's time step.
    pub tick_ms: u64,
    /// The cluster's id, or empty before the first session.
    pub cluster_id: String,
    /// The latest session epoch that the agent has stored.
    pub last_epoch: u64,
    /// The grant under which a reboot was ordered, and when the machine goes down.
    pub pending_reboot: Option<(Fence, u64)>,
    /// How long an order to reboot takes.
    pub reboot_delay_ms: u64,
    /// The callers of `rollcall-node lock`, each with the time at which it gives up.
    pub callers: VecDeque<(LockRequest, u64)>,
    /// Wakes the agent for a new caller.
    pub has_caller: Rc<Notify>,
    /// The agent's record of its lock, with the boot in which it was written.
    pub lock_record: Option<(LockCall, BootId)>,
    /// The grant of the running command, and when it ends.
    pub command: Option<(Fence, u64)>,
    boot: u16,
    rng: StdRng,
}

impl Machine {
    /// Creates machine `number`, with healthy services on their first releases.
    #[must_use]
    pub fn new(number: usize, setup: &Setup) -> Self {
        let mut rng = stream(setup.seed, &format!("node {number}"));
        let groups = if number <= setup.nodes { setup.groups } else { 0 };
        let joiner = setup.joiner.filter(|_| number == setup.nodes);
        let release = joiner.map_or(Some(0), |joiner| joiner.release);
        let mut models: Vec<_> =
            GROUPS[..groups].iter().map(|group| ServiceModel::new(*group, release, rng.random(), setup)).collect();
        if let Some(first) = models.first_mut().filter(|_| setup.has_dependents && number != 2) {
            first.facts.dependent_groups = vec![GROUPS[1].name.parse().expect("the name is well-formed")];
        }
        let place = setup.placement.as_ref().and_then(|placement| placement.places.get(number - 1));
        if let Some(place) = place {
            models.iter_mut().for_each(|model| model.say(place.says.clone()));
            models[0].is_primary = place.is_primary;
        }
        let bad_update = setup.nights.as_ref().and_then(|nights| nights.bad_update.as_ref());
        let defect = bad_update.map(|update| Defect::new(update, number - 1));
        let system = setup.tasks.map(|it| System::new(stream(setup.seed, &format!("system {number}")), it, defect));
        let upgrades = setup.nights.as_ref().and_then(|nights| nights.upgrades.as_ref());
        let victims = upgrades.map(|upgrades| &upgrades.victims).filter(|victims| !victims.is_empty());
        Self {
            name: format!("n{number}"),
            id: format!("00000000-0000-4000-8000-{number:012x}"),
            services: models.into_iter().map(|model| Rc::new(RefCell::new(model))).collect(),
            packages: setup.has_packages.then(|| Packages::new(stream(setup.seed, &format!("packages {number}")))),
            system,
            is_victim_of_upgrade: victims.map(|victims| victims.contains(&(number - 1))),
            configured_peers: addresses_of(0..setup.first_peers()),
            learnt_peers: Vec::new(),
            has_joined: joiner.is_none(),
            place: place.cloned().unwrap_or_default(),
            tick_ms: setup.tick_ms,
            cluster_id: String::new(),
            last_epoch: 0,
            pending_reboot: None,
            reboot_delay_ms: 0,
            callers: VecDeque::new(),
            has_caller: Rc::default(),
            lock_record: None,
            command: None,
            boot: 1,
            rng,
        }
    }

    /// All addresses that its agent knows.
    #[must_use]
    pub fn known_peers(&self) -> Vec<String> {
        let only_configured = self.configured_peers.iter().filter(|address| !self.learnt_peers.contains(address));
        self.learnt_peers.iter().chain(only_configured).cloned().collect()
    }

    /// A random number less than `below`.
    pub fn draw(&mut self, below: u64) -> u64 {
        self.rng.random_range(0..below.max(1))
    }

    /// One of the services, chosen at random.
    pub fn any_service(&mut self) -> Rc<RefCell<ServiceModel>> {
        self.services[self.rng.random_range(0..self.services.len())].clone()
    }

    /// The process of the group's service.
    #[must_use]
    pub fn instance_of(&self, group: usize) -> Option<Instance> {
        Some(self.services.get(group)?.borrow().process.as_ref()?.instance.clone())
    }

    /// The process id of each service.
    #[must_use]
    pub fn pids(&self) -> Pids {
        std::array::from_fn(|group| Some(self.services.get(group)?.borrow().process.as_ref()?.instance.pid))
    }

    /// Whether the group's service has ever run.
    #[must_use]
    pub fn is_provisioned(&self, group: usize) -> bool {
        self.services[group].borrow().has_started()
    }

    /// These groups, and those whose units stop with theirs.
    pub fn with_dependents(&self, groups: impl IntoIterator<Item = usize>) -> BTreeSet<usize> {
        let mut all = BTreeSet::new();
        for group in groups {
            all.insert(group);
            all.extend(self.services[group].borrow().facts.dependent_groups.iter().map(index_of));
        }
        all
    }

    /// Shows the judge that work under `fence` disturbs some of the services, or a machine that has none.
    pub fn show_disturbance(&self, judge: &Judge, fence: Fence, is_taken: impl Fn(usize) -> bool, skips_drain: bool) {
        if self.services.is_empty() {
            judge.for_group(NO_GROUP).stops(&self.name, fence);
        }
        for (group, service) in self.services.iter().enumerate().filter(|(group, _)| is_taken(*group)) {
            let traffic = &mut service.borrow_mut().traffic;
            let has_agreed = skips_drain || (traffic.is_ready && traffic.is_drained);
            // While it stays drained, later work need not ask it again, even if it was stopped and not asked now.
            traffic.is_ready |= traffic.is_drained;
            traffic.must_soak = Some(fence);
            judge.for_group(group).turns(|turns, _| turns.disturbed(&self.name, fence, has_agreed));
            judge.for_group(group).stops(&self.name, fence);
        }
    }

    /// The id of the current boot.
    #[must_use]
    pub fn boot_id(&self) -> BootId {
        model::boot_id(self.boot)
    }

    /// Starts `rollcall-node lock`.
    pub fn call_lock(&mut self, request: LockRequest, now_ms: u64) {
        self.callers.push_back((request, now_ms + request.timeout_ms));
        self.has_caller.notify_one();
    }

    /// Starts the command of a lock.
    pub fn run_command(&mut self, request: LockRequest, fence: Fence, now_ms: u64) {
        self.command = Some((fence, now_ms + request.takes_ms));
        match request.effect {
            Effect::Reboot => self.order_reboot(fence, now_ms + request.takes_ms),
            Effect::Repair => self.services.iter().for_each(|service| service.borrow_mut().broken_in = None),
            Effect::Restart if !self.services.is_empty() => self.any_service().borrow_mut().process = None,
            Effect::Break if !self.services.is_empty() => {
                let service = self.any_service();
                let release = service.borrow().process.as_ref().map(|process| process.instance.release.clone());
                service.borrow_mut().broken_in = release;
            }
            Effect::Nothing | Effect::Restart | Effect::Break => {}
        }
    }

    /// Repairs what an update has broken, or is about to.
    pub fn repair_services(&mut self, judge: &Judge) {
        self.system.iter_mut().for_each(System::work_around_defect);
        judge.suffers_from(&self.name, None);
        for service in &self.services {
            service.borrow_mut().broken_in = None;
            service.borrow_mut().has_bad_package = false;
        }
    }

    /// Runs a reboot command.
    pub fn order_reboot(&mut self, fence: Fence, at_ms: u64) {
        let earlier_ms = self.pending_reboot.map_or(u64::MAX, |(_, earlier_ms)| earlier_ms);
        self.pending_reboot = Some((fence, earlier_ms.min(at_ms + self.reboot_delay_ms)));
    }

    /// The grant under which the whole machine is in use: a command runs, or a reboot is pending.
    #[must_use]
    pub fn taken_by(&self) -> Option<Fence> {
        self.command.max(self.pending_reboot).map(|(fence, _)| fence)
    }

    /// Whether no lock, reboot or drain is left.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        let is_drained = self.services.iter().any(|service| service.borrow().traffic.drained_by.is_some());
        self.taken_by().is_none() && self.lock_record.is_none() && self.callers.is_empty() && !is_drained
    }

    /// Cuts the power to every service.
    pub fn cut_power(&mut self) {
        self.services.iter().for_each(|service| service.borrow_mut().cut_power());
        self.system.iter_mut().for_each(System::cut_power);
        self.boot_again();
    }

    /// Reboots cleanly.
    pub fn reboot(&mut self) {
        self.services.iter().for_each(|service| service.borrow_mut().reboot());
        self.boot_again();
    }

    fn boot_again(&mut self) {
        (self.pending_reboot, self.command, self.boot) = (None, None, self.boot + 1);
        self.callers.clear();
        self.system.iter_mut().for_each(System::boot_again);
    }

    /// Turns off the random faults of every service. A service that a command has broken stays so.
    pub fn heal(&mut self, now_ms: u64) {
        self.reboot_delay_ms = 0;
        self.packages.iter_mut().for_each(Packages::heal);
        self.system.iter_mut().for_each(System::heal);
        self.callers.iter_mut().for_each(|(request, _)| request.effect = Effect::Nothing);
        self.services.iter().for_each(|service| service.borrow_mut().heal(now_ms));
    }
}
