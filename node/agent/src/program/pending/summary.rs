//! Cuts the result of a look down to what the cluster stores.

use std::time::UNIX_EPOCH;

use rollcall_packages::Pending;
use rollcall_steps::PendingUpdates;

/// BOUND: the units that a summary names.
const MAX_UNITS: usize = 20;

/// The units that a patch would restart come first.
pub(super) fn summarize(found: &Result<Pending, String>) -> PendingUpdates {
    let pending = match found {
        Ok(pending) => pending,
        Err(problem) => return PendingUpdates { problem: problem.clone(), ..PendingUpdates::default() },
    };
    let mut units = pending.stale_units.iter().chain(&pending.listed_units).cloned();
    let refreshed = pending.refreshed_at.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    PendingUpdates {
        update_count: pending.update_count,
        security_count: pending.security_count,
        unclassified_count: pending.unclassified_count,
        stale_units: units.by_ref().take(MAX_UNITS).collect(),
        more_stale_count: units.count().try_into().unwrap_or(u32::MAX),
        reboot: pending.reboot.as_ref().map(ToString::to_string).unwrap_or_default(),
        lists_refreshed_at: refreshed.and_then(|since| since.as_secs().try_into().ok()),
        other_updaters: pending.other_updaters.iter().map(|updater| updater.name().to_owned()).collect(),
        problem: String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_of_units_is_cut() {
        let units = |name: &str| (0..15).map(|number| format!("{name}{number}")).collect();
        let pending = Pending { stale_units: units("stale"), listed_units: units("listed"), ..Pending::default() };
        let summary = summarize(&Ok(pending));
        assert_eq!((summary.stale_units.last().unwrap().as_str(), summary.more_stale_count), ("listed4", 10));
    }
}
