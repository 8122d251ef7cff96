//! Channels and what is in them.

use rollcall_proto::v1;
use serde::Serialize;

use super::common::{cluster_ms, empty_as_none, wall};
use super::{EffectsView, StartView};

/// A named set of releases.
#[derive(Debug, Serialize)]
pub struct ChannelView {
    pub name: String,
    pub releases: Vec<ChannelReleaseView>,
    /// For `--expected-revision`.
    pub modified_revision: u64,
}

/// A release in a channel.
#[derive(Debug, Serialize)]
pub struct ChannelReleaseView {
    pub ident: String,
    pub digest: Option<String>,
    pub promoted_at: Option<String>,
    pub promoted_at_cluster_ms: Option<u64>,
    /// The patterns of the groups for which it counts. Empty: all.
    pub groups: Vec<String>,
}

impl From<v1::Channel> for ChannelView {
    fn from(channel: v1::Channel) -> Self {
        let releases = channel.releases.into_iter().map(|release| ChannelReleaseView {
            promoted_at: wall(release.promoted_at.as_ref()),
            promoted_at_cluster_ms: cluster_ms(release.promoted_at.as_ref()),
            ident: release.ident,
            digest: empty_as_none(release.digest),
            groups: release.groups,
        });
        Self { name: channel.name, releases: releases.collect(), modified_revision: channel.modified_revision }
    }
}

/// The result of a promotion or demotion.
#[derive(Debug, Default, Serialize)]
pub struct PromotionView {
    pub ident: String,
    /// The other releases in the same request.
    pub more_idents: Vec<String>,
    pub channel: String,
    pub started_rollout_ids: Vec<String>,
    pub stopped_rollout_ids: Vec<String>,
    /// After a promotion: the groups that follow the channel.
    pub followers: Vec<FollowerView>,
    pub effects: EffectsView,
    pub warnings: Vec<String>,
}

/// What a promotion did to one group.
#[derive(Debug, Serialize)]
pub struct FollowerView {
    pub group: String,
    /// Set, like `target`, if the group moves.
    pub rollout_id: Option<String>,
    pub target: Option<String>,
    /// Set, like `detail`, if the group stays.
    pub reason: Option<String>,
    pub detail: Option<String>,
    #[serde(flatten)]
    pub start: StartView,
}

impl From<v1::Follower> for FollowerView {
    fn from(v1::Follower { group, started, reason, detail }: v1::Follower) -> Self {
        let (rollout_id, target) = started.as_ref().map(|it| (it.rollout_id.clone(), it.target.clone())).unzip();
        Self {
            group,
            rollout_id,
            target,
            reason: empty_as_none(reason),
            detail: empty_as_none(detail),
            start: started.into(),
        }
    }
}

/// How far one group is with a promoted release, as `Deployment` of the API describes it.
#[derive(Debug, Serialize)]
pub struct DeploymentView {
    pub group: String,
    pub ident: String,
    pub state: String,
    pub reason: Option<String>,
    pub detail: Option<String>,
    pub rollout_id: Option<String>,
    pub running_count: u32,
    pub member_count: u32,
}

impl From<v1::Deployment> for DeploymentView {
    fn from(deployment: v1::Deployment) -> Self {
        let v1::Deployment { group, ident, state, reason, detail, rollout_id, running_count, member_count } =
            deployment;
        Self {
            group,
            ident,
            state,
            reason: empty_as_none(reason),
            detail: empty_as_none(detail),
            rollout_id: empty_as_none(rollout_id),
            running_count,
            member_count,
        }
    }
}
