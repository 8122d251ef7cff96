//! Restarts the services that a job owes a restart, and the agent itself.

use std::collections::BTreeSet;
use std::time::Duration;

use rollcall_ident::{GroupName, StableSort as _};
use rollcall_steps::{OwedRestart, Progress, Reason, TaskFailure, TaskFault, TaskId, TaskOrder};

use super::TaskRunner;
use super::kill::Kill;
use crate::duties::roster::Service;
use crate::host::disk::write_atomic;
use crate::host::systemd::Bus;

/// BOUND: the time until systemd stops the agent.
const OWN_STOP_LIMIT: Duration = Duration::from_secs(120);

impl TaskRunner {
    /// The restarts of these groups' present processes.
    pub(super) fn owed_restarts(&self, groups: &BTreeSet<GroupName>) -> Vec<OwedRestart> {
        let services = self.services.borrow();
        let owed = |group: &GroupName| {
            let instance = services.managed.get(group).and_then(|it| it.context().process.borrow().instance.clone());
            OwedRestart { group: group.clone(), instance }
        };
        groups.iter().map(owed).collect()
    }

    /// Stops the services whose restart is still owed, and those of `more`, once each has passed `preflight`. If there
    /// are any, it does `meanwhile`, and starts them again whatever has failed.
    pub(super) async fn restart_services(
        &self,
        order: &TaskOrder,
        more: &[OwedRestart],
        meanwhile: impl Future<Output = Result<(), String>>,
    ) -> Result<(), TaskFailure> {
        let failure = |detail| TaskFailure::new(TaskFault::RestartFailed, detail);
        let due = self.due_services(order, more).await.map_err(failure)?;
        for service in &due {
            let refusal = |problem| failure(format!("{} keeps running without a restart: {problem}", service.group()));
            service.check_before(Reason::Restart).await.map_err(refusal)?;
        }
        let reason = order.job.kind().reason();
        let fence = self.record_of(order.id).fence;
        let (in_place, due): (Vec<Service>, Vec<Service>) =
            due.into_iter().partition(|service| reason == Reason::Patch && service.switches_in_place());
        let mut problems = Vec::new();
        let mut stopped = Vec::new();
        for service in &due {
            self.say(order.id, &format!("restarting {}", service.group()));
            stopped.push(service);
            let kill = Kill { runner: self.clone(), id: order.id, group: service.group().clone() };
            if let Err(problem) = service.stop_for_task(reason, fence, kill).await {
                problems.push(format!("{} did not stop: {problem}", service.group()));
                break;
            }
        }
        if problems.is_empty() && !due.is_empty() {
            problems.extend(meanwhile.await.err());
        }
        // CRASH: the next agent starts a stopped service as usual, and that counts as its restart.
        for service in stopped.into_iter().rev() {
            let problem = service.start_for_task(reason, fence).await.err();
            problems.extend(problem.map(|problem| format!("{} did not start: {problem}", service.group())));
        }
        for service in &in_place {
            if problems.is_empty() {
                problems.extend(self.switch_over(order.id, service).await.err());
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(failure(problems.join("; "))) }
    }

    async fn switch_over(&self, id: TaskId, service: &Service) -> Result<(), String> {
        self.say(id, &format!("switching {} over", service.group()));
        let switch = async {
            // It may have gone down and come back with a service that it depends on.
            service.settled_instance().await;
            service.switch_for_task(Reason::Patch, self.record_of(id).fence).await?;
            self.note_switched(service).await
        };
        switch.await.map_err(|problem| format!("{} did not switch over: {problem}", service.group()))
    }

    async fn note_switched(&self, service: &Service) -> Result<(), String> {
        let unit = service.context().real_unit_name().await?;
        self.folder.packages().note_switched(&unit).map_err(|error| error.to_string())
    }

    /// Reloads the group's unit, once it has passed `preflight`. CRASH: the next agent reloads it again.
    pub(super) async fn reload_service(&self, id: TaskId, group: &GroupName) -> Result<(), TaskFailure> {
        let reload = async {
            let service = self.services.borrow().managed.get(group).cloned().ok_or("the agent does not manage it")?;
            service.context().check_reload().await?;
            service.check_before(Reason::Reload).await?;
            self.say(id, &format!("reloading {group}"));
            service.context().reload_unit(service.switches_in_place()).await
        };
        let failure =
            |why: String| TaskFailure::new(TaskFault::RestartFailed, format!("{group} was not reloaded: {why}"));
        reload.await.map_err(failure)
    }

    /// In the order of their stops: a service comes before those that it depends on.
    async fn due_services(&self, order: &TaskOrder, more: &[OwedRestart]) -> Result<Vec<Service>, String> {
        let Progress::Worked(owed) = self.record_of(order.id).progress else { return Ok(Vec::new()) };
        let mut due = Vec::new();
        for restart in owed.iter().chain(more) {
            let group = &restart.group;
            let service = self.services.borrow().managed.get(group).cloned();
            let service = service.ok_or_else(|| format!("the agent does not manage {group}"))?;
            if !restart.is_due(service.settled_instance().await.as_ref()) {
                // CRASH: the last agent may have switched it over. The final check finds any process that it has missed.
                if order.job.kind().reason() == Reason::Patch && service.switches_in_place() {
                    self.note_switched(&service).await?;
                }
                continue;
            }
            match service.reason_to_stay_down().await {
                Some(why) => self.say(order.id, &format!("not restarting {group}, because {why}")),
                None => due.push(service),
            }
        }
        let down = self.planner().with_dependents(due.iter().map(|service| service.group().clone()).collect());
        if let Some(group) = down.iter().find(|group| !order.turn.as_ref().is_some_and(|it| it.covers_group(group))) {
            return Err(format!(
                "nothing was restarted, because this turn has not drained {group}, which would stop too"
            ));
        }
        // The dependents of a unit include their own.
        due.stable_sort_by_key(|service| service.context().process.borrow().dependents.groups.len());
        Ok(due)
    }

    /// Has systemd restart the agent, which then continues the patch. Returns only if that is not the agent's own unit.
    pub(super) async fn restart_agent(&self, id: TaskId, unit: &str) -> Result<(), TaskFailure> {
        let failure = |why: String| TaskFailure::new(TaskFault::RestartFailed, format!("can't restart {unit}: {why}"));
        let mut bus = Bus::default();
        if bus.peek(unit).await.map_err(|error| failure(error.to_string()))?.main_pid != std::process::id() {
            self.say(id, &format!("not restarting {unit}, because the agent runs in it and is not its main process"));
            return Ok(());
        }
        let marker = self.folder.of_try(id).agent_restart();
        if marker.exists() {
            return Err(TaskFailure::new(
                TaskFault::StaleFiles,
                format!("{unit} uses replaced files after its restart"),
            ));
        }
        self.say(id, &format!("restarting {unit}"));
        write_atomic(&marker, b"").map_err(|error| failure(error.to_string()))?;
        bus.call("RestartUnit", &(unit, "replace")).await.map_err(|error| failure(error.to_string()))?;
        tokio::time::sleep(OWN_STOP_LIMIT).await;
        Err(failure(format!("systemd has not stopped it within {OWN_STOP_LIMIT:?}")))
    }
}
