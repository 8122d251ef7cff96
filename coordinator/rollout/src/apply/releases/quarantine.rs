//! Quarantine, by an operator or after a failure. A limited key can bar a release only from its own groups.

use rollcall_ident::{ReleaseIdent, RolloutId};

use crate::apply::Transition;
use crate::model::access::Patterns;
use crate::model::answer::{Cause, Reason, Rejection, Reply};
use crate::model::history::Event;
use crate::model::log::Actor;
use crate::model::state::{Deletable, Quarantine};

impl Transition<'_> {
    pub(in crate::apply) fn add_quarantine(&mut self, release: &ReleaseIdent) -> Result<Reply, Rejection> {
        if self.is_barred_from(&self.limit, release) {
            return Err(Rejection::AlreadySo(Cause::InQuarantine { release: release.clone() }.into()));
        }
        self.expect_not_deleted(&Deletable::Quarantine(release.clone()))?;
        let why = self.reason.map_or_else(|| Cause::OrderedBy { actor: self.actor.0.clone() }.into(), Reason::from);
        self.put_in_quarantine(release, &self.limit.clone(), why, self.actor.clone());
        Ok(Reply::Done)
    }

    /// Ends the quarantine for the caller's groups. It stays for the package's other groups.
    pub(in crate::apply) fn remove_quarantine(&mut self, release: &ReleaseIdent) -> Result<Reply, Rejection> {
        let found = self.state.quarantine.get(release).ok_or_else(|| Rejection::NotInQuarantine(release.clone()))?;
        self.expect_unchanged_since(found.modified_revision)?;
        let barred = self.state.groups_running(release).filter(|group| found.groups.allow(group.name.as_str()));
        let others: Vec<_> = barred.map(|group| &group.name).filter(|name| !self.limit.allow(name.as_str())).collect();
        if others.is_empty() {
            self.state.quarantine.remove(release);
            self.note_deleted(Deletable::Quarantine(release.clone()));
        } else {
            let rest = Quarantine { groups: Patterns::only(others), modified_revision: self.revision, ..found.clone() };
            self.state.quarantine.insert(release.clone(), rest);
        }
        self.emit(Event::QuarantineLifted { release: release.clone() });
        self.touch_groups_going_to(release, &Patterns::default());
        Ok(Reply::Done)
    }

    /// Quarantines the release that has failed in a rollout, so that no rollout to it starts.
    pub(super) fn quarantine_failed(&mut self, id: RolloutId, release: &ReleaseIdent, why: Reason) {
        let groups = self.state.groups_that_trust(&self.state.rollouts[&id].group, release);
        if !self.is_barred_from(&groups, release) {
            self.put_in_quarantine(release, &groups, why, Actor::coordinator());
        }
    }

    fn is_barred_from(&self, groups: &Patterns, release: &ReleaseIdent) -> bool {
        self.state.quarantine.get(release).is_some_and(|known| known.groups.or(groups) == known.groups)
    }

    fn put_in_quarantine(&mut self, release: &ReleaseIdent, groups: &Patterns, why: Reason, by: Actor) {
        let quarantine = Quarantine {
            at: self.now,
            by,
            reason: self.stored(why.clone()),
            modified_revision: self.revision,
            groups: self.state.quarantine.get(release).map_or_else(|| groups.clone(), |known| known.groups.or(groups)),
        };
        self.state.quarantine.insert(release.clone(), quarantine);
        self.emit(Event::ReleaseQuarantined { release: release.clone(), why });
        for rollout in self.touch_groups_going_to(release, groups) {
            self.turn_back_uncommitted(rollout);
        }
    }

    fn touch_groups_going_to(&mut self, release: &ReleaseIdent, groups: &Patterns) -> Vec<RolloutId> {
        let going: Vec<_> = self
            .state
            .groups
            .values()
            .filter(|group| groups.allow(group.name.as_str()))
            .filter_map(|group| self.state.active_update(&group.name))
            .filter(|rollout| {
                (rollout.target == *release || rollout.target.bare() == *release) && rollout.going_back.is_none()
            })
            .map(|rollout| (rollout.id, rollout.group.clone()))
            .collect();
        going.iter().for_each(|(_, group)| self.touch(group));
        going.into_iter().map(|(id, _)| id).collect()
    }
}
