//! `run`, and `logs` of a run.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

use insta::assert_snapshot;
use rollcall_proto::v1::log_selection::Source;
use rollcall_proto::v1::*;
use tonic::Status;

use super::{cluster, document, exits, machine, skipped, started, step, task, texts};
use crate::fake::Fake;
use crate::samples::node_id;
use crate::{code, rollcall, stderr, stdout};

const RUNNING: &[Phase] = &[Phase::Draining, Phase::Installing];
const SUCCEEDED: &[Phase] = &[Phase::Draining, Phase::Installing, Phase::Verifying, Phase::Succeeded];

fn run_of(status: RolloutStatus, steps: Vec<Step>) -> Rollout {
    task(job::Kind::Run(RunJob { arguments: texts(&["fstrim", "-a"]), ..Default::default() }), status, steps)
}

fn exited(exit_code: i32) -> MachineStep {
    MachineStep { exit_code: Some(exit_code), ..Default::default() }
}

/// The command succeeds on m1, fails on m2 between two states, and never reaches m3.
fn failing_on_m2() -> Fake {
    let queued = |name| step(name, &[Phase::Queued], MachineStep::default());
    let failure = StepFailure {
        phase: Phase::Installing.into(),
        reason: "command_failed".to_owned(),
        detail: "exit code 3".to_owned(),
        ..Default::default()
    };
    let failed =
        Step { failure: Some(failure), ..step("m2", &[Phase::Queued, Phase::Installing, Phase::Failed], exited(3)) };
    let first = vec![step("m1", RUNNING, MachineStep::default()), queued("m2"), queued("m3")];
    let paused = run_of(RolloutStatus::Paused, vec![step("m1", SUCCEEDED, exited(0)), failed, queued("m3")]);
    let states =
        vec![run_of(RolloutStatus::Running, first), Rollout { pause_causes: texts(&["step_failed"]), ..paused }];
    let with_db = |name| MachinePlan {
        drained_groups: texts(&["db.default"]),
        service_effects: texts(&["db.default: is drained"]),
        ..machine(name)
    };
    cluster(vec![with_db("m1"), with_db("m2"), machine("m3")], states)
}

fn output_of(node: &str, kind: log_entry::Kind) -> ReadLogsResponse {
    let entry = LogEntry { source: "/var/lib/output".to_owned(), kind: Some(kind), at: None };
    ReadLogsResponse { node_id: node_id(node), node_name: node.to_owned(), entries: vec![entry] }
}

fn prints(fake: &Fake, node: &str, line: &str) {
    let output = output_of(node, log_entry::Kind::Line(line.to_owned()));
    fake.script().tasks.logs.entry(node_id(node)).or_default().push_back(Ok(output));
}

#[test]
fn run_shows_each_line_once_and_the_exit_codes() {
    let fake = failing_on_m2();
    prints(&fake, "m1", "trimmed \x1b[2J");
    prints(&fake, "m1", "a second reading");
    prints(&fake, "m2", "no such disk");
    let output = exits(&fake, "run --yes -- fstrim -a", 1);
    assert_snapshot!(stdout(&output) + &stderr(&output));
}

#[test]
fn reader_that_comes_before_the_command_reads_again() {
    let fake = failing_on_m2();
    let too_early = output_of("m1", log_entry::Kind::Problem("it has not run here".to_owned()));
    fake.script().tasks.logs.insert(node_id("m1"), [Ok(too_early)].into());
    prints(&fake, "m1", "trimmed");
    let output = exits(&fake, "run --yes -- fstrim -a", 1);
    assert!(stdout(&output).contains("m1  trimmed\n"), "{}", stdout(&output));
    assert!(!stderr(&output).contains("has not run here"), "{}", stderr(&output));
}

