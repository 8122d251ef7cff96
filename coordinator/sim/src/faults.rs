//! Injects faults into a run.

use std::time::Duration;

use rollcall_steps::{Health, Hook};

use crate::alertmanager::Firing;
use crate::disk::SyncMode;
use crate::node::Machine;
use crate::placement::Statement;
use crate::run::{Later, Run, peer_name};
use crate::schedule::Fault;

/// The downtime of a process that restarts immediately.
const KILLED_MS: u64 = 50;

/// How long the peers with the full log stay down: long enough for the others to elect a leader and continue.
const SILENT_MS: u64 = 6_000;

/// Injects a fault if it applies. A host that is already down is not killed again.
pub(crate) fn inject(run: &mut Run<'_>, fault: Fault) {
    let now_ms = run.judge.now_ms();
    match fault {
        Fault::KillPeer { peer, for_ms } => {
            kill(run, peer_name(peer), for_ms, false, "peers killed");
        }
        Fault::CutPeerPower { peer, for_ms, is_silent } => {
            if kill(run, peer_name(peer), for_ms, is_silent, "peers without power") {
                let lost = run.machines.with(peer, |machine, rng| machine.disk.cut_power(rng));
                run.judge.note(&peer_name(peer), lost.unwrap_or_else(|error| error.to_string()));
            }
        }
        Fault::LoseFirstPeers => run.lose_first_peers(),
        Fault::ConfigurePeers { node } => {
            run.judge.count("agents given an address");
            run.configure_peers(node);
            inject(run, Fault::KillAgent { node, for_ms: KILLED_MS });
        }
        Fault::KillAgent { node, for_ms } => {
            let name = run.nodes[node].borrow().name.clone();
            if kill(run, name.clone(), for_ms, false, "agents killed") {
                run.judge.agent_crashed(&name);
            }
        }
        Fault::CutNodePower { node, for_ms, is_silent } => {
            let name = run.nodes[node].borrow().name.clone();
            if kill(run, name.clone(), for_ms, is_silent, "nodes without power") {
                run.nodes[node].borrow_mut().cut_power();
                run.judge.agent_crashed(&name);
                // The log may not know the version of a new member's yet.
                if node < run.setup.first_nodes() {
                    run.judge.lost_power(&name);
                }
            }
        }
        Fault::SilenceOther { hook, .. } => run.armed.push((hook, 0, fault)),
        Fault::LoseJournals { node } => lose_journals(run, node),
        Fault::DieInHook { hook, after_ms, for_ms, is_power } => {
            run.armed.push((hook, after_ms, death_of_some_node(for_ms, is_power)));
        }
        Fault::DieInRollback { .. } => run.armed.push((Hook::Install, 0, fault)),
        Fault::CrashService { node } => {
            run.judge.count("services crashed");
            run.nodes[node].borrow_mut().any_service().borrow_mut().crash_service();
        }
        Fault::RestartService { node } => {
            run.judge.count("services restarted on request");
            run.nodes[node].borrow().services[0].borrow_mut().stop_on_request();
        }
        Fault::RepairServices => run.nodes.iter().for_each(|machine| machine.borrow_mut().repair_services(&run.judge)),
        Fault::DowngradeByHand => {
            run.judge.count("downgrades by hand");
            run.nodes.iter().for_each(|it| it.borrow_mut().system.iter_mut().for_each(|it| it.downgrade_by_hand()));
        }
        Fault::HinderPatches { node, noise, for_ms } => {
            run.judge.count("patches hindered");
            run.nodes[node]
                .borrow_mut()
                .system
                .iter_mut()
                .for_each(|system| system.hindrance = Some((noise, now_ms + for_ms)));
        }
        Fault::MakeUnhealthy { node, for_ms } => {
            run.judge.count("services sickened");
            run.nodes[node].borrow_mut().any_service().borrow_mut().sick_until_ms = now_ms + for_ms;
        }
        Fault::HangService { node, for_ms } => {
            run.judge.count("services hung");
            run.nodes[node].borrow_mut().any_service().borrow_mut().hangs_until_ms = now_ms + for_ms;
        }
        Fault::FailCheck { node, for_ms, only_warns } => {
            run.judge.count("checks that mislead");
            let health = if only_warns { Health::Warning } else { Health::Critical };
            run.nodes[node].borrow_mut().any_service().borrow_mut().false_alarm = Some((health, now_ms + for_ms));
        }
        Fault::MakeOtherUnhealthy { hook, after_ms, for_ms } => {
            // `trigger` fills in the node.
            run.armed.push((hook, after_ms, Fault::MakeUnhealthy { node: 0, for_ms }));
        }
        Fault::BlockHook { node, hook, for_ms } => {
            run.judge.count("hooks blocked");
            run.nodes[node].borrow_mut().any_service().borrow_mut().blocked = Some((hook, now_ms + for_ms));
        }
        Fault::MoveReplica { node, to } => move_replica(run, node, to),
        Fault::CrowdInHook { hook } => run.armed.push((hook, 0, Fault::CrowdInHook { hook })),
        Fault::ChangeRole { node } => {
            run.judge.count("roles changed");
            run.nodes[node].borrow().services[0].borrow_mut().is_primary ^= true;
        }
        Fault::Failover { node } => fail_over(run, node),
        Fault::Relabel { node, set, domain } => relabel(run, node, set, domain),
        Fault::Join => run.join(),
        Fault::DelayReboots { node, by_ms } => run.nodes[node].borrow_mut().reboot_delay_ms = by_ms,
        Fault::Lock { node, request } => run.nodes[node].borrow_mut().call_lock(request, now_ms),
        Fault::WrongGrant { node } => {
            let name = run.nodes[node].borrow().name.clone();
            run.machines.schedule_wrong_grant(name);
        }
        Fault::AmnesiaQuorum { follower, before_ms, after_ms } => amnesia(run, follower, before_ms, after_ms),
        Fault::Partition { side, for_ms } => {
            let pairs = pairs(run, &side);
            pairs.iter().for_each(|(a, b)| run.sim.partition(a.clone(), b.clone()));
            run.judge.count("partitions");
            run.later.push((now_ms + for_ms, Later::Repair(pairs)));
        }
        Fault::CutOneWay { from, to, for_ms } => {
            let (from, to) = (host(run, from), host(run, to));
            run.sim.partition_oneway(from.clone(), to.clone());
            run.judge.count("one-way cuts");
            run.later.push((now_ms + for_ms, Later::RepairOneWay(from, to)));
        }
        Fault::Stall { side, for_ms } => {
            let pairs = pairs(run, &side);
            pairs.iter().for_each(|(a, b)| run.sim.hold(a.clone(), b.clone()));
            run.judge.count("stalls");
            run.later.push((now_ms + for_ms, Later::Release(pairs)));
        }
        Fault::SlowNetwork { latency_ms, for_ms } => {
            run.sim.set_max_message_latency(Duration::from_millis(latency_ms));
            run.judge.count("slow networks");
            run.later.push((now_ms + for_ms, Later::NormalLatency));
        }
        Fault::LoseMessages { permille, for_ms } => {
            run.sim.set_fail_rate(f64::from(permille) / 1_000.0);
            run.judge.count("lossy networks");
            run.later.push((now_ms + for_ms, Later::NoLoss));
        }
        Fault::FillDisk { peer, for_ms } => disk(run, peer, SyncMode::Full, for_ms, "full disks"),
        Fault::SlowDisk { peer, for_ms } => disk(run, peer, SyncMode::Slow, for_ms, "slow disks"),
        Fault::FailSync { peer } => {
            run.machines.with(peer, |machine, _| machine.disk.sync_mode = SyncMode::Fails);
        }
        Fault::JumpClock { peer, by_ms } => {
            run.judge.count("clocks that jump");
            run.machines.with(peer, |machine, _| machine.wall_offset_ms += by_ms);
        }
        Fault::FireAlert { name, only_on, for_ms } => {
            let alert = Firing { name, only_on, from_ms: now_ms, until_ms: now_ms + for_ms };
            run.judge.monitoring(|monitoring, _| monitoring.fire(alert));
        }
        Fault::FailAlertmanager { which, outage, for_ms } => {
            run.judge.count("Alertmanagers that fail");
            run.judge.monitoring(|monitoring, _| monitoring.fail(which, outage, now_ms + for_ms));
        }
        Fault::FailPrometheus { for_ms } => {
            run.judge.count("deaths of Prometheus");
            run.judge.monitoring(|monitoring, _| monitoring.prometheus.started_at_ms = now_ms + for_ms);
        }
        Fault::Command(..) => unreachable!("the operator issues commands"),
    }
}

