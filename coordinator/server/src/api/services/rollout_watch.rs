//! Streams the changes of one rollout until it ends.

use futures::Stream;
use rollcall_ident::RolloutId;
use rollcall_proto::v1;
use tonic::Status;

use crate::api::calls::Api;
use crate::consensus::raft::{Consensus, View};
use crate::messages::convert::{self, AnswerLimit};

/// Sends the rollout now and after each change. Changes in quick succession may be merged.
pub fn watch(
    api: Api,
    consensus: Consensus,
    first: View,
    id: RolloutId,
    limit: AnswerLimit,
) -> impl Stream<Item = Result<v1::GetRolloutResponse, Status>> + Send {
    async_stream::try_stream! {
        let mut applied = consensus.applied();
        let mut view = first;
        let mut last = None;
        loop {
            let now = api.now(&consensus, &view);
            let Some(shown) = convert::rollout_or_task(&view.state, id, now.cluster_time) else { break };
            let has_ended = !view.state.status_of(id).is_some_and(|status| status.is_active());
            // Soak progress alone does not count as a change.
            let compared = without_time(shown.clone());
            if last.as_ref() != Some(&compared) {
                last = Some(compared);
                yield v1::GetRolloutResponse {
                    revision: view.revision.0,
                    now: Some(convert::moment(now)),
                    rollout: Some(limit.fit_rollout(shown)),
                };
            }
            if has_ended {
                break;
            }
            view = loop {
                let next = tokio::select! {
                    next = applied.changed() => next,
                    () = api.stopping().cancelled() => None,
                };
                let next = next.ok_or_else(|| convert::retry_later("stopping", "the peer is stopping; watch at another"))?;
                // Skip states that are not newer than the one already sent.
                if next.revision > view.revision {
                    break next;
                }
            };
        }
    }
}

fn without_time(mut rollout: v1::Rollout) -> v1::Rollout {
    for step in &mut rollout.steps {
        step.soaked_ms = 0;
    }
    rollout
}
