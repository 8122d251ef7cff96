//! Tests which states produce `doctor` findings.

use rollcall_ident::{GroupName, Millis, PeerId, WallTime};
use rollcall_rollout::{
    Command, Finding, GroupPatch, Health, Mode, Order, PeerFacts, Policy, PolicyPatch, Report, RolloutVerb,
    ServiceStatus, Severity, Stamp, diagnose,
};

use crate::support::{self, GROUP, World, group, release};

const MINUTE: Millis = Millis::from_secs(60);
const DAY: Millis = Millis::from_secs(24 * 3600);

fn declare(world: &mut World, policy: PolicyPatch) {
    let package = Some("acme/redis".parse().unwrap());
    let patch = GroupPatch {
        name: group(),
        package,
        channel: None,
        update_condition: None,
        policy,
        config: None,
        windows: None,
    };
    world.declare(patch).outcome.unwrap();
}

/// Creates healthy members on release 1.
fn world(members: &[&str], policy: PolicyPatch) -> World {
    let mut world = World::new();
    declare(&mut world, policy);
    for name in members {
        world.connect(name);
        world.start_process(name, &release("1"));
        world.service(name).health = Health::Healthy;
        world.report_status(name).unwrap();
    }
    world
}

/// The errors and warnings at `later` after the last entry. An idle cluster's log does not advance.
fn found_later(world: &World, later: Millis) -> Vec<Finding> {
    let cluster_time = world.clock + later;
    let found = diagnose(&world.state, Stamp { cluster_time, wall_time: WallTime(support::MIDNIGHT + cluster_time.0) });
    found.into_iter().filter(|finding| finding.severity != Severity::Note).collect()
}

fn names(world: &World, later: Millis) -> Vec<&'static str> {
    found_later(world, later).into_iter().map(|finding| finding.check).collect()
}

fn the_one(world: &World, later: Millis, check: &str) -> Finding {
    let found = found_later(world, later);
    let it = found.iter().find(|finding| finding.check == check);
    it.unwrap_or_else(|| panic!("no {check} in {found:#?}")).clone()
}

#[test]
fn healthy_cluster_has_no_findings() {
    let mut world = world(&["a", "b", "c"], PolicyPatch::default());
    world.confirms = true;
    assert_eq!(names(&world, DAY), Vec::<&str>::new());
    world.start("2").outcome.unwrap();
    world.run(true);
    assert_eq!(names(&world, Millis(0)), Vec::<&str>::new(), "a running rollout is not a finding");
    world.run_to_end(true);
    assert_eq!(names(&world, DAY), Vec::<&str>::new());
}

#[test]
fn token_holder_away_past_reboot_timeout_is_stuck() {
    let mut world = world(&["a", "b"], PolicyPatch::default());
    world.start("2").outcome.unwrap();
    for name in ["a", "b"] {
        world.prefetch(name);
    }
    world.plan();
    for _ in 0..4 {
        world.act("a", true);
    }
    assert_eq!(names(&world, MINUTE), Vec::<&str>::new());
    world.disconnect("a", Millis(0));
    let limit = Policy::default().reboot_timeout;
    assert!(!names(&world, limit).contains(&"stuck_token"), "not before the limit");
    let finding = the_one(&world, Millis(limit.0 + 1), "stuck_token");
    assert_eq!((finding.severity, finding.subject.to_string().as_str()), (Severity::Error, "node a"));
    assert!(finding.advice.to_string().contains("rollcall token revoke a --force"), "{}", finding.advice);
}

#[test]
fn connected_node_far_past_its_deadline_is_stuck() {
    let mut world = world(&["a"], PolicyPatch::default());
    world.start("2").outcome.unwrap();
    world.prefetch("a");
    world.plan();
    world.act("a", true);
    let limit = Policy::default().ready_timeout;
    assert!(!names(&world, Millis(limit.0 * 2)).contains(&"stuck_token"));
    let finding = the_one(&world, Millis(limit.0 * 2 + 1), "stuck_token");
    assert!(finding.text.contains("preparing") && finding.text.contains("the limit is 1h"), "{}", finding.text);
}

