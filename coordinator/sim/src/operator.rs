//! The simulated operator: creates the cluster, issues the scheduled commands, and then follows the advice of
//! `explain`.

mod advice;
mod alerts;
mod backup;
mod growth;
mod nights;
mod placement;
mod recovery;
mod rollbacks;
mod scheduled_nights;
mod tasks;
mod unattended;
mod upgrades;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use rollcall_ident::RolloutId;
use rollcall_proto::v1;
use tokio::time::{Instant, sleep};

use crate::access::Securing;
use crate::call::{self, Caller, Outcome};
use crate::groups::GROUPS;
use crate::judge::Judge;
use crate::peer::address;
use crate::schedule::{Fault, Verb};
use crate::setup::Setup;

/// The stage of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The operator creates the cluster and the groups.
    Setup,
    /// The schedule runs.
    Faults,
    /// The faults have stopped, and the operator completes the rollouts.
    Recovery,
    /// Every node runs the last release.
    Done,
}

/// The state shared between the run and the operator.
pub struct Control {
    /// The current stage.
    pub stage: Cell<Stage>,
    /// The commands to issue, each with its group.
    pub commands: RefCell<VecDeque<(usize, Verb)>>,
    /// The faults that the run must inject.
    pub faults: RefCell<Vec<Fault>>,
    /// The peers whose disks the run must wipe.
    pub emptied: RefCell<Vec<usize>>,
    /// Whether the peers that the cluster has started without were all added.
    pub has_grown: Cell<bool>,
    /// The snapshot that the run must restore.
    pub restores: Cell<Option<Vec<u8>>>,
    /// The node whose machine must stay without power.
    pub absent: Cell<Option<usize>>,
    /// What the operator waits for, shown if the run times out.
    pub waits_for: RefCell<String>,
    /// The node and the group of a service that the operator has repaired by hand.
    pub repaired: Cell<Option<(usize, usize)>>,
    /// The progress of securing the cluster.
    pub securing: Securing,
}

impl Default for Control {
    fn default() -> Self {
        Self {
            stage: Cell::new(Stage::Setup),
            commands: RefCell::default(),
            faults: RefCell::default(),
            emptied: RefCell::default(),
            has_grown: Cell::new(false),
            restores: Cell::new(None),
            absent: Cell::new(None),
            waits_for: RefCell::default(),
            repaired: Cell::new(None),
            securing: Securing::default(),
        }
    }
}

/// The policy's `ready_timeout` and `drain_timeout`.
const HOOK_TIMEOUT_MS: u64 = 20_000;

/// The operator's polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Runs the operator through all stages.
pub async fn run(setup: Rc<Setup>, control: Rc<Control>, judge: Judge) -> turmoil::Result {
    let peers: Vec<_> = (1..=setup.peers).map(|n| address(&format!("p{n}"))).collect();
    let caller = Caller::new(peers, setup.seed, judge.clone());
    let mut operator =
        Operator { setup, control, judge, caller, removed_in_doubt: false, snapshot: None, has_restored: false };
    operator.create_cluster().await;
    operator.control.stage.set(Stage::Faults);
    while operator.control.stage.get() == Stage::Faults {
        let next = operator.control.commands.borrow_mut().pop_front();
        match next {
            Some((group, verb)) => {
                operator.caller.selected = GROUPS[group];
                operator.issue(verb).await;
            }
            None => sleep(POLL_INTERVAL).await,
        }
    }
    match &operator.setup.clone().nights {
        Some(nights) => operator.spend_nights(nights).await,
        None => operator.recover().await,
    }
    operator.control.stage.set(Stage::Done);
    std::future::pending::<()>().await;
    Ok(())
}

struct Operator {
    setup: Rc<Setup>,
    control: Rc<Control>,
    judge: Judge,
    caller: Caller,
    /// Whether the removal of a peer had an unknown outcome.
    removed_in_doubt: bool,
    /// The file from `snapshot save`.
    snapshot: Option<Vec<u8>>,
    has_restored: bool,
}

