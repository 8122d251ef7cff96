//! Which release a group takes from its channel. `apply` decides with these functions and `promote` reports with them.

use std::collections::BTreeMap;

use rollcall_ident::{ChannelName, GroupName, ReleaseIdent, RolloutId};

use crate::model::access::Patterns;
use crate::model::answer::Rejection;
use crate::model::policy::UpdateCondition;
use crate::model::state::{Group, State};
use crate::rules::releases::downgrade::check_way_back;

/// What a promotion did to one group that follows the channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PromotionEffect {
    /// The group.
    pub group: GroupName,
    /// The release that the group moves to or stays at.
    pub target: Option<ReleaseIdent>,
    /// The rollout that the promotion started, or why it started none.
    pub outcome: Result<RolloutId, StayReason>,
}

/// Why a promotion does not move a group.
#[derive(Debug, Clone, PartialEq, Eq, strum::IntoStaticStr, thiserror::Error)]
#[strum(serialize_all = "snake_case")]
pub enum StayReason {
    /// The policy has `auto_start = false`.
    #[error("auto_start is false; use `rollcall rollout start`")]
    AutoStartOff,
    /// The channel has no usable release of the group's package.
    #[error("the channel has no release of its package outside quarantine")]
    NoRelease,
    /// The promoted release is the group's target.
    #[error("this release is already its target")]
    AlreadyTarget,
    /// The group's target is newer.
    #[error("its target {0} is newer; use `rollcall rollout start` to downgrade")]
    TargetIsNewer(ReleaseIdent),
    /// The channel's newest release was denied, rolled back or passed over by an operator.
    #[error("the channel's newest release is {0}, which was declined for this group; use `rollcall rollout start`")]
    HeadDeclined(ReleaseIdent),
    /// The caller has no rights for the group.
    #[error("the promotion counts only for {0}")]
    OutsideLimit(Patterns),
    /// The rollout could not start.
    #[error("{0}")]
    Refused(Rejection),
    /// A later write has removed the reason.
    #[error("the group has changed since the promotion; see `rollcall explain`")]
    ChangedSince,
}

impl StayReason {
    /// The name of the reason, in snake_case.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Refused(rejection) => rejection.name(),
            other => other.into(),
        }
    }
}

/// Says which following groups a promotion moved, which stay, and why.
///
/// `state` is the state after the promotion, and `started` is its [`crate::Reply::Promoted`].
#[must_use]
pub fn promotion_effects(
    state: &State,
    channel: &ChannelName,
    releases: &[ReleaseIdent],
    started: &[RolloutId],
) -> Vec<PromotionEffect> {
    let started: BTreeMap<_, _> =
        started.iter().filter_map(|id| state.rollouts.get(id)).map(|rollout| (&rollout.group, rollout)).collect();
    let effect = |name: GroupName| {
        let group = &state.groups[&name];
        let (target, outcome) = match started.get(&name) {
            Some(rollout) => (Some(rollout.target.clone()), Ok(rollout.id)),
            None => (group.target.clone(), Err(stay_reason(state, group, releases))),
        };
        PromotionEffect { group: name, target, outcome }
    };
    followers(state, channel, releases).into_iter().map(effect).collect()
}

fn stay_reason(state: &State, group: &Group, promoted: &[ReleaseIdent]) -> StayReason {
    let refusal = |release: &ReleaseIdent| state.check_start(group, &release.with_config(group.config), None).err();
    let newest = newest_for(state, group, promoted.iter());
    let channel = group.channel.as_ref().and_then(|name| state.channels.get(name));
    let promotion = newest.and_then(|release| channel?.releases.get(release));
    if let Some(promotion) = promotion.filter(|it| !it.groups.allow(group.name.as_str())) {
        return StayReason::OutsideLimit(promotion.groups.clone());
    }
    if let Some(quarantined @ Rejection::Quarantined { .. }) = newest.and_then(refusal) {
        return StayReason::Refused(quarantined);
    }
    match release_to_follow(state, group, promoted) {
        Ok(head) => {
            let is_back = group.target.as_ref().is_some_and(|target| state.compare_releases(&head, target).is_lt());
            let no_way_back = || check_way_back(state, group, &head).err().filter(|_| is_back);
            refusal(&head).or_else(no_way_back).map_or(StayReason::ChangedSince, StayReason::Refused)
        }
        Err(reason) => reason,
    }
}

/// The groups that follow `channel` and run the package of one of `releases`.
pub(crate) fn followers(state: &State, channel: &ChannelName, releases: &[ReleaseIdent]) -> Vec<GroupName> {
    let following = state.groups.values().filter(|group| group.channel.as_ref() == Some(channel));
    following
        .filter(|group| releases.iter().any(|release| group.package == *release.package()))
        .map(|group| group.name.clone())
        .collect()
}

/// The release that the group should move to now. A stopped or declined release counts only if it was just `promoted` again.
pub(crate) fn release_to_follow(
    state: &State,
    group: &Group,
    promoted: &[ReleaseIdent],
) -> Result<ReleaseIdent, StayReason> {
    if !group.policy.auto_start {
        return Err(StayReason::AutoStartOff);
    }
    let head = channel_head(state, group).ok_or(StayReason::NoRelease)?;
    let is_promoted = promoted.contains(&head);
    // Channels hold releases without a configuration.
    if let Some(target) = group.target.as_ref().map(ReleaseIdent::bare) {
        let only_upgrades = group.update_condition == UpdateCondition::Latest;
        if (head == target && !is_promoted) || (only_upgrades && state.compare_releases(&head, &target).is_lt()) {
            return Err(StayReason::TargetIsNewer(target));
        }
        if head == target && (group.settled || state.active_update(&group.name).is_some()) {
            return Err(StayReason::AlreadyTarget);
        }
    }
    if !is_promoted && group.declined.as_ref().is_some_and(|declined| declined.bare() == head) {
        return Err(StayReason::HeadDeclined(head));
    }
    Ok(head)
}

/// The newest release in the group's channel that was promoted for it and is not quarantined.
pub(crate) fn channel_head(state: &State, group: &Group) -> Option<ReleaseIdent> {
    let is_usable =
        |release: &&ReleaseIdent| state.quarantined(&group.name, &release.with_config(group.config)).is_none();
    let channel = state.channels.get(group.channel.as_ref()?)?;
    let offered = channel.releases.iter().filter(|(_, it)| it.groups.allow(group.name.as_str()));
    newest_for(state, group, offered.map(|(release, _)| release).filter(is_usable)).cloned()
}

fn newest_for<'a>(
    state: &State,
    group: &Group,
    releases: impl Iterator<Item = &'a ReleaseIdent>,
) -> Option<&'a ReleaseIdent> {
    releases.filter(|release| *release.package() == group.package).max_by(|a, b| state.compare_releases(a, b))
}