#[test]
fn paused_rollout_is_reported_with_cause_and_advice() {
    let mut world = world(&["a", "b"], PolicyPatch::default());
    world.start("2").outcome.unwrap();
    world.run_to_end(false);
    let finding = the_one(&world, MINUTE, "rollout_paused");
    assert_eq!(finding.severity, Severity::Error);
    assert!(
        finding.text.contains("step_failed") && finding.advice.to_string().contains("rollcall rollout retry"),
        "{finding:?}"
    );
    assert_eq!(found_later(&world, MINUTE)[0].severity, Severity::Error, "the worst comes first");
    assert!(!names(&world, MINUTE).contains(&"member_unhealthy"), "the failed step is already reported");
}

#[test]
fn operator_pause_is_reported_unless_it_expires() {
    let mut world = world(&["a"], PolicyPatch::default());
    world.start("2").outcome.unwrap();
    let rollout = world.state.active_rollout(&group()).unwrap().id;
    let until = Some(WallTime(support::MIDNIGHT + DAY.0));
    world.propose(Command::Steer { rollout, verb: RolloutVerb::Pause { until } }).outcome.unwrap();
    assert_eq!(names(&world, MINUTE), Vec::<&str>::new());
    world.propose(Command::Steer { rollout, verb: RolloutVerb::Pause { until: None } }).outcome.unwrap();
    assert_eq!(the_one(&world, MINUTE, "rollout_paused").severity, Severity::Warning);
}

#[test]
fn quarantined_target_and_failed_fetch_are_reported() {
    let mut world = world(&["a"], PolicyPatch::default());
    world.service("a").can_prefetch = false;
    world.start("2").outcome.unwrap();
    world.run(true);
    assert_eq!(names(&world, MINUTE), ["release_not_fetched"]);
    world.propose(Command::AddQuarantine { release: release("2") }).outcome.unwrap();
    let finding = the_one(&world, MINUTE, "target_quarantined");
    assert!(finding.advice.to_string().contains("rollcall rollback redis.default"), "{}", finding.advice);
}

#[test]
fn departed_members_are_reported_per_group_and_per_node() {
    let mut world = world(&["a", "b", "c"], PolicyPatch::default());
    world.disconnect("b", Millis(0));
    assert_eq!(names(&world, Millis(0)), Vec::<&str>::new(), "away isn't departed");
    world.advance(Policy::default().lost_after);
    assert_eq!(names(&world, Millis(0)), ["node_departed", "budget_used_by_departed"]);
    let finding = the_one(&world, Millis(0), "budget_used_by_departed");
    assert_eq!((finding.severity, finding.subject.to_string().as_str()), (Severity::Warning, "group redis.default"));
    world.start("2").outcome.unwrap();
    assert_eq!(the_one(&world, Millis(0), "budget_used_by_departed").severity, Severity::Error);
}

#[test]
fn unhealthy_member_becomes_an_error_when_it_blocks_a_rollout() {
    let mut world = world(&["a", "b", "c"], PolicyPatch::default());
    world.service("c").release = Some(release("2"));
    world.start_process("c", &release("2"));
    world.service("c").health = Health::Critical;
    world.report_status("c").unwrap();
    let finding = the_one(&world, MINUTE, "member_unhealthy");
    assert_eq!((finding.severity, finding.subject.to_string().as_str()), (Severity::Warning, "node c"));
    assert!(finding.text.starts_with("redis.default is critical for 1m"), "{}", finding.text);
    // The node already runs the target, so the rollout does not update it.
    world.start("2").outcome.unwrap();
    world.run(true);
    let finding = the_one(&world, Millis(0), "member_unhealthy");
    assert_eq!(finding.severity, Severity::Error);
    assert!(finding.text.ends_with(" waits for it"), "{}", finding.text);
    let node = world.id("c");
    world.propose(Command::SetHealth { node, is_healthy: Some(true) }).outcome.unwrap();
    world.run(true);
    assert!(!names(&world, Millis(0)).contains(&"member_unhealthy"), "the override applies");
}

#[test]
fn updating_or_disconnected_member_is_not_reported_as_unhealthy() {
    let mut world = world(&["a", "b"], PolicyPatch::default());
    world.start("2").outcome.unwrap();
    for name in ["a", "b"] {
        world.prefetch(name);
    }
    world.plan();
    while world.service("a").instance.is_some() {
        assert!(world.act("a", false));
    }
    assert!(world.state.tokens().contains_key(&world.id("a")));
    world.disconnect("b", Millis(0));
    assert_eq!(names(&world, Millis(0)), Vec::<&str>::new());
}

