//! Fetches rollouts and their plans.

use rollcall_ident::GroupName;
use rollcall_proto::v1;

use crate::display::view::{At, List, PlanView, RolloutView};
use crate::input::args::{ListArgs, ReadArgs, RolloutSubject};
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{read_options, rollouts};
use crate::remote::pages::{OnePage, all_pages};

/// Fetches the plan of a rollout to `target`.
pub async fn fetch_plan(
    group: &GroupName,
    target: String,
    upgrade: Option<v1::PackageUpgrade>,
    read: &ReadArgs,
    app: &App,
) -> Result<At<PlanView>, Failure> {
    let request = v1::PlanRolloutRequest {
        group: group.to_string(),
        target,
        options: read_options(read),
        upgrade,
        ..Default::default()
    };
    request_plan(request, app).await
}

/// Fetches the plan that `request` asks for.
pub async fn request_plan(request: v1::PlanRolloutRequest, app: &App) -> Result<At<PlanView>, Failure> {
    let response = app.client.call(request, async |channel, request| rollouts(channel).plan(request).await).await?;
    Ok(At { revision: response.revision, item: PlanView::from(response) })
}

/// Fetches the rollouts of one group or of all.
pub async fn fetch_all(group: Option<&GroupName>, list: &ListArgs, app: &App) -> Result<List<RolloutView>, Failure> {
    fetch_pages(group, list, app).await
}

/// The same rollouts as any type.
pub async fn fetch_pages<T: From<v1::Rollout>>(
    group: Option<&GroupName>,
    list: &ListArgs,
    app: &App,
) -> Result<List<T>, Failure> {
    let group = group.map(ToString::to_string).unwrap_or_default();
    all_pages(list.limit, async |page_size, page_token| {
        let options = read_options(&list.read);
        let request = v1::ListRolloutsRequest { group: group.clone(), options, page_size, page_token };
        let response = app.client.call(request, async |channel, request| rollouts(channel).list(request).await).await?;
        let items = response.rollouts.into_iter().map(T::from).collect();
        Ok(OnePage { revision: response.revision, items, next_token: response.next_page_token })
    })
    .await
}

/// Fetches one rollout and the cluster time.
pub async fn fetch(subject: &RolloutSubject, read: &ReadArgs, app: &App) -> Result<At<RolloutView>, Failure> {
    let (rollout_id, group) = subject.to_wire();
    let request = v1::GetRolloutRequest { rollout_id, group, options: read_options(read) };
    let response = app.client.call(request, async |channel, request| rollouts(channel).get(request).await).await?;
    let rollout = response.rollout.ok_or_else(|| Failure::incomplete_answer("the rollout"))?;
    Ok(At { revision: response.revision, item: RolloutView::from(rollout).at_moment(response.now.as_ref()) })
}
