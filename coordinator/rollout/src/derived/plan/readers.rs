//! Says on which members every account can read the files of a rollout's target.

use std::collections::BTreeMap;

use rollcall_ident::{Exposure, Feature, ReleaseAccess, ReleaseIdent, Starter};

use super::notes::{PlanNote, on_members};
use crate::model::state::{Group, Service, State};

/// The kind of these notes.
pub(super) const KIND: &str = "readable";

const READABLE: &str = "every account can read the release's files";

/// The public settings of a release.
type Settings = BTreeMap<String, String>;

/// The notes on the members that don't run `target` yet. `offered` stands in for the settings of one that is not stored.
pub(super) fn on_readable_files(
    state: &State,
    group: &Group,
    target: &ReleaseIdent,
    offered: &Settings,
) -> Vec<PlanNote> {
    let settings = state.store.get(target).map_or(offered, |stored| &stored.settings);
    // The cluster has no manifest of a depot's release, or of one that version 0.7 has uploaded.
    let is_known = !settings.is_empty();
    on_members(state, group, KIND, |node, service| {
        if service.release.as_ref() == Some(target) {
            return String::new();
        }
        if !node.knows(Feature::PrivateReleases) {
            return format!("{READABLE} until the agent is upgraded");
        }
        let access = access_of(service, settings);
        let (starter, is_reported) = starter_of(group, service);
        let cause = match access.exposure(starter, group.closes_releases) {
            None => return String::new(),
            Some(_) if !group.closes_releases => "because the group dates from version 0.7 or earlier",
            Some(Exposure::RunsAsRoot) if !is_reported || (!is_known && starter == Starter::RootAgent) => {
                "if the service runs as root or with DynamicUser="
            }
            Some(Exposure::RunsAsRoot | Exposure::ExistingGroup) => "because the service runs as root",
            Some(Exposure::DynamicUser) => "because the unit has DynamicUser=",
        };
        let remedy = if is_known { "; to close them, name `readers` in" } else { ", unless `readers` is in" };
        format!("{READABLE}, {cause}{remedy} its manifest")
    })
}

/// What the target says about its readers. Without settings, it counts as one from a pack if the present release is.
fn access_of(service: &Service, settings: &Settings) -> ReleaseAccess {
    let user = settings.get(ReleaseAccess::USER_SETTING);
    ReleaseAccess {
        is_from_pack: settings.contains_key("pack") || (settings.is_empty() && !service.facts.pack.is_empty()),
        names_readers: settings.contains_key(ReleaseAccess::READERS_SETTING),
        names_user: user.is_some_and(|user| !user.is_empty() && user != "root"),
    }
}

/// What starts the service, and whether that is known. A unit counts as root's until its agent has reported it.
fn starter_of(group: &Group, service: &Service) -> (Starter, bool) {
    let has_unit = group.assignment.as_ref().is_some_and(|own| own.unit.is_some() || !own.adopted.is_empty());
    match service.facts.starter {
        Starter::RootAgent if has_unit => (Starter::RootUnit, false),
        starter => (starter, true),
    }
}
