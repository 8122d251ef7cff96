//! What the agent takes from its environment, and how it starts services and hooks.

use std::fs;

use crate::support::{Agent, Coordinator, Machine, Package, eventually, ident};

/// The soft and the hard limit of open files of a process.
fn open_file_limits(pid: u32) -> Vec<u32> {
    let limits = fs::read_to_string(format!("/proc/{pid}/limits")).unwrap();
    let line = limits.lines().find(|line| line.starts_with("Max open files")).unwrap();
    line.split_whitespace().filter_map(|word| word.parse().ok()).collect()
}

#[tokio::test]
async fn open_file_limit_is_raised_for_the_agent_only() {
    let machine = Machine::with(&[Package::new(1).hook("init", "ulimit -Sn > limit")]).open_files(256, 1000);
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    eventually("the raised limit", || (open_file_limits(agent.pid()) == [1000, 1000]).then_some(())).await;
    assert_eq!(open_file_limits(machine.recorded_pid().unwrap()), [256, 1000]);
    assert_eq!(fs::read_to_string(machine.service().join("limit")).unwrap(), "256\n");
}

#[tokio::test]
async fn agent_starts_a_service_while_it_exceeds_the_original_open_file_limit() {
    let machine = Machine::with(&[Package::new(1)]).open_files(16, 1000);
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    assert_eq!(open_file_limits(machine.recorded_pid().unwrap()), [16, 1000]);
}

#[tokio::test]
async fn hooks_without_a_shebang_are_run_by_the_shell() {
    let machine = Machine::with(&[Package::new(1)]);
    for hook in fs::read_dir(machine.depot().join(ident(1)).join("hooks")).unwrap() {
        let path = hook.unwrap().path();
        fs::write(&path, fs::read_to_string(&path).unwrap().strip_prefix("#!/bin/sh\n").unwrap()).unwrap();
    }
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    assert!(coordinator.run_step(1, None, 10).await.is_healthy(1));
    assert_eq!(machine.starts("install", 1), 1);
}

#[tokio::test]
async fn empty_variables_count_as_unset() {
    let (machine, coordinator) = (Machine::new(), Coordinator::start().await);
    let names = ["NAME", "ENDPOINTS", "DATA_DIR", "HTTP", "MACHINE_ID", "LOG", "LOG_FORMAT"];
    let variables = names.map(|name| (format!("ROLLCALL_{name}"), ""));
    let _agent = Agent::spawn(machine.command(&[coordinator.address()]).envs(variables));
    let said = coordinator.until("a hello", |said| !said.hellos.is_empty()).await;
    assert_eq!(said.hellos[0].node_name, "node-1");
    assert!(machine.log().contains(" INFO "));
}

#[tokio::test]
async fn log_level_warning_shows_hook_output_with_control_characters_escaped() {
    let noisy = Package::new(1).hook("pre-stop", r"printf '\033[31mfirst\rsecond\nthird'; exit 1");
    let (machine, coordinator) = (Machine::with(&[noisy, Package::new(2)]), Coordinator::start().await);
    let _agent = Agent::spawn(machine.command(&[coordinator.address()]).env("ROLLCALL_LOG", "warning"));
    coordinator.run_step(1, None, 10).await;
    coordinator.run_step(2, Some(1), 20).await;
    let log = machine.log();
    assert!(log.contains(r"first\rsecond\nthird"));
    assert!(!log.contains(['\x1b', '\r']) && !log.contains(" INFO "));
}
