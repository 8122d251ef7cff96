//! Says what a task would do on each of its machines. Only for a patch are the agents asked.

use std::collections::BTreeMap;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use rollcall_ident::{Accepted, GroupName, NodeId};
use rollcall_proto::v1;
use rollcall_rollout::{
    BarredVersions, GuardsOrder, Job, KeepGoingOrder, MachineRepair, Node, PatchPlan, RunJob, SkipCause, StartTask,
    State, Stop, hidden_alerts_warning, loss_of_clients, losses_by_needed_units, parallel_limits, service_effects,
};
use tonic::Status;

use super::{ResponseStream, inspection};
use crate::api::calls::Api;
use crate::consensus::raft::Consensus;
use crate::duties::sessions::{NOT_CONNECTED, Sessions};
use crate::host::environment::run_blocking;
use crate::messages::convert;

/// One answer for each machine, in the order in which they become known.
pub(super) fn machine_plans(
    api: &Api,
    sessions: &Sessions,
    state: &State,
    start: &StartTask,
    guards: Option<&Accepted>,
) -> Result<ResponseStream<v1::MachinePlan>, Status> {
    let (mut known, mut to_ask) = (Vec::new(), Vec::new());
    for node in start.nodes.iter().filter_map(|id| state.nodes().get(id)) {
        let too_old = node.ignores_packages_of(&start.job).then_some(SkipCause::AgentTooOld);
        let absence = state.absence_of(node, start.job.kind()).or(too_old);
        match (absence, &*start.job) {
            (Some(cause), _) => known.push(v1::MachinePlan { skipped: cause.to_string(), ..outline(state, node) }),
            (None, Job::Patch(_)) => to_ask.push(node),
            (None, job @ (Job::Run(_) | Job::RunNow(_) | Job::Drain(_))) => {
                let scope = job.planned_scope(state, node, None);
                let drained_groups = running_groups(node, |group| scope.contains(group));
                let mut warnings =
                    if matches!(job, Job::Run(_)) { warnings_on(state, &drained_groups) } else { Vec::new() };
                warnings.extend(refusals_on(node, &drained_groups));
                warnings.extend(
                    convert::warning_of_fewer_guards(node).filter(|_| guards.is_some() && matches!(job, Job::Run(_))),
                );
                // A drain is for work that stops the machine. Whether a command stops anything is unknown.
                if matches!(job, Job::Drain(_) | Job::Run(RunJob { restarts: true, .. })) {
                    warnings.extend(losses_on(state, node, &drained_groups, Stop::Always));
                }
                known.push(v1::MachinePlan { drained_groups, warnings, ..outline(state, node) });
            }
        }
    }
    let known = stream::iter(known).map(Ok);
    let Job::Patch(patch) = &*start.job else { return Ok(known.boxed()) };
    let keeps_going = start.terms.keeps_going;
    let origin = patch.rollback.as_ref().and_then(|rollback| state.tasks().get(&rollback.patch));
    let is_guarded = guards.is_some() && patch.rollback.is_none();
    let leaves_suspects_out = (keeps_going || is_guarded) && !guards.is_some_and(Accepted::has_suspect_versions);
    let mut nodes_by_order: BTreeMap<(BarredVersions, Option<MachineRepair>), Vec<&Node>> = BTreeMap::new();
    for node in to_ask {
        let repair = origin.and_then(|origin| origin.repair_of(state, node.id));
        let barred = if leaves_suspects_out { state.barred_versions_on(node) } else { BarredVersions::new() };
        nodes_by_order.entry((barred, repair)).or_default().push(node);
    }
    let approved = origin.map(|origin| origin.approvals_for_rollback(&start.nodes)).unwrap_or_default();
    let approved: Vec<String> = approved.iter().map(ToString::to_string).collect();
    let mut answers = Vec::new();
    for ((mut barred, repair), nodes) in nodes_by_order {
        let order = keeps_going.then(|| KeepGoingOrder {
            barred: std::mem::take(&mut barred),
            takes_unlisted: false,
            lists_all: patch.staged.is_some(),
            puts_off_risks: start.terms.puts_off_risks,
        });
        let guards = guards.map(|accepted| convert::guards(&GuardsOrder { accepted: accepted.clone(), barred }));
        let query = match &patch.rollback {
            Some(rollback) => convert::rollback_query(&patch.rules, rollback, repair),
            None => convert::patch_query(&patch.rules, &patch.sets, start.like.is_none(), order.as_ref()),
        };
        let refresh = patch.rollback.is_none();
        let query = v1::InventoryQuery {
            patch: Some(v1::PatchQuery { guards, ..query }),
            refresh,
            ..v1::InventoryQuery::default()
        };
        let request = v1::InspectRequest { query: Some(query), ..v1::InspectRequest::default() };
        answers.push(inspection::ask(api, sessions, state, request, None, nodes)?);
    }
    let state = state.clone();
    let job = start.job.clone();
    let asked = stream::select_all(answers)
        .try_filter_map(move |answer| std::future::ready(Ok(planned(&state, &job, answer, is_guarded))))
        .map_ok(move |mut plan| {
            plan.approvals.retain(|group| !approved.contains(group));
            plan
        });
    Ok(known.chain(asked).boxed())
}

