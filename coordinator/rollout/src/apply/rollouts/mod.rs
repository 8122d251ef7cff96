//! Starts and ends rollouts. Operator commands for an active rollout are in `commands.rs`.

mod approval;
mod batch;
mod commands;
mod finalization;
mod pause_origin;
mod prefetch;
mod preview;
mod reconcile;
mod restart;
mod rollback;
mod shared_machines;
pub(super) mod step;
mod step_report;
mod swap;
mod take_back;
mod upgrade;

use rollcall_ident::{Digest, Feature, GroupName, NodeId, ReleaseIdent, RolloutId};

use crate::apply::Transition;
use crate::legacy;
use crate::model::answer::{Cause, NameList, Reason, Rejection, Reply};
use crate::model::history::Event;
use crate::model::map::Map;
use crate::model::state::{
    AfterTurnBack, AlarmKey, Batch, DeadlineKey, EndedBy, Group, Node, Phase, Rollout, RolloutKind, RolloutStatus,
    Service, SkipCause, Source, State, Step, StepIndex, member_count,
};
use crate::rules::releases::downgrade::{self, Choice};
use crate::rules::releases::follow::channel_head;

impl Transition<'_> {
    pub(super) fn start_rollout_by_request(
        &mut self,
        group: &GroupName,
        target: &ReleaseIdent,
        digest: Option<Digest>,
        kind: RolloutKind,
        choice: Choice,
    ) -> Result<Reply, Rejection> {
        if kind == RolloutKind::Finalize {
            return self.start_finalization(group, false);
        } else if kind.is_restart() {
            return self.start_restart(group, kind);
        }
        let source = if kind == RolloutKind::CatchUp { Source::CatchUp } else { Source::Operator };
        // A release without a configuration gets the group's current one. A catch-up uses its target unchanged.
        let config = self.state.groups.get(group).and_then(|group| group.config);
        let target = &match (target.config(), kind) {
            (None, RolloutKind::Update | RolloutKind::Rollback) => target.with_config(config),
            _ => target.clone(),
        };
        let kind = match kind {
            RolloutKind::Update if self.is_below_target(group, target) => RolloutKind::Rollback,
            kind => kind,
        };
        let is_asked_for = source == Source::Operator;
        let choice = if is_asked_for { choice } else { Choice::Implied };
        let id = self.start_rollout(group, target, digest, kind, source, choice)?;
        if is_asked_for {
            self.decline_channel_head(group, target);
        }
        Ok(Reply::RolloutStarted(id))
    }

    fn is_below_target(&self, name: &GroupName, release: &ReleaseIdent) -> bool {
        let Some((group, Some(target))) = self.state.groups.get(name).map(|group| (group, &group.target)) else {
            return false;
        };
        let by_package = downgrade::package_order(group, release, target).filter(|order| order.is_ne());
        by_package.unwrap_or_else(|| self.state.compare_releases(release, target)).is_lt()
    }

    /// Declines the channel's head when an operator starts another release, so that the head does not start
    /// automatically.
    pub(super) fn decline_channel_head(&mut self, name: &GroupName, target: &ReleaseIdent) {
        let head = self.state.groups.get(name).and_then(|group| channel_head(self.state, group));
        if let Some(head) = head.filter(|head| *head != target.bare())
            && let Some(group) = self.state.groups.get_mut(name)
        {
            group.declined = Some(head);
        }
    }

    pub(super) fn start_rollout(
        &mut self,
        name: &GroupName,
        target: &ReleaseIdent,
        digest: Option<Digest>,
        kind: RolloutKind,
        source: Source,
        choice: Choice,
    ) -> Result<RolloutId, Rejection> {
        let group = self.state.groups.get(name).ok_or_else(|| Rejection::UnknownGroup(name.clone()))?;
        let digest = self.state.check_start(group, target, digest)?;
        // A member without a label goes alone, so it can still be caught up.
        if kind != RolloutKind::CatchUp {
            self.state.has_policy_labels(group)?;
        }
        if kind == RolloutKind::Rollback && choice != Choice::Named {
            downgrade::check_way_back(self.state, group, target)?;
        }
        self.expect_group_unchanged(group)?;
        let (mut previous, mut was_settled) = (group.target.clone(), group.settled);
        if let Some(active) = self.state.active_update(name) {
            // Naming the target again is how an operator moves the members that the active rollout keeps.
            let is_kept = |(node, service): (&Node, _)| downgrade::is_kept(self.state, group, node.id, service);
            let adds_members = || choice == Choice::Named && self.state.members(group).any(is_kept);
            if active.target == *target && (active.going_back.is_some() || !adds_members()) {
                return Err(Rejection::AlreadyGoingThere {
                    group: name.clone(),
                    target: target.clone(),
                    rollout: active.id,
                    status: active.status,
                });
            }
            if !active.begun {
                // The superseded rollout moved no node, so the new one inherits its starting point.
                (previous, was_settled) = (active.previous.clone(), active.was_settled);
            }
        }
        let ban = self.ban_before_start(name, target, kind);
        // A catch-up may need another group's approval, which those who chose its target must not give.
        if kind != RolloutKind::CatchUp || !self.state.has(Feature::PackagePlans) {
            self.note_starters(name, target);
        }
        if let Some(active) = self.state.active_rollout(name) {
            let names = active.not_rebooted(self.state);
            let left = (!names.is_empty() && self.state.has(Feature::Disruptions))
                .then(|| Cause::NotRebooted { nodes: NameList::of(&names, names.len()) });
            let why = Cause::Superseded { target: target.clone() }.because(left.as_slice());
            self.end_rollout(active.id, RolloutStatus::Superseded, why);
        }
        if kind != RolloutKind::CatchUp {
            self.note_choice(name, target, choice);
            if self.state.groups[name].releases.get(target).is_some_and(|known| known.is_scheduled) {
                self.note_release(name, target, |known| known.is_scheduled = false);
            }
        }
        let (steps, unchanged) = self.steps_towards(name, target, kind);
        let is_installed = |service: &Service| service.release.as_ref().is_some_and(|it| it.bare() == target.bare());
        let keeps_contents = self.state.members(&self.state.groups[name]).any(|(_, service)| is_installed(service));
        let rollout = self.new_rollout(&self.state.groups[name], target, kind, source);
        let id = self.activate(Rollout { digest, previous, was_settled, unchanged, ..rollout }, steps);
        let keeps_config = keeps_pending_config(self.state, &self.state.rollouts[&id]);
        let group = self.state.groups.get_mut(name).expect("looked up above");
        // A change of configuration alone keeps the declined release.
        if group.target.as_ref().map(ReleaseIdent::bare) != Some(target.bare()) {
            group.declined = None;
        }
        group.target = Some(target.clone());
        group.contents.take_if(|_| !keeps_contents);
        // The target's configuration becomes the group's, even if it is an earlier one.
        if !keeps_config {
            group.config = target.config();
        }
        let left_out = std::mem::take(&mut group.left_out);
        group.settled = false;
        if self.state.has(Feature::LastingSkips) {
            self.rollout_mut(id).left_out_before = left_out.keys().copied().collect();
        }
        self.accept_target(id);
        self.emit(Event::RolloutStarted { rollout: id, group: name.clone(), target: target.clone(), kind });
        self.impose_ban(id, ban);
        self.touch_all_members(name);
        if kind == RolloutKind::CatchUp {
            self.skip_left_out(id);
        }
        self.update_openness(name);
        Ok(id)
    }

    /// Gives the group the limit of a rollout that may begin, for later catch-ups, and records its target.
    pub(super) fn accept_target(&mut self, id: RolloutId) {
        let rollout = &self.state.rollouts[&id];
        if rollout.awaits_own_approval() || rollout.kind.is_restart() {
            return;
        }
        if let Some(group) = self.state.groups.get_mut(&rollout.group) {
            group.target_limit.clone_from(&rollout.limit);
        }
        self.note_release(&rollout.group.clone(), &rollout.target.clone(), |known| known.was_target = true);
    }

    /// Skips the members that an operator has left out. A catch-up for another member must not move them.
    pub(super) fn skip_left_out(&mut self, id: RolloutId) {
        for node in self.state.rollouts[&id].left_out_before.clone() {
            if self.state.rollouts[&id].steps.contains_key(&node) {
                self.skip_step(id, node, SkipCause::Operator);
            }
        }
    }

    /// Restores the skipped members after a rollout was rolled back or denied.
    fn restore_left_out(&mut self, id: RolloutId, name: &GroupName) {
        let nodes = std::mem::take(&mut self.rollout_mut(id).left_out_before);
        let Some(group) = self.state.groups.get_mut(name) else { return };
        for node in nodes.into_iter().filter(|node| group.members.contains_key(node)) {
            group.left_out.insert(node, ());
        }
    }

    pub(super) fn expect_group_unchanged(&self, group: &Group) -> Result<(), Rejection> {
        // `rollout plan` prints the state's revision. Neither the group nor its latest rollout may have changed since.
        let modified = match self.state.latest_rollout(&group.name) {
            Some(latest) => latest.modified_revision.max(group.modified_revision),
            None => group.modified_revision,
        };
        self.expect_unchanged_since(modified)
    }

    /// A rollout of `group` that starts now and has no steps yet.
    pub(super) fn new_rollout(
        &self,
        group: &Group,
        target: &ReleaseIdent,
        kind: RolloutKind,
        source: Source,
    ) -> Rollout {
        debug_assert!(self.limit.allow(group.name.as_str()), "I-35: a rollout starts outside its caller's limit");
        // A catch-up needs no approval, because its target was already approved.
        let needs_approval = group.policy.approval_required && kind != RolloutKind::CatchUp;
        let status = if needs_approval { RolloutStatus::AwaitingApproval } else { RolloutStatus::Running };
        let batch = Batch::first(&group.policy, member_count(group));
        let subject = (group.name.clone(), target.clone(), kind);
        Rollout {
            source,
            limit: if kind == RolloutKind::CatchUp { &group.target_limit } else { &self.limit }.clone(),
            reason: self.reason.map(str::to_owned),
            previous: group.target.clone(),
            was_settled: group.settled,
            status,
            step_index: self.state.has(Feature::StepIndexes).then(StepIndex::default),
            batch,
            guards: self.new_guards(),
            ..Rollout::new(self.free_id(), subject, self.actor.clone(), (self.now, self.revision))
        }
    }

    /// Stores a new rollout as the active one of its group.
    pub(super) fn activate(&mut self, mut rollout: Rollout, steps: Vec<Step>) -> RolloutId {
        self.remember_hooks(&rollout.group);
        let id = rollout.id;
        steps.into_iter().for_each(|step| rollout.put_step(step));
        let group = self.state.groups.get_mut(&rollout.group).expect("the caller looked it up");
        (group.active_rollout, group.latest_rollout) = (Some(id), Some(id));
        self.state.rollouts.insert(id, rollout);
        id
    }

    /// The id for a new rollout: the entry's revision. Further rollouts of the same entry add multiples of 2^40.
    pub(super) fn free_id(&self) -> RolloutId {
        let mut id = RolloutId(self.revision.0);
        while self.state.status_of(id).is_some() {
            id = RolloutId(id.0 + (1 << 40));
        }
        id
    }

    /// Returns the steps of a new rollout and the members that need none. A member needs a step if it runs another
    /// release, is down, has drifted, or holds a token.
    fn steps_towards(
        &self,
        name: &GroupName,
        target: &ReleaseIdent,
        kind: RolloutKind,
    ) -> (Vec<Step>, Map<NodeId, ()>) {
        let group = self.state.groups.get(name).expect("the caller looked it up");
        let (mut steps, mut unchanged) = (Vec::new(), Map::default());
        for (node, service) in self.state.members(group) {
            let is_there = service.release.as_ref() == Some(target) && !node.is_down(name);
            if is_there && !kind.repairs_drift_of(service) && self.state.step_of(node.id).is_none() {
                unchanged.insert(node.id, ());
            } else {
                steps.push(Step::queued(node.id, service.release.clone(), self.now));
            }
        }
        (steps, unchanged)
    }

    /// Starts a rollout to an earlier target of the group.
    pub(super) fn undo_rollout(&mut self, name: &GroupName, to: Option<RolloutId>) -> Result<Reply, Rejection> {
        let group = self.state.groups.get(name).ok_or_else(|| Rejection::UnknownGroup(name.clone()))?;
        let nothing = |problem: Reason| Rejection::NothingToUndo { group: name.clone(), problem };
        let target = match to {
            Some(id) if self.is_restart(id) => return Err(nothing(Cause::ChangedNoRelease { rollout: id }.into())),
            Some(id) => {
                let of_group = self.state.rollouts.get(&id).filter(|rollout| rollout.group == *name);
                of_group.ok_or_else(|| nothing(Cause::NotOfGroup { rollout: id }.into()))?.target.clone()
            }
            None => self.state.earlier_target(group).ok_or_else(|| nothing(Cause::NoEarlierTarget.into()))?.clone(),
        };
        if group.target.as_ref() == Some(&target) && group.settled {
            return Err(Rejection::AlreadySo(Cause::GroupAt { group: name.clone(), target }.into()));
        }
        let undone = group.target.clone();
        let id = self.start_rollout(name, &target, None, RolloutKind::Rollback, Source::Operator, Choice::Implied)?;
        // The undone release must not start again automatically, although it is still in the channel.
        if let Some(group) = self.state.groups.get_mut(name) {
            group.declined = undone;
        }
        Ok(Reply::RolloutStarted(id))
    }

    /// Ends a rollout. Steps before commit point B turn back. Later ones keep their token until they end.
    pub(super) fn end_rollout(&mut self, id: RolloutId, status: RolloutStatus, why: Reason) {
        self.note_unfinished_rollback(id);
        let (now, revision, why) = (self.now, self.revision, self.stored(why));
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        assert!(rollout.is_active() && !status.is_active(), "{id} is {} and can't become {status}", rollout.status);
        rollout.status = status;
        rollout.batch.awaits_promotion = false;
        let (previous, was_settled) = (rollout.previous.clone(), rollout.was_settled);
        let is_restart = rollout.kind.is_restart();
        let has_changed_nothing = rollout.has_changed_nothing();
        rollout.clear_pause();
        rollout.ended = Some(EndedBy { at: now, why });
        rollout.waiting = None;
        rollout.modified_revision = revision;
        let name = rollout.group.clone();
        (rollout.step_index, rollout.copies, rollout.lanes) = Default::default();
        (rollout.plans, rollout.awaited_groups) = Default::default();
        if status == RolloutStatus::Succeeded {
            self.state.pin_digest(id);
        }
        self.stop_watching_sets(id);
        self.drop_resoaks(id);
        self.clear_rollout_timers(id);
        self.end_upgrade_terms(id);
        self.settle_upgraded_versions(id);
        self.note_needed_machine(id, None);
        self.state.alarms.clear(&AlarmKey::Openness(name.clone()));
        let keeps_config = keeps_pending_config(self.state, &self.state.rollouts[&id]);
        let group = self.state.groups.get_mut(&name).expect("a rollout's group can't be deleted while it is active");
        group.active_rollout = None;
        group.closed = None;
        match status {
            _ if is_restart => {}
            _ if has_changed_nothing => (group.target, group.settled) = (previous, was_settled),
            RolloutStatus::RolledBack | RolloutStatus::Denied => {
                group.declined = std::mem::replace(&mut group.target, previous);
                group.config =
                    group.target.as_ref().filter(|_| !keeps_config).map_or(group.config, ReleaseIdent::config);
                group.settled = was_settled;
            }
            _ => group.settled = status == RolloutStatus::Succeeded,
        }
        let kept = group.policy.revision_history_limit as usize;
        self.emit(Event::RolloutEnded { rollout: id, group: name.clone(), status });
        if has_changed_nothing
            || !(is_restart || matches!(status, RolloutStatus::Succeeded | RolloutStatus::Superseded))
        {
            self.withdraw_choice(&name);
        }
        if has_changed_nothing || matches!(status, RolloutStatus::RolledBack | RolloutStatus::Denied) {
            self.restore_left_out(id, &name);
            self.decline_replaced_head(&name);
            self.touch_all_members(&name);
        }
        self.touch(&name);
        self.forget_updates_while_out(&name);
        self.place_all_members(&name);
        self.turn_back_uncommitted(id);
        if status == RolloutStatus::Superseded && !is_restart {
            for node in self.in_flight(id) {
                self.end_obsolete_step(id, node);
            }
        }
        self.forget_rollouts(&name, kept);
    }

    /// Clears the deadlines and alarms of the rollout itself, but not those of its steps.
    pub(super) fn clear_rollout_timers(&mut self, id: RolloutId) {
        self.state.deadlines.clear(&DeadlineKey::ProgressDeadline(id));
        self.state.deadlines.clear(&DeadlineKey::Delay(id));
        self.state.deadlines.clear(&DeadlineKey::AlertWatch(id));
        self.state.alarms.clear(&AlarmKey::ResumeRollout(id));
        self.state.alarms.clear(&AlarmKey::PauseRollout(id));
    }

    /// The nodes whose steps hold a token.
    pub(super) fn in_flight(&self, id: RolloutId) -> Vec<NodeId> {
        self.state.rollouts.get(&id).map(|rollout| rollout.in_flight.values().copied().collect()).unwrap_or_default()
    }

    pub(super) fn turn_back_uncommitted(&mut self, id: RolloutId) {
        self.in_flight(id).into_iter().for_each(|node| self.turn_back_if_uncommitted(id, node));
    }

    /// Turns back a step before commit point B: at once before A, and through the agent's `undrain` after A.
    pub(super) fn turn_back_if_uncommitted(&mut self, id: RolloutId, node: NodeId) {
        match self.step(id, node).phase {
            Phase::Granted | Phase::Preparing => self.enter(id, node, Phase::Queued),
            Phase::Draining => self.turn(id, node, AfterTurnBack::GiveBack),
            Phase::Stopping | Phase::Installing | Phase::Rebooting | Phase::Starting | Phase::Verifying => {}
            Phase::Queued | Phase::Succeeded | Phase::Failed | Phase::Skipped => {}
        }
    }

    /// BOUND: keeps the group's last `kept` ended rollouts, and any with a step in flight or with suspect versions.
    pub(super) fn forget_rollouts(&mut self, group: &GroupName, kept: usize) {
        // Those that change no release are counted apart, so that they don't displace the rollouts that `undo` needs.
        let (restarts, updates): (Vec<RolloutId>, Vec<RolloutId>) = self
            .state
            .rollouts_of(group)
            .into_iter()
            .filter(|rollout| !rollout.is_active() && rollout.in_flight.is_empty())
            .filter(|rollout| self.state.suspects.is_empty() || !self.state.suspects.contains_key(&rollout.id))
            .map(|rollout| rollout.id)
            .partition(|id| self.is_restart(*id) || self.state.rollouts[id].has_changed_nothing());
        for id in [restarts, updates].iter().flat_map(|ended| ended.iter().rev().skip(kept)) {
            let target = self.state.rollouts.get(id).map(|rollout| rollout.target.clone());
            self.state.rollouts.remove(id);
            self.state.blocked_reboots.remove(id);
            legacy::forget_removed_steps(self.state, *id);
            target.iter().for_each(|target| self.forget_reboots(target));
        }
    }
}

/// Whether a configuration that the group has and its members lack outlasts the rollout.
fn keeps_pending_config(state: &State, rollout: &Rollout) -> bool {
    let has_same_config =
        rollout.previous.as_ref().is_some_and(|previous| previous.config() == rollout.target.config());
    let is_about_release =
        rollout.kind == RolloutKind::CatchUp || (rollout.kind == RolloutKind::Rollback && has_same_config);
    rollout.is_routine_upgrade || (is_about_release && state.has(Feature::PlannedUpgrades))
}
