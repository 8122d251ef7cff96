//! Tests the quorum guard over random histories. Three nodes host peers that go silent, lag and change leader.

use proptest::prelude::*;
use rollcall_ident::{GroupName, Millis, NodeId, PeerId};
use rollcall_rollout::{
    Command, GroupPatch, Job, Node, PeerFacts, PeerStanding, Phase, PolicyPatch, Reply, RolloutStatus, RunJob, State,
    parallel_limits, plan, plan_ahead,
};

use crate::history::{Action, NAMES, action, perform, settled_world};
use crate::support::{self, World, release};

/// A history's action, or a change in the peers' status.
#[derive(Debug, Clone)]
enum Event {
    Any(Action),
    /// The leader's index and each peer's standing.
    Peers(usize, [PeerStanding; 3]),
}

fn event() -> impl Strategy<Value = Event> {
    let standing = || {
        prop_oneof![
            4 => Just(PeerStanding::CaughtUp),
            1 => Just(PeerStanding::Lagging),
            1 => Just(PeerStanding::Silent),
        ]
    };
    prop_oneof![
        12 => action().prop_map(Event::Any),
        1 => (0..3usize, [standing(), standing(), standing()]).prop_map(|(leader, all)| Event::Peers(leader, all)),
    ]
}

/// All nodes on release 1, and a peer on each of the machines of a, b and c.
fn world_with_peers() -> (World, [PeerId; 3]) {
    let mut world = settled_world(3, 3);
    let mut peers = [PeerId(1); 3];
    for (peer, address) in peers[1..].iter_mut().zip(["p2", "p3"]) {
        match world.propose(Command::AddPeer { address: address.to_owned() }).outcome {
            Ok(Reply::PeerAdded(id)) => *peer = id,
            other => panic!("{other:?}"),
        }
    }
    for (peer, name) in peers.into_iter().zip(NAMES) {
        let facts =
            PeerFacts { machine_id: format!("machine of {name}"), version: "0.1.0".to_owned(), feature_level: 1 };
        world.propose(Command::DescribePeer { peer, facts }).outcome.unwrap();
    }
    note(&mut world, peers, 0, [PeerStanding::CaughtUp; 3]);
    (world, peers)
}

/// Records the leader and the standings. The leader is always caught up.
fn note(world: &mut World, peers: [PeerId; 3], leader: usize, mut standings: [PeerStanding; 3]) {
    standings[leader] = PeerStanding::CaughtUp;
    let standings = peers.into_iter().zip(standings).collect();
    world.propose(Command::NotePeers { leader: peers[leader], standings }).outcome.unwrap();
}

/// A peer's machine passes commit point B only if two peers remain and it does not host the leader.
fn assert_quorum_kept(before: &State, after: &State, machines: &[(NodeId, PeerId)]) {
    for (node, own) in machines {
        let Some(token) = after.tokens().get(node).cloned() else { continue };
        let phase = |state: &State| Some(state.rollouts().get(&token.rollout)?.steps.get(node)?.phase);
        if (phase(before), phase(after)) != (Some(Phase::Draining), Some(Phase::Stopping)) {
            continue;
        }
        let stays = |(other, peer): &&(NodeId, PeerId)| {
            peer != own
                && !after.tokens().contains_key(other)
                && after.peers().get(peer).is_some_and(|peer| peer.standing == PeerStanding::CaughtUp)
        };
        assert!(machines.iter().filter(stays).count() >= 2, "peer {own} went down, and the others are no majority");
        assert_ne!(after.leader(), Some(*own), "the leader's machine went down");
    }
}

#[test]
fn peer_is_named_after_the_node_on_its_machine_or_else_its_own_host() {
    let (mut world, peers) = world_with_peers();
    let Ok(Reply::PeerAdded(apart)) = world.propose(Command::AddPeer { address: "p4".to_owned() }).outcome else {
        panic!()
    };
    assert_eq!(world.state.host_name_of(apart), None);
    for peer in [peers[1], apart] {
        world.propose(Command::NamePeer { peer, host: "own".parse().unwrap() }).outcome.unwrap();
    }
    assert_eq!([peers[1], apart].map(|peer| world.state.host_name_of(peer).unwrap().as_str()), [NAMES[1], "own"]);
    world.propose(Command::RemovePeer { peer: apart }).outcome.unwrap();
    assert_eq!(world.state.host_name_of(apart), None);
}

