//! Orders say what a node should be doing now. They are derived from the state, so a new leader or session host has
//! nothing to recover.

mod changes;
mod task;

use std::cmp::Ordering;
use std::sync::Arc;

use rollcall_ident::{
    Accepted, Digest, Fence, GroupName, Millis, NodeId, PackageName, ReleaseIdent, Revision, RolloutId,
};

use crate::derived::status::{LockOrder, SequenceOrder, lock};
use crate::model::assignment::AssignedService;
use crate::model::policy::WarningPolicy;
use crate::model::state::{AfterTurnBack, Phase, RebootAnswer, Rollout, RolloutKind, State, Step, Way};
use crate::rules::gates::gate::admit_swap;
use crate::rules::gates::hooks::{lacks_hooks, release_with_hooks};
use crate::rules::schedule::exclusive::blocks_updaters;
use crate::rules::work::candidate::Candidate;
pub use changes::{orders_changed, sessions_opened};
pub use task::{GuardsOrder, KeepGoingOrder, TaskOrder, TaskTurn};

/// All that a node should be doing now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Orders {
    /// The revision they were derived at.
    pub revision: Revision,
    /// One for each group that it declares.
    pub groups: Box<[GroupOrders]>,
    /// The highest fence that the node has reported. An agent that has a lower one has lost data.
    pub highest_fence: Fence,
    /// The lock and the stages of its turn.
    pub machine: MachineOrders,
    /// The services that groups assign to it.
    pub assignments: Box<[AssignedService]>,
    /// The cluster's feature level.
    pub feature_level: u32,
    /// The node's open steps in tasks, oldest first.
    pub tasks: Box<[TaskOrder]>,
    /// An exclusive schedule can patch the machine, so other updaters must not.
    pub blocks_updaters: bool,
}

/// The orders for the whole machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MachineOrders {
    /// The lock that the node holds or waits for. Boxed, because peers keep the orders of every session.
    pub lock: Option<Box<LockOrder>>,
    /// The stage of each service.
    pub sequence: SequenceOrder,
}

/// What it should be doing for one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupOrders {
    /// The group.
    pub group: GroupName,
    /// Its package, or `None` if the group does not exist.
    pub package: Option<PackageName>,
    /// What to fetch and verify, without disturbing anything.
    pub prefetch: Option<PrefetchOrder>,
    /// The step that it holds the token for.
    pub step: Option<StepOrder>,
    /// Requests a health check after another service's step has changed system packages.
    pub check_request: Option<Revision>,
    /// Requests a health check for the turn of another node.
    pub recheck_request: Option<Revision>,
    /// For a service without a release of its own: the release whose hooks it borrows.
    pub hooks_from: Option<Box<PrefetchOrder>>,
    /// The node is drained or returns. Only a step that finishes undrains the service.
    pub stays_drained: bool,
    /// The group is new enough that its releases are closed to the machine's other accounts.
    pub closes_releases: bool,
    /// Whether WARNING counts as healthy.
    pub on_warning: WarningPolicy,
    /// Good samples in a row to become healthy.
    pub success_threshold: u32,
    /// Bad samples in a row to become unhealthy.
    pub failure_threshold: u32,
}

/// A release to fetch and verify.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrefetchOrder {
    /// The release.
    pub release: ReleaseIdent,
    /// The expected digest.
    pub digest: Option<Digest>,
    /// The release's group configuration as TOML, if it has one that is still kept.
    pub config: Option<String>,
    /// For the target of a rollout: that rollout, and the longest time between two reports on a download's progress.
    pub report_to: Option<(RolloutId, Millis)>,
    /// The rollout is not approved yet, so no hook of the release may run.
    pub awaits_approval: bool,
    /// Whether the agent may take the release now, if that changes only the hooks.
    pub may_swap: bool,
}

