//! The linter's checks of the release store.

use super::Findings;
use crate::model::state::State;
use crate::model::store::{MAX_RELEASES, Store};

pub(super) fn check_store(state: &State, found: &mut Findings) {
    let Store { releases, removed, .. } = &state.store;
    for release in releases.keys() {
        found.require("I-37", release.config().is_none() && !removed.contains_key(release), || {
            format!("{release} has two records in the store")
        });
    }
    found.require("I-37", releases.len().max(removed.len()) <= MAX_RELEASES, || {
        "the store exceeds its bound".to_owned()
    });
}
