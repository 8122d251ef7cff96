//! A cluster of three Rollcall peer processes with default settings.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rollcall_harness::agent::AgentConfig;
use rollcall_harness::api::{Api, channel};
use rollcall_harness::binaries::Binaries;
use rollcall_harness::cluster::Cluster;
use rollcall_harness::run_dir::RunDir;
use rollcall_harness::secure::Login;
use rollcall_proto::v1;
use rollcall_proto::v1::event_service_client::EventServiceClient;
use rollcall_proto::v1::node_service_client::NodeServiceClient;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;
use rollcall_proto::v1::schedule_service_client::ScheduleServiceClient;
use rollcall_tls::{Connector, InvitationKind};

use crate::client::{Client, RollcallClient, promotion};
use crate::connection::Connection;
use crate::drive::Acknowledged;
use crate::fleet::Fleet;
use crate::system::{MEMBERS, System, put_first};

/// BOUND: the wait for the cluster to become ready.
const READY_WITHIN: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// BOUND: events per response.
const PAGE: u32 = 1_000;

/// The response size limit. All events of one revision arrive in one response.
const EVENTS_BYTES: usize = 64 << 20;

/// Whether a cluster uses TLS and checks its callers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Open,
    Secure,
}

/// A running cluster. Dropping it stops its processes and removes their folder.
pub struct Rollcall {
    pub cluster: Cluster,
    pub api: Api,
    /// The number of real agent processes.
    agent_count: usize,
    addresses: Vec<String>,
    /// Both are `None` in an open cluster.
    admin: Option<Login>,
    tls: Option<Connector>,
    pub run: RunDir,
}

impl Rollcall {
    /// Starts three peers of a new, secure cluster, and waits until they have a leader.
    pub async fn start() -> Result<Self> {
        Self::start_with(Binaries::find()?, Mode::Secure).await
    }

    /// Like [`Self::start`], with the given binaries and mode.
    pub async fn start_with(binaries: Binaries, mode: Mode) -> Result<Self> {
        let run = RunDir::create("rollcall-bench-")?;
        let mut cluster = Cluster::create(&run, binaries, MEMBERS)?;
        cluster.start_peers().await?;
        let addresses = cluster.endpoints();
        let admin = match mode {
            Mode::Open => Api::new(&addresses)?.init_cluster(&addresses[1..]).await.map(|()| None)?,
            Mode::Secure => Some(cluster.init_secure(&run).await?),
        };
        let tls = admin.as_ref().map(Login::connector).transpose()?;
        let api = Api::with_tls(&addresses, tls.as_ref())?;
        let mut rollcall = Self { cluster, api, agent_count: 0, addresses, admin, tls, run };
        rollcall.await_ready().await?;
        Ok(rollcall)
    }

    /// Starts agent processes and waits for their sessions.
    pub async fn add_agents(&mut self, agents: impl IntoIterator<Item = AgentConfig>) -> Result<()> {
        for config in agents {
            let config = AgentConfig { endpoints: self.addresses.clone(), ..config };
            self.cluster.add_agent(&self.run, config)?;
            self.agent_count += 1;
        }
        if let Some(admin) = &self.admin {
            self.cluster.join_agents(admin).await?;
        }
        self.cluster.start_agents()?;
        self.await_ready().await?;
        Ok(())
    }

    /// The first admin of a secure cluster.
    pub fn admin(&self) -> Result<&Login> {
        self.admin.as_ref().context("an open cluster has no admin")
    }

    /// Enrols `count` simulated nodes of a group and waits for their sessions.
    pub async fn start_fleet(&self, count: usize, group: &str) -> Result<Fleet> {
        let admin = self.admin.as_ref().context("simulated nodes need a secure cluster")?;
        Fleet::start(count, group, admin.invite(InvitationKind::Node, &["--uses", &count.to_string()]).await?).await
    }

    /// Moves a group to a release, and returns the rollout once it has succeeded.
    pub async fn roll(&self, group: &str, release: &str, within: Duration) -> Result<v1::Rollout> {
        let rollout = self.api.start_rollout(group, release, &release.replace('/', ".")).await?;
        let mut watch = self.api.watch(&rollout.rollout_id);
        let at_rest = async {
            while let Some(seen) = watch.next().await {
                let rests = |seen: &v1::Rollout| seen.ended_at.is_some() || seen.status() == v1::RolloutStatus::Paused;
                if let Some(seen) = seen.rollout.filter(rests) {
                    return Ok(seen);
                }
            }
            bail!("the watch has ended before the rollout")
        };
        let outcome = match tokio::time::timeout(within, at_rest).await.ok().transpose()? {
            Some(seen) if seen.status() == v1::RolloutStatus::Succeeded => return Ok(seen),
            Some(seen) => format!("is {}", seen.status().as_str_name()),
            None => format!("has not ended after {within:?}"),
        };
        bail!("the rollout to {release} {outcome}\n{}", self.api.explain(group).await?)
    }

