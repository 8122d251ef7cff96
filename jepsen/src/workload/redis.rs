//! The Redis workload. The nodes run the demo's Redis Cluster with the pack `redis-cluster`. The [`Operator`] updates
//! and reboots its shards side by side, [`Caller`]s take locks, and the demo's clients write and read throughout.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rollcall_proto::v1;
use tokio::sync::watch;

use crate::agent::AgentConfig;
use crate::clock::Clock;
use crate::nemesis::reshard::MOVING_SLOTS;
use crate::ops::Kind;
use crate::ops::book::Book;
use crate::power::machine::Machine;
use crate::power::network;
use crate::redis::deployment::{self, Deployment, GROUP, PACKAGE};
use crate::redis::evidence::{self, Evidence};
use crate::redis::form::wait_until_healthy;
use crate::redis::ledger::Write;
use crate::redis::live::LiveCluster;
use crate::redis::load::Load;
use crate::redis::read_back::read_back;
use crate::redis::sampler::Member;
use crate::redis::scale::Scale;
use crate::redis::writer::Writer;
use crate::stored::store_json;
use crate::workload::lock::Caller;
use crate::workload::maintenance::await_idle;
use crate::workload::rollout::{Change, ENDS_WITHIN, Operator, succeeded_count};

/// The operations that every run must include.
pub const OPERATIONS: [&str; 3] = ["start", "reboot", "lock"];

/// The demo's cluster, under a load that it can bear for hours.
pub const SCALE: Scale =
    Scale { sample_every: Duration::from_millis(500), write_every: Duration::from_millis(200), ..Scale::DEMO };

/// The time between two writes to the slots that move.
const WRITE_TO_MOVING_SLOTS_EVERY: Duration = Duration::from_millis(40);

/// Added to the demo's configuration. The network is private to the run. A replica that has restarted since it lost its
/// primary may be elected too, so that only a replica which Rollcall keeps from it leaves a shard without a primary.
const OPTIONS: &str = "protected-mode no\ncluster-node-timeout 2000\ncluster-replica-validity-factor 0\nappendfsync no";

/// The pack's `still_slots_seconds`. It is short, so that handovers fit between two reshardings.
const STILL_SLOTS_SECONDS: i64 = 2;

/// The pause between two rollouts, in which the locks have the budgets to themselves.
const REST: Duration = Duration::from_secs(3);

/// The pause between two reads of all keys, and how much it grows with each key.
const AUDIT_REST: Duration = Duration::from_secs(5);
const AUDIT_REST_PER_KEY: Duration = Duration::from_micros(300);

fn templates() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/demo.d")
}

/// Creates the releases and the witness of a cluster on these machines.
pub async fn deploy(folder: &Path, machines: &[Machine], clock: Clock) -> Result<Deployment> {
    let member = |it: &Machine| Member { name: it.name().to_owned(), address: (it.address(), 6_379).into() };
    let members = machines.iter().map(member).collect();
    let deployment = Deployment::create(folder, &templates(), None, members, network::HARNESS.into(), clock).await?;
    Ok(deployment.at_scale(SCALE))
}

/// Gives a machine's server a configuration file of its own, in which `CONFIG REWRITE` lasts.
///
/// The server's files are not on the simulated disk. Redis does not sync all of them, and that is not under test.
pub fn agent_config(deployment: &Deployment, machine: &Machine, endpoints: &[String]) -> Result<AgentConfig> {
    let member = deployment.members.iter().find(|it| it.name == machine.name()).context("it is not a member")?;
    let folder = machine.folder().join("redis");
    let file = folder.join("redis.conf");
    let base = std::fs::read_to_string(templates().join("redis/release-1/redis.conf"))?;
    let own = format!("bind {}\ndir {folder:?}\nlogfile redis.log", member.address.ip());
    std::fs::create_dir(&folder)?;
    std::fs::write(&file, format!("{base}\n{OPTIONS}\n{own}\n"))?;
    let config = BTreeMap::from([
        ("config_file".to_owned(), file.display().to_string().into()),
        ("still_slots_seconds".to_owned(), STILL_SLOTS_SECONDS.into()),
    ]);
    Ok(deployment.agent_config(member, endpoints, "2s", config))
}

fn group(max_unavailable_per_set: Option<String>) -> v1::GroupSpec {
    let policy = v1::Policy {
        max_parallel: Some(SCALE.shard_count.to_string()),
        max_unavailable: Some(SCALE.shard_count.to_string()),
        max_unavailable_per_set,
        // A killed machine counts as a reboot of its step.
        max_reboots: Some(50),
        ..deployment::policy(Duration::from_secs(1), Duration::from_secs(60))
    };
    v1::GroupSpec {
        name: GROUP.to_owned(),
        package: Some(PACKAGE.to_owned()),
        policy: Some(policy),
        ..Default::default()
    }
}

/// The operator of the cluster, and its load.
pub struct RedisOperator {
    operator: Operator,
    deployment: Deployment,
    cluster: Arc<LiveCluster>,
    book: Book,
    load: Load,
    loaded_at: Duration,
    update_count: usize,
}

