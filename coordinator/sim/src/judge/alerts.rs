//! Compares the grants with the alerts that really fire, and the drains with the silences that really exist.
//!
//! It does not read what the log knows of alerts.

use std::collections::BTreeSet;

use rollcall_ident::{Fence, ReleaseIdent, RolloutId};
use rollcall_rollout::{AlertEvent, Disruption, Event, Health, Node, RolloutKind, SilenceStage, State, Way, Work};

use super::verdicts::Verdicts;
use super::{Inner, Judge, Violation};
use crate::alertmanager::Monitoring;
use crate::alerts::{ALERTMANAGERS, Alerts, MIN_UPTIME_MS, Outage};
use crate::groups::GROUPS;
use crate::machines::EPOCH_MS;

/// BOUND: the time until the log knows of an alert: the pause between two rounds, and their requests.
const NOTICE_MS: u64 = 4_000;

/// The same if two rounds each wait for an Alertmanager that does not answer.
const SLOW_NOTICE_MS: u64 = NOTICE_MS + 2 * 7_000;

/// The state of the check.
#[derive(Default)]
pub(super) struct AlertCheck {
    setup: Option<Alerts>,
    monitoring: Monitoring,
    verdicts: Verdicts,
    judged_up_to: Fence,
    /// The turns for which the log has asked for a silence, while it knew of no problem with silences.
    promised: BTreeSet<Fence>,
    latest_revision: u64,
}

impl AlertCheck {
    pub fn new(setup: Option<Alerts>) -> Self {
        let mut check = Self { setup, ..Self::default() };
        check.verdicts.bad_releases = setup.and_then(|alerts| alerts.bad_releases);
        check.monitoring.gossip_ms = check.verdicts.bad_releases.map_or(0, |bad| bad.gossip_ms);
        check
    }

    pub fn advance(&mut self, now_ms: u64) {
        if self.setup.is_some_and(|alerts| alerts.bad_releases.is_some()) {
            self.monitoring.advance(now_ms);
        }
    }

    /// Judges an event of the log.
    pub fn follow(&self, event: &Event) -> Option<Violation> {
        if matches!(event, Event::Alerts(inner) if matches!(**inner, AlertEvent::SilenceExpired { .. })) {
            return Some(Violation::new("R22", format_args!("no person touches a silence, and the log says: {event}")));
        }
        self.setup.filter(|alerts| alerts.is_leader_timely).and_then(|_| self.verdicts.follow(event))
    }

    /// Judges the grants that are new in `state`.
    pub fn reached(&mut self, state: &State) -> Option<Violation> {
        let setup = self.setup.filter(|_| state.revision().0 > self.latest_revision)?;
        self.latest_revision = state.revision().0;
        let alerting = state.alerting();
        let lasting =
            alerting.silences.iter().filter(|(_, it)| matches!(it.stage, SilenceStage::Awaited | SilenceStage::Held));
        self.promised = lasting.filter(|_| alerting.silence_failure.is_none()).map(|((_, fence), _)| *fence).collect();
        let known = self.judged_up_to;
        self.judged_up_to = state.disruptions().values().map(|open| open.fence).fold(known, Fence::max);
        let mut grants = state.disruptions().iter().filter(|(_, open)| setup.is_leader_timely && open.fence > known);
        let of_grant = grants.find_map(|(id, open)| self.judge_grant(state, &state.nodes()[id], open));
        of_grant.or(self.verdicts.reached(state, &self.monitoring.prometheus))
    }

