//! Creates the hosts of a run and starts them.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::agent::AgentConfig;
use crate::api::Api;
use crate::binaries::Binaries;
use crate::check::coverage::SNAPSHOT_EVERY;
use crate::clock::Clock;
use crate::depot::Depot;
use crate::hosts::Hosts;
use crate::hosts::door::Door;
use crate::hosts::host::{Host, link_program};
use crate::hosts::reboots::Reboots;
use crate::hosts::secure::Admin;
use crate::hosts::sight::Lookout;
use crate::hosts::switches::Switches;
use crate::hosts::turnover::{REPLACED_COUNT, Turnover};
use crate::peer::PeerConfig;
use crate::power::disk::Durability;
use crate::power::machine::{End, Machine, Plan};
use crate::power::network;
use crate::redis::deployment::Deployment;
use crate::sample;
use crate::witness::Witness;
use crate::workload::{budgets, redis};

/// The first node's number in the network; the peers' begin at 1.
const FIRST_NODE: u8 = 11;

/// BOUND: the wait for a peer to listen.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(60);

/// The file in a machine's folder from which libfaketime reads the clock offset.
pub const OFFSET: &str = "clock-offset";

/// The folder in the run's folder that the hooks of all nodes share.
const SITE: &str = "site";

/// The settings for a run's hosts.
#[derive(Debug, Clone)]
pub struct Layout {
    /// The run's folder.
    pub folder: PathBuf,
    /// The number of peers.
    pub peer_count: usize,
    /// Whether the cluster starts with one peer, and has spare machines to grow and to replace each peer.
    pub replaces_peers: bool,
    /// The number of nodes.
    pub node_count: usize,
    /// Whether the nodes have zones and replica sets instead of a second service.
    pub has_zones: bool,
    /// Whether the nodes run Redis instead of the sample service.
    pub has_redis: bool,
    /// Whether a directory entry is durable only after its folder is synced.
    pub strict: bool,
    /// Whether the cluster uses mutual TLS and roles.
    pub secure: bool,
    /// The path of libfaketime. Without it, clock faults are unavailable.
    pub faketime: Option<PathBuf>,
    /// A fault that is planted in each peer.
    pub planted: Option<String>,
}

/// What the nodes run.
pub enum Service {
    /// The sample service, whose releases go into this depot.
    Sample(Depot),
    /// A Redis Cluster that is not formed yet.
    Redis(Box<Deployment>),
}

impl Layout {
    /// Starts all hosts and initialises the cluster.
    pub async fn switch_on(&self, clock: Clock) -> Result<(Hosts, Service)> {
        let (sender, ends) = unbounded_channel();
        let builder = HostBuilder::new(self, sender)?;
        let (mut peers, spares) = builder.peers_and_spares()?;
        let endpoints: Vec<String> = peers.iter().map(|peer| peer.grpc().to_owned()).collect();
        let machines = (1..=self.node_count).map(|number| builder.node_machine(number)).collect::<Result<Vec<_>>>()?;
        let (service, witness) = self.create_service(&machines, clock).await?;
        let nodes = machines.into_iter().map(|machine| builder.node(machine, &endpoints, &service, &witness));
        let mut nodes = nodes.collect::<Result<Vec<Host>>>()?;
        let site = self.folder.join(SITE);
        std::fs::create_dir(&site)?;
        for peer in &mut peers {
            peer.machine.switch_on().await?;
        }
        for peer in &peers {
            await_listening(peer).await?;
        }
        let admin = if self.secure {
            Some(Admin::form_cluster(&peers, builder.binaries.cli()?, &self.folder).await?)
        } else {
            Api::new(&endpoints)?.init_cluster(&endpoints[1..]).await?;
            None
        };
        for node in &mut nodes {
            node.machine.switch_on().await?;
            if let Some(admin) = &admin {
                admin.join_node(node).await?;
            }
        }
        let tls = admin.as_ref().map(Admin::credentials);
        let doors = peers.iter().chain(&spares).map(|peer| Door::to(peer.name(), peer.grpc(), tls.as_ref()));
        let doors = doors.collect::<Result<Vec<Door>>>()?;
        let lookout = Lookout::start(&doors, &self.folder.join("sights.jsonl"), clock)?;
        let hosts = Hosts {
            turnover: if self.replaces_peers { Turnover::starting_with(peers[0].name()) } else { Turnover::default() },
            peers,
            spares,
            retired: Vec::new(),
            nodes,
            doors,
            admin,
            site,
            reboots: Reboots::default(),
            switches: Switches::default(),
            lookout,
            witness,
            redis: None,
            ends,
            next_release: builder.next_release,
            to_rebuild: Vec::new(),
            cut_links: Vec::new(),
        };
        hosts.use_doors_of_peers();
        hosts.await_recovery().await?;
        Ok((hosts, service))
    }

