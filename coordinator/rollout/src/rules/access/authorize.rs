//! The rule for each command: who may run it, and on which groups.
//!
//! A check passes if its object does not exist. The command then fails with its own rejection, or is a retry.

use rollcall_ident::{Feature, GroupName, RolloutId};

use super::Identity;
use crate::model::access::{AccessCommand, AccessRejection, Proof, Role, SecurityMode};
use crate::model::alerts::AlertRejection;
use crate::model::answer::Rejection;
use crate::model::log::{Command, Hello, Proposal, RolloutVerb, Stamp};
use crate::model::notify::NotifyCommand;
use crate::model::state::{GroupPatch, RolloutKind, State};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::work::candidate::Candidate;

pub(super) type Verdict = Result<(), Rejection>;

impl State {
    /// Checks that the author of `proposal` may run its command, and returns the author.
    ///
    /// INVARIANT I-25: a command takes effect only if its author has the right to it at that revision.
    ///
    /// # Errors
    /// The rejection names the missing right and how to get it.
    pub fn authorize(&self, proposal: &Proposal, now: Stamp) -> Result<Identity<'_>, Rejection> {
        let (identity, command) = (self.author_of(proposal, now)?, proposal.command.without_proof());
        let is_open = self.access().mode == SecurityMode::Open && !matches!(command, Command::Access(_));
        if !is_open && !is_planted(Planted::RoleUnchecked) {
            let rules = Rules { state: self, identity };
            rules.check(command)?;
            rules.check_admin_only(command)?;
        }
        Ok(identity)
    }

    /// Checks that the caller may query the agents of the group's members, or with `None` those of any nodes.
    ///
    /// # Errors
    /// The rejection names the missing right.
    pub fn authorize_inspection(&self, proof: Proof, now: Stamp, group: Option<&GroupName>) -> Verdict {
        if self.access().mode == SecurityMode::Open {
            return Ok(());
        }
        let rules = Rules { state: self, identity: self.identify(proof, now)? };
        if group.is_some() { rules.may_operate(group) } else { rules.is_proved_admin() }
    }
}

pub(super) struct Rules<'a> {
    pub state: &'a State,
    pub identity: Identity<'a>,
}

