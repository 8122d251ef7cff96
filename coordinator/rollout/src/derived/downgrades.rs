//! Downgrades and kept members, in words.

use rollcall_ident::{HopBan, NodeId, ReleaseIdent};

use crate::derived::remarks::by_remark;
use crate::model::answer::NameList;
use crate::model::state::{Group, Node, Rollout, Service, SkipCause, State, Step, Way};
use crate::rules::releases::downgrade::{self, Kept};
use crate::rules::releases::hops::{ForbiddenHop, forbidden_hop};

/// Why the member keeps its release instead of moving to `to`, if it does.
pub(crate) fn kept_text(
    state: &State,
    group: &Group,
    node: &Node,
    service: &Service,
    to: &ReleaseIdent,
) -> Option<String> {
    let because = match downgrade::why_kept(state, group, node.id, service, to)? {
        Kept::Newer => format!("{to} would be a downgrade that nobody asked for"),
        Kept::OneWay(release) => format!("{to} would be a downgrade, and {} has `rollback = false`", release.bare()),
        Kept::ForbiddenHop => hop_text(forbidden_hop(state, group, service, to)?),
        Kept::Restored(restored) => match &restored.release {
            Some(release) => format!("the cluster was restored from a time when it ran {release}"),
            None => "the cluster was restored from a time when it ran nothing".to_owned(),
        },
    };
    Some(format!("not updated from {}, because {because}", service.release.as_ref()?))
}

fn hop_text(ForbiddenHop { rules, from, to, ban, .. }: ForbiddenHop<'_>) -> String {
    match ban {
        HopBan::NoRule => format!("{to} can't follow {from}; the pack allows {}", rules.followers_of(from)),
        HopBan::NotFinalized => format!("{to} can follow only once {from} is finalized"),
    }
}

/// The members that a rollout takes over a forbidden hop, by the hop. One that has drifted may have any version.
pub(crate) fn forbidden_hops_of(state: &State, rollout: &Rollout) -> Vec<(NameList, String)> {
    remarks_on_steps(state, rollout, |group, _, service, step| {
        let is_taken = step.skipped.is_none() && step.way == Way::Forward;
        let hop = forbidden_hop(state, group, service, rollout.target_of(step));
        hop.filter(|hop| is_taken && (hop.is_from_plan || service.facts.drift.is_empty())).map(hop_text)
    })
}

/// The members that a rollout keeps, by the reason.
pub(crate) fn kept_by(state: &State, rollout: &Rollout) -> Vec<(NameList, String)> {
    remarks_on_steps(state, rollout, |group, node, service, step| {
        let is_kept = step.skipped == Some(SkipCause::Kept);
        kept_text(state, group, node, service, rollout.target_of(step)).filter(|_| is_kept)
    })
}

/// The members that a rollout downgrades, by the release that they leave.
pub(crate) fn downgraded_by(state: &State, rollout: &Rollout) -> Vec<(NameList, String)> {
    remarks_on_steps(state, rollout, |group, _, service, step| {
        let is_taken = step.skipped.is_none() && step.way == Way::Forward;
        let to = rollout.target_of(step);
        let from = step.from.as_ref().filter(|from| is_taken && downgrade::is_downgrade(group, from, to))?;
        let risk = downgrade::one_way_release_above(group, service, to).map(|release| {
            format!("; {} has `rollback = false`, so the older release may not work with the data", release.bare())
        });
        Some(format!("from {}{}", from.bare(), risk.unwrap_or_default()))
    })
}

/// One sentence for each downgrade and each forbidden hop of the rollout, and for each reason why it keeps members.
#[must_use]
pub fn downgrade_warnings(state: &State, rollout: &Rollout) -> Vec<String> {
    let downgraded =
        downgraded_by(state, rollout).into_iter().map(|(nodes, text)| format!("downgrades {nodes} {text}"));
    let kept = kept_by(state, rollout).into_iter().map(|(nodes, text)| format!("skips {nodes}: {text}"));
    let hops = forbidden_hops_of(state, rollout).into_iter();
    let hops = hops.map(|(nodes, text)| format!("takes {nodes} over a forbidden hop: {text}"));
    downgraded.chain(hops).chain(kept).collect()
}

/// What the group's target means for a new member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum CatchUp {
    /// It gets the target, which is no lower version.
    Update,
    /// It gets the target, because the group has left the member's higher version.
    Downgrade,
    /// It keeps its higher version.
    Keep,
    /// It keeps its lower version.
    ForbiddenHop,
}

/// What a catch-up does to a new member that runs `release`. `None` if it needs none.
#[must_use]
pub fn catch_up_from(state: &State, group: &Group, release: &ReleaseIdent) -> Option<CatchUp> {
    // No catch-up follows a rollout that was stopped.
    let is_pursued = group.settled || group.active_rollout.is_some();
    let target = group.target.as_ref().filter(|target| is_pursued && *target != release)?;
    let service = Service { release: Some(release.clone()), ..Service::unprovisioned(state.now) };
    Some(match downgrade::why_kept(state, group, NodeId([0; 16]), &service, target) {
        Some(Kept::ForbiddenHop) => CatchUp::ForbiddenHop,
        Some(_) => CatchUp::Keep,
        None if downgrade::is_downgrade(group, release, target) => CatchUp::Downgrade,
        None => CatchUp::Update,
    })
}

fn remarks_on_steps(
    state: &State,
    rollout: &Rollout,
    text_of: impl Fn(&Group, &Node, &Service, &Step) -> Option<String>,
) -> Vec<(NameList, String)> {
    let Some(group) = state.groups.get(&rollout.group) else { return Vec::new() };
    let remarks = state
        .members(group)
        .filter_map(|(node, service)| Some((text_of(group, node, service, rollout.steps.get(&node.id)?)?, &node.name)));
    by_remark(remarks)
}
