use std::time::Duration;

use jiff::Timestamp;
use rollcall_ident::{ClusterTime, Fence, NodeId, WallTime};
use rollcall_rollout::{MAX_DISTINCT_ALERTS, MAX_LISTED_ALERTS, Scope, Silence, SilenceStage};
use serde_json::json;

use super::*;
use crate::duties::alerts::answer::Receipt;
use crate::duties::alerts::report::{is_news, within_bounds};
use crate::messages::matcher::{Matcher, Matchers};

/// As with Prometheus's defaults.
const LIFETIME_S: u64 = 240;

/// A leader with two Alertmanagers and one group, whose list fails on every alert.
struct Leader {
    surveyor: Surveyor,
    watch: Watch,
    silences: WantedSilences,
    earlier_silences: WantedSilences,
    has_heartbeat: bool,
    began: Instant,
    now_s: u64,
}

fn matchers(text: &str) -> Vec<Matcher> {
    Matchers::parse(text).unwrap().0.iter().map(|template| template.fill(|_| Vec::new()).unwrap()).collect()
}

/// Parses `NAME/NODE[@RECEIVED_S][~SILENCE]`.
fn firing(word: &str) -> FiringAlert {
    let mut parts = word.split('~');
    let word = parts.next().unwrap();
    let (word, received_s) = word.split_once('@').map_or((word, 0), |(word, at)| (word, at.parse().unwrap()));
    let (name, node) = word.split_once('/').unwrap();
    let time = |at_s: u64| Timestamp::from_second(at_s.try_into().unwrap()).unwrap().to_string();
    let alert = json!({
        "labels": { "alertname": name, "node": node },
        "status": { "silencedBy": parts.collect::<Vec<_>>() },
        "updatedAt": time(received_s),
        "endsAt": time(received_s + LIFETIME_S),
    });
    serde_json::from_value(alert).unwrap()
}

impl Leader {
    fn new(has_heartbeat: bool) -> Self {
        let (surveyor, watch, silences, earlier_silences) = Default::default();
        Self { surveyor, watch, silences, earlier_silences, has_heartbeat, began: Instant::now(), now_s: 0 }
    }

    fn want_silence(&mut self, text: &str) {
        let comment = "lock on a".to_owned();
        let record = Silence {
            rollout: None,
            scope: Scope::Machine,
            comment,
            latest_end: ClusterTime(0),
            stage: SilenceStage::Held,
        };
        self.silences.insert((NodeId([1; 16]), Fence(1)), record, vec![matchers(text)]);
    }

    /// Parses `hangs`, or alerts and heartbeats. `beat@5` is a heartbeat that was received at second 5.
    fn answer(&self, text: &str) -> Result<Answer, String> {
        if text == "hangs" {
            return Err("no answer".to_owned());
        }
        let (beats, alerts): (Vec<_>, Vec<_>) = text.split_whitespace().partition(|word| word.starts_with("beat@"));
        let receipts = beats.iter().map(|word| Receipt::of(&firing(&format!("Watchdog/{word}"))));
        Ok(Answer {
            alerts: [(Vec::new(), Ok(alerts.into_iter().map(firing).collect()))].into(),
            authorship: [("ours".to_owned(), true), ("person".to_owned(), false)].into(),
            heartbeats: receipts.enumerate().map(|(index, receipt)| (index.to_string(), receipt)).collect(),
            gap: (self.has_heartbeat && beats.is_empty()).then(|| "no heartbeat".to_owned()),
            own_time: WallTime(1_000 * self.now_s),
            leader_time: WallTime(1_000 * self.now_s),
        })
    }

    fn survey(&mut self, answers: [&str; 2]) -> Result<AlertSurvey, AlertReport> {
        let round = Round {
            urls: &["first", "second"].map(str::to_owned),
            answers: &answers.map(|text| self.answer(text)),
            silences: &self.silences,
            earlier_silences: &std::mem::replace(&mut self.earlier_silences, self.silences.clone()),
            has_heartbeat: self.has_heartbeat,
            now: self.began + Duration::from_secs(self.now_s),
        };
        let mut selector = Selector::default();
        selector.fails = true;
        let survey = self.surveyor.survey(&round, &[selector], &self.watch)?;
        Ok(AlertSurvey { alerts: within_bounds(survey.alerts, &self.watch), ..survey })
    }

