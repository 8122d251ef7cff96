//! Connects the lock server with the session.

use rollcall_proto::v1;
use rollcall_steps::{LockClaim, LockOrder, LockPhase};
use tokio::sync::watch;

use crate::session::Outbox;

/// The node's claim and the cluster's answer.
#[derive(Debug, Default)]
pub struct LockLink {
    pub(super) claim: watch::Sender<Option<LockClaim>>,
    pub(super) cluster: watch::Sender<ClusterView>,
}

/// What the latest orders say about the node's lock.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum ClusterView {
    #[default]
    NoOrders,
    /// The cluster is below feature level 5.
    Unsupported,
    Free,
    Locked(LockOrder),
}

impl ClusterView {
    /// The order for claim `id`.
    pub fn order(&self, id: u64) -> Option<&LockOrder> {
        match self {
            Self::Locked(order) if order.id == id => Some(order),
            _ => None,
        }
    }
}

impl LockLink {
    /// Delivers the orders. Returns the soak request for all services while the lock verifies them.
    pub fn set_orders(&self, orders: Option<&v1::MachineOrders>) -> Option<u64> {
        let order = orders.and_then(|orders| orders.lock.as_ref()).map(rollcall_wire::lock_order);
        let soak_request = order.as_ref().filter(|it| it.phase == LockPhase::Verifying).map(|it| it.soak_request);
        self.cluster.send_replace(match order {
            Some(order) => ClusterView::Locked(order),
            None if orders.is_some() => ClusterView::Free,
            None => ClusterView::Unsupported,
        });
        soak_request
    }

    /// Waits until `find` returns a value for the cluster's view.
    pub(super) async fn until<T>(&self, mut find: impl FnMut(&ClusterView) -> Option<T>) -> T {
        let mut cluster = self.cluster.subscribe();
        loop {
            if let Some(found) = find(&cluster.borrow_and_update()) {
                return found;
            }
            cluster.changed().await.expect("`self` owns the sender");
        }
    }

    /// Reports the claim after each change, in each session and in each phase.
    pub(super) async fn report_claims(&self, outbox: &Outbox) {
        let (mut sessions, mut claims, mut cluster) =
            (outbox.sessions(), self.claim.subscribe(), self.cluster.subscribe());
        let mut reported = None;
        loop {
            let (claim, view) = (claims.borrow_and_update().clone(), cluster.borrow_and_update().clone());
            // The cluster may have ignored the claim during an earlier lock, or have applied a delayed report since.
            let phase = if let ClusterView::Locked(order) = &view { Some((order.id, order.phase)) } else { None };
            let current = Some((*sessions.borrow_and_update(), claim.clone(), phase));
            if matches!(view, ClusterView::Free | ClusterView::Locked(_)) && current != reported {
                outbox.push_machine(claim);
                reported = current;
            }
            tokio::select! {
                _ = sessions.changed() => {}
                _ = claims.changed() => {}
                _ = cluster.changed() => {}
            }
        }
    }
}
