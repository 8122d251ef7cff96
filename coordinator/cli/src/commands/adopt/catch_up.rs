//! Finds out what the group's catch-up does to the nodes that are adopted.

use std::collections::HashMap;

use rollcall_ident::ReleaseIdent;
use rollcall_proto::v1;

use super::Drafts;
use super::finding::Finding;
use super::view::NodeView;
use crate::app::App;
use crate::client::assignments;
use crate::commands::pack::PackRelease;
use crate::guided::{Inspected, package_version};

/// The package versions of the releases that describe these nodes, by ident.
pub(super) fn versions_of(
    found: &[(Inspected, Option<Finding>)],
    drafts: &Drafts,
) -> HashMap<String, v1::PackageVersion> {
    let versions = drafts.iter().filter_map(|(pins, (_, ident))| {
        Some((ident.to_string(), package_version(&packages_of(found), &pins.version)?))
    });
    versions.collect()
}

/// The package version of the group's target, if that is a stored release from a pack. The peers don't know it if
/// version 0.3 has started its rollout.
pub(super) async fn version_of_target(
    target: &ReleaseIdent,
    found: &[(Inspected, Option<Finding>)],
    app: &App,
) -> Option<(String, v1::PackageVersion)> {
    let release = PackRelease::download(&target.bare(), app).await.ok()?;
    Some((release.ident.to_string(), package_version(&packages_of(found), release.setting("version")?)?))
}

fn packages_of(found: &[(Inspected, Option<Finding>)]) -> Vec<&v1::InstalledPackage> {
    found.iter().filter_map(|(node, finding)| node.package(&finding.as_ref()?.pins.package)).collect()
}

/// What the catch-up does to each adopted release, as the peers would decide it.
pub(super) struct CatchUps(HashMap<String, String>);

impl CatchUps {
    /// Asks the peers. If they refuse, so will they refuse the adoption itself, which then reports it.
    pub async fn of(request: &v1::AssignRequest, app: &App) -> Self {
        let request = v1::AssignRequest { dry_run: true, ..request.clone() };
        let answer = app.client.call(request, async |channel, request| assignments(channel).assign(request).await);
        Self(answer.await.map(|answer| answer.catch_ups).unwrap_or_default())
    }

    /// For a group without a target.
    pub fn none() -> Self {
        Self(HashMap::new())
    }

    /// Follows a release that its upload has given another timestamp.
    pub fn rename(&mut self, planned: &ReleaseIdent, uploaded: &ReleaseIdent) {
        let kind = self.0.remove(&planned.to_string());
        self.0.extend(kind.map(|kind| (uploaded.to_string(), kind)));
    }

    /// The note for a new member that runs `release`.
    pub fn note(&self, release: &ReleaseIdent, target: &ReleaseIdent) -> String {
        match self.0.get(&release.to_string()).map(String::as_str) {
            Some("keep") => format!("keeps its version, which is newer than the group's {}", target.version()),
            Some("downgrade") => format!("the group has left this version, so its catch-up downgrades it to {target}"),
            _ => format!("the group's catch-up rolls it to {target}"),
        }
    }

    /// The sentence that tells whether the adoption restarts anything.
    pub fn effect(&self, nodes: &[NodeView], target: Option<&ReleaseIdent>) -> &'static str {
        let Some(target) = target.map(ToString::to_string) else { return "Nothing is restarted." };
        let releases = nodes.iter().filter(|node| node.is_new).filter_map(|node| node.release.as_ref());
        let moves = releases.filter(|release| **release != target).map(|release| self.0.get(release));
        let moves: Vec<_> = moves.map(|kind| kind.map_or("update", String::as_str)).collect();
        if moves.contains(&"downgrade") {
            "The group's catch-up then downgrades some of them."
        } else if moves.contains(&"update") {
            "The group's catch-up then restarts some of them."
        } else {
            "Nothing is restarted."
        }
    }
}
