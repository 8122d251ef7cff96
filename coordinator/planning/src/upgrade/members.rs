//! Asks the members of a group what they have installed and are offered.

use std::collections::BTreeMap;

use rollcall_proto::v1;
use rollcall_upgrades::upgrade::{Group, Member};

use super::subject::is_present;
use super::{Lists, Subject};
use crate::{Cluster, Inspected, bare_release};

/// Returns the members' answers, also as part of the group.
pub(super) async fn ask<C: Cluster>(
    subject: &Subject,
    query: &v1::InventoryQuery,
    lists: Lists,
    is_version_named: bool,
    cluster: &C,
) -> Result<(Vec<Inspected>, Group), C::Error> {
    let nodes = cluster.nodes(&subject.name).await?;
    let refresh = lists == Lists::Refreshed;
    let mut answers = cluster.inspect(v1::InventoryQuery { refresh, ..query.clone() }).await?;
    let mut group = group_of(subject, &nodes, &answers);
    // The way back must work while the repositories are down.
    if let Some(problem) = group.unexpected_problem().filter(|_| refresh && is_version_named) {
        cluster.note(&format!("warning: {problem}; using the package lists as they are"));
        answers = cluster.inspect(query.clone()).await?;
        group = group_of(subject, &nodes, &answers);
    }
    Ok((answers, group))
}

fn group_of(subject: &Subject, nodes: &[v1::Node], answers: &[Inspected]) -> Group {
    let Subject { name, group, policy, .. } = subject;
    let out: BTreeMap<_, _> = nodes.iter().filter(|node| node.out.is_some()).map(|node| (&node.name, node)).collect();
    let answers: BTreeMap<_, _> = answers.iter().map(|answer| (&answer.id, answer)).collect();
    let is_discounted = |service: &v1::NodeServiceState| service.group == name.as_str() && service.discounted;
    let members = group.members.iter().map(|member| Member {
        name: member.node_name.clone(),
        release: bare_release(&member.release),
        has_drift: member.facts.as_ref().is_some_and(|facts| !facts.drift.is_empty()),
        is_left_out: group.left_out_nodes.contains(&member.node_name),
        is_away: !is_present(member),
        is_out: out.contains_key(&member.node_name),
        is_discounted: out.get(&member.node_name).is_some_and(|node| node.services.iter().any(is_discounted)),
        answer: answers
            .get(&member.node_id)
            .map_or_else(|| Err("it has just left the group".to_owned()), |node| node.answer()),
    });
    Group {
        name: name.to_string(),
        target: bare_release(&group.target),
        is_rolling: !group.active_rollout_id.is_empty(),
        skips_away: policy.offline_policy() == "skip",
        is_scheduled: false,
        replaced_rollout: None,
        members: members.collect(),
    }
}