/// Schedules the fault that was waiting for a node to start `hook`, if there is one.
pub(crate) fn trigger(run: &mut Run<'_>, name: &str, hook: Hook) {
    let Some(place) = run.armed.iter().position(|(armed, ..)| *armed == hook) else { return };
    let Some(number) = run.nodes.iter().position(|machine| machine.borrow().name == name) else { return };
    if matches!(run.armed[place].2, Fault::CrowdInHook { .. }) {
        if let Some(to) = sets_of_another_that_is_down(run, number) {
            run.armed.remove(place);
            move_replica(run, number, to);
        }
        return;
    }
    if let Fault::DieInRollback { after_ms, for_ms, is_power } = run.armed[place].2 {
        if !run.nodes[number].borrow().system.as_ref().is_some_and(|system| system.is_going_back()) {
            return;
        }
        run.judge.count("deaths in a rollback");
        run.armed[place] = (hook, after_ms, death_of_some_node(for_ms, is_power));
    }
    let (_, after_ms, mut fault) = run.armed.remove(place);
    match &mut fault {
        Fault::CutNodePower { node, .. } | Fault::KillAgent { node, .. } => {
            *node = number;
            run.judge.count("deaths in a hook");
        }
        Fault::MakeUnhealthy { node, .. } => *node = (number + 1) % run.setup.nodes,
        Fault::SilenceOther { for_ms, .. } => {
            run.judge.count("machines gone silent");
            fault = Fault::CutNodePower { node: (number + 1) % run.setup.nodes, for_ms: *for_ms, is_silent: true };
        }
        _ => unreachable!("nothing else waits for a hook"),
    }
    run.later.push((run.judge.now_ms() + after_ms, Later::Fault(fault)));
}

