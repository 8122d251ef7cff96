//! `patch`.

use std::collections::BTreeMap;

use insta::assert_snapshot;
use rollcall_proto::v1::*;
use serde_json::json;

use super::{cluster, document, exits, machine, skipped, skipped_step, started, step, task, texts};
use crate::samples::node_id;
use crate::{stderr, stdout};

const DEBIAN: &str = "debian-12/amd64";

fn change(name: &str, from: &str, to: &str, class: &str) -> PatchChange {
    PatchChange { name: name.to_owned(), from: from.to_owned(), to: to.to_owned(), class: class.to_owned() }
}

fn left_out(name: &str, reason: &str, detail: &str) -> LeftOutPackage {
    let version = "9".to_owned();
    LeftOutPackage { name: name.to_owned(), version, reason: reason.to_owned(), detail: detail.to_owned() }
}

fn plan(platform: &str, changes: Vec<PatchChange>) -> PatchPlan {
    PatchPlan { platform: platform.to_owned(), changes, ..Default::default() }
}

fn planned(name: &str, plan: PatchPlan) -> MachinePlan {
    let service_effects = plan.groups.iter().map(|group| format!("{group}: drained, restarted and verified")).collect();
    MachinePlan { patch: Some(plan), service_effects, ..machine(name) }
}

fn redis_plan() -> PatchPlan {
    let changes = vec![change("tzdata", "2025a", "2025b", "other"), change("libssl3", "3.0.17", "3.0.18", "security")];
    PatchPlan {
        left_out: vec![
            left_out("redis-server", "adopted", "redis.default"),
            left_out("vim", "held", ""),
            left_out("redis-tools", "adopted", "redis.default"),
        ],
        groups: texts(&["redis.default"]),
        restarted_units: texts(&["ssh.service"]),
        listed_units: texts(&["systemd-logind.service"]),
        ..plan(DEBIAN, changes)
    }
}

fn fleet() -> Vec<MachinePlan> {
    let kernel = vec![change("kernel-core", "", "5.14.0-2", "unclassified")];
    vec![
        planned("m10", PatchPlan { reboot: "a new kernel".to_owned(), ..plan("rocky-9/amd64", kernel) }),
        planned("m2", redis_plan()),
        MachinePlan { approvals: texts(&["redis.default"]), ..planned("m1", redis_plan()) },
        planned("m3", plan("debian-13/amd64", Vec::new())),
        skipped("m4", "out"),
    ]
}

fn patch(status: RolloutStatus, steps: Vec<Step>) -> Rollout {
    task(job::Kind::Patch(PatchJob::default()), status, steps)
}

fn succeeded() -> Rollout {
    let done = MachineStep { plan: Some(redis_plan()), ..Default::default() };
    let phases = [Phase::Installing, Phase::Succeeded];
    let unchanged = step("m3", &[Phase::Succeeded], MachineStep { unchanged: true, ..Default::default() });
    let steps =
        vec![step("m1", &phases, done.clone()), step("m2", &phases, done), unchanged, skipped_step("m4", "out")];
    patch(RolloutStatus::Succeeded, steps)
}

fn sets_of(job: job::Kind) -> serde_json::Value {
    let job::Kind::Patch(job) = job else { panic!("{job:?} is no patch") };
    json!(job.sets.into_iter().map(|set| (set.platform, set.versions)).collect::<BTreeMap<_, _>>())
}

#[test]
fn patch_shows_the_plans_and_ends_with_a_summary() {
    let fake = cluster(fleet(), vec![succeeded()]);
    assert_snapshot!(stdout(&exits(&fake, "patch --yes", 0)));
}

#[test]
fn patch_starts_the_shown_machines_with_the_shown_versions() {
    let fake = cluster(fleet(), vec![succeeded()]);
    let options = "--security --exclude linux-*,vim --no-restart ssh* --reboot never --timeout 30m --parallel 3";
    let output = exits(&fake, &format!("patch --yes -o json --nodes m* --label env=prod {options}"), 0);
    let asked = fake.script().tasks.planned.clone();
    assert_eq!((asked.len(), &asked[0].nodes, &asked[0].labels["env"][..]), (1, &texts(&["m*"]), "prod"));

    let (request, job) = started(&fake);
    assert_eq!(request.node_ids, ["m1", "m2", "m3", "m4", "m10"].map(node_id));
    assert!(request.nodes.is_empty() && request.labels.is_empty() && request.parallel == 3, "{request:?}");
    let job::Kind::Patch(PatchJob { rules: Some(rules), timeout_ms, .. }) = &job else { panic!("{job:?}") };
    let (exclude, no_restart) = (texts(&["linux-*", "vim"]), texts(&["ssh*"]));
    assert_eq!(
        *rules,
        PatchRules { security: true, exclude, reboot: "never".to_owned(), no_restart, ..PatchRules::default() }
    );
    assert_eq!(*timeout_ms, 1_800_000);
    let sets = json!({
        DEBIAN: {"libssl3": "3.0.18", "tzdata": "2025b"},
        "debian-13/amd64": {},
        "rocky-9/amd64": {"kernel-core": "5.14.0-2"},
    });
    assert_eq!(sets_of(job), sets);

    let document = document(&output);
    assert_eq!(document["rollout"]["steps"][0]["machine"]["plan"]["changes"][1]["class"], "security");
    assert_eq!((&document["changed"], &document["machines"][3]["skipped"]), (&json!(true), &json!("out")));
}

