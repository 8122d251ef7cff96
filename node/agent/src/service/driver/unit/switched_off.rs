//! Recognises a unit that a person has stopped and disabled. It may be a former primary, so the agent never starts it.
//!
//! Being disabled is not enough: many units are, because the agent or another tool starts them.

use super::StartBlock;
use crate::context::service::ServiceContext;
use crate::context::unit_record::UnitRecord;
use crate::host::systemd::{Bus, UnitState};
use crate::tools::logs::last_output;

/// Follows the name of such a unit in messages.
pub const SWITCHED_OFF: &str = "was stopped and disabled, so it stays down";

/// Whether the unit must stay down. One that has never run on this machine is only waiting for its first rollout.
pub async fn is_switched_off(context: &ServiceContext, state: &UnitState, has_release: bool) -> bool {
    state.is_disabled()
        && state.is_at_rest()
        && context.unit.as_ref().is_some_and(|name| !StartBlock::of(name).is_set())
        && !UnitRecord::load(&context.layout).runs_while_disabled
        && (has_release || state.has_started || !last_output(&state.id, 1, None).await.is_empty())
}

/// Records whether a disabled unit is meant to run. `before` is the previous reading, if this agent has made one.
pub(super) async fn note_intent(context: &ServiceContext, bus: &mut Bus, before: Option<&UnitState>, now: &UnitState) {
    let was_stopped = match before {
        // A job that ends without a new invocation is a stop, even if the unit had crashed before.
        Some(before) => {
            let was_up = before.is_active() || before.is_stopping();
            now.has_job_ended && (was_up || (before.is_at_rest() && before.invocation == now.invocation))
        }
        None => {
            !now.has_failed()
                && UnitRecord::load(&context.layout).started_in_boot == Some(context.node.boot_id.to_string())
        }
    };
    let runs_while_disabled = if now.is_active() {
        now.is_disabled() && !bus.is_left_to_pacemaker(now).await
    } else if was_stopped && now.is_at_rest() && !bus.is_shutting_down().await {
        false
    } else {
        return;
    };
    if let Err(error) = UnitRecord::update(&context.layout, |record| record.runs_while_disabled = runs_while_disabled) {
        tracing::warn!(unit = now.id, %error, "could not record whether the disabled unit should run");
    }
}
