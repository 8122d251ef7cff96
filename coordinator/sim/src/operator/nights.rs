//! The nights of a run: a timer or the cluster starts each patch, and nobody follows any advice.

use std::time::Duration;

use rollcall_ident::RolloutId;
use rollcall_proto::v1;
use rollcall_proto::v1::window_service_client::WindowServiceClient;
use rollcall_steps::{Hook, RebootRule};
use tokio::time::sleep;

use super::{Operator, POLL_INTERVAL};
use crate::call::Outcome;
use crate::groups::GROUPS;
use crate::judge::Violation;
use crate::nights::{Closure, LONGEST_NIGHT_MS, Night, Nights, Noise, PROGRESS_DEADLINE_MS, Reaction, Trouble};
use crate::node::PackageVersions;
use crate::schedule::{Fault, Verb};
use crate::tasks::{Job, TaskRequest, Terms};
use crate::upgrades::LONGEST_FAULT_MS;

/// The cluster learns of a change on a machine within this time.
pub(super) const REPORT_MS: u64 = 2_000;

/// What happens at some time of a night.
pub(super) enum Incident {
    TroubleBegins(Trouble),
    HoldEnds(usize),
    OtherPatchEnds(RolloutId),
    Restart,
    LeaderDies,
    Fault(Fault),
}

fn rollout_with(id: RolloutId) -> v1::Rollout {
    v1::Rollout { rollout_id: id.to_string(), ..Default::default() }
}

impl Operator {
    /// Goes through the nights, and then ends what they have left.
    pub(super) async fn spend_nights(&mut self, plan: &Nights) {
        // As by default, the hooks' timeouts are longer than `progress_deadline`.
        self.change_policy(v1::Policy {
            progress_deadline_ms: Some(PROGRESS_DEADLINE_MS),
            healthy_deadline_ms: Some(PROGRESS_DEADLINE_MS * 3 / 4),
            ready_timeout_ms: Some(LONGEST_NIGHT_MS),
            primary_last: Some(true),
            ..Default::default()
        })
        .await;
        self.control.faults.borrow_mut().extend(plan.primary.map(|node| Fault::ChangeRole { node }));
        if let Some(upgrades) = &plan.upgrades {
            self.spend_nights_with_upgrades(plan, upgrades).await;
            return self.stop_and_repair().await;
        }
        if let Some(update) = plan.bad_update.as_ref().filter(|_| plan.rolls_back) {
            self.spend_nights_with_rollbacks(plan, update).await;
            return self.stop_and_repair().await;
        }
        for night in &plan.nights {
            let window = self.close_group(night.closure).await;
            self.spend_night(night, plan.are_scheduled).await;
            self.open_group(night.closure, &window).await;
            if night.reaction == Reaction::Stop {
                self.stop_and_repair().await;
            }
        }
        self.stop_and_repair().await;
    }

    async fn spend_night(&mut self, night: &Night, is_scheduled: bool) {
        let mut incidents = self.prepare_night(night).await;
        let opens_ms = match night.until_ms.filter(|_| is_scheduled) {
            Some(length_ms) => Some(self.schedule_night(night, length_ms, REPORT_MS).await),
            None => None,
        };
        self.begin_noise(night, &mut incidents).await;
        let began_ms = opens_ms.unwrap_or(self.judge.now_ms());
        let started = match opens_ms {
            Some(opens_ms) => self.await_scheduled_patch(opens_ms).await,
            None => {
                let terms = Terms { keeps_going: true, for_ms: night.until_ms };
                let job = Job::Patch { versions: night.versions, reboot: RebootRule::IfNeeded, terms };
                self.start_task(TaskRequest { job, node: None, parallel: night.parallel }).await
            }
        };
        let Some(id) = started else {
            if opens_ms.is_some() && !self.judge.has_work_in(night) {
                return self.outlast_noise(night, incidents, began_ms).await;
            }
            return self.judge.report(Violation::new("R28", "a patch that keeps going is refused"));
        };
        self.judge.night_begins(night, id, began_ms);
        let quiet_ms = began_ms + night.troubles.iter().map(|trouble| trouble.to_ms + REPORT_MS).max().unwrap_or(0);
        while !self.judge.is_night_over() || self.judge.now_ms() < quiet_ms {
            let passed_ms = self.judge.now_ms() - began_ms;
            for (_, incident) in incidents.extract_if(.., |(at_ms, _)| *at_ms <= passed_ms).collect::<Vec<_>>() {
                self.cause(incident).await;
            }
            if let Some(node) = self.judge.failed_machine().filter(|_| night.reaction == Reaction::Skip) {
                self.steer(Verb::Skip(node), &rollout_with(id)).await;
            }
            sleep(POLL_INTERVAL).await;
        }
        self.judge.night_ends();
    }