    /// Runs a round, and describes the alerts that hold.
    fn round(&mut self, answers: [&str; 2]) -> String {
        let AlertSurvey { alerts, heartbeat, hidden_by } = match self.survey(answers) {
            Ok(survey) => survey,
            Err(report) => return format!("{report:?}"),
        };
        self.watch.is_answered = true;
        self.watch.heartbeat = heartbeat;
        self.watch.hidden_by = hidden_by;
        self.watch.sightings = alerts.iter().map(|(key, (_, sighting))| (key.clone(), *sighting)).collect();
        self.watch.alerts =
            Some(alerts.iter().map(|(key, (alert, _))| (key.clone(), (alert.clone(), Revision(1)))).collect());
        let holding = alerts.values().filter(|(alert, _)| !alert.is_silenced);
        holding
            .map(|(alert, sighting)| format!("{} {:?}", alert.name, sighting.evidence))
            .collect::<Vec<_>>()
            .join(", ")
    }

    fn has_advanced_after(&mut self, answer: &str) -> bool {
        self.round([answer, "hangs"]);
        self.watch.heartbeat == HeartbeatStage::Advanced
    }
}

#[test]
fn alert_stays_until_its_source_answers_without_it_also_under_a_new_leader() {
    let mut leader = Leader::new(false);
    leader.round(["", ""]);
    assert_eq!(leader.round(["", "Errors/a"]), "Errors Current");
    assert_eq!(leader.round(["", "hangs"]), "Errors Current");
    leader.surveyor = Surveyor::default();
    assert_eq!(leader.round(["", "hangs"]), "Errors Current");
    assert_eq!(leader.round(["hangs", ""]), "");
}

#[test]
fn lapsed_alert_makes_the_alerts_unknown_unless_another_source_has_the_heartbeat() {
    for (beat, expected) in [("", "second: alert Errors has lapsed"), ("beat@0", "")] {
        let mut leader = Leader::new(!beat.is_empty());
        leader.round([beat, &format!("{beat} Errors/a")]);
        leader.now_s = LIFETIME_S - 1;
        assert!(leader.round([beat, "hangs"]).starts_with("Errors"));
        leader.now_s = LIFETIME_S;
        let outcome = leader.round([beat, "hangs"]);
        assert!(outcome.contains(expected) && outcome.is_empty() == expected.is_empty(), "{outcome}");
    }
}

#[test]
fn alertmanager_that_has_missed_an_end_blames_only_after_a_repetition() {
    let mut leader = Leader::new(false);
    leader.round(["Down/a", "Down/a"]);
    assert_eq!(leader.round(["", "hangs"]), "");
    assert_eq!(leader.round(["", "Down/a@1"]), "Down MaybeStale");
    assert_eq!(leader.round(["", "Down/a@1"]), "Down MaybeStale");
    assert_eq!(leader.round(["", "Down/a@61"]), "Down Current");
}

#[test]
fn answer_without_the_heartbeat_holds_but_neither_ends_nor_confirms_an_alert() {
    let mut leader = Leader::new(true);
    assert!(leader.round(["", "hangs"]).starts_with("HeartbeatMissing"));
    assert_eq!(leader.round(["beat@0", "Errors/a"]), "Errors MaybeStale");
    assert_eq!(leader.round(["beat@0", ""]), "Errors MaybeStale");
    assert_eq!(leader.round(["beat@0", "beat@1"]), "");
}

#[test]
fn heartbeat_advances_only_after_the_question_and_after_the_last_lapse() {
    let mut leader = Leader::new(true);
    assert!(!leader.has_advanced_after("beat@0"));
    assert!(leader.has_advanced_after("beat@1"));
    leader.watch.asked_at = Revision(9);
    assert!(!leader.has_advanced_after("beat@2 beat@3"));
    assert!(!leader.has_advanced_after("beat@2 beat@4"), "one Prometheus is dead");
    assert!(leader.has_advanced_after("beat@5 beat@4 Errors/a"));
    leader.now_s = LIFETIME_S;
    assert!(!leader.has_advanced_after("beat@5 beat@4"), "the alert has lapsed before the heartbeat");
}

#[test]
fn only_wanted_silences_and_those_of_people_hide_an_alert() {
    let mut leader = Leader::new(false);
    leader.want_silence("node=a");
    let first = "Down/a~ours Left/b~ours Known/b~person";
    assert_eq!(leader.round([first, "Down/a Left/b~ours Known/b"]), "Left Current");
    assert_eq!(leader.watch.hidden_by.as_deref(), Some("lock on a"));
}