impl Rules<'_> {
    fn check(&self, command: &Command) -> Verdict {
        if matches!(self.identity, Identity::Coordinator | Identity::Peer(_)) {
            return Ok(());
        }
        let (state, access) = (self.state, self.state.access());
        match command {
            // A catch-up needs no approval, so no caller may start one.
            Command::StartRollout { kind: RolloutKind::CatchUp, .. }
            | Command::AdvanceClock
            | Command::GrantToken { .. }
            | Command::GrantLock { .. }
            | Command::CloseSession { .. }
            | Command::OrphanSessions { .. }
            | Command::Reports { .. }
            | Command::DescribePeer { .. }
            | Command::NamePeer { .. }
            | Command::NotePeers { .. }
            | Command::NoteProblems(_)
            | Command::RaiseFeatureLevel { .. }
            | Command::Accepting(_)
            | Command::Proved(_) => Err(AccessRejection::CoordinatorOnly.into()),
            #[cfg(debug_assertions)]
            Command::TryLevel(_) => Err(AccessRejection::CoordinatorOnly.into()),
            Command::OpenSession { hello, .. } => self.may_open_session(hello),
            Command::OpenSessionAfterStops { hello, .. } => self.may_open_session(hello),
            Command::Access(command) => self.may_change_access(command),
            Command::Store(command) => self.may_change_store(command),
            Command::Schedule(command) => self.may_change_schedule(command),
            Command::Notify(command) => match **command {
                NotifyCommand::Add { .. } | NotifyCommand::Change { .. } | NotifyCommand::Remove { .. } => {
                    self.is_proved_admin()
                }
                NotifyCommand::NoteDelivered { .. }
                | NotifyCommand::NoteMissed { .. }
                | NotifyCommand::NoteDropped(_)
                | NotifyCommand::NoteDisabled(_)
                | NotifyCommand::NoteQuorumLost { .. }
                | NotifyCommand::NoteRecipients { .. }
                | NotifyCommand::NoteFailure { .. } => Err(AccessRejection::CoordinatorOnly.into()),
            },
            Command::Alerts(command) if command.is_from_admin() => self.is_proved_admin(),
            Command::Alerts(_) => Err(AccessRejection::CoordinatorOnly.into()),

            Command::AddPeer { .. }
            | Command::ConfirmPeerHost { .. }
            | Command::Assign { .. }
            | Command::DeleteAdoptedGroup { .. }
            | Command::SetProfile(_) => self.is_proved_admin(),
            Command::ApproveAssignment { group } => {
                self.identity.require(Role::Approver).and_then(|()| self.covers(Some(group)))
            }
            Command::RemovePeer { peer } | Command::MovePeer { peer, .. } if access.peer_keys.contains_key(peer) => {
                self.is_proved_admin()
            }
            Command::RemoveNode { node, .. } | Command::ReplaceNode { old: node, .. }
                if access.nodes.contains_key(node) =>
            {
                self.is_proved_admin()
            }
            Command::InitCluster { .. }
            | Command::RemovePeer { .. }
            | Command::MovePeer { .. }
            | Command::RemoveNode { .. }
            | Command::ReplaceNode { .. } => self.identity.require(Role::Admin),

            Command::DeclareGroup { patch } => self.may_apply(patch),
            Command::ApplyGroup { patch } | Command::ApplyGroupWith { patch, .. } => {
                self.may_apply(&crate::released::group_patch(patch, None))
            }
            // A group could otherwise be deleted and declared again without approval.
            Command::DeleteGroup { group } => self.may_operate([group]).and_then(|()| self.may_drop_approval(group)),
            Command::StartRollout { group, .. } | Command::UndoRollout { group, .. } => self.may_start(group),
            // An abort needs the same rights.
            Command::TakeBack { group, .. } => self.may_start(group),
            Command::StartUpgrade(upgrade) => self.may_upgrade(upgrade),
            Command::StartRestart { group, reboots } => self.may_restart(group, *reboots),
            Command::StartReload { group } | Command::StartFinalize { group, .. } => self.may_restart(group, false),
            Command::StartTask(request) => {
                self.may_start_task(request.job.kind(), &request.nodes)?;
                let patch = request.job.rollback().and_then(|rollback| state.tasks.get(&rollback.patch));
                self.may_downgrade(request.nodes.iter().filter(|node| patch.is_some_and(|it| !it.has_broken(**node))))
            }
            Command::Steer { rollout, verb } => self.may_steer(*rollout, verb),
            Command::AddWindow { group, .. } | Command::RemoveWindow { group, .. } => self.may_operate([group]),
            Command::CreateFreeze { groups, .. } => self.may_operate_or_all(groups),
            Command::LiftFreeze { freeze } => match state.freezes.get(freeze) {
                Some(freeze) => self.may_operate_or_all(&freeze.groups),
                None => self.may_operate([]),
            },

            Command::CreateChannel { .. } => self.may_operate([]),
            Command::DeleteChannel { .. } => self.may_operate_or_all([]),
            Command::Promote { releases, channel } => self.may_change_channel(channel, releases.iter().map(|it| &it.0)),
            Command::Demote { releases, channel } => self.may_change_channel(channel, releases),
            Command::AddQuarantine { release } => self.may_speak_for_package(release),
            Command::RemoveQuarantine { release } => self.may_end_quarantine(release),
            Command::FreeSuspects { rollout, .. } => self.may_free_suspects(*rollout),
            // These count in every group of the node.
            Command::HoldNode { node, .. }
            | Command::ReleaseNode { node }
            | Command::SetHealth { node, .. }
            | Command::TakeNodeOut { node, .. }
            | Command::LetNodeGo { node }
            | Command::ForceNodeIn { node }
            | Command::BringNodeIn { node } => match state.nodes.get(node) {
                Some(node) => self.may_operate_or_all(node.services.keys()),
                None => self.may_operate([]),
            },
            Command::RevokeToken { node, .. }
                if state.step_of(*node).is_none()
                    && (state.locks.contains_key(node) || state.disruptions.contains_key(node)) =>
            {
                self.may_operate_or_all(state.nodes[node].services.keys())
            }
            Command::RevokeToken { node, .. } => {
                let open = state.disruptions.get(node);
                let groups =
                    open.into_iter().flat_map(|open| state.nodes[node].services.keys().filter(|it| open.works_on(it)));
                self.may_operate(groups.chain(state.step_of(*node).map(|(group, _)| group)))
            }
        }
    }

    fn may_change_access(&self, command: &AccessCommand) -> Verdict {
        match command {
            AccessCommand::Secure { .. }
            | AccessCommand::ConfirmUser(_)
            | AccessCommand::ConfirmUserKeeping { .. }
            | AccessCommand::InviteAtPeer { .. } => {
                refuse_unless(self.identity == Identity::Local, || AccessRejection::LocalOnly)
            }
            AccessCommand::Enrol(_) | AccessCommand::NoteCaFollowed { .. } | AccessCommand::SetPeerKey { .. } => {
                Err(AccessRejection::CoordinatorOnly.into())
            }
            _ if self.state.access().mode == SecurityMode::Open => Err(AccessRejection::ClusterOpen.into()),
            AccessCommand::FinishSecuring { .. }
            | AccessCommand::RotateCa { .. }
            | AccessCommand::NoteCaExported { .. }
            | AccessCommand::Invite { .. }
            | AccessCommand::RevokeInvitation(_)
            | AccessCommand::CreateKey { .. }
            | AccessCommand::RevokeKey(_)
            | AccessCommand::SetRoles { .. }
            | AccessCommand::RemoveUser(_)
            | AccessCommand::AllowClear(_)
            | AccessCommand::AllowOperators { .. } => self.is_proved_admin(),
        }
    }

    fn is_proved_admin(&self) -> Verdict {
        refuse_unless(self.identity != Identity::Claimed, || AccessRejection::CredentialRequired)?;
        self.identity.require(Role::Admin)
    }

    pub(super) fn is_admin(&self) -> bool {
        self.identity.require(Role::Admin).is_ok()
    }

    /// Checks the caller's group limit. `None` stands for all groups.
    pub(super) fn covers(&self, group: Option<&GroupName>) -> Verdict {
        let (name, grant, remedy) = match self.identity {
            Identity::User { name, grant } => (name, grant, "rollcall user role"),
            Identity::Bearer { name, grant } => (name, grant, "rollcall key create"),
            _ => return Ok(()),
        };
        refuse_unless(group.map_or(grant.groups.allow_all(), |group| grant.groups.allow(group.as_str())), || {
            AccessRejection::GroupNotAllowed {
                caller: format!("{name} is {grant}"),
                affected: group.map_or_else(|| "all groups".to_owned(), ToString::to_string),
                command: remedy.to_owned(),
            }
        })
    }

    pub(super) fn may_operate<'g>(&self, groups: impl IntoIterator<Item = &'g GroupName>) -> Verdict {
        self.identity.require(Role::Operator)?;
        groups.into_iter().try_for_each(|group| self.covers(Some(group)))
    }

    /// Like `may_operate`, but what belongs to no group needs an operator without a limit.
    pub(super) fn may_operate_or_all<'g>(&self, groups: impl IntoIterator<Item = &'g GroupName>) -> Verdict {
        let mut groups = groups.into_iter().peekable();
        let is_global = groups.peek().is_none();
        self.may_operate(groups)?;
        if is_global { self.covers(None) } else { Ok(()) }
    }

    /// Checks that the caller may choose which hooks run on the group's machines, and may stop what depends on it there.
    pub(super) fn may_start(&self, group: &GroupName) -> Verdict {
        self.may_stop_members(group)?;
        self.may_change_on_peers([group])
    }

    /// Checks that the caller may stop the group's members, and what depends on them.
    pub(super) fn may_stop_members(&self, group: &GroupName) -> Verdict {
        let members = self.state.groups.get(group).into_iter().flat_map(|group| self.state.members(group));
        let dependents = members.flat_map(|(_, service)| &service.facts.dependent_groups);
        self.may_operate([group].into_iter().chain(dependents))
    }

    /// A reboot also stops the other services on the members' machines.
    fn may_restart(&self, name: &GroupName, reboots: bool) -> Verdict {
        self.may_start(name)?;
        let Some(group) = self.state.groups.get(name).filter(|_| reboots) else { return Ok(()) };
        self.may_operate(self.state.members(group).flat_map(|(node, _)| node.services.keys()))
    }

    /// A group change counts as a start even if it starts nothing now. The next rollout delivers its channel and configuration.
    fn may_apply(&self, patch: &GroupPatch) -> Verdict {
        self.may_start(&patch.name)?;
        let silenced = self.state.groups.get(&patch.name).map_or(&[][..], |group| &group.policy.silence_alerts);
        if patch.policy.silence_alerts.as_ref().is_some_and(|new| new != silenced) && self.is_proved_admin().is_err() {
            return Err(AlertRejection::SilenceNeedsAdmin(patch.name.clone()).into());
        }
        if patch.policy.approval_required == Some(false) { self.may_drop_approval(&patch.name) } else { Ok(()) }
    }

    fn may_drop_approval(&self, name: &GroupName) -> Verdict {
        let is_required = self.state.groups.get(name).is_some_and(|group| group.policy.approval_required);
        refuse_unless(!is_required || self.is_admin(), || AccessRejection::ApprovalNeedsAdmin(name.clone()))
    }

    fn may_steer(&self, rollout: RolloutId, verb: &RolloutVerb) -> Verdict {
        let is_decision = matches!(verb, RolloutVerb::Approve | RolloutVerb::Deny);
        self.identity.require(if is_decision { Role::Approver } else { Role::Operator })?;
        if let Some(task) = self.state.tasks.get(&rollout) {
            return self.may_steer_task(task, verb);
        }
        let Some(rollout) = self.state.rollouts.get(&rollout) else { return Ok(()) };
        // A decision needs the right for one of the groups whose approval is awaited.
        let awaited = || rollout.awaited_approvals().filter(|_| is_decision);
        let covered = awaited().find(|group| self.covers(Some(group)).is_ok());
        self.covers(covered.or(awaited().next()).or(Some(&rollout.group)))?;
        match verb {
            // This also skips the hooks of the other services in a step's scope.
            RolloutVerb::RetryPast { node, skips_hooks: true, .. } if self.state.has(Feature::Disruptions) => {
                let steps = rollout.steps.keys().filter(|id| node.is_none_or(|node| node == **id));
                let steps = steps.filter_map(|id| Candidate::new(self.state, rollout, *id));
                self.may_operate(steps.flat_map(|step| step.node.services.keys().filter(move |it| step.takes_down(it))))
            }
            // A rollback installs another release.
            RolloutVerb::Abort if self.state.has(Feature::GroupIsolation) => self.may_start(&rollout.group),
            _ => Ok(()),
        }
    }

    /// Reports need no check of their own. They count only in the session that this admits, and only for its groups.
    fn may_open_session(&self, hello: &Hello) -> Verdict {
        let access = self.state.access();
        let (enrolled, name) = (access.nodes.get(&hello.node), || hello.name.clone());
        if self.identity == Identity::Claimed {
            refuse_unless(enrolled.is_none_or(|node| node.allows_clear), || AccessRejection::NodeNeedsKey(name()))?;
        } else {
            refuse_unless(self.identity == Identity::Node(hello.node), || AccessRejection::WrongNode(hello.node))?;
        }
        let is_free = access.node_names.get(&hello.name).is_none_or(|owner| *owner == hello.node);
        refuse_unless(is_free, || AccessRejection::NodeExists(name()))?;
        let Some(enrolled) = enrolled else { return Ok(()) };
        refuse_unless(enrolled.name == hello.name || enrolled.names.allow(hello.name.as_str()), || {
            AccessRejection::NameNotInvited { name: name(), allowed: enrolled.names.clone() }
        })?;
        hello.services.iter().try_for_each(|service| {
            refuse_unless(enrolled.groups.allow(service.group.as_str()), || AccessRejection::GroupNotInvited {
                node: enrolled.name.clone(),
                group: service.group.clone(),
                allowed: enrolled.groups.clone(),
            })
        })
    }
}

pub(crate) fn refuse_unless(holds: bool, rejection: impl FnOnce() -> AccessRejection) -> Verdict {
    if holds { Ok(()) } else { Err(rejection().into()) }
}
