//! Tests of the alert gate and of silences. The scenarios are in `tests/maintenance/alerts.txt`, `silences.txt` and
//! `verdicts.txt`.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rollcall_ident::{ClusterId, Feature, PeerId, Revision, WallTime};
use rollcall_rollout::{
    Actor, Alert, AlertCommand, AlertEvidence, AlertReport, AlertSettingsPatch, AlertSurvey, Command, Connection,
    HeartbeatStage, Recovery, Sighting, SilenceStage,
};

use super::fleet::Fleet;
use super::properties::{FAULTS, HARMLESS, history, perform};
use super::tasks::{TASK_FAULTS, TASKS};
use super::{Log, run};
use crate::access::script::Scenario;
use crate::advice::{assert_advice_is_sound, assert_way_out_is_named};
use crate::level_change::restored;
use crate::support::shared_machines::NAMES;
use crate::support::{World, group};

const GATE: &str = include_str!("../../maintenance/alerts.txt");
const SILENCES: &str = include_str!("../../maintenance/silences.txt");
const VERDICTS: &str = include_str!("../../maintenance/verdicts.txt");

const WITH_LISTS: &str = "upgrade a b c d; alertmanager connect; group hold_on_alerts=x fail_on_alerts=y";
const WITH_SILENCES: &str = "upgrade a b c d; alertmanager connect; group silence_alerts=x";

/// Parses `alertmanager connect|disconnect|ask-again`, `alertmanager grace|max-silence TIME`, `alertmanager machines`,
/// `alertmanager heartbeat NAME`, the leader's `silenced [PROBLEM]` and `expired`, and its answer for the group:
/// `alerts [late] REPORT`. A late answer is to a question from the start of the log.
pub fn command(world: &World, words: &[&str]) -> Option<Command> {
    let configure = |patch| AlertCommand::Configure(patch);
    let none = AlertSettingsPatch::default;
    let answer = |based_on, words| AlertCommand::NoteAlerts {
        based_on,
        reports: vec![(world.group.clone(), report(world, words))],
    };
    let command = match words {
        ["alertmanager", "connect"] => AlertCommand::Connect(Connection {
            urls: vec!["http://am".to_owned()],
            ca: String::new(),
            sealed_header: None,
        }),
        ["alertmanager", "disconnect"] => AlertCommand::Disconnect,
        ["alertmanager", "ask-again"] => AlertCommand::AskAgain,
        ["alertmanager", "grace", time] => configure(AlertSettingsPatch { grace: time.parse().ok(), ..none() }),
        ["alertmanager", "max-silence", time] => {
            configure(AlertSettingsPatch { max_silence: time.parse().ok(), ..none() })
        }
        ["alertmanager", "machines"] => {
            configure(AlertSettingsPatch { machine_silences: Some(vec!["x".to_owned()]), ..none() })
        }
        ["alertmanager", "heartbeat", name] => AlertCommand::ConfigureWithHeartbeat(none(), (*name).to_owned()),
        ["expired"] => AlertCommand::NoteExpired(
            world.state.alerting().silences.keys().map(|turn| (*turn, "x".to_owned())).collect(),
        ),
        ["alerts", "late", words @ ..] => answer(Revision(0), words),
        ["alerts", words @ ..] => answer(world.state.revision(), words),
        ["silenced", problem @ ..] => {
            let turns = world.state.alerting().silences.keys().copied().collect();
            AlertCommand::NoteSilences { turns, problem: problem.join(" ") }
        }
        _ => return None,
    };
    Some(Command::Alerts(Box::new(command)))
}

/// Parses `unknown`, `lifeless` for a missing heartbeat, or `[beat] [hidden] ENTRY…`.
fn report(world: &World, words: &[&str]) -> AlertReport {
    let entries = words.iter().filter(|word| !["beat", "hidden"].contains(word)).map(|word| entry(word));
    match words {
        ["unknown"] => AlertReport::Unanswered("no route".to_owned()),
        ["lifeless"] => AlertReport::HeartbeatMissing("no heartbeat".to_owned()),
        _ if !world.state.has(Feature::AlertSources) => {
            AlertReport::Answered { alerts: entries.map(|(_, (alert, _))| alert).collect(), has_unlisted: false }
        }
        _ => AlertReport::Surveyed(AlertSurvey {
            alerts: entries.collect(),
            heartbeat: if words.contains(&"beat") { HeartbeatStage::Advanced } else { HeartbeatStage::Unchanged },
            hidden_by: words.contains(&"hidden").then(|| "restart of web".to_owned()),
        }),
    }
}

