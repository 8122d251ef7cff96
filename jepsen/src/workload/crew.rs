//! Starts and stops all clients of a run.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::depot::Depot;
use crate::hosts::Hosts;
use crate::hosts::door::Door;
use crate::hosts::layout::Service;
use crate::ops::Kind;
use crate::ops::book::Book;
use crate::redis::deployment::Deployment;
use crate::stored::Settings;
use crate::workload::Workload;
use crate::workload::budgets::mover::Mover;
use crate::workload::budgets::repairer::Repairer;
use crate::workload::budgets::{self, LastRounds};
use crate::workload::lock::Caller;
use crate::workload::maintenance::Maintenance;
use crate::workload::redis::RedisOperator;
use crate::workload::register::Client;
use crate::workload::releases::{PUBLISHERS, Publisher, READ_BACK_WITHIN};
use crate::workload::rollout::{self, Change, Operator};
use crate::workload::watch::{FOLLOWERS, Follower};

/// BOUND: each wait before the clients start.
const BEGINS_WITHIN: Duration = Duration::from_secs(30);

/// BOUND: stopping a client, which may be in an operation with three attempts.
const STOPS_WITHIN: Duration = Duration::from_secs(10);

/// BOUND: the wait for followers to reach the last revision.
const CONVERGES_WITHIN: Duration = Duration::from_secs(40);

/// The running clients.
pub struct Crew {
    settings: Settings,
    book: Book,
    register_doors: Vec<Door>,
    writers: Tasks<()>,
    followers: Tasks<()>,
    publishers: Tasks<()>,
    operators: Tasks<Operator>,
    redis_operators: Tasks<RedisOperator>,
    callers: Tasks<Caller>,
    maintenance: Tasks<Maintenance>,
    movers: Tasks<Result<Mover>>,
    repairers: Tasks<Result<Repairer>>,
    goal: Arc<AtomicU64>,
}

/// Clients of one kind.
struct Tasks<T> {
    stop: watch::Sender<bool>,
    tasks: Vec<JoinHandle<T>>,
}

impl<T: Send + 'static> Tasks<T> {
    fn new() -> Self {
        Self { stop: watch::channel(false).0, tasks: Vec::new() }
    }

    fn start<W: Future<Output = T> + Send + 'static>(&mut self, work: impl FnOnce(watch::Receiver<bool>) -> W) {
        self.tasks.push(tokio::spawn(work(self.stop.subscribe())));
    }

    async fn stop(&mut self, within: Duration) -> Result<Vec<T>> {
        self.stop.send_replace(true);
        let tasks = std::mem::take(&mut self.tasks);
        let all = async {
            let mut ended = Vec::new();
            for task in tasks {
                ended.push(task.await?);
            }
            anyhow::Ok(ended)
        };
        tokio::time::timeout(within, all).await.context("a client did not stop")?
    }
}

impl Crew {
    /// Starts the clients of all workloads.
    pub async fn start(settings: &Settings, hosts: &mut Hosts, book: &Book, service: Service) -> Result<Self> {
        let register_doors = hosts.doors_for("register", "*.register").await?;
        let mut crew = Self {
            settings: settings.clone(),
            book: book.clone(),
            register_doors: register_doors.clone(),
            writers: Tasks::new(),
            followers: Tasks::new(),
            publishers: Tasks::new(),
            operators: Tasks::new(),
            redis_operators: Tasks::new(),
            callers: Tasks::new(),
            maintenance: Tasks::new(),
            movers: Tasks::new(),
            repairers: Tasks::new(),
            goal: Arc::default(),
        };
        let asked = |workload| settings.workloads.contains(&workload);
        let rest = Duration::from_micros(1_000_000 / settings.rate.max(1));
        let client = |number| {
            Client::new(number, &register_doors, book, settings.keys, settings.seed, rest).with(settings.plant)
        };
        match service {
            Service::Sample(depot) if settings.nodes > 0 => crew.start_on_nodes(hosts, depot).await?,
            Service::Sample(_) => {}
            Service::Redis(deployment) => crew.start_on_redis(hosts, *deployment).await?,
        }
        let mut first = client(0);
        tokio::time::timeout(BEGINS_WITHIN, first.write_all()).await.context("the registers can't be written")?;
        crew.writers.start(|stop| first.work(stop));
        for number in 1..settings.clients {
            crew.writers.start(|stop| client(number).work(stop));
        }
        if asked(Workload::Watch) {
            for number in 0..FOLLOWERS {
                let (follower, goal) = (Follower::new(number, &hosts.doors, book, settings.seed), crew.goal.clone());
                crew.followers.start(|stop| follower.work(stop, goal));
            }
        }
        if asked(Workload::Releases) {
            let version = Arc::<AtomicU64>::default();
            for number in 0..PUBLISHERS {
                let publisher = Publisher::new(number, &hosts.doors, book, settings.seed, version.clone());
                crew.publishers.start(|stop| publisher.work(stop));
            }
        }
        Ok(crew)
    }

