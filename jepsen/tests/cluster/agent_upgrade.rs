//! Agents upgrade and downgrade themselves as an ordinary package while their services keep running.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use rollcall_jepsen::agent::{Agent, AgentConfig, ServiceConfig};

use crate::support::{Peers, done, eventually};

const NODES: [&str; 2] = ["node-1", "node-2"];

/// A depot and nodes. It restarts agents that exit, as an init system would.
struct SelfUpgradingCluster {
    peers: Peers,
    depot: PathBuf,
    agents: Vec<Agent>,
    restarts: usize,
}

impl SelfUpgradingCluster {
    fn set(depot: PathBuf, former: &str) -> Self {
        let peers = Peers::of(3);
        peers.await_leader();
        let endpoints: Vec<_> = peers.machines.iter().map(|machine| machine.grpc.clone()).collect();
        let agents = NODES.map(|name| {
            let folder = peers.path().join(name);
            let program = folder.join("rollcall-node");
            fs::create_dir_all(&folder).unwrap();
            fs::copy(binary_of(&depot, former), &program).unwrap();
            let path = BTreeMap::from([("path".to_owned(), program.to_str().unwrap().into())]);
            let service = |group: &str, config| ServiceConfig {
                group: group.to_owned(),
                source: format!("dir:{}", depot.display()),
                health_check_interval: "1s".to_owned(),
                config,
            };
            let config = AgentConfig {
                name: name.to_owned(),
                endpoints: endpoints.clone(),
                service: vec![service("agent.default", path), service("web.default", BTreeMap::new())],
                ..AgentConfig::default()
            };
            let mut agent = Agent::create(folder, program, config).unwrap();
            agent.start().unwrap();
            agent
        });
        Self { peers, depot, agents: agents.into(), restarts: 0 }
    }

    fn declare(&self, group: &str, package: &str) {
        let file = self.peers.path().join(format!("{group}.toml"));
        let text =
            format!("[group]\nname = \"{group}\"\npackage = \"{package}\"\n[policy]\nmin_healthy_time = \"500ms\"\n");
        fs::write(&file, text).unwrap();
        done(&self.peers.rollcall(&["group", "apply", "-f", file.to_str().unwrap()]));
    }

    /// Rolls `group` to `ident` and waits for success.
    fn roll(&mut self, group: &str, ident: &str) {
        done(&self.peers.rollcall(&["rollout", "start", group, "--to", ident]));
        let (peers, agents, restarts) = (&self.peers, &mut self.agents, &mut self.restarts);
        eventually("the rollout ends", || {
            *restarts +=
                agents.iter_mut().filter_map(|agent| agent.start_again_if_ended().unwrap().then_some(())).count();
            let status = peers.ask(&["rollout", "status", group]);
            let is_over = status["status"] == "succeeded";
            assert!(is_over || status["status"] == "running", "{status}");
            is_over.then_some(())
        });
    }

    /// The pid of the web service on each node.
    fn web(&self) -> Vec<u64> {
        let pid = |name: &&str| fs::read_to_string(self.peers.path().join(name).join("data/svc/web.default/data/pid"));
        let written = |name| eventually("the service has written its pid", || pid(name).ok()?.trim().parse().ok());
        NODES.iter().map(written).collect()
    }

    /// Which program each agent runs.
    fn running(&self) -> Vec<Vec<u8>> {
        let exe = |agent: &Agent| fs::read(format!("/proc/{}/exe", agent.id().unwrap())).unwrap();
        self.agents.iter().map(exe).collect()
    }
}

fn binary_of(depot: &Path, ident: &str) -> PathBuf {
    depot.join(ident).join("bin/rollcall-node")
}

/// A release of the agent, made as the README says.
fn package(binary: &Path, depot: &Path, version: &str) -> String {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/agent-package");
    let output = Command::new(script).arg(binary).arg(depot).arg(version).output().unwrap();
    done(&output).trim().to_owned()
}

/// An idle service that records its pid.
fn web_release(depot: &Path) -> String {
    let ident = "acme/web/1/20260101000000";
    let hooks = depot.join(ident).join("hooks");
    fs::create_dir_all(&hooks).unwrap();
    fs::write(depot.join(ident).join("rollcall.toml"), format!("ident = \"{ident}\"\n")).unwrap();
    let run = hooks.join("run");
    fs::write(&run, "#!/bin/sh\necho $$ > \"$ROLLCALL_DATA_DIR/pid\"\nexec sleep infinity\n").unwrap();
    done(&Command::new("chmod").arg("+x").arg(&run).output().unwrap());
    fs::write(hooks.join("health-check"), "#!/bin/sh\n").unwrap();
    done(&Command::new("chmod").arg("+x").arg(hooks.join("health-check")).output().unwrap());
    ident.to_owned()
}

#[test]
fn agents_upgrade_themselves_without_restarting_services() {
    let folder = tempfile::tempdir().unwrap();
    // Appending bytes to a program gives a second release with the same behaviour.
    let built = rollcall_jepsen::binaries::Binaries::find().unwrap().node;
    let other = folder.path().join("rollcall-node");
    let mut bytes = fs::read(&built).unwrap();
    bytes.push(0);
    fs::copy(&built, &other).unwrap();
    fs::write(&other, &bytes).unwrap();
    let depot = folder.path().join("depot");
    let (former, next) = (package(&built, &depot, "0.1.0"), package(&other, &depot, "0.2.0"));
    let web = web_release(&depot);

    let mut cluster = SelfUpgradingCluster::set(depot, &former);
    cluster.declare("web.default", "acme/web");
    cluster.declare("agent.default", "rollcall/agent");
    cluster.roll("web.default", &web);
    let services = cluster.web();
    cluster.roll("agent.default", &former);
    assert_eq!(cluster.restarts, 0, "they run that release already");
    for (ident, restarts) in [(&next, 2), (&former, 4)] {
        cluster.roll("agent.default", ident);
        let wanted = fs::read(binary_of(&cluster.depot, ident)).unwrap();
        assert!(cluster.running().iter().all(|running| *running == wanted), "an agent runs another release");
        assert_eq!(cluster.restarts, restarts);
    }
    assert_eq!(cluster.web(), services, "a service was restarted");
}
