//! Starts an agent, and holds the state that its services share.

use std::cell::RefCell;
use std::rc::Rc;

use rollcall_ident::Fence;
use rollcall_steps::{Fences, GroupOrders, Report, ReportQueue, Sequence};
use tokio::sync::{Notify, watch};
use tokio::task::spawn_local;

use super::service::Service;
use super::{Machine, lock, session, tasks};
use crate::judge::Judge;

/// The agent's in-memory state. Only `machine` survives an agent crash.
pub(super) struct Agent {
    pub name: String,
    pub machine: Rc<RefCell<Machine>>,
    pub judge: Judge,
    pub outbox: RefCell<ReportQueue<SentMilestone>>,
    pub outgoing: Notify,
    pub fences: RefCell<Fences>,
    pub sequence: watch::Sender<Sequence>,
    /// The orders that the sequence derives for each service.
    pub orders: Vec<watch::Sender<Option<GroupOrders>>>,
    /// Makes the agent repeat its reports on the machine and its tasks, in each session and at each new feature level.
    pub repeat_reports: Notify,
}

/// Identifies the milestone that a reply is for.
pub(super) struct SentMilestone {
    pub group: usize,
    pub key: (Fence, u32),
    /// The number of the step's milestones up to and including this one.
    pub count: u32,
}

/// Runs an agent until its host crashes.
pub async fn run(machine: Rc<RefCell<Machine>>, judge: Judge) -> turmoil::Result {
    let (name, groups) = (machine.borrow().name.clone(), machine.borrow().services.len());
    let boot_id = machine.borrow().boot_id();
    judge.agent_starts(&name);
    let agent = Rc::new(Agent {
        name,
        sequence: watch::Sender::new(Sequence::new(boot_id)),
        orders: (0..groups).map(|_| watch::Sender::new(None)).collect(),
        repeat_reports: Notify::new(),
        machine,
        judge,
        outbox: RefCell::default(),
        outgoing: Notify::new(),
        fences: RefCell::default(),
    });
    let services: Vec<_> = (0..groups).map(|group| Service::start(&agent, group)).collect();
    lock::start(&agent);
    tasks::start(&agent);
    spawn_local(report_machine(agent.clone()));
    session::run(agent, &services).await;
    Ok(())
}

/// Reports each change of the sequence, and repeats the report in each session and in each phase of a lock.
/// A report on a task is sent when it appears, and again in each session.
async fn report_machine(agent: Rc<Agent>) {
    let (mut sequence, mut reported) = (agent.sequence.subscribe(), None);
    let mut reported_tasks = Vec::new();
    loop {
        let current = {
            let sequence = sequence.borrow_and_update();
            sequence.report().map(|report| (report, sequence.lock().map(|lock| (lock.id, lock.phase))))
        };
        if let Some((report, _)) = current.clone().filter(|_| current != reported) {
            agent.report(Report::Machine(Box::new(report)), None);
            reported = current;
        }
        let tasks = {
            let sequence = sequence.borrow();
            sequence.tasks.reports(sequence.boot_id)
        };
        for report in tasks.iter().filter(|report| !reported_tasks.contains(*report)) {
            agent.report(Report::Task(Box::new(report.clone())), None);
        }
        reported_tasks = tasks;
        tokio::select! {
            biased;
            () = agent.repeat_reports.notified() => (reported, reported_tasks) = (None, Vec::new()),
            _ = sequence.changed() => {}
        }
    }
}

impl Agent {
    /// Changes an input of the sequence, and derives the orders of each service.
    pub fn change(&self, change: impl FnOnce(&mut Sequence)) {
        self.sequence.send_modify(change);
        let sequence = self.sequence.borrow();
        for (index, sender) in self.orders.iter().enumerate().take(sequence.members.len()) {
            sender.send_if_modified(|orders| std::mem::replace(orders, sequence.orders_for(index)) != *orders);
        }
    }

    /// Waits until `find` returns a value.
    pub async fn until<T>(&self, mut find: impl FnMut(&Sequence) -> Option<T>) -> T {
        let mut found = None;
        let _ = self
            .sequence
            .subscribe()
            .wait_for(|sequence| {
                found = find(sequence);
                found.is_some()
            })
            .await;
        found.expect("the agent owns the sender")
    }

    /// Shows the judge that a command or a reboot begins. `own` is the service whose step it is.
    pub fn takes_machine(&self, fence: Fence, own: Option<usize>, skips_drain: bool) {
        self.machine.borrow().show_disturbance(&self.judge, fence, |group| Some(group) != own, skips_drain);
    }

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