#[test]
fn watcher_without_the_right_to_the_output_watches_on() {
    let fake = failing_on_m2();
    let refusals =
        [Err(Status::permission_denied("needs publisher")), Err(Status::permission_denied("needs publisher"))];
    fake.script().tasks.logs.insert(node_id("m1"), refusals.into());
    let output = exits(&fake, "rollout status r42 --watch --fail-on-pause", 1);
    assert_eq!(stderr(&output).matches("needs publisher").count(), 1, "{}", stderr(&output));
    assert!(stdout(&output).contains("m2: failed: exit code 3"), "{}", stdout(&output));
}

#[test]
fn json_is_one_document_with_exit_codes_and_output() {
    let fake = failing_on_m2();
    prints(&fake, "m2", "no such disk");
    let document = document(&exits(&fake, "run --yes -o json -- fstrim -a", 1));
    assert_eq!(document["rollout"]["steps"][1]["machine"]["exit_code"], 3);
    assert_eq!(document["rollout"]["steps"][1]["failure"]["phase"], "installing");
    assert_eq!([&document["output"][0]["node_name"], &document["output"][0]["text"]], ["m2", "no such disk"]);
}

#[test]
fn arguments_and_script_arrive_unchanged() {
    let fake = failing_on_m2();
    let folder = tempfile::tempdir().unwrap();
    let script = b"#!/bin/sh\nprintf '\xff\r\n'\n";
    std::fs::write(folder.path().join("fix.sh"), script).unwrap();
    let arguments = ["", "two words", "$HOME", "--yes", "--", "--timeout", "ü\n"];
    let mut command = rollcall();
    command.current_dir(&folder).env("ROLLCALL_ENDPOINTS", fake.endpoint()).env("ROLLCALL_TIMEOUT", "9s");
    command.args("run --yes --no-watch --group db --restart --script ./fix.sh --".split(' ')).args(arguments);
    command.assert().success();
    let job = RunJob {
        reload: false,
        arguments: texts(&arguments),
        script: script.to_vec(),
        script_name: "fix.sh".to_owned(),
        group: "db.default".to_owned(),
        restart: true,
        timeout_ms: 0,
    };
    assert_eq!(started(&fake).1, job::Kind::Run(job));
}

#[test]
fn timeout_limits_the_command_and_not_the_watch() {
    let fake = failing_on_m2();
    fake.script().pace = std::time::Duration::from_millis(500);
    exits(&fake, "run --yes --timeout 1ms -- fstrim -a", 1);
    assert!(matches!(started(&fake).1, job::Kind::Run(RunJob { timeout_ms: 1, .. })));
}

#[test]
fn unusable_command_is_refused_with_its_cause_before_any_request() {
    let fake = failing_on_m2();
    let folder = tempfile::tempdir().unwrap();
    let refusal = |arguments: &[&OsStr]| {
        let output =
            rollcall().args(["--endpoints", &fake.endpoint(), "run", "--yes"]).args(arguments).output().unwrap();
        assert_eq!(code(&output), 2, "{}", stderr(&output));
        stderr(&output)
    };
    let file = folder.path().join("script");
    for (script, cause) in
        [("#!/bin/sh\r\ntrue\n", "CRLF"), ("\u{feff}", "empty"), ("", "empty"), (&"#".repeat(65_537), "64 KiB")]
    {
        std::fs::write(&file, script).unwrap();
        assert!(refusal(&["--script".as_ref(), file.as_ref()]).contains(cause), "{cause}");
    }
    assert!(refusal(&["--".as_ref(), "rm".as_ref(), OsStr::from_bytes(b"\xff")]).contains("not UTF-8"));
    assert!(refusal(&[]).contains("PROGRAM"));
    assert_eq!(fake.script().tasks.planned, []);
}