/// Parses `NAME[/NODE]` with marks: `!` for `fail_on_alerts`, `~` for silenced, `?` for maybe stale, `*` for a summary,
/// and `<` or `>` for a start in the far past or future.
fn entry(word: &str) -> (String, (Alert, Sighting)) {
    let labels = word.trim_end_matches(['!', '~', '?', '*', '<', '>']);
    let (name, node) = labels.split_once('/').unwrap_or((labels, ""));
    let alert = Alert {
        name: name.to_owned(),
        labels: "job=\"redis\"".to_owned(),
        link: "http://prometheus/graph".to_owned(),
        fails: word.contains('!'),
        is_silenced: word.contains('~'),
    };
    let (key, evidence) = match (word.contains('*'), word.contains('?')) {
        (true, _) => (name.to_owned(), AlertEvidence::Summary),
        (false, true) => (format!("{name}\n{node}"), AlertEvidence::MaybeStale),
        (false, false) => (format!("{name}\n{node}"), AlertEvidence::Current),
    };
    let started_at = word.contains(['<', '>']).then(|| WallTime(if word.contains('<') { 0 } else { u64::MAX }));
    (key, (alert, Sighting { sources: 1, started_at, evidence }))
}

/// The stage of each node's latest silence.
pub fn silences(world: &World) -> String {
    let stage_of = |name| {
        let mut own = world.state.alerting().silences.iter().filter(|((node, _), _)| *node == world.id(name));
        own.next_back().map_or("-", |(_, silence)| match silence.stage {
            SilenceStage::Awaited => "awaited",
            SilenceStage::Held => "held",
            SilenceStage::Grace(_) => "grace",
            SilenceStage::Ended => "ended",
            SilenceStage::Lifted(_) => "lifted",
        })
    };
    NAMES.map(stage_of).join(" ")
}

pub fn logs() -> Vec<Log> {
    [run(WITH_LISTS, GATE), run(WITH_SILENCES, SILENCES), run(WITH_LISTS, VERDICTS)].concat()
}

#[test]
fn gate_scenarios_hold() {
    run(WITH_LISTS, GATE);
}

#[test]
fn silence_scenarios_hold() {
    run(WITH_SILENCES, SILENCES);
}

#[test]
fn verdict_scenarios_hold() {
    run(WITH_LISTS, VERDICTS);
}

#[test]
fn alert_from_level_7_is_not_new_after_the_level_rises() {
    let mut fleet = Fleet::at_level(7);
    fleet.expect(&format!("{WITH_LISTS}; alertmanager heartbeat Watchdog => level_too_low"));
    fleet.expect("start 3; alerts Errors!~; run; ? steps => verifying");
    fleet.world.raise_level();
    fleet.expect("alerts Errors/a!; ? rollout => not paused; alerts Errors/a! Errors/b!; ? rollout => paused");
}

#[test]
fn level_6_refuses_the_connection_and_the_lists() {
    Fleet::at_level(6).expect("alertmanager connect => level_too_low; start 3; because; pass-alert X => level_too_low");
    let patch = crate::script::patch(&group(), &["hold_on_alerts=x"]);
    assert!(Command::declare_group(patch, 6).is_err());
}

#[test]
fn restore_drops_the_connection_so_that_lists_hold_every_step() {
    let mut fleet = Fleet::new();
    fleet.expect(&format!("{WITH_LISTS}; start 3; alerts"));
    let (wall_time, state) = (fleet.world.wall_time(), &mut fleet.world.state);
    let recovery = Recovery { cluster_id: ClusterId([8; 16]), peer: Some(PeerId(1)), address: String::new() };
    state.recover(state.revision(), wall_time, &Actor::coordinator(), None, &recovery);
    assert_eq!(state.alerting().connection, None);
    fleet.expect("? doctor => alertmanager_missing");
}