#[test]
fn differing_machines_get_the_highest_version_and_plan_again() {
    let offer = |name, platform, version| planned(name, plan(platform, vec![change("lib", "1", version, "other")]));
    // dpkg sorts a letter before a dot, and rpm ignores the dot.
    let machines = vec![
        offer("m1", DEBIAN, "1.9"),
        offer("m2", DEBIAN, "1.10"),
        offer("m3", DEBIAN, "1.10~rc1"),
        offer("m4", "rocky-9/amd64", "1.a"),
        offer("m5", "rocky-9/amd64", "1b"),
    ];
    let fake = cluster(machines, vec![succeeded()]);
    let warnings = stderr(&exits(&fake, "patch --yes --no-watch", 0));
    assert!(warnings.contains("different versions of lib"), "{warnings}");
    let (request, job) = started(&fake);
    assert_eq!(sets_of(job), json!({DEBIAN: {"lib": "1.10"}, "rocky-9/amd64": {"lib": "1b"}}));
    assert_eq!(fake.script().tasks.planned[1].job, request.job);
}

#[test]
fn like_leaves_the_versions_to_the_cluster() {
    let fake = cluster(fleet(), vec![succeeded()]);
    exits(&fake, "patch --yes --no-watch --like r7 --min-age 24h", 0);
    let (request, job) = started(&fake);
    assert_eq!((&request.like[..], request.min_age_ms, sets_of(job)), ("r7", 86_400_000, json!({})));
}

#[test]
fn nothing_starts_without_work_consent_or_a_plan_of_every_machine() {
    let idle = || planned("m1", PatchPlan { listed_units: texts(&["dbus.service"]), ..plan(DEBIAN, Vec::new()) });
    let broken = MachinePlan { problem: "deb.test refuses the connection".to_owned(), ..machine("m5") };
    for (machines, line, expected, said) in [
        (vec![idle(), skipped("m2", "out")], "patch", 0, "nothing to patch"),
        (vec![idle(), skipped("m2", "offline")], "patch --yes", 1, "has missed m2"),
        (vec![idle(), skipped("m2", "offline")], "patch --dry-run", 0, "m2: not updated: offline"),
        (fleet(), "patch --dry-run", 0, "can take this back"),
        (fleet(), "patch", 2, "pass --yes"),
        ([fleet(), vec![broken]].concat(), "patch --yes", 1, "m5: deb.test refuses the connection"),
    ] {
        let fake = cluster(machines, Vec::new());
        let output = exits(&fake, line, expected);
        let text = stdout(&output) + &stderr(&output);
        assert!(text.contains(said), "{line}: {text}");
        assert_eq!(fake.script().tasks.started, []);
    }
}

#[test]
fn last_line_without_work_names_what_is_pending_and_its_command() {
    let pending = PatchPlan { left_out: redis_plan().left_out, ..plan(DEBIAN, Vec::new()) };
    let output = stdout(&exits(&cluster(vec![planned("m1", pending)], Vec::new()), "patch --yes", 0));
    assert_eq!(
        output.lines().last().unwrap(),
        "nothing to patch; still pending: redis-server, redis-tools (run `rollcall upgrade redis.default`); vim (see `rollcall updates`)"
    );
}

#[test]
fn approver_sees_the_packages() {
    let waiting = step("m1", &[Phase::Queued], MachineStep { plan: Some(redis_plan()), ..Default::default() });
    let fake = cluster(Vec::new(), vec![patch(RolloutStatus::AwaitingApproval, vec![waiting])]);
    assert_snapshot!(stdout(&exits(&fake, "rollout status r42", 0)) + &stdout(&exits(&fake, "rollout list", 0)));
}

#[test]
fn keep_going_starts_past_a_machine_without_a_plan_and_fails_if_that_is_left() {
    let full = MachinePlan { problem: "/var is full".to_owned(), ..machine("m2") };
    let left = MachineStep { left_detail: "it could not begin: /var is full".to_owned(), ..Default::default() };
    let mut ended = succeeded();
    ended.steps[1] = Step { machine: Some(left), ..skipped_step("m2", "left_for_later") };
    ended.steps.truncate(2);
    ended.task.as_mut().unwrap().left_count = 1;
    let fake = cluster(vec![planned("m1", redis_plan()), full], vec![ended]);
    let output = exits(&fake, "patch --yes --keep-going --until 2099-01-01T06:00:00Z", 1);
    assert_snapshot!(stdout(&output) + &stderr(&output));

    let request = fake.script().tasks.started[0].clone();
    assert_eq!(request.job, None);
    let unattended = request.unattended_patch.unwrap();
    assert_eq!(unattended.terms, Some(PatchTerms { keep_going: true, until_ms: Some(4_070_930_400_000) }));
    assert_eq!(unattended.unplanned_node_ids, [node_id("m2")]);
}
