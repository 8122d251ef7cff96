//! An agent that follows its orders for tasks at once, and goes to the next peer when its session ends.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use rollcall_proto::v1;
use rollcall_proto::v1::task_report::Event;
use rollcall_proto::v1::{agent_message, log_entry, log_query, peer_message, report};
use tokio::task::JoinHandle;

use crate::app_support::agent::{Identity, Session, to_peer};
use crate::app_support::eventually;

pub const DEBIAN: &str = "debian-12/amd64";
pub const PACKAGE: &str = "libssl3";

/// What a machine is like.
#[derive(Clone)]
pub struct Setup {
    pub hello: v1::Hello,
    pub is_managed: bool,
    pub platform: &'static str,
    /// The version that its sources prefer. They have every other one too.
    pub offer: &'static str,
    /// Why it can't plan a patch.
    pub problem: &'static str,
    /// The exit code of a command's first try.
    pub exit_code: i32,
    /// Its commands run until its session ends.
    pub is_slow: bool,
    pub lacks_systemd: bool,
    /// The updates that it lacks. With any, it can install none.
    pub scan: Option<v1::UpdateList>,
    /// The package's script fails in a patch.
    pub breaks: bool,
    /// It also fails in a rollback.
    pub stays_broken: bool,
    /// It reports its pending updates.
    pub reports_updates: bool,
}

impl Setup {
    pub fn new(number: u32, group: &str) -> Self {
        let hello = Identity::new(number, group).hello();
        Self {
            hello,
            scan: None,
            is_managed: true,
            platform: DEBIAN,
            offer: "3.0.2",
            problem: "",
            exit_code: 0,
            is_slow: false,
            lacks_systemd: false,
            breaks: false,
            stays_broken: false,
            reports_updates: false,
        }
    }

    /// Returns once the cluster knows what the machine can do.
    pub async fn start(self, peers: &[String]) -> Machine {
        let diary = Arc::<Mutex<Diary>>::default();
        let mut agent = Agent { setup: self, diary: diary.clone(), sequence_number: 0, confirmed: 0, last: None };
        let mut session = agent.connect(&peers[0]).await.expect("the first peer runs");
        let peers = peers.to_vec();
        let task = tokio::spawn(async move {
            let mut next_peers = peers.iter().cycle().skip(1);
            loop {
                agent.serve(&mut session).await;
                agent.setup.is_slow = false;
                session = eventually("a peer takes the agent", || agent.connect(next_peers.next().unwrap())).await;
            }
        });
        Machine { diary, task }
    }
}

/// What a machine has been asked to do.
#[derive(Debug, Default)]
pub struct Diary {
    pub queries: Vec<v1::InventoryQuery>,
    /// The jobs that it has begun, by rollout and try.
    pub jobs: BTreeMap<(String, u32), v1::Job>,
    /// The version of the package that its scans find. Only a test changes it.
    pub installed: Option<&'static str>,
}

pub struct Machine {
    diary: Arc<Mutex<Diary>>,
    task: JoinHandle<()>,
}

impl Machine {
    pub fn diary(&self) -> MutexGuard<'_, Diary> {
        self.diary.lock().unwrap()
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Agent {
    setup: Setup,
    diary: Arc<Mutex<Diary>>,
    sequence_number: u64,
    confirmed: u64,
    last: Option<v1::SequenceOrder>,
}

impl Agent {
    async fn connect(&self, peer: &str) -> Option<Session> {
        let mut session = Session::open(peer, self.setup.hello.clone()).await.ok()?;
        session.beat();
        let support = v1::TaskSupport {
            managed: self.setup.is_managed,
            platform: self.setup.platform.to_owned(),
            lacks_systemd: self.setup.lacks_systemd,
        };
        assert_eq!(session.report(report::Kind::TaskSupport(support)).await.refusal, "");
        if self.setup.reports_updates {
            assert_eq!(session.report(report::Kind::Pending(v1::PendingUpdates::default())).await.refusal, "");
        }
        Some(session)
    }

    async fn serve(&mut self, session: &mut Session) {
        (self.last, self.confirmed) = (None, 0);
        while let Ok(message) = session.next().await {
            match message {
                peer_message::Kind::Orders(orders) => {
                    for report in self.reports_for(orders) {
                        session.say(report).await;
                    }
                }
                peer_message::Kind::InventoryQuery(query) => session.send(to_peer(self.inventory_for(query))).await,
                peer_message::Kind::LogQuery(v1::LogQuery { number, action: Some(action) }) => {
                    if let Some(entries) = self.output_for(&action) {
                        session.send(to_peer(agent_message::Kind::LogChunk(v1::LogChunk { number, entries }))).await;
                    }
                }
                _ => {}
            }
        }
    }

    fn reports_for(&mut self, orders: v1::Orders) -> Vec<report::Kind> {
        let sequence = orders.machine.and_then(|machine| machine.sequence).unwrap_or_default();
        let mut reports = Vec::new();
        if self.last.as_ref() != Some(&sequence) {
            reports.push(self.sequence_report(&sequence));
        }
        let checks = sequence.services.iter().map(|service| service.confirm);
        let of_groups = orders.groups.iter().flat_map(|group| [group.check_request, group.recheck_request]);
        let asked = checks.chain(of_groups).max().unwrap_or(0);
        if asked > self.confirmed {
            self.confirmed = asked;
            let status = v1::ServiceStatus { confirmed: Some(asked), ..self.setup.hello.services[0].clone() };
            reports.push(report::Kind::Status(status));
        }
        self.last = Some(sequence);
        for order in orders.tasks {
            let event = self.event_for(&order);
            let v1::TaskOrder { rollout_id, retries, fence, .. } = order;
            let report = v1::TaskReport { rollout_id, retries, fence, event, ..Default::default() };
            reports.extend(report.event.is_some().then_some(report::Kind::Task(report)));
        }
        reports
    }

