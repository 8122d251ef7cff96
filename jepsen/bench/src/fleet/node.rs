//! One simulated node: its session and its unanswered reports.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use rand::RngExt;
use rand::seq::SliceRandom;
use rollcall_proto::v1;
use rollcall_proto::v1::agent_message::Kind as Out;
use rollcall_proto::v1::peer_message::Kind as In;
use rollcall_proto::v1::report::Kind as ReportKind;
use rollcall_tls::{Connector, Enrolment, Invitation, PrivateKey};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

use super::patch::{PLATFORM, Patching, Trouble, check_request};
use super::step::Progress;
use super::stream::SessionStream;
use super::trust::VerifiedOnce;
use super::{FIRST, Shared};

pub const BOOT: &str = "00000000-0000-4000-8000-0000000000b0";

// These values match `node/agent/src/program/session`.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(4);
const WELCOME_LIMIT: Duration = Duration::from_secs(10);
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// An instruction from the benchmark to a node.
#[derive(Debug)]
pub enum Instruction {
    /// Reports this health once. `answered_at` receives the time of the answer.
    Report { detail: String, is_healthy: bool, answered_at: Option<mpsc::UnboundedSender<Instant>> },
    /// Names these replica sets in each later status.
    JoinSets(Vec<String>),
    /// Reports that the node is managed, and answers each query with this list, or not at all.
    HaveUpdates(Option<Box<v1::UpdateList>>),
    /// Reports that the node is managed, and takes part in a patch.
    TakePatches(Option<Trouble>),
}

/// A node.
pub struct Node {
    pub number: usize,
    group: String,
    pub tls: Connector,
    endpoints: Vec<String>,
    next: usize,
    shared: Arc<Shared>,
    gate: Arc<Semaphore>,
    release: String,
    /// The simulated process's start time. Each start increments it.
    start_time: u64,
    progress: Progress,
    fetched: String,
    unanswered: VecDeque<PendingReport>,
    last_number: u64,
    last_epoch: u64,
    /// The latest request for a health check that was answered.
    confirmed: u64,
    sets: Option<v1::SetList>,
    updates: Option<v1::UpdateList>,
    patching: Option<Box<Patching>>,
    /// The latest orders.
    orders: v1::Orders,
}

/// A report without an answer.
struct PendingReport {
    number: u64,
    kind: ReportKind,
    is_sent: bool,
    answered_at: Option<mpsc::UnboundedSender<Instant>>,
}

impl Node {
    /// Creates a node and registers its key.
    pub async fn enrol(
        number: usize,
        group: String,
        mut invitation: Invitation,
        shared: Arc<Shared>,
        gate: Arc<Semaphore>,
    ) -> Result<Self> {
        let _turn = gate.clone().acquire_owned().await?;
        invitation.endpoints.shuffle(&mut rand::rng());
        let (enrolment, key) = (Enrolment::from(invitation), PrivateKey::generate()?);
        let applicant =
            v1::NodeApplicant { node_id: node_id(number), node_name: node_name(number), ..Default::default() };
        let enrolled = enrolment.enrol(&key, v1::enrol_request::Applicant::Node(applicant)).await?;
        Ok(Self {
            number,
            group,
            tls: Connector::new(VerifiedOnce(enrolment.trust), Some((&key, &enrolled.chain)))?,
            endpoints: enrolment.endpoints,
            next: 0,
            shared,
            gate,
            release: FIRST.to_owned(),
            start_time: 1,
            progress: Progress::default(),
            fetched: String::new(),
            unanswered: VecDeque::new(),
            last_number: 0,
            last_epoch: 0,
            confirmed: 0,
            sets: None,
            updates: None,
            patching: None,
            orders: v1::Orders::default(),
        })
    }

    /// Keeps a session open, and moves to the next peer when it fails.
    pub async fn run(mut self, mut orders: mpsc::UnboundedReceiver<Instruction>) {
        let mut pause = FIRST_PAUSE;
        loop {
            // A session only ends with an error.
            let _ = self.session(&mut orders, &mut pause).await;
            self.next = (self.next + 1) % self.endpoints.len();
            let jittered = pause.mul_f64(rand::rng().random_range(0.5..1.5));
            pause = (pause * 2).min(LONGEST_PAUSE);
            sleep(jittered).await;
        }
    }

