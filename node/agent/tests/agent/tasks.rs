//! Runs and drains. Patches need a package manager, so `jepsen/tests/machines/patches.sh` tests them.

use std::fs;
use std::path::Path;

use rollcall_proto::v1::job::Kind;
use rollcall_proto::v1::task_report::Event;
use rollcall_proto::v1::{DrainJob, RunJob, Stage};

use crate::support::{Agent, Coordinator, GROUP, Machine, Package, eventually, ident};

/// Counts its starts, and ends once the gate `command` is open.
const GATED: &str = "echo $$ >>starts; echo before
                     while [ -d gates ] && [ ! -e gates/command ]; do sleep 0.02; done
                     echo after; exit 3";

async fn serving(machine: Machine) -> (Machine, Coordinator, Agent) {
    serving_release(machine, Package::new(1)).await
}

async fn serving_release(machine: Machine, release: Package) -> (Machine, Coordinator, Agent) {
    release.write(&machine.depot());
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    (machine, coordinator, agent)
}

fn managed() -> Machine {
    Machine::new().config("managed = true\n")
}

fn command(arguments: &[&str]) -> RunJob {
    RunJob { arguments: arguments.iter().map(ToString::to_string).collect(), ..RunJob::default() }
}

/// It runs in the machine's folder.
fn shell(machine: &Machine, script: &str) -> RunJob {
    command(&["sh", "-c", &format!("cd {}; {script}", machine.path().display())])
}

/// The process ids that a command has written to this file.
fn pids(machine: &Machine, file: &str) -> Vec<String> {
    fs::read_to_string(machine.path().join(file)).unwrap_or_default().lines().map(str::to_owned).collect()
}

async fn until_starts(machine: &Machine, count: usize) {
    eventually("the command's start", || (pids(machine, "starts").len() == count).then_some(())).await;
}

async fn until_gone(pid: &str) {
    let is_alive = || fs::read(Path::new("/proc").join(pid).join("cmdline")).is_ok_and(|line| !line.is_empty());
    eventually("the end of a process", || (!is_alive()).then_some(())).await;
}

async fn failure(coordinator: &Coordinator, fence: u64) -> (String, Option<i32>) {
    let Event::Failed(failure) = coordinator.task_outcome(fence).await else { panic!("the job has succeeded") };
    assert_eq!(failure.output, "", "every viewer may read a report");
    (failure.reason, failure.exit_code)
}

async fn succeeds(coordinator: &Coordinator, fence: u64) {
    let outcome = coordinator.task_outcome(fence).await;
    assert!(matches!(outcome, Event::Done(_)), "{outcome:?}");
}

#[tokio::test]
async fn arguments_reach_a_program_and_a_script_unchanged() {
    let (_machine, coordinator, _agent) = serving(managed()).await;
    let arguments = ["two  words", "", "$HOME", "*", "'\";", "--help", "ü"];
    let expected = arguments.map(|argument| format!("<{argument}>"));
    coordinator.start_task(Kind::Run(command(&[&["printf", "<%s>\\n"], &arguments[..]].concat())), 0, 100).await;
    succeeds(&coordinator, 100).await;
    assert_eq!(coordinator.output(None).await, expected);

    let script = RunJob { script: b"printf '<%s>\\n' \"$@\"".to_vec(), ..command(&arguments) };
    coordinator.start_task(Kind::Run(script), 1, 200).await;
    succeeds(&coordinator, 200).await;
    assert_eq!(coordinator.output(None).await, expected);

    coordinator.start_task(Kind::Run(command(&["no-such-program"])), 2, 300).await;
    assert_eq!(failure(&coordinator, 300).await, ("command_failed".to_owned(), Some(127)));
}

#[tokio::test]
async fn command_outlives_the_agent_and_runs_once_whatever_is_granted_later() {
    let (machine, coordinator, agent) = serving(managed()).await;
    let job = Kind::Run(shell(&machine, GATED));
    coordinator.start_task(job.clone(), 0, 100).await;
    until_starts(&machine, 1).await;
    agent.kill();
    let _agent = machine.start(&coordinator);
    coordinator.until("the next session", |said| said.hellos.len() == 2).await;
    let (reader, first) = coordinator.open_output(None, true).await;
    assert_eq!(first, ["before"]);
    machine.open("command");
    assert_eq!(coordinator.rest_of_output(reader).await, ["after"]);
    assert_eq!(failure(&coordinator, 100).await, ("command_failed".to_owned(), Some(3)));

    // A cluster that is restored from a backup grants the same try again.
    coordinator.grant_task(job, 0, 200);
    assert_eq!(failure(&coordinator, 200).await, ("command_failed".to_owned(), Some(3)));
    assert_eq!(pids(&machine, "starts").len(), 1);
}

