//! Checks that the cost per member does not grow with the size of a group.
//!
//! Each scenario runs at two sizes and counts map reads and allocations for each stage, so the result does not depend on timing.
//! `--nocapture` prints the costs. [`pins`] also bounds the work for each entry.

mod alerts;
mod groups;
mod meter;
mod offers;
mod packages;
mod pins;
mod tasks;
mod workloads;

use rollcall_ident::{
    ClusterId, Digest, GroupName, Millis, NodeId, PeerId, ReleaseIdent, Revision, SessionEpoch, SetNames,
};

use crate::derived::doctor::diagnose;
use crate::derived::explain::{explain, turns};
use crate::derived::orders::orders_changed;
use crate::derived::plan::{plan, preview};
use crate::model::answer::Reply;
use crate::model::concern::Subject;
use crate::model::log::{
    Actor, CheckedStatus, Command, Hello, LogEntry, NodeReport, PrefetchReport, Proposal, Report, RolloutVerb,
    ServiceStatus, StepEvent, StepReport,
};
use crate::model::placement::SetReport;
use crate::model::policy::{Amount, FailureAction, Mode, OfflinePolicy, OnDemote, PolicyPatch, Ratio, TimeoutAction};
use crate::model::state::{
    GroupPatch, Health, Instance, PeerFacts, Rollout, RolloutKind, RolloutStatus, ServiceFacts, State, StepTimings,
};
use crate::rules::cluster::level::known_level;
use crate::rules::invariants::check;
use meter::{Meter, Work};

fn group() -> GroupName {
    "redis.default".parse().unwrap()
}

fn release(version: u32) -> ReleaseIdent {
    format!("acme/redis/{version}/20260101000000").parse().unwrap()
}

fn instance(release: ReleaseIdent) -> Instance {
    Instance { pid: 1, start_time: 1, boot_id: Default::default(), release }
}

fn status(release: Option<ReleaseIdent>, health: Health) -> ServiceStatus {
    let instance = release.clone().map(instance);
    ServiceStatus {
        group: group(),
        release,
        instance,
        health,
        health_detail: String::new(),
        primary: false,
        priority: Some(1),
    }
}

type Placement = fn(usize, usize) -> (Vec<String>, bool);

/// One group, and the cost per member of each stage so far. All members share their machine id with the peer.
struct Fleet {
    state: State,
    nodes: Vec<NodeId>,
    /// A member's sets and whether it is a primary, by its index and the size of the group.
    placement: Option<Placement>,
    costs: Vec<(&'static str, u64)>,
    /// Present while the work for each entry is measured.
    meter: Option<Meter>,
}

impl Fleet {
    fn new(size: u128, policy: PolicyPatch) -> Self {
        let nodes = (1..=size).map(|number| NodeId(number.to_be_bytes())).collect();
        let mut fleet = Self { state: State::default(), nodes, placement: None, costs: Vec::new(), meter: None };
        fleet.run(Command::InitCluster { cluster_id: ClusterId([1; 16]) });
        fleet.run(Command::AddPeer { address: "peer:1".to_owned() });
        let facts = PeerFacts { machine_id: "shared".to_owned(), version: String::new(), feature_level: known_level() };
        fleet.run(Command::DescribePeer { peer: PeerId(1), facts });
        (2..=known_level()).for_each(|level| fleet.run(Command::RaiseFeatureLevel { level }));
        fleet.apply_policy(PolicyPatch {
            inventory: Some(fleet.nodes.iter().map(NodeId::to_string).collect()),
            min_healthy_time: Some(Millis(0)),
            max_parallel: policy.max_parallel.or(Some(Amount::Percent(100))),
            max_unavailable: Some(Amount::Percent(100)),
            ..policy
        });
        fleet.each("join", |fleet, node| fleet.connect(node, Some(release(1))));
        fleet
    }

    fn stage(&mut self, name: &'static str, work: impl FnOnce(&mut Self)) {
        let ((), done) = Work::measure(|| work(self));
        self.costs.push((name, done.cost() / self.nodes.len() as u64));
        assert_eq!(check(&self.state), [], "after {name}");
    }

