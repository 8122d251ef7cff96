//! The simulated operator: creates the cluster, issues the scheduled commands, and then drives all rollouts to
//! completion.

mod backup;
mod placement;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use rollcall_ident::RolloutId;
use rollcall_proto::v1;
use tokio::time::{Instant, sleep};

use crate::access::Securing;
use crate::call::{self, Caller, Outcome};
use crate::groups::{GROUPS, LAST_RELEASE};
use crate::judge::{Judge, Violation};
use crate::peer::address;
use crate::schedule::Verb;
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
    /// The peers whose disks the run must wipe.
    pub emptied: RefCell<Vec<usize>>,
    /// The snapshot that the run must restore.
    pub restores: Cell<Option<Vec<u8>>>,
    /// The node whose machine must stay without power.
    pub absent: Cell<Option<usize>>,
    /// What the operator waits for, shown if the run times out.
    pub waits_for: RefCell<String>,
    /// Whether a command has broken a service for good. Only the final rollout repairs it.
    pub has_broken_service: Cell<bool>,
    /// The progress of securing the cluster.
    pub securing: Securing,
}

impl Default for Control {
    fn default() -> Self {
        Self {
            stage: Cell::new(Stage::Setup),
            commands: RefCell::default(),
            emptied: RefCell::default(),
            restores: Cell::new(None),
            absent: Cell::new(None),
            waits_for: RefCell::default(),
            has_broken_service: Cell::new(false),
            securing: Securing::default(),
        }
    }
}

/// The number of recent writes resent after the faults, to check that their outcomes survived.
const REPEATED: usize = 6;

/// Polls of about a second, after which an unhealthy service outside any step counts as left down.
const LEFT_DOWN_POLLS: u32 = 10;

/// Polls after which idle groups count as deadlocked. This exceeds an agent's longest reconnect delay plus the last locks.
const DEADLOCK_POLLS: u32 = 75;

/// The operator's polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Runs the operator through all stages.
pub async fn run(setup: Rc<Setup>, control: Rc<Control>, judge: Judge) -> turmoil::Result {
    let peers: Vec<_> = (1..=setup.peers).map(|n| address(&format!("p{n}"))).collect();
    let caller = Caller::new(peers, setup.seed, judge.clone());
    let mut operator = Operator { setup, control, judge, caller, removed_in_doubt: false, snapshot: None };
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
    operator.recover().await;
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
}