#[tokio::test]
async fn power_cut_leaves_an_unknown_outcome_that_only_a_retry_repeats() {
    let (machine, coordinator, agent) = serving(managed().own_boot()).await;
    let job = Kind::Run(shell(&machine, GATED));
    coordinator.start_task(job.clone(), 0, 100).await;
    until_starts(&machine, 1).await;
    machine.cut_power(agent);
    let _agent = machine.start(&coordinator);
    assert_eq!(failure(&coordinator, 100).await, ("unknown_outcome".to_owned(), None));
    assert_eq!(pids(&machine, "starts").len(), 1);

    machine.open("command");
    coordinator.start_task(job, 1, 200).await;
    assert_eq!(failure(&coordinator, 200).await, ("command_failed".to_owned(), Some(3)));
    assert_eq!(pids(&machine, "starts").len(), 2);
}

#[tokio::test]
async fn command_that_loses_its_keeper_keeps_the_turn_for_its_reboot() {
    let (machine, coordinator, _agent) = serving(managed()).await;
    let script = format!("{} lock --reboot -- true; kill -KILL $PPID", env!("CARGO_BIN_EXE_rollcall-node"));
    coordinator.start_task(Kind::Run(shell(&machine, &script)), 0, 100).await;
    let is_rebooting = |event: &Event| matches!(event, Event::Rebooting(_));
    let is_news = |event: &Event| is_rebooting(event) || matches!(event, Event::Done(_) | Event::Failed(_));
    let said = coordinator.until("the command's end", |said| said.task_events(100).any(is_news)).await;
    assert!(said.task_events(100).any(is_rebooting));
}

#[tokio::test]
async fn restored_data_folder_does_not_repeat_a_command() {
    let (machine, coordinator, agent) = serving(managed()).await;
    let backup = machine.back_up("before the run");
    coordinator.start_task(Kind::Run(shell(&machine, GATED)), 0, 100).await;
    until_starts(&machine, 1).await;
    agent.kill();
    machine.kill_everything();
    machine.restore(&backup);
    let _agent = machine.start(&coordinator);
    assert_eq!(failure(&coordinator, 100).await, ("unknown_outcome".to_owned(), None));
    assert_eq!(pids(&machine, "starts").len(), 1);
}

#[tokio::test]
async fn endless_command_ends_with_its_daemons_even_without_an_agent() {
    let (machine, coordinator, agent) = serving(managed()).await;
    let endless = shell(&machine, "(setsid sleep 100 & echo $! >daemon); echo $$ >starts; exec sleep 100");
    coordinator.start_task(Kind::Run(RunJob { timeout_ms: 2000, ..endless }), 0, 100).await;
    until_starts(&machine, 1).await;
    agent.kill();
    for file in ["starts", "daemon"] {
        until_gone(&pids(&machine, file)[0]).await;
    }
    let _agent = machine.start(&coordinator);
    assert_eq!(failure(&coordinator, 100).await, ("command_timeout".to_owned(), None));
}

#[tokio::test]
async fn loud_command_keeps_only_the_end_of_its_output() {
    let (machine, coordinator, _agent) = serving(managed()).await;
    let loud = shell(&machine, "yes $(printf %0999d 0) | head -n 50000; echo last");
    coordinator.start_task(Kind::Run(loud), 0, 100).await;
    succeeds(&coordinator, 100).await;
    let files = fs::read_dir(machine.data().join("tasks/r7.0")).unwrap();
    let bytes: u64 = files.map(|file| file.unwrap().metadata().unwrap().len()).sum();
    assert!(bytes < 17 << 20, "{bytes} bytes are kept");
    assert_eq!(coordinator.output(Some(1)).await, ["last"]);
}

