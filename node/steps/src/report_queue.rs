//! The rules of the agent's outbox. Reports are numbered, kept until the coordinator replies, and resent in order after
//! a reconnect.
//!
//! The queue keeps only a service's latest status and the last unhealthy one before it. A bad sample must reach the
//! coordinator, because it restarts the soak. A status goes before an unanswered request for commit point B, because it
//! may have replaced the status that the request must follow.

use std::collections::VecDeque;

use rollcall_ident::GroupName;

use crate::{Health, LockCallState, LockClaim, LockProgress, Milestone, Report, ReportReply, ServiceStatus, Stage};

/// The refusal of a report whose session the log has already closed or replaced.
const STALE_SESSION: &str = "stale_session";

/// The reports that have no reply yet. Each can carry a `T`, which the caller gets back with the reply.
///
/// BOUND: per service, two statuses, one report on the prefetch and the milestones of one step. One report per task,
/// and one of an installation.
#[derive(Debug)]
pub struct ReportQueue<T> {
    last_number: u64,
    entries: VecDeque<Entry<T>>,
}

#[derive(Debug)]
struct Entry<T> {
    number: u64,
    report: Report,
    is_sent: bool,
    on_reply: Option<T>,
}

impl<T> Default for ReportQueue<T> {
    fn default() -> Self {
        Self { last_number: 0, entries: VecDeque::new() }
    }
}

impl<T> ReportQueue<T> {
    /// Adds a report, and drops the earlier ones that it makes obsolete.
    pub fn push(&mut self, report: Report, on_reply: Option<T>) {
        // ORDER: a fetch result takes the place of the one that it replaces, so a changed plan stays before the request
        // for the commit point that follows it.
        let is_replaced =
            |entry: &Entry<T>| fetches_for(&report).is_some_and(|it| fetches_for(&entry.report) == Some(it));
        let replaced = self.entries.iter().position(is_replaced);
        match &report {
            Report::Status(status) => self.drop_statuses_before(status),
            Report::Prefetch(_) | Report::Download(_) => self.entries.retain(|entry| !is_replaced(entry)),
            Report::Machine(_) => self.entries.retain(|entry| !matches!(entry.report, Report::Machine(_))),
            Report::TaskSupport(_) => self.entries.retain(|entry| !matches!(entry.report, Report::TaskSupport(_))),
            Report::Task(new) => {
                self.entries.retain(|entry| !matches!(&entry.report, Report::Task(old) if new.replaces(old)));
            }
            Report::Pending(_) => self.entries.retain(|entry| !matches!(entry.report, Report::Pending(_))),
            Report::Step(_) | Report::Installed(_) | Report::Losses(_) => {}
        }
        self.last_number += 1;
        let request = self.open_request_for_b().filter(|_| matches!(report, Report::Status(_)));
        let place = request.or(replaced).unwrap_or(self.entries.len());
        self.entries.insert(place, Entry { number: self.last_number, report, is_sent: false, on_reply });
    }

    /// The place of the first request for commit point B. A later milestone shows that the cluster has decided it.
    fn open_request_for_b(&self) -> Option<usize> {
        let is_other_milestone = |report: &Report| matches!(report, Report::Step(_)) && !asks_for_b(report);
        let newest_first = self.entries.iter().map(|entry| &entry.report).enumerate().rev();
        let undecided = newest_first.take_while(|(_, report)| !is_other_milestone(report));
        undecided.filter(|(_, report)| asks_for_b(report)).map(|(place, _)| place).min()
    }

    fn drop_statuses_before(&mut self, new: &ServiceStatus) {
        let is_bad = |status: &ServiceStatus| status.health != Some(Health::Healthy);
        let last_bad = self
            .entries
            .iter()
            .rfind(|entry| matches!(&entry.report, Report::Status(old) if old.group == new.group && is_bad(old)));
        let kept = last_bad.filter(|_| !is_bad(new)).map(|entry| entry.number);
        self.entries.retain(|entry| {
            Some(entry.number) == kept || !matches!(&entry.report, Report::Status(old) if old.group == new.group)
        });
    }