    /// What `rollout plan` shows.
    pub async fn plan(&self, group: &str, release: &str) -> Result<v1::PlanRolloutResponse> {
        let request =
            v1::PlanRolloutRequest { group: group.to_owned(), target: release.to_owned(), ..Default::default() };
        let mut client = RolloutServiceClient::new(channel(&self.addresses[0], self.tls.as_ref())?);
        Ok(client.plan(request).await?.into_inner())
    }

    /// A client for the schedules.
    pub fn schedules(&self) -> Result<ScheduleServiceClient<tonic::transport::Channel>> {
        Ok(ScheduleServiceClient::new(channel(&self.addresses[0], self.tls.as_ref())?))
    }

    /// Creates a group, or changes the keys that `policy` sets.
    pub async fn apply_policy(&self, group: &str, package: &str, policy: v1::Policy) -> Result<()> {
        let (name, package) = (group.to_owned(), Some(package.to_owned()));
        self.api.apply_group(v1::GroupSpec { name, package, policy: Some(policy), ..Default::default() }).await
    }

    async fn check_ready(&self) -> Result<String> {
        let status = self.api.cluster(false).await?;
        let leader = status.peers.iter().find(|peer| peer.leader).context("there is no leader")?;
        let has_all =
            |peer: &v1::Peer| peer.voter && peer.reachable && peer.matched_revision == leader.matched_revision;
        if status.peers.len() != MEMBERS || !status.peers.iter().all(has_all) {
            bail!("a peer lags");
        }
        if self.agent_count > 0 {
            let request = v1::ListNodesRequest { page_size: 100, ..Default::default() };
            let nodes = NodeServiceClient::new(channel(&leader.address, self.tls.as_ref())?)
                .list(request)
                .await?
                .into_inner()
                .nodes;
            let present = nodes.iter().filter(|node| node.presence == "present").count();
            if present != self.agent_count {
                bail!("only {present} nodes are present");
            }
        }
        Ok(leader.address.clone())
    }

    /// Reads the events after `revision` from the first peer. Also returns the last revision read.
    pub async fn events_since(&self, revision: u64) -> Result<(Vec<v1::Event>, u64)> {
        let channel = channel(&self.addresses[0], self.tls.as_ref())?;
        let mut client = EventServiceClient::new(channel).max_decoding_message_size(EVENTS_BYTES);
        let (mut since, mut events) = (revision, Vec::new());
        loop {
            let request = v1::ListEventsRequest { since_revision: since, limit: PAGE, ..Default::default() };
            let page = client.list(request).await?.into_inner();
            events.extend(page.events);
            if page.revision <= since {
                return Ok((events, since));
            }
            since = page.revision;
        }
    }

    /// How many nodes were declared departed after a revision.
    pub async fn count_departed(&self, since: u64) -> Result<usize> {
        let (events, _) = self.events_since(since).await?;
        Ok(events.iter().filter(|event| event.kind == "node_departed").count())
    }
}

impl System for Rollcall {
    const NAME: &'static str = "Rollcall";

    fn addresses(&self) -> &[String] {
        &self.addresses
    }

    async fn connect(&self, address: &str) -> Result<Connection> {
        Connection::open(address, self.tls.as_ref()).await
    }

    fn client(&self, connection: Connection) -> Client {
        Client::Rollcall(RollcallClient::new(connection).into())
    }

    async fn await_ready(&mut self) -> Result<String> {
        let deadline = Instant::now() + READY_WITHIN;
        loop {
            self.cluster.ensure_alive()?;
            match self.check_ready().await {
                Ok(leader) => {
                    put_first(&mut self.addresses, &leader);
                    return Ok(leader);
                }
                Err(error) if Instant::now() > deadline => {
                    return Err(error.context("the cluster did not become ready"));
                }
                Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    fn kill(&mut self, address: &str) -> Result<()> {
        self.cluster.peer_at(address)?.kill()
    }

    fn start_member(&mut self, address: &str) -> Result<()> {
        self.cluster.peer_at(address)?.start()
    }

    /// Waits for the first peer to catch up, then finds each write in its audit trail by revision and unique reason.
    async fn read_back(&self, run: &str, acknowledged: &[Acknowledged]) -> Result<()> {
        let revisions = || acknowledged.iter().map(|write| write.revision);
        let (Some(first), Some(last)) = (revisions().min(), revisions().max()) else { return Ok(()) };
        let deadline = Instant::now() + READY_WITHIN;
        let mut since = first - 1;
        let mut reasons = HashMap::new();
        while since < last {
            let (events, until) = self.events_since(since).await?;
            reasons.extend(events.into_iter().map(|event| (event.revision, event.reason)));
            if until <= since && Instant::now() > deadline {
                bail!("the events end at {until}, and {last} was acknowledged");
            }
            since = until;
        }
        for Acknowledged { client, number, revision } in acknowledged {
            match reasons.get(revision) {
                Some(reason)
                    if Some(reason) == promotion(run, *client, *number).options.map(|it| it.reason).as_ref() => {}
                Some(_) => {
                    bail!("write {run}/{client}/{number} was acknowledged at {revision}, which is another write")
                }
                None => bail!("write {run}/{client}/{number} was acknowledged at {revision}, which has no event"),
            }
        }
        Ok(())
    }
}
