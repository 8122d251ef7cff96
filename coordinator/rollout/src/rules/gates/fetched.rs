//! The gates on what the members have fetched: all have the release, their copies are equal, and each has a way back.

use rollcall_ident::{Digest, NodeId, ReleaseIdent, StableSort as _};

use crate::model::answer::{NameList, WaitingOn};
use crate::model::state::{Copies, DeadlineKey, Group, Phase, Rollout, State, StepSet, Way};
use crate::rules::work::candidate::Candidate;

/// Whether the fetched releases let the step begin.
pub(crate) fn allows(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    is_prefetched(candidate)?;
    let Candidate { state, group, rollout, step, .. } = candidate;
    if step.way == Way::Back {
        return Ok(());
    }
    are_equal(state, group, &rollout.target, &rollout.copies)?;
    if rollout.upgrade_terms.is_some() {
        return candidate.upgrade_terms().and_then(|_| lacks_way_back(candidate)).map_or(Ok(()), Err);
    }
    if rollout.accepts_no_way_back { Ok(()) } else { have_way_back(state, group, &rollout.copies) }
}

/// Why the step's own node could not be rolled back, if it could not.
pub(crate) fn lacks_way_back(candidate: &Candidate<'_>) -> Option<WaitingOn> {
    candidate.rollout.copies.without_way_back.contains_key(&candidate.node.id).then(|| WaitingOn::NoWayBack {
        nodes: NameList::of([&candidate.node.name], 1),
        why: candidate.service.fetched.no_way_back.clone(),
    })
}

/// What the last results of fetching `target` would block, whichever rollout ordered them. Scans the group.
pub(crate) fn known_blockers(state: &State, group: &Group, target: &ReleaseIdent) -> Vec<WaitingOn> {
    let (mut copies, mut failed) = (Copies::default(), Vec::new());
    let members = state.members(group).filter(|(node, _)| !state.is_set_aside(group, node));
    for (node, service) in members.filter(|(_, service)| service.release.as_ref() != Some(target)) {
        match service.prefetch.as_ref().filter(|it| it.release == *target).map(|it| &it.outcome) {
            Some(Ok(())) => copies.put(node.id, (service.fetched.contents, !service.fetched.no_way_back.is_empty())),
            Some(Err(why)) => failed.push((&node.name, why)),
            None => {}
        }
    }
    failed.stable_sort();
    let nodes = NameList::of(failed.iter().map(|(name, _)| *name), failed.len());
    let failure = failed.first().map(|(_, why)| WaitingOn::PrefetchFailed { nodes, why: (*why).clone() });
    let is_accepted = state.active_update(&group.name).is_some_and(|it| it.target == *target && it.accepts_no_way_back);
    let no_way_back = have_way_back(state, group, &copies).err().filter(|_| !is_accepted);
    [failure, are_equal(state, group, target, &copies).err(), no_way_back].into_iter().flatten().collect()
}

/// What [`Rollout::copies`] should say of a node.
pub(crate) fn copy_of(state: &State, rollout: &Rollout, node: NodeId) -> (Option<Digest>, bool) {
    let is_queued = |it: &Candidate<'_>| it.step.phase == Phase::Queued && it.step.way == Way::Forward;
    let counts =
        |it: &Candidate<'_>| is_queued(it) && !rollout.kind.is_restart() && it.is_fetched() && !it.is_set_aside();
    let fetched = Candidate::new(state, rollout, node).filter(counts).map(|it| &it.service.fetched);
    fetched.map(|it| (it.contents, !it.no_way_back.is_empty())).unwrap_or_default()
}

/// Before the first grant, every connected member must have the release. After that, only the candidate must.
///
/// A schedule's upgrade waits for the others only for a short time, and not for one whose download has failed.
fn is_prefetched(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let keeps_going = candidate.rollout.upgrade_terms.is_some();
    let is_passed_over =
        |other: &Candidate<'_>| keeps_going && other.node.id != candidate.node.id && other.prefetch().is_some();
    let is_missing =
        |other: &Candidate<'_>| other.node.session().is_some() && !other.is_fetched() && !is_passed_over(other);
    let is_first = (!candidate.rollout.begun || candidate.rollout.has_only_swaps)
        && (!keeps_going || candidate.state.deadline(&DeadlineKey::Downloads(candidate.rollout.id)).is_some());
    let waits_for_all = is_first && candidate.step.way == Way::Forward;
    let mut lacking: Vec<_> = if waits_for_all {
        let fetching = StepSet::Fetching.members(candidate.state, candidate.rollout);
        let others = fetching.keys().filter_map(|node| Candidate::new(candidate.state, candidate.rollout, *node));
        others.filter(is_missing).take(NameList::MAX_NAMED).collect()
    } else {
        Some(*candidate).filter(is_missing).into_iter().collect()
    };
    if lacking.is_empty() {
        return Ok(());
    }
    let total = if waits_for_all { candidate.rollout.unfetched.len() } else { 1 };
    let failed = |other: &Candidate<'_>| other.prefetch()?.outcome.clone().err();
    lacking.stable_sort_by_key(|other| failed(other).is_none());
    let nodes = |lacking: &[Candidate<'_>], total| NameList::of(lacking.iter().map(|other| &other.node.name), total);
    if let Some(why) = lacking.first().and_then(failed) {
        lacking.retain(|other| failed(other).is_some());
        return Err(WaitingOn::PrefetchFailed { nodes: nodes(&lacking, lacking.len()), why });
    }
    let nodes = nodes(&lacking, total.max(lacking.len()));
    let downloads = |it: &&Candidate<'_>| {
        it.service.fetched.rollout == Some(it.rollout.id) && !it.service.fetched.download.is_empty()
    };
    Err(match lacking.iter().find(downloads) {
        Some(it) => {
            WaitingOn::Downloading { nodes, node: it.node.name.clone(), progress: it.service.fetched.download.clone() }
        }
        None => WaitingOn::Prefetching { nodes },
    })
}

/// INVARIANT I-32: a group installs only one content under one ident.
fn are_equal(state: &State, group: &Group, target: &ReleaseIdent, copies: &Copies) -> Result<(), WaitingOn> {
    let Some(mut extremes) = copies.extremes() else { return Ok(()) };
    let installed = group.contents.as_ref().filter(|(release, _)| *release == target.bare()).map(|(_, it)| *it);
    if extremes.iter().all(|contents| *contents == installed.unwrap_or(extremes[0])) {
        return Ok(());
    }
    let holders = |contents| copies.holders(contents).take(NameList::MAX_NAMED);
    extremes.stable_sort_by_key(|contents| (Some(*contents) == installed, holders(*contents).count()));
    let [nodes, others] = [extremes[0], installed.unwrap_or(extremes[1])].map(|it| names(state, holders(it), 0));
    Err(WaitingOn::ContentsDiffer { nodes, others })
}

fn have_way_back(state: &State, group: &Group, copies: &Copies) -> Result<(), WaitingOn> {
    let Some((first, ())) = copies.without_way_back.first() else { return Ok(()) };
    let why = state.nodes[first].services[&group.name].fetched.no_way_back.clone();
    Err(WaitingOn::NoWayBack {
        nodes: names(state, copies.without_way_back.keys(), copies.without_way_back.len()),
        why,
    })
}

fn names<'a>(state: &State, nodes: impl Iterator<Item = &'a NodeId>, total: usize) -> NameList {
    NameList::of(nodes.map(|node| &state.nodes[node].name), total)
}
