//! Starts the node's services, and follows the groups' assignments while the agent runs.
//!
//! # Invariants
//! - A change here starts and stops only the agent's tasks, never a service's process.
//! - Services are added and given up only while the node is outside any disruption.
//! - A problem with an assignment is retried and reported. It stops neither the agent nor another service.

mod leftover;
mod restart;
mod service;

use std::collections::BTreeMap;
use std::future::{pending, poll_fn};
use std::sync::{Arc, PoisonError};
use std::task::Poll;
use std::time::Duration;

pub(crate) use restart::KillRecord;
use rollcall_ident::GroupName;
use rollcall_steps::ServiceState;
pub use service::{Service, wait_for_first_samples};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::context::assignments::Assignments;
use crate::context::config::{Config, ServiceConfig};
use crate::context::driver_kind::NotBuilt;
use crate::context::hook_configs::Configs;
use crate::context::node::NodeContext;
use crate::context::service::ServiceContext;
use crate::host::backoff::Backoff;
use crate::host::disk::{DiskError, Layout};
use crate::service::error::ServiceError;
use crate::tools::logs::NamedFile;
use crate::tools::releases::{PackageStore, Source};

/// The longest delay between attempts to take up an assignment.
const RETRY_LIMIT: Duration = Duration::from_secs(60);

const BUSY: &str = "the node is in a step or holds a lock, and changes its services after that";

/// Why the agent can't go on managing its services.
#[derive(Debug, thiserror::Error)]
pub enum RosterError {
    /// The data folder can't be used.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A service uses a driver that this build lacks.
    #[error("service {group}: {source}")]
    Driver {
        /// The service's group.
        group: GroupName,
        /// The missing driver.
        source: NotBuilt,
    },
    /// A service could not be set up.
    #[error("service {group}: {source}")]
    Service {
        /// The service's group.
        group: GroupName,
        /// The cause.
        source: ServiceError,
    },
    /// One of a service's tasks failed.
    #[error(transparent)]
    Part(ServiceError),
    /// A task panicked: a bug.
    #[error("a task of the agent panicked: {0}")]
    Panicked(#[from] tokio::task::JoinError),
}

/// The node's services at one moment.
#[derive(Debug, Clone, Default)]
pub struct Services {
    /// Those that the agent manages.
    pub managed: BTreeMap<GroupName, Service>,
    /// Those that were removed from the config or unassigned, but not retired.
    pub left_behind: Vec<GroupName>,
    /// Why an assignment is not taken up.
    pub problems: BTreeMap<GroupName, String>,
    /// Increases whenever `managed` changes. The session then sends a new hello.
    pub generation: u64,
}

/// Owns the tasks of all services.
#[derive(Debug)]
pub struct Roster {
    node: Arc<NodeContext>,
    config: Config,
    layout: Layout,
    store: PackageStore,
    assignments: Arc<Assignments>,
    entries: Vec<Entry>,
    /// Whether `entries` has changed since it was last published.
    has_changed: bool,
    published: watch::Sender<Services>,
}

#[derive(Debug)]
struct Entry {
    config: ServiceConfig,
    service: Service,
    tasks: JoinSet<Result<(), ServiceError>>,
}

impl Roster {
    /// Starts the configured services, and those that were assigned when the agent last ran.
    ///
    /// # Errors
    /// A configured service can't be set up, or the data folder is unusable.
    pub async fn start(
        node: Arc<NodeContext>,
        config: Config,
        layout: Layout,
        assignments: Arc<Assignments>,
    ) -> Result<Self, RosterError> {
        let (store, published) = (PackageStore::open(&layout.packages())?, watch::Sender::default());
        let mut roster =
            Self { node, config, layout, store, assignments, entries: Vec::new(), has_changed: false, published };
        let wanted = roster.wanted();
        roster.note_units(&wanted);
        for mut service in wanted {
            let (group, is_own) = (service.group.clone(), roster.is_own(&service.group));
            service.driver.check_built().map_err(|source| RosterError::Driver { group: group.clone(), source })?;
            // The peers serve a release only once they know the node, so `run` adopts it.
            let is_deferred = service.source == Source::Peers && service.adopt.take().is_some();
            if is_deferred && !is_own && !roster.layout.service(&group).journal().exists() {
                continue;
            }
            match roster.add(service).await {
                Err(source) if is_own => return Err(RosterError::Service { group, source }),
                // `run` tries an assigned service again, and reports its problem.
                Ok(()) | Err(_) => {}
            }
        }
        roster.publish(BTreeMap::new())?;
        Ok(roster)
    }

