//! Tests of keys, roles and invitations. Most are scenarios in `tests/access`.

mod assignments;
mod exclusive;
mod isolation;
mod properties;
pub mod releases;
pub mod script;

use std::panic::{AssertUnwindSafe, catch_unwind};

use rollcall_ident::{ClusterTime, KeyId, Revision, WallTime};
use rollcall_rollout::{
    Access, Actor, Applicant, Command, Enrolment, LogEntry, Proof, Proposal, SecurityMode, Stamp, check,
};

use self::script::{SECURE, Scenario, key};

macro_rules! scenarios {
    ($($name:ident),+) => {
        const SCENARIOS: &[&str] = &[$(include_str!(concat!("../../access/", stringify!($name), ".txt"))),+];
        $(
            #[test]
            fn $name() {
                Scenario::run(include_str!(concat!("../../access/", stringify!($name), ".txt")));
            }
        )+
    };
}

scenarios!(
    roles,
    rollbacks,
    group_limits,
    invitations,
    people,
    nodes,
    peers,
    peer_machines,
    peer_halts,
    peer_claims,
    shared_packages,
    shared_reboots,
    package_plans,
    tasks,
    digests,
    store,
    store_needs,
    channel_expiry,
    channel_expiry_teams,
    trust,
    publishers,
    suspects,
    schedules,
    upgrades,
    two_persons,
    assigning,
    adopting,
    migration,
    expiry,
    recovery
);

/// The logs to record. A recovery is not a log entry, so each ends before its first one.
pub fn logs() -> Vec<Vec<(Revision, LogEntry)>> {
    let replayable = SCENARIOS.iter().filter_map(|script| script.split("\nrecover").next());
    replayable.map(Scenario::run).chain([request_ids()]).map(|scenario| scenario.world.log).collect()
}

fn request_ids() -> Scenario {
    let mut scenario = Scenario::run("secure-cluster\nperson oli operator\nperson vic viewer");
    let freeze = |scenario: &mut Scenario, caller| {
        let command =
            Command::CreateFreeze { groups: Vec::new(), from: None, until: None }.proved(Proof::Key(key(caller)));
        let proposal = Proposal { request_id: "deploy-7".parse().ok(), ..Proposal::internal(command) };
        scenario.world.propose_as(proposal).outcome.map_err(|rejection| rejection.name())
    };
    let first = freeze(&mut scenario, "oli").unwrap();
    assert_eq!(freeze(&mut scenario, "oli").unwrap(), first);
    assert_ne!(freeze(&mut scenario, "ada").unwrap(), first);
    assert_eq!(freeze(&mut scenario, "vic"), Err("role_missing"));
    scenario.expect("ada role vic operator\nada role oli viewer");
    assert!(freeze(&mut scenario, "vic").is_ok(), "the refusal was not stored");
    assert_eq!(freeze(&mut scenario, "oli"), Err("role_missing"), "the role comes before the stored outcome");
    scenario
}

#[test]
fn request_ids_belong_to_their_caller_and_come_after_the_role() {
    assert_eq!(request_ids().world.state.freezes().len(), 3);
}

#[test]
fn retry_finds_the_removed_node_only_for_its_caller() {
    let mut world = Scenario::run("secure-cluster\nmachine a\nrollcall leave a").world;
    let (node, ada, request_id) = (world.id("a"), Proof::Key(key("ada")), "remove-a".parse().ok());
    let remove = Proposal::internal(Command::RemoveNode { node, force: false }.proved(ada));
    world.propose_as(Proposal { request_id: request_id.clone(), ..remove }).outcome.unwrap();
    let found = |proof| world.state.node_removed_for(proof, &Actor::default(), request_id.as_ref().unwrap());
    assert_eq!([ada, Proof::Local].map(found), [Some(node), None]);
}

#[test]
fn invitation_ends_by_whichever_clock_comes_first() {
    let state = Scenario::run("secure-cluster\nada invite s user bob viewer ttl=1s").world.state;
    let secret = state.access().find_invitation(&key("s").to_string()).ok();
    let after = |cluster_ms, wall_ms: u64| {
        let now =
            Stamp { cluster_time: ClusterTime(cluster_ms), wall_time: WallTime(state.now().wall_time.0 + wall_ms) };
        let enrolment = Enrolment { key: key("bob"), secret, applicant: Applicant::User };
        state.check_enrolment(&enrolment, now).err().map(|rejection| rejection.name())
    };
    assert_eq!(
        [after(999, 999), after(1000, 0), after(0, 1000)],
        [None, Some("invitation_expired"), Some("invitation_expired")]
    );
}

