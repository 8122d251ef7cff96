//! Cleanup of unused releases, removed services and orphans, and handling of unusable ports, disks and paths.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use rollcall_node::host::process::read_stat;
use rollcall_proto::v1::Go;
use rollcall_proto::v1::report::Kind as Reported;

use crate::support::{Coordinator, GROUP, Machine, Package, eventually, ident};

/// A process that is killed on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

async fn until_logged(machine: &Machine, text: &str) {
    eventually(text, || machine.log().contains(text).then_some(())).await;
}

fn lies_here(machine: &Machine, version: u32) -> bool {
    machine.data().join("pkgs").join(ident(version)).exists()
}

#[tokio::test]
async fn releases_that_were_fetched_and_never_ran_are_removed() {
    let machine = Machine::with(&[1, 2, 3, 4].map(Package::new));
    let coordinator = Coordinator::start().await;
    let mut agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    for version in [2, 4] {
        // A running agent would remove release 2 as soon as the orders name another.
        drop(agent);
        coordinator.order(|orders| orders.prefetch = ident(version));
        agent = machine.start(&coordinator);
        let is_fetched = |report: &rollcall_proto::v1::Report| match &report.kind {
            Some(Reported::Prefetch(fetched)) => fetched.release == ident(version) && fetched.failure.is_empty(),
            _ => false,
        };
        coordinator.until("the release to be fetched", |said| said.reports.iter().any(is_fetched)).await;
    }
    assert!(lies_here(&machine, 2) && lies_here(&machine, 4));
    coordinator.run_step(3, Some(1), 20).await;
    eventually("the removal", || (!lies_here(&machine, 2)).then_some(())).await;
    // The previous, current and ordered releases remain.
    assert!([1, 3, 4].into_iter().all(|version| lies_here(&machine, version)));
    drop(agent);
}

/// The agent's command with a config that doesn't list the service any more.
fn without_service(machine: &Machine, endpoint: String) -> Command {
    let command = machine.command(&[endpoint]);
    let config = machine.path().join("node.toml");
    let text = fs::read_to_string(&config).unwrap();
    fs::write(&config, text.split("[[service]]").next().unwrap()).unwrap();
    command
}

fn retire(machine: &Machine, options: &[&str]) -> Output {
    let mut command = without_service(machine, "127.0.0.1:1".to_owned());
    command.args(["retire", GROUP]).args(options).stderr(Stdio::piped()).output().unwrap()
}

fn stdout(output: &Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn refusal(output: &Output) -> String {
    assert_eq!(output.status.code(), Some(1));
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test]
async fn a_service_that_left_the_config_is_named_and_can_be_retired() {
    let trap = "trap 'echo interrupted > $ROLLCALL_DATA_DIR/end; exit' INT";
    let package = Package::new(1)
        .service(trap, "while :; do sleep 0.02; done")
        .hook("uninstall", "")
        .manifest("[service]\nstop_signal = \"INT\"\n");
    let machine = Machine::with(&[package]);
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    let pid = machine.recorded_pid().unwrap();
    agent.terminate().await;

    let agent = Running(without_service(&machine, coordinator.address()).spawn().unwrap());
    until_logged(&machine, "isn't in the config any more, but still runs").await;
    assert!(machine.log().contains(&format!("retire {GROUP}`")));
    coordinator.until("the agent to tell", |said| said.hellos.iter().any(|hello| hello.left_behind == [GROUP])).await;
    let error = refusal(&retire(&machine, &[]));
    assert!(error.contains(&format!("the agent (pid {}) works in", agent.0.id())), "{error}");
    drop(agent);
    assert!(read_stat(pid).is_some());

    let said = stdout(&retire(&machine, &[]));
    assert!(read_stat(pid).is_none_or(|stat| stat.is_zombie), "it still runs");
    assert!(said.contains("stopped") && said.contains(&machine.service().join("data").display().to_string()), "{said}");
    assert_eq!(fs::read_to_string(machine.service().join("data/end")).unwrap(), "interrupted\n");
    assert_eq!(["pre-stop", "post-stop", "uninstall"].map(|hook| machine.starts(hook, 1)), [1, 1, 1]);
    assert!(!lies_here(&machine, 1));
    let left: Vec<_> = fs::read_dir(machine.service()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(left, ["data"]);

    // The service returns as a new one with its old data. The node still knows its highest fence.
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 20).await;
    assert!(!machine.log().contains("by a higher fence than its journals do"));
    assert_eq!(coordinator.said().hellos.last().unwrap().highest_fence, 10);
    assert!(machine.service().join("data/end").exists());
    agent.terminate().await;
    stdout(&retire(&machine, &["--delete-data"]));
    assert!(!machine.service().exists());
    let error = refusal(&retire(&machine, &[]));
    assert!(error.contains(&format!("has nothing of {GROUP}")), "{error}");
}

#[tokio::test]
async fn a_service_that_is_in_the_config_is_not_retired() {
    let machine = Machine::new();
    let mut command = machine.command(&["127.0.0.1:1".to_owned()]);
    let error = refusal(&command.args(["retire", GROUP]).stderr(Stdio::piped()).output().unwrap());
    assert!(error.contains("still in") && error.contains("node.toml"), "{error}");
    assert!(!machine.data().exists());
}

#[tokio::test]
async fn services_run_while_the_http_port_is_taken() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let machine = Machine::with(&[Package::new(1)]).config(&format!("http = \"{address}\"\n"));
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    assert!(machine.log().contains(&format!("can't listen on http = {address}")), "it is named");
    drop(listener);
    until_logged(&machine, "listening").await;
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "GET /services/app/default/health HTTP/1.0\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.0 200"), "{answer}");
}

