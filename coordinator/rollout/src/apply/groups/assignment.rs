//! Commands that assign nodes to a group.
//!
//! INVARIANT I-42: in a group with `approval_required`, no node is told to adopt a release that a second person has not
//! approved.

use std::collections::BTreeSet;
use std::sync::Arc;

use rollcall_ident::{Feature, GroupName, ReleaseIdent};

use crate::apply::Transition;
use crate::model::answer::{Rejection, Reply};
use crate::model::assignment::{Assignment, AssignmentPatch, AssignmentRejection};
use crate::model::history::Event;
use crate::model::state::{Group, Node};
use crate::rules::access::is_same_person;

impl Transition<'_> {
    pub(in crate::apply) fn assign(&mut self, name: &GroupName, patch: &AssignmentPatch) -> Result<Reply, Rejection> {
        let group = self.group_to_assign(name)?;
        let mut assignment = patched(&group, patch)?;
        assignment.assigned_by = self.actor.clone();
        for (id, adoption) in &patch.adopted {
            if !self.state.nodes.contains_key(id) {
                return Err(Rejection::UnknownNode(id.to_string()));
            }
            if *adoption.release.package() != group.package {
                let (target, package) = (adoption.release.clone(), group.package.clone());
                return Err(Rejection::OtherPackage { group: name.clone(), package, target });
            }
        }
        // BOUND: an entry ends with its node, or when the group no longer selects that.
        let selector = assignment.selector.clone();
        assignment.adopted.retain(|id, _| self.state.nodes.get(id).is_some_and(|node| selector.matches(node)));
        self.check_members(&group, &assignment)?;
        if group.policy.approval_required && !unapproved_releases(&group, &assignment).is_empty() {
            self.store_assignments(group.assignment.clone(), Some(Arc::new(assignment)), group);
            self.emit(Event::AssignmentProposed { group: name.clone() });
        } else {
            self.store_assignments((!selector.is_empty()).then(|| Arc::new(assignment)), None, group);
            self.emit(Event::AssignmentChanged { group: name.clone() });
        }
        self.note_adopted_versions(name, patch);
        Ok(Reply::Done)
    }

    pub(in crate::apply) fn approve_assignment(&mut self, name: &GroupName) -> Result<Reply, Rejection> {
        let group = self.group_to_assign(name)?;
        let proposed = group.proposed_assignment.clone();
        let proposed = proposed.ok_or_else(|| AssignmentRejection::NothingToApprove(name.clone()))?;
        let releases = unapproved_releases(&group, &proposed).into_iter();
        let uploaders = releases.filter_map(|release| self.state.store().get(release)).map(|stored| &stored.uploader);
        if uploaders.chain([&proposed.assigned_by]).any(|author| is_same_person(&author.0, &self.actor.0)) {
            return Err(AssignmentRejection::ApprovalBySamePerson(self.actor.0.clone()).into());
        }
        self.check_members(&group, &proposed)?;
        self.store_assignments(Some(proposed), None, group);
        self.emit(Event::AssignmentApproved { group: name.clone() });
        Ok(Reply::Done)
    }

    /// A machine that is off can't give its service up, so its membership ends here. Its agent follows when it returns.
    pub(in crate::apply) fn delete_adopted_group(&mut self, name: &GroupName) -> Result<Reply, Rejection> {
        let group = self.group_to_assign(name)?;
        if let Some(rollout) = group.active_rollout {
            return Err(Rejection::GroupBusy { group: name.clone(), rollout });
        }
        let has_units = group.assignment.as_ref().is_some_and(|assignment| assignment.unit.is_some());
        for id in group.members.keys() {
            let node = &self.state.nodes[id];
            // Only a member is verified and undrained.
            if self.state.disruptions.contains_key(id) || node.is_drained() || node.is_returning() {
                return Err(AssignmentRejection::MemberInTurn(node.name.clone()).into());
            }
            if has_units && self.state.assigns(&group, node) {
                self.remove_member(*id, name);
            }
        }
        self.delete_group(name)
    }

    fn group_to_assign(&self, name: &GroupName) -> Result<Group, Rejection> {
        if !self.state.has(Feature::Assignments) {
            return Err(AssignmentRejection::LevelTooLow.into());
        }
        let group = self.state.groups.get(name).ok_or_else(|| Rejection::UnknownGroup(name.clone()))?;
        self.expect_unchanged_since(group.modified_revision)?;
        Ok(group.clone())
    }

    /// Refuses a change that would disturb a rollout, or start one.
    fn check_members(&self, group: &Group, next: &Assignment) -> Result<(), AssignmentRejection> {
        let none = Assignment::default();
        let now = group.assignment.as_deref().unwrap_or(&none);
        let unit_of = |assignment: &Assignment, node: &Node| {
            let own = assignment.adopted.get(&node.id).map(|adoption| &adoption.unit);
            assignment.selector.matches(node).then(|| own.or(assignment.unit.as_ref()).cloned())
        };
        for (node, service) in self.state.members(group) {
            let (before, after) = (unit_of(now, node), unit_of(next, node));
            if let (Some(before), Some(after)) = (&before, &after)
                && before.is_some() != after.is_some()
            {
                return Err(AssignmentRejection::DriverFixed(group.name.clone()));
            }
            if let Some(rollout) = group.active_rollout.filter(|_| before.is_some() && before != after) {
                return Err(AssignmentRejection::RolloutActive { node: node.name.clone(), rollout });
            }
            let is_adopted_anew = next.adopted.get(&node.id).is_some_and(|it| now.adopted.get(&node.id) != Some(it));
            let has_own_release = service.release.as_ref().is_some_and(|it| *it.package() == group.package);
            if is_adopted_anew && has_own_release && group.target.is_some() {
                return Err(AssignmentRejection::AlreadyRolled { node: node.name.clone(), group: group.name.clone() });
            }
        }
        Ok(())
    }

    fn store_assignments(
        &mut self,
        assignment: Option<Arc<Assignment>>,
        proposed_assignment: Option<Arc<Assignment>>,
        group: Group,
    ) {
        let group = Group { assignment, proposed_assignment, modified_revision: self.revision, ..group };
        let name = group.name.clone();
        self.touch(&name);
        self.state.groups.insert(name.clone(), group);
        // Another group may need the unit, which changes the order of steps.
        if self.state.has(Feature::Schedules) {
            self.touch_all_members(&name);
        }
    }
}

