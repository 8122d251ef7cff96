//! Level 5 reads a group's digests from its retained rollouts.

use rollcall_ident::{Digest, Feature, GroupName, ReleaseIdent, StableSort as _};

use crate::model::state::{RolloutStatus, State};

/// The digest with which the group last reached a release.
pub(crate) fn reached_digest(state: &State, group: &GroupName, release: &ReleaseIdent) -> Option<Digest> {
    if !state.has(Feature::InheritedDigests) || state.has(Feature::PinnedDigests) {
        return None;
    }
    let of_group = state.rollouts.of_group(group).rev().filter(|it| !it.kind.is_restart());
    let mut reached = of_group.filter(|it| it.is_active() || it.status == RolloutStatus::Succeeded);
    reached.find(|it| it.target.bare() == release.bare())?.digest
}

/// Gives each group the digests of the retained rollouts that have begun or succeeded, the newest last.
pub(super) fn pin_retained_digests(state: &mut State) {
    let began = state.rollouts.values().filter(|it| it.begun || it.status == RolloutStatus::Succeeded);
    let mut ids: Vec<_> = began.map(|it| (it.started_at.cluster_time, it.id)).collect();
    ids.stable_sort();
    ids.into_iter().for_each(|(_, id)| state.pin_digest(id));
}
