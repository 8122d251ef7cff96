//! Cgroups and subreapers keep track of a real Redis, which overwrites the mark in its environment.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use rollcall_node::host::process::{environment_value, read_stat};
use rollcall_proto::v1::Go;
use rollcall_proto::v1::step_report::Event;

use crate::support::{Agent, Coordinator, Machine, Package, eventually, ident, kill};

const REDIS: &str = "redis-server --port 0 --unixsocket $GATES/redis --dir $GATES --pidfile $GATES/pid --save '3600 1'";
const PING: &str = "redis-cli -s $GATES/redis ping";

#[derive(Clone, Copy, PartialEq)]
enum Container {
    Cgroup,
    Subreaper,
}

macro_rules! in_each_container {
    ($($test:ident),*) => {
        mod cgroup {
            $(#[tokio::test] #[ignore = "needs root and database servers"]
            async fn $test() { super::$test(super::Container::Cgroup).await })*
        }
        mod subreaper {
            $(#[tokio::test] #[ignore = "needs root and database servers"]
            async fn $test() { super::$test(super::Container::Subreaper).await })*
        }
    };
}

in_each_container!(
    daemon_is_stopped_cleanly_after_a_restore,
    daemon_does_not_outlive_its_run_hook,
    redis_is_adopted_after_a_restore,
    run_hook_can_end_the_agent_as_its_parent,
    run_hook_that_cannot_be_executed_is_named
);

/// Runs version 1, with `second` in the depot.
async fn running(container: Container, second: Package) -> (Machine, Coordinator, Agent) {
    Command::new("redis-server").arg("--version").output().expect("apt-get install redis-server");
    let mut machine = Machine::with(&[Package::new(1), second]).hide("/run/systemd");
    if container == Container::Subreaper {
        machine = machine.hide("/sys/fs/cgroup");
    }
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    let is_in_cgroup = cgroup_of(machine.recorded_pid().unwrap()) != cgroup_of(agent.pid());
    assert_eq!(is_in_cgroup, container == Container::Cgroup, "this test needs root and a writable cgroup2 mount");
    (machine, coordinator, agent)
}

fn redis(run: &str) -> Package {
    Package::new(2).hook("run", run).hook("health-check", PING)
}

fn redis_pid(machine: &Machine) -> u32 {
    let pid = fs::read_to_string(machine.path().join("gates/pid")).unwrap().trim().parse().unwrap();
    assert_eq!(environment_value(pid, "ROLLCALL_INSTANCE"), None, "Redis has kept its mark");
    pid
}

fn is_alive(pid: u32) -> bool {
    read_stat(pid).is_some_and(|stat| !stat.is_zombie)
}

fn cgroup_of(pid: u32) -> PathBuf {
    let text = fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap();
    let path = text.lines().find_map(|line| line.strip_prefix("0::/")).unwrap();
    let folders = ["/sys/fs/cgroup/unified", "/sys/fs/cgroup"].map(|root| PathBuf::from(root).join(path));
    folders.into_iter().find(|folder| folder.exists()).unwrap()
}

/// Updates to `second`, kills the agent, and restores the data folder from before the update.
async fn restored(container: Container, second: Package) -> (Machine, Coordinator, Agent) {
    let (machine, coordinator, agent) = running(container, second).await;
    agent.kill();
    let backup = machine.back_up("backup");
    let agent = machine.start(&coordinator);
    coordinator.run_step(2, Some(1), 20).await;
    agent.kill();
    machine.restore(&backup);
    let agent = machine.start(&coordinator);
    coordinator.until("the third hello", |said| said.hellos.len() == 3).await;
    (machine, coordinator, agent)
}

async fn daemon_is_stopped_cleanly_after_a_restore(container: Container) {
    let (machine, coordinator, agent) =
        restored(container, redis(&format!("{REDIS} --daemonize yes; exec sleep 1000"))).await;
    let daemon = redis_pid(&machine);
    let cgroup = cgroup_of(daemon);
    assert!(cgroup.starts_with(cgroup_of(agent.pid())));
    coordinator.run_step(1, Some(2), 30).await;
    assert!(!is_alive(daemon));
    assert!(machine.path().join("gates/dump.rdb").exists(), "Redis was killed before it could save");
    assert_eq!(cgroup.exists(), container == Container::Subreaper);
}

