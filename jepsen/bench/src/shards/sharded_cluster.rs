//! The peers, the agents and their Redis servers, which run releases of the unchanged `redis-cluster` pack.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rollcall_harness::ports::free_redis_port;
use rollcall_jepsen::availability::Availability;
use rollcall_jepsen::clock::Clock;
use rollcall_jepsen::redis::deployment::{Deployment, GROUP, PACKAGE, wait_for};
use rollcall_jepsen::redis::form::wait_until_healthy;
use rollcall_jepsen::redis::releases::add_release;
use rollcall_jepsen::redis::sampler::Member;
use rollcall_jepsen::redis::scale::Scale;
use rollcall_jepsen::redis::shards::Shards;
use rollcall_proto::v1;

use crate::rollcall::Rollcall;
use crate::rollout::limits;

/// The timestamps of the initial release and of the two updates.
const RELEASES: [&str; 3] = ["20260401000000", "20260402000000", "20260403000000"];

/// Redis otherwise waits 5 s before it sends a restarted replica its data.
const OPTIONS: &str = "repl-diskless-sync-delay 0";

/// BOUND: the time of a rollout, for each member.
const STEP_WITHIN: Duration = Duration::from_secs(45);

/// Fields drop in order: the observers, then the processes.
pub struct ShardedCluster {
    pub redis: Deployment,
    pub rollcall: Rollcall,
    pub scale: Scale,
    releases: Vec<String>,
    clock: Clock,
}

/// A rollout that has succeeded. The times are on the observer's clock.
pub struct Rolled {
    pub plan: v1::PlanRolloutResponse,
    pub rollout: v1::Rollout,
    pub from: Duration,
    pub to: Duration,
}

impl ShardedCluster {
    /// Starts the peers and the agents.
    pub async fn create(scale: Scale, health_check_interval: &str) -> Result<Self> {
        let (mut rollcall, clock, host) = (Rollcall::start().await?, Clock::start(), Ipv4Addr::LOCALHOST);
        let templates = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scripts/demo.d");
        let member = |name| Ok(Member { name, address: (host, free_redis_port()?).into() });
        let members = scale.node_names().into_iter().map(member).collect::<Result<_>>()?;
        let redis = Deployment::create(rollcall.run.path(), &templates, None, members, host.into(), clock).await?;
        let add = |release: &&str| add_release(&redis.depot, &templates, release, &[]);
        let releases = RELEASES.iter().map(add).collect::<Result<_>>()?;
        let config = BTreeMap::from([("options".to_owned(), OPTIONS.into())]);
        let agent = |member| redis.agent_config(member, &[], health_check_interval, config.clone());
        rollcall.add_agents(redis.members.iter().map(agent)).await?;
        Ok(Self { redis: redis.at_scale(scale), rollcall, scale, releases, clock })
    }

    /// Installs the first release and forms the cluster. Returns its shards once the pack has reported the same ones.
    pub async fn form(&mut self, soak_ms: Option<u64>) -> Result<Shards> {
        // A primary warns while it has no replica in sync.
        let on_warning = Some("pass".to_owned());
        let policy = v1::Policy { on_warning, min_healthy_time_ms: soak_ms, ..limits(self.scale.member_count()) };
        self.rollcall.apply_policy(GROUP, PACKAGE, policy).await?;
        self.redis.wait_for_agents(&self.rollcall.api).await?;
        self.rollcall.roll(GROUP, &self.releases[0], 2 * STEP_WITHIN).await?;
        self.redis.form(&self.rollcall.api).await?;
        let shards = Shards::read(&self.redis.members).await?;
        ensure!(shards.0.iter().all(|shard| shard.len() == self.scale.members_per_shard), "Redis has {shards:?}");
        wait_for("the health checks to report the shards", async || Ok(self.reported_shards().await? == shards))
            .await?;
        Ok(shards)
    }

    async fn reported_shards(&self) -> Result<Shards> {
        let sets = |member: v1::Member| (member.node_name, member.facts.and_then(|it| it.sets).map(|it| it.names));
        Ok(Shards::group_by(self.rollcall.api.group(GROUP).await?.members.into_iter().map(sets)))
    }

    /// Changes the policy and rolls to the release with this number. Fails unless Redis then runs it in the same shards.
    pub async fn roll(&mut self, number: usize, policy: v1::Policy, shards: &Shards) -> Result<Rolled> {
        let (release, member_count) = (&self.releases[number], self.scale.member_count());
        self.redis.wait_for_roles(&self.rollcall.api).await?;
        self.rollcall.apply_policy(GROUP, PACKAGE, policy).await?;
        let (plan, from) = (self.rollcall.plan(GROUP, release).await?, self.clock.now());
        let rollout = self.rollcall.roll(GROUP, release, STEP_WITHIN * u32::try_from(member_count)?).await?;
        let to = self.clock.now();
        eprintln!("         rollout {number} of 2 took {:.1?}", to - from);
        wait_until_healthy(&self.redis.seen, member_count).await?;
        self.rollcall.cluster.ensure_alive()?;
        let down = self.redis.down.snapshot();
        let outages = down.outages_since(from);
        for (member, look) in &down.latest {
            ensure!(look.release.as_deref() == Some(RELEASES[number]), "{member} runs {:?}", look.release);
            ensure!(outages.iter().any(|it| it.member == *member), "the observer missed the restart of {member}");
        }
        let now = Shards::read(&self.redis.members).await?;
        ensure!(now == *shards, "the shards were {shards:?}, and are {now:?}");
        Ok(Rolled { plan, rollout, from, to })
    }

    /// The fewest shards that had a primary up at one time.
    pub fn fewest_primaries(&self, down: &Availability, shards: &Shards, from: Duration, to: Duration) -> usize {
        shards.fewest_primaries(down, from, to, 2 * self.scale.sample_every)
    }

    /// Kills all servers of one shard, and fails unless the observer reports that.
    pub async fn ensure_observer_sees_faults(&self, shards: &Shards) -> Result<()> {
        let (shard, from) = (shards.0.first().context("there is no shard")?, self.clock.now());
        for member in shard {
            let pid = self.redis.down.ask(|down| down.latest.get(member)?.pid).context("a server has no process id")?;
            kill(Pid::from_raw(i32::try_from(pid)?), Signal::SIGKILL)?;
        }
        wait_for("the observer to report a killed shard", async || {
            let down = self.redis.down.snapshot();
            Ok(shards.widest(&down.outages_since(from)).len() > 1
                && self.fewest_primaries(&down, shards, from, self.clock.now()) < shards.0.len())
        })
        .await
    }
}
