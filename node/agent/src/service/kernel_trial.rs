//! Watches the trial of a new kernel: it ends the deadline, and tidies up after each turn.
//!
//! `rollcall_packages::KernelTrials` has the files. A patch keeps its kernel or falls back within its turn.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::GroupName;
use rollcall_packages::{
    Error, Folders, KernelTrials, NoFallback, Trial, TrialStage, TrialTerms, present_routes, source_address_for,
};
use rollcall_steps::Sequence;
use tokio::time::{sleep, timeout};

use crate::context::node::NodeContext;
use crate::host::backoff::Backoff;
use crate::host::disk::patch_records;
use crate::host::systemd::is_system_service;
use crate::host::task::spawn_blocking;

/// Nothing that the agent listens to announces a route, or that a name resolves again.
const NETWORK_INTERVAL: Duration = Duration::from_secs(1);

/// Makes one call on the machine's trial.
pub(crate) async fn with_trials<T: Send + 'static>(
    node: &NodeContext,
    call: impl FnOnce(&KernelTrials) -> T + Send + 'static,
) -> T {
    let _changing = node.boot_watch.changing.lock().await;
    let trials = KernelTrials::of(&Folders::for_patches(patch_records(&node.data_dir)));
    match spawn_blocking(move || call(&trials)).await {
        Ok(result) => result,
        // The runtime is shutting down.
        Err(_) => pending().await,
    }
}

/// Pins the running kernel until `release` has passed its trial. Returns the trial's deadline.
pub(crate) async fn pin(node: &NodeContext, release: String) -> Result<Duration, NoFallback> {
    if !is_system_service() {
        return Err(NoFallback::NoService);
    }
    let terms = present_terms(node).await;
    with_trials(node, move |trials| trials.pin(&release, terms)).await
}

/// Sets the next boot up so that `wanted` runs after it. Returns what an operator should know about that.
pub(crate) async fn prepare_reboot(node: &NodeContext, wanted: Option<String>) -> Option<String> {
    // No boot would start this agent, so the deadline of every trial would pass.
    if !is_system_service() {
        return None;
    }
    let terms = present_terms(node).await;
    match with_trials(node, move |trials| trials.prepare_reboot(wanted.as_deref(), terms)).await {
        Ok(is_trial) => is_trial.then(|| "the next boot tries the new kernel once".to_owned()),
        Err(cause) => Some(format!("the new kernel has no fallback, because {cause}")),
    }
}

async fn present_terms(node: &NodeContext) -> TrialTerms {
    let healthy_groups = node.sequencer.read(|sequence| {
        let healthy = sequence.members.iter().filter(|member| member.is_up && member.is_healthy());
        healthy.map(|member| member.group.to_string()).collect()
    });
    let routes = (!has_reached_another_machine(node).await).then(present_routes);
    TrialTerms { deadline: node.serving_deadline, routes, healthy_groups }
}

async fn has_reached_another_machine(node: &NodeContext) -> bool {
    let endpoints = node.boot_watch.reached_peers.borrow().clone();
    for endpoint in endpoints {
        let addresses = tokio::net::lookup_host(endpoint).await.into_iter().flatten();
        let mut addresses = addresses.map(|address| address.ip()).filter(|address| !address.is_loopback());
        if addresses.any(|address| source_address_for(address).is_some_and(|own| own != address)) {
            return true;
        }
    }
    false
}

async fn is_network_back(node: &NodeContext, terms: &TrialTerms) -> bool {
    terms.routes.as_ref().is_some_and(|earlier| earlier.is_subset(&present_routes()))
        || has_reached_another_machine(node).await
}

async fn until_network_is_back(node: &NodeContext, terms: &TrialTerms) {
    while !is_network_back(node, terms).await {
        sleep(NETWORK_INTERVAL).await;
    }
}

/// The first of the trial's groups whose service is not healthy again.
pub(crate) fn unhealthy_group(sequence: &Sequence, terms: &TrialTerms) -> Option<GroupName> {
    let mut members = sequence.members.iter().filter(|member| terms.healthy_groups.contains(&member.group.to_string()));
    members.find(|member| !member.is_up || !member.is_healthy()).map(|member| member.group.clone())
}

/// Runs until the agent ends.
pub(crate) async fn watch_kernel_trials(node: Arc<NodeContext>) {
    let mut backoff = Backoff::standard();
    let mut judged = judge_boot(&node).await;
    // The deadline would reboot the machine in the middle of its work.
    while judged.is_err() && with_trials(&node, KernelTrials::has_deadline).await {
        log_failure(judged);
        sleep(backoff.next_delay()).await;
        judged = judge_boot(&node).await;
    }
    log_failure(judged);
    node.boot_watch.is_judged.send_replace(true);
    loop {
        node.sequencer.until(|sequence| is_between_turns(sequence).then_some(())).await;
        log_failure(settle(&node).await);
        node.sequencer.until(|sequence| (!is_between_turns(sequence)).then_some(())).await;
    }
}

/// Leaves the old kernel the default, because the step that has booted the new one has not succeeded.
pub(crate) async fn give_up_kernel(node: &NodeContext) {
    log_failure(with_trials(node, KernelTrials::give_up).await);
}

fn log_failure(result: Result<(), Error>) {
    if let Err(error) = result {
        tracing::error!(%error, "can't follow the trial of the new kernel");
    }
}

async fn judge_boot(node: &NodeContext) -> Result<(), Error> {
    let Some(trial) = with_trials(node, KernelTrials::follow_boot).await? else { return Ok(()) };
    let network = until_network_is_back(node, &trial.terms);
    let is_new_fallback = trial.fallbacks.last().is_some_and(|fallback| fallback.time_to_network.is_none());
    if trial.stage == TrialStage::Started {
        tracing::info!(kernel = trial.release, "the kernel is on trial, and waits for the network");
        if with_trials(node, KernelTrials::has_deadline).await {
            network.await;
        }
        with_trials(node, KernelTrials::end_deadline).await?;
    } else if trial.stage == TrialStage::FellBack && is_new_fallback {
        tracing::warn!(kernel = trial.release, "the machine has fallen back from this kernel");
        let _ = timeout(trial.terms.deadline, network).await;
        with_trials(node, KernelTrials::note_time_to_network).await?;
    }
    Ok(())
}

/// Whether the orders are current, and no work may reboot the machine.
fn is_between_turns(sequence: &Sequence) -> bool {
    let tasks = &sequence.tasks;
    tasks.has_heard_of(tasks.journal.fence)
        && tasks.turn().is_none()
        && !tasks.is_working(sequence.boot_id)
        && sequence.members.iter().all(|member| member.state.open_step().is_none())
}

/// Keeps a kernel that no patch has judged once its services are healthy, or removes what a turn has left.
async fn settle(node: &NodeContext) -> Result<(), Error> {
    let Some(trial) = with_trials(node, KernelTrials::load).await?.filter(Trial::is_running) else {
        return with_trials(node, KernelTrials::settle).await;
    };
    if trial.stage == TrialStage::NotServing {
        return Ok(());
    }
    let is_well = node.sequencer.until(|sequence| match is_between_turns(sequence) {
        true => unhealthy_group(sequence, &trial.terms).is_none().then_some(true),
        false => Some(false),
    });
    // A person's boot of the kernel has had no deadline, and the only peer answers without a network.
    if is_well.await && is_network_back(node, &trial.terms).await {
        with_trials(node, KernelTrials::keep).await
    } else {
        Ok(())
    }
}
