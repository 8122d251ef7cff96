//! Unites the Alertmanagers' answers for one group. They share no alerts, so one that any of them has counts.
//!
//! INVARIANT I-67: only a complete answer ends an alert, and only that of an Alertmanager which had it.

use std::collections::BTreeMap;

use rollcall_ident::Revision;
use rollcall_rollout::{
    Alert, AlertEvidence, AlertReport, AlertSurvey, HeartbeatStage, Planted, Sighting, Watch, is_planted,
};
use tokio::time::Instant;

use super::answer::Answer;
use super::api::FiringAlert;
use super::report::Entries;
use super::selection::Selector;
use super::source::{Observation, Source};
use super::text::{alert_of, key_of};
use super::wanted::WantedSilences;

/// What one round has brought for all groups.
pub(super) struct Round<'a> {
    pub urls: &'a [String],
    /// One for each URL.
    pub answers: &'a [Result<Answer, String>],
    pub silences: &'a WantedSilences,
    /// Those of the last round. An alert that has arrived since then may be from their time.
    pub earlier_silences: &'a WantedSilences,
    pub has_heartbeat: bool,
    pub now: Instant,
}

/// Follows one group's alerts from round to round.
#[derive(Default)]
pub(super) struct Surveyor {
    asked_at: Revision,
    /// One for each URL.
    sources: Vec<Source>,
}

/// The group's alerts in one answer, by key, each with whether its list fails a rollout.
struct Selected<'a> {
    answer: &'a Answer,
    alerts: BTreeMap<String, (&'a FiringAlert, bool)>,
}

/// One alert in all answers.
struct Found<'a> {
    alert: Alert,
    sighting: Sighting,
    /// The comment of our silence that matches it.
    silence: Option<&'a str>,
}

impl Surveyor {
    /// All alerts of the group, without a bound.
    ///
    /// # Errors
    /// The report that says why they are unknown.
    pub fn survey(
        &mut self,
        round: &Round<'_>,
        selectors: &[Selector],
        watch: &Watch,
    ) -> Result<AlertSurvey, AlertReport> {
        let selections: Vec<_> = round.answers.iter().map(|answer| select(answer, selectors)).collect();
        let is_complete = |index: &usize| selections[*index].as_ref().is_ok_and(|one| one.answer.gap.is_none());
        let complete: u8 = (0..selections.len()).filter(is_complete).map(bit_of).sum();
        let found = unite(&selections, round.silences);
        self.remember(round, &selections, &found, complete, watch);
        if complete == 0 {
            let last_lapse = self.sources.iter().filter_map(Source::lapse_of_heartbeat).max();
            let is_missing = round.has_heartbeat && last_lapse.is_some_and(|lapse| lapse <= round.now);
            let report = if is_missing { AlertReport::HeartbeatMissing } else { AlertReport::Unanswered };
            return Err(report(problems_of(&selections)));
        }
        let hidden_by = found.values().filter(|found| !found.alert.is_silenced).find_map(|found| found.silence);
        let mut alerts = Entries::new();
        for (key, found) in found {
            let entry = self.entry_of(&key, found, complete, watch);
            alerts.insert(key, entry);
        }
        if !is_planted(Planted::AlertSourcesForgotten) {
            self.keep_unanswered(&mut alerts, round, complete, watch).map_err(AlertReport::Unanswered)?;
        }
        let has_advanced = self.sources.iter().any(Source::has_heartbeat_advanced);
        let heartbeat = if has_advanced { HeartbeatStage::Advanced } else { HeartbeatStage::Unchanged };
        Ok(AlertSurvey { alerts, heartbeat, hidden_by: hidden_by.map(str::to_owned) })
    }

