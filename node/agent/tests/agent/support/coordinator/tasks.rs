//! The scripted coordinator's side of a task, and of reading its output. Turns and output are always those of `r7`.

use rollcall_proto::v1::report::Kind as Reported;
use rollcall_proto::v1::task_report::Event;
use rollcall_proto::v1::{
    Job, LogQuery, LogSelection, MachineOrders, RunJob, SequenceOrder, ServiceOrder, Stage, TaskOrder, TaskSupport,
    job, log_entry, log_query, log_selection,
};

use super::{Coordinator, GROUP, Said};

const TASK: &str = "r7";

impl Said {
    /// What the node has said about its part in tasks.
    pub fn task_support(&self) -> Option<&TaskSupport> {
        self.reports.iter().rev().find_map(|report| match &report.kind {
            Some(Reported::TaskSupport(support)) => Some(support),
            _ => None,
        })
    }

    /// The task's events under this grant.
    pub fn task_events(&self, fence: u64) -> impl Iterator<Item = &Event> {
        self.reports.iter().filter_map(move |report| match &report.kind {
            Some(Reported::Task(task)) if task.fence == fence => task.event.as_ref(),
            _ => None,
        })
    }

    /// The killed groups in the last report under this grant.
    pub fn killed_groups(&self, fence: u64) -> Vec<String> {
        let killed = self.reports.iter().rev().find_map(|report| match &report.kind {
            Some(Reported::Task(task)) if task.fence == fence => Some(task.killed_groups.clone()),
            _ => None,
        });
        killed.unwrap()
    }

    fn has_done(&self, fence: u64, stage: Stage) -> bool {
        self.reports.iter().any(|report| match &report.kind {
            Some(Reported::Machine(machine)) => machine.sequence.iter().any(|sequence| {
                sequence.fence == fence && sequence.services.iter().any(|it| it.stage() == stage && it.done)
            }),
            _ => false,
        })
    }
}

impl Coordinator {
    /// Grants a turn over the whole machine.
    pub fn grant_task(&self, job: job::Kind, retries: u32, fence: u64) {
        let order = TaskOrder {
            rollout_id: TASK.to_owned(),
            job: Some(Job { kind: Some(job) }),
            retries,
            fence,
            whole_machine: true,
            ..TaskOrder::default()
        };
        self.order_task(order, Stage::Ready);
    }

    /// Grants a turn, and takes it to the stage of the job as a log would.
    pub async fn start_task(&self, job: job::Kind, retries: u32, fence: u64) {
        self.grant_task(job, retries, fence);
        self.until("the task's acceptance", |said| said.task_events(fence).any(|it| matches!(it, Event::Accepted(_))))
            .await;
        self.until("the service's readiness", |said| said.has_done(fence, Stage::Ready)).await;
        self.advance_task(Stage::Drain);
        self.until("the drain", |said| said.has_done(fence, Stage::Drain)).await;
        self.advance_task(Stage::Act);
    }

    /// Orders a command without a turn, beside the other tasks. It counts as accepted in the stage of the job.
    pub fn order_now(&self, task: &str, job: &RunJob, fence: u64, stage: Stage) {
        let order = TaskOrder {
            rollout_id: task.to_owned(),
            job: Some(Job { kind: Some(job::Kind::RunNow(job.clone())) }),
            fence,
            stage: stage.into(),
            accepted: stage == Stage::Act,
            ..TaskOrder::default()
        };
        self.said.send_modify(|said| {
            said.for_node.tasks.retain(|other| other.rollout_id != task);
            said.for_node.tasks.push(order);
            said.revision = fence.max(said.revision + 1);
        });
    }

    /// Grants a command without a turn, and waits for the acceptance.
    pub async fn grant_now(&self, task: &str, job: &RunJob, fence: u64) {
        self.order_now(task, job, fence, Stage::Ready);
        self.until("the acceptance", |said| said.task_events(fence).any(|event| matches!(event, Event::Accepted(_))))
            .await;
    }

    /// Grants a command without a turn, and lets it start.
    pub async fn start_now(&self, task: &str, job: &RunJob, fence: u64) {
        self.grant_now(task, job, fence).await;
        self.order_now(task, job, fence, Stage::Act);
    }

