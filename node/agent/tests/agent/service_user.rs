//! Services and hooks that run as their own user, under an agent started with `nohup`.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command};

use rollcall_proto::v1::Health;

use crate::support::{Agent, Coordinator, GROUP, Machine, Package, Said, eventually, ident};

const UID: u32 = 4711;

/// The user's supplementary group.
const KEY_GROUP: u32 = 4712;

/// Signals 32 and 33. The C library ignores them in some processes that it spawns.
const LIBC_SIGNALS: u64 = 3 << 31;

/// A process that is killed on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A machine with the user `svc` and a key that only its supplementary group can read.
fn machine(package: Package) -> Machine {
    assert!(rustix::process::geteuid().is_root(), "this test switches users: run it as root");
    let machine = Machine::with(&[package.manifest("[service]\nuser = \"svc\"\n")]);
    fs::set_permissions(machine.path(), Permissions::from_mode(0o755)).unwrap();
    fs::set_permissions(machine.path().join("witness"), Permissions::from_mode(0o666)).unwrap();
    let add = |name: &str, lines: &str| {
        let text = fs::read_to_string(Path::new("/etc").join(name)).unwrap();
        fs::write(machine.path().join(name), format!("{text}{lines}")).unwrap();
    };
    add("passwd", &format!("svc:x:{UID}:{UID}::/srv/svc:/bin/dash\n"));
    add("group", &format!("svc:x:{UID}:\nkeys:x:{KEY_GROUP}:svc\n"));
    let key = machine.path().join("gates/key");
    fs::write(&key, "secret\n").unwrap();
    fs::set_permissions(&key, Permissions::from_mode(0o640)).unwrap();
    chown(&key, Some(0), Some(KEY_GROUP)).unwrap();
    machine
}

/// Starts the agent in a namespace that has the user `svc`, with one signal ignored and one blocked.
fn start(machine: &Machine, coordinator: &Coordinator) -> Running {
    let agent = machine.command(&[coordinator.address()]);
    let script = format!(
        "mount --bind {0}/passwd /etc/passwd && mount --bind {0}/group /etc/group && \
         exec env --ignore-signal=HUP --block-signal=USR1 \"$0\" \"$@\"",
        machine.path().display()
    );
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", &script]).arg(agent.get_program()).args(agent.get_args());
    command.envs(agent.get_envs().filter_map(|(name, value)| Some((name, value?))));
    command.stderr(File::options().append(true).open(machine.path().join("agent.log")).unwrap());
    Running(command.spawn().unwrap())
}

/// A script that prints its user, groups, environment and signal masks.
const FACTS: &str = "echo \"user $(id -un) groups $(id -G) home $HOME $USER $LOGNAME $SHELL\"; cat $GATES/key; \
                     grep -E 'Sig(Ign|Blk)' /proc/self/status; [ -r $ROLLCALL_CONFIG ] && echo configured";