/// Adds what a person reads before the start: the effects on the services, and in the last answer the limits of `parallel`.
pub(super) fn explained(
    consensus: Consensus,
    state: State,
    start: StartTask,
    mut answers: ResponseStream<v1::MachinePlan>,
) -> ResponseStream<v1::MachinePlan> {
    Box::pin(async_stream::try_stream! {
        let mut turns = Vec::new();
        let mut answer_count = 0;
        while let Some(mut answer) = answers.try_next().await? {
            answer_count += 1;
            if let Some((node, plan)) = turn_of(&state, &answer) {
                // While it planned, the agent may have reported that its check proves less.
                let latest = consensus.state().state;
                let effects = |node| service_effects(&latest, &start.job, node, plan.as_ref());
                answer.service_effects = latest.nodes().get(&node.id).map(effects).unwrap_or_default();
                turns.push((node.id, plan));
            }
            if answer_count == start.nodes.len() && start.parallel > 1 {
                answer.parallel_limits = limits_of(state.clone(), start.clone(), std::mem::take(&mut turns)).await?;
            }
            yield answer;
        }
    })
}

/// The machine with its plan of a patch, if it takes part.
fn turn_of<'a>(state: &'a State, answer: &v1::MachinePlan) -> Option<(&'a Node, Option<PatchPlan>)> {
    let node = state.nodes().get(&answer.node_id.parse::<NodeId>().ok()?)?;
    let plan = answer.patch.clone().map(convert::parse_plan).transpose().ok()?;
    (answer.skipped.is_empty() && answer.problem.is_empty()).then_some((node, plan))
}

/// It asks the gates for every machine, so it must not block the runtime.
async fn limits_of(
    state: State,
    start: StartTask,
    turns: Vec<(NodeId, Option<PatchPlan>)>,
) -> Result<Vec<String>, Status> {
    let limits = run_blocking(move || {
        let machines = turns.iter().map(|(id, plan)| (&state.nodes()[id], plan.as_ref()));
        parallel_limits(&state, &start.job, start.parallel, machines)
    });
    limits.await.map_err(|error| Status::internal(error.to_string()))
}

/// One warning for each patch whose suspect versions the plan has.
fn warnings_of_suspects(state: &State, node: &Node, plan: &v1::PatchPlan) -> Vec<String> {
    let records = state.suspects_for(node);
    records
        .filter(|(_, suspects)| plan.changes.iter().any(|change| suspects.bars(&change.name, &change.to, node.id)))
        .map(|(id, suspects)| {
            format!("the plan has suspect versions, with which {} broke in {id}: {}", suspects.node, suspects.summary())
        })
        .collect()
}

