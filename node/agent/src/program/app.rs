//! The composition root: the only place that knows every part.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rollcall_ident::{BootId, Fence, MachineId, NodeId};
use rollcall_steps::Sequence;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::context::assignments::Assignments;
use crate::context::config::Config;
use crate::context::node::{FenceFloor, NodeContext};
use crate::context::outbox::Outbox;
use crate::context::sequencer::Sequencer;
use crate::duties::lock::LockServer;
use crate::duties::roster::{Roster, RosterError};
use crate::duties::task::{TaskFolder, TaskRunners};
use crate::host::disk::{
    DataDirLock, DiskError, Identity, Layout, Located, LockError, SessionMemory, boot_id, create_data_dir,
    highest_fence, machine_id, protect_service_files,
};
use crate::host::selinux;
use crate::host::systemd::has_shutdown_begun;
use crate::host::task::spawn;
use crate::program::http;
use crate::program::installations::report_installations;
use crate::program::inventory::Inspector;
use crate::program::other_updaters::block_updaters_on_order;
use crate::program::pending::PendingReporter;
use crate::program::session::{Router, Security, run_session};
use crate::program::shortcomings::log_shortcomings;
use crate::service::kernel_trial::watch_kernel_trials;
use crate::service::served::report_losses;
use crate::tools::metrics::Metrics;
use crate::tools::releases::Downloader;

/// How long open HTTP requests may continue at shutdown.
const HTTP_GRACE: Duration = Duration::from_secs(1);

/// BOUND: how long a shutdown of the machine waits for `install` to exit.
const INSTALL_GRACE: Duration = Duration::from_secs(5);

