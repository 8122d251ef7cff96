//! The cluster grows from one peer, and then each peer is replaced by one at a new address, during rollouts.
//!
//! 1. Without other faults, the cluster grows to three peers, loses the first one's machine, and replaces it. A fault
//!    would make agents reconnect, and so hide that they learn nothing within a session.
//! 2. Just after each other fault has begun, a peer is added, or the oldest is removed and switched off.
//! 3. After the faults, the changes that are left are made. The last old peer stays until then, and until each agent
//!    has had a steady session. So no agent misses all changes, and none needs an excuse.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result};
use rollcall_proto::v1;
use rollcall_proto::v1::node_service_client::NodeServiceClient;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::hosts::door::{Door, within};
use crate::hosts::layout::await_listening;
use crate::hosts::turnover::{PEER_COUNT, PeerChange};
use crate::hosts::{Hosts, RECOVERED_WITHIN, care};
use crate::nemesis::schedule::Planned;
use crate::nemesis::{Active, Begun, Effect, Fault, Injected, member};
use crate::sample;

/// How much later the other faults begin. This time is also enough evidence for A1.
const GROWTH_MS: u64 = 9_000;

/// The number of the first of these faults, above those of any schedule.
const FIRST_NUMBER: usize = 100_000;

/// BOUND: an agent knows the peers once its session has lasted this long after a change.
const LEARNS_WITHIN: Duration = Duration::from_secs(2);

/// BOUND: an agent notices a dead peer and finds another, without faults. It may try each dead address first.
const RETURNS_WITHIN: Duration = Duration::from_secs(30);

/// BOUND: the wait for a leader and a rollout before one attempt. Other faults can't end meanwhile.
const READY_WITHIN: Duration = Duration::from_secs(3);

/// BOUND: one read.
const READ_WITHIN: Duration = Duration::from_secs(2);

/// The interval between two reads or attempts.
const EVERY: Duration = Duration::from_millis(200);

/// A change of the peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    AddNext,
    RemoveOldest,
}

/// A part of the time without other faults.
#[derive(Debug, Clone, Copy)]
enum Step {
    Make(Change),
    LoseOldest,
    /// Waits until each agent has kept one session for this long.
    AwaitAgents(Duration),
}

/// Puts the growth before the faults of a schedule, and a change of the peers into each of them.
pub fn weave_into(schedule: &[Planned]) -> Vec<Planned> {
    let change =
        |place, at_ms| Planned { number: FIRST_NUMBER + place, fault: Fault::Replace, at_ms, lasts_ms: 0, seed: 0 };
    let mut woven = vec![change(0, 0)];
    for (place, planned) in schedule.iter().enumerate() {
        let at_ms = planned.at_ms + GROWTH_MS;
        woven.extend([Planned { at_ms, ..planned.clone() }, change(place + 1, at_ms)]);
    }
    woven
}

/// Grows the cluster, or else tries the next change once.
pub async fn begin(hosts: &mut Hosts) -> Result<Begun> {
    if let Some(why) = &hosts.turnover.failed {
        return Ok(Begun::Skipped(why.clone()));
    }
    if hosts.turnover.changes.is_empty() {
        return grow(hosts).await;
    }
    if hosts.spares.is_empty() {
        return Ok(Begun::Skipped("all new peers have joined".into()));
    }
    let change = next_change(hosts);
    let name = subject_of(hosts, change)?;
    let what = format!("{name} {}", if change == Change::AddNext { "joins" } else { "leaves for good" });
    let effect = attempt(hosts, change).await?.map_or_else(Effect::unseen, |()| members_as_effect(hosts));
    Ok(Begun::Installed(Injected { what, targets: vec![name], active: Active::Done(effect) }))
}

async fn grow(hosts: &mut Hosts) -> Result<Begun> {
    let first = subject_of(hosts, Change::RemoveOldest)?;
    let steps = [
        Step::Make(Change::AddNext),
        Step::Make(Change::AddNext),
        Step::AwaitAgents(LEARNS_WITHIN),
        Step::LoseOldest,
        Step::AwaitAgents(Duration::ZERO),
        Step::Make(Change::RemoveOldest),
        Step::Make(Change::AddNext),
    ];
    take_steps(hosts, &steps).await?;
    let effect = hosts.turnover.failed.clone().map_or_else(|| members_as_effect(hosts), Effect::unseen);
    let what = format!("the cluster grows, and loses {first} for good");
    Ok(Begun::Installed(Injected { what, targets: vec![first], active: Active::Done(effect) }))
}

/// Makes the changes that are left, and waits for the agents. No other fault may be active.
pub async fn finish(hosts: &mut Hosts) -> Result<()> {
    while !hosts.spares.is_empty() && hosts.turnover.failed.is_none() {
        let change = next_change(hosts);
        take_steps(hosts, &[Step::Make(change)]).await?;
    }
    let steps = [Step::AwaitAgents(LEARNS_WITHIN), Step::Make(Change::RemoveOldest), Step::AwaitAgents(Duration::ZERO)];
    take_steps(hosts, &steps).await
}

/// Takes the steps until the cluster fails at one. An error is a failure of the harness.
async fn take_steps(hosts: &mut Hosts, steps: &[Step]) -> Result<()> {
    for step in steps {
        if hosts.turnover.failed.is_some() {
            break;
        }
        match *step {
            Step::Make(change) => hosts.turnover.failed = make(hosts, change).await?.err(),
            Step::LoseOldest => hosts.retire(&subject_of(hosts, Change::RemoveOldest)?).await?,
            Step::AwaitAgents(steady_for) => hosts.turnover.failed = await_agents(hosts, steady_for).await.err(),
        }
    }
    Ok(())
}