/// `trigger` fills in the node.
fn death_of_some_node(for_ms: u64, is_power: bool) -> Fault {
    match is_power {
        true => Fault::CutNodePower { node: 0, for_ms, is_silent: false },
        false => Fault::KillAgent { node: 0, for_ms },
    }
}

fn lose_journals(run: &mut Run<'_>, node: usize) {
    let (name, services) = (run.nodes[node].borrow().name.clone(), run.nodes[node].borrow().services.clone());
    let is_at_rest = services.iter().all(|service| service.borrow().journalled().open_step().is_none());
    if is_at_rest && run.judge.drained_under(&name).is_some() {
        inject(run, Fault::KillAgent { node, for_ms: KILLED_MS });
        services.iter().for_each(|service| service.borrow_mut().lose_journal());
        run.judge.count("journals lost");
    }
}

fn move_replica(run: &Run<'_>, node: usize, to: Statement) {
    let machine = run.nodes[node].borrow();
    run.judge.count("replicas moved");
    run.judge.note(&machine.name, format_args!("says of its sets: {to:?}"));
    run.judge.says(&machine.name, &to);
    machine.services.iter().for_each(|service| service.borrow_mut().say(to.clone()));
}

fn fail_over(run: &Run<'_>, node: usize) {
    let sets_of = |machine: &Machine| machine.place.sets_with(&machine.services[0].borrow().says);
    let sets = sets_of(&run.nodes[node].borrow());
    run.judge.count("failovers");
    for (number, machine) in run.nodes[..run.setup.nodes].iter().enumerate() {
        let machine = machine.borrow();
        if number == node || !sets_of(&machine).is_disjoint(&sets) {
            machine.services[0].borrow_mut().is_primary = number == node;
        }
    }
}

fn relabel(run: &mut Run<'_>, node: usize, set: Option<u8>, domain: Option<u8>) {
    {
        let machine = &mut *run.nodes[node].borrow_mut();
        machine.place.labelled = set;
        machine.place.domain = domain;
        run.judge.count("nodes relabelled");
        run.judge.relabelled(&machine.name, &machine.place);
    }
    inject(run, Fault::KillAgent { node, for_ms: KILLED_MS });
}

