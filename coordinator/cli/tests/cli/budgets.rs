//! Replica sets, failure domains and nodes that are out.

use insta::assert_snapshot;
use rollcall_proto::v1::{
    Node, Out, Phase, PlanRolloutResponse, PlannedRound, PlannedStep, Redundancy, SetList, TakeNodeOutResponse,
};

use crate::fake::Fake;
use crate::{code, rollcall, run, samples, stderr, stdout};

/// Returns a command's output, which must fit into 80 columns.
fn narrow(fake: &Fake, line: &str) -> String {
    let output = rollcall().env("COLUMNS", "80").args(["--endpoints", &fake.endpoint()]).args(line.split(' ')).output();
    let text = stdout(&output.unwrap());
    assert!(text.lines().all(|line| line.chars().count() <= 80), "too wide:\n{text}");
    text
}

/// The answer to `node out`. Each entry is its kind, set, members, members up and members needed.
fn taken_out(majority_waived: bool, entries: &[(&str, &str, u32, u32, u32)]) -> TakeNodeOutResponse {
    let out = Out { by: "ann@desk".to_owned(), until: samples::in_seconds(604_800), majority_waived, ..Out::default() };
    let remaining = entries.iter().map(|&(kind, set, members, up, needed)| {
        let group = if kind == "peers" { "" } else { "redis.default" }.to_owned();
        Redundancy { kind: kind.to_owned(), group, set: set.to_owned(), members, up, needed }
    });
    let node = Some(Node { out: Some(out), ..samples::node() });
    TakeNodeOutResponse { revision: samples::REVISION, node, remaining: remaining.collect(), ..Default::default() }
}

#[test]
fn node_out_says_what_remains() {
    let fake = Fake::start();
    let limited = [("group", "", 9, 8, 5), ("set", "a", 3, 2, 2), ("set", "b", 1, 0, 1), ("voters", "", 3, 2, 2)];
    let waived = [("group", "", 3, 2, 0), ("set", "a", 2, 1, 0), ("set", "b", 4, 2, 3), ("peers", "", 3, 2, 2)];
    let mut discounted = taken_out(false, &[("group", "", 9, 8, 5)]);
    discounted.node.as_mut().unwrap().services[0].discounted = true;
    let mut disrupted = taken_out(true, &waived);
    disrupted.node.as_mut().unwrap().disruption_open = true;
    let answers = [TakeNodeOutResponse { more_sets: 7, ..taken_out(false, &limited) }, disrupted, discounted];
    let texts = answers.map(|answer| {
        fake.script().taken_out = answer;
        narrow(&fake, "node out redis-3 --until 7d --reason disk")
    });
    assert_snapshot!(texts.join("\n---\n") + &stdout(&run(&fake.endpoint(), "node out redis-3 -o json")));

    run(&fake.endpoint(), "node out redis-3 --until 2096-12-01T01:00:00Z --waive-majority");
    assert_eq!(fake.script().asked[3..], ["out redis-3 None false", "out redis-3 Some(4005162000) true"]);
}

/// A plan with waves of these sizes. Each third of the members is in one zone.
fn plan_with_waves(sizes: &[usize]) -> PlanRolloutResponse {
    let (mut numbers, zone_size) = (0.., sizes.iter().sum::<usize>().div_ceil(3));
    let step = |number: usize| PlannedStep {
        node_name: format!("redis-{number}"),
        from: samples::OLD.to_owned(),
        placed_by: "by_order".to_owned(),
        domain: ["a", "b", "c"][number / zone_size].to_owned(),
        sets: Some(SetList { names: vec![format!("shard-{}", number % 10)], ..SetList::default() }),
        ..PlannedStep::default()
    };
    let wave =
        |size: &usize| PlannedRound { steps: numbers.by_ref().take(*size).map(step).collect(), ..Default::default() };
    PlanRolloutResponse {
        rounds: sizes.iter().map(wave).collect(),
        blockers: Vec::new(),
        window: None,
        ..samples::plan()
    }
}

#[test]
fn plan_is_readable_at_every_size() {
    let fake = Fake::start();
    let line = format!("rollout plan redis.default --to {}", samples::NEW);
    let plan = |sizes: &[usize]| {
        fake.script().plan = Some(plan_with_waves(sizes));
        narrow(&fake, &line)
    };
    assert_snapshot!(plan(&[1, 9, 10, 10]) + &plan(&[&[1, 99][..], &[100; 99]].concat()));

    let uneven = plan(&[1, 3].repeat(2_500));
    assert!(uneven.lines().count() < 70 && uneven.contains("50-5000"), "{uneven}");
    let wide = stdout(&run(&fake.endpoint(), &format!("{line} -o wide")));
    assert_eq!(wide.matches("shard-").count(), 10_000);
}

#[test]
fn names_of_sets_stay_text() {
    const RAW: &str = "\x1b[31mred\nline";
    let fake = Fake::start();
    let sets = SetList { names: vec![RAW.to_owned(), "b".to_owned(), "c".to_owned()], more: 5, ..SetList::default() };
    let mut rollout = samples::rollout();
    rollout.steps[0].member.as_mut().unwrap().facts.get_or_insert_default().sets = Some(sets.clone());
    let mut plan = plan_with_waves(&[1]);
    plan.rounds[0].steps[0].sets = Some(sets);
    fake.script().rollout = Some(rollout);
    fake.script().plan = Some(plan);
    fake.script().taken_out = taken_out(false, &[("set", RAW, 3, 2, 2)]);
    for line in ["rollout status r1000", &format!("rollout plan redis.default --to {}", samples::NEW)] {
        assert!(narrow(&fake, line).contains(r"\x1b[31mred\nline,b,+6"), "{}", narrow(&fake, line));
    }
    assert_eq!(narrow(&fake, "node out redis-3").matches(r"\x1b[31mred\nline").count(), 2);
}

#[test]
fn watch_succeeds_and_names_a_member_that_was_out() {
    let fake = Fake::start();
    let mut rollout = samples::succeeded_rollout();
    (rollout.steps[1].phase, rollout.steps[1].skipped) = (Phase::Skipped.into(), "out".to_owned());
    fake.script().watches = [vec![Ok(rollout)]].into();
    let output = run(&fake.endpoint(), "rollout status r1000 --watch --fail-on-pause");
    assert_eq!(code(&output), 0);
    assert!(stdout(&output).contains("redis-3  skipped: its node is out"), "{}", stdout(&output));
    assert_eq!(
        stderr(&output),
        "redis-3 was skipped because it is out; it catches up when it returns, unless catch_up is manual\n"
    );
}
