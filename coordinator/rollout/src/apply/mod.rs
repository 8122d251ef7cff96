//! The third floor: applies one log entry to the state. Every safety rule is checked here, whoever proposed the entry.
//!
//! Only this code changes the state for a command. It imports the model and the rules, and nothing that is derived. A
//! decision that the planner or `explain` also needs belongs in `rules`.
//!
//! A [`Transition`] fires the due deadlines, runs the command, and reconciles the rollouts that were touched. Each
//! subject has its own folder. All of them change steps through `rollouts/step.rs`, and `turn` takes a node down and
//! brings it back.
//!
//! # Invariants
//! - A rejected command changes nothing. Its entry still advances the clock, fires deadlines and records the request's
//!   outcome. The exceptions are the alarm for a second key (`access/migration.rs`) and the record of a node's copy
//!   (`nodes/identity.rs`).
//! - The state, events and outcomes hold a [`Reason`], never text that `apply` has rendered.
//! - After every entry the state passes the linter ([`crate::check()`]); debug builds assert it.
//!
//! # Deliberately absent
//! Choosing the next node. The planner does that, and `apply` never calls it.

mod access;
mod alerts;
mod cluster;
mod concerns;
mod deadline;
mod groups;
mod guards;
mod nodes;
mod offers;
mod releases;
mod rollouts;
mod schedule;
mod task;
mod turn;

pub use access::{NewCa, RecoveredAccess};
pub use cluster::recovery::{Recovered, Recovery, recovered_revision};

use std::collections::BTreeSet;

use bincode::{Decode, Encode};
use rollcall_ident::{Accepted, ClusterTime, Feature, GroupName, NodeId, Revision};

use crate::model::access::{AccessCommand, Patterns, Proof};
use crate::model::answer::{MaintenanceRejection, Reason, Rejection, Reply};
use crate::model::history::{Event, HistoryRecord};
use crate::model::log::{Actor, Command, LogEntry, Stamp};
use crate::model::notify::NotifyCommand;
use crate::model::schedule::ScheduleVerb;
use crate::model::state::{RolloutKind, State};
use crate::rules::cluster::level::feature_of_command;
use crate::rules::releases::downgrade::Choice;
use crate::{legacy, released};

/// The result of applying an entry.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Applied {
    /// The entry's index. For a retry, the index of the first attempt.
    pub revision: Revision,
    /// The reply or the rejection.
    pub outcome: Result<Reply, Rejection>,
    /// The entry's events, for the history.
    pub record: HistoryRecord,
}

/// The context in which one entry is applied.
pub(crate) struct Transition<'a> {
    pub state: &'a mut State,
    pub revision: Revision,
    pub now: Stamp,
    actor: &'a Actor,
    /// How the actor was proved. `None` for the coordinator.
    proof: Option<Proof>,
    /// The groups that the actor is limited to.
    limit: Patterns,
    reason: Option<&'a str>,
    /// What the caller accepts for the work that the command starts or lets go on.
    accepted: Option<&'a Accepted>,
    expected_revision: Option<Revision>,
    events: Vec<Event>,
    /// Groups to reconcile at the end of the entry.
    touched: BTreeSet<GroupName>,
    /// Members whose steps to reconcile.
    touched_members: BTreeSet<(GroupName, NodeId)>,
    /// Groups whose rollout may have a blocked step at the head of its lanes.
    unsorted: BTreeSet<GroupName>,
    /// Machines that were not well when they lost a turn, and that their task has yet to look at.
    unwell_after_turn: BTreeSet<NodeId>,
}

impl State {
    /// Applies the entry at `revision`.
    ///
    /// # Panics
    /// In debug builds, if the new state breaks an invariant. That is a bug in this crate.
    pub fn apply(&mut self, revision: Revision, entry: &LogEntry) -> Applied {
        let applied = self.apply_without_lint(revision, entry);
        let violations = if crate::model::testing::planted::is_linter_on() {
            crate::rules::invariants::check(self)
        } else {
            Vec::new()
        };
        assert!(
            violations.is_empty(),
            "revision {revision} breaks invariants: {violations:?}\nby {:?}",
            entry.proposal
        );
        applied
    }