impl RedisOperator {
    /// Starts the servers with a first rollout, forms the cluster, and starts the load.
    pub async fn prepare(mut operator: Operator, mut deployment: Deployment, book: &Book) -> Result<Self> {
        let api = operator.api();
        let clock = book.clock();
        api.apply_group(group(None)).await?;
        deployment.wait_for_agents(&api).await?;
        // It is not in the history, where it would count as an update.
        api.start_rollout(GROUP, &deployment.releases.first, "first-release").await?;
        operator.finish_rollout().await?;
        deployment.form(&api).await?;
        api.apply_group(group(Some("1".to_owned()))).await?;
        let cluster = Arc::new(LiveCluster::of(&deployment, clock).await?);
        let mut load = Load::start_at(SCALE, &cluster.topology, &cluster.ledger, clock).await?;
        let scale = Scale { write_every: WRITE_TO_MOVING_SLOTS_EVERY, ..SCALE };
        let writer = Writer::new("m".to_owned(), 0, scale, cluster.topology.clone(), cluster.ledger.clone(), clock);
        load.add(writer.only_to(MOVING_SLOTS));
        Ok(Self { operator, deployment, cluster, book: book.clone(), load, loaded_at: clock.now(), update_count: 0 })
    }

    /// The cluster, for the faults.
    pub fn cluster(&self) -> Arc<LiveCluster> {
        self.cluster.clone()
    }

    /// Updates and reboots in turn until `stop` is set and the rollout has ended. Reads all keys meanwhile.
    pub async fn work(mut self, mut stop: watch::Receiver<bool>) -> Self {
        let cluster = self.cluster();
        let rollouts = async {
            for change in [Change::Update, Change::Reboot].into_iter().cycle() {
                // A rollout may outlast its time while faults are active. The next call follows it further.
                let _ = self.roll(change).await;
                if tokio::time::timeout(REST, stop.wait_for(|stop| *stop)).await.is_ok() {
                    break;
                }
            }
        };
        tokio::select! {
            () = rollouts => {}
            () = audit(&cluster) => {}
        }
        self
    }

    async fn roll(&mut self, change: Change) -> Result<()> {
        let mut target = String::new();
        if change == Change::Update {
            let releases = &self.deployment.releases;
            target.clone_from([&releases.second, &releases.first][self.update_count % 2]);
        }
        let is_started = self.operator.start_to(change, target).await.is_some();
        self.update_count += usize::from(is_started && change == Change::Update);
        self.operator.finish_rollout().await
    }

    /// Ends a run: completes what it lacks, reads all keys, and writes the evidence into `folder` even after a failure.
    pub async fn finish(mut self, callers: &[Caller], folder: &Path) -> Result<()> {
        let settled = self.settle(callers).await;
        let cluster = self.cluster();
        let until = cluster.clock.now();
        self.load.stop().await;
        let writes = cluster.ledger.writes();
        let evidence = Evidence {
            shards: cluster.shards.clone(),
            from: self.loaded_at,
            until,
            read_back: read_and_record(&cluster, &writes).await?,
            misses: cluster.ledger.misses(),
            writes,
            ..cluster.with_evidence(std::mem::take)
        };
        store_json(&folder.join(evidence::FILE), &evidence)?;
        settled
    }

    async fn settle(&mut self, callers: &[Caller]) -> Result<()> {
        let administration = self.cluster.administration.clone().lock_owned();
        drop(tokio::time::timeout(ENDS_WITHIN, administration).await.context("a slot stays open")?);
        self.operator.finish_rollout().await?;
        for (change, operation) in [(Change::Update, "start"), (Change::Reboot, "reboot")] {
            if succeeded_count(&self.book.ops(), operation) == 0 {
                self.roll(change).await?;
            }
        }
        ensure!(self.operator.is_settled().await, "the last rollout has not succeeded");
        if self.book.count(Some("lock"), Kind::Ok) == 0 {
            callers.first().context("there is no node")?.finish("plain").await?;
        }
        await_idle(&self.operator.api()).await?;
        wait_until_healthy(&self.deployment.seen, SCALE.member_count()).await
    }
}

/// Reads all keys again and again. That shows when a key went missing, so an earlier fault can't excuse it.
async fn audit(cluster: &LiveCluster) {
    loop {
        let key_count = u32::try_from(cluster.ledger.acknowledged_count()).unwrap_or(u32::MAX);
        tokio::time::sleep(AUDIT_REST + AUDIT_REST_PER_KEY * key_count).await;
        // A failed read is no evidence of a loss.
        let _ = read_and_record(cluster, &cluster.ledger.acknowledged()).await;
    }
}

async fn read_and_record(cluster: &LiveCluster, writes: &[Write]) -> Result<BTreeMap<String, Option<String>>> {
    let began = cluster.clock.now();
    let found = read_back(&cluster.topology, writes).await?;
    let ended = cluster.clock.now();
    found.iter().for_each(|(key, value)| cluster.ledger.read(key, value.clone(), began..ended));
    Ok(found)
}