impl Operator {
    /// Creates the cluster and the groups, and waits for the nodes.
    async fn create_cluster(&mut self) {
        let others: Vec<_> = (2..=self.setup.first_peers()).map(|n| address(&format!("p{n}"))).collect();
        loop {
            let made = call::init(&address("p1"), others.clone()).await;
            self.judge.note("op", format_args!("makes the cluster: {:?}", made.as_ref().map_err(tonic::Status::code)));
            if made.is_ok() {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        let policy = v1::Policy {
            max_parallel: Some(self.setup.max_parallel.to_string()),
            max_unavailable: Some(self.setup.max_unavailable.to_string()),
            healthy_deadline_ms: Some(20_000),
            ready_timeout_ms: Some(HOOK_TIMEOUT_MS),
            drain_timeout_ms: Some(HOOK_TIMEOUT_MS),
            reboot_timeout_ms: Some(30_000),
            progress_deadline_ms: Some(90_000),
            stale_after_ms: Some(self.setup.lost_after_ms / 3),
            lost_after_ms: Some(self.setup.lost_after_ms),
            failure_action: Some(self.setup.failure_action.to_owned()),
            ..self.placement_policy()
        };
        while self.setup.alerts.is_some() && !self.connect_alertmanagers().await {
            sleep(POLL_INTERVAL).await;
        }
        for (index, group) in GROUPS[..self.setup.groups].iter().enumerate() {
            let mut policy = v1::Policy { min_healthy_time_ms: Some(group.min_healthy_ms), ..policy.clone() };
            if let Some(alerts) = self.setup.alerts {
                policy = alerts.extend(index, policy);
            }
            while !matches!(self.caller.apply_group(group.name, group.package, policy.clone()).await, Outcome::Done(_))
            {
                sleep(POLL_INTERVAL).await;
            }
        }
        self.wait_for_nodes().await;
        self.wait_for_sets().await;
        if self.setup.is_secure {
            self.control.securing.request().await;
            self.wait_for_nodes().await;
        }
    }

    async fn wait_for_nodes(&mut self) {
        loop {
            let group = self.caller.group().await;
            let present = group.map_or(0, |group| group.members.iter().filter(|it| it.presence == "present").count());
            if present == self.setup.first_nodes() {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Removes a peer, wipes its disk, and adds it again under a new id.
    async fn replace(&mut self, peer: usize) {
        if self.caller.remove_peer(peer).await {
            self.control.emptied.borrow_mut().push(peer);
            sleep(Duration::from_secs(2)).await;
            self.caller.add_peer(peer).await;
        } else {
            self.removed_in_doubt = true;
        }
    }

    /// Adds back every peer that is neither a voter nor lost.
    async fn complete_peers(&mut self) {
        for peer in (self.caller.lost_peers..self.setup.peers).filter(|_| self.setup.peers > 1).collect::<Vec<_>>() {
            loop {
                match self.caller.is_member(peer).await {
                    Some(true) => break,
                    Some(false) => {}
                    // Do not wipe it: its disk may hold the only copy.
                    None => {
                        self.wait(format!("somebody knows whether p{} is a member", peer + 1)).await;
                        continue;
                    }
                }
                // Complete an interrupted removal.
                self.caller.remove_peer(peer).await;
                self.control.emptied.borrow_mut().push(peer);
                sleep(Duration::from_secs(3)).await;
                let is_added = self.caller.add_peer(peer).await;
                self.wait(format!("p{} is taken in: {is_added}", peer + 1)).await;
            }
        }
    }

    /// Issues a command for the selected group, if it applies.
    async fn issue(&mut self, verb: Verb) {
        match verb {
            Verb::ReplacePeer(peer) => return self.replace(peer).await,
            Verb::AddPeers => return self.add_peers().await,
            Verb::LoseFirstPeers => return self.lose_first_peers(),
            Verb::SaveSnapshot => return self.save_snapshot().await,
            Verb::Restore => return self.restore().await,
            Verb::SteerTask { task, steering } => return self.steer_task(task, steering).await,
            _ => {}
        }
        if let Verb::Repeat(back) = verb {
            // The repeat may be the first copy that arrives.
            self.caller.unanswered(back).into_iter().for_each(|id| self.resume_requested(&id));
        }
        if matches!(
            verb,
            Verb::Hold(_)
                | Verb::Release(_)
                | Verb::Repeat(_)
                | Verb::Revoke(_)
                | Verb::Restart { .. }
                | Verb::Finalize
        ) || matches!(
            verb,
            Verb::TakeOut { .. } | Verb::BringIn(_) | Verb::ForceIn(_) | Verb::LetGo(_) | Verb::StartTask(_)
        ) {
            self.caller.issue(verb, &v1::Rollout::default()).await;
            return;
        }
        let Some(rollout) = self.caller.rollout().await else {
            if let Verb::Start(release) = verb {
                self.caller.start(release).await;
            }
            return;
        };
        self.steer(verb, &rollout).await;
    }

    /// Issues a command, and tells the witnesses whether it pauses or resumes `rollout`.
    async fn steer(&mut self, verb: Verb, rollout: &v1::Rollout) {
        if matches!(verb, Verb::Resume | Verb::Retry | Verb::Abort | Verb::RollBack | Verb::Promote) {
            self.resume_requested(&rollout.rollout_id);
        }
        if let (Verb::Retry, Ok(id)) = (verb, rollout.rollout_id.parse()) {
            self.judge.jobs(|jobs| {
                jobs.retry_requested(id);
                None
            });
        }
        let outcome = self.caller.issue(verb, rollout).await;
        if let (Verb::Pause | Verb::Stop, Outcome::Done(revision)) = (verb, &outcome)
            && let Ok(id) = rollout.rollout_id.parse::<RolloutId>()
        {
            self.judge.witnesses(|witness| witness.pause_acknowledged(id, *revision));
        }
    }

    /// Tells the witnesses that the rollout may no longer be paused.
    fn resume_requested(&self, rollout: &str) {
        let Ok(id) = rollout.parse::<RolloutId>() else { return };
        self.judge.witnesses(|witness| witness.resume_requested(id));
    }

    async fn wait(&mut self, what: String) {
        if *self.control.waits_for.borrow() != what {
            self.judge.note("op", format_args!("waits: {what}"));
            *self.control.waits_for.borrow_mut() = what;
        }
        let until = Instant::now() + Duration::from_secs(1);
        tokio::time::sleep_until(until).await;
    }
}