    /// Applies an entry without the debug build's linter, which reads the whole state.
    pub(crate) fn apply_without_lint(&mut self, revision: Revision, entry: &LogEntry) -> Applied {
        debug_assert!(revision > self.revision, "revision {revision} after {}", self.revision);
        // DETERMINISM: cluster time never goes back, even if a leader's clock lags.
        let now = Stamp {
            cluster_time: self.now.cluster_time.max(entry.stamp.cluster_time),
            wall_time: entry.stamp.wall_time,
        };
        self.now = now;
        self.revision = revision;
        let proposal = &entry.proposal;
        // ORDER: the rights come before the request id, so a refused caller neither reads nor stores an outcome.
        let identity = self.authorize(proposal, now);
        let limit = identity.as_ref().ok().filter(|_| self.has(Feature::GroupIsolation)).map(|it| it.limit());
        let proved_actor = identity.map(|identity| identity.actor(&proposal.actor));
        let (actor, reason, proof) = match &proved_actor {
            Ok(proved) => (proved.as_ref().unwrap_or(&proposal.actor), proposal.reason.as_deref(), proposal.proof()),
            // Deadlines may fire in this entry. Their record must not carry a refused caller's name or text.
            Err(_) => (&Actor::coordinator(), None, None),
        };
        let (watched, surroundings) = (concerns::announce::Watched::of(self), task::Surroundings::of(self));
        let stagings = schedule::StagingSources::of(self);
        let mut transition = Transition::begin(self, revision, now, actor, reason, proposal.expected_revision);
        (transition.proof, transition.limit) = (proof, limit.unwrap_or_default());
        transition.accepted = proposal.command.accepting_part().map(|part| &part.accepted);
        transition.fire_deadlines();
        transition.follow_clock_set_back();
        let (decided_at, outcome) = match &proved_actor {
            Ok(_) => transition.run_once(proposal),
            Err(refusal) => {
                transition.note_claimant(&proposal.command, refusal);
                (revision, Err(refusal.clone()))
            }
        };
        transition.fire_deadlines();
        transition.cut_halted_occurrences_short();
        transition.reconcile();
        transition.follow_shared_versions();
        transition.follow_drains();
        transition.reconcile_tasks(&surroundings);
        transition.follow_stagings(stagings.as_ref());
        transition.follow_schedules();
        transition.follow_watches();
        transition.announce(&watched);
        transition.note_proof();
        let record = transition.into_record();
        self.chain(&record);
        Applied { revision: decided_at, outcome, record }
    }
}

impl<'a> Transition<'a> {
    fn begin(
        state: &'a mut State,
        revision: Revision,
        now: Stamp,
        actor: &'a Actor,
        reason: Option<&'a str>,
        expected_revision: Option<Revision>,
    ) -> Self {
        let (events, touched, touched_members) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        let (proof, limit, unsorted, unwell_after_turn) = Default::default();
        Self {
            state,
            revision,
            now,
            actor,
            proof,
            limit,
            reason,
            accepted: None,
            expected_revision,
            events,
            touched,
            touched_members,
            unsorted,
            unwell_after_turn,
        }
    }

    /// The history record of this entry.
    fn into_record(self) -> HistoryRecord {
        HistoryRecord {
            revision: self.revision,
            stamp: self.now,
            actor: self.actor.clone(),
            reason: self.reason.map(str::to_owned),
            events: self.events,
        }
    }
}