    /// Waits until the node asks for a lock.
    pub async fn until_lock_is_claimed(&self) {
        let claims = |kind: &Reported| matches!(kind, Reported::Machine(machine) if machine.lock.is_some());
        self.until("the claim of a lock", |said| said.reports.iter().flat_map(|report| &report.kind).any(claims)).await;
    }

    /// Moves the accepted turn to a stage.
    pub fn advance_task(&self, stage: Stage) {
        let order = self.said().for_node.tasks.remove(0);
        self.order_task(TaskOrder { accepted: true, ..order }, stage);
    }

    /// Waits until the job under this grant has succeeded or failed.
    pub async fn task_outcome(&self, fence: u64) -> Event {
        let outcome =
            |said: &Said| said.task_events(fence).find(|it| matches!(it, Event::Done(_) | Event::Failed(_))).cloned();
        outcome(&self.until("the job's end", |said| outcome(said).is_some()).await).unwrap()
    }

    /// Removes the task's order. The service keeps its own.
    pub fn end_task(&self) {
        self.said.send_modify(|said| {
            said.for_node.tasks.clear();
            said.revision += 1;
        });
    }

    /// Orders the service to a stage, under this grant.
    pub fn order_stage(&self, fence: u64, stage: Stage) {
        self.said.send_modify(|said| said.set_stage(fence, stage));
    }

    /// Has the service undrained, and waits for that.
    pub async fn undrain(&self, fence: u64) {
        self.order_stage(fence, Stage::Undrain);
        self.until("the undrain", |said| said.has_done(fence, Stage::Undrain)).await;
    }

    fn order_task(&self, order: TaskOrder, stage: Stage) {
        self.said.send_modify(|said| {
            said.set_stage(order.fence, stage);
            said.for_node.tasks.retain(|other| other.rollout_id != TASK);
            said.for_node.tasks.insert(0, TaskOrder { stage: stage.into(), ..order });
        });
    }

    /// Opens a reader of the task's output. Returns the reader and its first lines.
    pub async fn open_output(&self, line_count: Option<u32>, follow: bool) -> (u64, Vec<String>) {
        let source = Some(log_selection::Source::Task(TASK.to_owned()));
        let selection = LogSelection { source, lines: line_count, follow, ..LogSelection::default() };
        let (reader, lines) = self.query_log(log_query::Action::Open(selection)).await;
        (reader, lines.unwrap_or_default())
    }

    /// The reader's lines up to its end.
    pub async fn rest_of_output(&self, reader: u64) -> Vec<String> {
        let mut lines = Vec::new();
        while let (_, Some(more)) = self.query_log(log_query::Action::Next(reader)).await {
            lines.extend(more);
        }
        lines
    }

    /// The task's output, or its last lines. It must have some.
    pub async fn output(&self, line_count: Option<u32>) -> Vec<String> {
        let (reader, first) = self.open_output(line_count, false).await;
        [first, self.rest_of_output(reader).await].concat()
    }

    /// The query's number, and the lines of its answer unless the reader has ended.
    async fn query_log(&self, action: log_query::Action) -> (u64, Option<Vec<String>>) {
        let number = self.said().log_queries.len() as u64 + 1;
        self.said.send_modify(|said| said.log_queries.push(LogQuery { number, action: Some(action) }));
        let said = self.until("the output", |said| said.log_chunks.iter().any(|chunk| chunk.number == number)).await;
        let entries = said.log_chunks.into_iter().find(|chunk| chunk.number == number).unwrap().entries;
        let has_ended = entries.is_empty();
        let lines = entries.into_iter().filter_map(|entry| match entry.kind? {
            log_entry::Kind::Line(line) => Some(line),
            log_entry::Kind::Note(_) => None,
            log_entry::Kind::Problem(problem) => panic!("the output can't be read: {problem}"),
        });
        (number, (!has_ended).then(|| lines.collect()))
    }
}

impl Said {
    fn set_stage(&mut self, fence: u64, stage: Stage) {
        let service = ServiceOrder { group: GROUP.to_owned(), stage: stage.into(), ..ServiceOrder::default() };
        let sequence = Some(SequenceOrder { fence, services: vec![service], restored_at: 0 });
        self.for_node.machine = Some(MachineOrders { lock: None, sequence });
        self.revision = fence.max(self.revision + 1);
    }
}
