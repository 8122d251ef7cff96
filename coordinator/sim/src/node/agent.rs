//! Starts an agent, and holds the state that its services share.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use rollcall_ident::Fence;
use rollcall_steps::{Fences, Report, ReportQueue};
use tokio::sync::Notify;

use super::service::Service;
use super::{Machine, session};
use crate::judge::Judge;

/// The agent's in-memory state. Only `machine` survives an agent crash.
pub(super) struct Agent {
    pub name: String,
    pub machine: Rc<RefCell<Machine>>,
    pub judge: Judge,
    pub outbox: RefCell<ReportQueue<SentMilestone>>,
    pub outgoing: Notify,
    pub fences: RefCell<Fences>,
    pub has_session: Cell<bool>,
}

/// Identifies the milestone that a reply is for.
pub(super) struct SentMilestone {
    pub group: usize,
    pub key: (Fence, u32),
    /// The number of the step's milestones up to and including this one.
    pub count: u32,
}

/// Runs an agent until its host crashes.
pub async fn run(machine: Rc<RefCell<Machine>>, endpoints: Vec<String>, judge: Judge) -> turmoil::Result {
    let (name, groups) = (machine.borrow().name.clone(), machine.borrow().services.len());
    let agent = Rc::new(Agent {
        name,
        machine,
        judge,
        outbox: RefCell::default(),
        outgoing: Notify::new(),
        fences: RefCell::default(),
        has_session: Cell::new(false),
    });
    let services: Vec<_> = (0..groups).map(|group| Service::start(&agent, group)).collect();
    session::run(agent, &services, endpoints).await;
    Ok(())
}

impl Agent {
    /// The highest fence across all services.
    pub fn highest_fence(&self) -> Fence {
        self.fences.borrow().highest()
    }

    /// Puts a report into the outbox.
    pub fn report(&self, report: Report, milestone: Option<SentMilestone>) {
        self.outbox.borrow_mut().push(report, milestone);
        self.outgoing.notify_one();
    }
}