impl Transition<'_> {
    /// Runs the command. If it is rejected, the state, the events and the groups to reconcile are restored.
    fn run_or_undo(&mut self, command: &Command) -> Result<Reply, Rejection> {
        let (before, event_count) = (self.state.clone(), self.events.len());
        let (touched, touched_members) = (self.touched.clone(), self.touched_members.clone());
        let unsorted = self.unsorted.clone();
        let outcome = self.run(command).map_err(|rejection| legacy::stored_rejection(self.state, rejection));
        if let Ok(reply) = &outcome {
            self.note_acceptance_of(command, reply);
        }
        if let Err(rejection) = &outcome {
            *self.state = before;
            self.events.truncate(event_count);
            self.touched = touched;
            self.touched_members = touched_members;
            self.unsorted = unsorted;
            self.note_second_key(command, rejection);
            self.note_claimant(command, rejection);
        } else {
            self.note_clear_writer();
        }
        // INVARIANT I-23: every accepted operator command has an event in the history.
        let is_reported = outcome.is_err() || self.events.len() > event_count || may_emit_no_event(command);
        debug_assert!(is_reported, "{command:?} was accepted and has no event");
        outcome
    }

    fn run(&mut self, command: &Command) -> Result<Reply, Rejection> {
        feature_of_command(command).map_or(Ok(()), |feature| self.expect_feature(feature))?;
        match command {
            Command::InitCluster { cluster_id } => self.init_cluster(*cluster_id),
            Command::AddPeer { address } => self.add_peer(address).map(Reply::PeerAdded),
            Command::RemovePeer { peer } => self.remove_peer(*peer),
            Command::MovePeer { peer, address } => self.move_peer(*peer, address),
            Command::AdvanceClock => Ok(Reply::Done),
            Command::DeclareGroup { patch } => self.apply_group(patch),
            Command::ApplyGroup { patch } => self.apply_group(&released::group_patch(patch, None)),
            Command::ApplyGroupWith { patch, kill_action } => {
                self.apply_group(&released::group_patch(patch, Some(*kill_action)))
            }
            Command::DeleteGroup { group } => self.delete_group(group),
            Command::DeleteAdoptedGroup { group } => self.delete_adopted_group(group),
            Command::Assign { group, patch } => self.assign(group, patch),
            Command::ApproveAssignment { group } => self.approve_assignment(group),
            Command::CreateChannel { channel } => self.create_channel(channel),
            Command::DeleteChannel { channel } => self.delete_channel(channel),
            Command::Promote { releases, channel } => self.promote(releases, channel),
            Command::Demote { releases, channel } => self.demote(releases, channel),
            Command::AddQuarantine { release } => self.add_quarantine(release),
            Command::RemoveQuarantine { release } => self.remove_quarantine(release),
            Command::FreeSuspects { rollout, packages } => self.free_suspects_by_request(*rollout, packages),
            Command::AddWindow { group, window } => self.add_window(group, window),
            Command::RemoveWindow { group, window } => self.remove_window(group, *window),
            Command::CreateFreeze { groups, from, until } => self.create_freeze(groups, *from, *until),
            Command::LiftFreeze { freeze } => self.lift_freeze(*freeze),
            Command::StartRollout { group, target, digest, kind } => {
                self.start_rollout_by_request(group, target, *digest, *kind, Choice::Named)
            }
            Command::StartUpgrade(upgrade) => self.start_upgrade(upgrade),
            Command::StartRestart { group, reboots } => self.start_restart(group, RolloutKind::of_restart(*reboots)),
            Command::StartReload { group } => self.start_restart(group, RolloutKind::Reload),
            Command::StartFinalize { group, is_due } => self.start_finalization(group, *is_due),
            Command::GrantLock { node } => self.grant_lock(*node),
            Command::UndoRollout { group, to } => self.undo_rollout(group, *to),
            Command::TakeBack { group, update } => self.take_back(group, *update),
            Command::NoteProblems(changes) => Ok(self.note_problems(changes)),
            Command::StartTask(request) => self.start_task(request),
            Command::Steer { rollout, verb } if self.state.tasks.contains_key(rollout) => {
                self.steer_task(*rollout, verb)
            }
            Command::GrantToken { rollout, node, .. } if self.state.tasks.contains_key(rollout) => {
                self.grant_task_turn(*rollout, *node)
            }
            Command::Steer { rollout, verb } => self.steer(*rollout, verb),
            Command::GrantToken { rollout, node, based_on: _ } => self.grant_token(*rollout, *node),
            Command::OpenSession { host, hello } => self.open_session(*host, hello, &[]),
            Command::OpenSessionAfterStops { host, hello, stops } => self.open_session(*host, hello, stops),
            Command::CloseSession { node, epoch, silent_for } => self.close_session(*node, *epoch, *silent_for),
            Command::OrphanSessions { host, silent_for, up_to } => self.orphan_sessions(*host, *silent_for, *up_to),
            Command::Reports { reports } => Ok(self.apply_reports(reports)),
            Command::RemoveNode { node, force } => self.remove_node(*node, *force),
            Command::HoldNode { node, until } => self.hold_node(*node, *until),
            Command::ReleaseNode { node } => self.release_node(*node),
            Command::TakeNodeOut { node, until, waives_majority } => {
                self.take_node_out(*node, *until, *waives_majority)
            }
            Command::BringNodeIn { node } => self.bring_node_in(*node, false),
            Command::ForceNodeIn { node } => self.bring_node_in(*node, true),
            Command::LetNodeGo { node } => self.let_node_go(*node),
            Command::SetHealth { node, is_healthy } => self.set_health(*node, *is_healthy),
            Command::RevokeToken { node, force } => self.revoke_token(*node, *force),
            Command::ReplaceNode { old, new, force } => self.replace_node(*old, *new, *force),
            Command::ConfirmPeerHost { node } => self.confirm_peer_host(*node),
            Command::DescribePeer { peer, facts } => self.describe_peer(*peer, facts),
            Command::NamePeer { peer, host } => self.name_peer(*peer, host),
            Command::RaiseFeatureLevel { level } => self.raise_feature_level(*level),
            #[cfg(debug_assertions)]
            Command::TryLevel(level) => self.try_level(*level),
            Command::NotePeers { leader, standings } => self.note_peers(*leader, standings),
            Command::Proved(_) | Command::Accepting(_) => self.run(command.without_proof()),
            Command::Access(command) => self.change_access(command),
            Command::Store(command) => self.change_store(command),
            Command::Notify(command) => self.change_receivers(command),
            Command::Alerts(command) => self.change_alerting(command),
            Command::SetProfile(patch) => self.set_profile(patch),
            Command::Schedule(command) => self.change_schedule(command),
        }
    }

    fn expect_feature(&self, feature: Feature) -> Result<(), Rejection> {
        if self.state.has(feature) { Ok(()) } else { Err(MaintenanceRejection::LevelTooLow.into()) }
    }

    pub(crate) fn emit(&mut self, event: Event) {
        self.events.push(legacy::stored_event(self.state, event));
    }

    /// Prepares a reason for a field of the state.
    fn stored(&self, reason: Reason) -> Reason {
        legacy::stored_reason(self.state, reason)
    }

    pub(crate) fn touch(&mut self, group: &GroupName) {
        self.touched.insert(group.clone());
    }

    pub(crate) fn clock(&self) -> ClusterTime {
        self.now.cluster_time
    }
}

/// Whether the command is an internal one that may produce no event.
fn may_emit_no_event(command: &Command) -> bool {
    if let Command::Access(command) = command {
        return matches!(**command, AccessCommand::Enrol(_) | AccessCommand::NoteCaFollowed { .. });
    }
    if let Command::Notify(command) = command {
        return !matches!(
            **command,
            NotifyCommand::Add { .. } | NotifyCommand::Change { .. } | NotifyCommand::Remove { .. }
        );
    }
    if let Command::Schedule(command) = command {
        return matches!(
            command.verb,
            ScheduleVerb::NoteScans { .. }
                | ScheduleVerb::NotePing { .. }
                | ScheduleVerb::NoteVersions { .. }
                | ScheduleVerb::NoteOffers { .. }
                | ScheduleVerb::NoteDependents { .. }
        );
    }
    if let Command::Alerts(command) = command {
        return !command.is_from_admin();
    }
    matches!(
        command,
        Command::AdvanceClock
            | Command::Reports { .. }
            | Command::OrphanSessions { .. }
            | Command::DescribePeer { .. }
            | Command::NamePeer { .. }
            | Command::NotePeers { .. }
            | Command::NoteProblems(_)
    )
}