    fn each(&mut self, name: &'static str, work: impl Fn(&mut Self, NodeId)) {
        self.stage(name, |fleet| fleet.nodes.clone().into_iter().for_each(|node| work(fleet, node)));
    }

    fn command(&mut self, name: &'static str, command: Command) {
        self.stage(name, |fleet| fleet.run(command));
    }

    fn verb(&mut self, verb: RolloutVerb) {
        self.stage(verb.name(), |fleet| fleet.steer(verb));
    }

    /// Applies a command that must be accepted, and finds the changed orders as every peer does.
    fn run(&mut self, command: Command) {
        let before = self.state.clone();
        let revision = Revision(before.revision.0 + 1);
        let proposal = Proposal { actor: Actor(revision.to_string()), ..Proposal::internal(command) };
        let entry = LogEntry::new(before.now, proposal);
        let (applied, apply) = Work::measure(|| self.state.apply_without_lint(revision, &entry));
        if let Reply::Reported(results) = applied.outcome.unwrap() {
            assert_eq!(results, [Ok(())]);
        }
        let (_, orders) = Work::measure(|| orders_changed(&before, &self.state));
        if let Some(meter) = &mut self.meter {
            meter.record(&entry, &self.state, apply, orders);
        }
    }

    fn rollout(&self) -> &Rollout {
        self.state.latest_rollout(&group()).unwrap()
    }

    fn steer(&mut self, verb: RolloutVerb) {
        self.run(Command::Steer { rollout: self.rollout().id, verb });
    }

    fn apply_policy(&mut self, policy: PolicyPatch) {
        let (package, channel) = (Some(release(1).package().clone()), Some("stable".parse().ok()));
        let patch =
            GroupPatch { name: group(), package, channel, update_condition: None, policy, config: None, windows: None };
        self.run(Command::DeclareGroup { patch: patch.into() });
    }

    fn connect(&mut self, node: NodeId, release: Option<ReleaseIdent>) {
        let hello = Hello {
            node,
            name: node.to_string().parse().unwrap(),
            identity_locus: String::new(),
            machine_id: "shared".to_owned(),
            hosts_peer: None,
            boot_id: Default::default(),
            agent_version: String::new(),
            address: String::new(),
            labels: [("rack", node.0[15]), ("zone", node.0[15] % 3)]
                .map(|(key, value)| (key.to_owned(), value.to_string()))
                .into(),
            services: vec![status(release, Health::Healthy)],
            highest_fence: Default::default(),
        };
        self.run(Command::OpenSession { host: PeerId(1), hello });
    }

    /// Closes the sessions of the first `count` members.
    fn disconnect(&mut self, count: usize) {
        let up_to = self.epoch(self.nodes[count - 1]).unwrap();
        self.command("disconnect", Command::OrphanSessions { host: PeerId(1), silent_for: Millis(0), up_to });
    }

    fn epoch(&self, node: NodeId) -> Option<SessionEpoch> {
        self.state.nodes[&node].session().map(|session| session.epoch)
    }

    fn wait(&mut self, name: &'static str, secs: u64) {
        self.state.now.cluster_time = self.state.clock() + Millis::from_secs(secs);
        self.command(name, Command::AdvanceClock);
    }

    /// Logs a report as a session does, without the sets that the state already has.
    fn report(&mut self, node: NodeId, mut report: Report) {
        let Some(epoch) = self.epoch(node) else { return };
        if let Report::Described(_, facts) = &mut report {
            facts.sets = facts.sets.relative_to(&self.state.nodes[&node].services[&group()].facts.sets);
        }
        self.run(Command::Reports { reports: vec![NodeReport { node, epoch, report }] });
    }

    fn report_healthy(&mut self, node: NodeId, release: ReleaseIdent) {
        self.report_status(node, status(Some(release), Health::Healthy));
    }