async fn daemon_does_not_outlive_its_run_hook(container: Container) {
    let run = format!(
        "[ -e $GATES/exit ] && exec sleep 1000; {REDIS} --daemonize yes; until [ -e $GATES/exit ]; do sleep 0.05; done"
    );
    let (machine, coordinator, _agent) = running(container, redis(&run)).await;
    coordinator.run_step(2, Some(1), 20).await;
    let daemon = redis_pid(&machine);
    machine.open("exit");
    let cause = "exited with 0; the processes it left behind were killed";
    coordinator.until("the cause", |said| format!("{:?}", said.reports).contains(cause)).await;
    assert!(!is_alive(daemon));
}

async fn redis_is_adopted_after_a_restore(container: Container) {
    let (machine, coordinator, _agent) = restored(container, redis(&format!("exec {REDIS}"))).await;
    let instance = coordinator.said().hellos[2].services[0].instance.clone().unwrap();
    assert_eq!((instance.pid, instance.release), (redis_pid(&machine), ident(2)));
    coordinator.run_step(1, Some(2), 30).await;
    assert!(!is_alive(instance.pid));
}

/// The release that upgrades the agent relies on this.
async fn run_hook_can_end_the_agent_as_its_parent(container: Container) {
    let (machine, coordinator, mut agent) =
        running(container, Package::new(2).hook("run", "kill $PPID; exec sleep 1000")).await;
    coordinator.order_step(2, Some(1), 20, Go::Prepare);
    eventually("the agent's exit", || agent.is_gone().then_some(())).await;
    let _agent = machine.start(&coordinator);
    coordinator.until_finished(20).await;
    assert_eq!(machine.starts("run", 2), 1);
}

async fn run_hook_that_cannot_be_executed_is_named(container: Container) {
    let broken = Package::new(2).hook("init", "echo '#!/nowhere/sh' >$ROLLCALL_PKG_PATH/hooks/run");
    let (_machine, coordinator, _agent) = running(container, broken).await;
    coordinator.order_step(2, Some(1), 20, Go::Prepare);
    let said = coordinator.until_event("failed", 1).await;
    let Some(Event::Failed(failed)) = said.step_events().last() else { panic!("failed") };
    assert_eq!(failed.reason, "hook_not_executable");
    assert!(failed.detail.contains("hooks/run") && failed.detail.contains("missing"), "{}", failed.detail);
}

/// Version 0.1.0 left its services in the agent's own cgroup.
#[tokio::test]
#[ignore = "needs root and database servers"]
async fn service_without_a_container_gets_one_when_it_is_adopted() {
    let (machine, coordinator, agent) = running(Container::Cgroup, redis(&format!("exec {REDIS}"))).await;
    coordinator.run_step(2, Some(1), 20).await;
    let (pid, own) = (redis_pid(&machine), cgroup_of(agent.pid()));
    agent.kill();
    fs::write(own.join("cgroup.procs"), pid.to_string()).unwrap();
    let _agent = machine.start(&coordinator);
    eventually("the new cgroup", || (cgroup_of(pid).parent() == Some(&own)).then_some(())).await;
    assert_eq!(machine.starts("run", 2), 1);
}

#[tokio::test]
async fn signal_to_the_subreaper_leaks_no_worker() {
    for signal in ["TERM", "HUP"] {
        worker_ends_with_its_service_after(signal).await;
    }
}

async fn worker_ends_with_its_service_after(signal: &str) {
    // Only the subreaper knows this worker: it has its own session, no parent and no mark.
    let run = "(env -u ROLLCALL_INSTANCE setsid sh -c 'echo $$ > $GATES/worker; exec sleep 1000' &); exec sleep 1000";
    let machine = Machine::with(&[Package::new(1).hook("run", run), Package::new(2)]);
    let (machine, coordinator) = (machine.hide("/run/systemd").hide("/sys/fs/cgroup"), Coordinator::start().await);
    let _agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    let read_pid = || fs::read_to_string(machine.path().join("gates/worker")).ok()?.trim().parse().ok();
    let worker = eventually("the worker", read_pid).await;
    let status = fs::read_to_string(format!("/proc/{}/status", machine.recorded_pid().unwrap())).unwrap();
    let reaper = status.lines().find_map(|line| line.strip_prefix("PPid:")).unwrap().trim();
    assert!(fs::read_to_string(format!("/proc/{reaper}/comm")).unwrap().starts_with("reaper-"));
    kill(signal, reaper);
    coordinator.run_step(2, Some(1), 20).await;
    assert!(!is_alive(worker));
    eventually("the subreaper's exit", || (!is_alive(reaper.parse().unwrap())).then_some(())).await;
}
