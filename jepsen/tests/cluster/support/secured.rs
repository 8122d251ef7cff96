//! A secure cluster of real programs, set up with the commands that an operator runs.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use rollcall_harness::secure::find_invitation;
use rollcall_jepsen::agent::{Agent, AgentConfig};
use rollcall_tls::{Authority, Chain, InvitationKind, PrivateKey};
use serde_json::Value;

use super::{Peers, done, eventually};

/// Runs a command with `input` on its standard input.
pub fn run_with_input(command: &mut Command, input: &str) -> Output {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // A command that fails early closes its input.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    child.wait_with_output().unwrap()
}

pub fn invitation_in(printed: &str, kind: InvitationKind) -> String {
    find_invitation(printed, kind).unwrap().reveal()
}

pub fn join_node(agent: &Agent, invitation: &str) -> Output {
    run_with_input(agent.command().as_std_mut().arg("join"), invitation)
}

impl Peers {
    /// Starts a secure cluster of `count` peers.
    pub fn secure(count: usize) -> Self {
        let peers = Self::blank(count);
        peers.init_secure();
        peers
    }

    /// Runs `init`, `join` on all other peers at once, and `login`. Returns what `init` printed.
    pub fn init_secure(&self) -> String {
        let printed = done(&self.coordinator(0, &["init", "--admin", "ann"], ""));
        let invitation = &invitation_in(&printed, InvitationKind::Peer);
        std::thread::scope(|scope| {
            for index in 1..self.machines.len() {
                scope.spawn(move || done(&self.join(index, invitation)));
            }
        });
        done(&self.as_admin(&["login", &invitation_in(&printed, InvitationKind::User)]));
        printed
    }

    /// Runs `rollcall-coordinator` on a peer's data folder.
    pub fn coordinator(&self, index: usize, arguments: &[&str], input: &str) -> Output {
        let mut command = Command::new(&self.programs.coordinator);
        run_with_input(command.arg("--data-dir").arg(&self.machines[index].dir).args(arguments), input)
    }

    pub fn join(&self, index: usize, invitation: &str) -> Output {
        self.coordinator(index, &["join"], invitation)
    }

    /// Starts one more blank peer and returns its index.
    pub fn add_blank(&mut self) -> usize {
        self.machines.push(self.new_machine());
        self.start(self.machines.len() - 1);
        self.machines.len() - 1
    }

    /// Runs the CLI with the first admin's login.
    pub fn as_admin(&self, arguments: &[&str]) -> Output {
        self.admin_command().args(arguments).output().unwrap()
    }

    /// The CLI with the first admin's logins.
    pub fn admin_command(&self) -> Command {
        let mut command = Command::new(self.programs.cli().unwrap());
        command.env_clear().env("XDG_CONFIG_HOME", self.path().join("admin")).env("ROLLCALL_TIMEOUT", "60s");
        command
    }

    /// Runs the CLI through a peer's local socket, once the cluster serves there. Returns its output.
    pub fn local(&self, index: usize, arguments: &[&str]) -> String {
        let socket = format!("--local={}", self.machines[index].dir.display());
        eventually("the peer serves", || self.as_admin(&[&socket, "group", "list"]).status.success().then_some(()));
        done(&self.as_admin(&[&[socket.as_str()], arguments].concat()))
    }

    pub fn local_json(&self, index: usize, arguments: &[&str]) -> Value {
        serde_json::from_str(&self.local(index, &[&["-o", "json"], arguments].concat())).unwrap()
    }

    /// The checks for which `doctor` has a finding.
    pub fn findings(&self, index: usize) -> Vec<String> {
        self.diagnosis(index).iter().map(|found| found["check"].as_str().unwrap().to_owned()).collect()
    }

    /// The findings of `doctor`, through a peer's local socket.
    pub fn diagnosis(&self, index: usize) -> Vec<Value> {
        let socket = format!("--local={}", self.machines[index].dir.display());
        let report: Value = eventually("doctor answers", || {
            serde_json::from_slice(&self.as_admin(&[&socket, "-o", "json", "doctor"]).stdout).ok()
        });
        report["findings"].as_array().unwrap().clone()
    }

