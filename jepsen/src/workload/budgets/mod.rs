//! The budgets workload. The sample service runs on six nodes in two zones, and reports replica sets. The [`Operator`]
//! and the [`Caller`]s disrupt it, the [`Mover`] moves replicas, and the [`Repairer`] takes machines away and out.
//!
//! It needs a group with limits above 1, so it can't share a run with the rollout and maintenance workloads.

pub mod mover;
pub mod repairer;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rollcall_proto::v1;
use rollcall_proto::v1::{Health, Phase, RolloutStatus};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::api::Api;
use crate::sample::{GROUP, PACKAGE};
use crate::workload::lock::Caller;
use crate::workload::maintenance::await_idle;
use crate::workload::rollout::{self, Change, ENDS_WITHIN, MIN_HEALTHY_TIME, Operator};
use mover::Mover;
use repairer::{Repairer, Standing};

/// The operations that every run must include.
pub const OPERATIONS: [&str; 9] = ["start", "restart", "lock", "move", "leave", "out", "absent", "return", "in"];

/// The group's `max_parallel` and `max_unavailable`.
pub const GROUP_LIMIT: usize = 2;

/// The group's `max_unavailable_per_set`.
pub const SET_LIMIT: usize = 1;

/// The replica sets.
const SETS: [&str; 3] = ["red", "green", "blue"];

/// The label that names a node's failure domain.
const ZONE: &str = "zone";

/// Where a node stands.
#[derive(Debug, Clone, Copy)]
pub struct Member {
    /// Its name.
    pub node: &'static str,
    /// Its failure domain.
    pub zone: &'static str,
    /// Its sets when the run begins.
    pub first_sets: &'static [&'static str],
    /// Its sets in the last rounds.
    last_sets: &'static [&'static str],
}

/// In the last rounds, each rule alone keeps some members apart:
///
/// | Rule | Members |
/// | --- | --- |
/// | Their set, which one has moved to | `node-2` and `node-3` |
/// | Their zones | `node-3` and `node-5` |
/// | The majority of a set | `node-1`, and `node-6` while it is out |
/// | The majority of the group | `node-3` and `node-4`, while `node-6` is out |
pub const MEMBERS: [Member; 6] = [
    Member { node: "node-1", zone: "a", first_sets: &["blue"], last_sets: &["blue"] },
    Member { node: "node-2", zone: "a", first_sets: &["red"], last_sets: &["red"] },
    Member { node: "node-3", zone: "a", first_sets: &["green"], last_sets: &["red"] },
    Member { node: "node-4", zone: "a", first_sets: &["green"], last_sets: &["green"] },
    Member { node: "node-5", zone: "b", first_sets: &["red", "blue"], last_sets: &["green", "blue"] },
    Member { node: "node-6", zone: "b", first_sets: &["blue"], last_sets: &["blue"] },
];

/// The node that is under repair in the last rounds.
const REPAIRED: &str = "node-6";

/// The nodes that share no set with it in the last rounds.
const UNRELATED: [&str; 3] = ["node-2", "node-3", "node-4"];

/// The pause between two reads while a client waits for the cluster.
const LOOKS_EVERY: Duration = Duration::from_millis(100);

/// The labels of a node.
pub fn labels_of(node: &str) -> BTreeMap<String, String> {
    MEMBERS.iter().filter(|member| member.node == node).map(|it| (ZONE.to_owned(), it.zone.to_owned())).collect()
}

/// Owned names.
pub fn set_of(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

/// Gives all nodes their first release at once, and then turns the budgets on.
pub async fn prepare(operator: &mut Operator) -> Result<()> {
    let api = operator.api();
    let mut spec = rollout::group(GROUP, PACKAGE, MIN_HEALTHY_TIME);
    let policy = spec.policy.get_or_insert_default();
    (policy.max_parallel, policy.max_unavailable) = (Some(MEMBERS.len().to_string()), Some(MEMBERS.len().to_string()));
    api.apply_group(spec.clone()).await?;
    operator.roll(Change::Update).await?;
    let policy = spec.policy.get_or_insert_default();
    (policy.max_parallel, policy.max_unavailable) = (Some(GROUP_LIMIT.to_string()), Some(GROUP_LIMIT.to_string()));
    (policy.max_unavailable_per_set, policy.failure_domain) = (Some(SET_LIMIT.to_string()), Some(ZONE.to_owned()));
    api.apply_group(spec).await
}

/// The clients that end a run, after the faults.
pub struct LastRounds<'a> {
    /// Reads the rollouts.
    pub api: Api,
    /// Starts them.
    pub operator: &'a mut Operator,
    /// Puts the replicas into their last sets.
    pub mover: Mover,
    /// Takes one machine away.
    pub repairer: Repairer,
    /// The callers of all nodes.
    pub callers: Vec<Caller>,
}

