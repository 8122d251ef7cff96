//! Derives a simulated node's reports on a patch, which changes the same packages everywhere and restarts its service.

use rollcall_proto::v1;
use rollcall_proto::v1::report::Kind as ReportKind;
use rollcall_proto::v1::task_report::Event;

/// The platform of all nodes.
const PLATFORM: &str = "debian-12/amd64";

/// The packages that a patch changes.
const PACKAGE_COUNT: usize = 20;

const OLD_VERSION: &str = "3.0.15-1~deb12u1";
const NEW_VERSION: &str = "3.0.16-1~deb12u1";

/// The job of every patch.
pub fn patch_job() -> v1::Job {
    let versions = package_names().map(|name| (name, NEW_VERSION.to_owned())).collect();
    let sets = vec![v1::VersionSet { platform: PLATFORM.to_owned(), versions }];
    v1::Job { kind: Some(v1::job::Kind::Patch(v1::PatchJob { sets, ..Default::default() })) }
}

fn package_names() -> impl Iterator<Item = String> {
    (0..PACKAGE_COUNT).map(|number| format!("libbench{number}"))
}

/// What an agent says in each session.
pub fn support() -> ReportKind {
    ReportKind::TaskSupport(v1::TaskSupport { managed: true, platform: PLATFORM.to_owned() })
}

/// The latest orders that the node has answered.
#[derive(Debug, Default)]
pub struct Patching {
    task: Option<v1::TaskReport>,
    sequence: v1::SequenceReport,
}

impl Patching {
    /// The report that the order for a patch asks for, unless it was made.
    pub fn task_report(&mut self, order: &v1::TaskOrder, group: &str) -> Option<v1::TaskReport> {
        let event = match order.stage() {
            _ if order.wants_plan => Event::Planned(plan(group)),
            v1::Stage::Ready if !order.accepted => Event::Accepted(v1::TaskAccepted { plan: Some(plan(group)) }),
            v1::Stage::Act => Event::Done(v1::TaskDone { plan: Some(plan(group)) }),
            _ => return None,
        };
        let (rollout_id, retries, fence) = (order.rollout_id.clone(), order.retries, order.fence);
        let report = v1::TaskReport { rollout_id, retries, fence, event: Some(event) };
        (self.task.replace(report.clone()).as_ref() != Some(&report)).then_some(report)
    }

    /// The report on the service's hooks, if the order has changed it.
    pub fn sequence_report(&mut self, order: &v1::SequenceOrder) -> Option<v1::MachineReport> {
        let progress = |service: &v1::ServiceOrder| v1::ServiceProgress {
            group: service.group.clone(),
            stage: service.stage,
            // The service is drained in these two.
            done: !matches!(service.stage(), v1::Stage::Act | v1::Stage::Verify),
            ..Default::default()
        };
        let services: Vec<_> = order.services.iter().map(progress).collect();
        let fence = if services.is_empty() { 0 } else { order.fence };
        if (fence, &services) == (self.sequence.fence, &self.sequence.services) {
            return None;
        }
        self.sequence = v1::SequenceReport { number: self.sequence.number + 1, fence, services, ..Default::default() };
        Some(v1::MachineReport { lock: None, sequence: Some(self.sequence.clone()) })
    }
}

fn plan(group: &str) -> v1::PatchPlan {
    let change = |name| v1::PatchChange {
        name,
        from: OLD_VERSION.to_owned(),
        to: NEW_VERSION.to_owned(),
        class: "security".to_owned(),
    };
    v1::PatchPlan {
        platform: PLATFORM.to_owned(),
        changes: package_names().map(change).collect(),
        groups: vec![group.to_owned()],
        ..Default::default()
    }
}