    /// Subscribes to the services.
    #[must_use]
    pub fn services(&self) -> watch::Receiver<Services> {
        self.published.subscribe()
    }

    /// Follows the assignments until a service's task fails.
    pub async fn run(&mut self) -> RosterError {
        let (mut changes, node) = (self.assignments.subscribe(), Arc::clone(&self.node));
        let mut backoff = Backoff::new(Duration::from_millis(500), RETRY_LIMIT);
        loop {
            changes.mark_unchanged();
            let problems = self.reconcile().await;
            let (is_busy, is_done) = (problems.values().any(|it| it == BUSY), problems.is_empty());
            if self.has_changed {
                // The hello must not call a running service unknown.
                wait_for_first_samples(self.entries.iter().map(|entry| &entry.service)).await;
            }
            if let Err(error) = self.publish(problems) {
                return error.into();
            }
            let retry = async {
                match (is_done, is_busy) {
                    (true, _) => pending().await,
                    (false, true) => node.sequencer.until(|sequence| sequence.is_at_rest().then_some(())).await,
                    (false, false) => tokio::time::sleep(backoff.next_delay()).await,
                }
            };
            tokio::select! {
                error = first_failure(&mut self.entries) => return error,
                () = retry => {}
                _ = changes.changed() => backoff.reset(),
            }
        }
    }

    /// Ends all tasks. The services keep running.
    pub async fn shut_down(mut self) {
        for entry in &mut self.entries {
            entry.tasks.shutdown().await;
        }
    }

    fn is_own(&self, group: &GroupName) -> bool {
        self.config.services.iter().any(|own| own.group == *group)
    }

    fn wanted(&self) -> Vec<ServiceConfig> {
        self.assignments.with_own(&self.config)
    }

    fn note_units(&self, services: &[ServiceConfig]) {
        let units = services.iter().filter_map(|it| Some((it.unit.clone()?, it.group.clone())));
        *self.node.units.lock().unwrap_or_else(PoisonError::into_inner) = units.collect();
    }

    /// Makes every change that is possible now, and returns why the others are not.
    async fn reconcile(&mut self) -> BTreeMap<GroupName, String> {
        let (wanted, mut problems) = (self.wanted(), BTreeMap::new());
        let groups = self.entries.iter().map(|entry| entry.config.group.clone());
        for group in groups.filter(|group| wanted.iter().all(|it| it.group != *group)).collect::<Vec<_>>() {
            if self.node.sequencer.is_at_rest() {
                self.remove(&group).await;
                tracing::info!(%group, "this service is unassigned; it keeps running");
            } else {
                problems.insert(group, BUSY.to_owned());
            }
        }
        for service in wanted {
            let group = service.group.clone();
            if let Err(problem) = self.take_up(service).await {
                problems.insert(group, problem);
            }
        }
        self.note_units(&self.entries.iter().map(|entry| entry.config.clone()).collect::<Vec<_>>());
        problems
    }

    /// Adds the service, or starts its tasks again if its unit or adopted release has changed.
    async fn take_up(&mut self, wanted: ServiceConfig) -> Result<(), String> {
        let group = &wanted.group;
        let former = self.entries.iter().map(|entry| &entry.config).find(|it| it.group == *group).cloned();
        let context = self.context_for(&wanted).map_err(|error| error.to_string())?;
        let state = self.journal_state(group).await;
        let adopt =
            wanted.adopt.as_ref().filter(|release| state.as_ref().is_none_or(|it| release.is_due(&context, it)));
        if adopt.is_none() && former.as_ref().is_some_and(|former| former.unit == wanted.unit) {
            return Ok(());
        }
        let mut others = self.entries.iter().map(|entry| &entry.config).filter(|other| other.group != *group);
        if let (Some(unit), Some(other)) = (&wanted.unit, others.find(|other| other.unit == wanted.unit)) {
            return Err(format!("{unit} already belongs to {}", other.group));
        }
        if let Some(release) = adopt {
            release.fetch(&context).await.map_err(|error| error.to_string())?;
        }
        // A service with an open step must come back at once, to finish it.
        if state.is_none_or(|state| former.is_some() || state.open_step().is_none())
            && !self.node.sequencer.is_at_rest()
        {
            return Err(BUSY.to_owned());
        }
        self.remove(group).await;
        let added = self.add(wanted.clone()).await.map_err(|error| error.to_string());
        match (&added, former) {
            (Ok(()), _) => tracing::info!(%group, "took up the service"),
            (Err(_), Some(former)) => self.add(former).await.map_err(|error| error.to_string())?,
            (Err(_), None) => {}
        }
        added
    }

