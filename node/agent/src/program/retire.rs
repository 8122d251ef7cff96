//! `rollcall-node retire GROUP`: stops and removes a service that is no longer in the agent's config.
//!
//! # Invariants
//! - No agent uses the data folder at the same time.
//! - The service's own data is deleted only on request.
//! - An interrupted run can be repeated, because the journal is removed last.

use std::fs;
use std::future::pending;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_steps::{Hook, ServiceState};

use crate::context::assignments::Assignments;
use crate::context::config::Config;
use crate::context::hook_configs::Configs;
use crate::context::node::NodeContext;
use crate::context::service::{ServiceContext, new_token};
use crate::context::unit_record::UnitRecord;
use crate::host::disk::{
    Claims, DataDirLock, Layout, LockError, ServiceLayout, SessionMemory, keep_highest_fence, read_optional, read_state,
};
use crate::host::process::{Exit, kill_by_environment};
use crate::host::systemd::Bus;
use crate::host::task::spawn_blocking;
use crate::program::app::node_context;
use crate::service::driver::{
    Found, ServiceStartPolicy, StartBlock, StopCaller, StopFailed, Supervisor, find_running, stop_service,
};
use crate::service::removal::{remove_release, uninstall};
use crate::tools::hooks::{HOOK_TOKEN, HookReason};
use crate::tools::releases::{PackageStore, Source};

/// Stops the service's remaining processes and removes its folder.
///
/// # Errors
/// The service is still configured, is unknown or can't be stopped, or an agent is using the data folder.
pub fn run(config: &Config, group: &GroupName, delete_data: bool) -> Result<ExitCode> {
    if config.services.iter().any(|service| service.group == *group) {
        bail!("{group} is still in {}: take its [[service]] out first", config.file.display());
    }
    if Assignments::load(config).accepted().iter().any(|assigned| assigned.group == *group) {
        bail!("{group} still assigns this node: change its [members] with `rollcall group apply` while the agent runs");
    }
    let layout = Layout::open(&config.data_dir).context("this isn't the data folder of an agent that has run")?;
    let groups = layout.groups()?;
    if !groups.contains(group) {
        let names: Vec<&str> = groups.iter().map(GroupName::as_str).collect();
        bail!("{} has nothing of {group}; it has: {}", layout.root().display(), names.join(", "));
    }
    let _lock = match DataDirLock::acquire(layout.root()) {
        Err(LockError::Held { holder, .. }) => bail!(
            "the agent ({holder}) works in {}: stop it, run this again, and start it; the other services keep running",
            layout.root().display()
        ),
        lock => lock?,
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(retire(config, &layout, group, delete_data))?;
    Ok(ExitCode::SUCCESS)
}

async fn retire(config: &Config, layout: &Layout, group: &GroupName, delete_data: bool) -> Result<()> {
    let node = Arc::new(node_context(config, layout, &mut SessionMemory::load(layout)?)?);
    if !*node.is_confirmed.borrow() {
        bail!(
            "{} was copied, moved or restored, so its processes may belong to another agent. Start the agent once: it goes on when \
             the cluster takes the folder for this node's",
            layout.root().display()
        );
    }
    let service = layout.service(group);
    let state = read_state(&service)?;
    let running = find_running(&service, node.node_id, group, node.boot_id, None);
    let release = running.as_ref().map(|found| found.instance.release.clone()).or_else(|| state.current.clone());
    let context = Arc::new(service_context(&node, layout, group, release.as_ref())?);
    end_hook(&state).await;
    if let Some(unit) = &context.unit {
        StartBlock::of(unit).uninstall()?;
        ServiceStartPolicy::of_machine().restore();
        // Best effort: the condition that systemd still knows is always met now.
        let _ = Bus::default().call("Reload", &()).await;
        println!("{group}: {unit} and its packages are left as they are");
    } else {
        stop(&context, running, release.as_ref()).await?;
    }
    remove_releases(&context, layout, &state).await?;
    // CRASH: save the highest fence before the journal that holds it is removed.
    keep_highest_fence(layout)?;
    remove_folder(&service, group, delete_data)?;
    if let Some(step) = state.open_step().filter(|step| !step.opened.reason.is_passive()) {
        let rollout = &step.opened.rollout;
        println!("{group}: a step of {rollout} was open: `rollcall rollout skip {rollout} --node {}`", config.name);
    }
    Ok(())
}

/// Rebuilds the context that the service had while it was configured.
fn service_context(
    node: &Arc<NodeContext>,
    layout: &Layout,
    group: &GroupName,
    release: Option<&ReleaseIdent>,
) -> Result<ServiceContext> {
    let service = layout.service(group);
    let configs = Configs::new(service.root().to_owned(), last_config(&service, release)?);
    Ok(ServiceContext {
        node: Arc::clone(node),
        group: group.clone(),
        configs,
        store: PackageStore::open(&layout.packages())?,
        // Unused: retiring fetches nothing.
        source: Source::Dir(layout.packages()),
        unit: UnitRecord::load(&service).name.parse().ok(),
        process: Default::default(),
        preflight_turn: Arc::default(),
        fresh_checks: Default::default(),
        packages: Default::default(),
        log_file: Default::default(),
        health_check_interval: rollcall_ident::Millis::from_secs(30),
        layout: service,
    })
}

/// Reads the configuration that the hooks last received, since the agent's config no longer has it.
fn last_config(service: &ServiceLayout, release: Option<&ReleaseIdent>) -> Result<toml::Table> {
    let name = match release.and_then(ReleaseIdent::config) {
        Some(id) => format!("config.{id}.toml"),
        None => "config.toml".to_owned(),
    };
    let text = read_optional(&service.root().join(name))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&text).parse().unwrap_or_default())
}