fn patched(group: &Group, patch: &AssignmentPatch) -> Result<Assignment, AssignmentRejection> {
    let mut next = group.assignment.as_deref().cloned().unwrap_or_default();
    if let Some(names) = &patch.names {
        next.selector.names.clone_from(names);
    }
    if let Some(labels) = &patch.labels {
        next.selector.labels.clone_from(labels);
    }
    if patch.is_systemd == Some(false) {
        (next.unit, next.adopted) = Default::default();
    }
    next.unit = patch.unit.clone().or(next.unit);
    next.adopted.extend(patch.adopted.clone());
    let has_units = next.unit.is_some() || !next.adopted.is_empty();
    match patch.is_systemd.unwrap_or(has_units) {
        true if next.unit.is_none() => Err(AssignmentRejection::UnitMissing(group.name.clone())),
        false if has_units => Err(AssignmentRejection::UnitWithoutSystemd(group.name.clone())),
        _ => Ok(next),
    }
}

/// The releases that `next` adopts, and whose hooks the group does not run already.
fn unapproved_releases<'a>(group: &Group, next: &'a Assignment) -> BTreeSet<&'a ReleaseIdent> {
    let adopted = group.assignment.iter().flat_map(|now| now.adopted.values()).map(|adoption| adoption.release.clone());
    let reached = group.target.iter().filter(|_| group.settled).map(ReleaseIdent::bare);
    let approved: BTreeSet<ReleaseIdent> = adopted.chain(reached).collect();
    next.adopted.values().map(|adoption| &adoption.release).filter(|release| !approved.contains(*release)).collect()
}
