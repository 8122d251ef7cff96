//! The quorum guard on machines that share one machine id, and the record of a machine's lost peer.

use proptest::prelude::*;
use rollcall_ident::{ClusterId, PeerId};
use rollcall_rollout::{Actor, Command, PeerFacts, PeerStanding, Recovery, Reply, known_level};

use crate::maintenance::Fleet;
use crate::support::shared_machines::NAMES;

const DNS_NAMES: [&str; 3] = ["a.example:7400", "b.example:7400", "c.example:7400"];
const IP_ADDRESSES: [&str; 3] = ["10.0.0.1:7400", "10.0.0.2:7400", "10.0.0.3:7400"];

/// Four machines from one template, at 10.0.0.1 to 10.0.0.4. The first three run the peers.
struct Clones {
    fleet: Fleet,
    peers: Vec<PeerId>,
}

impl Clones {
    fn new(level: u32, addresses: [&str; 3]) -> Self {
        let mut fleet = Fleet::at_level(level);
        for (name, number) in NAMES.into_iter().zip(1..) {
            fleet.world.machine(name).clone_at = Some(format!("10.0.0.{number}:50000"));
        }
        fleet.expect("upgrade a b c d; group max_unavailable=4; in etcd.default; group max_unavailable=4");
        fleet.expect("in redis.default; connect a; connect b; connect c; connect d; run");
        let world = &mut fleet.world;
        world.propose(Command::MovePeer { peer: PeerId(1), address: addresses[0].to_owned() }).outcome.unwrap();
        let mut peers = vec![PeerId(1)];
        for address in &addresses[1..] {
            let added = world.propose(Command::AddPeer { address: (*address).to_owned() }).outcome;
            let Ok(Reply::PeerAdded(peer)) = added else { panic!("{added:?}") };
            peers.push(peer);
        }
        for &peer in &peers {
            let machine_id = "template".to_owned();
            let facts = PeerFacts { machine_id, version: String::new(), feature_level: known_level() };
            world.propose(Command::DescribePeer { peer, facts }).outcome.unwrap();
        }
        let mut clones = Self { fleet, peers };
        clones.note_third_peer(PeerStanding::CaughtUp);
        clones
    }

    fn note_third_peer(&mut self, standing: PeerStanding) {
        let standings = self.peers.iter().copied().zip([PeerStanding::CaughtUp, PeerStanding::CaughtUp, standing]);
        self.fleet
            .world
            .propose(Command::NotePeers { leader: PeerId(1), standings: standings.collect() })
            .outcome
            .unwrap();
    }

    fn set_hosts_peer(&mut self, index: usize) {
        self.fleet.world.machine(NAMES[index]).hosts_peer = Some(self.peers[index].to_string());
        self.fleet.expect(&format!("connect {}; run", NAMES[index]));
    }

    fn lost_peers(&self) -> [Option<PeerId>; 4] {
        NAMES.map(|name| self.fleet.world.state.nodes()[&self.fleet.world.id(name)].lost_peer)
    }
}

/// The logs that the recording of a level includes.
pub fn log() -> Vec<(rollcall_ident::Revision, rollcall_rollout::LogEntry)> {
    let mut clones = Clones::new(known_level(), DNS_NAMES);
    clones.fleet.expect("task drain a; run; task drain b; run; lock d; run");
    (0..3).for_each(|index| clones.set_hosts_peer(index));
    clones.fleet.expect(&format!("remove-peer {}", clones.peers[2]));
    clones.fleet.world.log
}

#[test]
fn unmatched_node_is_not_drained_while_a_peer_is_down() {
    let mut clones = Clones::new(known_level(), DNS_NAMES);
    clones.note_third_peer(PeerStanding::Silent);
    clones.fleet.expect(
        "task drain b; run; ? drained => - - - -
         ? task explain => a peer that may run on the machine of b; ? task explain => set `hosts_peer`
         ? doctor => peer_host_unknown",
    );
    clones.note_third_peer(PeerStanding::CaughtUp);
    clones.fleet.expect("run; ? drained => - b - -");
}

#[test]
fn level_8_takes_the_clones_for_one_machine_until_the_level_rises() {
    let mut clones = Clones::new(8, DNS_NAMES);
    clones.note_third_peer(PeerStanding::Silent);
    clones.fleet.expect("task drain b; run; ? drained => - b - -");
    clones.fleet.world.propose(Command::RaiseFeatureLevel { level: 9 }).outcome.unwrap();
    clones.fleet.expect("task drain a; run; ? drained => - b - -");
}

#[test]
fn rollout_takes_unmatched_nodes_one_at_a_time_and_ends() {
    let mut clones = Clones::new(known_level(), DNS_NAMES);
    clones.fleet.expect("group max_parallel=4; ? waves 3 => [a b c d]; start 3; settle; ? rollout => update succeeded");
}

