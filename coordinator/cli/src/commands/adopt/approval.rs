//! `rollcall adopt --approve`: the second person's part in a group with `approval_required`.

use rollcall_ident::{StableSort as _, natural_key};
use rollcall_proto::v1;

use super::view::{AdoptView, NodeView};
use super::{AdoptArgs, check_members};
use crate::display::output::{Tone, cell, table};
use crate::display::view::GroupView;
use crate::flows::guided::say;
use crate::input::args::ListArgs;
use crate::input::failure::{Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::assignments;
use crate::remote::nodes;

pub(super) async fn approve(args: &AdoptArgs, group: Option<&GroupView>, view: &mut AdoptView, app: &App) -> Outcome {
    let name = &args.group;
    let group =
        group.ok_or_else(|| Failure::Failed(format!("there is no group {name}; `rollcall group list` lists them")))?;
    let Some(proposed) = &group.proposed_assignment else {
        return say(&format!("no adoption of {name} waits for an approval"), app);
    };
    let is_new =
        |id: &String| group.assignment.as_ref().and_then(|now| now.adopted.get(id)) != proposed.adopted.get(id);
    let nodes = nodes::fetch_all(None, &ListArgs::default(), app).await?.items.into_iter();
    view.nodes = Vec::from_iter(nodes.filter(|node| is_new(&node.node_id)).filter_map(|node| {
        let adoption = proposed.adopted.get(&node.node_id)?.clone();
        let (unit, release) = (Some(adoption.unit), Some(adoption.release));
        Some(NodeView { node_id: node.node_id, node_name: node.name, unit, release, ..NodeView::default() })
    }));
    view.nodes.stable_sort_by_key(|node| natural_key(&node.node_name));
    let rows = view.nodes.iter().map(|node| {
        [Some(&node.node_name), node.unit.as_ref(), node.release.as_ref()]
            .map(|it| cell(it.map_or("", String::as_str), Tone::Plain))
    });
    let releases = table(app.output.page(), ["NODE", "UNIT", "RELEASE"], &["UNIT", "RELEASE"], rows);
    let by = &proposed.assigned_by;
    args.consent.show(
        &format!("{releases}\n\n{by} has adopted these; `rollcall package download IDENT` shows a release's hooks"),
        app,
    )?;
    view.changed = true;
    if !args.consent.ask("Let these hooks run?")? {
        return say("dry run: nothing was approved", app);
    }
    // The approval is for what was shown.
    let expected_revision = args.write.expected_revision.or(Some(view.revision));
    let options = Some(crate::input::args::WriteArgs { expected_revision, ..args.write.clone() }.into_wire());
    let request = v1::ApproveAssignmentRequest { group: name.to_string(), options };
    view.revision =
        app.client.call(request, async |channel, it| assignments(channel).approve(it).await).await?.revision;
    check_members(name, view, app).await
}