impl Operator {
    /// Creates the cluster and the groups, and waits for the nodes.
    async fn create_cluster(&mut self) {
        let others: Vec<_> = (2..=self.setup.peers).map(|n| address(&format!("p{n}"))).collect();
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
            ready_timeout_ms: Some(20_000),
            drain_timeout_ms: Some(20_000),
            reboot_timeout_ms: Some(30_000),
            progress_deadline_ms: Some(90_000),
            stale_after_ms: Some(self.setup.lost_after_ms / 3),
            lost_after_ms: Some(self.setup.lost_after_ms),
            failure_action: Some(self.setup.failure_action.to_owned()),
            ..self.placement_policy()
        };
        for group in &GROUPS[..self.setup.groups] {
            let policy = v1::Policy { min_healthy_time_ms: Some(group.min_healthy_ms), ..policy.clone() };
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

    /// Adds back every peer that is not a voter.
    async fn complete_peers(&mut self) {
        for peer in (0..self.setup.peers).filter(|_| self.setup.peers > 1).collect::<Vec<_>>() {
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
            Verb::SaveSnapshot => return self.save_snapshot().await,
            Verb::Restore => return self.restore().await,
            _ => {}
        }
        if let Verb::Repeat(back) = verb {
            // The repeat may be the first copy that arrives.
            self.caller.unanswered(back).into_iter().for_each(|id| self.resume_requested(&id));
        }
        if matches!(verb, Verb::Hold(_) | Verb::Release(_) | Verb::Repeat(_) | Verb::Revoke(_) | Verb::Restart { .. })
            || matches!(verb, Verb::TakeOut { .. } | Verb::BringIn(_))
        {
            self.caller.issue(verb, &v1::Rollout::default()).await;
            return;
        }
        let Some(rollout) = self.caller.rollout().await else {
            if let Verb::Start(release) = verb {
                self.caller.start(release).await;
            }
            return;
        };
        let Ok(id) = rollout.rollout_id.parse::<RolloutId>() else { return };
        if matches!(verb, Verb::Resume | Verb::Retry | Verb::Abort | Verb::Promote) {
            self.resume_requested(&rollout.rollout_id);
        }
        let outcome = self.caller.issue(verb, &rollout).await;
        if let (Verb::Pause | Verb::Stop, Outcome::Done(revision)) = (verb, &outcome) {
            self.judge.witnesses(|witness| witness.pause_acknowledged(id, *revision));
        }
    }

    /// Repairs the cluster and completes the open rollouts. Then one more rollout of each group must succeed.
    async fn recover(&mut self) {
        self.complete_peers().await;
        if self.setup.placement.is_some() {
            self.return_nodes().await;
        } else {
            for back in 0..REPEATED {
                self.issue(Verb::Repeat(back)).await;
            }
            for node in 0..self.setup.nodes {
                self.caller.issue_until_known(Verb::Release(node)).await;
            }
        }
        for group in
            GROUPS[..self.setup.groups].iter().filter(|_| self.control.has_broken_service.get()).collect::<Vec<_>>()
        {
            self.caller.selected = *group;
            while self.caller.rollout().await.is_some() {
                self.issue(Verb::Stop).await;
            }
        }
        if !self.control.has_broken_service.get() {
            self.complete_rollouts(false).await;
        }
        if self.removed_in_doubt {
            // A new leader completes its predecessor's membership change, which may have happened only now.
            self.complete_peers().await;
        }
        self.prepare_last_rollout().await;
        for group in &GROUPS[..self.setup.groups] {
            self.caller.selected = *group;
            while !matches!(self.caller.start(LAST_RELEASE).await, Outcome::Done(_)) {
                self.wait(format!("the last rollout of {} to start", group.name)).await;
            }
        }
        self.complete_rollouts(true).await;
        self.await_catch_up().await;
        for group in &GROUPS[..self.setup.groups] {
            self.caller.selected = *group;
            let members = self.caller.group().await.unwrap_or_default().members;
            let last = group.release(LAST_RELEASE).to_string();
            if members.len() != self.setup.nodes || members.iter().any(|member| member.release != last) {
                let run: Vec<_> = members.iter().map(|member| (&member.node_name, &member.release)).collect();
                self.judge.report(Violation::new("R5", format_args!("after the last rollout, nodes run {run:?}")));
            }
        }
    }

    /// Drives the rollouts of all groups until none is active. Only the final ones must succeed.
    async fn complete_rollouts(&mut self, is_final: bool) {
        let (mut resumed, mut blocked_polls) = (BTreeSet::new(), 0);
        loop {
            let (mut active, mut statuses) = (Vec::new(), Vec::new());
            for group in &GROUPS[..self.setup.groups] {
                self.caller.selected = *group;
                if let Some(rollout) = self.caller.rollout().await {
                    statuses.push(self.assist(&rollout, &mut resumed).await);
                    active.push(rollout);
                }
            }
            if active.is_empty() {
                return;
            }
            let blocked = active.iter().find(|rollout| waits_for(rollout, &["machine_needed", "token_elsewhere"]));
            if blocked.is_some() {
                self.judge.count("waits for the other group");
            }
            // A lock on a node whose service was left down lasts until a rollout starts that service.
            // Such a service also uses the budgets, and keeps an updated dependent unhealthy.
            let needs_member = |rollout: &&v1::Rollout| {
                waits_for(rollout, &["budget_exhausted", "majority_needed", "node_locked"])
                    || waits_for(rollout, &["set_budget_exhausted", "sets_unknown", "other_domain"])
                    || rollout.pause_causes.iter().any(|cause| cause == "member_unhealthy")
            };
            let blocked = blocked.or(active.iter().find(needs_member));
            let is_idle = active.iter().flat_map(|rollout| &rollout.steps).all(|step| !step.holds_token);
            match blocked.filter(|_| is_idle && !is_final) {
                Some(rollout) => {
                    blocked_polls += 1;
                    self.resolve_block(rollout, blocked_polls).await;
                }
                None => blocked_polls = 0,
            }
            self.wait(statuses.join("; ")).await;
        }
    }

    /// Handles a rollout that has waited for a budget or a machine for `polls` polls, with no step running in either group.
    ///
    /// That is correct only if a service was left down and uses its group's budget. The operator then stops the rollout,
    /// and the final rollout repairs the service. If all services are healthy, the groups are deadlocked (R15).
    async fn resolve_block(&mut self, rollout: &v1::Rollout, polls: u32) {
        let all_healthy =
            (0..self.setup.groups).all(|group| self.judge.for_group(group).healthy_count() == self.setup.nodes);
        if all_healthy && polls >= DEADLOCK_POLLS {
            let detail = format!("{} waits for a group that is healthy and idle", rollout.rollout_id);
            self.judge.report(Violation::new("R15", detail));
        } else if !all_healthy && polls >= LEFT_DOWN_POLLS {
            self.caller.issue(Verb::Stop, rollout).await;
        }
    }

    /// Resumes, retries or promotes a rollout if it needs that. Returns its status in words.
    async fn assist(&mut self, rollout: &v1::Rollout, resumed: &mut BTreeSet<String>) -> String {
        let waits = rollout.waiting_on.as_ref().map(|it| format!("{}: {}", it.reason, it.detail)).unwrap_or_default();
        let causes = rollout.pause_causes.join(", ");
        match rollout.status() {
            v1::RolloutStatus::Paused if causes.is_empty() => {
                self.judge
                    .report(Violation::new("R13", format_args!("{} is paused without a cause", rollout.rollout_id)));
            }
            v1::RolloutStatus::Paused if rollout.pause_causes.iter().any(|cause| cause.ends_with("_failed")) => {
                // If a member became unhealthy after its step, there is no step to retry.
                if let Outcome::Refused(_) = self.unblock(Verb::Retry, rollout).await {
                    self.unblock(Verb::Resume, rollout).await;
                }
            }
            v1::RolloutStatus::Paused => {
                // Abort at the second progress deadline. Only a rollback restarts a node that a skipped step left
                // down.
                let is_stuck = causes == "progress_deadline" && !resumed.insert(rollout.rollout_id.clone());
                let turned = is_stuck && matches!(self.unblock(Verb::Abort, rollout).await, Outcome::Done(_));
                if !turned {
                    self.unblock(Verb::Resume, rollout).await;
                }
            }
            v1::RolloutStatus::AwaitingPromotion => {
                self.unblock(Verb::Promote, rollout).await;
            }
            v1::RolloutStatus::Running | v1::RolloutStatus::RollingBack => {
                let is_held = rollout.steps.iter().any(|step| step.holds_token);
                if waits.is_empty() && !is_held {
                    self.judge.note("op", format_args!("{} says nothing of what it waits for", rollout.rollout_id));
                }
            }
            _ => {}
        }
        format!("{} is {:?} {causes} {waits}", rollout.rollout_id, rollout.status())
    }

    async fn unblock(&mut self, verb: Verb, rollout: &v1::Rollout) -> Outcome {
        self.resume_requested(&rollout.rollout_id);
        self.caller.issue(verb, rollout).await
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

fn waits_for(rollout: &v1::Rollout, reasons: &[&str]) -> bool {
    rollout.waiting_on.as_ref().is_some_and(|on| reasons.contains(&on.reason.as_str()))
}