    fn report_status(&mut self, node: NodeId, status: ServiceStatus) {
        let Some(placement) = self.placement else { return self.report(node, Report::Status(status)) };
        let (sets, primary) = placement(u128::from_be_bytes(node.0) as usize - 1, self.nodes.len());
        let facts = ServiceFacts { sets: SetReport::Named(SetNames::new(sets).unwrap()), ..Default::default() };
        let checked =
            CheckedStatus { status: ServiceStatus { primary, ..status }, confirmed: None, hook_says: String::new() };
        self.report(node, Report::Described(checked, Box::new(facts)));
    }

    fn report_step(&mut self, node: NodeId, event: StepEvent) {
        let (rollout, step) = (self.rollout().id, &self.rollout().steps[&node]);
        let report = StepReport { group: group(), rollout, fence: step.fence.unwrap(), attempt: step.attempt, event };
        self.report(node, Report::Step(report));
    }

    fn start(&mut self, version: u32) {
        let target = release(version);
        self.command(
            "start",
            Command::StartRollout { group: group(), target, digest: None, kind: RolloutKind::Update },
        );
    }

    fn fetch(&mut self) {
        let release = self.rollout().target.clone();
        let report = PrefetchReport { group: group(), release, rollback: true, outcome: Ok(Digest([1; 32])) };
        self.each("fetch", |fleet, node| fleet.report(node, Report::Prefetch(report.clone())));
    }

    fn grant(&mut self) {
        while let Some(command) = plan(&self.state).pop() {
            self.run(command);
        }
    }

    /// Takes a granted step as far as `verifying`.
    fn restart(&mut self, node: NodeId) {
        use StepEvent::{Drained, Installed, Prepared, Started, Stopped};
        let instance = instance(self.rollout().target.clone());
        for event in [Prepared, Drained, Stopped { killed: false }, Installed { hook_ran: true }, Started { instance }]
        {
            self.report_step(node, event);
        }
    }

    /// Updates members until the rollout ends or waits for an operator.
    fn update(&mut self) {
        self.grant();
        while let Some((_, &node)) = self.rollout().in_flight.first() {
            self.restart(node);
            self.report_healthy(node, self.rollout().target.clone());
            self.report_step(node, StepEvent::Finished { timings: StepTimings::default() });
            self.grant();
        }
    }

