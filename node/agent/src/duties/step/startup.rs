//! What the engine does at startup, and how it handles a journal that is behind the log.
//!
//! After commit point B a step can continue without the cluster. But the agent cannot tell whether its journal was
//! restored from a backup or lost synced records. It therefore waits up to [`FIRST_ORDERS_LIMIT`] for orders before it
//! resumes such a step. If the data folder was moved or copied, it does nothing until orders arrive.

use std::sync::Arc;
use std::time::Duration;

use rollcall_steps::{
    Facts, FailureReason, GroupOrders, OrderedStep, Phase, ServicePlan, StepState, journal_is_behind, lost_step_events,
    resumes_without_orders,
};
use tokio::sync::watch;

use super::engine::{Engine, failure, lock};
use crate::context::process_view::ProcessView;
use crate::context::service::ServiceContext;
use crate::host::disk::JournalError;
use crate::host::task::spawn;
use crate::service::health::{HealthSettings, HealthView};
use crate::service::keep_up::keep_up;

/// How long a step past commit point B waits for the first orders. The service may be down meanwhile. A reachable peer
/// replies much sooner.
const FIRST_ORDERS_LIMIT: Duration = Duration::from_secs(5);

impl Engine {
    /// Starts the service if the journal calls for it, and waits for orders if a step is past commit point B.
    pub(super) async fn start_up(&mut self) {
        spawn(forward_rechecks(self.orders.clone(), self.settings.clone()));
        self.context.node.confirmed().await;
        let (plan, current) = {
            let journal = lock(&self.journal);
            (ServicePlan::of(journal.state()), journal.state().current.clone())
        };
        let is_running = self.process.borrow().instance.is_some();
        if plan == ServicePlan::KeepUp || (plan == ServicePlan::KeepIfUp && is_running) {
            self.restore_packages().await;
            keep_up(&self.context, &self.supervisor, current.as_ref(), is_running).await;
        }
        spawn(publish_condition(Arc::clone(&self.context), self.process.clone(), self.health.clone()));
        self.await_undrain_survivor().await;
        let facts = Facts { boot_id: self.context.node.boot_id };
        let Some(step) = self.open_step() else { return };
        if resumes_without_orders(&step, &facts) {
            let first_orders = self.orders.wait_for(Option::is_some);
            if tokio::time::timeout(FIRST_ORDERS_LIMIT, first_orders).await.is_err() {
                tracing::warn!(group = %self.context.group, "no orders arrived; resuming the step from the journal");
            }
        }
    }

    /// Whether the log shows more progress of this step than the journal does.
    pub(super) fn is_behind(&self, step: &StepState, orders: Option<&GroupOrders>) -> bool {
        journal_is_behind(step, orders, self.process.borrow().instance.as_ref())
    }

    /// Fails the step so that no work is repeated. An operator can then retry it. Returns false if the step is already
    /// ending.
    pub(super) async fn fail_as_behind(&mut self, step: &StepState) -> Result<bool, JournalError> {
        let detail = format!(
            "the cluster has recorded more of this step than this node's journal, which ends at {}: the data folder is an \
             older copy, or has lost synced writes. Nothing is repeated; `rollout retry` begins another attempt",
            step.phase().name()
        );
        let why = failure(FailureReason::JournalBehind, &detail);
        let events = step.failed_where_it_stands(why, self.context.node.boot_id);
        if events.is_empty() {
            return Ok(false);
        }
        tracing::error!(group = %self.context.group, fence = %step.opened.fence, "{detail}");
        self.append(&events).await?;
        Ok(true)
    }

    /// Whether the node accepted this step before and the journal has lost it.
    pub(super) fn is_lost(&self, ordered: &OrderedStep) -> bool {
        ordered.opened.fence <= self.context.node.fence.lost() && !ordered.opened.reason.is_passive()
    }

    /// Fails a newly opened step that the journal had lost.
    pub(super) async fn fail_as_lost(&mut self, logged: Option<Phase>) -> Result<(), JournalError> {
        let step = self.step();
        let events = lost_step_events(logged, self.context.node.boot_id);
        if !events.is_empty() {
            self.append(&events).await?;
        }
        tracing::error!(group = %self.context.group, fence = %step.opened.fence, "the journal has lost this step");
        let step = self.step();
        self.fail_as_behind(&step).await.map(|_| ())
    }
}

/// Tells the sequencer whether the service runs, and how healthy it is.
async fn publish_condition(
    context: Arc<ServiceContext>,
    mut process: watch::Receiver<ProcessView>,
    mut health: watch::Receiver<HealthView>,
) {
    loop {
        context.node.sequencer.change_member(&context.group, |member| {
            let process = process.borrow_and_update();
            (member.is_up, member.health) =
                (process.instance.is_some() || process.is_starting, health.borrow_and_update().health);
        });
        tokio::select! {
            Ok(()) = process.changed() => {}
            // The sampler ends when the agent gives the service up.
            changed = health.changed() => if changed.is_err() { return },
        }
    }
}

/// Passes the requests of other nodes' turns to the sampler, also while the engine is busy.
async fn forward_rechecks(mut orders: watch::Receiver<Option<GroupOrders>>, settings: watch::Sender<HealthSettings>) {
    loop {
        let request = orders.borrow_and_update().as_ref().map_or(0, |orders| orders.recheck_request);
        if request > settings.borrow().soak_request {
            settings.send_modify(|settings| settings.soak_request = request);
        }
        // The orders end when the agent gives the service up.
        if orders.changed().await.is_err() {
            return;
        }
    }
}