/// Kills a hook that outlived its agent.
async fn end_hook(state: &ServiceState) {
    let Some(mark) = state.open_step().and_then(|step| step.hook).filter(|mark| !mark.ended) else { return };
    let token = mark.token.to_string();
    let _ = spawn_blocking(move || kill_by_environment(HOOK_TOKEN, |found| found == token)).await;
}

/// Stops the service as a step does: `pre-stop`, its signal and time-out, `post-stop`.
async fn stop(context: &Arc<ServiceContext>, running: Option<Found>, release: Option<&ReleaseIdent>) -> Result<()> {
    let group = &context.group;
    let pid = running.as_ref().map(|found| found.instance.pid);
    if let Some(pid) = pid {
        println!("{group}: stopping pid {pid}");
    }
    // Even without a main process, the stop kills leftover children.
    let supervisor = Supervisor::spawn(Arc::clone(context), running);
    let stopped = stop_service(&supervisor, &mut LastStop { context, release }, pending()).await?;
    if pid.is_some() {
        println!("{group}: {}", if stopped.killed { "killed, as it outlived its stop_timeout" } else { "stopped" });
    }
    Ok(())
}

/// The stop of a service that never starts again. It records nothing.
struct LastStop<'a> {
    context: &'a ServiceContext,
    release: Option<&'a ReleaseIdent>,
}

impl StopCaller for LastStop<'_> {
    type Error = StopFailed;

    async fn run_stop_hook(&mut self, hook: Hook) -> Result<(), StopFailed> {
        let context = self.context;
        if let Some(release) = self.release.and_then(|release| context.load(release).ok())
            && let Some(run) = context.hook_run(&release, hook, HookReason::Start, None, new_token())
        {
            let end = run.run().await;
            if end.exit != Exit::Code(0) {
                tracing::warn!(group = %context.group, hook = hook.name(), exit = %end.exit, "{}", end.output.tail);
            }
        }
        Ok(())
    }

    fn owes_post_stop(&self, was_running: bool) -> bool {
        was_running
    }
}

/// Removes the releases that only this service needed.
async fn remove_releases(context: &ServiceContext, layout: &Layout, state: &ServiceState) -> Result<()> {
    let claims = Claims::of_others(layout, &context.group)?;
    for release in state.installed.iter().filter(|release| !claims.in_use.contains(*release)) {
        uninstall(context, release).await;
    }
    let Some(current) = &state.current else { return Ok(()) };
    let others = claims.in_use.iter().chain(&claims.installed);
    if others.into_iter().any(|release| release.package() == current.package()) {
        // Other releases of the package may be prefetched for those services. The agent removes them later.
        return Ok(());
    }
    for release in context.store.releases_of(current) {
        remove_release(context, &release).await;
    }
    Ok(())
}

fn remove_folder(service: &ServiceLayout, group: &GroupName, delete_data: bool) -> Result<()> {
    let linked = fs::read_link(service.data()).ok();
    let left = service.remove(delete_data)?;
    let names: Vec<String> = left.iter().map(|path: &PathBuf| path.display().to_string()).collect();
    match (names.as_slice(), linked) {
        ([], Some(linked)) => {
            println!("{group}: removed; its data was a link to {}, which is still there", linked.display());
        }
        ([], None) => println!("{group}: removed"),
        (names, _) => {
            println!("{group}: removed; its data is still in {}. `--delete-data` deletes that, too", names.join(", "))
        }
    }
    Ok(())
}
