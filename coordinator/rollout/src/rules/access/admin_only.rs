//! The rule for groups on peers' machines, whose hooks can read the CA key.
//!
//! Only admins decide what such a group runs, and when. An operator may halt it, and end a halt of their own.

use rollcall_ident::{Feature, GroupName, NodeId};

use super::authorize::{Rules, Verdict, refuse_unless};
use crate::model::access::{AccessRejection, SecurityMode};
use crate::model::log::{Actor, Command, RolloutVerb};
use crate::model::state::{AlarmKey, Node, PauseCause, Rollout, State};
use crate::rules::cluster::quorum::may_reach_a_peers_key;

impl State {
    /// Whether a member of the group runs on a peer's machine, or claims to.
    #[must_use]
    pub fn group_hosts_peer(&self, name: &GroupName) -> bool {
        let is_host = |node: &Node| {
            (node.hosts_peer.is_some() && self.has(Feature::ConfirmedHosts))
                || self.peers.keys().any(|peer| self.hosts.contains_key(&(*peer, node.id)))
                || may_reach_a_peers_key(self, node)
        };
        match self.groups.get(name) {
            Some(group) => self.members(group).any(|(node, _)| is_host(node)),
            // Nodes may declare a group before it exists.
            None => self.nodes.values().any(|node| node.services.contains_key(name) && is_host(node)),
        }
    }

    /// Whether only admins may choose what the group runs.
    #[must_use]
    pub fn is_admin_only(&self, group: &GroupName) -> bool {
        self.access().mode != SecurityMode::Open
            && !self.access().allows_operators(group)
            && self.group_hosts_peer(group)
    }
}

impl Rules<'_> {
    pub(super) fn may_change_on_peers<'g>(&self, groups: impl IntoIterator<Item = &'g GroupName>) -> Verdict {
        groups.into_iter().try_for_each(|group| {
            refuse_unless(self.is_admin() || !self.state.is_admin_only(group), || {
                AccessRejection::GroupHostsPeer(group.clone())
            })
        })
    }

    /// Checks the commands that start no rollout, but can make one go on or roll back.
    pub(super) fn check_admin_only(&self, command: &Command) -> Verdict {
        if self.is_admin() || !self.state.has(Feature::GroupIsolation) {
            return Ok(());
        }
        self.may_change_on_peers(self.groups_moved_by(command))
    }

    fn groups_moved_by<'c>(&'c self, command: &'c Command) -> Vec<&'c GroupName> {
        let state = self.state;
        let groups_of = |id: &NodeId| state.nodes.get(id).into_iter().flat_map(|node| node.services.keys()).collect();
        let foreign_hold = |id: &NodeId| state.nodes.get(id)?.hold.as_ref().filter(|hold| !self.is_caller(&hold.by));
        match command {
            Command::AddWindow { group, .. } | Command::RemoveWindow { group, .. } => vec![group],
            Command::Steer { rollout, verb } => {
                let moved = state
                    .rollouts
                    .get(rollout)
                    .filter(|rollout| self.moves(rollout, verb) && !self.steers_as_patcher(rollout, verb));
                moved.map(|rollout| &rollout.group).into_iter().collect()
            }
            // These can fail a step, and so cause a rollback.
            Command::SetHealth { node, .. } | Command::RevokeToken { node, .. } => groups_of(node),
            // One lets a rollout go on, and the other starts a catch-up.
            Command::TakeNodeOut { node, .. } | Command::BringNodeIn { node } | Command::ForceNodeIn { node } => {
                groups_of(node)
            }
            Command::LetNodeGo { node } => groups_of(node),
            Command::ReleaseNode { node } if foreign_hold(node).is_some() => groups_of(node),
            Command::HoldNode { node, until } if foreign_hold(node).is_some_and(|hold| hold.until != *until) => {
                groups_of(node)
            }
            Command::LiftFreeze { freeze } => {
                let foreign = state.freezes.get(freeze).filter(|freeze| !self.is_caller(&freeze.by));
                state.groups.keys().filter(|group| foreign.is_some_and(|freeze| freeze.covers(group))).collect()
            }
            Command::RemoveQuarantine { release } => {
                let foreign = state.quarantine.get(release).filter(|entry| !self.is_caller(&entry.by));
                let lifted = |group: &&GroupName| {
                    foreign.is_some_and(|entry| entry.groups.allow(group.as_str())) && self.covers(Some(group)).is_ok()
                };
                state.groups_running(release).map(|group| &group.name).filter(lifted).collect()
            }
            // `on_demote` can roll a rollout back, whatever `auto_start` says.
            Command::Demote { releases, channel } => {
                let running = releases.iter().flat_map(|release| state.groups_running(release));
                running.filter(|group| group.channel.as_ref() == Some(channel)).map(|group| &group.name).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Whether the verb does more than halt the rollout, or end the caller's own pause.
    fn moves(&self, rollout: &Rollout, verb: &RolloutVerb) -> bool {
        let is_paused_by_other = rollout.paused_by.as_ref().is_some_and(|paused| !self.is_caller(&paused.by));
        match verb {
            RolloutVerb::Approve | RolloutVerb::Deny | RolloutVerb::Stop => false,
            // A pause with another end replaces the earlier one.
            RolloutVerb::Pause { until } => {
                is_paused_by_other && *until != self.state.alarm(&AlarmKey::ResumeRollout(rollout.id))
            }
            RolloutVerb::Resume { .. } => {
                let is_own = |cause: &PauseCause| {
                    *cause == PauseCause::Operator && rollout.paused_by.is_some() && !is_paused_by_other
                };
                !rollout.pause_causes.iter().all(is_own)
            }
            RolloutVerb::Promote { .. }
            | RolloutVerb::Next
            | RolloutVerb::Abort
            | RolloutVerb::Retry { .. }
            | RolloutVerb::RetryPast { .. }
            | RolloutVerb::PassAlert { .. }
            | RolloutVerb::Skip { .. } => true,
        }
    }

    fn is_caller(&self, actor: &Actor) -> bool {
        self.identity.actor(&Actor::default()).as_ref() == Some(actor)
    }
}
