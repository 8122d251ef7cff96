//! Who may start and steer a patch, a run or a drain. Each acts on whole machines, so every group on them has a say.

use rollcall_ident::{Feature, GroupName, KeyId, NodeId, RolloutId};

use super::Identity;
use super::authorize::{Rules, Verdict};
use crate::model::access::{Proof, Role, SecurityMode};
use crate::model::answer::WaitingOn;
use crate::model::log::{RolloutVerb, Stamp};
use crate::model::state::{Node, State};
use crate::model::task::{JobKind, Task, TaskRejection};

impl State {
    /// Checks that the caller may start such a task on these nodes. Planning it and reading its output need the same.
    ///
    /// # Errors
    /// The rejection names the missing right.
    pub fn authorize_task<'n>(
        &self,
        proof: Proof,
        now: Stamp,
        kind: JobKind,
        nodes: impl IntoIterator<Item = &'n NodeId>,
    ) -> Verdict {
        if self.access().mode == SecurityMode::Open {
            return Ok(());
        }
        Rules { state: self, identity: self.identify(proof, now)? }.may_start_task(kind, nodes)
    }

    /// Checks that the holder of `key` may still take down the node, or these groups on it, for such work.
    ///
    /// A key that no longer works is left to the rules that pause its tasks and halt its schedules.
    pub(crate) fn check_present_rights<'g>(
        &self,
        key: Option<KeyId>,
        kind: JobKind,
        node: &Node,
        groups: impl IntoIterator<Item = &'g GroupName>,
        needs_admin: impl FnOnce() -> bool,
    ) -> Result<(), WaitingOn> {
        let Some(key) = key.filter(|_| self.has(Feature::PresentRights)) else { return Ok(()) };
        let mut holders = [Proof::Key(key), Proof::Bearer(key)].into_iter();
        let Some(identity) = holders.find_map(|proof| self.identify(proof, self.now).ok()) else { return Ok(()) };
        let rules = Rules { state: self, identity };
        let has_roles = rules.may_start_task(kind, []).is_ok();
        if let Some(group) = groups.into_iter().find(|group| !has_roles || rules.covers(Some(group)).is_err()) {
            return Err(WaitingOn::RightsMissing { node: node.name.clone(), group: group.clone() });
        }
        if has_roles && (self.may_take_any_machine(identity, kind) || !needs_admin()) {
            return Ok(());
        }
        Err(WaitingOn::AdminMissing { node: node.name.clone() })
    }

    /// Whether the caller may start such a task on machines with a peer or without a group.
    pub(crate) fn may_take_any_machine(&self, identity: Identity<'_>, kind: JobKind) -> bool {
        let role = if kind == JobKind::Patch { Role::Patcher } else { Role::Admin };
        self.access().mode == SecurityMode::Open || identity.require(role).is_ok()
    }
}

impl Rules<'_> {
    pub(super) fn may_start_task<'n>(&self, kind: JobKind, nodes: impl IntoIterator<Item = &'n NodeId>) -> Verdict {
        self.identity.require(Role::Operator)?;
        if kind.is_run() {
            self.identity.require(Role::Publisher)?;
        }
        let may_take_any = self.state.may_take_any_machine(self.identity, kind);
        for node in nodes.into_iter().filter_map(|id| self.state.nodes.get(id)) {
            self.may_operate(node.services.keys())?;
            if !may_take_any && self.state.needs_admin(node) {
                return Err(TaskRejection::MachineNeedsAdmin { node: node.name.clone(), kind }.into());
            }
        }
        Ok(())
    }

    /// An operator of any of its groups may halt a task. Whatever lets it go on needs the rights of starting it.
    pub(super) fn may_steer_task(&self, task: &Task, verb: &RolloutVerb) -> Verdict {
        let is_covered = |group| self.covers(Some(group)).is_ok();
        let halts = match verb {
            RolloutVerb::Approve | RolloutVerb::Deny => {
                let awaited = || task.awaited_groups.iter();
                let group = awaited().find(|group| is_covered(group)).or(awaited().next());
                return group.map_or(Ok(()), |group| self.covers(Some(group)));
            }
            // A pause with an end replaces an earlier pause, or the time at which the task would have paused itself.
            RolloutVerb::Pause { until } => until.is_none(),
            RolloutVerb::Stop | RolloutVerb::Abort => true,
            RolloutVerb::Resume { .. }
            | RolloutVerb::Promote { .. }
            | RolloutVerb::Next
            | RolloutVerb::Retry { .. }
            | RolloutVerb::RetryPast { .. }
            | RolloutVerb::PassAlert { .. }
            | RolloutVerb::Skip { .. } => false,
        };
        if halts && (self.covers(None).is_ok() || task.machines.groups.iter().any(is_covered)) {
            return Ok(());
        }
        self.may_start_task(task.kind, task.steps.keys())?;
        self.may_downgrade(
            task.steps
                .values()
                .filter(|it| task.target.rollback().is_some() && it.machine().repair.is_none())
                .map(|it| &it.node),
        )
    }

    /// What a rollback needs beside a patch's rights, on the machines that its patch has not broken.
    pub(super) fn may_downgrade<'n>(&self, nodes: impl Iterator<Item = &'n NodeId>) -> Verdict {
        let mut nodes = nodes.filter_map(|id| self.state.nodes.get(id));
        match nodes.find(|node| !self.is_admin() && self.state.needs_admin(node)) {
            Some(node) => Err(TaskRejection::RollbackNeedsAdmin { node: node.name.clone() }.into()),
            None => Ok(()),
        }
    }

    /// The caller must be able to patch the broken machines, and to change every group that the record protects.
    pub(super) fn may_free_suspects(&self, rollout: RolloutId) -> Verdict {
        let Some(suspects) = self.state.suspects.get(&rollout) else { return self.may_operate([]) };
        self.may_start_task(JobKind::Patch, &suspects.broken_nodes)?;
        if suspects.groups.allow_all() {
            return self.covers(None);
        }
        self.may_operate(self.state.groups.keys().filter(|group| suspects.groups.allow(group.as_str())))
    }
}