    /// Returns the reports not yet sent in this session, with their numbers, and marks them as sent.
    pub fn take_unsent(&mut self) -> Vec<(u64, Report)> {
        let unsent = self.entries.iter_mut().filter(|entry| !entry.is_sent);
        unsent
            .map(|entry| {
                entry.is_sent = true;
                (entry.number, entry.report.clone())
            })
            .collect()
    }

    /// Marks every report as unsent.
    pub fn begin_session(&mut self) {
        self.entries.iter_mut().for_each(|entry| entry.is_sent = false);
    }

    /// Removes report `number` and returns its `T`. A report refused for a stale session was not applied, so it stays for
    /// the next session.
    pub fn receive_reply(&mut self, number: u64, reply: &ReportReply) -> Option<T> {
        if reply.refusal == STALE_SESSION {
            return None;
        }
        let index = self.entries.iter().position(|entry| entry.number == number)?;
        self.entries.remove(index)?.on_reply
    }
}

fn asks_for_b(report: &Report) -> bool {
    match report {
        Report::Step(step) => step.milestone == Milestone::Drained,
        Report::Machine(machine) => {
            let draining = || machine.services.iter().filter(|progress| progress.stage == Stage::Drain);
            let has_drained = draining().next().is_some() && draining().all(|progress| progress.is_done);
            let asks = |claim: &LockClaim| {
                claim.progress == LockProgress::Drained && claim.call.state == LockCallState::Asking
            };
            has_drained || machine.claim.as_ref().is_some_and(asks)
        }
        Report::Status(_)
        | Report::Prefetch(_)
        | Report::Download(_)
        | Report::TaskSupport(_)
        | Report::Task(_)
        | Report::Installed(_)
        | Report::Losses(_)
        | Report::Pending(_) => false,
    }
}