impl LastRounds<'_> {
    /// Restarts the group, updates it while one node is under repair, lets that node catch up, and takes locks.
    pub async fn play(mut self) -> Result<()> {
        // A member that an earlier rollout has left down reports no move.
        if !self.operator.is_settled().await {
            self.operator.roll(Change::Update).await?;
        }
        self.mover.finish().await?;
        self.operator.roll(Change::Restart).await?;
        let repaired = tokio::time::timeout(2 * ENDS_WITHIN, self.update_during_repair()).await;
        repaired.with_context(|| format!("the repair of {REPAIRED} has not ended"))??;
        let mut calls = JoinSet::new();
        for caller in self.callers.into_iter().filter(|caller| UNRELATED.contains(&caller.node())) {
            calls.spawn(async move { caller.finish("plain").await });
        }
        calls.join_all().await.into_iter().collect::<Result<()>>()?;
        await_idle(&self.api).await
    }

    async fn update_during_repair(&mut self) -> Result<()> {
        let has_succeeded = |step: &v1::Step| step.phase() == Phase::Succeeded;
        self.repairer.leave(REPAIRED).await?;
        self.repairer.expect_absent(REPAIRED, Standing::Counted).await?;
        self.change_survivors(1, Health::Warning).await?;
        let id = self.operator.start(Change::Update).await.context("the update during the repair did not start")?;
        self.await_rollout("waits although its members warn", waits_or_has_stopped_a_member).await?;
        self.change_survivors(0, Health::Healthy).await?;
        self.await_rollout("waits for the node that is away", waits_or_has_stopped_a_member).await?;
        self.repairer.expect_absent(REPAIRED, Standing::Out).await?;
        self.await_rollout("passes the set that needs its majority", |rollout| {
            rollout.steps.iter().filter(|step| UNRELATED.contains(&step.node_name.as_str())).all(has_succeeded)
        })
        .await?;
        self.repairer.expect_absent(REPAIRED, Standing::Waived).await?;
        let is_over = |rollout: &v1::Rollout| rollout.status() == RolloutStatus::Succeeded;
        let missed = self.await_rollout("ends without the node that is out", is_over).await?.target;
        self.repairer.come_back(REPAIRED, Some(missed)).await?;
        self.await_rollout("catches the node up", |rollout| rollout.rollout_id != id && is_over(rollout)).await?;
        self.repairer.bring_in(REPAIRED).await
    }

    /// Sets the exit code of the health checks, and waits until the cluster knows the health of the nodes that run.
    async fn change_survivors(&self, exit_code: u8, health: Health) -> Result<()> {
        self.repairer.degrade(exit_code)?;
        let is_known = |member: &v1::Member| member.node_name == REPAIRED || member.health() == health;
        // BOUND: the caller limits the time of the whole repair.
        while !self.api.group(GROUP).await?.members.iter().all(is_known) {
            tokio::time::sleep(LOOKS_EVERY).await;
        }
        Ok(())
    }

    /// Waits until the group's latest rollout meets a condition, which `what` describes.
    async fn await_rollout(&self, what: &str, is_met: impl Fn(&v1::Rollout) -> bool) -> Result<v1::Rollout> {
        let deadline = Instant::now() + ENDS_WITHIN;
        loop {
            let rollout = self.api.rollout(GROUP, "").await?.rollout.unwrap_or_default();
            if is_met(&rollout) {
                return Ok(rollout);
            }
            if Instant::now() > deadline {
                bail!("no rollout {what} within {ENDS_WITHIN:?}: {}", self.api.explain(GROUP).await?.trim_end());
            }
            tokio::time::sleep(LOOKS_EVERY).await;
        }
    }
}

/// Whether a budget holds the rollout up before any step, or a step has passed it. The checks find the latter.
fn waits_or_has_stopped_a_member(rollout: &v1::Rollout) -> bool {
    let reason = rollout.waiting_on.as_ref().map(|on| on.reason.as_str());
    let is_blocked = matches!(reason, Some("other_domain" | "set_budget_exhausted"));
    let has_stopped = |step: &v1::Step| matches!(step.phase(), Phase::Verifying | Phase::Succeeded);
    (is_blocked && !rollout.steps.iter().any(|step| step.holds_token)) || rollout.steps.iter().any(has_stopped)
}
