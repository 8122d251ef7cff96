//! `patch`, `run` and `node drain`, and how the other commands show them.

mod cve;
mod draining;
mod patching;
mod pending;
mod running;
mod updates;

use std::process::Output;

use rollcall_proto::v1::*;
use serde_json::Value;

use crate::fake::Fake;
use crate::samples::{ago, node_id};
use crate::{code, run, stderr, stdout};

fn texts(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

fn machine(name: &str) -> MachinePlan {
    MachinePlan { node_id: node_id(name), node_name: name.to_owned(), ..Default::default() }
}

fn skipped(name: &str, why: &str) -> MachinePlan {
    MachinePlan { skipped: why.to_owned(), ..machine(name) }
}

/// A step that has gone through these phases.
fn step(name: &str, phases: &[Phase], machine: MachineStep) -> Step {
    let history = phases.iter().map(|phase| PhaseTime { phase: (*phase).into(), attempt: 1, entered_at: ago(1_000) });
    Step {
        node_id: node_id(name),
        node_name: name.to_owned(),
        phase: (*phases.last().unwrap()).into(),
        phase_since: ago(1_000),
        fence: 7,
        history: history.collect(),
        machine: Some(machine),
        ..Default::default()
    }
}

fn skipped_step(name: &str, why: &str) -> Step {
    Step { skipped: why.to_owned(), ..step(name, &[Phase::Skipped], MachineStep::default()) }
}

fn task(job: job::Kind, status: RolloutStatus, steps: Vec<Step>) -> Rollout {
    let (kind, summary) = match &job {
        job::Kind::Patch(_) => ("patch", "all updates"),
        job::Kind::Rollback(_) => ("patch", "rollback of r41"),
        job::Kind::Run(_) | job::Kind::RunNow(_) => ("run", "fstrim -a"),
        job::Kind::Drain(_) => ("drain", "drain"),
    };
    let details = TaskDetails {
        job: Some(Job { kind: Some(job) }),
        parallel: 1,
        summary: summary.to_owned(),
        title: summary.to_owned(),
        ..Default::default()
    };
    Rollout {
        rollout_id: "r42".to_owned(),
        kind: kind.to_owned(),
        status: status.into(),
        started_by: "ann".to_owned(),
        started_at: ago(9_000),
        steps,
        task: Some(details),
        ..Default::default()
    }
}

/// A cluster that plans these machines, and whose task goes through these states.
fn cluster(machines: Vec<MachinePlan>, states: Vec<Rollout>) -> Fake {
    let fake = Fake::start();
    let mut script = fake.script();
    script.tasks.machines = machines;
    script.rollout = states.last().cloned();
    script.watches = [states.into_iter().map(Ok).collect()].into();
    drop(script);
    fake
}

#[track_caller]
fn exits(fake: &Fake, line: &str, expected: i32) -> Output {
    let output = run(&fake.endpoint(), line);
    assert_eq!(code(&output), expected, "{line}: {}{}", stdout(&output), stderr(&output));
    output
}

fn document(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap()
}

/// The one request that has started a task.
fn started(fake: &Fake) -> (TaskRequest, job::Kind) {
    let [request] = fake.script().tasks.started.clone().try_into().unwrap();
    let job = request.job.clone().unwrap().kind.unwrap();
    (request, job)
}

#[test]
fn missed_machines_decide_the_exit_code() {
    let (patch, run) = (job::Kind::Patch(PatchJob::default()), job::Kind::Run(RunJob::default()));
    for (why, of_patch, of_run) in [
        ("offline", 1, 1),
        ("agent_too_old", 1, 1),
        ("out", 0, 1),
        ("unmanaged", 0, 1),
        ("operator", 0, 1),
        ("left", 0, 1),
    ] {
        for (job, expected, verdict) in [(&patch, of_patch, "m1: not updated"), (&run, of_run, "m1: not run")] {
            let fake =
                cluster(Vec::new(), vec![task(job.clone(), RolloutStatus::Succeeded, vec![skipped_step("m1", why)])]);
            let text = stdout(&exits(&fake, "rollout status r42 --watch", expected));
            assert!(text.contains(verdict), "{why}: {text}");
        }
    }
}
