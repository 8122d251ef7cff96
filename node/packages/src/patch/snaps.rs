//! Finds out whether snapd refreshes a snap by itself, which restarts that snap's services.
//!
//! It reads snapd's file, because a question would start the daemon.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use crate::error::Result;
use crate::store::text_of;
use crate::systemd;

pub(super) const STATE_FILE: &str = "/var/lib/snapd/state.json";

#[derive(Deserialize)]
struct State {
    data: Data,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Data {
    snaps: BTreeMap<String, IgnoredAny>,
    config: Value,
}

pub(super) fn are_refreshed() -> Result<bool> {
    let state = text_of(STATE_FILE)?;
    let units = ["snapd.service", "snapd.socket"].map(str::to_owned);
    Ok(!state.is_empty() && has_snap_without_hold(&state) && !systemd::running_among(&units)?.is_empty())
}

/// A hold counts only if it covers all snaps and has no end. A state that can't be read shows no hold.
fn has_snap_without_hold(state: &str) -> bool {
    let Ok(State { data }) = serde_json::from_str(state) else { return true };
    !data.snaps.is_empty() && data.config["core"]["refresh"]["hold"] != "forever"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_hold_without_an_end_stops_the_refreshes() {
        let with_hold = |hold: &str| {
            let config = format!(r#"{{"core": {{"refresh": {{"hold": "{hold}"}}}}}}"#);
            has_snap_without_hold(&format!(
                r#"{{"data": {{"snaps": {{"lxd": {{}}}}, "config": {config}}}, "tasks": {{}}}}"#
            ))
        };
        assert!(with_hold("2027-01-01T00:00:00Z") && !with_hold("forever"));
        assert!(has_snap_without_hold(r#"{"data": {"snaps": {"lxd": {}}}}"#) && has_snap_without_hold("{"));
        assert!(!has_snap_without_hold(r#"{"data": {"seeded": true}}"#));
    }
}
