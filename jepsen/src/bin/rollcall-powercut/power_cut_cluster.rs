//! Nine machines on one network: three peers and six Redis nodes. Their disks lose unsynced data in a power cut.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rollcall_jepsen::agent::AgentConfig;
use rollcall_jepsen::api::Api;
use rollcall_jepsen::binaries::Binaries;
use rollcall_jepsen::clock::Clock;
use rollcall_jepsen::history::Record;
use rollcall_jepsen::peer::PeerConfig;
use rollcall_jepsen::power::disk::Durability;
use rollcall_jepsen::power::machine::{End, Machine, Plan};
use rollcall_jepsen::power::network;
use rollcall_jepsen::redis::deployment::{self, Deployment, GROUP, NODE_COUNT, PACKAGE, PEER_COUNT};
use rollcall_jepsen::redis::sampler::Member;
use rollcall_jepsen::run_dir::RunDir;
use rollcall_jepsen::screen::Screen;
use rollcall_proto::v1;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::args::Args;

/// The first node's number in the network; the peers' begin at 1.
const FIRST_NODE: u8 = 11;

/// BOUND: a peer's start-up.
const LISTENS_WITHIN: Duration = Duration::from_secs(60);

/// Everything that the test runs. Fields drop in order: clients, then machines, then the folder.
pub struct PowerCutCluster {
    /// The console.
    pub screen: Screen,
    /// The run's clock.
    pub clock: Clock,
    /// A gRPC client of the cluster.
    pub api: Api,
    /// The Redis Cluster and its observers.
    pub redis: Deployment,
    /// Peers, in the order of their names.
    pub peers: Vec<Machine>,
    /// Nodes, in the order of their names.
    pub nodes: Vec<Machine>,
    /// Machines that stopped.
    pub ends: UnboundedReceiver<End>,
    run: RunDir,
}

impl PowerCutCluster {
    /// Creates the machines, powered off.
    pub async fn lay_out(args: &Args, rebooting: &BTreeSet<String>) -> Result<Self> {
        let clock = Clock::start();
        let run = RunDir::create("rollcall-powercut-")?;
        let (sender, ends) = unbounded_channel();
        let maker = Maker::new(args, &run, sender)?;
        let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let (templates, overlay) = (repository.join("scripts/demo.d"), repository.join("jepsen/packages/powercut"));
        let peers = (1..=PEER_COUNT).map(|number| maker.peer(number)).collect::<Result<Vec<Machine>>>()?;
        let endpoints: Vec<String> = peers.iter().map(grpc_of).collect();
        let mut nodes = Vec::new();
        let mut members = Vec::new();
        for (name, index) in deployment::node_names().into_iter().zip(0..) {
            let node = maker.machine(name.clone(), FIRST_NODE + index)?;
            // Distinct ports make the members easier to tell apart in logs.
            members.push(Member { name, address: (node.address(), 7_001 + u16::from(index)).into() });
            nodes.push(node);
        }
        let redis =
            Deployment::create(run.path(), &templates, Some(&overlay), members, network::HARNESS.into(), clock).await?;
        for (node, member) in nodes.iter_mut().zip(&redis.members) {
            let values = maker.hook_config(rebooting.contains(&member.name));
            maker.install_agent(node, redis.agent_config(member, &endpoints, "500ms", values))?;
        }
        Ok(Self { screen: Screen::new(clock), clock, api: Api::new(&endpoints)?, redis, peers, nodes, ends, run })
    }

    /// Switches all machines on and declares the group.
    pub async fn start(&mut self) -> Result<()> {
        self.screen.heading("Three peers and six nodes, each with its own namespaces, boot id and disk");
        for peer in &mut self.peers {
            peer.switch_on().await?;
        }
        for peer in &self.peers {
            wait_until_listening(peer).await?;
        }
        let others: Vec<String> = self.peers.iter().skip(1).map(grpc_of).collect();
        self.api.init_cluster(&others).await?;
        self.api.apply_group(group()).await?;
        for node in &mut self.nodes {
            node.switch_on().await?;
        }
        self.redis.wait_for_agents(&self.api).await?;
        self.screen.say(&format!("{PEER_COUNT} peers and {NODE_COUNT} agents are connected"));
        Ok(())
    }

    /// Whether Rollcall reports every member as healthy.
    pub async fn members_are_healthy(&self) -> Result<bool> {
        Ok(self.api.group(GROUP).await?.members.iter().all(deployment::is_healthy))
    }

