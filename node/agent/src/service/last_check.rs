//! The health check before commit point B.

use std::sync::Arc;

use crate::context::service::ServiceContext;
use crate::service::sites::store_first_answers;

/// Takes the check that [`rollcall_steps::Sequence::check_due`] asks for.
pub(crate) async fn check_before_commit_point_b(context: Arc<ServiceContext>) {
    let sequencer = &context.node.sequencer;
    let group = &context.group;
    loop {
        let drains = sequencer.until(|sequence| sequence.check_due(group)).await;
        if let Some(fence) = drains.fence_if_complete() {
            store_first_answers(&context.node, fence).await;
        }
        context.fresh_checks.take().await;
        sequencer.change_member(group, |member| member.checked_after = Some(drains));
    }
}
