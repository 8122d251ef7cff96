//! Records what has broken a member, and quarantines a release that its group leaves meanwhile. `rules/blame.rs` judges.

use rollcall_ident::{Feature, GroupName, NodeId, ReleaseIdent, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Reason;
use crate::model::state::{Culprit, RolloutKind, StepFailure, Way};
use crate::rules::blame;

/// A release that goes into quarantine once its group has left it.
pub(in crate::apply) struct Ban {
    release: ReleaseIdent,
    why: Reason,
}

impl Transition<'_> {
    /// Whether the members record what has broken them. Below that level, only a failed step counts against a release.
    pub(in crate::apply) fn records_culprits(&self) -> bool {
        self.state.has(Feature::BrokenReleases)
    }

    /// Brings the culprit of a member that has changed up to date.
    pub(in crate::apply) fn note_culprit(&mut self, id: NodeId, name: &GroupName) {
        let Some(node) = self.state.nodes.get(&id).filter(|_| self.records_culprits()) else { return };
        let Some((group, service)) = self.state.groups.get(name).zip(node.services.get(name)) else { return };
        let culprit = blame::culprit_of(self.state, group, node);
        if culprit.as_ref() == service.culprit.as_deref() {
            return;
        }
        let crash = culprit.as_ref().and_then(|culprit| blame::crash_of(self.state, name, node, culprit));
        let service = self.service_mut(id, name);
        service.culprit = culprit.map(Box::new);
        if let Some(crash) = crash {
            service.last_crash = Some(Box::new(crash));
        }
    }

    /// Gives the services of a machine that has booted their `healthy_deadline`, before any release takes the blame for them.
    /// In a turn, that turn judges them.
    pub(in crate::apply) fn excuse_boot(&mut self, id: NodeId) {
        if !self.records_culprits() {
            return;
        }
        for name in self.state.group_names_of(id) {
            let Some(group) = self.state.groups.get(&name).filter(|_| !self.state.is_disrupted(id, &name)) else {
                continue;
            };
            let until = self.clock() + group.policy.healthy_deadline;
            self.service_mut(id, &name).culprit.get_or_insert_with(|| Box::new(Culprit::Boot { until }));
        }
    }

    /// Records a failure that counts against the step's release. A step can outlast its rollout, so the group may have left
    /// that release already.
    pub(in crate::apply) fn blame_failure(&mut self, id: RolloutId, node: NodeId, failure: &StepFailure) {
        let rollout = &self.state.rollouts[&id];
        let member = self.state.nodes.get(&node).filter(|_| self.records_culprits());
        let culprit = member.and_then(|member| blame::culprit_of_failure(self.state, rollout, member, failure));
        let Some(culprit) = culprit else { return };
        let name = rollout.group.clone();
        let target = rollout.target.bare();
        let wanted = if rollout.going_back.is_some() { &rollout.previous } else { &self.state.groups[&name].target };
        let is_left = rollout.kind == RolloutKind::Update
            && self.step(id, node).way == Way::Forward
            && wanted.as_ref().is_some_and(|wanted| !wanted.is_same_release(&target));
        let is_new_evidence = is_left && self.state.quarantined(&name, &target).is_none();
        self.service_mut(node, &name).culprit = Some(Box::new(culprit));
        if is_new_evidence && let Some(why) = blame::evidence_against(self.state, &self.state.groups[&name], &target) {
            self.impose_ban(id, Some(Ban { release: target, why: why.into() }));
        }
    }

    /// The ban on the group's target, if a rollout of this kind to `next` starts now.
    pub(in crate::apply) fn ban_before_start(
        &self,
        name: &GroupName,
        next: &ReleaseIdent,
        kind: RolloutKind,
    ) -> Option<Ban> {
        let group = self.state.groups.get(name).filter(|_| self.records_culprits())?;
        let target = group.target.as_ref().filter(|target| !target.is_same_release(next))?;
        let why = if kind == RolloutKind::Rollback {
            blame::evidence_against(self.state, group, target)
        } else {
            blame::evidence_against_replaced(self.state, group, target)
        }?;
        Some(Ban { release: blame::ident_of_left_release(self.state, group, target)?, why: why.into() })
    }

    /// The ban on the rollout's target, if its rollback begins now and a member is broken by it.
    pub(in crate::apply) fn ban_before_rollback(&self, id: RolloutId) -> Option<Ban> {
        let rollout = self.state.rollouts.get(&id).filter(|_| self.records_culprits())?;
        let why = blame::evidence_against(self.state, &self.state.groups[&rollout.group], &rollout.target)?;
        self.ban_on_target(id, why.into())
    }

    /// The ban on the rollout's target for a reason that the caller knows.
    pub(in crate::apply) fn ban_on_target(&self, id: RolloutId, why: Reason) -> Option<Ban> {
        let rollout = &self.state.rollouts[&id];
        let release = if self.records_culprits() {
            blame::ident_to_quarantine(self.state, &self.state.groups[&rollout.group], &rollout.target)?
        } else {
            rollout.target.clone()
        };
        Some(Ban { release, why })
    }

    /// Quarantines the release. `id` is a rollout of the group that has left it.
    pub(in crate::apply) fn impose_ban(&mut self, id: RolloutId, ban: Option<Ban>) {
        let Some(Ban { release, why }) = ban else { return };
        if self.records_culprits() && release.config().is_none() {
            self.note_release(&self.state.rollouts[&id].group.clone(), &release, |known| known.was_left_broken = true);
        }
        self.quarantine_failed(id, &release, why);
    }
}