    async fn create_service(&self, nodes: &[Machine], clock: Clock) -> Result<(Service, Arc<Witness>)> {
        if self.has_redis {
            let deployment = redis::deploy(&self.folder, nodes, clock).await?;
            let witness = deployment.witness.clone();
            return Ok((Service::Redis(Box::new(deployment)), witness));
        }
        let witness = Witness::start_at(network::HARNESS.into(), &self.folder.join("witness.jsonl"), clock).await?;
        Ok((Service::Sample(Depot::create(self.folder.join("depot"))?), Arc::new(witness)))
    }
}

/// Builds hosts.
struct HostBuilder<'a> {
    layout: &'a Layout,
    binaries: Binaries,
    next_release: Binaries,
    launcher: PathBuf,
    ends: UnboundedSender<End>,
}

impl<'a> HostBuilder<'a> {
    fn new(layout: &'a Layout, ends: UnboundedSender<End>) -> Result<Self> {
        let launcher = std::env::current_exe().context("can't find this program's executable")?;
        if layout.planted.is_some() && !cfg!(debug_assertions) {
            bail!("release builds have no planted faults: use a debug build or the profile `checked`");
        }
        let binaries = Binaries::find()?;
        let next_release = binaries.next_release(&layout.folder)?;
        Ok(Self { layout, binaries, next_release, launcher, ends })
    }

    fn machine(&self, name: String, number: u8) -> Result<Machine> {
        let durability = if self.layout.strict { Durability::Strict } else { Durability::Journaled };
        let folder = self.layout.folder.join(&name);
        let plan = Plan { name, number, durability, launcher: self.launcher.clone() };
        Machine::create(folder, plan, self.ends.clone())
    }

    fn peers_and_spares(&self) -> Result<(Vec<Host>, Vec<Host>)> {
        let Layout { peer_count, replaces_peers, .. } = *self.layout;
        let machine_count = if replaces_peers { peer_count + REPLACED_COUNT } else { peer_count };
        let mut peers = (1..=machine_count).map(|number| self.peer(number)).collect::<Result<Vec<Host>>>()?;
        let spares = peers.split_off(if replaces_peers { 1 } else { peer_count });
        Ok((peers, spares))
    }

    fn peer(&self, number: usize) -> Result<Host> {
        let mut machine = self.machine(format!("peer-{number}"), u8::try_from(number)?)?;
        let (grpc, http) = (format!("{}:7400", machine.address()), format!("{}:7480", machine.address()));
        machine.lay_folder("peer")?;
        let (data, config) = (machine.disk().join("peer"), machine.folder().join("coordinator.toml"));
        PeerConfig { data_dir: &data, grpc: &grpc, http: &http }.write(&config)?;
        let mut environment = self
            .layout
            .faketime
            .as_deref()
            .map_or(Ok(Vec::new()), |library| faketime_environment(&machine, library))?;
        environment.extend(self.layout.planted.iter().map(|fault| format!("ROLLCALL_PLANT={fault}")));
        environment.push(format!("ROLLCALL_SNAPSHOT_EVERY={SNAPSHOT_EVERY}"));
        machine.set_command(self.keeper_command(&machine, &self.binaries.coordinator, &config, environment)?);
        Ok(Host::new(machine, self.binaries.coordinator.clone(), data, Some(grpc)))
    }

