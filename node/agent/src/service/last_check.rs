//! The health check before commit point B.

use std::sync::Arc;

use rollcall_steps::Job;

use crate::context::service::ServiceContext;
use crate::service::sites::{make_first_answers_strict, store_first_answers};

/// Takes the check that [`rollcall_steps::Sequence::check_due`] asks for.
pub(crate) async fn check_before_commit_point_b(context: Arc<ServiceContext>) {
    let sequencer = &context.node.sequencer;
    let group = &context.group;
    loop {
        let drains = sequencer.until(|sequence| sequence.check_due(group)).await;
        if let Some(fence) = drains.fence_if_complete() {
            store_first_answers(&context.node, fence).await;
            // A drain has no work at whose start it could do this.
            if sequencer.read(|it| it.tasks.turn().is_some_and(|(order, _)| order.job == Job::Drain)) {
                make_first_answers_strict(&context.node).await;
            }
        }
        context.fresh_checks.take().await;
        sequencer.change_member(group, |member| member.checked_after = Some(drains));
    }
}
