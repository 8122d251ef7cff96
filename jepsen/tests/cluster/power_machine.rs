//! Runs real processes on a simulated machine that can lose power. Needs root, `/dev/fuse`, iproute2 and util-linux.

use std::fs;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rollcall_jepsen::power::apart::live_apart;
use rollcall_jepsen::power::disk::Durability;
use rollcall_jepsen::power::machine::{End, Machine, Plan};
use rollcall_jepsen::power::network;
use rollcall_jepsen::procfs;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use crate::support::own_process::passes_in_own_process;

const LAUNCHER: &str = env!("CARGO_BIN_EXE_rollcall-powercut");

/// Serialises tests that share a process. Holds whether the bridge exists.
static ALONE: Mutex<bool> = Mutex::new(false);

/// One simulated machine that runs a shell script.
struct ScriptedMachine {
    machine: Machine,
    ends: UnboundedReceiver<End>,
    _folder: tempfile::TempDir,
    _alone: MutexGuard<'static, bool>,
}

impl ScriptedMachine {
    /// A machine that runs `script`, with its disk as working folder.
    fn new(number: u8, script: &str) -> Self {
        live_apart().unwrap();
        let mut alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
        if !*alone {
            network::set_up().unwrap();
            *alone = true;
        }
        let folder = tempfile::tempdir().unwrap();
        let plan = Plan {
            name: "machine-1".into(),
            number,
            durability: Durability::Journaled,
            launcher: PathBuf::from(LAUNCHER),
        };
        let (sender, ends) = unbounded_channel();
        let mut machine = Machine::create(folder.path().join("machine-1"), plan, sender).unwrap();
        let script = format!("cd {}\n{script}", machine.disk().display());
        machine.set_command(vec!["bash".into(), "-c".into(), script]);
        Self { machine, ends, _folder: folder, _alone: alone }
    }

    /// Waits until the log contains `word` this many times, and returns the log.
    async fn log_with(&self, word: &str, times: usize) -> String {
        let deadline = tokio::time::Instant::now() + Duration::from_secs(20);
        loop {
            let log = fs::read_to_string(self.machine.log()).unwrap();
            if log.matches(word).count() >= times {
                return log;
            }
            assert!(tokio::time::Instant::now() < deadline, "{log}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_power_cut_ends_every_process_and_loses_what_was_not_synced() {
    if passes_in_own_process(a_power_cut_ends_every_process_and_loses_what_was_not_synced) {
        return;
    }
    let mut scripted = ScriptedMachine::new(
        1,
        "echo have $(ls); read -r boot </proc/sys/kernel/random/boot_id; echo boot $boot on $(cat /proc/sys/kernel/hostname)
         (setsid sleep 1000 &)
         echo x >synced.$boot; sync synced.$boot; echo x >unsynced
         echo ready; while :; do echo y >>unsynced; sleep 0.01; done",
    );
    scripted.machine.switch_on().await.unwrap();
    let first = scripted.log_with("ready", 1).await;
    assert!(first.contains("on machine-1"), "{first}");
    let loss = scripted.machine.cut_power().await.unwrap();
    assert!(loss.bytes > 0 && loss.names == 1, "{loss:?}");
    assert_eq!(scripted.ends.recv().await.unwrap(), End { number: 1, boot: 1, rebooted: false });
    let left = procfs::all_processes().into_iter().filter(|pid| *pid != nix::unistd::getpid()).count();
    assert_eq!(left, 0, "sleep has left its parent and its session, and not its machine");

    scripted.machine.switch_on().await.unwrap();
    let both = scripted.log_with("ready", 2).await;
    let have: Vec<&str> = both.lines().filter_map(|line| line.strip_prefix("have")).collect();
    let boots: Vec<&str> = both.lines().filter(|line| line.starts_with("boot")).collect();
    let boot = boots[0].split_whitespace().nth(1).unwrap();
    assert_eq!(have, [String::new(), format!(" synced.{boot}")]);
    assert_ne!(boots[0], boots[1]);
    scripted.machine.cut_power().await.unwrap();
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_machine_reboots_itself() {
    if passes_in_own_process(a_machine_reboots_itself) {
        return;
    }
    let mut scripted = ScriptedMachine::new(2, &format!("echo x >a; sync a; echo y >b; {LAUNCHER} reboot; sleep 1000"));
    scripted.machine.switch_on().await.unwrap();
    assert_eq!(scripted.ends.recv().await.unwrap(), End { number: 2, boot: 1, rebooted: true });
    assert_eq!(scripted.machine.clean_up().await.unwrap().names, 1);
    assert!(!scripted.machine.is_running());
}

#[tokio::test]
#[ignore = "needs root"]
async fn power_cut_sends_nothing_on_open_connections() {
    if passes_in_own_process(power_cut_sends_nothing_on_open_connections) {
        return;
    }
    use tokio::io::AsyncReadExt;
    let port = 7_000;
    let mut scripted =
        ScriptedMachine::new(3, &format!("exec 3<>/dev/tcp/{}/{port}; echo hello >&3; sleep 1000", network::HARNESS));
    let listener = tokio::net::TcpListener::bind((network::HARNESS, port)).await.unwrap();
    scripted.machine.switch_on().await.unwrap();
    let (mut stream, from) = listener.accept().await.unwrap();
    assert_eq!(from.ip(), scripted.machine.address());
    let mut hello = [0; 6];
    stream.read_exact(&mut hello).await.unwrap();
    scripted.machine.cut_power().await.unwrap();
    let heard = tokio::time::timeout(Duration::from_millis(500), stream.read(&mut hello)).await;
    assert!(heard.is_err(), "neither an end nor an error: {heard:?}");
}
