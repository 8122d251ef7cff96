//! The releases that a group can be moved to.

use std::collections::BTreeMap;

use rollcall_ident::{ReleaseIdent, StableSort as _, natural_key};
use rollcall_proto::v1;
use rollcall_rollout::{Group, State};

/// Merges the listings of the nodes, given by node name, with the releases that the state knows.
pub fn group_releases(
    state: &State,
    group: &Group,
    mut listings: Vec<(String, Result<Vec<String>, String>)>,
) -> v1::GroupReleases {
    let mut answer = v1::GroupReleases { group: group.name.to_string(), ..v1::GroupReleases::default() };
    let mut releases: BTreeMap<ReleaseIdent, v1::AvailableRelease> = BTreeMap::new();
    listings.stable_sort_by_key(|(node, _)| natural_key(node));
    for (node, listing) in listings {
        match listing {
            Ok(idents) => {
                for ident in idents.iter().filter_map(|ident| ident.parse().ok()) {
                    releases.entry(ident).or_default().fetchable_by.push(node.clone());
                }
                answer.answered_nodes.push(node);
            }
            Err(problem) => {
                answer.problems.insert(node, problem);
            }
        }
    }
    for running in state.members(group).filter_map(|(_, service)| service.release.as_ref()) {
        releases.entry(running.bare()).or_default().running_count += 1;
    }
    for channel in state.channels().values() {
        let offered = channel.releases.iter().filter(|(_, it)| it.groups.allow(group.name.as_str()));
        for ident in offered.map(|(ident, _)| ident).filter(|ident| *ident.package() == group.package) {
            releases.entry(ident.clone()).or_default().channels.push(channel.name.to_string());
        }
    }
    for rollout in state.rollouts().values().filter(|rollout| *rollout.target.package() == group.package) {
        releases.entry(rollout.target.bare()).or_default();
    }
    let mut releases = Vec::from_iter(releases);
    releases.stable_sort_by(|(a, _), (b, _)| b.cmp_by_version(a));
    answer.releases.extend(releases.into_iter().map(|(ident, release)| v1::AvailableRelease {
        ident: ident.to_string(),
        quarantined: state.quarantined(&group.name, &ident).is_some(),
        ..release
    }));
    answer
}