#[test]
fn alert_that_outlasts_our_silence_blames_only_after_a_repetition() {
    let mut leader = Leader::new(true);
    leader.want_silence("node=a");
    leader.round(["beat@0", "hangs"]);
    assert_eq!(leader.round(["beat@0 Down/a", "hangs"]), "");
    leader.silences = WantedSilences::default();
    // A restarted Prometheus sends its heartbeat, and not the end of an alert that it has forgotten.
    for answer in ["beat@0 Down/a@1", "beat@60 Down/a@1", "beat@120 Down/a@1"] {
        assert_eq!(leader.round([answer, "hangs"]), "Down MaybeStale");
    }
    assert_eq!(leader.round(["beat@120 Down/a@130", "hangs"]), "Down Current");
}

#[test]
fn planned_alert_that_another_alertmanager_has_ended_does_not_blame() {
    let mut leader = Leader::new(false);
    leader.want_silence("node=a");
    leader.round(["", ""]);
    leader.round(["Down/a", "Down/a"]);
    leader.silences = WantedSilences::default();
    assert_eq!([0, 1].map(|_| leader.round(["", "Down/a"])), ["Down MaybeStale"; 2]);
    assert_eq!(leader.round(["hangs", "Down/a"]), "Down MaybeStale");
    assert_eq!(leader.round(["hangs", "Down/a@60"]), "Down Current");
}

#[test]
fn alert_that_lapses_before_the_heartbeat_holds_until_the_next_one() {
    let mut leader = Leader::new(true);
    let holding = leader.round(["beat@60 Errors/a", "hangs"]);
    leader.now_s = LIFETIME_S;
    assert_eq!(leader.round(["beat@60", "hangs"]), holding);
    assert!(leader.round(["", "hangs"]).starts_with("HeartbeatMissing"));
    assert_eq!(leader.round(["beat@240", "hangs"]), holding);
    assert_eq!(leader.round(["beat@300", "hangs"]), "");
}

#[test]
fn heartbeat_is_missing_only_when_it_has_lapsed_in_every_alertmanager() {
    let mut leader = Leader::new(true);
    leader.round(["beat@0", ""]);
    assert!(leader.round(["hangs", ""]).starts_with("Unanswered"));
    leader.now_s = LIFETIME_S;
    assert!(leader.round(["hangs", "hangs"]).starts_with("HeartbeatMissing"));
}

#[test]
fn receipt_of_another_replica_is_no_repetition() {
    let receipt = |at: &str| {
        let updated_at = format!("2026-01-01T00:{at}Z");
        let alert = json!({ "labels": {}, "status": {}, "updatedAt": updated_at, "endsAt": "2026-01-01T00:04:00Z" });
        Receipt::of(&serde_json::from_value(alert).unwrap())
    };
    assert!(!receipt("00:00.003").repeats(receipt("00:00.001")));
    assert!(receipt("01:00").repeats(receipt("00:00.001")));
}

#[test]
fn alert_under_our_silence_holds_while_its_only_source_hangs() {
    let mut leader = Leader::new(false);
    leader.want_silence("node=a");
    assert_eq!(leader.round(["", "Errors/a"]), "");
    leader.silences = WantedSilences::default();
    assert_eq!(leader.round(["", "hangs"]), "Errors MaybeStale");
}

#[test]
fn silence_can_hide_a_list_unless_they_demand_different_values() {
    for (silence, list, overlaps) in [
        ("node=a", "job=db", true),
        ("node=a, job=web", "job=db", false),
        ("node=a, job=web", "job=~db|web", true),
        ("node=a, job=web", "job!=web", false),
        ("node=a, job=~web.*", "job=db", false),
        ("node=a, job=~web.*", "job=~db.*", true),
    ] {
        let mut leader = Leader::new(false);
        leader.want_silence(silence);
        let mut selector = Selector::default();
        selector.fails = true;
        matchers(list).into_iter().for_each(|matcher| selector.add_filter(matcher));
        assert_eq!(leader.silences.overlapping(&[selector], |_| true).is_some(), overlaps, "{silence} and {list}");
    }
}

#[test]
fn alerts_beyond_the_bound_are_summed_up_and_their_changes_log_nothing() {
    let many = |count: usize| (0..count).map(|index| format!("A{}/n{index} ", index % 40)).collect::<String>();
    let mut leader = Leader::new(false);
    let holding = leader.round([&many(4_000), ""]);
    assert_eq!(holding.matches("Summary").count(), MAX_LISTED_ALERTS + 1);
    assert_eq!(leader.watch.sightings.len(), MAX_DISTINCT_ALERTS + MAX_LISTED_ALERTS + 1);
    let more = leader.survey([&many(5_000), ""]).unwrap();
    assert!(!is_news(&AlertReport::Surveyed(more), &leader.watch));
    assert_eq!(leader.round(["hangs", ""]), holding);
    assert_eq!(leader.round(["", ""]), "");
}
