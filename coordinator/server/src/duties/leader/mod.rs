//! Background tasks that run only on the leader:
//!
//! - `planner` proposes the next grants.
//! - `ticker` fires deadlines and alarms.
//! - `host_watch` closes the sessions of unresponsive peers.
//! - `peer_watch` records the status of the voters.
//! - `doctor_watch` records the lasting errors of `doctor`.
//! - `level_watch` raises the feature level.
//! - `hop_watch` records the hops of releases that were stored without them.
//! - `rotate_after_removals` replaces the CA key that a removed peer has.
//! - `hand_over` transfers leadership before the leader's machine is updated.
//! - `send_all` sends notifications.
//! - `alerts::run` asks Alertmanager for alerts, and keeps the silences.
//! - `run_schedules` starts the patches of schedules. It calls the services, so it is passed in.
//!
//! `quorum_watch` also runs on followers, because it must know what happened before its peer was elected.
//!
//! # Invariants
//! - These tasks only propose, and `apply` checks each proposal. A deposed leader that keeps running them can delay
//!   progress but cannot break safety.
//! - Below the serving level, only `level_watch` runs.
//! - An idle cluster writes nothing. Proposals result from changes and deadlines; none is periodic.

mod doctor_watch;
mod hand_over;
mod hop_watch;
mod host_watch;
pub(crate) mod level_watch;
mod peer_watch;
mod planner;
mod quorum_watch;
mod ticker;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rollcall_rollout::State;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::consensus::raft::Consensus;
use crate::duties::ca::rotate_after_removals;
use crate::duties::doctor::Doctor;

/// Runs the leader's tasks whenever this peer is the leader, until `stopping` is cancelled.
pub async fn lead(
    consensus: Consensus,
    doctor: Doctor,
    run_schedules: impl Fn(Consensus) -> BoxFuture<'static, ()>,
    stopping: CancellationToken,
) {
    let mut on_every_peer = JoinSet::new();
    on_every_peer.spawn(quorum_watch::run(consensus.clone()));
    let mut leadership = consensus.leadership();
    loop {
        let term =
            leadership.borrow_and_update().filter(|leadership| leadership.is_me).map(|leadership| leadership.term);
        let mut work = JoinSet::new();
        if term.is_some() {
            let tasks = [
                planner::run(consensus.clone()).boxed(),
                crate::duties::alerts::run(consensus.clone()).boxed(),
                ticker::run(consensus.clone()).boxed(),
                host_watch::run(consensus.clone()).boxed(),
                peer_watch::run(consensus.clone()).boxed(),
                doctor_watch::run(consensus.clone(), doctor.clone()).boxed(),
                rotate_after_removals(consensus.clone()).boxed(),
                hand_over::run(consensus.clone()).boxed(),
                crate::duties::notify::send_all(consensus.clone()).boxed(),
                crate::duties::notify::send_pings(consensus.clone()).boxed(),
                hop_watch::run(consensus.clone()).boxed(),
                run_schedules(consensus.clone()),
            ];
            for task in tasks {
                let mut applied = consensus.applied();
                work.spawn(async move {
                    if applied.wait_until(State::is_at_serving_level).await {
                        task.await;
                    }
                });
            }
            work.spawn(level_watch::run(consensus.clone()));
        }
        let keep_running = tokio::select! {
            changed = leadership.changed() => changed.is_ok(),
            () = stopping.cancelled() => false,
        };
        work.shutdown().await;
        if !keep_running {
            return on_every_peer.shutdown().await;
        }
    }
}
