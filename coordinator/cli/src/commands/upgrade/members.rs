//! Asks the members of a group what they have installed and are offered.

use rollcall_ident::GroupName;
use rollcall_proto::v1;
use rollcall_upgrades::upgrade::{Group, Member};

use crate::app::App;
use crate::args::ReadArgs;
use crate::commands::node_out;
use crate::commands::pack::bare_release;
use crate::failure::Failure;
use crate::guided::{Inspected, inspect};
use crate::view::{GroupView, OutMemberView};

/// Refreshes the members' package lists. Returns their answers, also as part of the group.
pub(super) async fn refresh(
    name: &GroupName,
    view: &GroupView,
    query: &v1::InventoryQuery,
    is_version_named: bool,
    app: &App,
) -> Result<(Vec<Inspected>, Group), Failure> {
    let out = node_out::fetch_members(name, &ReadArgs::default(), app).await?;
    let mut nodes = ask(v1::InventoryQuery { refresh: true, ..query.clone() }, app).await?;
    // The way back must work while the repositories are down.
    if let Some(problem) = group_of(view, &out, &nodes).unexpected_problem().filter(|_| is_version_named) {
        app.output.note(&format!("warning: {problem}; using the package lists as they are"));
        nodes = ask(query.clone(), app).await?;
    }
    let group = group_of(view, &out, &nodes);
    Ok((nodes, group))
}

pub(super) async fn ask(query: v1::InventoryQuery, app: &App) -> Result<Vec<Inspected>, Failure> {
    inspect(v1::InspectRequest { query: Some(query), ..v1::InspectRequest::default() }, app).await
}

fn group_of(view: &GroupView, out: &[OutMemberView], nodes: &[Inspected]) -> Group {
    let members = view.members.iter().map(|member| {
        let out = out.iter().find(|out| out.node_name == member.node_name);
        let node = nodes.iter().find(|node| node.id == member.node_id);
        Member {
            name: member.node_name.clone(),
            release: member.release.as_deref().and_then(bare_release),
            has_drift: member.drift.is_some(),
            is_left_out: view.left_out_nodes.contains(&member.node_name),
            is_away: member.presence != "present",
            is_out: out.is_some(),
            is_discounted: out.is_some_and(|out| out.discounted),
            answer: node.map_or_else(|| Err("it has just left the group".to_owned()), Inspected::answer),
        }
    });
    Group {
        name: view.name.clone(),
        target: view.target.as_deref().and_then(bare_release),
        is_rolling: view.active_rollout_id.is_some(),
        skips_away: view.policy.offline_policy.as_deref() == Some("skip"),
        members: members.collect(),
    }
}
