//! Answers the planner's questions through the API.

use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_planning::{Cluster, Inspected, PackRelease, Stored, bare_release};
use rollcall_proto::v1;
use rollcall_release::recipes::{PrivateFolder, RecipeError};

use super::inspect;
use crate::display::view::GroupView;
use crate::input::args::{ListArgs, ReadArgs};
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{access, channels};
use crate::remote::store::{download_unpacked, list_with};
use crate::remote::{groups, nodes, peers, rollouts};

impl Cluster for App {
    type Error = Failure;

    fn is_refusal(failure: &Failure) -> bool {
        matches!(failure, Failure::Refused { .. })
    }

    async fn time_ms(&self) -> Result<u64, Failure> {
        let status = peers::fetch_status(&ReadArgs::default(), self).await?;
        Ok(status.now.map_or(0, |now| now.cluster_time_ms))
    }

    async fn group(&self, name: &GroupName) -> Result<Option<v1::GetGroupResponse>, Failure> {
        match groups::request_group(name.as_str(), &ReadArgs::default(), self).await {
            Err(failure) if failure.is_refusal("unknown_group") => Ok(None),
            found => found.map(Some),
        }
    }

    async fn nodes(&self, group: &GroupName) -> Result<Vec<v1::Node>, Failure> {
        Ok(nodes::fetch_pages(Some(group), &ReadArgs::default(), self).await?.items)
    }

    async fn rollouts(&self, group: &GroupName) -> Result<Vec<v1::Rollout>, Failure> {
        Ok(rollouts::fetch_pages(Some(group), &ListArgs::default(), self).await?.items)
    }

    async fn stored(&self, package: &str) -> Result<Stored, Failure> {
        stored_releases(Some(package), &ReadArgs::default(), self).await
    }

    async fn release(&self, ident: &ReleaseIdent) -> Result<Result<PackRelease, RecipeError>, Failure> {
        let folder = PrivateFolder::new()?;
        download_unpacked(self, ident, folder.path()).await?;
        Ok(PackRelease::read(ident, folder))
    }

    async fn inspect(&self, query: v1::InventoryQuery) -> Result<Vec<Inspected>, Failure> {
        inspect(v1::InspectRequest { query: Some(query), ..v1::InspectRequest::default() }, self).await
    }

    async fn quarantine(&self) -> Result<Vec<v1::QuarantinedRelease>, Failure> {
        let request = v1::ListQuarantineRequest::default();
        let call = self.client.call(request, async |channel, request| channels(channel).list_quarantine(request).await);
        Ok(call.await?.releases)
    }

    async fn limit(&self) -> Result<Vec<String>, Failure> {
        let call =
            self.client.call(v1::WhoAmIRequest {}, async |channel, request| access(channel).who_am_i(request).await);
        Ok(call.await?.grant.unwrap_or_default().groups)
    }

    fn note(&self, text: &str) {
        self.output.note(text);
    }
}

/// Lists the releases of a package such as `local/web`.
pub async fn stored_releases(package: Option<&str>, read: &ReadArgs, app: &App) -> Result<Stored, Failure> {
    let Some(package) = package.and_then(|package| package.parse().ok()) else { return Ok(Stored::default()) };
    Ok(list_with(app, Some(&package), read).await?.items.into_iter().collect())
}

/// The stored release that holds a group's settings.
pub fn release_of(stored: &Stored, group: &GroupView) -> Option<ReleaseIdent> {
    let running = group.members.iter().filter_map(|member| bare_release(member.release.as_deref()?));
    stored.release_of(group.target.as_deref().unwrap_or_default(), running)
}

/// That release, if it is from a pack and the caller may download it.
pub async fn pack_release_of(stored: &Stored, group: &GroupView, app: &App) -> Result<Option<PackRelease>, Failure> {
    match release_of(stored, group) {
        Some(release) => stored.pack_release(&release, app).await,
        None => Ok(None),
    }
}
