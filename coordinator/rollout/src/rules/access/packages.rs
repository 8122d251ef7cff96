//! The rules for what the groups of one package share: channels and the quarantine.
//!
//! INVARIANT I-35: a promotion or a quarantine counts only for groups within the limit of whoever caused it. `apply` ensures
//! that. These rules refuse a command that would visibly miss a group.

use rollcall_ident::{ChannelName, Feature, GroupName, ReleaseIdent};

use super::authorize::{Rules, Verdict};
use crate::model::access::{KeyHolder, Patterns, Role};
use crate::model::state::{Group, Node, State};
use crate::rules::budget::members::has_say;
use crate::rules::releases::hops::system_package_of;

impl Rules<'_> {
    /// A release needs the rights for each group that takes it from this channel. If there is none, it needs them for its
    /// package.
    pub(super) fn may_change_channel<'r>(
        &self,
        channel: &ChannelName,
        releases: impl IntoIterator<Item = &'r ReleaseIdent>,
    ) -> Verdict {
        self.identity.require(Role::Operator)?;
        for release in releases {
            let follows = |group: &&Group| group.channel.as_ref() == Some(channel);
            let mut followers = self.state.groups_running(release).filter(has_say).filter(follows).peekable();
            if followers.peek().is_none() {
                self.may_speak_for_package(release)?;
            }
            for group in followers {
                if group.policy.auto_start { self.may_start(&group.name) } else { self.may_operate([&group.name]) }?;
            }
        }
        Ok(())
    }

    /// Needs the rights for each group that has a say in the package, and for at least one of its groups.
    pub(super) fn may_speak_for_package(&self, release: &ReleaseIdent) -> Verdict {
        self.may_operate(self.state.groups_running(release).filter(has_say).map(|group| &group.name))?;
        self.covers_any(self.state.groups_running(release))
    }

    /// A quarantine of some groups needs the rights for one of them, and ends only for the caller's.
    pub(super) fn may_end_quarantine(&self, release: &ReleaseIdent) -> Verdict {
        let Some(entry) = self.state.quarantine.get(release).filter(|entry| !entry.groups.allow_all()) else {
            return self.may_speak_for_package(release);
        };
        self.identity.require(Role::Operator)?;
        self.covers_any(self.state.groups_running(release).filter(|group| entry.groups.allow(group.name.as_str())))
    }

    /// What belongs to no group needs a caller without a limit.
    pub(super) fn covers_any<'g>(&self, groups: impl Iterator<Item = &'g Group>) -> Verdict {
        let verdicts = groups.map(|group| self.covers(Some(&group.name)));
        verdicts.reduce(Result::or).unwrap_or_else(|| self.covers(None))
    }
}

impl State {
    /// Whether `limit` covers a group that has a say in the release's package.
    pub(crate) fn has_say_in_package(&self, limit: &Patterns, release: &ReleaseIdent) -> bool {
        self.groups_running(release).filter(has_say).any(|group| limit.allow(group.name.as_str()))
    }

    /// The other groups of the same package whose failures count for `group`.
    #[must_use]
    pub fn groups_trusted_by(&self, group: &Group) -> Vec<GroupName> {
        let is_trusted = |other: &&Group| {
            let release = self.latest_rollout(&other.name).map(|latest| &latest.target);
            release.is_some_and(|release| self.groups_that_trust(&other.name, release).allow(group.name.as_str()))
        };
        let others = self.groups.values().filter(|other| other.package == group.package && other.name != group.name);
        others.filter(is_trusted).map(|other| other.name.clone()).collect()
    }

    /// The groups of other packages that have adopted the same system package, and whose failures count for `group`.
    #[must_use]
    pub fn trusted_groups_with_same_system_package(&self, group: &Group) -> Vec<GroupName> {
        let Some(own) = system_package_of(self, group) else { return Vec::new() };
        let others = self.groups.values().filter(|other| {
            other.package != group.package
                && system_package_of(self, other) == Some(own)
                && self.trusting_among(&other.name, [group].into_iter()).allow(group.name.as_str())
        });
        others.map(|other| other.name.clone()).collect()
    }

    /// The groups for which a failure of `release` in `group` counts.
    ///
    /// An operator can make any rollout of their group fail. The failure therefore counts only for the groups that all its
    /// limited operators may change too.
    pub(crate) fn groups_that_trust(&self, group: &GroupName, release: &ReleaseIdent) -> Patterns {
        self.trusting_among(group, self.groups_running(release))
    }

    /// The same for the failure of a machine, which an operator of any of its groups can cause.
    pub(crate) fn groups_that_trust_machine(&self, node: &Node) -> Patterns {
        let own = || self.groups_of(node).map(|(group, _)| &group.name);
        let limits = own().map(|group| self.trusting_among(group, self.groups.values()));
        let limit = limits.filter(|limit| !limit.allow_all()).reduce(|all, limit| all.or(&limit));
        limit.map_or_else(Patterns::default, |limit| limit.or(&Patterns::only(own())))
    }

    fn trusting_among<'g>(&self, group: &GroupName, candidates: impl Iterator<Item = &'g Group>) -> Patterns {
        if !self.has(Feature::GroupIsolation) || self.is_admin_only(group) {
            return Patterns::default();
        }
        let access = self.access();
        let bearers = access.bearer_keys.values().filter_map(|key| match &access.keys.get(key)?.holder {
            KeyHolder::Bearer { grant, .. } => Some(grant),
            _ => None,
        });
        let grants = access.users.values().map(|user| &user.grant).chain(bearers);
        let limits = grants.filter(|grant| grant.has(Role::Operator)).map(|grant| &grant.groups);
        let limits: Vec<_> = limits.filter(|limit| !limit.allow_all() && limit.allow(group.as_str())).collect();
        match limits.as_slice() {
            [] => Patterns::default(),
            [first, others @ ..] if others.iter().all(|other| other == first) => (*first).clone(),
            _ => {
                let is_shared = |name: &&GroupName| limits.iter().all(|limit| limit.allow(name.as_str()));
                Patterns::only(candidates.map(|it| &it.name).filter(is_shared))
            }
        }
    }
}
