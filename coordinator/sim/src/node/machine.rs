//! A node's machine: everything that survives an agent crash.

use std::cell::RefCell;
use std::rc::Rc;

use rand::Rng as _;
use rand::rngs::StdRng;

use super::ServiceModel;
use crate::groups::GROUPS;
use crate::setup::{Setup, stream};

/// The machine of a node.
pub struct Machine {
    /// Its name.
    pub name: String,
    /// The node's id.
    pub id: String,
    /// One service per group.
    pub services: Vec<Rc<RefCell<ServiceModel>>>,
    /// The cluster's id, or empty before the first session.
    pub cluster_id: String,
    /// The latest session epoch that the agent has stored.
    pub last_epoch: u64,
    /// Whether the agent has run the reboot command.
    pub wants_reboot: bool,
    rng: StdRng,
}

impl Machine {
    /// Creates machine `number`, with healthy services on their first releases.
    #[must_use]
    pub fn new(number: usize, setup: &Setup) -> Self {
        let mut rng = stream(setup.seed, &format!("node {number}"));
        let models = GROUPS[..setup.groups].iter().map(|group| ServiceModel::new(*group, rng.random(), setup));
        Self {
            name: format!("n{number}"),
            id: format!("00000000-0000-4000-8000-{number:012x}"),
            services: models.map(|model| Rc::new(RefCell::new(model))).collect(),
            cluster_id: String::new(),
            last_epoch: 0,
            wants_reboot: false,
            rng,
        }
    }

    /// A random number less than `below`.
    pub fn draw(&mut self, below: u64) -> u64 {
        self.rng.random_range(0..below.max(1))
    }

    /// One of the services, chosen at random.
    pub fn any_service(&mut self) -> Rc<RefCell<ServiceModel>> {
        self.services[self.rng.random_range(0..self.services.len())].clone()
    }

    /// Cuts the power to every service.
    pub fn cut_power(&mut self) {
        self.wants_reboot = false;
        self.services.iter().for_each(|service| service.borrow_mut().cut_power());
    }

    /// Reboots cleanly.
    pub fn reboot(&mut self) {
        self.wants_reboot = false;
        self.services.iter().for_each(|service| service.borrow_mut().reboot());
    }

    /// Turns off the random faults of every service.
    pub fn heal(&mut self, now_ms: u64) {
        self.services.iter().for_each(|service| service.borrow_mut().heal(now_ms));
    }
}
