//! What the plan of a task says about its services and its pace.

use rollcall_ident::{Safeguards, Verification};
use rollcall_rollout::{
    DrainJob, Job, PatchJob, PatchPlan, RunJob, parallel_limits, preview, schedule_effects, service_effects,
    service_notes_of_task,
};

use super::super::UNLIMITED;
use super::super::fleet::Fleet;
use crate::support::{group, release};

fn fleet(script: &str) -> Fleet {
    let mut fleet = Fleet::new();
    fleet.expect(UNLIMITED);
    fleet.expect(script);
    fleet
}

fn limits(fleet: &Fleet, job: &Job, parallel: u32, plan: Option<&PatchPlan>) -> String {
    let state = &fleet.world.state;
    parallel_limits(state, job, parallel, state.nodes().values().map(|node| (node, plan))).join("\n")
}

fn restart() -> PatchPlan {
    PatchPlan { groups: vec![group()], ..PatchPlan::default() }
}

#[test]
fn plan_names_the_budget_that_limits_parallel_and_the_task_keeps_that_pace() {
    let cases = [
        ("group max_unavailable=1", "(max_unavailable = 1): 1 of 4 at a time", 1),
        ("group max_unavailable=2", "(max_unavailable = 2): 2 of 4 at a time", 2),
        ("says abcd voters 4", "(a majority of 4 voters): 1 of 4 at a time", 1),
        (
            "group max_unavailable_per_set=1; says ab sets x; says cd sets y",
            "(max_unavailable_per_set = 1): 2 of 4 at a time",
            2,
        ),
        ("group failure_domain=zone; zones 1 2 2 1", "(failure_domain): one zone at a time", 2),
        (
            "group max_unavailable=1; leave d; clock 3m",
            "(max_unavailable = 1): 0 of 3 at a time; unavailable now: d",
            0,
        ),
    ];
    for (script, words, turn_count) in cases {
        let mut fleet = fleet(script);
        let expected = format!("--parallel 3 is limited by the budget of redis.default {words}");
        assert_eq!(limits(&fleet, &Job::Run(RunJob::default()), 3, None), expected);
        fleet.expect("job bcd slow; task run abcd 3; run; clock 10s; run");
        assert_eq!(fleet.world.state.disruptions().len(), turn_count, "{script}");
    }
}

#[test]
fn plan_names_only_the_budgets_that_its_turns_use_up() {
    let fleet = fleet("in etcd.main; group max_unavailable=2");
    let patch = Job::Patch(PatchJob::default());
    assert!(limits(&fleet, &patch, 3, Some(&restart())).contains("etcd.main"), "a restart uses every budget");
    assert_eq!(limits(&fleet, &patch, 2, Some(&restart())), "");
    assert_eq!(limits(&fleet, &patch, 3, Some(&PatchPlan { more_change_count: 1, ..PatchPlan::default() })), "");
    assert_eq!(limits(&fleet, &Job::RunNow(RunJob::default()), 4, None), "");
}

#[test]
fn machines_without_a_group_limit_parallel_only_if_they_have_work() {
    let fleet = fleet("bare xy");
    let patch = Job::Patch(PatchJob::default());
    let expected = "--parallel 9 is limited by the budget of the machines without a group: 1 of 2 at a time";
    assert_eq!(limits(&fleet, &patch, 9, None), expected);
    assert_eq!(limits(&fleet, &patch, 9, Some(&PatchPlan::default())), "");
}

#[test]
fn limits_are_found_beside_other_work() {
    for work in
        ["start 3; run", "lock a; lock b; run", "job a slow; task run abcd; run", "job a fails; task run a; run"]
    {
        let fleet = fleet(&format!("group max_unavailable=2; {work}"));
        let words = limits(&fleet, &Job::Run(RunJob::default()), 4, None);
        assert!(words.contains("2 of 4 at a time"), "{work}: {words}");
    }
}

#[test]
fn schedule_names_the_budget_that_limits_parallel() {
    let fleet = fleet("group max_unavailable=1; schedule set daily 03:00 3h");
    let state = &fleet.world.state;
    let mut schedule = state.schedules().values().next().unwrap().clone();
    std::sync::Arc::make_mut(&mut schedule.spec).parallel = 2;
    let effects = schedule_effects(state, &schedule).join("\n");
    assert!(effects.contains("--parallel 2 is limited by the budget of redis.default"), "{effects}");
}

fn report(fleet: &mut Fleet, drains: bool, verification: Verification) {
    fleet.world.service("a").facts.safeguards = Some(Safeguards { drains, verification });
    fleet.world.report_status("a").unwrap();
}

fn effects(fleet: &Fleet, job: &Job, plan: Option<&PatchPlan>) -> Vec<String> {
    let state = &fleet.world.state;
    service_effects(state, job, &state.nodes()[&fleet.world.id("a")], plan)
}

#[test]
fn patch_says_drained_only_if_something_drains() {
    let mut fleet = fleet("group needed_units=app");
    let of_patch = |fleet: &Fleet, plan: PatchPlan| effects(fleet, &Job::Patch(PatchJob::default()), Some(&plan));
    assert_eq!(of_patch(&fleet, restart()), ["redis.default: restarted; its drain and its check are unknown"]);
    report(&mut fleet, true, Verification::Service);
    assert_eq!(of_patch(&fleet, restart()), ["redis.default: drained, restarted and verified"]);
    assert_eq!(
        of_patch(&fleet, PatchPlan { restarted_units: vec!["app.service".to_owned()], ..PatchPlan::default() }),
        ["redis.default: drained, left running while a needed unit restarts, and verified"]
    );

    fleet.world.service("a").facts.switches_in_place = true;
    report(&mut fleet, false, Verification::Process);
    assert_eq!(
        of_patch(&fleet, restart()),
        ["redis.default: switched over in place and verified only by a running process; nothing drains it"]
    );
    assert_eq!(
        of_patch(&fleet, PatchPlan { reboot: "a new kernel".to_owned(), ..restart() }),
        [
            "etcd.main: stopped for the reboot; its drain and its check are unknown",
            "redis.default: stopped for the reboot and verified only by a running process; nothing drains it"
        ]
    );
}

#[test]
fn runs_drains_and_upgrades_say_the_same() {
    let words = "verified only by a listening port; nothing drains it";
    let mut fleet = fleet("group approval_required=true");
    fleet.world.service("a").facts.pack = "generic".to_owned();
    report(&mut fleet, false, Verification::Listening);
    let drain = Job::Drain(DrainJob { until: None, waives_majority: false });
    assert_eq!(effects(&fleet, &drain, None)[1], format!("redis.default: taken out until `node in`, and {words}"));
    assert_eq!(effects(&fleet, &Job::RunNow(RunJob::default()), None), [""; 0]);

    let notes = preview(&fleet.world.state, &group(), &release("3")).unwrap().notes;
    let note = notes.iter().find(|note| note.kind == "services").unwrap();
    assert_eq!(note.text, format!("redis.default, with its present settings: restarted and {words}"));

    fleet.expect("task run a --group --restart");
    let state = &fleet.world.state;
    let notes = service_notes_of_task(state, state.tasks().values().next().unwrap());
    assert_eq!(notes[0].text, format!("redis.default: restarted and {words}"));
}
