//! Which update `rollcall rollback` takes back, and where the members go.
//!
//! INVARIANT I-66: a rollback takes back the latest update once, and returns no member to an unfinished update that this one
//! has replaced.

use rollcall_ident::{GroupName, ReleaseIdent, RolloutId, StableSort as _};

use crate::model::answer::{Cause, Rejection};
use crate::model::log::RolloutVerb;
use crate::model::state::{Group, Node, Phase, Rollout, RolloutKind, RolloutStatus, State};

/// What a rollback of a group takes back.
pub(crate) struct WayBack<'a> {
    /// The latest update, or the rollback that has not finished.
    pub update: &'a Rollout,
    /// The unfinished rollouts that it has replaced, the newest first.
    pub replaced: Vec<&'a Rollout>,
}

impl<'a> WayBack<'a> {
    /// # Errors
    /// The group has had no update, or its latest one was taken back already.
    pub fn of(state: &'a State, name: &GroupName) -> Result<Self, Rejection> {
        let group = state.groups.get(name).ok_or_else(|| Rejection::UnknownGroup(name.clone()))?;
        let is_chosen = |it: &&Rollout| matches!(it.kind, RolloutKind::Update | RolloutKind::Rollback);
        // A later occurrence only continues an upgrade, and its own rollback leaves the earlier members as they are.
        let continues = |rollout: &Rollout| rollout.upgrade_terms.is_some() && rollout.is_repair();
        let is_chosen = |rollout: &&Rollout| is_chosen(rollout) && !continues(rollout);
        let mut chosen: Vec<&Rollout> = state.rollouts.of_group(name).filter(is_chosen).collect();
        chosen.stable_sort_by_key(|rollout| std::cmp::Reverse(rollout.start_order()));
        let mut earlier = chosen.into_iter();
        let update = earlier.find(|it| was_aborted(it) || has_set_target(group, it)).ok_or_else(|| no_target(name))?;
        refuse_repeat(update, update.kind == RolloutKind::Rollback)?;
        let mut replaced = Vec::new();
        let mut later = update;
        while later.kind == RolloutKind::Update && !later.was_settled {
            let is_before = |it: &&Rollout| later.previous.as_ref() == Some(&it.target) && has_kept_target(it);
            match earlier.find(is_before) {
                Some(unfinished) if unfinished.status != RolloutStatus::Succeeded => later = unfinished,
                None if later.previous.is_some() => {
                    let problem = Cause::ReplacedIsForgotten { rollout: later.id }.into();
                    return Err(Rejection::NothingToUndo { group: name.clone(), problem });
                }
                _ => break,
            }
            replaced.push(later);
        }
        // An update to the target of an unfinished rollback completes that rollback.
        let is_rollback = later.kind == RolloutKind::Rollback && later.target == update.target;
        refuse_repeat(update, is_rollback)?;
        Ok(Self { update, replaced })
    }

    /// Whether the update is aborted. Otherwise a new rollout goes back.
    pub fn aborts(&self) -> bool {
        // Its abort would only deny it, and leave the members on the replaced release.
        self.update.is_active() && (self.replaced.is_empty() || !self.update.awaits_own_approval())
    }

    /// Whether it goes on with a rollback that was stopped.
    pub fn continues(&self) -> bool {
        (self.first().kind == RolloutKind::Rollback && self.first().target == self.update.target)
            || self.update.going_back.is_some()
    }