    fn node_machine(&self, number: usize) -> Result<Machine> {
        self.machine(format!("node-{number}"), FIRST_NODE + u8::try_from(number)? - 1)
    }

    fn node(&self, mut machine: Machine, endpoints: &[String], service: &Service, witness: &Witness) -> Result<Host> {
        machine.lay_folder("agent")?;
        let config = match service {
            Service::Sample(depot) => self.sample_config(&machine, endpoints, depot, witness)?,
            Service::Redis(deployment) => redis::agent_config(deployment, &machine, endpoints)?,
        };
        let mut reboot_command = sample::maintain_command(machine.folder(), witness);
        reboot_command.push("ask-for-reboot".to_owned());
        let data = machine.disk().join("agent");
        // An agent of a secure cluster has its first addresses from its invitation.
        let endpoints = if self.layout.secure { Vec::new() } else { endpoints.to_vec() };
        let config = AgentConfig { endpoints, data_dir: data.clone(), reboot_command, ..config };
        let path = machine.folder().join("agent.toml");
        config.write(&path)?;
        machine.set_command(self.keeper_command(&machine, &self.binaries.node, &path, Vec::new())?);
        Ok(Host::new(machine, self.binaries.node.clone(), data, None))
    }

    fn sample_config(
        &self,
        machine: &Machine,
        endpoints: &[String],
        depot: &Depot,
        witness: &Witness,
    ) -> Result<AgentConfig> {
        // The service does not sync its state files, so a power cut removes them.
        machine.lay_folder("state")?;
        let state = machine.disk().join("state");
        let mut config = sample::agent_config(machine.name(), endpoints, depot, witness, &state);
        let site = self.layout.folder.join(SITE);
        if self.layout.has_zones {
            sample::place(&mut config, &site, budgets::labels_of(machine.name()));
        } else {
            sample::add_db_service(&mut config, &site);
        }
        Ok(config)
    }

    /// Builds the command that runs the program under the keeper. It uses a symbolic link, so upgrades can swap the
    /// program.
    fn keeper_command(
        &self,
        machine: &Machine,
        program: &Path,
        config: &Path,
        environment: Vec<String>,
    ) -> Result<Vec<String>> {
        let text = |path: &Path| path.display().to_string();
        let mut command =
            vec![text(&self.launcher), "keep".into(), "--folder".into(), text(machine.folder()), "--".into()];
        if !environment.is_empty() {
            command.push("env".into());
            command.extend(environment);
        }
        command.extend([text(&link_program(machine.folder(), program)?), "--config".into(), text(config)]);
        Ok(command)
    }
}

/// Returns the environment that puts a program's wall clock under libfaketime.
fn faketime_environment(machine: &Machine, library: &Path) -> Result<Vec<String>> {
    let offset = machine.folder().join(OFFSET);
    std::fs::write(&offset, "+0\n")?;
    Ok(vec![
        format!("LD_PRELOAD={}", library.display()),
        format!("FAKETIME_TIMESTAMP_FILE={}", offset.display()),
        // Timers use the monotonic clock and would hang if it jumped.
        "FAKETIME_DONT_FAKE_MONOTONIC=1".into(),
        "FAKETIME_CACHE_DURATION=1".into(),
        "NO_FAKE_STAT=1".into(),
    ])
}

/// Waits until a peer accepts connections.
pub async fn await_listening(peer: &Host) -> Result<()> {
    let deadline = tokio::time::Instant::now() + LISTEN_TIMEOUT;
    while tokio::net::TcpStream::connect(peer.grpc()).await.is_err() {
        if tokio::time::Instant::now() > deadline {
            bail!("{} doesn't listen after {LISTEN_TIMEOUT:?}; its log: {}", peer.name(), peer.machine.log().display());
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}
