//! The alerts that hold work, and the silences of the turns.

use rollcall_ident::{NodeId, RolloutId, mask_secrets};
use rollcall_proto::v1;
use rollcall_rollout::{Group, Silence, SilenceStage, alerts_ahead};

use super::{Context, count};

/// BOUND: these keep the page below 200 KiB. An alert's link has up to 1,500 bytes.
const ALERTS: usize = 6;
const SILENCES: usize = 10;

impl Context<'_> {
    pub(super) fn alerts_of_rollout(&self, id: RolloutId) -> v1::AlertsView {
        self.alerts([id].into_iter(), |_, silence| silence.rollout == Some(id))
    }

    /// Those of all work, or of the work on the machines of `only`.
    pub(super) fn alerts_of_overview(&self, only: Option<&Group>) -> v1::AlertsView {
        let groups = self.state.groups().values().filter(|group| only.is_none_or(|only| only.name == group.name));
        let tasks =
            self.state.open_tasks().filter(|task| only.is_none_or(|only| task.machines.groups.contains(&only.name)));
        let work = groups.filter_map(|group| group.active_rollout).chain(tasks.map(|task| task.id));
        self.alerts(work, |node, _| only.is_none_or(|only| only.members.contains_key(&node)))
    }

    fn alerts(
        &self,
        work: impl Iterator<Item = RolloutId>,
        is_shown: impl Fn(NodeId, &Silence) -> bool,
    ) -> v1::AlertsView {
        let state = self.state;
        let alerting = state.alerting();
        let holding: Vec<_> =
            work.flat_map(|id| alerts_ahead(state, id).holding.into_values().map(move |found| (id, found))).collect();
        let first_alerts = holding.iter().take(ALERTS).map(|(id, (group, alert))| v1::HoldingAlert {
            rollout_id: id.to_string(),
            name: alert.name.clone(),
            group: group.to_string(),
            labels: alert.labels.clone(),
            link: alert.link.clone(),
            pass: self.offers.pass_alert(state, *id, &alert.name),
        });
        let lasting = alerting.silences.iter().filter(|(_, silence)| silence.stage.silences());
        let silences: Vec<_> = lasting.filter(|((node, _), silence)| is_shown(*node, silence)).collect();
        let first_silences = silences.iter().take(SILENCES).map(|&(turn @ (node, _), silence)| v1::TurnSilence {
            node: state.nodes().get(node).map_or_else(|| node.to_string(), |node| node.name.to_string()),
            rollout_id: silence.rollout.map(|id| id.to_string()).unwrap_or_default(),
            comment: mask_secrets(&silence.comment),
            grace_left_ms: match silence.stage {
                SilenceStage::Grace(end) => Some(end.0.saturating_sub(self.now.0)),
                SilenceStage::Awaited | SilenceStage::Held | SilenceStage::Ended | SilenceStage::Lifted(_) => None,
            },
            expired: alerting.expired_silences.contains_key(turn),
        });
        v1::AlertsView {
            holding: first_alerts.collect(),
            holding_total: count(holding.len()),
            silences: first_silences.collect(),
            silences_total: count(silences.len()),
        }
    }
}