#[test]
fn script_that_was_saved_on_windows_is_cleaned_with_a_note() {
    let clean = "#!/bin/sh\necho 'é'\nprintf 'a\rb'";
    let crlf = clean.replace('\n', "\r\n");
    let utf_16: Vec<u8> = format!("\u{feff}{crlf}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("script");
    for (saved, notes) in [
        (clean.as_bytes().to_vec(), &[][..]),
        (crlf.clone().into_bytes(), &["CRLF"]),
        (format!("\u{feff}{clean}").into_bytes(), &["BOM"]),
        (format!("\u{feff}{crlf}").into_bytes(), &["BOM", "CRLF"]),
        (utf_16, &["BOM", "CRLF", "UTF-16"]),
    ] {
        std::fs::write(&file, &saved).unwrap();
        let fake = failing_on_m2();
        let said = stderr(&exits(&fake, &format!("run --yes --no-watch --script {}", file.display()), 0));
        let job::Kind::Run(job) = started(&fake).1 else { panic!("it is no run") };
        assert_eq!(job.script, clean.as_bytes());
        assert_eq!(Vec::from_iter(["BOM", "CRLF", "UTF-16"].into_iter().filter(|it| said.contains(it))), notes);
        assert_eq!(std::fs::read(&file).unwrap(), saved);
    }
}

#[test]
fn run_now_prints_only_the_output_and_asks_for_all_machines_at_once() {
    let job = job::Kind::RunNow(RunJob { arguments: texts(&["uptime"]), ..Default::default() });
    let steps = ["m1", "m2"].map(|name| step(name, &[Phase::Installing, Phase::Succeeded], exited(0))).into();
    let fake = cluster(vec![machine("m1"), machine("m2")], vec![task(job.clone(), RolloutStatus::Succeeded, steps)]);
    prints(&fake, "m1", "up 3 days");
    prints(&fake, "m2", "up 4 days");
    let output = exits(&fake, "run --now --yes -- uptime", 0);
    assert_eq!([stdout(&output), stderr(&output)], ["m1  up 3 days\nm2  up 4 days\n", ""]);
    let (request, started_job) = started(&fake);
    assert_eq!((request.parallel, started_job), (0, job));
}

#[test]
fn run_now_asks_first_refuses_a_restart_and_is_named_by_a_guess() {
    let fake = failing_on_m2();
    let unasked = exits(&fake, "run --now -- uptime", 2);
    assert!(stdout(&unasked).contains("without a turn"), "{}", stdout(&unasked));
    assert!(stderr(&exits(&fake, "run --now --yes --group db --restart -- true", 2)).contains("needs a turn"));
    assert!(stderr(&exits(&fake, "run --no-drain --yes -- true", 2)).contains("--now"));
    assert_eq!(fake.script().tasks.started, []);
}

#[test]
fn run_that_no_machine_can_take_starts_nothing() {
    let fake = cluster(vec![skipped("m1", "unmanaged")], Vec::new());
    assert!(stderr(&exits(&fake, "run --yes -- true", 1)).contains("m1: not run: not managed"));
    assert_eq!(fake.script().tasks.started, []);
}

#[test]
fn approver_sees_the_script_and_its_arguments() {
    let job = RunJob {
        arguments: texts(&["two words"]),
        script: b"true\nrm x\rtrue\n".to_vec(),
        script_name: "fix.sh".to_owned(),
        ..Default::default()
    };
    let steps = vec![step("m1", &[Phase::Queued], MachineStep::default())];
    let fake = cluster(Vec::new(), vec![task(job::Kind::Run(job), RolloutStatus::AwaitingApproval, steps)]);
    assert_snapshot!(stdout(&exits(&fake, "rollout status r42", 0)));
}

#[test]
fn logs_of_a_task_are_read_in_full() {
    let fake = Fake::start();
    prints(&fake, "m1", "trimmed");
    assert_eq!(stdout(&exits(&fake, &format!("logs r42 {}", node_id("m1")), 0)), "m1  trimmed\n");
    let selection = LogSelection { source: Some(Source::Task("r42".to_owned())), ..Default::default() };
    assert_eq!(fake.script().tasks.readings[0].selection, Some(selection));
    exits(&fake, "logs r42 --hook drain", 2);
}