#[tokio::test]
async fn service_restarts_once_between_its_drain_and_its_undrain_if_the_command_succeeds() {
    let (machine, coordinator, _agent) = serving(managed()).await;
    let restarting = |script| Kind::Run(RunJob { group: GROUP.to_owned(), restart: true, ..shell(&machine, script) });
    let first = machine.recorded_pid();
    coordinator.start_task(restarting("exit 1"), 0, 100).await;
    assert_eq!(failure(&coordinator, 100).await, ("command_failed".to_owned(), Some(1)));
    coordinator.undrain(100).await;
    assert_eq!(machine.recorded_pid(), first);

    let earlier_count = machine.witness().len();
    coordinator.start_task(restarting("echo begin command >>witness"), 1, 200).await;
    succeeds(&coordinator, 200).await;
    machine.until_started("run", 1, 2).await;
    coordinator.undrain(200).await;
    let witness = machine.witness().split_off(earlier_count);
    let begun = witness.iter().filter_map(|line| line.strip_prefix("begin ")?.split(' ').next());
    let begun: Vec<_> = begun.filter(|hook| *hook != "post-run").collect();
    assert_eq!(begun, ["ready-to-update", "drain", "command", "pre-stop", "post-stop", "init", "run", "undrain"]);
    assert_eq!(coordinator.said().killed_groups(200), [""; 0]);
}

#[tokio::test]
async fn kill_is_reported_with_the_end_of_the_job_though_the_agent_dies_in_between() {
    let stubborn = Package::new(1).service("trap '' TERM", "exec sleep 1000").gate("post-stop");
    let release = stubborn.manifest("[service]\nstop_timeout = \"300ms\"\n");
    let (machine, coordinator, agent) = serving_release(managed(), release).await;
    let job = RunJob { group: GROUP.to_owned(), restart: true, ..command(&["true"]) };
    coordinator.start_task(Kind::Run(job), 0, 100).await;
    machine.until_started("post-stop", 1, 1).await;
    agent.kill();
    // The next agent must not find out by a kill of its own.
    fs::write(machine.data().join("pkgs").join(ident(1)).join("hooks/run"), "#!/bin/sh\nexec sleep 1000\n").unwrap();
    machine.open("post-stop");
    let _agent = machine.start(&coordinator);
    succeeds(&coordinator, 100).await;
    assert_eq!(coordinator.said().killed_groups(100), [GROUP]);
    let output = coordinator.output(None).await;
    assert_eq!(output.iter().filter(|line| line.contains("it was killed")).count(), 1, "{output:?}");
}

#[tokio::test]
async fn service_that_crashes_in_its_stop_counts_as_killed_even_if_the_job_fails() {
    let release = Package::new(1).service("trap 'exit 9' TERM", "while :; do sleep 0.05; done");
    let (machine, coordinator, _agent) =
        serving_release(managed(), release.hook("init", "[ ! -e $GATES/broken ] || exit 1")).await;
    let job = RunJob { group: GROUP.to_owned(), restart: true, ..shell(&machine, "touch gates/broken") };
    coordinator.start_task(Kind::Run(job), 0, 100).await;
    assert_eq!(failure(&coordinator, 100).await, ("restart_failed".to_owned(), Some(0)));
    assert_eq!(coordinator.said().killed_groups(100), [GROUP]);
}

#[tokio::test]
async fn drained_service_stays_so_through_a_restart_of_the_agent() {
    let (machine, coordinator, agent) = serving(managed()).await;
    let counts = || (machine.starts("drain", 1), machine.starts("undrain", 1), machine.starts("run", 1));
    let (_, undrain_count, _) = counts();
    coordinator.start_task(Kind::Drain(DrainJob::default()), 0, 100).await;
    coordinator.end_task();
    agent.kill();
    let report_count = coordinator.said().reports.len();
    let _agent = machine.start(&coordinator);
    coordinator
        .until("the next agent's reports", |said| said.hellos.len() == 2 && said.reports.len() > report_count)
        .await;
    assert_eq!(counts(), (1, undrain_count, 1));

    coordinator.order_stage(200, Stage::Verify);
    coordinator.undrain(200).await;
    assert_eq!(counts(), (1, undrain_count + 1, 1));
}

#[tokio::test]
async fn unmanaged_node_says_so_and_runs_nothing() {
    let (machine, coordinator, _agent) = serving(Machine::new()).await;
    coordinator.order_now("r8", &shell(&machine, "echo $$ >starts"), 90, Stage::Ready);
    coordinator.grant_task(Kind::Run(shell(&machine, "echo $$ >starts")), 0, 100);
    let said = coordinator.until("its part in tasks", |said| said.task_support().is_some()).await;
    assert!(!said.task_support().unwrap().managed);
    coordinator.advance_task(Stage::Act);
    coordinator.undrain(100).await;
    let said = coordinator.said();
    assert_eq!(said.task_events(100).chain(said.task_events(90)).count(), 0);
    assert!(!machine.data().join("tasks/journal").exists() && pids(&machine, "starts").is_empty());
}