    /// Reads the hook journal from each node's disk.
    pub fn journals(&self) -> Result<BTreeMap<String, Vec<Record>>> {
        let mut journals = BTreeMap::new();
        for node in &self.nodes {
            let path = node.disk().join("agent/svc").join(GROUP).join("data/hooks.journal");
            let text = std::fs::read_to_string(&path).with_context(|| format!("no journal at {}", path.display()))?;
            let records = text.lines().map(|line| {
                Record::parse(Duration::ZERO, line)
                    .with_context(|| format!("{}: {line:?} is not a record", path.display()))
            });
            journals.insert(node.name().to_owned(), records.collect::<Result<_>>()?);
        }
        Ok(journals)
    }

    /// Keeps the run's folder, with a copy of each disk, and says where it is.
    pub fn keep(&mut self) {
        self.run.keep();
        for machine in self.peers.iter().chain(&self.nodes).filter(|machine| machine.is_running()) {
            if let Err(error) = machine.keep_copy_of_disk() {
                self.screen.say(&format!("{error:#}"));
            }
        }
        self.screen.say(&format!("logs are kept in {}", self.run.path().display()));
    }
}

/// Makes machines.
struct Maker<'a> {
    run: &'a RunDir,
    binaries: Binaries,
    launcher: PathBuf,
    durability: Durability,
    ends: UnboundedSender<End>,
}

impl<'a> Maker<'a> {
    fn new(args: &Args, run: &'a RunDir, ends: UnboundedSender<End>) -> Result<Self> {
        let durability = if args.strict { Durability::Strict } else { Durability::Journaled };
        let launcher = std::env::current_exe().context("can't find the path of this program")?;
        Ok(Self { run, binaries: Binaries::find()?, launcher, durability, ends })
    }

    fn machine(&self, name: String, number: u8) -> Result<Machine> {
        let folder = self.run.path().join(&name);
        let plan = Plan { name, number, durability: self.durability, launcher: self.launcher.clone() };
        Machine::create(folder, plan, self.ends.clone())
    }

    fn peer(&self, number: usize) -> Result<Machine> {
        let mut machine = self.machine(format!("peer-{number}"), u8::try_from(number)?)?;
        let config = machine.folder().join("coordinator.toml");
        let (grpc, http) = (grpc_of(&machine), format!("{}:7480", machine.address()));
        machine.lay_folder("peer")?;
        PeerConfig { data_dir: &machine.disk().join("peer"), grpc: &grpc, http: &http }.write(&config)?;
        machine.set_command(command(&self.binaries.coordinator, &config));
        Ok(machine)
    }

    fn install_agent(&self, machine: &mut Machine, mut config: AgentConfig) -> Result<()> {
        machine.lay_folder("agent")?;
        config.reboot_command = self.reboot_command();
        config.data_dir = machine.disk().join("agent");
        let path = machine.folder().join("agent.toml");
        config.write(&path)?;
        machine.set_command(command(&self.binaries.node, &path));
        Ok(())
    }

    fn hook_config(&self, reboots_itself: bool) -> BTreeMap<String, toml::Value> {
        BTreeMap::from([
            // The machines' network is private to this run.
            ("options".to_owned(), "protected-mode no\nappendfsync always".into()),
            ("reboots_itself".to_owned(), reboots_itself.into()),
            ("reboot_command".to_owned(), self.reboot_command().join(" ").into()),
        ])
    }

    fn reboot_command(&self) -> Vec<String> {
        vec![self.launcher.display().to_string(), "reboot".to_owned()]
    }
}

fn command(program: &Path, config: &Path) -> Vec<String> {
    vec![program.display().to_string(), "--config".to_owned(), config.display().to_string()]
}

fn grpc_of(peer: &Machine) -> String {
    format!("{}:7400", peer.address())
}

fn group() -> v1::GroupSpec {
    let policy = v1::Policy {
        // Each power cut during an install counts as a reboot.
        max_reboots: Some(20),
        ..deployment::policy(Duration::from_secs(1), Duration::from_secs(120))
    };
    v1::GroupSpec {
        name: GROUP.to_owned(),
        package: Some(PACKAGE.to_owned()),
        policy: Some(policy),
        ..Default::default()
    }
}

/// Waits until a peer takes connections.
pub async fn wait_until_listening(peer: &Machine) -> Result<()> {
    let deadline = tokio::time::Instant::now() + LISTENS_WITHIN;
    while tokio::net::TcpStream::connect(grpc_of(peer)).await.is_err() {
        if tokio::time::Instant::now() > deadline {
            bail!("{} doesn't listen after {LISTENS_WITHIN:?}; its log: {}", peer.name(), peer.log().display());
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}
