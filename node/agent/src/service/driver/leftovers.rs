//! Ends the processes of a supervised service that are outside its process group, such as daemons.
//!
//! Nothing is signalled while the data folder may be a copy, because the processes could belong to another agent.

use rustix::process::Signal;

use super::record::mark_prefix;
use crate::context::service::ServiceContext;
use crate::host::marks::INSTANCE_MARK;
use crate::host::process::{Process, ProcessKey, ignores_signal, kill_all, kill_by_environment, signal_process};
use crate::host::task::spawn_blocking;
use crate::tools::contain::remove_empty_cgroups;

/// The processes that are still in the service's containers.
pub(super) fn find(context: &ServiceContext) -> Vec<ProcessKey> {
    if *context.node.is_confirmed.borrow() { context.containers().members() } else { Vec::new() }
}

/// Sends them the stop signal, and waits for those that do not ignore it.
pub(super) async fn stop(context: &ServiceContext, signal: Signal) {
    let mut members = find(context);
    members.retain(|member| !ignores_signal(member.pid, signal) && signal_process(*member, signal));
    exited(&members).await;
}

/// Completes when all of these processes have exited.
pub(crate) async fn exited(members: &[ProcessKey]) {
    for member in members {
        if let Some(process) = Process::watch(member.pid).filter(|found| found.start_time() == member.start_time) {
            process.exited().await;
        }
    }
}

/// Kills every process that is in the service's containers or carries its mark, and returns their number.
pub(super) async fn kill(context: &ServiceContext) -> usize {
    if !*context.node.is_confirmed.borrow() {
        return 0;
    }
    let (containers, prefix) = (context.containers(), mark_prefix(context.node.node_id, &context.group));
    let killing = move || {
        let count =
            kill_all(|| containers.members()) + kill_by_environment(INSTANCE_MARK, |mark| mark.starts_with(&prefix));
        remove_empty_cgroups();
        count
    };
    spawn_blocking(killing).await.unwrap_or_default()
}
