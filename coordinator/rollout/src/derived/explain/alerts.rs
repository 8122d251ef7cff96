//! What an operator can do about alerts that hold or have failed a rollout.

use rollcall_ident::RolloutId;

use super::Chain;
use crate::derived::advice::{Action, Advice, AdviceList};
use crate::model::alerts::{Alert, AlertWait, Suspect};
use crate::model::state::{PauseCause, Rollout, RolloutOf, State};
use crate::rules::gates::alerts::culprits;

/// What ends the wait. `rollout` is `None` for a lock.
pub(crate) fn alert_advice(wait: &AlertWait, rollout: Option<RolloutId>) -> AdviceList {
    let drop_lists =
        || Advice::manual("empty the group's hold_on_alerts and fail_on_alerts").when("to go on without it,");
    match wait {
        AlertWait::AlertFiring(alert) => Advice::wait("wait for its end")
            .or(Advice::manual("silence it in Alertmanager"))
            .or(alert.as_deref().zip(rollout).map(|(alert, rollout)| pass(rollout, alert))),
        AlertWait::AlertsAsked => Advice::wait("wait for the answer").into(),
        AlertWait::AlertsUnknown(_) => Advice::wait("wait; the leader keeps asking")
            .or(Advice::shown_by("rollcall alertmanager test", "each Alertmanager's problem to an admin"))
            .or(drop_lists()),
        AlertWait::AlertmanagerMissing => connection_advice().or(drop_lists()),
        AlertWait::AlertWatch { .. } => Advice::wait("wait until the watch for alerts ends").into(),
        AlertWait::AlertWatchSilenced(_) => Advice::wait("wait for the end of that turn and of its grace").into(),
        AlertWait::AlertWatchHeartbeat(_) => Advice::wait("wait; by default, Prometheus repeats it within two minutes")
            .or(Advice::manual("check that Prometheus runs, and reaches Alertmanager")),
    }
}

pub(crate) fn connection_advice() -> AdviceList {
    Advice::with_help("connect an Alertmanager, as an admin", "alertmanager connect")
}

/// What removes the pause that an alert has caused, while that alert fires.
pub(super) fn culprit_advice<Of: RolloutOf>(state: &State, rollout: &Rollout<Of>) -> AdviceList {
    let Some((_, Suspect { alert, .. })) = culprits(state, rollout).next() else { return AdviceList::default() };
    Advice::manual(format!("remove the cause of alert {}, and then resume", alert.name)).or(pass(rollout.id, alert))
}

fn pass(rollout: RolloutId, alert: &Alert) -> Advice {
    let pass = Action::PassAlert { rollout, alert: alert.name.clone() };
    let words = if pass.command_line().is_some() { "run" } else { "pass the alert" };
    Advice::new(words, pass).when("if the alert is unrelated,")
}

impl Chain<'_> {
    /// Adds the alert that has paused the rollout.
    pub(super) fn failing_alert<Of: RolloutOf>(&mut self, rollout: &Rollout<Of>, depth: u32) {
        if !rollout.pause_causes.contains(&PauseCause::AlertFiring) {
            return;
        }
        let advice = culprit_advice(self.state, rollout);
        let advice =
            if advice.as_slice().is_empty() { Advice::new("it has ended", Action::None).into() } else { advice };
        let since = rollout.waiting.as_ref().map_or(rollout.progress_at, |waiting| waiting.since);
        self.link(
            depth,
            format!("rollout {}", rollout.id),
            "alert_firing",
            rollout.alerts.failure.to_string(),
            since,
            advice,
        );
    }
}