    async fn session(&mut self, orders: &mut mpsc::UnboundedReceiver<Instruction>, pause: &mut Duration) -> Result<()> {
        let gate = self.gate.clone();
        // Limit only first connections. Real agents do not coordinate when they reconnect.
        let may_connect = if self.last_epoch == 0 { Some(gate.acquire().await?) } else { None };
        let connection = timeout(HANDSHAKE_LIMIT, self.tls.connect(&self.endpoints[self.next])).await??;
        let mut stream = timeout(WELCOME_LIMIT, SessionStream::open(connection, self.hello())).await??;
        let welcome = match timeout(WELCOME_LIMIT, stream.receive()).await??.kind {
            Some(In::Welcome(welcome)) => welcome,
            other => {
                if let Some(In::Refused(refused)) = &other {
                    self.last_epoch = self.last_epoch.max(refused.revision);
                }
                bail!("no welcome: {other:?}")
            }
        };
        self.last_epoch = welcome.epoch;
        drop(may_connect);
        *pause = FIRST_PAUSE;
        let _is_open = Open::count(self.shared.clone());
        self.unanswered.iter_mut().for_each(|waiting| waiting.is_sent = false);
        // An agent sends this once in each session.
        match &mut self.patching {
            Some(patching) => patching.begin_session(),
            None => self.queue_sequence_report(v1::SequenceReport::default()),
        }
        // Peers read no facts from a hello.
        if self.sets.is_some() {
            self.queue_report(ReportKind::Status(self.status(true, "")), None);
        }
        let mut heartbeats = interval(Duration::from_millis(welcome.heartbeat_interval_ms.max(50)));
        heartbeats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            for waiting in self.unanswered.iter_mut().filter(|waiting| !waiting.is_sent) {
                waiting.is_sent = true;
                let report = v1::Report { number: waiting.number, kind: Some(waiting.kind.clone()) };
                stream.send(Out::Report(report))?;
            }
            tokio::select! {
                heard = stream.receive() => match heard?.kind {
                    Some(In::Orders(orders)) => {
                        self.handle_orders(&orders);
                        self.orders = orders;
                        self.follow_patch();
                        self.undrain_if_ordered();
                    }
                    Some(In::Answer(answer)) => self.handle_answer(&answer)?,
                    Some(In::Refused(refused)) => bail!("refused: {}", refused.reason),
                    Some(In::InventoryQuery(query)) => if let Some(inventory) = self.inventory() {
                        stream.send(Out::Inventory(v1::Inventory { number: query.number, ..inventory }))?;
                    },
                    Some(In::Welcome(_) | In::ListReleases(_) | In::Security(_) | In::LogQuery(_)) | None => {}
                },
                Some(order) = orders.recv() => self.take(order),
                _ = heartbeats.tick() => stream.send(Out::Heartbeat(v1::Heartbeat {}))?,
            }
        }
    }

    fn hello(&self) -> v1::Hello {
        v1::Hello {
            services: vec![self.status(true, "")],
            highest_fence: self.progress.fence(),
            last_epoch: self.last_epoch,
            ..hello_of(self.number)
        }
    }

    fn instance(&self) -> v1::Instance {
        v1::Instance {
            pid: u32::try_from(self.number).unwrap_or(u32::MAX).saturating_add(2),
            start_time: self.start_time,
            boot_id: BOOT.to_owned(),
            release: self.release.clone(),
        }
    }

    fn status(&self, is_healthy: bool, detail: &str) -> v1::ServiceStatus {
        let health = if is_healthy { v1::Health::Healthy } else { v1::Health::Critical };
        v1::ServiceStatus {
            group: self.group.clone(),
            release: self.release.clone(),
            instance: Some(self.instance()),
            health: health.into(),
            health_detail: detail.to_owned(),
            confirmed: Some(self.confirmed),
            facts: self.sets.clone().map(|sets| v1::ServiceFacts { sets: Some(sets), ..Default::default() }),
            ..v1::ServiceStatus::default()
        }
    }

    fn queue_report(&mut self, kind: ReportKind, answered_at: Option<mpsc::UnboundedSender<Instant>>) {
        self.last_number += 1;
        self.unanswered.push_back(PendingReport { number: self.last_number, kind, is_sent: false, answered_at });
    }

    fn queue_sequence_report(&mut self, sequence: v1::SequenceReport) {
        let sequence = Some(v1::SequenceReport { number: self.last_number + 1, ..sequence });
        self.queue_report(ReportKind::Machine(v1::MachineReport { sequence, ..Default::default() }), None);
    }

    fn take(&mut self, order: Instruction) {
        match order {
            Instruction::Report { detail, is_healthy, answered_at } => {
                let status = self.status(is_healthy, &detail);
                self.queue_report(ReportKind::Status(status), answered_at);
            }
            Instruction::JoinSets(names) => self.sets = Some(v1::SetList { names, ..Default::default() }),
            Instruction::TakePatches(trouble) => {
                self.patching = Some(Box::new(Patching::new(&self.group, trouble)));
                self.follow_patch();
                let support = v1::TaskSupport { managed: true, platform: PLATFORM.to_owned(), lacks_systemd: false };
                self.queue_report(ReportKind::TaskSupport(support), None);
            }
            Instruction::HaveUpdates(list) => {
                self.updates = list.map(|list| *list);
                self.queue_report(
                    ReportKind::TaskSupport(v1::TaskSupport { managed: true, ..Default::default() }),
                    None,
                );
            }
        }
    }

    fn handle_answer(&mut self, answer: &v1::ReportAnswer) -> Result<()> {
        if answer.refusal == "stale_session" {
            bail!("the session is over");
        }
        let Some(at) = self.unanswered.iter().position(|waiting| waiting.number == answer.number) else {
            return Ok(());
        };
        let Some(heard) = self.unanswered.remove(at) else { return Ok(()) };
        self.shared.answered.fetch_add(1, Ordering::Relaxed);
        if let Some(answered_at) = heard.answered_at {
            let _ = answered_at.send(Instant::now());
        }
        if !answer.refusal.is_empty() {
            self.shared.note_refusal(&answer.refusal);
        } else if ends_step(&heard.kind) {
            self.shared.note_finished(answer.revision);
        }
        Ok(())
    }

    fn inventory(&self) -> Option<v1::Inventory> {
        match &self.patching {
            Some(patching) => patching.inventory(),
            None => Some(v1::Inventory { updates: Some(self.updates.clone()?), ..Default::default() }),
        }
    }

    /// Completes the ordered work of a patch instantly and reports it.
    fn follow_patch(&mut self) {
        let Some(patching) = &mut self.patching else { return };
        let task = patching.task_report(&self.orders).map(ReportKind::Task);
        if let Some(sequence) = patching.sequence_report(&self.orders) {
            self.queue_sequence_report(sequence);
        }
        let restarts = task.as_ref().is_some_and(ends_step);
        let request = check_request(&self.orders);
        if restarts || request > self.confirmed {
            self.start_time += u64::from(restarts);
            self.confirmed = self.confirmed.max(request);
            self.queue_report(ReportKind::Status(self.status(true, "")), None);
        }
        task.into_iter().for_each(|report| self.queue_report(report, None));
    }

    /// A step that a later rollout has replaced leaves its undrain to the node's turn. A patch reports its own.
    fn undrain_if_ordered(&mut self) {
        let order = self.orders.machine.as_ref().and_then(|machine| machine.sequence.as_ref());
        let Some(order) = order.filter(|_| self.patching.is_none()) else { return };
        let undrained = order.services.iter().filter(|service| service.stage() == v1::Stage::Undrain);
        let services = Vec::from_iter(undrained.map(|service| v1::ServiceProgress {
            group: service.group.clone(),
            stage: service.stage,
            done: true,
            ..Default::default()
        }));
        if !services.is_empty() {
            self.queue_sequence_report(v1::SequenceReport { fence: order.fence, services, ..Default::default() });
        }
    }

    /// Completes the ordered work instantly and reports it.
    fn handle_orders(&mut self, orders: &v1::Orders) {
        let Some(group) = orders.groups.iter().find(|group| group.group == self.group) else { return };
        if !group.prefetch.is_empty() && group.prefetch != self.fetched {
            self.fetched.clone_from(&group.prefetch);
            let report = v1::PrefetchReport {
                group: self.group.clone(),
                release: group.prefetch.clone(),
                digest: "ab".repeat(32),
                ..v1::PrefetchReport::default()
            };
            self.queue_report(ReportKind::Prefetch(report), None);
        }
        let Some(step) = &group.step else { return };
        if step.confirm > self.confirmed {
            self.confirmed = step.confirm;
            let status = self.status(true, "");
            self.queue_report(ReportKind::Status(status), None);
        }
        let todo = self.progress.todo(step);
        for event in todo {
            let event = match event {
                v1::step_report::Event::Started(_) => {
                    self.release.clone_from(&step.to);
                    self.start_time += 1;
                    v1::step_report::Event::Started(v1::Started { instance: Some(self.instance()) })
                }
                event => event,
            };
            let is_started = matches!(event, v1::step_report::Event::Started(_));
            let report = v1::StepReport {
                group: self.group.clone(),
                rollout_id: step.rollout_id.clone(),
                fence: step.fence,
                attempt: step.attempt,
                event: Some(event),
            };
            self.queue_report(ReportKind::Step(report), None);
            if is_started {
                let status = self.status(true, "");
                self.queue_report(ReportKind::Status(status), None);
            }
        }
    }
}