    /// Gives the nodes their first releases, and starts the clients that disrupt them.
    async fn start_on_nodes(&mut self, hosts: &Hosts, depot: Depot) -> Result<()> {
        let Settings { ref workloads, nodes, seed, .. } = self.settings;
        let doors = hosts.doors_for(rollout::OPERATOR, "*.default").await?;
        let mut operator = Operator::new(&doors, &self.book, depot.clone(), workloads, seed);
        operator.prepare(nodes).await?;
        if workloads.contains(&Workload::Maintenance) {
            let maintenance = Maintenance::new(&doors, &hosts.site, seed);
            tokio::try_join!(operator.roll(Change::Update), maintenance.prepare(&depot))?;
            self.maintenance.start(|stop| maintenance.work(stop));
            self.start_callers(hosts);
        } else if workloads.contains(&Workload::Budgets) {
            let mover = Mover::new(&doors, &hosts.site, &self.book, seed)?;
            let repairer = Repairer::new(&doors, hosts.switches.switch(), &hosts.site, &self.book, seed);
            budgets::prepare(&mut operator).await?;
            // A run without time for faults has only the last rounds.
            if self.settings.time_limit_s == 0 {
                let stops = [&self.operators.stop, &self.callers.stop, &self.movers.stop, &self.repairers.stop];
                stops.iter().for_each(|stop| _ = stop.send_replace(true));
            }
            self.movers.start(|stop| mover.work(stop));
            self.repairers.start(|stop| repairer.work(stop));
            self.start_callers(hosts);
        } else {
            operator.roll(Change::Update).await?;
        }
        self.operators.start(|stop| operator.work(stop));
        Ok(())
    }

    /// Forms the Redis Cluster, and starts the clients that use and disrupt it.
    async fn start_on_redis(&mut self, hosts: &mut Hosts, deployment: Deployment) -> Result<()> {
        let Settings { ref workloads, seed, .. } = self.settings;
        let doors = hosts.doors_for(rollout::OPERATOR, "*.default").await?;
        let operator = Operator::new(&doors, &self.book, deployment.depot.clone(), workloads, seed);
        let operator = RedisOperator::prepare(operator, deployment, &self.book).await?;
        hosts.redis = Some(operator.cluster());
        self.redis_operators.start(|stop| operator.work(stop));
        self.start_callers(hosts);
        Ok(())
    }

    async fn finish_on_redis(&mut self, folder: &Path) -> Result<()> {
        let within = 2 * rollout::ENDS_WITHIN;
        let (callers, operators) = tokio::join!(self.callers.stop(within), self.redis_operators.stop(within));
        let operator = operators?.pop().context("there is no operator")?;
        operator.finish(callers.as_deref().unwrap_or_default(), folder).await?;
        callers.map(drop)
    }

    fn start_callers(&mut self, hosts: &Hosts) {
        for node in &hosts.nodes {
            let caller = Caller::new(node, &hosts.witness, &self.book, self.settings.seed);
            self.callers.start(|stop| caller.work(stop));
        }
    }

    /// Ends the work that is under way, and then runs the last rounds of the workloads.
    async fn finish_on_nodes(&mut self, operator: &mut Operator, maintenance: Option<Maintenance>) -> Result<()> {
        // A rollout may be waiting for the machine under repair.
        let (mut movers, mut repairers) =
            tokio::try_join!(self.movers.stop(rollout::ENDS_WITHIN), self.repairers.stop(rollout::ENDS_WITHIN))?;
        let (callers, ()) = tokio::try_join!(self.callers.stop(rollout::ENDS_WITHIN), operator.finish_rollout())?;
        if let Some((mover, repairer)) = movers.pop().zip(repairers.pop()) {
            return LastRounds { api: operator.api(), operator, mover: mover?, repairer: repairer?, callers }
                .play()
                .await;
        }
        if self.settings.workloads.contains(&Workload::Rollout) {
            operator.finish().await?;
        }
        match maintenance {
            Some(maintenance) => maintenance.finish(operator, callers).await,
            None => Ok(()),
        }
    }

    /// Stops the writers and the operator of a run that has failed, so that the logs read afterwards have their writes.
    pub async fn give_up(mut self) -> Result<()> {
        tokio::try_join!(self.writers.stop(rollout::ENDS_WITHIN), self.operators.stop(rollout::ENDS_WITHIN)).map(drop)
    }

    /// Finishes the rollouts, makes the final reads and writes, and lets the followers catch up. Returns each node's
    /// release and the first failure of the cluster. An `Err` is a failure of the harness. `folder` is the run's.
    pub async fn end(mut self, hosts: &mut Hosts, folder: &Path) -> Result<(BTreeMap<String, String>, Option<String>)> {
        // They read their releases back while the last rollouts run.
        self.publishers.stop.send_replace(true);
        let mut runs = BTreeMap::new();
        let mut failed = None;
        for mut operator in self.operators.stop(STOPS_WITHIN).await? {
            let maintenance = self.maintenance.stop(STOPS_WITHIN).await?.pop();
            failed = hosts.serve_reboots(self.finish_on_nodes(&mut operator, maintenance)).await?.err();
            for node in &hosts.nodes {
                let release = rollout::runs(node).unwrap_or_else(|error| format!("{error:#}"));
                runs.insert(node.name().to_owned(), release);
            }
        }
        if hosts.redis.is_some() {
            failed = hosts.serve_reboots(self.finish_on_redis(folder)).await?.err();
        }
        self.publishers.stop(2 * READ_BACK_WITHIN).await?;
        self.writers.stop(STOPS_WITHIN).await?;
        let Settings { clients, keys, seed, .. } = self.settings;
        let mut last = Client::new(clients, &self.register_doors, &self.book, keys, seed, Duration::ZERO);
        failed = failed.or(last.finish().await.err());
        self.goal.store(last_revision(&self.book), Ordering::SeqCst);
        self.followers.stop(CONVERGES_WITHIN).await?;
        Ok((runs, failed.map(|error| format!("{error:#}"))))
    }
}

/// The highest revision acknowledged so far.
fn last_revision(book: &Book) -> u64 {
    last_revision_of(&book.ops())
}

/// The highest revision of an acknowledged write in a history.
pub fn last_revision_of(history: &[crate::ops::Op]) -> u64 {
    let writes = history.iter().filter(|op| op.kind == Kind::Ok && matches!(op.f.as_str(), "write" | "cas"));
    writes.filter_map(|op| op.value.get("revision")?.as_u64()).max().unwrap_or(0)
}