    fn judge_grant(&self, state: &State, node: &Node, open: &Disruption) -> Option<Violation> {
        let was_healthy = |service: &rollcall_rollout::Service| {
            service.health == Health::Healthy && service.health_since.cluster_time < open.granted_at.cluster_time
        };
        let is_sound = !node.services.is_empty() && node.services.values().all(was_healthy);
        (is_sound && open.first_fence == open.fence && goes_forward(state, node, open)).then_some(())?;
        let at_ms = open.granted_at.wall_time.0.checked_sub(EPOCH_MS)?;
        let was_slow = |which| {
            let outage = self.monitoring.outage_after(which, at_ms.saturating_sub(SLOW_NOTICE_MS));
            outage.is_some_and(|outage| outage != Outage::Down)
        };
        let since_ms = at_ms.checked_sub(if (0..ALERTMANAGERS).any(was_slow) { SLOW_NOTICE_MS } else { NOTICE_MS })?;
        // Nobody can know of an alert whose only Alertmanager is down or has just started.
        let has_worked = |which| self.monitoring.outage_after(which, since_ms.saturating_sub(MIN_UPTIME_MS)).is_none();
        let mut firing = self.monitoring.firing_at(at_ms);
        let alert = firing.find(|alert| alert.from_ms <= since_ms && alert.only_on.is_none_or(has_worked))?;
        let (name, fence, age_ms) = (alert.name, open.fence, at_ms - alert.from_ms);
        Some(Violation::new(
            "I-59",
            format_args!("{} is granted {fence} while {name} has fired for {age_ms} ms", node.name),
        ))
    }
}

/// Whether the turn is that of a task, or a step of the first group that is no rollback.
fn goes_forward(state: &State, node: &Node, open: &Disruption) -> bool {
    match &open.work {
        Work::Step(group, id) => {
            let rollout = &state.rollouts()[id];
            let is_back = rollout.kind == RolloutKind::Rollback || rollout.steps[&node.id].way == Way::Back;
            group.as_str() == GROUPS[0].name && !is_back
        }
        Work::Task(_) => true,
        Work::Command => false,
    }
}

impl Judge {
    /// Gives access to the Alertmanagers, with the time of the run.
    pub fn monitoring<T>(&self, give: impl FnOnce(&mut Monitoring, u64) -> T) -> T {
        let inner = &mut *self.lock();
        give(&mut inner.alerts.monitoring, inner.at_ms)
    }

    /// Ends all alerts and outages. No release makes errors any more.
    pub fn heal_monitoring(&self) {
        self.monitoring(Monitoring::heal);
        self.lock().alerts.verdicts.bad_releases = None;
    }

    pub(super) fn show_start_to_monitoring(
        &self,
        node: &str,
        release: &ReleaseIdent,
        step: Option<(RolloutId, Fence)>,
    ) {
        let Inner { alerts, at_ms, .. } = &mut *self.lock();
        if self.group == 0 {
            alerts.verdicts.starts(node, release, step, &mut alerts.monitoring.prometheus, *at_ms);
        }
    }

    /// Checks that a member's silence exists when its `drain` starts, unless the log or an outage says why not.
    pub(super) fn expect_silence(&self, node: &str, fence: Fence) {
        if !self.lock().alerts.promised.contains(&fence) {
            return;
        }
        let (is_silenced, had_outage) = self.monitoring(|monitoring, now_ms| {
            let has_failed = |which| monitoring.outage_after(which, now_ms.saturating_sub(SLOW_NOTICE_MS)).is_some();
            (monitoring.silenced_at(now_ms).any(|silenced| silenced == node), (0..ALERTMANAGERS).all(has_failed))
        });
        match (is_silenced, had_outage) {
            (true, _) => self.count("drains under a silence"),
            (false, true) => self.count("drains without a silence"),
            (false, false) => {
                self.report(Violation::new("R22", format_args!("{node} drains under {fence} without its silence")))
            }
        }
    }
}

pub(super) fn counter_of(event: &AlertEvent) -> Option<&'static str> {
    match event {
        AlertEvent::AlertFired { .. } => Some("alerts logged"),
        AlertEvent::AlertsUnknown { .. } => Some("alerts unknown"),
        AlertEvent::AlertFailedRollout { .. } => Some("rollouts failed by an alert"),
        AlertEvent::AlertWatchEnded { .. } => Some("watches for alerts"),
        _ => None,
    }
}