#[tokio::test]
#[ignore = "needs root"]
async fn full_disk_is_logged_with_advice() {
    let machine = Machine::with(&[Package::new(1)]).small_disk("1m");
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.until("a hello", |said| !said.hellos.is_empty()).await;
    let mut file = File::create(agent.sees(&machine.data()).join("filler")).unwrap();
    while file.write_all(&[0; 512]).is_ok() {}
    coordinator.order_step(1, None, 10, Go::Prepare);
    until_logged(&machine, "the step waits for the disk").await;
    let folder = machine.data().display().to_string();
    for part in [format!("The disk at {folder} (tmpfs) is full"), format!("du -xhd2 {folder}")] {
        assert!(machine.log().contains(&part), "{part}");
    }
}

#[test]
fn tilde_in_data_dir_is_refused() {
    let machine = Machine::new();
    let mut command = machine.command(&["127.0.0.1:1".to_owned()]);
    let config = machine.path().join("node.toml");
    let text = fs::read_to_string(&config).unwrap().replace(&machine.data().display().to_string(), "~/node");
    fs::write(&config, text).unwrap();
    command.env("HOME", "/home/redis").current_dir(machine.path()).stderr(Stdio::piped());
    let error = refusal(&command.output().unwrap());
    assert!(error.contains("node.toml: `data_dir`") && error.contains("write \"/home/redis/node\""), "{error}");
    assert!(!machine.path().join("~").exists());
}

/// The same command in namespaces of its own, after `script`.
fn in_namespaces(command: &Command, options: &[&str], script: &str, log: &Path) -> Command {
    let mut inside = Command::new("unshare");
    if !rustix::process::geteuid().is_root() {
        inside.arg("--map-root-user");
    }
    let script = format!("{script} exec \"$0\" \"$@\"");
    inside.args(options).args(["sh", "-c", &script]).arg(command.get_program()).args(command.get_args());
    inside.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    inside.stderr(File::options().append(true).open(log).unwrap());
    inside
}

/// The unreaped children of a process.
fn zombies_of(parent: u32) -> usize {
    let entries = fs::read_dir("/proc").unwrap().flatten();
    let status = entries.filter_map(|entry| fs::read_to_string(entry.path().join("status")).ok());
    status.filter(|text| text.contains(&format!("PPid:\t{parent}\n")) && text.contains("State:\tZ")).count()
}

#[tokio::test]
#[ignore = "needs root"]
async fn agent_as_process_1_reaps_orphans_and_keeps_hook_exit_codes() {
    let orphan = "(setsid sh -c 'echo > $ROLLCALL_DATA_DIR/orphan' &)\nexec sleep 1000";
    let machine = Machine::with(&[Package::new(1).hook("run", orphan)]);
    let coordinator = Coordinator::start().await;
    let command = machine.command(&[coordinator.address()]);
    let options = ["--pid", "--fork", "--kill-child", "--mount-proc"];
    let mut container =
        Running(in_namespaces(&command, &options, "", &machine.path().join("agent.log")).spawn().unwrap());
    // The step succeeds only if the agent gets each hook's exit code.
    coordinator.run_step(1, None, 10).await;
    let outside = container.0.id();
    let children = fs::read_to_string(format!("/proc/{outside}/task/{outside}/children")).unwrap();
    let first: u32 = children.trim().parse().unwrap();
    eventually("the orphan", || machine.service().join("data/orphan").exists().then_some(())).await;
    eventually("the orphan's end", || (zombies_of(first) == 0).then_some(())).await;
    // Process 1 forwards signals and exits with the agent's code.
    crate::support::kill("TERM", first);
    let status = eventually("the container's end", || container.0.try_wait().unwrap()).await;
    assert!(status.success());
    assert!(machine.log().contains("the agent ends"));
}

/// A script that mounts an XFS image as the data folder, with a new device number each time.
fn xfs_script(machine: &Machine) -> String {
    let image = machine.path().join("disk");
    let last = machine.path().join("last-device");
    format!(
        "set -e; image={image:?}; last={last:?}\n\
         device=$(losetup --find --show $image)\n\
         if [ \"$device\" = \"$(cat $last 2>/dev/null)\" ]; then\n\
         taken=$device; device=$(losetup --find --show $image); losetup --detach $taken\n\
         fi\n\
         echo $device > $last\n\
         until mount -t xfs $device {:?}; do sleep 0.1; done\n\
         losetup --detach $device\n",
        machine.data()
    )
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_renumbered_xfs_disk_is_the_same_node() {
    let machine = Machine::with(&[Package::new(1)]);
    fs::create_dir(machine.data()).unwrap();
    File::create(machine.path().join("disk")).unwrap().set_len(400 << 20).unwrap();
    let made = Command::new("mkfs.xfs").arg("-q").arg(machine.path().join("disk")).status();
    assert!(made.expect("mkfs.xfs is missing: apt-get install xfsprogs").success());
    let coordinator = Coordinator::start().await;
    let start = |endpoint: String| {
        let command = machine.command(&[endpoint]);
        let log = machine.path().join("agent.log");
        Running(in_namespaces(&command, &["--mount"], &xfs_script(&machine), &log).spawn().unwrap())
    };
    let agent = start(coordinator.address());
    coordinator.run_step(1, None, 10).await;
    let device = fs::read_to_string(machine.path().join("last-device")).unwrap();
    drop(agent);
    machine.kill_everything();
    // No peer is reachable, so the service starts only if the agent recognises its folder.
    let _agent = start("127.0.0.1:1".to_owned());
    machine.until_started("run", 1, 2).await;
    assert_ne!(fs::read_to_string(machine.path().join("last-device")).unwrap(), device);
    assert!(!machine.log().contains("the data folder was copied, moved or restored"));
}
