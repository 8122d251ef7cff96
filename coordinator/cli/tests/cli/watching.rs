//! `rollout status --watch` and `events --follow`: to the end, over broken streams, in time.

use std::collections::HashMap;

use insta::assert_snapshot;
use rollcall_proto::v1::{Phase, PhaseTime, RolloutStatus, WaitingOn};
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

use crate::fake::Fake;
use crate::samples::{ago, paused_rollout, rolling_back_rollout, rollout, succeeded_rollout, waiting_rollout};
use crate::{code, run, stderr, stdout};

#[test]
fn a_watch_tells_each_change_and_ends_with_0_on_success() {
    let fake = Fake::start();
    fake.script().watches = [vec![Ok(rollout()), Ok(paused_rollout()), Ok(succeeded_rollout())]].into();
    let output = run(&fake.endpoint(), "rollout status r1000 --watch");
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    assert_snapshot!(stdout(&output));
    assert!(stderr(&output).contains("rollcall explain r1000"), "{}", stderr(&output));
}

#[test]
fn watch_prints_one_line_for_each_machine_in_order_of_time() {
    let mut ended = succeeded_rollout();
    let mut begun = ended.clone();
    (begun.status, begun.ended_at) = (RolloutStatus::Running.into(), None);
    let entered = |phase: Phase, seconds| PhaseTime { phase: phase.into(), attempt: 1, entered_at: ago(seconds) };
    for ((queued, step), seconds) in begun.steps.iter_mut().zip(&mut ended.steps).zip([20, 40, 30]) {
        (queued.phase, queued.history) = (Phase::Queued.into(), vec![entered(Phase::Queued, 90)]);
        step.history =
            vec![entered(Phase::Queued, 90), entered(Phase::Draining, 50), entered(Phase::Succeeded, seconds)];
    }
    let watch = |options: &str| {
        let fake = Fake::start();
        fake.script().watches = [vec![Ok(begun.clone()), Ok(ended.clone())]].into();
        stdout(&run(&fake.endpoint(), &format!("rollout status r1000 --watch{options}")))
    };
    let text = watch("");
    assert!(text.contains("running, 0 of 3 done, 3 queued"), "{text}");
    assert!(text.lines().skip(1).is_sorted_by_key(|line| &line[..8]), "{text}");
    let of_machines: Vec<_> = text.lines().map(|line| &line[10..]).filter(|line| line.starts_with("redis-")).collect();
    let name = |index: usize| &ended.steps[index].node_name;
    assert_eq!(
        of_machines,
        [(1, 1), (2, 2), (0, 3)].map(|(step, done)| format!("{}  succeeded ({done}/3)", name(step)))
    );
    assert_eq!(watch(" -o wide").matches("draining").count(), 3);
}

#[test]
fn step_that_waits_only_for_a_running_one_is_shown_as_queued() {
    let note = |detail: &str| {
        let (fake, mut shown) = (Fake::start(), rollout());
        let queued = shown.steps.iter_mut().find(|step| step.phase() == Phase::Queued).unwrap();
        let (reason, nodes) = ("machine_needed".to_owned(), vec![queued.node_name.clone()]);
        queued.waiting_on = Some(WaitingOn { reason, detail: detail.to_owned(), nodes, ..Default::default() });
        fake.script().rollout = Some(shown);
        stdout(&run(&fake.endpoint(), "rollout status r1000"))
            .lines()
            .find(|line| line.contains("queued"))
            .unwrap()
            .to_owned()
    };
    let name =
        |holds_token| rollout().steps.into_iter().find(|step| step.holds_token == holds_token).unwrap().node_name;
    let (running, other) = (name(true), name(false));
    assert!(note(&format!("db: {running} not known healthy")).ends_with(&format!("after {running}")));
    assert!(note(&format!("db: {other}, {running} not known healthy")).ends_with("not known healthy"));
    assert!(note("db: freeze f1").ends_with("freeze f1"));
}

#[test]
fn watch_reconnects_after_a_broken_stream() {
    let fake = Fake::start();
    fake.script().watches =
        [vec![Ok(rollout()), Err(Status::unavailable("going away"))], vec![Ok(succeeded_rollout())]].into();
    let output = run(&fake.endpoint(), "rollout status redis.default -w -o json");
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    let statuses: Vec<_> = stdout(&output)
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap()["status"].clone())
        .collect();
    assert_eq!(statuses, ["running", "succeeded"]);
}

#[test]
fn watch_exits_with_1_unless_the_rollout_succeeds() {
    for (status, name) in [
        (RolloutStatus::Stopped, "stopped"),
        (RolloutStatus::Superseded, "superseded"),
        (RolloutStatus::RolledBack, "rolled_back"),
        (RolloutStatus::Denied, "denied"),
    ] {
        let fake = Fake::start();
        let mut ended = rollout();
        ended.status = status.into();
        fake.script().watches = [vec![Ok(ended)]].into();
        fake.script().end = Some(format!("it has ended, {name}: {name}: loses writes"));
        let output = run(&fake.endpoint(), "rollout status r1000 -w");
        assert_eq!(code(&output), 1, "{status:?}");
        let verdict = if status == RolloutStatus::RolledBack { "" } else { "failed: " };
        let expected = format!("{verdict}r1000 ended as {}: loses writes\n", name.replace('_', " "));
        assert!(stderr(&output).starts_with(&expected), "{}", stderr(&output));
    }
}

