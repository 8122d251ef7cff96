//! Bounds a group's alerts for the log. Those that the watch has keep their places, so others that come and go beside them
//! log nothing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::StableSort as _;
use rollcall_rollout::{
    Alert, AlertEvidence, AlertReport, HeartbeatStage, MAX_DISTINCT_ALERTS, MAX_LISTED_ALERTS, Sighting, Watch,
};

/// The entries of a watch, by key.
pub(super) type Entries = BTreeMap<String, (Alert, Sighting)>;

/// Keeps the most important alerts, and sums the others up by name. The names beyond the bound share one entry.
pub(super) fn within_bounds(alerts: Entries, watch: &Watch) -> Entries {
    let mut ranked: Vec<_> = alerts.into_iter().collect();
    ranked.stable_sort_by_key(|(key, (alert, _))| {
        Reverse((!alert.is_silenced, alert.fails, watch.entry(key).is_some(), watch.entry(&alert.name).is_some()))
    });
    let mut names = BTreeSet::new();
    let mut distinct = Entries::new();
    let mut summaries = Entries::new();
    for (key, (alert, sighting)) in ranked {
        if names.len() < MAX_LISTED_ALERTS && !alert.name.is_empty() {
            names.insert(alert.name.clone());
        }
        let name = names.get(&alert.name);
        let is_summary = sighting.evidence == AlertEvidence::Summary;
        if name.is_some() && !is_summary && distinct.len() < MAX_DISTINCT_ALERTS {
            distinct.insert(key, (alert, sighting));
            continue;
        }
        let (summary, origin) = summaries.entry(name.cloned().unwrap_or_default()).or_insert_with_key(|name| {
            let summary = Alert { name: name.clone(), is_silenced: true, ..Alert::default() };
            (summary, Sighting { sources: 0, started_at: None, evidence: AlertEvidence::Summary })
        });
        summary.fails |= alert.fails;
        summary.is_silenced &= alert.is_silenced;
        // A summary lasts until each of its sources answers. An alert that several have needs no particular one.
        if is_summary || sighting.sources.count_ones() == 1 {
            origin.sources |= sighting.sources;
        }
    }
    distinct.extend(summaries);
    distinct
}

/// Whether the report would change the watch.
pub(super) fn is_news(report: &AlertReport, watch: &Watch) -> bool {
    let is_known = match report {
        AlertReport::Unanswered(problem) => watch.problem.as_ref() == Some(problem),
        AlertReport::HeartbeatMissing(problem) => {
            watch.problem.as_ref() == Some(problem) && watch.heartbeat == HeartbeatStage::Missing
        }
        AlertReport::Answered { alerts, has_unlisted } => {
            let has_alerts = watch.alerts.as_ref().is_some_and(|it| it.values().map(|(alert, _)| alert).eq(alerts));
            watch.problem.is_none() && watch.has_unlisted == *has_unlisted && has_alerts
        }
        AlertReport::Surveyed(survey) => {
            let has_alerts = watch.alerts.as_ref().is_some_and(|alerts| alerts.len() == survey.alerts.len())
                && survey.alerts.iter().all(|(key, (alert, sighting))| watch.entry(key) == Some((alert, sighting)));
            watch.problem.is_none()
                && has_alerts
                && watch.heartbeat == survey.heartbeat
                && watch.hidden_by == survey.hidden_by
        }
    };
    !is_known || !watch.is_answered
}