#[test]
fn hosts_peer_on_the_peers_machines_frees_the_other_clones() {
    let mut clones = Clones::new(known_level(), DNS_NAMES);
    clones.note_third_peer(PeerStanding::Silent);
    clones.fleet.expect("task drain d; run; ? drained => - - - -");
    (0..3).for_each(|index| clones.set_hosts_peer(index));
    clones.fleet.expect("? drained => - - - d; ? doctor => not peer_host_unknown");
}

#[test]
fn peers_on_loopback_are_one_machine() {
    let mut clones = Clones::new(known_level(), ["localhost:7400", "127.0.0.2:7400", "[::1]:7402"]);
    clones.note_third_peer(PeerStanding::Silent);
    clones.fleet.expect("task drain b; run; ? drained => - b - -; ? doctor => not peer_host_unknown");
}

#[test]
fn agent_that_connects_from_another_address_is_unmatched() {
    let mut clones = Clones::new(known_level(), IP_ADDRESSES);
    clones.note_third_peer(PeerStanding::Silent);
    clones.fleet.expect("task drain d; run; ? drained => - - - d");
    clones.fleet.world.machine("b").clone_at = Some("192.168.0.2:50000".to_owned());
    clones.fleet.expect("connect b; run; task drain b; run; ? drained => - - - d");
}

#[test]
fn hosts_peer_from_the_template_rules_nothing_out() {
    let mut clones = Clones::new(known_level(), DNS_NAMES);
    clones.note_third_peer(PeerStanding::Silent);
    for name in NAMES {
        clones.fleet.world.machine(name).hosts_peer = Some(DNS_NAMES[2].to_owned());
        clones.fleet.expect(&format!("connect {name}; run"));
    }
    clones.fleet.expect("task drain b; run; ? drained => - - - -; ? doctor => peer_host_unknown");
}

#[test]
fn last_peer_of_a_template_does_not_replace_the_one_that_a_clone_has_lost() {
    let mut clones = Clones::new(known_level(), IP_ADDRESSES);
    let facts = PeerFacts { machine_id: "own".to_owned(), version: String::new(), feature_level: known_level() };
    clones.fleet.world.propose(Command::DescribePeer { peer: clones.peers[2], facts }).outcome.unwrap();
    clones.fleet.expect("remove-peer 1");
    assert_eq!(clones.lost_peers(), [Some(PeerId(1)), None, None, None]);
}

#[test]
fn node_remembers_its_peer_through_a_removal_and_a_recovery_until_it_hosts_another() {
    let mut clones = Clones::new(known_level(), IP_ADDRESSES);
    (0..3).for_each(|index| clones.set_hosts_peer(index));
    let [_, second, third] = clones.peers[..] else { unreachable!() };
    clones.fleet.expect(&format!("remove-peer {third}; connect c"));
    assert_eq!(clones.lost_peers(), [None, None, Some(third), None]);

    let world = &mut clones.fleet.world;
    let recovery =
        Recovery { cluster_id: ClusterId([8; 16]), peer: Some(PeerId(1)), address: IP_ADDRESSES[0].to_owned() };
    world.state.recover(world.state.revision(), world.wall_time(), &Actor("ann".to_owned()), None, &recovery);
    let facts = PeerFacts { machine_id: "template".to_owned(), version: String::new(), feature_level: known_level() };
    world.propose(Command::DescribePeer { peer: PeerId(1), facts }).outcome.unwrap();
    assert_eq!(clones.lost_peers(), [None, Some(second), Some(third), None]);

    clones.fleet.world.machine("b").hosts_peer = Some(IP_ADDRESSES[1].to_owned());
    clones.fleet.expect(&format!("add-peer {}; connect b", IP_ADDRESSES[1]));
    assert_eq!(clones.lost_peers(), [None, None, Some(third), None]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// The test knows where the peers really run, and the cluster does not.
    #[test]
    fn drained_machines_never_cost_the_majority(
        has_name in any::<[bool; 3]>(),
        has_claim in any::<[bool; 3]>(),
        is_third_silent in any::<bool>(),
        order in Just(NAMES).prop_shuffle(),
    ) {
        let addresses = [0, 1, 2].map(|index| if has_name[index] { DNS_NAMES[index] } else { IP_ADDRESSES[index] });
        let mut clones = Clones::new(known_level(), addresses);
        (0..3).filter(|index| has_claim[*index]).for_each(|index| clones.set_hosts_peer(index));
        if is_third_silent {
            clones.note_third_peer(PeerStanding::Silent);
        }
        for name in order {
            clones.fleet.expect(&format!("task drain {name}; run"));
        }
        let drained = clones.fleet.query("drained");
        let running = &NAMES[..if is_third_silent { 2 } else { 3 }];
        prop_assert!(running.iter().filter(|name| !drained.contains(**name)).count() >= 2, "{}", drained);
        prop_assert!(is_third_silent || drained != "- - - -");
    }
}