    fn sequence_report(&mut self, order: &v1::SequenceOrder) -> report::Kind {
        self.sequence_number += 1;
        let services = order.services.iter().map(|service| v1::ServiceProgress {
            group: service.group.clone(),
            stage: service.stage,
            done: service.stage() != v1::Stage::Verify,
            ..Default::default()
        });
        let sequence = v1::SequenceReport {
            number: self.sequence_number,
            fence: order.fence,
            services: services.collect(),
            // Only an agent of version 0.7 or later is asked for a scan.
            agent_level: if self.setup.scan.is_some() { rollcall_ident::FEATURE_LEVEL } else { 0 },
            ..Default::default()
        };
        report::Kind::Machine(v1::MachineReport { lock: None, sequence: Some(sequence) })
    }

    fn event_for(&self, order: &v1::TaskOrder) -> Option<Event> {
        let job = order.job.clone().unwrap();
        let (plan, breaks) = match &job.kind {
            Some(v1::job::Kind::Patch(patch)) => (Some(self.plan(&patch.sets)), self.setup.breaks),
            Some(v1::job::Kind::Rollback(_)) => (Some(self.way_back()), self.setup.stays_broken),
            _ => (None, false),
        };
        if order.unit_request != 0 {
            return Some(Event::UnitsChecked(v1::UnitsChecked { request: order.unit_request, ..Default::default() }));
        }
        match order.stage() {
            v1::Stage::Unspecified => plan.filter(|_| order.wants_plan).map(Event::Planned),
            v1::Stage::Ready if !order.accepted => Some(Event::Accepted(v1::TaskAccepted { plan })),
            v1::Stage::Act if breaks => Some(Event::Failed(v1::TaskFailure {
                reason: "install_failed".to_owned(),
                detail: format!("the script of {PACKAGE} has failed"),
                blamed_packages: vec![PACKAGE.to_owned()],
                ..Default::default()
            })),
            v1::Stage::Act => {
                self.diary.lock().unwrap().jobs.insert((order.rollout_id.clone(), order.retries), job);
                let exit_code = Some(self.setup.exit_code).filter(|code| *code != 0 && order.retries == 0);
                let failure = v1::TaskFailure { reason: "command_failed".to_owned(), exit_code, ..Default::default() };
                let end = if exit_code.is_some() {
                    Event::Failed(failure)
                } else {
                    Event::Done(v1::TaskDone { plan, fallback: None })
                };
                (!self.setup.is_slow).then_some(end)
            }
            _ => None,
        }
    }

    fn plan(&self, sets: &[v1::VersionSet]) -> v1::PatchPlan {
        if self.setup.scan.as_ref().is_some_and(|scan| !scan.packages.is_empty()) {
            return v1::PatchPlan { platform: self.setup.platform.to_owned(), ..Default::default() };
        }
        let own = sets.iter().find(|set| set.platform == self.setup.platform);
        let to = own.map_or(self.setup.offer, |set| &set.versions[PACKAGE]).to_owned();
        v1::PatchPlan {
            platform: self.setup.platform.to_owned(),
            changes: vec![v1::PatchChange { name: PACKAGE.to_owned(), to, ..Default::default() }],
            groups: self.setup.hello.services.iter().map(|service| service.group.clone()).collect(),
            ..Default::default()
        }
    }

    fn way_back(&self) -> v1::PatchPlan {
        let change = v1::PatchChange {
            name: PACKAGE.to_owned(),
            from: self.setup.offer.to_owned(),
            to: "3.0.1".to_owned(),
            class: "suspect".to_owned(),
        };
        v1::PatchPlan { changes: vec![change], ..self.plan(&[]) }
    }

    fn inventory_for(&self, query: v1::InventoryQuery) -> agent_message::Kind {
        let problem = self.setup.problem.to_owned();
        let patch = query.patch.as_ref().filter(|_| problem.is_empty()).map(|patch| {
            let patterns = patch.rules.iter().flat_map(|rules| &rules.packages);
            let matched_patterns = patterns.filter(|pattern| *pattern == PACKAGE).cloned().collect();
            v1::PatchPlan { matched_patterns, ..self.plan(&patch.sets) }
        });
        let installed = Vec::from_iter(self.diary.lock().unwrap().installed.map(|version| v1::InstalledVersion {
            name: PACKAGE.to_owned(),
            version: version.to_owned(),
            in_use: true,
        }));
        let scan = self.setup.scan.clone().map(|scan| v1::UpdateList { installed, ..scan });
        let updates = query.updates.as_ref().and(scan);
        let inventory = v1::Inventory { number: query.number, patch, updates, problem, ..Default::default() };
        self.diary.lock().unwrap().queries.push(query);
        agent_message::Kind::Inventory(inventory)
    }

    /// Each log is one line, which counts the jobs so far.
    fn output_for(&self, action: &log_query::Action) -> Option<Vec<v1::LogEntry>> {
        let line = format!("job {}", self.diary.lock().unwrap().jobs.len());
        match action {
            log_query::Action::Open(_) => {
                Some(vec![v1::LogEntry { kind: Some(log_entry::Kind::Line(line)), ..Default::default() }])
            }
            log_query::Action::Next(_) => Some(Vec::new()),
            log_query::Action::Close(_) => None,
        }
    }
}
