//! A finished member that systemd stops on request, as for logrotate or Puppet, or whose machine boots, while its rollout or task
//! is still active.
//!
//! INVARIANT I-72: until it has soaked again, no turn of that work passes a commit point, and the work does not succeed. It counts
//! as broken after one `healthy_deadline`, which further stops don't extend. A crash after a stop counts at once. After a boot it
//! does not, because a service may start before what it depends on.

use rollcall_ident::{ClusterTime, GroupName, NodeId, Revision, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::disruption::{Affected, Soak};
use crate::model::state::{DeadlineKey, Health, Resoak, Resoaks};
use crate::rules::concerns::notices::health_detail;
use crate::rules::work::aftermath::awaits_planned_stop;
use crate::rules::work::soak::Observation;
use crate::rules::work::turn_rules::TurnRule;

impl Transition<'_> {
    /// Begins the soaks if a status shows a new planned stop. A member that was broken before the stop stays so, and
    /// one in the turn of other work soaks there.
    ///
    /// ORDER: before the status is stored.
    pub(super) fn note_planned_stop(&mut self, node: NodeId, name: &GroupName, stopped_pid: Option<u32>) {
        let Some(pid) = stopped_pid else { return };
        let Some((member, group)) = self.state.nodes.get(&node).zip(self.state.groups.get(name)) else { return };
        let is_new = member.services.get(name).is_some_and(|service| {
            service.facts.planned_stop_pid != stopped_pid
                || service.instance.as_ref().is_some_and(|instance| instance.pid == pid)
        });
        if !is_new || self.state.is_disrupted(node, name) || member.is_broken(name, group.policy.on_warning) {
            return;
        }
        let resoak = self.new_resoak(name);
        for id in self.work_that_awaits(node, name) {
            if self.state.resoak(id, node, name).is_none() {
                self.put_resoak(id, node, name, resoak.clone());
            }
        }
    }

    /// Follows a new session. A boot begins the soaks, and a deadline that has passed while the node was away begins again.
    ///
    /// ORDER: after the hello's statuses are stored, and before the soaks are brought up to date.
    pub(in crate::apply) fn renew_resoaks(&mut self, node: NodeId, has_booted: bool) {
        if !has_booted && self.state.resoaks.is_empty() {
            return;
        }
        for name in self.state.group_names_of(node) {
            for id in self.work_that_awaits(node, &name) {
                if let Some(resoak) = self.resoak_after_return(id, node, &name, has_booted) {
                    self.put_resoak(id, node, &name, resoak);
                    self.touch_member(&name, node);
                }
            }
        }
    }

    fn resoak_after_return(&self, id: RolloutId, node: NodeId, name: &GroupName, has_booted: bool) -> Option<Resoak> {
        if !self.owner_follows(self.owner_with(id), TurnRule::AwaitsBoots) || self.state.is_disrupted(node, name) {
            return None;
        }
        let fresh = self.new_resoak(name);
        let Some(earlier) = self.state.resoak(id, node, name) else {
            return has_booted.then_some(Resoak { boot_count: 1, ..fresh });
        };
        let boot_count = earlier.boot_count + u32::from(has_booted);
        // BOUND: a machine that boots again and again gets no further time.
        let is_in_boot_loop = boot_count > self.state.groups[name].policy.max_reboots.max(1);
        let gets_new_deadline = !is_in_boot_loop && (has_booted || earlier.due <= self.clock());
        let due = if gets_new_deadline { fresh.due } else { earlier.due };
        Some(Resoak { due, boot_count, ..fresh })
    }

    /// The rollouts and tasks that have finished with the member, and would wait for it.
    fn work_that_awaits(&self, node: NodeId, name: &GroupName) -> Vec<RolloutId> {
        self.state.open_work_for(name).filter(|id| awaits_planned_stop(self.state, *id, node, name)).collect()
    }

    fn new_resoak(&self, name: &GroupName) -> Resoak {
        Resoak {
            service: Affected { soak: Soak::NotBegun, ..Affected::default() },
            request: self.revision,
            due: self.clock() + self.state.groups[name].policy.healthy_deadline,
            boot_count: 0,
        }
    }

    fn put_resoak(&mut self, id: RolloutId, node: NodeId, name: &GroupName, resoak: Resoak) {
        let mut services = self.state.resoaks.get(&(id, node)).cloned().unwrap_or_default();
        services.insert(name.clone(), resoak);
        self.state.resoaks.insert((id, node), services);
    }

    /// Like [`Self::note_planned_stop`], for the stops that a hello names.
    ///
    /// ORDER: before the session opens, because health that has gone stale then counts as broken.
    pub(in crate::apply) fn note_stops_before_hello(&mut self, node: NodeId, stops: &[(GroupName, u32)]) {
        for (group, pid) in stops {
            let Some(service) = self.state.nodes.get(&node).and_then(|member| member.services.get(group)) else {
                continue;
            };
            if service.health == Health::Unknown || service.health.is_good(self.state.groups[group].policy.on_warning) {
                self.note_planned_stop(node, group, Some(*pid));
            }
            self.service_mut(node, group).facts.planned_stop_pid = Some(*pid);
        }
    }

    /// Brings the soaks of a member that has changed up to date. `confirmed` is the request that its last good check has answered.
    pub(in crate::apply) fn follow_resoaks(&mut self, node: NodeId, group: &GroupName, confirmed: Option<Revision>) {
        let ids: Vec<RolloutId> = self.state.resoaks_of_member(node, group).into_iter().map(|(id, _)| id).collect();
        for id in ids {
            if let Some(confirmed) = confirmed
                && let Some(resoak) =
                    self.state.resoaks.get_mut(&(id, node)).and_then(|services| services.get_mut(group))
            {
                resoak.service.confirmed = confirmed;
            }
            self.advance_resoaks(id, node);
        }
    }

    /// Brings the node's soaks for one rollout or task up to date with its services and the clock. A second call changes nothing.
    pub(in crate::apply) fn advance_resoaks(&mut self, id: RolloutId, node: NodeId) {
        let Some(before) = self.state.resoaks.get(&(id, node)).cloned() else { return };
        let unfinished = before
            .iter()
            .filter(|(group, _)| awaits_planned_stop(self.state, id, node, group))
            .filter(|(group, resoak)| !self.has_other_fault(node, group, resoak))
            .map(|(group, resoak)| (group.clone(), self.advanced(resoak, node, group)))
            .filter(|(_, resoak)| !resoak.service.soak.has_passed());
        let latest_return =
            self.latest_return_of(node).filter(|_| self.owner_follows(self.owner_with(id), TurnRule::AwaitsBoots));
        let due = |resoak: &Resoak| -> ClusterTime { latest_return.map_or(resoak.due, |back| back.max(resoak.due)) };
        let (overdue, open): (Resoaks, Resoaks) = unfinished.partition(|(_, resoak)| due(resoak) <= self.clock());
        let next_change = open.iter().map(|(group, resoak)| match resoak.service.soak {
            Soak::Running(since) => {
                due(resoak).min(since.cluster_time + self.state.groups[group].policy.min_healthy_time)
            }
            Soak::NotNeeded | Soak::NotBegun | Soak::FirstCheck(_) | Soak::LastCheck(_) | Soak::Complete => due(resoak),
        });
        self.state.deadlines.put(DeadlineKey::Resoak(id, node), next_change.min());
        let ended: Vec<&GroupName> = before.keys().filter(|group| !open.contains_key(group)).collect();
        self.state.resoaks.put((id, node), Some(open).filter(|open| !open.is_empty()));
        ended.iter().for_each(|group| self.touch_member(group, node));
        // A turn that other work has begun meanwhile has its own deadlines.
        if let Some(group) = overdue.keys().find(|group| !self.state.is_disrupted(node, group)) {
            let is_broken = self.state.nodes[&node].is_broken(group, self.state.groups[group].policy.on_warning);
            let health = if is_broken { health_detail(self.state, group, node) } else { Default::default() };
            self.fail_finished_member(id, node, group, Cause::NotSoakedAgain.because(health.causes()));
        }
        // ORDER: at once, because nothing else holds up the task's turns now.
        if !ended.is_empty() && self.state.tasks.contains_key(&id) {
            self.watch_finished_machines(id, &[node].into());
        }
    }

    /// Whether a crash, an operator's override or a second primary has made the member unhealthy.
    fn has_other_fault(&self, node: NodeId, group: &GroupName, resoak: &Resoak) -> bool {
        let member = &self.state.nodes[&node];
        let service = &member.services[group];
        member.is_broken(group, self.state.groups[group].policy.on_warning)
            && !self.state.is_disrupted(node, group)
            && ((service.facts.planned_stop_pid.is_none() && resoak.boot_count == 0)
                || member.health_override.is_some()
                || service.overruled.is_some())
    }

    fn advanced(&self, resoak: &Resoak, node: NodeId, group: &GroupName) -> Resoak {
        let member = &self.state.nodes[&node];
        let service = &member.services[group];
        let policy = &self.state.groups[group].policy;
        // A process that is stopping can still pass its checks.
        let is_replaced =
            service.instance.as_ref().is_some_and(|instance| Some(instance.pid) != service.facts.planned_stop_pid);
        let seen = Observation {
            is_good: is_replaced && member.session().is_some() && member.health_of(service).is_good(policy.on_warning),
            is_new_process: true,
            confirmed: member.health_override.is_none().then_some(resoak.service.confirmed),
            min_healthy_time: policy.min_healthy_time,
            now: self.now,
            revision: self.revision,
        };
        let mut next = resoak.clone();
        next.service.observe(service.instance.as_ref(), &seen);
        Resoak { request: next.service.soak.request().unwrap_or(next.request), ..next }
    }

    /// For a rollout or task that ends.
    pub(in crate::apply) fn drop_resoaks(&mut self, id: RolloutId) {
        let nodes: Vec<NodeId> = self.state.resoaks_of(id).map(|(node, _)| node).collect();
        nodes.into_iter().for_each(|node| self.drop_resoaks_of_step(id, node));
    }

    /// For a member that gets another turn.
    pub(in crate::apply) fn drop_resoaks_of_step(&mut self, id: RolloutId, node: NodeId) {
        if !self.state.resoaks.is_empty() && self.state.resoaks.remove(&(id, node)).is_some() {
            self.state.deadlines.clear(&DeadlineKey::Resoak(id, node));
        }
    }
}
