//! Sets up the demo's peers, agents and group.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use rollcall_harness::secure::Login;
use rollcall_jepsen::agent::AgentConfig;
use rollcall_jepsen::api::Api;
use rollcall_jepsen::binaries::Binaries;
use rollcall_jepsen::cli::Cli;
use rollcall_jepsen::clock::Clock;
use rollcall_jepsen::cluster::Cluster;
use rollcall_jepsen::ports::free_redis_port;
use rollcall_jepsen::redis::deployment::{self, Deployment, GROUP, NODE_COUNT, PACKAGE, PEER_COUNT};
use rollcall_jepsen::redis::load::Load;
use rollcall_jepsen::redis::sampler::Member;
use rollcall_jepsen::run_dir::RunDir;
use rollcall_jepsen::screen::Screen;

use crate::args::Args;
use crate::progress;

/// Everything that the demo runs. Fields drop in order: clients, then processes, then the folder.
pub struct DemoCluster {
    /// The console.
    pub screen: Arc<Screen>,
    /// The run's clock.
    pub clock: Clock,
    /// The operator's CLI.
    pub rollcall: Cli,
    /// A gRPC client of the cluster.
    pub api: Api,
    _dashboard: tokio::process::Child,
    /// The Redis Cluster and its observers.
    pub redis: Deployment,
    /// The address of the peer on each node that hosts one.
    pub hosts: BTreeMap<String, String>,
    /// Peers and agents.
    pub processes: Cluster,
    run: RunDir,
}

impl DemoCluster {
    /// Writes the configuration and starts the peers and agents.
    pub async fn set(args: &Args) -> Result<Self> {
        let clock = Clock::start();
        let screen = Arc::new(Screen::new(clock));
        let binaries = Binaries::find()?;
        let run = RunDir::create("rollcall-demo-")?;
        let mut processes = Cluster::create(&run, binaries.clone(), PEER_COUNT)?;
        let endpoints = processes.endpoints();
        let member = |name| Ok(Member { name, address: (Ipv4Addr::LOCALHOST, free_redis_port()?).into() });
        let members = deployment::node_names().into_iter().map(member).collect::<Result<_>>()?;
        let redis =
            Deployment::create(run.path(), &args.packages, None, members, Ipv4Addr::LOCALHOST.into(), clock).await?;
        let names = deployment::node_names().into_iter();
        let hosts: BTreeMap<_, _> =
            if args.on_peers { names.zip(endpoints.iter().cloned()).collect() } else { BTreeMap::new() };
        for member in &redis.members {
            let hosts_peer = hosts.get(&member.name).cloned();
            let mut config = redis.agent_config(member, &endpoints, "1s", BTreeMap::new());
            // Without a source, the agents fetch from the peers.
            config.service.iter_mut().for_each(|service| service.source.clear());
            processes.add_agent(&run, AgentConfig { hosts_peer, ..config })?;
        }
        let admin = start(&mut processes, &run, &screen).await?;
        for (node, peer) in &hosts {
            screen.say(&format!("{node} hosts the peer at {peer}, so they go down together"));
        }
        let api = Api::with_tls(&endpoints, Some(&admin.connector()?))?;
        let rollcall = Cli::new(admin, screen.clone());
        rollcall.show(&["whoami"]).await?;
        let _dashboard = rollcall.show_page().await?;
        Ok(Self { screen, clock, rollcall, api, _dashboard, redis, hosts, processes, run })
    }

    /// Declares the group, installs release 1 on all nodes, and forms the Redis Cluster.
    pub async fn bring_up_release_one(&mut self, healthy_deadline: Duration) -> Result<()> {
        let file = self.run.path().join("redis.toml");
        std::fs::write(&file, group_file(healthy_deadline))?;
        self.rollcall.show(&["group", "apply", "-f", &file.to_string_lossy()]).await?;
        let connected = self.redis.wait_for_agents(&self.api).await;
        // A process that has exited explains the failure better than the timeout does.
        self.processes.ensure_alive().and(connected)?;
        let rollout = self.promote(&self.redis.releases.first.clone()).await?;
        let ended = progress::follow(self, &rollout).await?;
        progress::ensure_succeeded(&ended)?;

        self.screen.say("six Redis servers run release 1; joining them into one Redis Cluster");
        self.screen.command(&format!("redis-cli {}", self.redis.form_arguments().join(" ")));
        self.redis.form(&self.api).await?;
        self.screen.say("healthy: 3 primaries, 3 replicas, each sampled every 50 ms");
        Ok(())
    }

    /// Uploads and promotes a release, and returns the id of the resulting rollout.
    pub async fn promote(&self, ident: &str) -> Result<String> {
        let folder = self.redis.depot.folder_of(ident);
        self.rollcall.show(&["package", "upload", &folder.to_string_lossy(), "--channel", "stable"]).await?;
        progress::rollout_to(self, ident).await
    }

    /// Starts the writers and waits for traffic.
    pub async fn start_load(&self) -> Result<Load> {
        let load = self.redis.start_load().await?;
        self.screen.say("six clients write; a write counts once a replica has it (WAIT 1), and is read back later");
        Ok(load)
    }

    /// Keeps the run's folder and says where it is.
    pub fn keep(&mut self) {
        self.run.keep();
        self.screen.say(&format!("logs and data are kept in {}", self.run.path().display()));
    }
}

/// Forms a secure cluster and starts its agents.
async fn start(processes: &mut Cluster, run: &RunDir, screen: &Screen) -> Result<Login> {
    screen.heading("Three permanent peers, six nodes with an agent each");
    processes.start_peers().await?;
    screen.say(&format!("{PEER_COUNT} peers listen on {}", processes.endpoints().join(", ")));
    screen.command("rollcall-coordinator init    # on the first peer; prints the invitations");
    screen.command("rollcall-coordinator join    # on the other peers");
    screen.command("rollcall login");
    let admin = processes.init_secure(run).await?;
    screen.command("rollcall-node join           # on each node");
    processes.join_agents(&admin).await?;
    processes.start_agents()?;
    screen.say(&format!(
        "{NODE_COUNT} agents start, each with its own key and data folder; all connections use mutual TLS"
    ));
    Ok(admin)
}

/// The group as an operator would write it for `rollcall group apply`.
fn group_file(healthy_deadline: Duration) -> String {
    let policy = deployment::policy(Duration::from_secs(2), healthy_deadline);
    format!(
        r#"[group]
name = "{GROUP}"
package = "{PACKAGE}"
channel = "stable"

[policy]
order = "{}"
primary_last = {}
max_unavailable = {}
on_warning = "{}"
min_healthy_time = "{}ms"
healthy_deadline = "{}ms"
progress_deadline = "{}ms"
"#,
        policy.order(),
        policy.primary_last(),
        policy.max_unavailable(),
        policy.on_warning(),
        policy.min_healthy_time_ms(),
        policy.healthy_deadline_ms(),
        policy.progress_deadline_ms(),
    )
}