#[tokio::test]
async fn commands_without_a_turn_run_beside_a_run_and_beside_each_other() {
    let (machine, coordinator, _agent) = serving(managed()).await;
    coordinator.start_task(Kind::Run(shell(&machine, GATED)), 0, 100).await;
    until_starts(&machine, 1).await;
    coordinator.start_now("r8", &shell(&machine, "echo $$ >>starts; exec sleep 100"), 200).await;
    until_starts(&machine, 2).await;
    // Enough tries for the agent to remove old ones.
    for number in 20..37 {
        coordinator.start_now(&format!("r{number}"), &command(&["true"]), 200 + number).await;
        succeeds(&coordinator, 200 + number).await;
    }
    coordinator.start_now("r9", &shell(&machine, "kill $(tail -n 1 starts)"), 50).await;
    succeeds(&coordinator, 50).await;
    assert_eq!(failure(&coordinator, 200).await, ("command_failed".to_owned(), Some(143)));
    machine.open("command");
    assert_eq!(failure(&coordinator, 100).await, ("command_failed".to_owned(), Some(3)));
}

#[tokio::test]
async fn command_without_a_turn_outlives_the_agent_and_touches_no_service_and_no_fence() {
    let (machine, coordinator, agent) = serving(managed()).await;
    let job = shell(&machine, GATED);
    coordinator.grant_now("r7", &job, 90).await;
    coordinator.order_now("r7", &job, 0, Stage::Unspecified);
    coordinator.start_now("r7", &job, 100).await;
    until_starts(&machine, 1).await;
    // A step with a lower fence still goes through.
    Package::new(2).write(&machine.depot());
    assert_eq!(machine.starts("drain", 1), 0);
    coordinator.run_step(2, Some(1), 20).await;
    agent.kill();
    let _agent = machine.start(&coordinator);
    let said = coordinator.until("the next session", |said| said.hellos.len() == 2).await;
    assert_eq!(said.hellos[1].highest_fence, 20);
    let (reader, first) = coordinator.open_output(None, true).await;
    assert_eq!(first, ["before"]);
    machine.open("command");
    assert_eq!(coordinator.rest_of_output(reader).await, ["after"]);
    assert_eq!(failure(&coordinator, 100).await, ("command_failed".to_owned(), Some(3)));

    coordinator.order_now("r7", &job, 200, Stage::Ready);
    assert_eq!(failure(&coordinator, 200).await, ("command_failed".to_owned(), Some(3)));
    assert_eq!(pids(&machine, "starts").len(), 1);
}

#[tokio::test]
async fn restored_data_folder_does_not_repeat_a_command_without_a_turn() {
    let (machine, coordinator, agent) = serving(managed()).await;
    let job = shell(&machine, GATED);
    coordinator.grant_now("r8", &job, 100).await;
    let backup = machine.back_up("after one acceptance, before the other");
    coordinator.order_now("r8", &job, 100, Stage::Act);
    coordinator.start_now("r9", &job, 200).await;
    until_starts(&machine, 2).await;
    agent.kill();
    machine.kill_everything();
    machine.restore(&backup);
    let _agent = machine.start(&coordinator);
    for fence in [100, 200] {
        assert_eq!(failure(&coordinator, fence).await, ("unknown_outcome".to_owned(), None));
    }
    assert_eq!(pids(&machine, "starts").len(), 2);
}

#[tokio::test]
async fn lock_in_a_command_without_a_turn_asks_for_one_even_while_a_run_has_its_own() {
    let (machine, coordinator, _agent) = serving(managed()).await;
    let locking = |file: &str| format!("{} lock -- touch {file}", env!("CARGO_BIN_EXE_rollcall-node"));
    coordinator.start_task(Kind::Run(shell(&machine, &format!("{}; {GATED}", locking("in-turn")))), 0, 100).await;
    until_starts(&machine, 1).await;
    coordinator
        .start_now(
            "r8",
            &shell(
                &machine,
                &format!("{} & while [ -d gates ]; do sleep 0.02; done; kill $!", locking("without-turn")),
            ),
            200,
        )
        .await;
    coordinator.until_lock_is_claimed().await;
    assert!(machine.path().join("in-turn").exists() && !machine.path().join("without-turn").exists());
}
