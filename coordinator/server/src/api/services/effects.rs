//! Tells the author of a write what it has done to rollouts and to the quarantine.
//!
//! The answer comes from the events of the write's log entry, in this peer's history. It is therefore the same for a
//! retry, whose revision is that of the first attempt, and for a write that was forwarded to the leader.

use std::collections::BTreeSet;
use std::time::Duration;

use rollcall_ident::{GroupName, Millis, RolloutId};
use rollcall_proto::v1;
use rollcall_rollout::{Command, Event, HistoryRecord, Rollout, RolloutKind, State, plan};
use tokio::time::{Instant, timeout_at};

use super::event::record_at;
use crate::api::calls::{Api, Caller, Written};
use crate::messages::convert;

/// BOUND: the wait for the history and for a catch-up. The write has taken effect, so its answer must not be lost.
const MAX_WAIT: Millis = Millis(2_000);

/// The effects of a write, or `None` if the history lacks its entry.
pub(super) async fn effects_of(api: &Api, caller: &Caller, written: &Written) -> Option<v1::Effects> {
    let consensus = api.consensus().ok()?;
    let deadline = caller.deadline.min(Instant::now() + Duration::from_millis(MAX_WAIT.0));
    let record = timeout_at(deadline, record_at(&consensus, written.revision, deadline)).await.ok()??;
    let state = &written.view.state;
    let mut items: Vec<_> = record.events.iter().flat_map(|event| convert::effects(state, event)).collect();
    // The leader starts a catch-up in an entry of its own, as soon as a write has made it due.
    let groups = groups_touched(state, &record);
    let mut applied = consensus.applied();
    let _ = timeout_at(deadline, applied.wait_until(|state| !is_catch_up_due(state, &groups))).await;
    let view = applied.current();
    let catch_ups = catch_ups_after(&view.state, &record).filter(|rollout| groups.contains(&rollout.group));
    items.extend(catch_ups.flat_map(|rollout| convert::effects(&view.state, &start_of(rollout))));
    Some(v1::Effects { items })
}

/// The groups that the events are about: by name, through a member, or through their target.
fn groups_touched(state: &State, record: &HistoryRecord) -> BTreeSet<GroupName> {
    let mut groups = BTreeSet::new();
    for event in &record.events {
        if let Some(group) = event.group() {
            groups.insert(group.clone());
        } else if let Some(node) = event.node().and_then(|(id, _)| state.nodes().get(&id)) {
            groups.extend(node.services.keys().cloned());
        } else if let Event::QuarantineLifted { release } = event {
            let freed = state.groups().values().filter(|group| group.package == *release.package());
            groups.extend(freed.map(|group| group.name.clone()));
        }
    }
    groups
}

fn is_catch_up_due(state: &State, groups: &BTreeSet<GroupName>) -> bool {
    let mut touched = groups.iter().filter_map(|name| state.groups().get(name));
    let is_catch_up = |command: &Command| matches!(command, Command::StartRollout { group, kind: RolloutKind::CatchUp, .. } if groups.contains(group));
    // The plan reads every group, so the cheap condition comes first.
    touched.any(|group| group.active_rollout.is_none() && !group.astray.is_empty())
        && plan(state).iter().any(is_catch_up)
}

/// The catch-ups that began right after an entry. A rollout's id is the revision that has started it.
fn catch_ups_after<'a>(state: &'a State, record: &HistoryRecord) -> impl Iterator<Item = &'a Rollout> + use<'a> {
    let soon_after = record.stamp.cluster_time..=record.stamp.cluster_time + MAX_WAIT;
    let later = state.rollouts().range(RolloutId(record.revision.0 + 1)..).map(|(_, rollout)| rollout);
    later.filter(move |rollout| {
        rollout.kind == RolloutKind::CatchUp && soon_after.contains(&rollout.started_at.cluster_time)
    })
}

fn start_of(rollout: &Rollout) -> Event {
    Event::RolloutStarted {
        rollout: rollout.id,
        group: rollout.group.clone(),
        target: rollout.target.clone(),
        kind: rollout.kind,
    }
}