/// Two groups could each take down a peer's machine, but not both. `plan_ahead` proposes only one grant.
#[test]
fn two_groups_do_not_take_down_two_peers() {
    let (mut world, _) = world_with_peers();
    let other: GroupName = "cache.default".parse().unwrap();
    let patch = GroupPatch {
        name: other.clone(),
        package: Some("acme/redis".parse().unwrap()),
        channel: None,
        update_condition: None,
        policy: PolicyPatch::default(),
        config: None,
        windows: None,
    };
    world.declare(patch).outcome.unwrap();
    world.disconnect("c", Millis(0)).outcome.unwrap();
    world.configure("c", &other, true);
    world.connect("c").outcome.unwrap();
    world.within(&other, |world| world.start("1").outcome.unwrap());
    world.within(&other, |world| world.prefetch("c"));
    world.start("2").outcome.unwrap();
    for name in NAMES {
        world.prefetch(name);
    }
    let nodes = |commands: Vec<Command>| -> Vec<NodeId> {
        let granted = commands.into_iter().map(|command| match command {
            Command::GrantToken { node, .. } => node,
            other => panic!("{other:?}"),
        });
        granted.collect()
    };
    assert_eq!(nodes(plan(&world.state)), [world.id("c"), world.id("b")], "each grant is valid on its own");
    let ahead = plan_ahead(&world.state);
    assert_eq!(nodes(ahead.clone()), [world.id("c")]);
    for command in ahead {
        world.propose(command).outcome.unwrap();
    }
    assert_eq!(plan(&world.state), [], "the other group waits for the quorum guard");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(128), ..ProptestConfig::default() })]

    #[test]
    fn the_peers_stay_a_majority(events in prop::collection::vec(event(), 1..150)) {
        let (mut world, peers) = world_with_peers();
        let machines: Vec<(NodeId, PeerId)> = NAMES.iter().map(|name| world.id(name)).zip(peers).collect();
        world.start("2").outcome.unwrap();
        let mut state = world.state.clone();
        for event in &events {
            let from = world.log.len();
            match event {
                Event::Any(action) => perform(&mut world, action),
                Event::Peers(leader, standings) => note(&mut world, peers, *leader, *standings),
            }
            for (revision, entry) in &world.log[from..] {
                let before = state.clone();
                state.apply(*revision, entry);
                assert_quorum_kept(&before, &state, &machines);
            }
        }
    }

    /// Once all peers are healthy, leadership moves as needed and the rollout finishes.
    #[test]
    fn quorum_guard_never_blocks_permanently(leaders in prop::collection::vec((0..3usize, 0..3usize), 0..12)) {
        let (mut world, peers) = world_with_peers();
        world.start("2").outcome.unwrap();
        for (leader, silent) in leaders {
            let mut standings = [PeerStanding::CaughtUp; 3];
            standings[silent] = PeerStanding::Silent;
            note(&mut world, peers, leader, standings);
            world.run(true);
        }
        let leader = peers.iter().position(|peer| world.state.leader() == Some(*peer)).unwrap();
        note(&mut world, peers, leader, [PeerStanding::CaughtUp; 3]);
        world.run_to_end(true);
        let rollout = world.state.latest_rollout(&support::group()).unwrap();
        prop_assert_eq!(rollout.status, RolloutStatus::Succeeded);
        let is_there = |node: &Node| node.services[&support::group()].release == Some(release("2"));
        prop_assert!(world.state.nodes().values().all(is_there));
    }
}

#[test]
fn plan_says_that_the_quorum_limits_parallel() {
    let (mut world, _) = world_with_peers();
    NAMES.into_iter().for_each(|name| support::agent::install(&mut world, name));
    let machines = world.state.nodes().values().map(|node| (node, None));
    assert_eq!(
        parallel_limits(&world.state, &Job::Run(RunJob::default()), 2, machines),
        ["--parallel 2 is limited by the quorum of the peers on these machines: 1 of 3 at a time"]
    );
}
