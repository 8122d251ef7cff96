//! Channels.

use rollcall_ident::StableSort as _;
use rollcall_proto::v1;
use rollcall_rollout::{Channel, PromotionEffect, State, StayReason};

use super::{moment, started_rollout};

/// A channel with its releases, the highest last.
pub fn channel(state: &State, channel: &Channel) -> v1::Channel {
    let mut releases: Vec<_> = channel.releases.iter().collect();
    releases.stable_sort_by(|(a, _), (b, _)| state.compare_releases(a, b));
    let releases = releases.into_iter().map(|(ident, release)| v1::ChannelRelease {
        ident: ident.to_string(),
        digest: release.digest.map(|digest| digest.to_string()).unwrap_or_default(),
        promoted_at: Some(moment(release.promoted_at)),
        groups: release.groups.0.iter().map(ToString::to_string).collect(),
    });
    v1::Channel {
        name: channel.name.to_string(),
        releases: releases.collect(),
        modified_revision: channel.modified_revision.0,
    }
}

/// Converts what a promotion did to one group. A refusal among the `effects` of its entry says best why the group stays.
pub fn follower(state: &State, effect: PromotionEffect, effects: &[v1::Effect]) -> v1::Follower {
    let follower = v1::Follower { group: effect.group.to_string(), ..v1::Follower::default() };
    match effect.outcome {
        Ok(id) => v1::Follower {
            started: state.rollouts().get(&id).map(|rollout| started_rollout(state, rollout)),
            ..follower
        },
        Err(reason) => {
            let refusal = effects.iter().find(|other| other.kind == "not_started" && other.group == follower.group);
            let (reason, detail) = match refusal.filter(|_| reason == StayReason::ChangedSince) {
                Some(refusal) => (refusal.code.clone(), refusal.text.clone()),
                None => (reason.name().to_owned(), reason.to_string()),
            };
            v1::Follower { reason, detail, ..follower }
        }
    }
}