#[test]
fn held_nodes_and_fully_held_groups_are_reported() {
    let mut world = world(&["a", "b"], PolicyPatch::default());
    let (a, b) = (world.id("a"), world.id("b"));
    world.propose(Command::HoldNode { node: a, until: None }).outcome.unwrap();
    assert_eq!(names(&world, Millis(0)), ["node_held"]);
    world.propose(Command::HoldNode { node: b, until: Some(WallTime(support::MIDNIGHT + DAY.0)) }).outcome.unwrap();
    assert_eq!(names(&world, Millis(0)), ["every_member_held", "node_held"], "the hold on b expires");
}

#[test]
fn health_override_is_reported_while_it_applies() {
    let mut world = world(&["a"], PolicyPatch::default());
    let node = world.id("a");
    world.propose(Command::SetHealth { node, is_healthy: Some(true) }).outcome.unwrap();
    let finding = the_one(&world, MINUTE, "health_overridden");
    assert!(finding.text.contains("tester set it to healthy 1m ago"), "{}", finding.text);
    world.propose(Command::SetHealth { node, is_healthy: None }).outcome.unwrap();
    assert_eq!(names(&world, MINUTE), Vec::<&str>::new());
}

#[test]
fn order_mismatch_names_the_missing_nodes_or_labels() {
    let inventory = |names: &[&str]| PolicyPatch {
        order: Some(Order::Inventory),
        inventory: Some(names.iter().map(|name| (*name).to_owned()).collect()),
        ..PolicyPatch::default()
    };
    let mut world = world(&["a", "b"], inventory(&["a", "x"]));
    let finding = the_one(&world, Millis(0), "order_does_not_fit");
    assert!(finding.text.contains("doesn't name b") && finding.text.contains("not members: x"), "{}", finding.text);
    declare(&mut world, inventory(&["b", "a"]));
    assert_eq!(names(&world, Millis(0)), Vec::<&str>::new());
    declare(&mut world, PolicyPatch { order: Some(Order::Label("zone".to_owned())), ..PolicyPatch::default() });
    let finding = the_one(&world, Millis(0), "order_does_not_fit");
    assert!(finding.text.contains("a, b have no label \"zone\""), "{}", finding.text);
}

#[test]
fn active_freeze_without_an_end_is_reported() {
    let mut world = world(&["a"], PolicyPatch::default());
    let freeze = |from, until| Command::CreateFreeze { groups: vec![group()], from, until };
    world.propose(freeze(None, Some(WallTime(support::MIDNIGHT + DAY.0)))).outcome.unwrap();
    world.propose(freeze(Some(WallTime(support::MIDNIGHT + MINUTE.0)), None)).outcome.unwrap();
    assert_eq!(names(&world, Millis(0)), Vec::<&str>::new());
    let finding = the_one(&world, MINUTE, "endless_freeze");
    assert!(
        finding.text.contains(GROUP) && finding.advice.to_string().contains("rollcall freeze lift f"),
        "{finding:?}"
    );
}

#[test]
fn pending_operator_action_is_reported_after_an_hour() {
    let hour = Millis::from_secs(3600);
    let gated: [PolicyPatch; 2] = [
        PolicyPatch { approval_required: Some(true), ..PolicyPatch::default() },
        PolicyPatch { mode: Some(Mode::Manual), ..PolicyPatch::default() },
    ];
    for policy in gated {
        let mut world = world(&["a"], policy);
        world.start("2").outcome.unwrap();
        world.run(true);
        assert_eq!(names(&world, hour), Vec::<&str>::new());
        let finding = the_one(&world, Millis(hour.0 + 1), "word_pending");
        assert!(finding.advice.to_string().contains("rollcall rollout "), "{}", finding.advice);
    }
}

#[test]
fn empty_group_and_mixed_agent_versions_are_reported() {
    let mut world = World::new();
    declare(&mut world, PolicyPatch::default());
    assert_eq!(names(&world, Millis(0)), ["group_without_members"]);
    world.connect("a");
    assert_eq!(names(&world, Millis(0)), Vec::<&str>::new());
    world.connect("b");
    let mut hello = world.hello("b");
    hello.agent_version = "0.2.0".to_owned();
    world.propose(Command::OpenSession { host: PeerId(1), hello }).outcome.unwrap();
    let finding = the_one(&world, Millis(0), "agent_versions");
    assert!(finding.text.ends_with("0.1.0 on 1, 0.2.0 on 1"), "{}", finding.text);
}