#[test]
fn only_admins_connect_and_choose_silences_and_only_the_leader_reports() {
    Scenario::run(
        "secure-cluster
         person oli operator groups=redis.*
         person wes operator groups=web.*
         person vic viewer
         machine a
         oli alertmanager connect => role_missing
         oli alertmanager machines => role_missing
         oli alertmanager heartbeat Watchdog => role_missing
         ada expired => coordinator_only
         ada alertmanager connect
         ada alerts => coordinator_only
         ada silenced => coordinator_only
         oli group silence_alerts=x => silence_needs_admin
         ada group silence_alerts=x
         oli group silence_alerts=x hold_on_alerts=y
         oli group silence_alerts= => silence_needs_admin
         ada start 1
         because
         vic pass-alert X => role_missing
         wes pass-alert X => group_not_allowed
         oli pass-alert X",
    );
}

/// Answers that let no step of `redis.default` begin, and what else the leader logs.
const NEVER_QUIET: &[&str] = &[
    "in redis.default;alerts unknown",
    "in redis.default;alerts Incident",
    "in redis.default;alerts Errors! Other~",
    "in redis.default;alerts late",
    "in redis.default;alerts lifeless",
    "in redis.default;alerts Errors!? Other*",
    "expired",
    "alertmanager ask-again",
    "alertmanager disconnect",
    "alertmanager connect",
    "silenced",
];

const QUIET: &[&str] = &[
    "in redis.default;alerts;run;silenced;run",
    "in redis.default;alerts;run;silenced;run",
    "in redis.default;alerts Errors!~",
    "silenced refused",
    "pass-alert Errors",
    "task pass-alert Incident",
    "group alert_watch_time=5s",
    "group alert_watch_time=0s",
    "group failure_action=rollback",
    "alertmanager machines",
    "clock 3m",
];

/// Answers after which nobody can say whether the release is good.
const INCONCLUSIVE: &[&str] = &[
    "alerts",
    "alerts beat hidden",
    "alerts beat Errors/a!?",
    "alerts beat Errors/b!<",
    "alerts beat Errors!*",
    "alerts beat !*",
    "alerts late beat",
    "alerts lifeless",
    "alerts unknown",
    "alertmanager ask-again",
    "alertmanager connect",
    "clock 1m",
    "clock 11m",
    "pause",
    "resume",
];

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(32), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn no_member_goes_down_without_a_quiet_answer(lines in history([HARMLESS, TASKS, NEVER_QUIET].concat())) {
        let mut fleet = Fleet::new();
        fleet.expect(WITH_LISTS);
        // After `start 3` this line begins a rollback, which needs no answer.
        for line in lines.into_iter().filter(|line| line != "start 2") {
            perform(&mut fleet, &line);
            prop_assert_eq!(fleet.down(&group()), [""; 0], "after {}", line);
        }
    }

    #[test]
    fn inconclusive_answers_neither_pass_nor_fail_a_release(lines in prop::collection::vec(prop::sample::select(INCONCLUSIVE), 1..30)) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("{WITH_LISTS} alert_watch_time=1m failure_action=rollback; alertmanager heartbeat Watchdog"));
        fleet.expect("start 3; alerts; settle; clock 1m; alerts beat; settle");
        for line in lines {
            perform(&mut fleet, line);
            fleet.expect("run; ? versions => 3 3 3 3; ? rollout => not succeeded; ? watched => [redis.default]");
        }
    }

    /// The linter runs after every entry.
    #[test]
    fn alerts_under_faults_keep_the_invariants_and_every_silence_ends(
        lines in history([HARMLESS, FAULTS, TASKS, TASK_FAULTS, NEVER_QUIET, QUIET, QUIET, QUIET].concat()),
    ) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("{WITH_LISTS} silence_alerts=z; because; start 3"));
        for line in lines {
            perform(&mut fleet, &line);
            assert_advice_is_sound(&fleet.world);
            assert_way_out_is_named(&fleet.world);
        }
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
        fleet.expect("alertmanager connect; freeze all; clock 10s; clock 1h; clock 10s; clock 1h");
        fleet.expect("? silences => not held; ? silences => not grace; ? silences => not awaited");
    }
}