fn sets_of_another_that_is_down(run: &Run<'_>, node: usize) -> Option<Statement> {
    let others = run.nodes[..run.setup.nodes].iter().enumerate().filter(|(other, _)| *other != node);
    others.map(|(_, machine)| machine.borrow()).find_map(|machine| {
        let service = machine.services[0].borrow();
        let is_down = service.process.is_none() || service.traffic.drained_by.is_some();
        is_down.then(|| Statement::Named(machine.place.sets_with(&service.says)))
    })
}

/// Injects [`Fault::AmnesiaQuorum`]. Does nothing if there is no leader.
fn amnesia(run: &mut Run<'_>, follower: usize, before_ms: u64, after_ms: u64) {
    let peers = run.setup.peers;
    let leader = (0..peers).find(|peer| run.judge.leader().as_deref() == Some(&*peer_name(*peer)));
    let Some(leader) = leader else { return };
    let follower = if follower == leader { (follower + 1) % peers } else { follower };
    let others: Vec<_> = (0..peers).filter(|peer| *peer != leader && *peer != follower).collect();
    // The leader, the follower and `stay` form a bare majority.
    let (away, stay) = others.split_at(peers / 2);
    let cut_ms = before_ms + KILLED_MS + after_ms;
    for peer in away {
        kill(run, peer_name(*peer), cut_ms, false, "peers killed");
    }
    disk(run, follower, SyncMode::Hangs, cut_ms, "disks that hang");
    run.judge.count("amnesia quorums");
    let now_ms = run.judge.now_ms();
    let die = Fault::KillPeer { peer: follower, for_ms: KILLED_MS };
    let forget = Fault::CutPeerPower { peer: follower, for_ms: KILLED_MS, is_silent: false };
    run.later.push((now_ms + before_ms, Later::Fault(die)));
    run.later.push((now_ms + cut_ms, Later::Fault(forget)));
    for peer in stay.iter().chain([&leader]) {
        let fall_silent = Fault::KillPeer { peer: *peer, for_ms: SILENT_MS };
        run.later.push((now_ms + cut_ms, Later::Fault(fall_silent)));
    }
}

/// Crashes a host, or returns false if it is already down. A silent crash leaves its connections half-open.
fn kill(run: &mut Run<'_>, host: String, for_ms: u64, is_silent: bool, what: &'static str) -> bool {
    if run.down.contains(&host) || !run.sim.is_host_running(host.clone()) {
        return false;
    }
    let others: Vec<_> = hosts(run).into_iter().filter(|other| *other != host).collect();
    if is_silent {
        others.iter().for_each(|other| run.sim.partition(host.clone(), other.clone()));
    }
    run.sim.crash(host.clone());
    if is_silent {
        others.iter().for_each(|other| run.sim.repair(host.clone(), other.clone()));
    }
    run.judge.count(what);
    run.start_later(host, for_ms);
    true
}

fn disk(run: &mut Run<'_>, peer: usize, sync_mode: SyncMode, for_ms: u64, what: &'static str) {
    run.machines.with(peer, |machine, _| machine.disk.sync_mode = sync_mode);
    run.judge.count(what);
    run.later.push((run.judge.now_ms() + for_ms, Later::RepairDisk(peer)));
}

/// The name of a host. Peers are numbered first, then nodes.
fn host(run: &Run<'_>, number: usize) -> String {
    let peers = run.setup.peers;
    if number < peers { peer_name(number) } else { run.nodes[number - peers].borrow().name.clone() }
}

fn hosts(run: &Run<'_>) -> Vec<String> {
    (0..run.setup.peers + run.nodes.len()).map(|number| host(run, number)).collect()
}

/// Every pair of a host in `side` and a host outside it.
fn pairs(run: &Run<'_>, side: &[usize]) -> Vec<(String, String)> {
    let all = 0..run.setup.peers + run.setup.nodes;
    let others: Vec<_> = all.filter(|number| !side.contains(number)).collect();
    side.iter().flat_map(|a| others.iter().map(move |b| (*a, *b))).map(|(a, b)| (host(run, a), host(run, b))).collect()
}