#[test]
fn full_tables_refuse_and_unusable_invitations_make_room() {
    let mut scenario = Scenario::run("secure-cluster\nada invite many user ada uses=200");
    (2..=100).for_each(|number| scenario.expect(&format!("rollcall enrol ada{number} many user")));
    scenario.expect("rollcall enrol more many user => limit_reached\nada revoke-key ada");
    let mut scenario = Scenario::run(SECURE);
    (0..20_000).for_each(|number| scenario.expect(&format!("ada invite s{number} peer")));
    scenario.expect("ada invite more peer => limit_reached\nrollcall clock 1h\nada invite more peer");
    assert_eq!(scenario.world.state.access().invitations.len(), 1);
}

#[test]
fn key_is_found_by_its_name_or_a_long_enough_prefix() {
    let state = Scenario::run("secure-cluster\nada create-key ci viewer").world.state;
    let find = |text: &str| state.access().find_key(text).map_err(|rejection| rejection.name());
    let id = key("ada").to_string();
    assert_eq!(
        [" CI", &id[..4], &id[..3], ""].map(find),
        [Ok(key("ci")), Ok(key("ada")), Err("ambiguous_id"), Err("no_such_key")]
    );
}

#[test]
fn securing_needs_level_4() {
    let mut scenario = Scenario { world: crate::support::World::at_level(3), last: None };
    scenario.expect("local secure => level_too_low");
    scenario.world.raise_level();
    scenario.expect("local secure");
}

#[test]
fn download_needs_a_role_for_a_group_with_a_say_in_the_package() {
    Scenario::run(
        "secure-cluster\nperson vic viewer\nperson amy approver groups=redis.*\nperson wes operator groups=web.*
         ada group\nmachine a\nada upload 1\nin web.empty\nwes group",
    )
    .expect(
        "? download amy 1 => ok\n? download vic 1 => role_missing\n? download wes 1 => group_not_allowed\n\
         ? doctor => not downloads_open\nwes downloads viewers => role_missing",
    );
}

#[test]
fn cluster_with_releases_keeps_its_downloads_open_until_an_admin_restricts_them() {
    let mut scenario = Scenario { world: crate::support::World::at_level(6), last: None };
    scenario.expect("secure-cluster\nperson vic viewer\nada upload 1\nada downloads groups => level_too_low");
    (scenario.world.proof, scenario.world.actor) = (Proof::Claimed, "rollcall".to_owned());
    scenario.world.raise_level();
    scenario.expect(
        "? download vic 1 => ok\n? doctor => downloads_open\nada downloads groups\n? download vic 1 => role_missing",
    );
}

/// Level 9 decides as version 0.6, so this shows that the lines test what is new.
#[test]
fn checks_of_present_rights_fail_at_level_9() {
    let mut scenario = Scenario { world: crate::support::World::at_level(9), last: None };
    let fails = |line: &&str| catch_unwind(AssertUnwindSafe(|| scenario.expect(line))).is_err();
    let failed_lines: Vec<&str> = include_str!("../../access/schedules.txt").lines().filter(fails).collect();
    for line in
        ["? explain a => rights_missing", "? schedule last => its patch was stopped by ada", "tom schedule remove"]
    {
        assert!(failed_lines.contains(&line), "{line} is not among {failed_lines:#?}");
    }
}

#[test]
fn store_needs_level_6() {
    let mut scenario = Scenario { world: crate::support::World::at_level(5), last: None };
    scenario.expect("claim:ann upload 1 => level_too_low");
    scenario.world.raise_level();
    scenario.expect("claim:ann upload 1");
}

#[test]
fn channel_needs_every_release_until_level_11() {
    let mut scenario = Scenario { world: crate::support::World::at_level(10), last: None };
    scenario.expect("claim:ann limits keep=1");
    for version in 1..=6 {
        scenario.expect(&format!("claim:ann upload {version}\nclaim:ann promote {version}"));
    }
    scenario.expect("? stored => [1, 2, 3, 4, 5, 6]\nclaim:ann unstore 1 => release_needed");
    scenario.world.raise_level();
    scenario.expect("claim:ann upload 7\n? stored => [4, 5, 6, 7]\n? channel => [4, 5, 6]");
}

#[test]
fn linter_finds_broken_keys_and_sessions() {
    let state = Scenario::run("rollcall connect a\nlocal secure\nperson ada admin").world.state;
    let broken = |change: fn(&mut Access)| {
        let mut access = state.access().clone();
        change(&mut access);
        check(&state.clone().with_access(access)).iter().map(|found| found.invariant).collect::<Vec<_>>()
    };
    assert_eq!(broken(|access| access.mode = SecurityMode::Secure), ["I-27"]);
    assert_eq!(broken(|access| access.revoked.insert(key("ada"), Revision(1))), ["I-26"]);
    assert_eq!(broken(|access| access.peer_keys.insert(rollcall_ident::PeerId(1), KeyId([0; 32]))), ["I-26"]);
    assert_eq!(broken(|access| access.keys.put(key("ada"), None)), ["I-26"]);
}