    pub fn invite(&self, index: usize, kind: InvitationKind, arguments: &[&str]) -> String {
        invitation_in(&self.local(index, &[&["invite", kind.name()], arguments].concat()), kind)
    }

    /// Enrols and starts an agent without services, and waits for its session.
    pub fn start_joined_agent(&self, name: &str) -> Agent {
        let endpoints = vec![self.machines[0].grpc.clone()];
        let config = AgentConfig { name: name.to_owned(), endpoints, ..AgentConfig::default() };
        let mut agent = Agent::create(self.run.folder(name).unwrap(), self.programs.node.clone(), config).unwrap();
        done(&join_node(&agent, &self.invite(0, InvitationKind::Node, &[])));
        agent.start().unwrap();
        self.await_session(0, name, 0);
        agent
    }

    /// Waits until a node has a session with an epoch above `after`, and returns that epoch.
    pub fn await_session(&self, index: usize, name: &str, after: u64) -> u64 {
        eventually("the node has a new session", || {
            let nodes = self.local_json(index, &["node", "list"]);
            let node =
                nodes["items"].as_array()?.iter().find(|node| node["name"] == name && node["presence"] == "present")?;
            node["session_epoch"].as_u64().filter(|epoch| *epoch > after)
        })
    }

    /// The CA key files on a peer's disk.
    pub fn ca_key_files(&self, index: usize) -> Vec<PathBuf> {
        let files = std::fs::read_dir(self.machines[index].dir.join("tls")).unwrap().map(Result::unwrap);
        files.filter(|file| file.file_name().to_string_lossy().starts_with("ca-")).map(|file| file.path()).collect()
    }

    /// Waits until a peer's disk has the current CA key and no other, and returns that CA.
    pub fn await_authority(&self, index: usize) -> Authority {
        eventually("the peer has only the current CA key", || {
            let certificates = Chain::from_pem(&self.local(index, &["cluster", "ca"])).unwrap();
            let [file] = &self.ca_key_files(index)[..] else { return None };
            Authority::new(PrivateKey::from_pem(&std::fs::read_to_string(file).ok()?).unwrap(), certificates).ok()
        })
    }

    /// The folder of one of the admin's contexts.
    pub fn context_folder(&self, name: &str) -> PathBuf {
        self.path().join("admin/rollcall/contexts").join(name)
    }

    /// Logs `user` in as the context `name`, and returns the id of the key. The first admin's context stays current.
    pub fn log_in(&self, name: &str, user: &[&str]) -> String {
        done(&self.as_admin(&["--context", name, "login", &self.invite(0, InvitationKind::User, user)]));
        let caller: Value = serde_json::from_str(&done(&self.as_admin(&["-o", "json", "whoami"]))).unwrap();
        done(&self.as_admin(&["context", "use", "default"]));
        caller["key_id"].as_str().unwrap().to_owned()
    }

    pub fn id_of(&self, index: usize) -> String {
        self.local_json(index, &["cluster", "status"])["answering_peer_id"].as_str().unwrap().to_owned()
    }

    pub fn voter_count(&self, index: usize) -> usize {
        let status = self.local_json(index, &["cluster", "status"]);
        status["peers"].as_array().unwrap().iter().filter(|peer| peer["voter"] == true).count()
    }
}

/// Asserts that a command failed with all of `words` in its message.
#[track_caller]
pub fn assert_refused(output: &Output, words: &[&str]) {
    assert!(!words.is_empty() && !words.contains(&""), "any error would match {words:?}");
    let message = super::stderr(output);
    assert!(!output.status.success(), "it succeeded: {message}");
    assert!(words.iter().all(|word| message.contains(word)), "{words:?} aren't all in: {message}");
    assert_eq!(rollcall_tls::secret_input::redact(&message), message, "the message holds a secret");
}
