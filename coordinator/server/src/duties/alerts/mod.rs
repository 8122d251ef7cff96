//! The leader's side of Alertmanager's API v2. `apply` decides what is asked and silenced, and [`crate::duties::outbound`] does
//! the HTTP.
//!
//! # Invariants
//! - The leader asks only while a group's work needs the answer, and logs only what has changed.
//! - No other task waits for Alertmanager.
//! - Text from an alert enters the log only bounded, and without control characters.

mod answer;
mod api;
mod connection;
mod heartbeat;
mod poller;
mod report;
mod selection;
mod silencer;
mod source;
mod survey;
mod text;
mod trial;
mod wanted;

use rollcall_rollout::{AlertCommand, Command};

pub use connection::{Alertmanagers, make_connection};
pub use heartbeat::Heartbeat;
pub use trial::try_all;

use crate::consensus::proposals::propose;
use crate::consensus::raft::Consensus;

/// Asks for alerts and keeps the silences while this peer is the leader. Each new connection starts both again.
pub async fn run(consensus: Consensus) {
    let mut applied = consensus.applied();
    while applied.wait_until(|state| state.alerting().connection.is_some()).await {
        let Some(connection) = applied.current().state.alerting().connection.clone() else { continue };
        let alertmanagers = Alertmanagers::new(consensus.clone(), connection.clone());
        let mut silencer = silencer::Silencer::new(&consensus, &alertmanagers);
        let is_running = tokio::select! {
            biased;
            is_running = applied.wait_until(|state| state.alerting().connection.as_ref() != Some(&connection)) => is_running,
            () = poller::run(&consensus, &alertmanagers) => false,
            () = silencer.run() => false,
        };
        if !is_running {
            return;
        }
        if applied.current().state.alerting().connection.is_none() {
            silencer.expire_all().await;
        }
    }
}

/// Makes the gates wait for new answers. Those in the state may be from before a long time without a leader.
pub async fn distrust_old_answers(consensus: &Consensus) {
    if consensus.state().state.alerting().connection.is_none() {
        return;
    }
    // The read includes what the last leader has logged.
    loop {
        match consensus.read(tokio::time::Instant::now() + api::READ_TIMEOUT).await {
            Ok(view) if view.state.alerting().watches.is_empty() => return,
            Ok(_) if log(consensus, AlertCommand::AskAgain).await => return,
            _ => tokio::time::sleep(crate::consensus::proposals::RETRY_DELAY).await,
        }
    }
}

/// The `createdBy` of this cluster's silences.
fn author_of(consensus: &Consensus) -> String {
    format!("rollcall {}", consensus.cluster_id())
}

async fn log(consensus: &Consensus, command: AlertCommand) -> bool {
    propose(consensus, Command::Alerts(Box::new(command))).await.is_some()
}