#[test]
fn left_behind_service_is_reported_until_the_agent_stops_listing_it() {
    let mut world = world(&["a"], PolicyPatch::default());
    let former: GroupName = "redis.old".parse().unwrap();
    world.report("a", Report::LeftBehind(vec![former])).unwrap();
    let finding = the_one(&world, Millis(0), "service_left_behind");
    assert!(
        finding.subject.to_string() == "node a" && finding.advice.to_string().contains("retire redis.old"),
        "{finding:?}"
    );
    world.connect("a");
    assert_eq!(names(&world, Millis(0)), Vec::<&str>::new());
}

#[test]
fn warning_from_a_healthy_service_is_reported() {
    let mut world = world(&["a"], PolicyPatch::default());
    let group = world.group.clone();
    let health_detail = "status.toml: primary is maybe; this node counts as the primary".to_owned();
    let status = ServiceStatus { health_detail, ..world.status_of("a", &group) };
    world.report("a", Report::Status(status)).unwrap();
    assert!(the_one(&world, Millis(0), "service_remark").text.contains("primary is maybe"));
}

#[test]
fn similar_findings_are_truncated_and_counted() {
    let mut world = world(&[], PolicyPatch::default());
    for i in 0..25 {
        world.connect(&format!("n{i:02}"));
        let node = world.id(&format!("n{i:02}"));
        world.propose(Command::HoldNode { node, until: None }).outcome.unwrap();
    }
    let held: Vec<Finding> = found_later(&world, Millis(0)).into_iter().filter(|it| it.check == "node_held").collect();
    assert_eq!(held.len(), 20);
    assert!(held[19].text.ends_with("and 5 more like this"), "{}", held[19].text);
}

#[test]
fn group_stopped_half_way_is_reported() {
    let mut world = world(&["a", "b"], PolicyPatch::default());
    world.start("1").outcome.unwrap();
    world.start("2").outcome.unwrap();
    assert!(!names(&world, Millis(0)).contains(&"stopped_half_way"));
    world.steer(RolloutVerb::Stop).outcome.unwrap();
    let finding = the_one(&world, Millis(0), "stopped_half_way");
    assert!(finding.text.contains("2 of 2") && finding.advice.to_string().contains("rollback"), "{finding:?}");
}

/// Records a peer's machine and returns the names of the findings.
fn say(world: &mut World, peer: u64, machine: &str) -> Vec<&'static str> {
    let facts = PeerFacts { machine_id: machine.to_owned(), version: "0.1.0".to_owned(), feature_level: 1 };
    world.propose(Command::DescribePeer { peer: PeerId(peer), facts }).outcome.unwrap();
    names(world, Millis(0))
}

#[test]
fn unknown_hosted_peer_and_shared_peer_machines_are_reported() {
    let mut world = world(&["a"], PolicyPatch::default());
    world.machine("a").hosts_peer = Some("10.0.0.9:7400".to_owned());
    world.connect("a").outcome.unwrap();
    let finding = the_one(&world, MINUTE, "hosts_no_peer");
    assert!(finding.text.contains("10.0.0.9:7400") && finding.subject.to_string() == "node a", "{finding:?}");
    world.machine("a").hosts_peer = Some("127.0.0.1:7400".to_owned());
    world.connect("a").outcome.unwrap();
    assert_eq!(names(&world, Millis(0)), Vec::<&str>::new());
    assert_eq!(say(&mut world, 1, "m"), Vec::<&str>::new());
    for address in ["p2", "p3"] {
        world.propose(Command::AddPeer { address: address.to_owned() }).outcome.unwrap();
    }
    let ids: Vec<u64> = world.state.peers().keys().map(|id| id.0).collect();
    assert_eq!(
        say(&mut world, ids[1], "m"),
        Vec::<&str>::new(),
        "all known peers on one machine count as a local set-up"
    );
    assert_eq!(say(&mut world, ids[2], "n"), ["peers_share_a_machine"]);
    assert_eq!(say(&mut world, ids[1], "o"), Vec::<&str>::new());
}

#[test]
fn unknown_group_in_an_agents_config_is_named() {
    let mut world = world(&["a"], PolicyPatch::default());
    let mistyped: GroupName = "redis.defualt".parse().unwrap();
    world.within(&mistyped, |world| world.connect("b"));
    let finding = the_one(&world, MINUTE, "unknown_group");
    assert!(finding.text.contains("on b names the group redis.defualt"), "{}", finding.text);
    world.configure("b", &mistyped, false);
    world.connect("b");
    assert!(!names(&world, MINUTE).contains(&"unknown_group"));
}
