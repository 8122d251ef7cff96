//! Newtypes that every part of Rollcall shares: idents, names, ids, times.
//!
//! Two numbers that could be swapped are two types here. Parsing is the only way to make a name, so a value of one of
//! these types is well-formed wherever it is met.
//!
//! # Deliberately absent
//! Clocks, randomness and IO. The caller supplies the bytes of a new id.

#![forbid(clippy::disallowed_types, clippy::disallowed_methods)]

mod accepted;
mod access;
mod calendar;
mod cve;
mod databases;
mod endpoint;
mod escape;
mod feature;
mod health_detail;
mod hops;
mod id;
mod known_units;
mod left_out;
mod log_filter;
mod machine;
mod mask;
mod name;
mod node_pattern;
mod order;
mod package_order;
mod package_version;
mod packs;
mod policy_keys;
mod release;
mod release_access;
mod released;
mod risk;
mod safeguards;
mod set_names;
mod setting_change;
mod sort;
mod text;
mod time;
mod trial_failure;
mod unit_name;
mod version;
mod written;

pub use accepted::{Acceptance, Accepted};
pub use access::{KeyId, Pattern, ScheduleName, SecretHash, UserName};
pub use calendar::{Day, Days, Length, StartTime, Week};
pub use cve::CveId;
pub use databases::{has_database_pack, is_database};
pub use endpoint::{Endpoint, EndpointError};
pub use escape::escape_controls;
pub use feature::{FEATURE_LEVEL, Feature, SERVING_LEVEL};
pub use health_detail::NOT_CHECKED_YET;
pub use hops::{Hop, HopBan, HopRules, is_same_series, series_of};
pub use id::{
    BootId, ClusterId, ConfigId, Digest, Fence, FreezeId, NodeId, PeerId, Revision, RolloutId, SessionEpoch, WindowId,
};
pub use known_units::{
    is_dispensable, is_login_session, is_machine_daemon, is_only_listed, is_template_instance,
    needs_restart_for_own_update,
};
pub use left_out::LeftOutReason;
pub use log_filter::normalize_log_filter;
pub use machine::{MachineId, is_same_machine, public_machine_id};
pub use mask::{MASK, has_masked_secret, is_secret_setting, mask_arguments, mask_secrets, setting_has_secret};
pub use name::{ChannelName, GroupName, NodeName, RequestId};
pub use node_pattern::NodePattern;
pub use order::natural_key;
pub use package_order::{
    compare_dpkg_versions, compare_dpkg_with_epochs, compare_rpm_versions, compare_rpm_with_epochs,
};
pub use package_version::{ident_version, is_named};
pub use packs::{SHARED_FUNCTIONS, lacks_data_guard, pack_revision, pack_revisions};
pub use release::{PackageName, ReleaseIdent};
pub use release_access::{Exposure, ReleaseAccess, Starter};
pub use risk::Risk;
pub use safeguards::{Safeguards, Verification};
pub use set_names::{MAX_SETS, SetNames, SetNamesError};
pub use setting_change::SettingChange;
#[doc(hidden)]
pub use sort::StableSort;
pub use time::{ClusterTime, Millis, WallTime};
pub use trial_failure::TrialFailure;
pub use unit_name::UnitName;
pub use version::{PREVIOUS_RELEASE, is_before_previous_release, version_text};
pub use written::refuse_shell_words;

/// The last revision that all packs shared. [`pack_revision`] has that of each pack.
pub const PACK_REVISION: u32 = 3;

/// Why a text isn't a well-formed name, ident, id or duration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{value:?} is not a {what}: {expected}")]
pub struct ParseError {
    /// What was to be parsed, in words.
    pub what: &'static str,
    /// The text as it was given.
    pub value: String,
    /// What would have been accepted.
    pub expected: &'static str,
}

impl ParseError {
    pub(crate) fn new(what: &'static str, value: &str, expected: &'static str) -> Self {
        Self { what, value: value.chars().take(200).collect(), expected }
    }
}
