//! How far the groups that follow a channel are with one of its releases.

use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_proto::v1;
use rollcall_rollout::{Channel, Group, Rollout, RolloutStatus, State, StayReason, promotion_effects};

/// One item for each group that follows `channel` with the package of `release`, or only for `only`.
pub fn deployments(
    state: &State,
    channel: &Channel,
    release: &ReleaseIdent,
    only: Option<&GroupName>,
) -> Vec<v1::Deployment> {
    let followers = promotion_effects(state, &channel.name, std::slice::from_ref(release), &[]);
    let wanted = followers.into_iter().filter(|follower| only.is_none_or(|only| follower.group == *only));
    wanted
        .filter_map(|follower| {
            let group = state.groups().get(&follower.group)?;
            let stay_reason = follower.outcome.err()?;
            Some(deployment(state, channel, release, group, latest_rollout_to(state, group, release), &stay_reason))
        })
        .collect()
}

/// The group's latest rollout to `release`, with any configuration.
fn latest_rollout_to<'a>(state: &'a State, group: &Group, release: &ReleaseIdent) -> Option<&'a Rollout> {
    let own = state.rollouts_of(&group.name).into_iter();
    own.filter(|rollout| !rollout.kind.is_restart() && rollout.target.bare() == *release)
        .max_by_key(|rollout| (rollout.is_active(), rollout.started_at.cluster_time))
}

fn deployment(
    state: &State,
    channel: &Channel,
    release: &ReleaseIdent,
    group: &Group,
    latest: Option<&Rollout>,
    stay_reason: &StayReason,
) -> v1::Deployment {
    let is_release = |other: Option<&ReleaseIdent>| other.is_some_and(|other| other.bare() == *release);
    let running_count = state.members(group).filter(|(_, service)| is_release(service.release.as_ref())).count();
    let member_count = group.members.len();
    let answer = |state: &str, reason: &str, detail: String| v1::Deployment {
        group: group.name.to_string(),
        ident: release.to_string(),
        state: state.to_owned(),
        reason: reason.to_owned(),
        detail,
        rollout_id: latest.map(|rollout| rollout.id.to_string()).unwrap_or_default(),
        running_count: u32::try_from(running_count).unwrap_or(u32::MAX),
        member_count: u32::try_from(member_count).unwrap_or(u32::MAX),
    };
    if matches!(stay_reason, StayReason::OutsideLimit(_)) {
        return answer("excluded", stay_reason.name(), stay_reason.to_string());
    }
    if latest.is_some_and(Rollout::is_active) {
        return answer("rolling_out", "", String::new());
    }
    let has_succeeded = latest.is_some_and(|rollout| rollout.status == RolloutStatus::Succeeded);
    let is_settled_on_it = group.settled && is_release(group.target.as_ref());
    if is_settled_on_it && running_count == 0 && member_count > 0 {
        let detail = format!("no member runs it; `rollcall explain {}` says why", group.name);
        return answer("not_deployed", "no_member_updated", detail);
    }
    // A later rollout may have ended or be waiting before it has moved a member.
    if is_settled_on_it || (has_succeeded && running_count > 0 && running_count == member_count) {
        return answer("deployed", "", String::new());
    }
    // A failure from before the promotion does not explain why the promotion has started nothing.
    let promoted_at = channel.releases.get(release).map(|promotion| promotion.promoted_at.cluster_time);
    let failed = latest.filter(|rollout| {
        !has_succeeded && promoted_at.is_none_or(|promoted_at| rollout.started_at.cluster_time >= promoted_at)
    });
    match (failed, stay_reason) {
        (Some(rollout), _) => answer("not_deployed", &rollout.status.to_string(), ending_of(rollout)),
        _ if promoted_at.is_none() => {
            answer("not_deployed", "not_in_channel", format!("the release is not in {}", channel.name))
        }
        (None, StayReason::ChangedSince | StayReason::AlreadyTarget) => {
            let detail = format!(
                "no rollout to it is active; `rollcall rollout start {} --to {release}` starts one, or says why it can't",
                group.name
            );
            answer("not_deployed", "not_started", detail)
        }
        (None, reason) => answer("not_deployed", reason.name(), reason.to_string()),
    }
}

fn ending_of(rollout: &Rollout) -> String {
    let status = rollout.status.to_string().replace('_', " ");
    let why = rollout.ended.as_ref().map(|ended| format!(" ({})", ended.why.without_secrets())).unwrap_or_default();
    format!("{} ended as {status}{why}", rollout.id)
}
