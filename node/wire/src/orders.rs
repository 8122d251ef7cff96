//! Converts and validates the orders from a peer.

use rollcall_ident::{Fence, GroupName, Millis, ParseError, RolloutId};
use rollcall_proto::v1;
use rollcall_steps::{
    Direction, Go, GroupOrders, HealthRules, OrderedStep, Phase, PrefetchFor, Reason, RebootPermission, StepOpened,
    Target,
};

/// Why orders from a peer are invalid.
#[derive(Debug, thiserror::Error)]
pub enum OrderError {
    /// A name, id or digest cannot be parsed.
    #[error(transparent)]
    Malformed(#[from] ParseError),
    /// The step has an unknown reason.
    #[error("{0:?} is not a reason that this agent knows: update, rollback, catch-up, restart, reboot")]
    Reason(String),
    /// The step has an unknown `go`.
    #[error("{0} is not a `go` that this agent knows")]
    Go(i32),
    /// A task has an unknown job.
    #[error("the task's job is none that this agent knows: patch, run, run_now, drain")]
    Job,
    /// A task's turn has an unknown stage.
    #[error("{0} is not a stage that this agent knows")]
    Stage(i32),
    /// A patch has an unknown rule for reboots.
    #[error("{0:?} is not a rule for reboots that this agent knows: if-needed, never, always")]
    Reboot(String),
}

/// Converts one group's orders.
///
/// # Errors
/// [`OrderError`] names the invalid value.
pub fn group_orders(wire: &v1::GroupOrders) -> Result<(GroupName, GroupOrders), OrderError> {
    let orders = GroupOrders {
        prefetch: target(&wire.prefetch, &wire.prefetch_digest, &wire.prefetch_config)?,
        hooks_from: target(&wire.hooks_from, &wire.hooks_digest, &wire.hooks_config)?,
        prefetch_for: optional(&wire.prefetch_rollout_id)?.map(|rollout| PrefetchFor {
            rollout,
            progress_interval: Millis(wire.progress_interval_ms),
            awaits_approval: wire.prefetch_awaits_approval,
        }),
        may_swap: wire.may_swap,
        closes_releases: wire.known.then_some(wire.closes_releases),
        step: wire.step.as_ref().map(ordered_step).transpose()?,
        health: HealthRules {
            warning_is_good: wire.on_warning == "pass",
            success_threshold: wire.success_threshold.max(1),
            failure_threshold: wire.failure_threshold.max(1),
        },
        // Set by `GroupOrders::at_revision`, which needs the node's fence.
        are_current: false,
        passive: None,
        is_checked: false,
        stays_drained: wire.stays_drained,
        lost_drain: None,
        keeps_drain: false,
        check_request: wire.check_request,
        recheck_request: wire.recheck_request,
    };
    Ok((wire.group.parse()?, orders))
}

fn target(release: &str, digest: &str, config: &str) -> Result<Option<Target>, OrderError> {
    let Some(release) = optional(release)? else { return Ok(None) };
    Ok(Some(Target { release, digest: optional(digest)?, config: non_empty(config) }))
}

fn ordered_step(wire: &v1::StepOrder) -> Result<OrderedStep, OrderError> {
    let opened = StepOpened {
        fence: Fence(wire.fence),
        attempt: wire.attempt,
        rollout: wire.rollout_id.parse::<RolloutId>()?,
        from: optional(&wire.from)?,
        to: wire.to.parse()?,
        digest: optional(&wire.digest)?,
        reason: reason(&wire.reason)?,
        max_reboots: wire.max_reboots,
        reboots: wire.reboots,
    };
    let direction = match v1::Go::try_from(wire.go) {
        Ok(v1::Go::Prepare) => Direction::Proceed(Go::Prepare),
        Ok(v1::Go::Drain) => Direction::Proceed(Go::Drain),
        Ok(v1::Go::Replace) => Direction::Proceed(Go::Replace),
        Ok(v1::Go::Finish) => Direction::Proceed(Go::Finish),
        Ok(v1::Go::TurnBack) => Direction::TurnBack { kill_drain: wire.cut_drain },
        Ok(v1::Go::Unspecified) | Err(_) => return Err(OrderError::Go(wire.go)),
    };
    Ok(OrderedStep {
        opened,
        config: non_empty(&wire.config),
        direction,
        logged: logged(wire.phase()),
        soak_request: wire.confirm,
        kill: wire.kill,
        skip_hooks: wire.skip_hooks,
        guards: wire.guards.as_ref().map(accepted),
        reboot: match wire.reboot() {
            v1::RebootLeave::Unspecified => RebootPermission::NotNeeded,
            v1::RebootLeave::Awaited => RebootPermission::Awaited,
            v1::RebootLeave::Granted => RebootPermission::Granted,
            v1::RebootLeave::Refused => RebootPermission::Refused,
        },
    })
}

pub(crate) fn accepted(guards: &v1::TurnGuards) -> rollcall_ident::Accepted {
    guards.accept.iter().collect()
}

/// An empty string on the wire means that the field is not set.
fn non_empty(text: &str) -> Option<String> {
    Some(text.to_owned()).filter(|text| !text.is_empty())
}

/// The phase in the log, or `None` if the log does not show the node working on the step.
fn logged(phase: v1::Phase) -> Option<Phase> {
    match phase {
        v1::Phase::Preparing => Some(Phase::Preparing),
        v1::Phase::Draining => Some(Phase::Draining),
        v1::Phase::Stopping => Some(Phase::Stopping),
        v1::Phase::Installing => Some(Phase::Installing),
        v1::Phase::Rebooting => Some(Phase::Rebooting),
        v1::Phase::Starting => Some(Phase::Starting),
        v1::Phase::Verifying => Some(Phase::Verifying),
        v1::Phase::Unspecified
        | v1::Phase::Queued
        | v1::Phase::Granted
        | v1::Phase::Succeeded
        | v1::Phase::Failed
        | v1::Phase::Skipped => None,
    }
}

fn reason(text: &str) -> Result<Reason, OrderError> {
    [
        Reason::Update,
        Reason::Rollback,
        Reason::CatchUp,
        Reason::Restart,
        Reason::Reboot,
        Reason::Reload,
        Reason::Finalize,
    ]
    .into_iter()
    .find(|reason| reason.name() == text)
    .ok_or_else(|| OrderError::Reason(text.to_owned()))
}

pub(crate) fn optional<T: std::str::FromStr<Err = ParseError>>(text: &str) -> Result<Option<T>, ParseError> {
    if text.is_empty() { Ok(None) } else { text.parse().map(Some) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wire() -> v1::GroupOrders {
        v1::GroupOrders {
            group: "app.default".to_owned(),
            step: Some(v1::StepOrder {
                rollout_id: "r3".to_owned(),
                fence: 7,
                attempt: 1,
                to: "acme/app/2.0/20260102000000".to_owned(),
                go: v1::Go::Drain.into(),
                reason: "update".to_owned(),
                ..v1::StepOrder::default()
            }),
            ..v1::GroupOrders::default()
        }
    }

    #[test]
    fn valid_orders_are_converted() {
        let (group, orders) = group_orders(&wire()).unwrap();
        assert_eq!(group.as_str(), "app.default");
        let step = orders.step.unwrap();
        assert_eq!(
            (step.direction, step.opened.fence, step.opened.from),
            (Direction::Proceed(Go::Drain), Fence(7), None)
        );
        assert_eq!(orders.health, HealthRules::default());
    }

    #[test]
    fn a_check_request_is_sampled_like_a_soak() {
        let asked = |check_request| {
            let (_, orders) = group_orders(&v1::GroupOrders { check_request, step: None, ..wire() }).unwrap();
            (orders.soak_request(), orders.verify_passive())
        };
        assert_eq!([asked(0), asked(9)], [(0, false), (9, true)]);
    }

    #[test]
    fn invalid_orders_are_rejected() {
        for spoil in [
            |step: &mut v1::StepOrder| step.to.clear(),
            |step: &mut v1::StepOrder| step.go = 0,
            |step: &mut v1::StepOrder| step.go = 99,
            |step: &mut v1::StepOrder| step.reason = "why not".to_owned(),
            |step: &mut v1::StepOrder| step.rollout_id = "3".to_owned(),
            |step: &mut v1::StepOrder| step.digest = "abc".to_owned(),
        ] {
            let mut wire = wire();
            spoil(wire.step.as_mut().unwrap());
            assert!(group_orders(&wire).is_err());
        }
    }
}