    /// The journal of a service that the agent manages.
    async fn journal_state(&self, group: &GroupName) -> Option<ServiceState> {
        let find = |sequence: &rollcall_steps::Sequence| {
            Some(sequence.members.iter().find(|member| member.group == *group).map(|member| member.state.clone()))
        };
        match self.node.sequencer.until(find).await {
            None => crate::host::disk::read_state(&self.layout.service(group)).ok(),
            state => state,
        }
    }

    async fn add(&mut self, config: ServiceConfig) -> Result<(), ServiceError> {
        self.layout.prepare_service(&config.group)?;
        let mut tasks = JoinSet::new();
        let service = Service::start(self.context_for(&config)?, config.adopt.as_ref(), &mut tasks).await?;
        self.entries.push(Entry { config, service, tasks });
        self.has_changed = true;
        Ok(())
    }

    async fn remove(&mut self, group: &GroupName) {
        let Some(index) = self.entries.iter().position(|entry| entry.config.group == *group) else { return };
        self.entries.remove(index).tasks.shutdown().await;
        self.node.sequencer.remove(group);
        self.has_changed = true;
    }

    fn context_for(&self, config: &ServiceConfig) -> Result<Arc<ServiceContext>, DiskError> {
        let layout = self.layout.service(&config.group);
        if !layout.root().exists() {
            self.layout.prepare_service(&config.group)?;
        }
        Ok(Arc::new(ServiceContext {
            node: Arc::clone(&self.node),
            group: config.group.clone(),
            configs: Configs::new(layout.root().to_owned(), config.config.clone()),
            log_file: NamedFile::load(&layout),
            layout,
            store: if config.unit.is_some() { self.store.without_run_hook() } else { self.store.clone() },
            source: config.source.clone(),
            unit: config.unit.clone(),
            process: Default::default(),
            preflight_turn: Arc::default(),
            fresh_checks: Default::default(),
            packages: Default::default(),
            health_check_interval: config.health_check_interval,
        }))
    }

    fn publish(&mut self, problems: BTreeMap<GroupName, String>) -> Result<(), DiskError> {
        let mut services = self.published.borrow().clone();
        for (group, problem) in problems.iter().filter(|(group, it)| services.problems.get(*group) != Some(*it)) {
            tracing::warn!(%group, "can't follow the group's assignment yet: {problem}");
        }
        if std::mem::take(&mut self.has_changed) || services.generation == 0 {
            services.managed = self.entries.iter().map(|it| (it.config.group.clone(), it.service.clone())).collect();
            let wanted = self.wanted().into_iter().map(|service| service.group);
            let groups: Vec<GroupName> = services.managed.keys().cloned().chain(wanted).collect();
            services.left_behind = leftover::find_all(&self.config, &groups, &self.layout, &self.node)?;
            services.generation += 1;
        }
        self.published.send_replace(Services { problems, ..services });
        Ok(())
    }
}

/// Waits until a task of any service ends, which it does only with an error.
async fn first_failure(entries: &mut [Entry]) -> RosterError {
    poll_fn(|context| {
        let ended = entries.iter_mut().find_map(|entry| match entry.tasks.poll_join_next(context) {
            Poll::Ready(Some(Ok(Err(error)))) => Some(RosterError::Part(error)),
            Poll::Ready(Some(Err(error))) => Some(RosterError::Panicked(error)),
            Poll::Ready(Some(Ok(Ok(())))) => {
                Some(RosterError::Part(ServiceError::Ended { part: "engine", group: entry.config.group.clone() }))
            }
            Poll::Ready(None) | Poll::Pending => None,
        });
        ended.map_or(Poll::Pending, Poll::Ready)
    })
    .await
}