fn check_facts(said: &str) {
    for fact in ["user svc groups 4711 4712 home /srv/svc svc svc /bin/dash\n", "secret\n", "configured\n"] {
        assert!(said.contains(fact), "{fact:?} isn't in:\n{said}");
    }
    for name in ["SigIgn:", "SigBlk:"] {
        let mask = said.lines().find_map(|line| line.strip_prefix(name)).unwrap();
        let signals = u64::from_str_radix(mask.trim(), 16).unwrap() & !LIBC_SIGNALS;
        assert_eq!(signals, 0, "{name} {signals:x}");
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn service_and_hooks_get_the_groups_and_environment_of_their_user() {
    let run = format!("{FACTS}; echo to stderr > /dev/stderr; echo to stdout > /dev/stdout; exec sleep 1000");
    let machine = machine(Package::new(1).hook("run", &run).hook("init", FACTS));
    let coordinator = Coordinator::start().await;
    let _agent = start(&machine, &coordinator);
    coordinator.run_step(1, None, 10).await;
    let log = |name: &str| fs::read_to_string(machine.service().join("logs").join(name)).unwrap_or_default();
    let said =
        eventually("the service's words", || Some(log("run.log")).filter(|said| said.contains("to stdout"))).await;
    check_facts(&said);
    assert!(said.ends_with("to stderr\nto stdout\n"), "{said}");
    check_facts(&log("init.log"));
    // Only the service's user can read the config.
    let config = fs::metadata(machine.service().join("config.toml")).unwrap();
    assert_eq!((config.mode() & 0o777, config.uid()), (0o600, UID));
}

#[tokio::test]
#[ignore = "needs root"]
async fn hook_output_to_dev_stderr_is_captured() {
    let machine =
        machine(Package::new(1).hook("health-check", "echo starting > /dev/stdout; echo lag > /dev/stderr; exit 2"));
    let coordinator = Coordinator::start().await;
    let _agent = start(&machine, &coordinator);
    coordinator.order_step_up_to(1, None, 10, rollcall_proto::v1::Go::Replace);
    let is_told = |said: &Said| {
        said.status().is_some_and(|status| status.health() == Health::Critical && status.health_detail == "lag")
    };
    coordinator.until("the check's words", is_told).await;
}

#[tokio::test]
#[ignore = "needs root"]
async fn release_may_be_reachable_only_through_a_supplementary_group() {
    let machine = machine(Package::new(1));
    chown(machine.path(), Some(0), Some(KEY_GROUP)).unwrap();
    fs::set_permissions(machine.path(), Permissions::from_mode(0o750)).unwrap();
    let coordinator = Coordinator::start().await;
    let _agent = start(&machine, &coordinator);
    assert!(coordinator.run_step(1, None, 10).await.is_healthy(1));
}

/// A service that uses everything that the agent prepares for it.
fn machine_for_nobody() -> Machine {
    let uses = "set -e; cat $ROLLCALL_CONFIG; ls . $ROLLCALL_PKG_PATH; : >> $ROLLCALL_STATUS_FILE; \
                touch $ROLLCALL_DATA_DIR/file";
    let package = Package::new(2).service(uses, "exec sleep 1000").hook("health-check", uses);
    let machine = Machine::with(&[Package::new(1), package.manifest("[service]\nuser = \"nobody\"\n")]);
    fs::set_permissions(machine.path(), Permissions::from_mode(0o755)).unwrap();
    fs::set_permissions(machine.path().join("witness"), Permissions::from_mode(0o666)).unwrap();
    machine
}

#[tokio::test]
#[ignore = "needs root"]
async fn service_runs_as_its_user_under_a_strict_umask() {
    for (mask, data_dir) in [("077", "data"), ("027", "data"), ("077", "new/parent/data")] {
        let (machine, coordinator) = (machine_for_nobody().umask(mask), Coordinator::start().await);
        let data_dir = machine.path().join(data_dir);
        let _agent = Agent::spawn(machine.command(&[coordinator.address()]).env("ROLLCALL_DATA_DIR", &data_dir));
        coordinator.run_step(1, None, 10).await;
        assert!(coordinator.run_step(2, Some(1), 20).await.is_healthy(2));
        let journal = data_dir.join("svc").join(GROUP).join("journal");
        assert_eq!(journal.metadata().unwrap().mode() & 0o007, 0, "the umask still protects the agent's files");
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn service_folders_that_an_older_agent_left_closed_are_opened() {
    let (machine, coordinator) = (machine_for_nobody(), Coordinator::start().await);
    fs::create_dir_all(machine.service()).unwrap();
    for folder in machine.service().ancestors().take(2) {
        fs::set_permissions(folder, Permissions::from_mode(0o700)).unwrap();
    }
    let _agent = machine.start(&coordinator);
    assert!(coordinator.run_step(2, None, 10).await.is_healthy(2));
}

fn can_read(uid: u32, machine: &Machine, version: u32) -> bool {
    let manifest = machine.data().join("pkgs").join(ident(version)).join("rollcall.toml");
    Command::new("cat").arg(manifest).uid(uid).gid(uid).output().unwrap().status.success()
}

/// A user without any right.
const OTHER_UID: u32 = 4713;

#[tokio::test]
#[ignore = "needs root"]
async fn stored_release_is_closed_once_the_orders_say_that_its_group_is_new() {
    let machine = machine(Package::new(1));
    let coordinator = Coordinator::start().await;
    let agent = start(&machine, &coordinator);
    coordinator.run_step(1, None, 10).await;
    assert!(can_read(OTHER_UID, &machine, 1), "an existing group keeps its files readable");
    coordinator.order(|orders| orders.closes_releases = true);
    eventually("the release is closed", || (!can_read(OTHER_UID, &machine, 1)).then_some(())).await;
    assert!(can_read(UID, &machine, 1));

    // Without orders, the agent does not know the group's rule.
    coordinator.stop().await;
    drop(agent);
    machine.kill_everything();
    let _agent = start(&machine, &coordinator);
    machine.until_started("run", 1, 2).await;
    assert!(!can_read(OTHER_UID, &machine, 1));
}

#[tokio::test]
#[ignore = "needs root"]
async fn user_that_install_creates_runs_a_closed_release() {
    let machine =
        machine(Package::new(1).hook("install", &format!("echo svc:x:{UID}:{UID}::/:/bin/sh >> $GATES/../passwd")));
    fs::copy("/etc/passwd", machine.path().join("passwd")).unwrap();
    let coordinator = Coordinator::start().await;
    coordinator.order(|orders| orders.closes_releases = true);
    let _agent = start(&machine, &coordinator);
    assert!(coordinator.run_step(1, None, 10).await.is_healthy(1));
    assert!(can_read(UID, &machine, 1) && !can_read(OTHER_UID, &machine, 1));
}