/// The step that it holds the token for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepOrder {
    /// The rollout.
    pub rollout: RolloutId,
    /// Update, rollback or catch-up.
    pub kind: RolloutKind,
    /// The grant.
    pub fence: Fence,
    /// The attempt.
    pub attempt: u32,
    /// What it ran before.
    pub from: Option<ReleaseIdent>,
    /// The release to install.
    pub to: ReleaseIdent,
    /// The expected digest.
    pub digest: Option<Digest>,
    /// The release's group configuration as TOML, if it has one that is still kept.
    pub config: Option<String>,
    /// How far it may go.
    pub go: Go,
    /// When turning back, end a running `drain` without waiting for it.
    pub cut_drain: bool,
    /// The step's phase in the replicated state.
    pub phase: Phase,
    /// How often it may reboot.
    pub max_reboots: u32,
    /// How often it has rebooted.
    pub reboots: u32,
    /// Requests a health check. The agent's report quotes this revision.
    pub confirm: Option<Revision>,
    /// Kill the stopping process.
    pub kill: bool,
    /// End a running `ready-to-update` or `drain`, and start none.
    pub skip_hooks: bool,
    /// Whether it may reboot the machine.
    pub reboot: RebootLeave,
    /// As in [`Rollout::guards`].
    pub guards: Option<Accepted>,
}

/// Whether a step may reboot its machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RebootLeave {
    /// No permission is needed: the cluster was below feature level 2 when the reboot began.
    NotNeeded,
    /// It has to ask first.
    ToBeAsked,
    /// The reboot is allowed.
    Granted,
    /// The reboot is refused. The agent restarts the earlier release.
    Refused,
}

/// How far an agent may go with its step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Go {
    /// Up to commit point A: ask the service.
    Prepare,
    /// Up to commit point B: drain.
    Drain,
    /// Stop, install, start and verify, without asking again.
    Replace,
    /// The soak is complete: undrain and finish.
    Finish,
    /// Undo what was begun.
    TurnBack,
}

/// The orders for `node`, or `None` if it is not registered.
#[must_use]
pub fn orders_for(state: &State, node: NodeId) -> Option<Orders> {
    let node = state.nodes.get(&node)?;
    let groups = node.services.keys().map(|group| group_orders(state, node.id, group)).collect();
    let machine =
        MachineOrders { lock: lock::order_for(state, node).map(Box::new), sequence: SequenceOrder::of(state, node) };
    Some(Orders {
        revision: state.revision,
        groups,
        machine,
        assignments: state.assigned_services(node),
        highest_fence: node.highest_fence,
        feature_level: state.feature_level,
        tasks: task::task_orders(state, node),
        blocks_updaters: blocks_updaters(state, node),
    })
}

fn group_orders(state: &State, node: NodeId, name: &GroupName) -> GroupOrders {
    let group = state.groups.get(name);
    let policy = group.map(|group| Arc::clone(&group.policy)).unwrap_or_default();
    // Use the token's rollout: a step past commit point B continues even if its rollout has ended.
    let step = state
        .step_of(node)
        .filter(|(own, _)| *own == name)
        .and_then(|(_, id)| state.rollouts.get(&id))
        .and_then(|rollout| Some(step_order(state, rollout, rollout.steps.get(&node)?, policy.max_reboots)));
    let prefetch = state.active_update(name).and_then(|rollout| {
        let step = rollout.steps.get(&node).filter(|step| !step.phase.is_settled())?;
        // INVARIANT I-36: no hook runs with an unapproved release or configuration.
        let awaits_approval = rollout.awaits_own_approval();
        let release = rollout.target_of(step).clone();
        let (digest, config) = (digest_of(state, rollout, step), config_of(state, name, &release));
        let report_to = Some((rollout.id, Millis((policy.progress_deadline.0 / 4).max(1))));
        let node = &state.nodes[&node];
        let service = &node.services[name];
        let may_swap =
            group.is_some_and(|group| admit_swap(&Candidate { state, group, rollout, step, node, service }).is_ok());
        Some(PrefetchOrder { release, digest, config, report_to, awaits_approval, may_swap })
    });
    let (member, service) = (&state.nodes[&node], &state.nodes[&node].services[name]);
    let hooks_from = group.filter(|_| lacks_hooks(member, service)).and_then(|group| {
        let release = release_with_hooks(state, group)?.clone();
        let (digest, config) = (state.digest_to_return(group, &release), config_of(state, name, &release));
        Some(Box::new(PrefetchOrder {
            release,
            digest,
            config,
            report_to: None,
            awaits_approval: false,
            may_swap: false,
        }))
    });
    let resoak_request = state.resoaks_of_member(node, name).into_iter().map(|(_, resoak)| resoak.request).max();
    GroupOrders {
        recheck_request: service.recheck_request(),
        hooks_from,
        stays_drained: member.drain.is_some(),
        closes_releases: group.is_some_and(|group| group.closes_releases),
        group: name.clone(),
        package: group.map(|group| group.package.clone()),
        prefetch,
        step,
        check_request: state.neighbour_request(node, name).max(resoak_request),
        on_warning: policy.on_warning,
        success_threshold: policy.success_threshold,
        failure_threshold: policy.failure_threshold,
    }
}