#[test]
fn a_watch_tells_the_way_back() {
    let fake = Fake::start();
    let mut back = rolling_back_rollout();
    back.status = RolloutStatus::RolledBack.into();
    back.steps[1].phase = Phase::Succeeded.into();
    back.steps[1].phase_since = ago(0);
    fake.script().watches = [vec![Ok(rollout()), Ok(rolling_back_rollout()), Ok(back)]].into();
    let output = run(&fake.endpoint(), "rollout status r1000 -w");
    assert_eq!(code(&output), 1);
    assert_snapshot!(stdout(&output));
}

#[test]
fn watch_of_a_verb_exits_with_0_if_the_rollout_ends_as_the_verb_meant() {
    let mut back = rolling_back_rollout();
    back.status = RolloutStatus::RolledBack.into();
    for (line, answer, end, exit) in [
        ("rollout abort r1000 --watch", rolling_back_rollout(), back.clone(), 0),
        ("rollback redis --watch", rollout(), back.clone(), 0),
        ("rollout retry r1000 --watch", rollout(), succeeded_rollout(), 0),
        ("rollout retry r1000 --watch", rolling_back_rollout(), back.clone(), 0),
        ("rollout retry r1000 --watch", rollout(), back, 1),
    ] {
        let fake = Fake::start();
        fake.script().rollout = Some(answer);
        fake.script().watches = [vec![Ok(end)]].into();
        let output = run(&fake.endpoint(), line);
        assert_eq!(code(&output), exit, "{line}: {}", stderr(&output));
        assert!(fake.script().watches.is_empty() && !stderr(&output).contains("failed"), "{line}: {}", stderr(&output));
    }
}

#[test]
fn watch_prints_the_needed_command_once() {
    let fake = Fake::start();
    let waiting = waiting_rollout(RolloutStatus::AwaitingPromotion, "promotion", "the promotion of batch 1");
    fake.script().watches = [vec![Ok(rollout()), Ok(waiting.clone()), Ok(waiting), Ok(succeeded_rollout())]].into();
    let output = run(&fake.endpoint(), "rollout status r1000 -w");
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    assert_eq!(stderr(&output).matches("`rollcall rollout promote r1000`").count(), 1, "{}", stderr(&output));
}

#[test]
fn watch_exits_with_4_after_the_timeout() {
    let fake = Fake::start();
    fake.script().watches = [vec![Ok(paused_rollout())]].into();
    let output = run(&fake.endpoint(), "rollout status r1000 -w --timeout 300ms");
    assert_eq!(code(&output), 4);
    assert!(stderr(&output).contains("r1000 is paused after 300ms, with 1 of 3 done"), "{}", stderr(&output));
}

#[test]
fn the_only_active_rollout_needs_no_name() {
    let fake = Fake::start();
    fake.script().watches = [vec![Ok(succeeded_rollout())]].into();
    assert_eq!(code(&run(&fake.endpoint(), "rollout status -w")), 0);
    fake.script().rollout = Some(succeeded_rollout());
    assert_eq!(code(&run(&fake.endpoint(), "rollout status -w")), 2);
}

#[test]
fn events_are_followed_over_broken_streams_without_a_gap() {
    let fake = Fake::start();
    let output = run(&fake.endpoint(), "events --follow -o json");
    // The fake ends it by a refusal.
    assert_eq!(code(&output), 1);
    assert!(stderr(&output).contains("compacted"), "{}", stderr(&output));
    let revisions: Vec<_> = stdout(&output)
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap()["revision"].clone())
        .collect();
    assert_eq!(revisions, [1000, 1020, 1042]);
    assert_eq!(fake.script().since, [0, 1000, 1020]);
}

/// The refusal of a peer that has compacted up to `floor`.
fn compacted(floor: u64) -> Status {
    let metadata = HashMap::from([("floor_revision".to_owned(), floor.to_string())]);
    let details = ErrorDetails::with_error_info("compacted", "rollcall", metadata);
    Status::with_error_details(Code::OutOfRange, "not kept any more", details)
}

#[test]
fn peer_with_compacted_history_is_skipped() {
    let (short, long) = (Fake::start(), Fake::start());
    short.script().refusals = vec![compacted(1_030); 10].into();
    let output = run(&format!("{},{}", short.endpoint(), long.endpoint()), "events --follow -o json");
    assert_eq!(stdout(&output).lines().count(), 3, "{}", stderr(&output));
    assert_eq!(long.script().since, [0, 1000, 1020]);
    // If no peer has the revision, the error says where to restart.
    short.script().refusals = vec![compacted(1_030)].into();
    let output = run(&short.endpoint(), "events --follow --since 7");
    assert_eq!(code(&output), 1);
    let text = stderr(&output);
    assert!(text.starts_with("refused: compacted: ") && text.contains("--since 1030"), "{text}");
}

#[test]
fn fail_on_pause_exits_with_1_and_the_cause() {
    let fake = Fake::start();
    fake.script().watches = [vec![Ok(rollout()), Ok(paused_rollout()), Ok(succeeded_rollout())]].into();
    let output = run(&fake.endpoint(), "rollout status r1000 --watch --fail-on-pause");
    let text = stderr(&output);
    assert_eq!(code(&output), 1, "{text}");
    assert!(text.contains("r1000 is paused: step_failed") && text.contains("redis-3: "), "{text}");
}
