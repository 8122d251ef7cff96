//! Shares the node's [`Sequence`] between the session, the services and the lock server.

use std::sync::{Mutex, PoisonError};

use rollcall_ident::{BootId, GroupName};
use rollcall_steps::{GroupOrders, Member, Report, Sequence};
use tokio::sync::watch;

use crate::context::outbox::Outbox;

/// Derives the orders of each service after every change, before the caller continues.
#[derive(Debug)]
pub struct Sequencer {
    sequence: watch::Sender<Sequence>,
    /// One sender for each member, in the same order.
    orders: Mutex<Vec<watch::Sender<Option<GroupOrders>>>>,
}

impl Sequencer {
    /// Creates one without services.
    #[must_use]
    pub fn new(boot_id: BootId) -> Self {
        Self { sequence: watch::Sender::new(Sequence::new(boot_id)), orders: Mutex::default() }
    }

    /// Adds a service, and subscribes to its orders.
    pub fn add(&self, member: Member) -> watch::Receiver<Option<GroupOrders>> {
        let (sender, receiver) = watch::channel(None);
        self.orders.lock().unwrap_or_else(PoisonError::into_inner).push(sender);
        self.change(|sequence| sequence.members.push(member));
        receiver
    }

    /// Removes a service whose tasks have ended.
    pub fn remove(&self, group: &GroupName) {
        let Some(index) = self.sequence.borrow().members.iter().position(|member| member.group == *group) else {
            return;
        };
        self.orders.lock().unwrap_or_else(PoisonError::into_inner).remove(index);
        self.change(|sequence| drop(sequence.members.remove(index)));
    }

    /// Changes an input.
    pub fn change(&self, change: impl FnOnce(&mut Sequence)) {
        self.sequence.send_modify(change);
        for (index, sender) in self.orders.lock().unwrap_or_else(PoisonError::into_inner).iter().enumerate() {
            let next = self.sequence.borrow().orders_for(index);
            sender.send_if_modified(|orders| std::mem::replace(orders, next) != *orders);
        }
    }

    /// Changes what is known about one service.
    pub fn change_member(&self, group: &GroupName, change: impl FnOnce(&mut Member)) {
        self.change(|sequence| sequence.members.iter_mut().find(|member| member.group == *group).map_or((), change));
    }

    /// The node's services other than that of `group`.
    #[must_use]
    pub fn members_beside(&self, group: &GroupName) -> Vec<Member> {
        self.sequence.borrow().members.iter().filter(|member| member.group != *group).cloned().collect()
    }

    /// Whether the node is outside any disruption now.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        self.sequence.borrow().is_at_rest()
    }

    /// See [`Sequence::is_in_turn`].
    #[must_use]
    pub fn is_in_turn(&self, group: &GroupName) -> bool {
        self.sequence.borrow().is_in_turn(group)
    }

    /// Looks at the sequence as it is now.
    pub fn read<T>(&self, read: impl FnOnce(&Sequence) -> T) -> T {
        read(&self.sequence.borrow())
    }

    /// Waits until `find` returns a value.
    pub async fn until<T>(&self, mut find: impl FnMut(&Sequence) -> Option<T>) -> T {
        let mut sequence = self.sequence.subscribe();
        loop {
            if let Some(found) = find(&sequence.borrow_and_update()) {
                return found;
            }
            sequence.changed().await.expect("`self` owns the sender");
        }
    }

    /// Reports each change, and repeats the report in each session and in each phase of a lock.
    pub async fn report_to(&self, outbox: &Outbox) {
        let mut repeat_requests = outbox.repeat_requests();
        let (mut sequence, mut reported) = (self.sequence.subscribe(), None);
        loop {
            let current = {
                let (sequence, repeats) = (sequence.borrow_and_update(), *repeat_requests.borrow_and_update());
                // Level 5 may have ignored the claim during an earlier lock, or have applied a delayed report since.
                sequence.report().map(|report| (report, repeats, sequence.lock().map(|lock| (lock.id, lock.phase))))
            };
            if let Some((report, ..)) = current.clone().filter(|_| current != reported) {
                outbox.push(Report::Machine(Box::new(report)), None);
                reported = current;
            }
            tokio::select! {
                _ = repeat_requests.changed() => {}
                _ = sequence.changed() => {}
            }
        }
    }
}
