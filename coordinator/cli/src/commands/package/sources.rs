//! Warns of a promoted release that no member can fetch. The cluster does not know the agents' sources, so it asks them.

use rollcall_ident::ReleaseIdent;
use rollcall_proto::v1;

use crate::display::view::PromotionView;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::packages;
use crate::remote::store::list_stored;

/// Prints and returns a warning for each release that is certainly missing.
pub async fn warn_of_missing(promotion: &PromotionView, app: &App) -> Vec<String> {
    let mut warnings = Vec::new();
    for ident in promotion.idents() {
        // The promotion has taken effect, so a failed check must not fail the command.
        if matches!(may_exist(ident, promotion, app).await, Ok(false)) {
            let warning = format!(
                "nobody has uploaded {ident}, and no member lists it in a depot; check the ident, or run `rollcall package upload`"
            );
            app.output.note(&format!("warning: {warning}"));
            warnings.push(warning);
        }
    }
    warnings
}

async fn may_exist(ident: &str, promotion: &PromotionView, app: &App) -> Result<bool, Failure> {
    let release: ReleaseIdent = ident.parse().map_err(Failure::failed)?;
    if list_stored(app, Some(release.package())).await?.iter().any(|stored| stored.ident == ident) {
        return Ok(true);
    }
    let mut groups: Vec<_> = promotion.followers.iter().map(|follower| follower.group.clone()).collect();
    if groups.is_empty() {
        // An empty name asks all groups.
        groups.push(String::new());
    }
    for group in groups {
        let request = v1::ListPackagesRequest { group, ..Default::default() };
        let listed = app.client.call(request, async |channel, request| packages(channel).list(request).await).await?;
        if listed.groups.iter().any(|group| may_fetch(group, ident)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Each group of the package lists a promoted release. A member with a problem may have a depot that can't be listed.
fn may_fetch(group: &v1::GroupReleases, ident: &str) -> bool {
    let release = group.releases.iter().find(|release| release.ident == ident);
    release.is_some_and(|release| {
        !release.fetchable_by.is_empty() || release.running_count > 0 || !group.problems.is_empty()
    })
}
