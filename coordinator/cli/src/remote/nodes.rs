//! Fetches nodes.

use rollcall_ident::GroupName;
use rollcall_proto::v1;

use crate::display::view::{At, List, NodeView};
use crate::input::args::{ListArgs, ReadArgs};
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{nodes, read_options};
use crate::remote::pages::{OnePage, all_pages, in_natural_order};

/// Fetches one node by its name or id.
pub async fn fetch(node: &str, read: &ReadArgs, app: &App) -> Result<At<NodeView>, Failure> {
    let request = v1::GetNodeRequest { node: node.to_owned(), options: read_options(read) };
    let response = app.client.call(request, async |channel, request| nodes(channel).get(request).await).await?;
    let node = response.node.ok_or_else(|| Failure::incomplete_answer("the node"))?;
    Ok(At { revision: response.revision, item: NodeView::from(node) })
}

/// The same nodes in the peer's order, as any type.
pub async fn fetch_pages<T: From<v1::Node>>(
    group: Option<&GroupName>,
    read: &ReadArgs,
    app: &App,
) -> Result<List<T>, Failure> {
    let group = group.map(ToString::to_string).unwrap_or_default();
    let all = all_pages(None, async |page_size, page_token| {
        let options = read_options(read);
        let request = v1::ListNodesRequest { group: group.clone(), options, page_size, page_token };
        let response = app.client.call(request, async |channel, request| nodes(channel).list(request).await).await?;
        let items = response.nodes.into_iter().map(T::from).collect();
        Ok(OnePage { revision: response.revision, items, next_token: response.next_page_token })
    });
    all.await
}

/// Fetches the members of one group, or all nodes.
pub async fn fetch_all(group: Option<&GroupName>, list: &ListArgs, app: &App) -> Result<List<NodeView>, Failure> {
    Ok(in_natural_order(fetch_pages::<NodeView>(group, &list.read, app).await?, list.limit, |node| &node.name))
}