    fn remember(
        &mut self,
        round: &Round<'_>,
        selections: &[Result<Selected<'_>, &str>],
        found: &BTreeMap<String, Found<'_>>,
        complete: u8,
        watch: &Watch,
    ) {
        self.sources.resize_with(selections.len(), || Source::new(round.now));
        if std::mem::replace(&mut self.asked_at, watch.asked_at) != watch.asked_at {
            self.sources.iter_mut().for_each(Source::await_next_heartbeat);
        }
        for (source, selection) in self.sources.iter_mut().zip(selections) {
            let Ok(Selected { answer, alerts }) = selection else {
                source.note_no_answer();
                continue;
            };
            let observations = alerts.iter().map(|(key, (alert, _))| Observation {
                key,
                alert,
                is_planned: found[key].silence.is_some() || round.earlier_silences.hiding(alert).is_some(),
                is_disputed: complete & !found[key].sighting.sources != 0,
            });
            source.note_answer(answer, observations, |key| watch.entry(key).is_some(), round.now);
        }
    }

    fn entry_of(&self, key: &str, found: Found<'_>, complete: u8, watch: &Watch) -> (Alert, Sighting) {
        let Found { mut alert, mut sighting, silence } = found;
        let mut is_current = self.sources.iter().any(|source| source.confirms(key));
        if let Some((known, earlier)) = watch.entry(key) {
            // Each Prometheus of a pair sends its own link and start, and a change would be logged.
            alert.link.clone_from(&known.link);
            sighting.started_at = earlier.started_at;
            sighting.sources |= earlier.sources & !complete;
            is_current |= earlier.evidence == AlertEvidence::Current;
        }
        if is_planted(Planted::AlertSourcesForgotten) {
            sighting.started_at = None;
            is_current = true;
        }
        sighting.evidence = match silence {
            Some(_) if !alert.is_silenced => AlertEvidence::Planned,
            None if is_current => AlertEvidence::Current,
            _ => AlertEvidence::MaybeStale,
        };
        alert.is_silenced |= silence.is_some();
        (alert, sighting)
    }

    /// Whether the alert has lapsed, and no heartbeat has shown since that Prometheus runs.
    fn may_be_lost(&self, key: &str) -> bool {
        self.sources.iter().any(|source| source.may_have_lost(key))
    }

    /// Adds the watch's entries that no answer has, and that no complete answer has ended.
    ///
    /// # Errors
    /// One of them has lapsed, so nobody knows whether it fires.
    fn keep_unanswered(
        &self,
        alerts: &mut Entries,
        round: &Round<'_>,
        complete: u8,
        watch: &Watch,
    ) -> Result<(), String> {
        for key in watch.sightings.keys() {
            let Some((alert, sighting)) = watch.entry(key).filter(|_| !alerts.contains_key(key)) else { continue };
            if self.may_be_lost(key) {
                alerts.insert(key.clone(), (alert.clone(), *sighting));
                continue;
            }
            let awaited = sighting.sources & !complete;
            // Each source of a summary may have other alerts.
            if awaited == 0 || (awaited != sighting.sources && sighting.evidence != AlertEvidence::Summary) {
                continue;
            }
            let mut alert = alert.clone();
            let mut sighting = Sighting { sources: awaited, ..*sighting };
            // The log lacks the labels by which the leader could tell whether our silence still matches it.
            if sighting.evidence == AlertEvidence::Planned {
                sighting.evidence = AlertEvidence::MaybeStale;
                alert.is_silenced = false;
            }
            let indexes = || (0..self.sources.len()).filter(|index| awaited & bit_of(*index) != 0);
            if alert.is_silenced || indexes().any(|index| self.sources[index].lapse_of(key) > round.now) {
                alerts.insert(key.clone(), (alert, sighting));
            } else if !round.has_heartbeat {
                let urls: Vec<&str> = indexes().map(|index| round.urls[index].as_str()).collect();
                let what = if key.is_empty() { "an alert".to_owned() } else { format!("alert {}", alert.name) };
                return Err(format!(
                    "{}: {what} has lapsed since its last complete answer, and no other Alertmanager had it; repair it, \
                     name a heartbeat, or connect the others without it",
                    urls.join(", ")
                ));
            }
        }
        Ok(())
    }
}

/// A connection has at most eight URLs.
fn bit_of(index: usize) -> u8 {
    1 << index
}

/// An answer says nothing about a group unless it has each of its lists.
fn select<'a>(answer: &'a Result<Answer, String>, selectors: &[Selector]) -> Result<Selected<'a>, &'a str> {
    let answer = answer.as_ref().map_err(String::as_str)?;
    let mut alerts = BTreeMap::new();
    for selector in selectors {
        let list = answer.alerts[&selector.filters].as_ref().map_err(String::as_str)?;
        for alert in list.iter().filter(|alert| selector.selects(alert)) {
            let (_, fails) = alerts.entry(key_of(alert)).or_insert((alert, false));
            *fails |= selector.fails;
        }
    }
    Ok(Selected { answer, alerts })
}

/// A person's silence counts as soon as one Alertmanager has it.
fn unite<'a>(selections: &[Result<Selected<'_>, &str>], silences: &'a WantedSilences) -> BTreeMap<String, Found<'a>> {
    let mut all = BTreeMap::new();
    for (index, selection) in selections.iter().enumerate() {
        let Ok(Selected { answer, alerts }) = selection else { continue };
        for (key, (alert, fails)) in alerts {
            let found = all.entry(key.clone()).or_insert_with(|| Found {
                alert: alert_of(alert, *fails),
                sighting: Sighting { sources: 0, started_at: None, evidence: AlertEvidence::MaybeStale },
                silence: silences.hiding(alert),
            });
            found.sighting.sources |= bit_of(index);
            found.sighting.started_at = found.sighting.started_at.into_iter().chain(answer.start_of(alert)).min();
            found.alert.is_silenced |= answer.is_silenced_by_others(alert);
            if is_planted(Planted::WantedSilencesIgnored) && alert.silence_ids().is_empty() {
                found.silence = None;
            }
        }
    }
    all
}

fn problems_of(selections: &[Result<Selected<'_>, &str>]) -> String {
    let gaps = selections.iter().flatten().filter_map(|selected| selected.answer.gap.as_deref());
    let failures = selections.iter().filter_map(|selection| selection.as_ref().err().copied());
    let mut problems: Vec<&str> = gaps.chain(failures).collect();
    problems.dedup();
    problems.join("; ")
}

#[cfg(test)]
#[path = "survey_test.rs"]
mod tests;
