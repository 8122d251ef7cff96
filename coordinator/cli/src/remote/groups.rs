//! Fetches groups.

use rollcall_proto::v1;

use crate::display::view::{At, GroupView};
use crate::input::args::{ListArgs, ReadArgs};
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{groups, read_options};
use crate::remote::pages::{OnePage, all_pages, in_natural_order};

/// Fetches one group.
pub async fn fetch(name: &str, read: &ReadArgs, app: &App) -> Result<At<GroupView>, Failure> {
    let response = request_group(name, read, app).await?;
    let group = response.group.ok_or_else(|| Failure::incomplete_answer("the group"))?;
    Ok(At { revision: response.revision, item: GroupView::from(group) })
}

/// Fetches one group as the peer sends it.
pub async fn request_group(name: &str, read: &ReadArgs, app: &App) -> Result<v1::GetGroupResponse, Failure> {
    let request = v1::GetGroupRequest { name: name.to_string(), options: read_options(read) };
    app.client.call(request, async |channel, request| groups(channel).get(request).await).await
}

/// Fetches a group that may not exist.
pub async fn find(name: &str, app: &App) -> Result<Option<At<GroupView>>, Failure> {
    match fetch(name, &ReadArgs::default(), app).await {
        Err(failure) if failure.is_refusal("unknown_group") => Ok(None),
        found => found.map(Some),
    }
}

/// Fetches all groups.
pub async fn fetch_all(list: &ListArgs, app: &App) -> Result<crate::display::view::List<GroupView>, Failure> {
    let all = all_pages(None, async |page_size, page_token| {
        let request = v1::ListGroupsRequest { options: read_options(&list.read), page_size, page_token };
        let response = app.client.call(request, async |channel, request| groups(channel).list(request).await).await?;
        let items = response.groups.into_iter().map(GroupView::from).collect();
        Ok(OnePage { revision: response.revision, items, next_token: response.next_page_token })
    });
    Ok(in_natural_order(all.await?, list.limit, |group| &group.name))
}

/// Names what a rollback has left different on the group's members. `doctor` names it too, so a failed call is no failure.
pub async fn note_differences(name: &str, app: &App) {
    let group = request_group(name, &ReadArgs::default(), app).await.ok().and_then(|response| response.group);
    for member in group.into_iter().flat_map(|group| group.members) {
        let differences = member.facts.unwrap_or_default().differences.join(", and ");
        if !differences.is_empty() {
            app.output.note(&format!(
                "{}: not as before: {}",
                member.node_name,
                rollcall_ident::escape_controls(&differences)
            ));
        }
    }
}
