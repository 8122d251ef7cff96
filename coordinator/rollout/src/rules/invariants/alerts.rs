//! Checks the watches and the silences.

use super::Findings;
use crate::model::alerts::{AlertEvidence, SilenceStage, Watch};
use crate::model::disruption::Stage;
use crate::model::state::{DeadlineKey, State};

pub(super) fn check_alerts(state: &State, found: &mut Findings) {
    let alerting = &state.alerting;
    let gated = state.groups.values().filter(|it| it.policy.hold_on_alerts.len() + it.policy.fail_on_alerts.len() > 0);
    found.require("I-59", gated.map(|group| &group.name).eq(alerting.gated_groups.keys()), || {
        "the index of the groups with lists of alerts is wrong".to_owned()
    });
    for (name, watch) in alerting.watches.iter() {
        found.require("I-59", alerting.gated_groups.contains_key(name), || format!("{name} is watched without a list"));
        let entries = || watch.alerts.iter().flatten();
        found.require("I-67", entries().count() <= Watch::MAX_ENTRIES, || format!("{name} lists too many alerts"));
        for (key, (alert, first_seen)) in entries() {
            let is_summary = watch.sightings.get(key).is_some_and(|seen| seen.evidence == AlertEvidence::Summary);
            found.require("I-67", !is_summary || first_seen.0 == 0, || {
                format!("{alert} is beyond the bound, and counts as new")
            });
        }
    }
    for turn @ (node, _) in alerting.expired_silences.keys() {
        found.require("I-60", alerting.silences.contains_key(turn), || {
            format!("an expired silence of {node} has outlasted its turn")
        });
    }
    for ((node, fence), silence) in alerting.silences.iter() {
        let is_running = state.disruptions.get(node).is_some_and(|it| it.fence == *fence && it.stage != Stage::Ended);
        let is_in_grace = matches!(silence.stage, SilenceStage::Grace(_) | SilenceStage::Lifted(_));
        found.require("I-60", is_running != is_in_grace, || {
            format!("the silence of {node} under fence {fence} is {:?}, which does not fit its turn", silence.stage)
        });
        if silence.stage == SilenceStage::Ended {
            continue;
        }
        found.require("I-60", state.deadline(&DeadlineKey::Silence(*node, *fence)).is_some(), || {
            format!("the silence of {node} under fence {fence} would never end")
        });
        let Some(id) = silence.rollout else { continue };
        found.require("I-60", !state.has_failed(id), || format!("{node} is silenced although {id} has failed"));
    }
}