fn next_change(hosts: &Hosts) -> Change {
    if hosts.turnover.members.len() > PEER_COUNT { Change::RemoveOldest } else { Change::AddNext }
}

fn subject_of(hosts: &Hosts, change: Change) -> Result<String> {
    let name = match change {
        Change::AddNext => hosts.spares.first().map(|spare| spare.name().to_owned()),
        Change::RemoveOldest => hosts.turnover.members.values().next().cloned(),
    };
    name.context("no peer is left to change")
}

fn members_as_effect(hosts: &Hosts) -> Effect {
    Effect::seen(format!("the peers are {}", hosts.turnover.member_names()))
}

/// Repeats a change until it is acknowledged.
async fn make(hosts: &mut Hosts, change: Change) -> Result<Result<(), String>> {
    let deadline = Instant::now() + RECOVERED_WITHIN;
    while let Err(why) = attempt(hosts, change).await? {
        if Instant::now() > deadline {
            return Ok(Err(format!("the peers can't be changed within {RECOVERED_WITHIN:?}: {why}")));
        }
        sleep(EVERY).await;
    }
    Ok(Ok(()))
}

/// Tries a change while a rollout is under way. A repeat completes a change whose outcome was unknown.
async fn attempt(hosts: &mut Hosts, change: Change) -> Result<Result<(), String>> {
    let peer = subject_of(hosts, change)?;
    let others = hosts.doors.iter().filter(|door| door.is_in_use() && door.name != peer);
    let mut reads: JoinSet<_> = others.cloned().map(await_rollout).collect();
    let Ok(Some(read)) = timeout(READY_WITHIN, reads.join_next()).await else {
        return Ok(Err("no peer confirms that a rollout is under way".into()));
    };
    drop(reads);
    let (door, rollout, revision) = read?;
    let outcome = match change {
        Change::AddNext => add(hosts, &peer, &door).await?,
        Change::RemoveOldest => remove_oldest(hosts, &door).await?,
    };
    let is_removal = change == Change::RemoveOldest;
    Ok(outcome.map(|()| hosts.turnover.changes.push(PeerChange { peer, is_removal, rollout, revision })))
}

/// Waits until a linearizable read shows a rollout that has not ended. Returns its id and the revision of the read.
async fn await_rollout(door: Door) -> (Door, String, u64) {
    let mut client = RolloutServiceClient::new(door.channel.clone());
    loop {
        let request = v1::GetRolloutRequest { group: sample::GROUP.to_owned(), ..Default::default() };
        if let Ok(answer) = client.get(within(READ_WITHIN, request)).await.map(tonic::Response::into_inner)
            && let Some(rollout) = answer.rollout.filter(|rollout| rollout.ended_at.is_none())
        {
            return (door, rollout.rollout_id, answer.revision);
        }
        sleep(EVERY).await;
    }
}

async fn add(hosts: &mut Hosts, name: &str, door: &Door) -> Result<Result<(), String>> {
    let host = hosts.named_mut(name)?;
    if !host.machine.is_running() {
        host.machine.switch_on().await?;
    }
    await_listening(host).await?;
    let added = if hosts.admin.is_some() {
        member::join_afresh(hosts, name, None, door).await?
    } else {
        care::add_peer(door, hosts.named(name)?.grpc()).await.map_err(|status| status.message().to_owned())
    };
    Ok(added.map(|peer_id| hosts.admit_next_spare(peer_id)))
}

async fn remove_oldest(hosts: &mut Hosts, door: &Door) -> Result<Result<(), String>> {
    let oldest = hosts.turnover.members.first_entry().context("there is no peer")?;
    if let Err(status) = care::remove_peer(door, *oldest.key()).await
        && status.code() != tonic::Code::NotFound
    {
        return Ok(Err(status.message().to_owned()));
    }
    let name = oldest.remove();
    hosts.retire(&name).await.map(Ok)
}

/// Waits until each agent has kept one session with a running peer for `steady_for`. Records those that have none.
async fn await_agents(hosts: &mut Hosts, steady_for: Duration) -> Result<(), String> {
    let deadline = Instant::now() + RETURNS_WITHIN;
    let mut first_seen_at = BTreeMap::new();
    loop {
        let sessions = read_sessions(hosts).await;
        let epochs = sessions.iter().flat_map(BTreeMap::values);
        let ages = epochs.map(|epoch| first_seen_at.entry(*epoch).or_insert_with(Instant::now).elapsed());
        if ages.filter(|age| *age >= steady_for).count() == hosts.nodes.len() {
            return Ok(());
        }
        if Instant::now() > deadline {
            let sessions = sessions.map_err(|error| format!("the nodes can't be listed: {error:#}"))?;
            let names = hosts.nodes.iter().map(|node| node.name().to_owned());
            hosts.turnover.stranded = names.filter(|name| !sessions.contains_key(name)).collect();
            return Err(format!("not every agent has a steady session after {RETURNS_WITHIN:?}"));
        }
        sleep(EVERY).await;
    }
}

/// The epoch of each session with a running peer, by the node's name.
async fn read_sessions(hosts: &Hosts) -> Result<BTreeMap<String, u64>> {
    let mut client = NodeServiceClient::new(hosts.door()?.channel.clone());
    let nodes = client.list(within(READ_WITHIN, v1::ListNodesRequest::default())).await?.into_inner().nodes;
    let is_running = |name: &String| hosts.peers.iter().any(|peer| peer.name() == name);
    let hosted =
        nodes.into_iter().filter(|node| hosts.turnover.members.get(&node.host_peer_id).is_some_and(is_running));
    Ok(hosted.map(|node| (node.name, node.session_epoch)).collect())
}