    fn read(&mut self) {
        self.stage("status", |fleet| drop(turns(&fleet.state, fleet.rollout())));
        self.stage("explain", |fleet| drop(explain(&fleet.state, &Subject::Group(group()))));
        self.stage("concerns", |fleet| drop(crate::rules::concerns::concerns(&fleet.state, fleet.state.clock())));
        self.stage("doctor", |fleet| drop(diagnose(&fleet.state, fleet.state.now)));
        self.stage("plan", |fleet| drop(preview(&fleet.state, &group(), &release(9)).unwrap()));
    }
}

/// The numbers of members to compare.
fn sizes() -> [u128; 2] {
    if std::env::var_os("ROLLCALL_FULL").is_some_and(|value| value == "1") { [10_000, 20_000] } else { [60, 180] }
}

fn assert_flat(policy: PolicyPatch, scenario: impl Fn(&mut Fleet)) {
    assert_flat_between(sizes(), policy, scenario);
}

/// Fails if a stage costs a third more per member in the larger group. That margin allows for deeper trees.
fn assert_flat_between(sizes: [u128; 2], policy: PolicyPatch, scenario: impl Fn(&mut Fleet)) {
    let [small, large] = sizes.map(|size| {
        let mut fleet = Fleet::new(size, policy.clone());
        scenario(&mut fleet);
        fleet.costs
    });
    let mut stages: Vec<_> =
        small.into_iter().zip(large).map(|((name, small), (_, large))| (name, small, large)).collect();
    println!("{stages:?}");
    stages.retain(|(_, small, large)| *large > small + small / 3 + 2);
    assert_eq!(stages, [], "the cost per member grows");
}

#[test]
fn every_order() {
    for (order, max_parallel) in [("name", "1"), ("inventory", "10%"), ("label:rack", "100%"), ("priority", "5")] {
        let policy =
            PolicyPatch { order: order.parse().ok(), max_parallel: max_parallel.parse().ok(), ..Default::default() };
        assert_flat(policy, |fleet| {
            fleet.start(2);
            fleet.fetch();
            fleet.read();
            fleet.stage("update", Fleet::update);
            assert_eq!(fleet.rollout().status, RolloutStatus::Succeeded);
            fleet.start(3);
            fleet.command("undo", Command::UndoRollout { group: group(), to: None });
        });
    }
}

#[test]
fn every_rollout_command() {
    let batches = Some(vec![Amount::Percent(50)]);
    assert_flat(
        PolicyPatch { approval_required: Some(true), canary: Some(1), batches, ..Default::default() },
        |fleet| {
            fleet.start(2);
            fleet.verb(RolloutVerb::Deny);
            fleet.start(2);
            fleet.verb(RolloutVerb::Approve);
            fleet.fetch();
            fleet.update();
            fleet.verb(RolloutVerb::Promote { full: false });
            fleet.stage("grant", Fleet::grant);
            fleet.verb(RolloutVerb::Pause { until: None });
            fleet.verb(RolloutVerb::Resume { until: None });
            fleet.stage("update", Fleet::update);
            fleet.stage("apply", |fleet| {
                fleet.apply_policy(PolicyPatch { mode: Some(Mode::Manual), ..Default::default() })
            });
            fleet.verb(RolloutVerb::Next);
            fleet.verb(RolloutVerb::Abort);
            fleet.verb(RolloutVerb::Stop);
        },
    );
}

#[test]
fn commands_on_nodes_and_releases() {
    assert_flat(PolicyPatch { on_demote: Some(OnDemote::Rollback), ..Default::default() }, |fleet| {
        let channel = || "stable".parse().unwrap();
        fleet.command("promote", Command::Promote { releases: vec![(release(2), None)], channel: channel() });
        fleet.fetch();
        fleet.each("hold", |fleet, node| fleet.run(Command::HoldNode { node, until: None }));
        fleet.each("release", |fleet, node| fleet.run(Command::ReleaseNode { node }));
        fleet.each("set-health", |fleet, node| fleet.run(Command::SetHealth { node, is_healthy: Some(true) }));
        fleet.grant();
        fleet.command("quarantine", Command::AddQuarantine { release: release(2) });
        fleet.command("unquarantine", Command::RemoveQuarantine { release: release(2) });
        fleet.grant();
        fleet.command("freeze", Command::CreateFreeze { groups: Vec::new(), from: None, until: None });
        fleet.command("lift", Command::LiftFreeze { freeze: *fleet.state.freezes.first().unwrap().0 });
        fleet.grant();
        fleet.command("revoke", Command::RevokeToken { node: fleet.nodes[0], force: true });
        fleet.each("skip", |fleet, node| fleet.steer(RolloutVerb::Skip { node }));
        fleet.command("demote", Command::Demote { releases: vec![release(2)], channel: channel() });
        fleet.disconnect(fleet.nodes.len());
        let new = NodeId([9; 16]);
        fleet.connect(new, None);
        let old = fleet.nodes.pop().unwrap();
        fleet.command("replace", Command::ReplaceNode { old, new, force: false });
        fleet.each("remove", |fleet, node| fleet.run(Command::RemoveNode { node, force: false }));
    });
}

#[test]
fn every_failure_action() {
    for action in [FailureAction::Pause, FailureAction::Rollback, FailureAction::Continue] {
        let max_failure_ratio = Ratio::from_permille(1000).filter(|_| action == FailureAction::Continue);
        assert_flat(PolicyPatch { failure_action: Some(action), max_failure_ratio, ..Default::default() }, |fleet| {
            // A member without an earlier release forbids the rollback, so every failure asks for it again.
            fleet.connect(*fleet.nodes.last().unwrap(), None);
            fleet.start(2);
            fleet.fetch();
            fleet.grant();
            fleet.each("restart", Fleet::restart);
            fleet.wait("all fail", 301);
            assert_eq!(fleet.rollout().failed.len(), fleet.nodes.len());
            fleet.verb(RolloutVerb::Retry { node: None });
            fleet.run(Command::HoldNode { node: fleet.nodes[0], until: None });
            fleet.update();
            let critical = Report::Status(status(Some(release(2)), Health::Critical));
            fleet.each("all go bad", |fleet, node| fleet.report(node, critical.clone()));
            fleet.stage("apply", |fleet| fleet.apply_policy(PolicyPatch::default()));
        });
    }
}

#[test]
fn every_timeout_action() {
    for action in [TimeoutAction::Fail, TimeoutAction::Force].map(Some) {
        assert_flat(PolicyPatch { ready_timeout_action: action, ..Default::default() }, |fleet| {
            fleet.start(2);
            fleet.fetch();
            fleet.grant();
            fleet.wait("ready_timeout", 3601);
            fleet.verb(RolloutVerb::RetryPast { node: None, skips_hooks: true, kills: true });
        });
    }
}

#[test]
fn every_offline_policy() {
    for offline_policy in [OfflinePolicy::Pause, OfflinePolicy::Wait, OfflinePolicy::Skip].map(Some) {
        assert_flat(PolicyPatch { offline_policy, ..Default::default() }, |fleet| {
            fleet.disconnect(fleet.nodes.len() / 2);
            // An unhealthy member is first in the queue, and waits until all connected members have the release.
            fleet.report(*fleet.nodes.last().unwrap(), Report::Status(status(Some(release(1)), Health::Critical)));
            fleet.start(2);
            fleet.fetch();
            fleet.wait("depart", 121);
            fleet.read();
            fleet.stage("update", Fleet::update);
        });
    }
}

#[test]
fn every_shape_of_sets() {
    let shapes: [Option<Placement>; 5] = [
        Some(|index, _| (vec![format!("shard {}", index / 3)], index % 3 == 0)),
        Some(|index, size| (vec![format!("cluster {}", index * 4 / size)], index % 50 == 0)),
        Some(|index, _| (vec![format!("pair {}", index / 2), format!("site {}", index % 5)], index % 2 == 0)),
        Some(|index, size| ((0..3).map(|offset| format!("range {}", (index + offset) % size)).collect(), false)),
        None,
    ];
    for placement in shapes {
        let max_unavailable_per_set = "1".parse().ok();
        assert_flat(PolicyPatch { max_unavailable_per_set, ..Default::default() }, |fleet| {
            fleet.placement = placement;
            fleet.each("sets", |fleet, node| fleet.report_healthy(node, release(1)));
            fleet.start(2);
            fleet.fetch();
            fleet.read();
            fleet.stage("update", Fleet::update);
            assert_eq!(fleet.rollout().status, RolloutStatus::Succeeded);
        });
    }
}

#[test]
fn large_sets_in_which_every_member_is_unhealthy() {
    for health in [Health::Warning, Health::Critical] {
        assert_flat(PolicyPatch { max_unavailable_per_set: "1".parse().ok(), ..Default::default() }, |fleet| {
            let report = |fleet: &mut Fleet, node| fleet.report_status(node, status(Some(release(1)), health));
            fleet.placement = Some(|index, _| (vec![format!("cluster {}", index % 2)], false));
            fleet.each("unhealthy", report);
            fleet.start(2);
            fleet.fetch();
            fleet.stage("grant", Fleet::grant);
            fleet.each("still unhealthy", report);
            fleet.stage("update", Fleet::update);
            assert_eq!(fleet.rollout().status, RolloutStatus::Succeeded);
        });
    }
}

#[test]
fn failure_domains_with_a_node_out() {
    assert_flat(PolicyPatch { failure_domain: Some("zone".to_owned()), ..Default::default() }, |fleet| {
        fleet.disconnect(1);
        fleet.command("out", Command::TakeNodeOut { node: fleet.nodes[0], until: None, waives_majority: false });
        fleet.start(2);
        fleet.fetch();
        fleet.read();
        fleet.stage("update", Fleet::update);
        assert_eq!(fleet.rollout().status, RolloutStatus::Succeeded);
    });
}