/// An error that stops the agent.
#[derive(Debug, thiserror::Error)]
pub enum AppError {
    /// Another agent holds the data folder, or locking it failed.
    #[error(transparent)]
    Lock(#[from] LockError),
    /// The data folder can't be used.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The services can't be managed.
    #[error(transparent)]
    Roster(#[from] RosterError),
    /// A task panicked: a bug.
    #[error("a task of the agent panicked: {0}")]
    Panicked(#[from] tokio::task::JoinError),
}

/// Runs an agent until `shutdown` is cancelled. Services are left running.
///
/// # Errors
/// [`AppError`] names the cause and the fix. Stored data stays intact.
pub async fn run(config: Config, shutdown: CancellationToken) -> Result<(), AppError> {
    log_shortcomings();
    // ORDER: lock first. Preparing the folder removes temporary files, which another agent may still be writing.
    create_data_dir(&config.data_dir)?;
    let _lock = DataDirLock::acquire(&config.data_dir)?;
    let setup = DataDirLock::for_setup(&config.data_dir)?;
    let layout = Layout::prepare(&config.data_dir)?;
    protect_service_files(&layout)?;
    if let Err(problem) = selinux::allow_programs_in(&layout.packages()) {
        tracing::warn!("{problem}");
    }
    let mut memory = SessionMemory::load(&layout)?;
    let node = Arc::new(node_context(&config, &layout, &mut memory)?);
    drop(setup);
    tracing::info!(
        name = %node.name, node_id = %node.node_id, boot_id = %node.boot_id,
        data_dir = %layout.root().display(), version = env!("CARGO_PKG_VERSION"), "agent"
    );
    let assignments = Arc::new(Assignments::load(&config));
    let mut roster = Roster::start(Arc::clone(&node), config.clone(), layout.clone(), Arc::clone(&assignments)).await?;

    let mut tasks = JoinSet::new();
    let (locks, reporter) = (LockServer::open(Arc::clone(&node), &layout)?, Arc::clone(&node));
    tasks.spawn(async move {
        tokio::join!(reporter.sequencer.report_to(&reporter.outbox), locks.run());
    });
    tasks.spawn(TaskRunners::open(&node, &layout, roster.services())?.run());
    let own_groups = config.services.iter().map(|service| service.group.to_string()).collect();
    let packages = TaskFolder::of(&layout).packages();
    let pending = PendingReporter::new(Arc::clone(&node), roster.services(), packages.clone());
    let router = Router::new(
        roster.services(),
        Inspector::new(Arc::clone(&node), Arc::clone(&assignments), own_groups, layout.clone(), pending.scans()),
        assignments,
        &layout,
    );
    tasks.spawn(pending.run(router.wants_pending()));
    tasks.spawn(block_updaters_on_order(router.wants_updaters_blocked()));
    tasks.spawn(report_installations(Arc::clone(&node), packages));
    tasks.spawn(watch_kernel_trials(Arc::clone(&node)));
    tasks.spawn(report_losses(Arc::clone(&node)));
    let http_shutdown = shutdown.child_token();
    let http = config.http.map(|address| {
        spawn(http::serve(
            address,
            config.http_names.clone(),
            roster.services(),
            Arc::clone(&node),
            http_shutdown.clone(),
        ))
    });
    let security = Security::new(&config);
    let session = spawn(run_session(Arc::clone(&node), config.endpoints, memory, security, router));

    rollcall_daemon::systemd::notify_ready();
    let outcome = tokio::select! {
        () = shutdown.cancelled() => Ok(()),
        error = roster.run() => Err(error.into()),
        Some(ended) = tasks.join_next() => ended.map_err(AppError::Panicked),
    };
    await_last_install(&node).await;
    session.abort();
    tasks.shutdown().await;
    roster.shut_down().await;
    if let Some(http) = http {
        http_shutdown.cancel();
        let _ = tokio::time::timeout(HTTP_GRACE, http).await;
    }
    tracing::info!("the agent ends; services are left running");
    outcome
}

/// A hook that ends with `reboot` exits a moment after systemd has begun to stop the agent. Without its exit code, it would
/// run again after the boot.
async fn await_last_install(node: &NodeContext) {
    let is_installing = |sequence: &Sequence| sequence.members.iter().any(|member| member.state.is_installing());
    if node.sequencer.read(is_installing) && has_shutdown_begun().await {
        let ended = node.sequencer.until(|sequence| (!is_installing(sequence)).then_some(()));
        let _ = tokio::time::timeout(INSTALL_GRACE, ended).await;
    }
}

/// Builds the context that all services of this node share.
///
/// # Errors
/// [`DiskError`]
pub(crate) fn node_context(
    config: &Config,
    layout: &Layout,
    memory: &mut SessionMemory,
) -> Result<NodeContext, DiskError> {
    let identity = Identity::load_or_create(layout.root(), machine_id_of(config).as_str())?;
    let journalled = highest_fence(layout)?.max(TaskFolder::of(layout).load_journal()?.fence);
    let boot_id = boot_id()?;
    let Located { locus, is_from_elsewhere } = memory.locate(layout, &identity.place);
    let is_from_elsewhere = is_from_elsewhere && !identity.is_rewritten;
    if is_from_elsewhere {
        tracing::error!(
            node_id = %identity.node_id,
            "the data folder was copied, moved or restored since this node last connected. The agent starts and \
             stops nothing until a peer sends orders"
        );
    }
    if identity.is_new && journalled > Fence::default() {
        tracing::error!(
            "both copies of this node's identity are lost, so it joins as a new node: `rollcall node replace {} {}` gives it \
             the old one's place, `rollcall node remove {}` forgets the old one",
            config.name,
            identity.node_id,
            config.name
        );
    }
    Ok(NodeContext {
        identity_locus: locus,
        fence: FenceFloor::new(journalled, memory.fence()),
        is_confirmed: watch::Sender::new(!is_from_elsewhere),
        ..unconnected_context(config, identity.node_id, boot_id, layout.packages())
    })
}

fn machine_id_of(config: &Config) -> MachineId {
    config.machine_id.clone().map_or_else(machine_id, MachineId::Given)
}

/// The context before anything is known of a cluster. It needs no data folder.
pub(super) fn unconnected_context(
    config: &Config,
    node_id: NodeId,
    boot_id: BootId,
    script_folder: PathBuf,
) -> NodeContext {
    NodeContext {
        name: config.name.clone(),
        node_id,
        identity_locus: String::new(),
        machine_id: machine_id_of(config),
        hosts_peer: config.hosts_peer.clone(),
        boot_id,
        labels: config.labels.clone(),
        units: Mutex::new(config.services.iter().filter_map(|it| Some((it.unit.clone()?, it.group.clone()))).collect()),
        spared_units: config.no_restart.clone(),
        serving_deadline: Duration::from_millis(config.serving_deadline.0),
        data_dir: config.data_dir.clone(),
        feature_level: watch::Sender::new(0),
        losses_changed: tokio::sync::Notify::new(),
        script_folder,
        rebooter: config.rebooter(),
        boot_watch: Default::default(),
        outbox: Outbox::default(),
        fence: FenceFloor::default(),
        is_confirmed: watch::Sender::new(false),
        fetching: tokio::sync::Mutex::default(),
        downloader: Downloader::new(config.download.clone()),
        in_use: Mutex::default(),
        sequencer: Sequencer::new(boot_id),
        sites: Default::default(),
        scan_timing: Default::default(),
        metrics: Metrics::default(),
    }
}
