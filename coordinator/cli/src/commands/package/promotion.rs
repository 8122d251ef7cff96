//! `rollcall package promote` and `demote`.

use rollcall_proto::v1;

use super::follow::Promoted;
use super::{ReleasesArgs, sources};
use crate::display::view::{At, FollowerView, PromotionView};
use crate::flows::similar_channel::warn_of_similar;
use crate::input::args::{DigestArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::channels;

/// The refusal of a promotion whose release is in the channel.
pub(super) const ALREADY_PROMOTED: &str = "already_so";

/// Runs `package promote`.
pub async fn promote(releases: ReleasesArgs, digest: DigestArgs, watch: bool, write: WriteArgs, app: &App) -> Outcome {
    if releases.idents.len() > 1 && digest.digest.is_some() {
        return Err(Failure::Usage("--digest applies to one release: promote each release separately".to_owned()));
    }
    let (ident, more_idents, channel) = releases.resolve(app).await?;
    let unchanged = PromotionView { ident, more_idents, channel, ..PromotionView::default() };
    let promoted = Promoted::new(unchanged.idents(), &unchanged.channel)?;
    let before = if watch { Some(promoted.list_deployments(app).await?) } else { None };
    let request = v1::PromoteRequest {
        ident: unchanged.ident.clone(),
        channel: unchanged.channel.clone(),
        digest: digest.into_wire(),
        options: Some(write.into_wire()),
        more_idents: unchanged.more_idents.clone(),
    };
    let (view, text) = match (send_promotion(request, app).await, before) {
        (Ok(mut view), _) => {
            view.item.warnings = sources::warn_of_missing(&view.item, app).await;
            let text = describe_promotion(&view, watch);
            (view, text)
        }
        // A job is being repeated. If only some of its releases are in the channel, the refusal stands.
        (Err(refusal), Some(before)) if refusal.is_refusal(ALREADY_PROMOTED) => {
            if !unchanged.more_idents.is_empty() && promoted.lacks_one(app).await? {
                return Err(refusal);
            }
            let lines: Vec<_> = unchanged.idents().map(|ident| already_in(ident, &unchanged.channel)).collect();
            (At { revision: before.revision, item: unchanged }, lines.join("\n"))
        }
        (Err(failure), _) => return Err(failure),
    };
    promoted.show(&view, &text, watch, app).await
}

pub(super) async fn send_promotion(request: v1::PromoteRequest, app: &App) -> Result<At<PromotionView>, Failure> {
    let v1::PromoteRequest { ident, channel, more_idents, .. } = request.clone();
    let response = app.client.call(request, async |channel, request| channels(channel).promote(request).await).await;
    warn_of_similar(&channel, &response, app).await;
    let response = response?;
    let item = PromotionView {
        ident,
        more_idents,
        channel,
        started_rollout_ids: response.started_rollout_ids,
        followers: response.followers.into_iter().map(FollowerView::from).collect(),
        effects: response.effects.into(),
        ..PromotionView::default()
    };
    Ok(At { revision: response.revision, item })
}

/// Runs `package demote`.
pub async fn demote(releases: ReleasesArgs, write: WriteArgs, app: &App) -> Outcome {
    let (ident, more_idents, channel) = releases.resolve(app).await?;
    let request = v1::DemoteRequest {
        ident: ident.clone(),
        channel: channel.clone(),
        options: Some(write.into_wire()),
        more_idents: more_idents.clone(),
    };
    let response = app.client.call(request, async |channel, request| channels(channel).demote(request).await).await;
    warn_of_similar(&channel, &response, app).await;
    let response = response?;
    let mut item = PromotionView {
        ident,
        more_idents,
        channel,
        stopped_rollout_ids: response.stopped_rollout_ids,
        effects: response.effects.into(),
        ..PromotionView::default()
    };
    let started = item.effects.iter().filter(|effect| effect.kind == "started");
    item.started_rollout_ids = started.filter_map(|effect| effect.rollout_id.clone()).collect();
    let view = At { revision: response.revision, item };
    app.output.show_change(&view, &describe("demoted out of", &view, false))?;
    Ok(Exit::Done)
}

/// The line of a promotion that is repeated.
pub(super) fn already_in(ident: &str, channel: &str) -> String {
    format!("{ident} is already in {channel}, so this starts no rollout")
}

pub(super) fn describe_promotion(view: &At<PromotionView>, is_watched: bool) -> String {
    let text = describe("promoted into", view, is_watched);
    if is_watched || !view.item.followers.is_empty() || !view.item.started_rollout_ids.is_empty() {
        return text;
    }
    format!("{text}\nnothing is deployed, because no group follows {} with that package", view.item.channel)
}

/// A line for each release, and one for each rollout that it touched.
fn describe(done: &str, view: &At<PromotionView>, is_watched: bool) -> String {
    let At { revision, item } = view;
    let releases = item.idents().map(|ident| format!("{ident} {done} {} at revision {revision}", item.channel));
    releases.chain(item.lines(is_watched)).collect::<Vec<_>>().join("\n")
}
