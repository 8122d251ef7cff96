//! What a caller asks of an upgrade, and what the group's policy adds.

use rollcall_ident::{GroupName, Millis};

/// The options that choose the versions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VersionOptions {
    /// A version of the service's package, or its beginning.
    pub to: Option<String>,
    /// The group whose versions to take, in place of the policy's.
    pub from: Option<GroupName>,
    /// How long they must have run there, in place of the policy's time.
    pub min_age: Option<Millis>,
    /// A person sees the plan before it starts, so it may take a one-way hop.
    pub allows_one_way: bool,
    /// A schedule asks, so members in trouble have no say in the versions.
    pub is_scheduled: bool,
    /// A schedule waives the age once the followed group has been ahead for this long.
    pub waives_age_after: Option<Millis>,
    /// It takes no new version, and only brings the group's own to the members that lack them.
    pub only_catches_up: bool,
    /// Further groups in which the versions must not have failed.
    pub related_groups: Vec<GroupName>,
    /// A night's paused upgrade, which a newer version may replace.
    pub replaced_rollout: Option<String>,
}

/// Where the versions come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionOrigin {
    /// The members' repositories.
    Newest,
    /// The caller.
    Named(String),
    /// This group, once it has run them for this long.
    ProvenIn(GroupName, Millis),
    /// The group's own release.
    Kept,
}

impl VersionOptions {
    /// `followed` and `min_age` are the policy's. A named version and a change of settings don't wait for the followed group.
    #[must_use]
    pub fn origin(&self, followed: Option<GroupName>, min_age: Millis, changes_settings: bool) -> VersionOrigin {
        let min_age = self.min_age.unwrap_or(min_age);
        match (&self.from, &self.to, followed) {
            _ if self.only_catches_up => VersionOrigin::Kept,
            (Some(group), ..) => VersionOrigin::ProvenIn(group.clone(), min_age),
            (None, Some(version), _) => VersionOrigin::Named(version.trim().to_owned()),
            // The followed group has not tried the newest versions.
            (None, None, Some(_)) if changes_settings => VersionOrigin::Kept,
            (None, None, Some(group)) => VersionOrigin::ProvenIn(group, min_age),
            (None, None, None) => VersionOrigin::Newest,
        }
    }
}
