//! Reboots the machine when an `install` hook asks for it.

use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use rollcall_steps::{FailureReason, Phase, RebootPermission, order_for};

use super::engine::{Engine, failure};
use crate::disk::JournalError;
use crate::driver::Backoff;
use crate::hooks::Exit;
use crate::process::Process;

/// How long to wait for the coordinator to acknowledge the reboot. Otherwise the agent reports it after the reboot.
const REPORT_LIMIT: Duration = Duration::from_secs(5);

/// BOUND: runs of the reboot command. After the last one the step fails, which restarts the service.
const TRIES: u32 = 3;

impl Engine {
    /// Gets permission, drains the other services and runs the reboot command. Retries if the machine stays up.
    pub(super) async fn reboot(&mut self) -> Result<(), JournalError> {
        if !self.may_reboot().await? {
            return Ok(());
        }
        let context = Arc::clone(&self.context);
        self.while_watching_orders(context.node.reboot.drain_others(&context.group)).await?;
        // If the machine stays up, the step ends, which undrains the other services.
        self.reboot_drained().await
    }

    /// Waits for the cluster to decide whether the machine's other services may go down. A refusal fails the step,
    /// which restarts the previous release.
    async fn may_reboot(&mut self) -> Result<bool, JournalError> {
        loop {
            if self.is_end_ordered() {
                return Ok(false);
            }
            let step = self.step();
            let permission = order_for(&step, self.orders.borrow_and_update().as_ref()).map(|order| order.reboot);
            match permission {
                Some(RebootPermission::NotNeeded | RebootPermission::Granted) => return Ok(true),
                Some(RebootPermission::Refused) => {
                    let detail = "the machine has to reboot, and the cluster needs another service on it; the step is tried \
                                  again once the machine can be spared";
                    self.fail(Phase::Rebooting, failure(FailureReason::RebootRefused, detail)).await?;
                    return Ok(false);
                }
                Some(RebootPermission::Awaited) | None => self.orders_changed().await,
            }
        }
    }

    async fn reboot_drained(&mut self) -> Result<(), JournalError> {
        let reached = u32::try_from(self.step().milestones.len()).unwrap_or(u32::MAX);
        let mut replied_count = self.replied_count.subscribe();
        let reported = async move { replied_count.wait_for(|count| *count >= reached).await.map(|_| ()) };
        let _ = self.while_watching_orders(tokio::time::timeout(REPORT_LIMIT, reported)).await?;
        let mut backoff = Backoff::standard();
        let mut last = String::new();
        for _ in 0..TRIES {
            if self.is_end_ordered() {
                return Ok(());
            }
            let pause = match self.while_watching_orders(run_command(&self.context.node.reboot_command.clone())).await?
            {
                Ok(()) => {
                    let patience = Duration::from_millis(self.context.node.reboot_patience.0);
                    last = format!("it is still up {patience:?} after the command succeeded");
                    patience
                }
                Err(why) => {
                    last = why;
                    backoff.next_delay()
                }
            };
            self.while_watching_orders(tokio::time::sleep(pause)).await?;
            tracing::error!(group = %self.context.group, "the machine wasn't rebooted: {last}");
        }
        if self.is_end_ordered() {
            return Ok(());
        }
        let command = &self.context.node.reboot_command;
        let detail =
            format!("reboot_command {command:?} was run {TRIES} times and the machine wasn't rebooted: {last}");
        self.fail(Phase::Rebooting, failure(FailureReason::RebootFailed, detail)).await
    }
}

async fn run_command(command: &[String]) -> Result<(), String> {
    let (program, arguments) = command.split_first().ok_or("it is empty in the agent's config")?;
    tracing::warn!(?command, "rebooting");
    let mut command = Command::new(program);
    command
        .env_remove(crate::cli::JOIN_VARIABLE)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let mut process = Process::spawn(&mut command).await.map_err(|error| error.to_string())?;
    process.exited().await;
    match process.reap().map(Exit::from) {
        Some(Exit::Code(0)) => Ok(()),
        Some(exit) => Err(format!("the command {exit}")),
        None => Err("the command's exit status is unknown".to_owned()),
    }
}
