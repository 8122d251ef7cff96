//! The Redis Cluster that the demo, Jepsen, the power-cut test and the benchmark update: its releases, configuration,
//! start-up and load.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use rollcall_proto::v1;
use tokio::time::Instant;

use crate::agent::{AgentConfig, ServiceConfig};
use crate::api::Api;
use crate::availability::SharedAvailability;
use crate::clock::Clock;
use crate::depot::Depot;
use crate::redis::form;
use crate::redis::ledger::Ledger;
use crate::redis::link::Link;
use crate::redis::load::Load;
use crate::redis::releases::Releases;
use crate::redis::sampler::{Member, Samplers};
use crate::redis::scale::Scale;
use crate::redis::topology::Topology;
use crate::witness::Witness;

/// The name of the group.
pub const GROUP: &str = "redis.default";

/// The group's package.
pub const PACKAGE: &str = "acme/redis";

/// The number of peers.
pub const PEER_COUNT: usize = 3;

/// The number of nodes: three primaries with one replica each.
pub const NODE_COUNT: usize = Scale::DEMO.member_count();

/// The group's `max_unavailable`.
pub const BUDGET: usize = 1;

/// BOUND: acknowledged writes needed before the first fault. A run with fewer proves nothing.
const TRAFFIC_FLOOR: usize = 200;

/// BOUND: each wait during the set-up.
const READY_WITHIN: Duration = Duration::from_secs(60);

/// The Redis members and everything that observes them. The caller runs the peers and agents.
pub struct Deployment {
    /// The Redis servers.
    pub members: Vec<Member>,
    /// What the samplers saw.
    pub seen: SharedAvailability,
    /// The same, with only the outages that began when a server stopped answering. They last until it is healthy.
    pub down: SharedAvailability,
    /// Which member serves which slots.
    pub topology: Topology,
    /// All writes.
    pub ledger: Ledger,
    /// The recorder that hooks report to.
    pub witness: Arc<Witness>,
    /// The releases in the depot.
    pub releases: Releases,
    /// The folders of the releases.
    pub depot: Depot,
    scale: Scale,
    clock: Clock,
    samplers: Option<Samplers>,
}

impl Deployment {
    /// Fills a depot in `folder` and starts the witness. Files in `overlay` replace those in `templates`.
    pub async fn create(
        folder: &Path,
        templates: &Path,
        overlay: Option<&Path>,
        members: Vec<Member>,
        witness_host: IpAddr,
        clock: Clock,
    ) -> Result<Self> {
        let depot = Depot::create(folder.join("depot"))?;
        Ok(Self {
            releases: Releases::lay_out(&depot, templates, overlay)?,
            witness: Arc::new(Witness::start_at(witness_host, &folder.join("witness.jsonl"), clock).await?),
            topology: Topology::new(members.iter().map(|member| member.address).collect()),
            seen: SharedAvailability::default(),
            down: SharedAvailability::default(),
            ledger: Ledger::default(),
            samplers: None,
            scale: Scale::DEMO,
            members,
            depot,
            clock,
        })
    }

    /// Replaces the demo's size, before the cluster is formed.
    #[must_use]
    pub fn at_scale(self, scale: Scale) -> Self {
        Self { scale, ..self }
    }

    /// The configuration of a member's agent. `config` holds additional values for the hooks.
    pub fn agent_config(
        &self,
        member: &Member,
        endpoints: &[String],
        health_check_interval: &str,
        mut config: BTreeMap<String, toml::Value>,
    ) -> AgentConfig {
        config.insert("host".to_owned(), member.address.ip().to_string().into());
        config.insert("port".to_owned(), i64::from(member.address.port()).into());
        config.insert("witness".to_owned(), self.witness.address().into());
        let (source, health_check_interval) = (self.depot.source(), health_check_interval.to_owned());
        let service = vec![ServiceConfig { group: GROUP.to_owned(), source, health_check_interval, config }];
        AgentConfig { name: member.name.clone(), endpoints: endpoints.to_vec(), service, ..AgentConfig::default() }
    }

    /// Waits until all agents are present, so that the first rollout includes every node.
    pub async fn wait_for_agents(&self, api: &Api) -> Result<()> {
        wait_for("all agents to connect", async || {
            let members = api.group(GROUP).await?.members;
            Ok(members.iter().filter(|member| member.presence == "present").count() == self.members.len())
        })
        .await
    }

    /// The arguments of the `redis-cli` command that forms the cluster.
    pub fn form_arguments(&self) -> Vec<String> {
        let addresses: Vec<SocketAddr> = self.members.iter().map(|member| member.address).collect();
        form::arguments(&addresses, self.scale.members_per_shard - 1)
    }

    /// Forms the cluster and starts the samplers. Returns once Rollcall knows the roles, which `primary_last` needs.
    pub async fn form(&mut self, api: &Api) -> Result<()> {
        form::form(&self.form_arguments()).await?;
        self.samplers =
            Some(Samplers::start(&self.members, &self.seen, &self.down, self.scale.sample_every, self.clock));
        form::wait_until_healthy(&self.seen, self.members.len()).await?;
        // Redis does not sync the result of `CLUSTER REPLICATE`. After a power cut, a replica would come back as a primary
        // without slots.
        for member in &self.members {
            Link::connect(member.address).await?.ask::<String>(&["CLUSTER", "SAVECONFIG"]).await?;
        }
        self.wait_for_roles(api).await
    }

    /// Waits until Rollcall knows all members as healthy, and with the roles that the samplers see.
    pub async fn wait_for_roles(&self, api: &Api) -> Result<()> {
        let role = |name: &String| self.seen.ask(|seen| seen.latest.get(name).and_then(|look| look.primary));
        wait_for("the health checks to report the Redis roles", async || {
            let members = api.group(GROUP).await?.members;
            Ok(members.iter().all(|member| is_healthy(member) && role(&member.node_name) == Some(member.primary)))
        })
        .await
    }

    /// Starts the writers and waits until enough writes are acknowledged.
    pub async fn start_load(&self) -> Result<Load> {
        let load = Load::start_at(self.scale, &self.topology, &self.ledger, self.clock).await?;
        wait_for("enough acknowledged writes", async || Ok(self.ledger.acknowledged_count() >= TRAFFIC_FLOOR)).await?;
        Ok(load)
    }
}

/// The names of all nodes.
pub fn node_names() -> Vec<String> {
    Scale::DEMO.node_names()
}

/// The group's policy.
pub fn policy(min_healthy_time: Duration, healthy_deadline: Duration) -> v1::Policy {
    v1::Policy {
        order: Some("name".to_owned()),
        primary_last: Some(true),
        max_unavailable: Some(BUDGET.to_string()),
        // A primary warns while its replica is down.
        on_warning: Some("pass".to_owned()),
        min_healthy_time_ms: min_healthy_time.as_millis().try_into().ok(),
        healthy_deadline_ms: healthy_deadline.as_millis().try_into().ok(),
        progress_deadline_ms: Some(300_000),
        ..Default::default()
    }
}

/// Whether Rollcall counts a member as healthy under [`policy`].
pub fn is_healthy(member: &v1::Member) -> bool {
    matches!(member.health(), v1::Health::Healthy | v1::Health::Warning)
}

/// Asks until the answer is yes, and fails after a minute.
pub async fn wait_for(what: &str, is_ready: impl AsyncFn() -> Result<bool>) -> Result<()> {
    let deadline = Instant::now() + READY_WITHIN;
    while !is_ready().await? {
        ensure!(Instant::now() < deadline, "timed out after {READY_WITHIN:?} waiting for {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}
