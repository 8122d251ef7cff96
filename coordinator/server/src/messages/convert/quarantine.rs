//! Quarantined releases, and suspect versions.

use rollcall_ident::{ReleaseIdent, RolloutId};
use rollcall_proto::v1;
use rollcall_rollout::{Quarantine, Suspects};

use super::moment;

/// Converts a quarantine entry with its actor and reason.
pub fn quarantined(release: &ReleaseIdent, quarantine: &Quarantine) -> v1::QuarantinedRelease {
    let Quarantine { at, by, reason, modified_revision, groups } = quarantine;
    v1::QuarantinedRelease {
        ident: release.to_string(),
        by: by.0.clone(),
        reason: reason.without_secrets().to_string(),
        since: Some(moment(*at)),
        modified_revision: modified_revision.0,
        groups: groups.0.iter().map(ToString::to_string).collect(),
    }
}

/// Converts the suspect versions of a patch.
pub fn suspects(rollout: RolloutId, suspects: &Suspects) -> v1::Suspects {
    let versions = suspects.versions.iter().cloned();
    let mut versions: Vec<_> =
        versions.map(|entry| v1::SuspectVersion { name: entry.name, version: entry.version }).collect();
    versions.dedup();
    v1::Suspects {
        rollout_id: rollout.to_string(),
        versions,
        node_name: suspects.node.to_string(),
        reason: match suspects.merged_count() {
            0 => suspects.why.to_string(),
            count => format!("{}; {count} of these versions have broken machines in earlier patches", suspects.why),
        },
        since: Some(moment(suspects.at)),
        modified_revision: suspects.modified_revision.0,
        groups: suspects.groups.0.iter().map(ToString::to_string).collect(),
    }
}
