//! Runs real peers on loopback, the CLI against them, and background writers.

pub mod own_process;
pub mod secured;
pub mod writer;

use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rollcall_jepsen::agent::{Agent, AgentConfig};
use rollcall_jepsen::binaries::Binaries;
use rollcall_jepsen::ports::free_port;
use rollcall_jepsen::process::Process;
use rollcall_jepsen::run_dir::RunDir;
use serde_json::Value;

/// BOUND: any wait, even on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(60);
const SHORTEST_PAUSE: Duration = Duration::from_millis(20);
/// BOUND: a state that lasts for a second, such as a short soak, is still seen.
const LONGEST_PAUSE: Duration = Duration::from_millis(250);

/// One machine that hosts a peer: its disk, and its process while it runs.
pub struct PeerMachine {
    pub dir: PathBuf,
    pub grpc: String,
    pub http: String,
    log: PathBuf,
    process: Option<Process>,
}

impl PeerMachine {
    pub fn start(&mut self, programs: &Binaries) {
        self.start_with(programs, &[]);
    }

    /// Starts the peer without waiting for it to listen.
    pub fn launch(&mut self, programs: &Binaries) {
        self.process = Some(self.spawn(programs, &[]));
    }

    fn spawn(&self, programs: &Binaries, more: &[&str]) -> Process {
        assert!(self.process.is_none(), "it runs already");
        let dir = self.dir.to_str().unwrap();
        let mut arguments = vec!["--data-dir", dir, "--grpc", &self.grpc, "--http", &self.http];
        arguments.extend(more);
        Process::start(&programs.coordinator, &arguments, &self.log).unwrap()
    }

    /// Starts its peer and waits until it listens.
    pub fn start_with(&mut self, programs: &Binaries, more: &[&str]) {
        let mut process = self.spawn(programs, more);
        eventually("it listens", || {
            assert_eq!(process.ended(), None, "{}", self.log_text());
            std::net::TcpStream::connect(&self.grpc).ok()
        });
        self.process = Some(process);
    }

    /// Kills the peer with SIGKILL.
    pub fn kill(&mut self) {
        self.process.take().expect("it runs").kill().unwrap();
    }

    /// Stops the peer, expects a clean exit, and returns how long that took.
    pub fn stop(&mut self) -> Duration {
        let began = Instant::now();
        assert_eq!(self.terminate(), "exit status: 0", "{}", self.log_text());
        began.elapsed()
    }

    /// Sends SIGTERM and returns the exit status.
    pub fn terminate(&mut self) -> String {
        self.signal(Signal::SIGTERM);
        self.await_end()
    }

    pub fn signal(&self, signal: Signal) {
        let process = self.process.as_ref().expect("it runs");
        kill(Pid::from_raw(process.id().try_into().unwrap()), signal).unwrap();
    }

    /// Waits until the peer exits by itself, and returns the exit status.
    pub fn await_end(&mut self) -> String {
        let mut process = self.process.take().expect("it runs");
        eventually("it ends by itself", || process.ended())
    }

    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Deletes the peer's data.
    pub fn lose_disk(&self) {
        assert!(self.process.is_none(), "it runs");
        std::fs::remove_dir_all(&self.dir).unwrap();
    }

    /// Gives the peer a new address.
    pub fn move_away(&mut self) {
        self.grpc = format!("127.0.0.1:{}", free_port().unwrap());
    }

    /// The times of day of the log lines that contain `words`.
    pub fn logged(&self, words: &str) -> Vec<Duration> {
        let text = self.log_text();
        let lines = text.lines().filter(|line| line.contains("rollcall_coordinator") && line.contains(words));
        // Lines begin with a timestamp like 2026-11-30T21:29:31.486612Z.
        let at = |line: &str| {
            let clock = line.get(11..26)?;
            let mut parts = clock.split(':').map(|part| part.parse::<f64>().ok());
            let (hours, minutes, seconds) = (parts.next()??, parts.next()??, parts.next()??);
            Some(Duration::from_secs_f64(hours * 3_600.0 + minutes * 60.0 + seconds))
        };
        lines.filter_map(at).collect()
    }