    /// Causes the incidents at their times, and waits until all noise has ended.
    pub(super) async fn outlast_noise(&mut self, night: &Night, incidents: Vec<(u64, Incident)>, opens_ms: u64) {
        for (at_ms, incident) in incidents {
            self.sleep_until(opens_ms + at_ms).await;
            self.cause(incident).await;
        }
        if !night.faults.is_empty() {
            sleep(Duration::from_millis(LONGEST_FAULT_MS)).await;
        }
        for trouble in &night.troubles {
            self.sleep_until(opens_ms + trouble.to_ms + REPORT_MS).await;
        }
    }

    /// Returns the incidents that are no beginning of a noise, with their times.
    pub(super) async fn prepare_night(&mut self, night: &Night) -> Vec<(u64, Incident)> {
        let mut incidents: Vec<_> = night.restarts_ms.iter().map(|at_ms| (*at_ms, Incident::Restart)).collect();
        incidents.extend(night.leader_dies_ms.map(|at_ms| (at_ms, Incident::LeaderDies)));
        incidents.extend(night.faults.iter().map(|(at_ms, fault)| (*at_ms, Incident::Fault(fault.clone()))));
        // A machine that has had no power until now must be back before its next noise.
        sleep(Duration::from_millis(REPORT_MS)).await;
        for trouble in &night.troubles {
            let end = match trouble.noise {
                Noise::InOtherPatch => self.leave_in_paused_patch(trouble.node).await.map(Incident::OtherPatchEnds),
                Noise::Held => Some(Incident::HoldEnds(trouble.node)),
                _ => None,
            };
            incidents.extend(end.map(|end| (trouble.to_ms, end)));
        }
        incidents
    }

    /// Begins the noise that is older than the patch, and adds the rest to the incidents.
    pub(super) async fn begin_noise(&mut self, night: &Night, incidents: &mut Vec<(u64, Incident)>) {
        for trouble in &night.troubles {
            match trouble.from_ms {
                0 => self.begin_trouble(*trouble, REPORT_MS).await,
                from_ms => incidents.push((from_ms, Incident::TroubleBegins(*trouble))),
            }
        }
        sleep(Duration::from_millis(REPORT_MS)).await;
        incidents.sort_by_key(|(at_ms, _)| *at_ms);
    }

    async fn cause(&mut self, incident: Incident) {
        match incident {
            Incident::TroubleBegins(trouble) => self.begin_trouble(trouble, 0).await,
            Incident::HoldEnds(node) => self.caller.issue_until_known(Verb::Release(node)).await,
            Incident::OtherPatchEnds(id) => self.steer(Verb::Stop, &rollout_with(id)).await,
            Incident::Fault(fault) => {
                self.judge.note("op", format_args!("{fault:?}"));
                self.control.faults.borrow_mut().push(fault);
            }
            Incident::Restart => {
                let restart = self.judge.finished_member().map(|node| Fault::RestartService { node });
                self.control.faults.borrow_mut().extend(restart);
            }
            Incident::LeaderDies => {
                let is_leader = |peer: &usize| self.judge.leader() == Some(format!("p{}", peer + 1));
                let death = (0..self.setup.peers).find(is_leader).map(|peer| Fault::KillPeer { peer, for_ms: 500 });
                self.control.faults.borrow_mut().extend(death);
            }
        }
    }