    /// The oldest rollout that is taken back.
    pub fn first(&self) -> &'a Rollout {
        self.replaced.last().unwrap_or(&self.update)
    }

    /// The group's target before them. An unfinished rollback had the right target already.
    pub fn earlier_target(&self) -> Option<&'a ReleaseIdent> {
        let first = self.first();
        if first.kind == RolloutKind::Rollback { Some(&first.target) } else { first.previous.as_ref() }
    }

    /// The target of the rollout that goes back.
    ///
    /// # Errors
    /// The members had no common release before.
    pub fn new_target(&self, state: &'a State) -> Result<&'a ReleaseIdent, Rejection> {
        let group = &state.groups[&self.update.group];
        let is_other = |it: &&ReleaseIdent| self.first().kind == RolloutKind::Rollback || **it != self.update.target;
        let target = self.earlier_target().filter(is_other).or_else(|| state.earlier_target(group));
        target.ok_or_else(|| no_target(&group.name))
    }

    /// What the member ran before the replaced rollouts, if they have changed it.
    pub fn origin_before_replaced(&self, node: &Node) -> Option<&'a ReleaseIdent> {
        let recorded = self.replaced.iter().rev().find_map(|rollout| {
            let step = rollout.steps.get(&node.id)?;
            match rollout.kind {
                RolloutKind::Rollback => (step.phase != Phase::Skipped).then_some(&rollout.target),
                _ => step.origin.as_ref().filter(|_| step.is_disturbed),
            }
        });
        // A member that joined meanwhile has begun with a replaced release.
        let own_step = self.update.steps.get(&node.id).filter(|step| step.is_disturbed);
        let running = node.services.get(&self.update.group).and_then(|service| service.release.as_ref());
        let origin = recorded.or(own_step.map_or(running, |step| step.origin.as_ref()));
        let is_replaced = self.replaced.iter().any(|it| it.kind == RolloutKind::Update && origin == Some(&it.target));
        if is_replaced { self.earlier_target().or(recorded) } else { recorded }
    }

    /// Refuses if the caller has decided about another update.
    pub fn expect_update(&self, expected: Option<RolloutId>) -> Result<(), Rejection> {
        match expected.filter(|id| *id != self.update.id) {
            Some(expected) => Err(Rejection::NothingToUndo {
                group: self.update.group.clone(),
                problem: Cause::OtherUpdateIsLatest { latest: self.update.id, expected }.into(),
            }),
            None => Ok(()),
        }
    }
}

impl Rollout {
    /// A rollout that somebody starts to the target that the group had reached already only repairs members.
    #[must_use]
    pub fn is_repair(&self) -> bool {
        let is_chosen = matches!(self.kind, RolloutKind::Update | RolloutKind::Rollback);
        is_chosen && self.was_settled && self.previous.as_ref() == Some(&self.target)
    }
}

impl State {
    /// The release to which `rollback` of the group returns, if it takes this rollout back.
    #[must_use]
    pub fn rollback_target(&self, rollout: &Rollout) -> Option<&ReleaseIdent> {
        self.way_back_from(rollout)?.new_target(self).ok()
    }

    /// Whether `rollback` of the group takes this rollout back. It passes over a restart, a catch-up and a repair, and takes
    /// back the update before them.
    #[must_use]
    pub fn is_taken_back_by_rollback(&self, rollout: &Rollout) -> bool {
        self.way_back_from(rollout).is_some()
    }

    fn way_back_from(&self, rollout: &Rollout) -> Option<WayBack<'_>> {
        WayBack::of(self, &rollout.group).ok().filter(|way| way.update.id == rollout.id)
    }
}

fn no_target(group: &GroupName) -> Rejection {
    Rejection::NothingToUndo { group: group.clone(), problem: Cause::NoEarlierTarget.into() }
}

fn was_aborted(rollout: &Rollout) -> bool {
    let is_abort = rollout.end_request.as_ref().is_some_and(|request| request.verb == RolloutVerb::Abort);
    rollout.status == RolloutStatus::RolledBack || (rollout.status == RolloutStatus::Denied && is_abort)
}

/// Whether its end has left its target as the group's.
fn has_kept_target(rollout: &Rollout) -> bool {
    !matches!(rollout.status, RolloutStatus::RolledBack | RolloutStatus::Denied) && !rollout.has_changed_nothing()
}

fn has_set_target(group: &Group, rollout: &Rollout) -> bool {
    group.target.as_ref() == Some(&rollout.target) && has_kept_target(rollout) && !rollout.is_repair()
}

/// A second rollback would go back too far, or return to the release that the first one has left.
fn refuse_repeat(latest: &Rollout, is_rollback: bool) -> Result<(), Rejection> {
    let (rollout, group) = (latest.id, latest.group.clone());
    if latest.is_active() && (is_rollback || latest.going_back.is_some()) {
        Err(Rejection::AlreadySo(Cause::TakingBack { rollout, group }.into()))
    } else if was_aborted(latest) || (is_rollback && latest.status == RolloutStatus::Succeeded) {
        Err(Rejection::AlreadySo(Cause::TakenBack { rollout, group }.into()))
    } else {
        Ok(())
    }
}