    pub fn log_text(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }
}

/// The peers of one test.
pub struct Peers {
    pub machines: Vec<PeerMachine>,
    pub programs: Binaries,
    run: RunDir,
}

impl Peers {
    /// Starts peers that belong to no cluster yet.
    pub fn blank(count: usize) -> Self {
        let run = RunDir::create("rollcall-peers-").unwrap();
        let mut peers = Self { machines: Vec::new(), programs: Binaries::find().unwrap(), run };
        for _ in 0..count {
            let machine = peers.new_machine();
            peers.machines.push(machine);
        }
        for machine in &mut peers.machines {
            machine.start(&peers.programs);
        }
        peers
    }

    /// Machines with these addresses, switched off. Their disks are `machine-1/data` and so on.
    pub fn placed(programs: Binaries, addresses: &[&str]) -> Self {
        let mut peers = Self { machines: Vec::new(), programs, run: RunDir::create("rollcall-peers-").unwrap() };
        for address in addresses {
            let machine = PeerMachine { grpc: (*address).to_owned(), ..peers.new_machine() };
            peers.machines.push(machine);
        }
        peers
    }

    /// Starts a cluster of `count` peers.
    pub fn of(count: usize) -> Self {
        let peers = Self::blank(count);
        peers.init();
        peers
    }

    /// Creates a cluster from the blank peers.
    pub fn init(&self) {
        let others: Vec<_> = self.machines[1..].iter().map(|machine| machine.grpc.clone()).collect();
        let mut arguments = vec!["--timeout", "60s", "cluster", "init"];
        arguments.extend(others.iter().map(String::as_str));
        done(&self.rollcall(&arguments));
    }

    /// One more machine, switched off.
    pub fn new_machine(&self) -> PeerMachine {
        let name = format!("machine-{}", self.machines.len() + 1);
        PeerMachine {
            dir: self.run.path().join(&name).join("data"),
            grpc: format!("127.0.0.1:{}", free_port().unwrap()),
            http: format!("127.0.0.1:{}", free_port().unwrap()),
            log: self.run.folder(&name).unwrap().join("log"),
            process: None,
        }
    }

    pub fn path(&self) -> &Path {
        self.run.path()
    }

    pub fn endpoints(&self) -> String {
        self.machines.iter().map(|machine| machine.grpc.as_str()).collect::<Vec<_>>().join(",")
    }

    /// Runs the CLI with all peers as endpoints.
    pub fn rollcall(&self, arguments: &[&str]) -> Output {
        rollcall(&self.programs, &self.endpoints(), arguments)
    }

    /// Runs the CLI and parses its JSON output.
    pub fn ask(&self, arguments: &[&str]) -> Value {
        ask(&self.programs, &self.endpoints(), arguments)
    }

    /// Starts an agent without services.
    pub fn start_agent(&self, name: &str) -> Agent {
        let endpoints = self.machines.iter().map(|machine| machine.grpc.clone()).collect();
        let config = AgentConfig { name: name.to_owned(), endpoints, ..AgentConfig::default() };
        let mut agent = Agent::create(self.run.folder(name).unwrap(), self.programs.node.clone(), config).unwrap();
        agent.start().unwrap();
        agent
    }

    pub fn start(&mut self, index: usize) {
        self.machines[index].start(&self.programs);
    }

    /// Waits for a leader that reaches all running peers, and returns its index.
    pub fn await_leader(&self) -> usize {
        let expected = self.machines.iter().filter(|machine| machine.is_running()).count();
        eventually("a leader hears of everybody", || {
            let status = self.status();
            let peers = status["peers"].as_array()?;
            let reached = peers.iter().filter(|peer| peer["reachable"] == true).count();
            let leader = peers.iter().find(|peer| peer["leader"] == true)?["address"].as_str()?.to_owned();
            (status["condition"] == "serving" && reached >= expected)
                .then(|| self.machines.iter().position(|machine| machine.grpc == leader))
                .flatten()
        })
    }