    async fn begin_trouble(&mut self, trouble: Trouble, lead_ms: u64) {
        let Trouble { node, noise, from_ms, to_ms } = trouble;
        let for_ms = lead_ms + to_ms - from_ms;
        self.judge.note("op", format_args!("{trouble:?}"));
        let fault = match noise {
            Noise::FullDisk | Noise::SlowMirror | Noise::Inhibitor => Fault::HinderPatches { node, noise, for_ms },
            Noise::Off => Fault::CutNodePower { node, for_ms, is_silent: false },
            Noise::Unhealthy => Fault::MakeUnhealthy { node, for_ms },
            Noise::NotReady => Fault::BlockHook { node, hook: Hook::ReadyToUpdate, for_ms },
            Noise::DrainFails => Fault::BlockHook { node, hook: Hook::Drain, for_ms },
            Noise::Held => return self.caller.issue_until_known(Verb::Hold(node)).await,
            Noise::InOtherPatch => return,
        };
        self.control.faults.borrow_mut().push(fault);
    }

    async fn start_task(&mut self, request: TaskRequest) -> Option<RolloutId> {
        let outcome = self.caller.issue(Verb::StartTask(request), &v1::Rollout::default()).await;
        if let Outcome::Done(revision) = outcome { Some(RolloutId(revision)) } else { None }
    }

    async fn leave_in_paused_patch(&mut self, node: usize) -> Option<RolloutId> {
        let job =
            Job::Patch { versions: PackageVersions::default(), reboot: RebootRule::Always, terms: Terms::default() };
        self.caller.issue_until_known(Verb::Hold(node)).await;
        let id = self.start_task(TaskRequest { job, node: Some(node), parallel: 1 }).await;
        if let Some(id) = id {
            self.steer(Verb::Pause, &rollout_with(id)).await;
        }
        self.caller.issue_until_known(Verb::Release(node)).await;
        id
    }

    /// Returns the id of the window, if it has added one.
    pub(super) async fn close_group(&mut self, closure: Option<Closure>) -> String {
        let window_id = &std::cell::Cell::new(String::new());
        match closure {
            Some(Closure::Approval) => self.require_approval(true).await,
            Some(Closure::Window) => {
                let add = |channel, options| async move {
                    let window =
                        Some(v1::Window { start_time: "12:00".to_owned(), length_ms: 3_600_000, ..Default::default() });
                    let request =
                        v1::AddWindowRequest { group: GROUPS[0].name.to_owned(), window, options: Some(options) };
                    let answer = WindowServiceClient::new(channel).add(request).await?.into_inner();
                    window_id.set(answer.window_id);
                    Ok(answer.revision)
                };
                let options = self.caller.options();
                self.caller.write("add a window", options, add).await;
            }
            None => {}
        }
        window_id.take()
    }

    pub(super) async fn open_group(&mut self, closure: Option<Closure>, window_id: &str) {
        match closure {
            Some(Closure::Approval) => self.require_approval(false).await,
            Some(Closure::Window) => {
                let remove = |channel, options| async move {
                    let group = GROUPS[0].name.to_owned();
                    let request =
                        v1::RemoveWindowRequest { group, window_id: window_id.to_owned(), options: Some(options) };
                    Ok(WindowServiceClient::new(channel).remove(request).await?.into_inner().revision)
                };
                let options = self.caller.options();
                self.caller.write("remove the window", options, remove).await;
            }
            None => {}
        }
    }

    async fn require_approval(&mut self, is_required: bool) {
        self.change_policy(v1::Policy { approval_required: Some(is_required), ..Default::default() }).await;
    }

    pub(super) async fn stop_and_repair(&mut self) {
        for task in self.active_tasks().await {
            self.steer(Verb::Stop, &task).await;
        }
        if self.setup.nights.as_ref().is_some_and(|plan| plan.upgrades.is_some())
            && let Some(upgrade) = self.caller.rollout().await
            && !upgrade.pause_causes.is_empty()
        {
            self.steer(Verb::Stop, &upgrade).await;
        }
        self.control.faults.borrow_mut().push(Fault::RepairServices);
    }
}