/// The group whose prefetch the report is about.
fn fetches_for(report: &Report) -> Option<&GroupName> {
    match report {
        Report::Prefetch(outcome) => Some(&outcome.group),
        Report::Download(download) => Some(&download.group),
        Report::Status(_)
        | Report::Step(_)
        | Report::Machine(_)
        | Report::TaskSupport(_)
        | Report::Task(_)
        | Report::Installed(_)
        | Report::Losses(_)
        | Report::Pending(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::{Fence, RolloutId};

    use super::*;
    use crate::Health::{Critical, Healthy, Unknown};
    use crate::{
        MachineReport, PackagePlan, PrefetchOutcome, ServiceProgress, StepMilestone, TaskId, TaskNews, TaskReport,
    };

    fn step(milestone: Milestone) -> Report {
        let group = "app.default".parse().expect("a literal");
        Report::Step(Box::new(StepMilestone { group, rollout: RolloutId(3), fence: Fence(7), attempt: 1, milestone }))
    }

    fn passive_service_drained() -> Report {
        let group = "app.default".parse().expect("a literal");
        Report::Machine(Box::new(MachineReport {
            claim: None,
            fence: Fence(7),
            services: vec![ServiceProgress { group, stage: Stage::Drain, is_done: true, setback: None }],
            pending_reboot: Fence(0),
            unrecorded_drain: Fence(0),
        }))
    }

    fn status(group: &str, health: Health) -> Report {
        let unknown = ServiceStatus::unknown(group.parse().expect("a literal"));
        Report::Status(Box::new(ServiceStatus { health: Some(health), ..unknown }))
    }

    fn send(queue: &mut ReportQueue<&str>) -> Vec<u64> {
        queue.take_unsent().into_iter().map(|(number, _)| number).collect()
    }

    fn refusal(reason: &str) -> ReportReply {
        ReportReply { refusal: reason.to_owned(), message: String::new() }
    }

    #[test]
    fn each_service_keeps_its_latest_status_and_the_last_bad_one() {
        let mut queue = ReportQueue::default();
        queue.push(status("db.main", Healthy), None);
        for health in [Critical, Healthy, Critical, Healthy, Healthy] {
            queue.push(status("app.default", health), None);
        }
        assert_eq!(send(&mut queue), [1, 4, 6]);
        queue.push(status("app.default", Unknown), None);
        queue.begin_session();
        assert_eq!(send(&mut queue), [1, 7]);
    }

    #[test]
    fn wait_of_a_job_and_its_progress_do_not_replace_each_other() {
        let id = TaskId { rollout: RolloutId(3), retries: 0 };
        let task = |news| Report::Task(Box::new(TaskReport { id, fence: Fence(7), news, killed_groups: Vec::new() }));
        let mut queue = ReportQueue::default();
        for news in [TaskNews::Waits("a lock".to_owned()), TaskNews::Accepted(None), TaskNews::Waits(String::new())] {
            queue.push(task(news), None);
        }
        assert_eq!(send(&mut queue), [2, 3]);
        queue.push(task(TaskNews::Rebooting), None);
        queue.begin_session();
        assert_eq!(send(&mut queue), [3, 4]);
    }

    #[test]
    fn newer_status_is_resent_before_the_request_for_commit_point_b() {
        for request in [step(Milestone::Drained), passive_service_drained()] {
            let mut queue = ReportQueue::default();
            queue.push(status("app.default", Healthy), None);
            queue.push(request, None);
            assert_eq!(send(&mut queue), [1, 2]);
            queue.push(status("app.default", Critical), None);
            queue.begin_session();
            assert_eq!(send(&mut queue), [3, 2]);

            queue.push(step(Milestone::Stopped { killed: false }), None);
            queue.push(status("app.default", Healthy), None);
            queue.begin_session();
            assert_eq!(send(&mut queue), [3, 2, 4, 5], "the request is decided");
        }
    }

    #[test]
    fn repeated_fetch_result_stays_before_the_request_for_commit_point_a() {
        let fetched = || {
            Report::Prefetch(Box::new(PrefetchOutcome {
                group: "app.default".parse().expect("a literal"),
                release: "acme/app/2.0/20260102000000".parse().expect("a literal"),
                failure: String::new(),
                detail: String::new(),
                digest: None,
                rollback: true,
                reboots: false,
                rollout: Some(RolloutId(3)),
                contents: None,
                no_way_back: String::new(),
                is_before_approval: false,
                is_swap: false,
                plan: PackagePlan::default(),
            }))
        };
        let mut queue = ReportQueue::default();
        for report in [fetched(), step(Milestone::Prepared), fetched()] {
            queue.push(report, None);
        }
        assert_eq!(send(&mut queue), [3, 2]);
    }

    #[test]
    fn only_reports_without_a_reply_are_resent() {
        let mut queue = ReportQueue::default();
        for group in ["a.main", "b.main", "c.main"] {
            queue.push(status(group, Healthy), Some(group));
        }
        assert_eq!(send(&mut queue), [1, 2, 3]);
        assert_eq!(queue.receive_reply(9, &refusal("")), None);
        assert_eq!(queue.receive_reply(2, &refusal("stale_fence")), Some("b.main"));
        queue.begin_session();
        assert_eq!(send(&mut queue), [1, 3]);
    }

    #[test]
    fn report_refused_for_a_stale_session_waits_for_the_next_session() {
        let mut queue = ReportQueue::default();
        queue.push(status("app.default", Healthy), Some("app"));
        assert_eq!(send(&mut queue), [1]);
        assert_eq!(queue.receive_reply(1, &refusal(STALE_SESSION)), None);
        assert!(send(&mut queue).is_empty());
        queue.begin_session();
        assert_eq!(send(&mut queue), [1]);
    }
}