    /// The cluster status.
    pub fn status(&self) -> Value {
        status(&self.programs, &self.endpoints())
    }

    /// Peers that vote, by id.
    pub fn voters(&self) -> Vec<u64> {
        let status = self.status();
        let peers = status["peers"].as_array().unwrap();
        let voters = peers.iter().filter(|peer| peer["voter"] == true);
        voters.map(|peer| peer["peer_id"].as_str().unwrap().parse().unwrap()).collect()
    }

    /// The id of the peer at an address.
    pub fn peer_at(&self, address: &str) -> String {
        let status = self.status();
        let peers = status["peers"].as_array().unwrap().clone();
        let found =
            peers.iter().find(|peer| peer["address"] == address).unwrap_or_else(|| panic!("{address}: {status}"));
        found["peer_id"].as_str().unwrap().to_owned()
    }

    pub fn channels(&self) -> Vec<String> {
        let list = self.ask(&["channel", "list"]);
        let names =
            list["items"].as_array().unwrap().iter().map(|channel| channel["name"].as_str().unwrap().to_owned());
        names.collect()
    }
}

impl Drop for Peers {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.run.keep();
            eprintln!("all logs and data: {}", self.run.path().display());
        }
    }
}

pub fn rollcall(programs: &Binaries, endpoints: &str, arguments: &[&str]) -> Output {
    let mut command = Command::new(programs.cli().unwrap());
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("ROLLCALL_")) {
        command.env_remove(name);
    }
    command.args(["--endpoints", endpoints]).args(arguments).output().unwrap()
}

pub fn ask(programs: &Binaries, endpoints: &str, arguments: &[&str]) -> Value {
    let mut all = vec!["-o", "json"];
    all.extend(arguments);
    let output = rollcall(programs, endpoints, &all);
    done(&output);
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Waits until a leader serves, and returns the cluster status.
pub fn status(programs: &Binaries, endpoints: &str) -> Value {
    eventually("a leader serves", || {
        let output = rollcall(programs, endpoints, &["-o", "json", "cluster", "status"]);
        let status: Value = serde_json::from_slice(&output.stdout).ok()?;
        (status["condition"] == "serving").then_some(status)
    })
}

/// Asserts exit code 0 and returns stdout.
pub fn done(output: &Output) -> String {
    assert_eq!(output.status.code(), Some(0), "{}", stderr(output));
    String::from_utf8(output.stdout.clone()).unwrap()
}

/// Asserts this exit code and returns stderr.
pub fn fails(output: &Output, code: i32) -> String {
    assert_eq!(output.status.code(), Some(code), "{} {}", String::from_utf8_lossy(&output.stdout), stderr(output));
    stderr(output)
}

pub fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Fetches a path from the HTTP port.
pub fn get(machine: &PeerMachine, path: &str) -> String {
    let mut connection = std::net::TcpStream::connect(&machine.http).unwrap();
    write!(connection, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
    let mut response = String::new();
    connection.read_to_string(&mut response).unwrap();
    response
}

/// The value of a metric.
pub fn metric(machine: &PeerMachine, name: &str) -> u64 {
    let page = get(machine, "/metrics");
    let value = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap_or_else(|| panic!("no {name} in {page}")).parse().unwrap()
}

/// Polls until `look` returns a value. Most looks start the CLI, so the pause grows with the length of the wait.
pub fn eventually<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let began_at = Instant::now();
    loop {
        if let Some(seen) = look() {
            return seen;
        }
        let waited = began_at.elapsed();
        assert!(waited < PATIENCE, "not within {PATIENCE:?}: {what}");
        std::thread::sleep((waited / 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE));
    }
}