fn outline(state: &State, node: &Node) -> v1::MachinePlan {
    let needs_approval = |name: &&GroupName| state.groups().get(name).is_some_and(|it| it.policy.approval_required);
    v1::MachinePlan {
        node_id: node.id.to_string(),
        node_name: node.name.to_string(),
        groups: node.services.keys().map(ToString::to_string).collect(),
        approvals: node.services.keys().filter(needs_approval).map(ToString::to_string).collect(),
        ..v1::MachinePlan::default()
    }
}

/// The groups in a turn's scope that have a release.
fn running_groups(node: &Node, is_in_scope: impl Fn(&GroupName) -> bool) -> Vec<String> {
    let running = node.services.iter().filter(|(group, service)| service.release.is_some() && is_in_scope(group));
    running.map(|(group, _)| group.to_string()).collect()
}

/// A turn silences the groups that it drains.
fn warnings_on(state: &State, drained_groups: &[String]) -> Vec<String> {
    let groups = drained_groups.iter().filter_map(|name| state.groups().get(&name.parse::<GroupName>().ok()?));
    groups.filter_map(|group| Some(format!("{}: {}", group.name, hidden_alerts_warning(state, group)?))).collect()
}

/// Why the node's members of these groups say that they can't be drained.
fn refusals_on(node: &Node, groups: &[String]) -> Vec<String> {
    let members = node.services.iter().filter(|(name, _)| groups.iter().any(|group| group == name.as_str()));
    let refusing = members.map(|(name, member)| (name, &member.facts.cannot_drain)).filter(|(_, why)| !why.is_empty());
    refusing.map(|(name, why)| format!("{name} on {} can't be drained now: {why}", node.name)).collect()
}

/// What clients lose while the node's members of these groups are down.
fn losses_on(state: &State, node: &Node, groups: &[String], stop: Stop) -> Vec<String> {
    let members = node.services.iter().filter(|(name, _)| groups.iter().any(|group| group == name.as_str()));
    members.filter_map(|(name, member)| loss_of_clients(state.groups().get(name)?, member, stop)).collect()
}

fn planned(state: &State, job: &Job, answer: v1::InspectResponse, is_guarded: bool) -> Option<v1::MachinePlan> {
    let node = state.nodes().get(&answer.node_id.parse::<NodeId>().ok()?)?;
    let outline = outline(state, node);
    let v1::Inventory { patch, problem, .. } = answer.inventory.unwrap_or_default();
    Some(match patch {
        Some(plan) => {
            let restarts = PatchPlan {
                reboot: plan.reboot.clone(),
                groups: plan.groups.iter().filter_map(|group| group.parse().ok()).collect(),
                restarted_units: plan.restarted_units.clone(),
                ..PatchPlan::default()
            };
            let scope = job.planned_scope(state, node, Some(&restarts));
            let drained_groups = running_groups(node, |group| scope.contains(group));
            let mut warnings = warnings_on(state, &drained_groups);
            warnings.extend(refusals_on(node, &drained_groups));
            warnings.extend(warnings_of_suspects(state, node, &plan));
            warnings.extend(convert::warning_of_fewer_guards(node).filter(|_| is_guarded));
            warnings.extend(match plan.reboot.is_empty() {
                true => losses_on(state, node, &plan.groups, Stop::IfNeeded),
                false => losses_on(state, node, &drained_groups, Stop::Always),
            });
            if plan.reboot.is_empty() {
                let stops = |name: &GroupName| node.services.get(name).is_some_and(|it| !it.facts.switches_in_place);
                let stopped: Vec<GroupName> = restarts.groups.into_iter().filter(stops).collect();
                warnings.extend(losses_by_needed_units(state, node, &plan.restarted_units, &stopped));
            }
            v1::MachinePlan { drained_groups, warnings, patch: Some(plan), ..outline }
        }
        None if problem == NOT_CONNECTED => v1::MachinePlan { skipped: SkipCause::Offline.to_string(), ..outline },
        None if problem.is_empty() => v1::MachinePlan { problem: "its agent has sent no plan".to_owned(), ..outline },
        None => v1::MachinePlan { problem, ..outline },
    })
}