/// Whether the report is a node's last on a step, or on the job of a patch.
fn ends_step(report: &ReportKind) -> bool {
    matches!(report, ReportKind::Step(v1::StepReport { event: Some(v1::step_report::Event::Finished(_)), .. }))
        || matches!(report, ReportKind::Task(v1::TaskReport { event: Some(v1::task_report::Event::Done(_)), .. }))
}

/// Counts a session for as long as it is open.
struct Open(Arc<Shared>);

impl Open {
    fn count(shared: Arc<Shared>) -> Self {
        shared.open.send_modify(|open| *open += 1);
        Self(shared)
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.0.open.send_modify(|open| *open -= 1);
    }
}

/// The part of a hello that says who the node is.
pub fn hello_of(number: usize) -> v1::Hello {
    v1::Hello {
        node_id: node_id(number),
        node_name: node_name(number),
        machine_id: format!("machine-{number}"),
        identity_locus: format!("disk-{number}"),
        boot_id: BOOT.to_owned(),
        agent_version: "bench".to_owned(),
        ..v1::Hello::default()
    }
}

fn node_id(number: usize) -> String {
    format!("00000000-0000-4000-8000-{number:012x}")
}

/// The name of the node with this number.
pub fn node_name(number: usize) -> String {
    format!("node-{number:06}")
}