/// The expected digest of the step's release: the rollout's, or for a rollback the group's.
fn digest_of(state: &State, rollout: &Rollout, step: &Step) -> Option<Digest> {
    match step.way {
        Way::Forward => rollout.digest,
        Way::Back => state.digest_to_return(state.groups.get(&rollout.group)?, rollout.target_of(step)),
    }
}

/// The text of the configuration that goes with a release.
fn config_of(state: &State, group: &GroupName, release: &ReleaseIdent) -> Option<String> {
    state.groups.get(group)?.configs.get(&release.config()?).cloned()
}

/// Whether the step is an update or a rollback for this node. That can differ from the kind of the rollout.
fn kind_of(rollout: &Rollout, step: &Step) -> RolloutKind {
    let is_downgrade = |from: &ReleaseIdent| match from.bare().cmp_by_version(&rollout.target.bare()) {
        // Only the configuration changes. Removing it is an update too.
        Ordering::Equal => rollout.kind == RolloutKind::Rollback && from.config() > rollout.target.config(),
        ordering => ordering.is_gt(),
    };
    match (&step.from, rollout.kind) {
        _ if step.way == Way::Back => RolloutKind::Rollback,
        (Some(from), RolloutKind::Update | RolloutKind::Rollback) if is_downgrade(from) => RolloutKind::Rollback,
        (_, kind) if kind == RolloutKind::CatchUp || kind.is_restart() => kind,
        _ => RolloutKind::Update,
    }
}

fn step_order(state: &State, rollout: &Rollout, step: &Step, max_reboots: u32) -> StepOrder {
    let go = match step.phase {
        _ if step.turn.is_some() => Go::TurnBack,
        Phase::Draining => Go::Drain,
        Phase::Verifying if step.is_finishing => Go::Finish,
        phase if phase.is_past_b() => Go::Replace,
        _ => Go::Prepare,
    };
    StepOrder {
        rollout: rollout.id,
        kind: kind_of(rollout, step),
        fence: step.fence.unwrap_or_default(),
        attempt: step.attempt,
        from: step.from.clone(),
        to: rollout.target_of(step).clone(),
        digest: digest_of(state, rollout, step),
        config: config_of(state, &rollout.group, rollout.target_of(step)),
        go,
        cut_drain: matches!(step.turn, Some(AfterTurnBack::Fail { .. })),
        phase: step.phase,
        max_reboots,
        reboots: step.reboots,
        confirm: state.disruptions[&step.node].check_request(&rollout.group).or(step.legacy_soak.confirmation_asked),
        kill: step.kill_asked,
        guards: rollout.guards.clone(),
        skip_hooks: step.skips_hooks || state.disruptions[&step.node].timed_out.contains(&rollout.group),
        reboot: match step.reboot {
            Some(RebootAnswer::Granted) => RebootLeave::Granted,
            Some(RebootAnswer::Refused) => RebootLeave::Refused,
            None if step.phase == Phase::Rebooting => RebootLeave::NotNeeded,
            None => RebootLeave::ToBeAsked,
        },
    }
}
