//! Tests of the scripts that build and test Rollcall.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod proxies;
mod quick;
mod slow;

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

/// Runs a bash script in the workspace's folder, with an empty folder in `$SCRATCH`. Returns its exit code and stdout.
fn bash(script: &str) -> (i32, String) {
    let scratch = tempfile::tempdir().unwrap();
    let output = Command::new("bash")
        .args(["-euo", "pipefail", "-c", script])
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."))
        .env("SCRATCH", scratch.path())
        .env("ROLLCALL_TEST_OUT", scratch.path())
        .env_remove("ROLLCALL_FULL")
        .env_remove("ROLLCALL_OLD_PROGRAMS")
        .env_remove("ROLLCALL_PROFILE")
        .output()
        .unwrap();
    eprintln!("{}", String::from_utf8_lossy(&output.stderr));
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
}

fn output_of(script: &str) -> String {
    let (code, output) = bash(script);
    assert_eq!(code, 0, "{output}");
    output
}

/// Runs jobs as `scripts/test` does, with a time limit in seconds.
fn run_jobs(time_limit: u32, jobs: &str) -> (i32, String) {
    bash(&format!(
        ". scripts/needs.sh; . scripts/test.d/jobs.sh
        begin_run {time_limit}
        {{ {jobs}; }} | run_jobs 1 normal
        print_result"
    ))
}

#[test]
fn list_names_each_test_program_once() {
    let list = output_of("scripts/test --list");
    let suites: Vec<&str> = list.lines().map(|line| line.split(' ').next().unwrap()).collect();
    assert_eq!(BTreeSet::from_iter(&suites).len(), suites.len(), "{list}");
    let metadata: Value = serde_json::from_str(&output_of("cargo metadata --format-version 1 --no-deps")).unwrap();
    let targets =
        metadata["packages"].as_array().unwrap().iter().flat_map(|package| package["targets"].as_array().unwrap());
    let programs = targets.filter(|target| target["kind"][0] == "test").map(|target| target["name"].as_str().unwrap());
    for suite in programs.chain(["units", "jepsen", "lint"]) {
        assert!(suites.contains(&suite), "{suite} is missing: {list}");
    }
}

#[test]
fn unknown_suite_is_refused_with_the_valid_names() {
    let (code, message) = bash("scripts/test tidy clusters 2>&1");
    assert_eq!(code, 2, "{message}");
    assert!(message.contains("no suite 'clusters'") && message.contains(" cluster "), "{message}");
}

#[test]
fn job_that_hangs_is_killed_with_its_children_and_the_next_one_runs() {
    // The second job gets the lock only if the children of the first one have ended. One has its own process group, as a
    // peer has, and one ignores SIGTERM.
    let (code, output) = run_jobs(
        2,
        r#"job sample hangs . bash -c 'exec 3>"$SCRATCH/lock"; flock 3; setsid sleep 600 & (trap "" TERM; sleep 600) & echo "last words"; wait'
        job sample follows . flock "$SCRATCH/lock" true"#,
    );
    assert_eq!(code, 1, "{output}");
    for expected in ["last words", "longer than its limit of 2 s", "FAILED  sample: hangs\n", "1 passed, 1 failed"] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
}

#[test]
fn run_passes_only_if_it_has_jobs_and_all_of_them_pass() {
    assert_eq!(run_jobs(60, r#"job sample "two words; '\$x'" . true"#).0, 0);
    assert_eq!(run_jobs(60, "job sample first . false; job sample second . true").0, 1);
    assert_eq!(run_jobs(60, "job sample missing . no-such-program").0, 1);
    assert_eq!(run_jobs(60, "true").0, 1);
}

#[test]
fn note_of_a_passing_job_is_printed() {
    let output = output_of(
        r". scripts/needs.sh; . scripts/test.d/jobs.sh
        begin_run 60
        job sample noted . printf 'routine\nNOTE: record new seeds\n' | run_jobs 1 normal >/dev/null
        print_notes",
    );
    assert_eq!(output, "NOTE: record new seeds\n");
}

#[test]
fn second_run_is_refused_and_keeps_the_failures_of_the_first() {
    let second_run = r#"job sample second . bash -c '. scripts/needs.sh; . scripts/test.d/jobs.sh; begin_run 60'"#;
    let (code, output) = run_jobs(60, &format!("job sample first . false; {second_run}"));
    assert_eq!(code, 1, "{output}");
    assert!(output.contains("Another run uses") && output.contains("0 passed, 2 failed"), "{output}");
}

#[test]
fn suite_without_a_test_program_fails() {
    let (code, output) = bash(
        r#". scripts/needs.sh; . scripts/test.d/jobs.sh; . scripts/test.d/programs.sh
        begin_run 60; touch "$LOGS/programs"; queue_tests cluster 2>&1"#,
    );
    assert_eq!(code, 1, "{output}");
    assert!(output.contains("no test program for the suite cluster"), "{output}");
}

#[test]
fn planted_fault_is_not_found_if_sudo_refuses() {
    let (code, output) = bash(
        r#". scripts/needs.sh; . scripts/cargo.sh; . scripts/test.d/jobs.sh; . scripts/test.d/system.sh
        ln -s /bin/false "$SCRATCH/sudo"
        PROFILE=light PATH=$SCRATCH:$PATH
        id() { echo 1000; }
        begin_run 60
        queue_system_suites planted | run_jobs 1 normal
        print_result"#,
    );
    assert_eq!(code, 1, "{output}");
    assert!(output.contains("0 passed, 1 failed"), "{output}");
}

#[test]
fn commit_decides_the_demo_and_the_planted_fault() {
    let choices = output_of(
        r#". scripts/needs.sh; . scripts/cargo.sh; . scripts/test.d/jobs.sh; . scripts/test.d/system.sh
        PROFILE=light
        git() { echo "commit $commit"; }
        for commit in {1..20}; do
            for _ in first second; do queue_system_suites demo planted jepsen seeds | paste -s; done
        done"#,
    );
    let runs: Vec<&str> = choices.lines().collect();
    assert!(runs.chunks(2).all(|of_commit| of_commit[0] == of_commit[1]), "{choices}");
    for choice in ["--failing-release", "--on-peers", "--secure", "--plant-in-peers"] {
        let count = runs.iter().filter(|run| run.contains(choice)).count();
        assert!(0 < count && count < runs.len(), "{count} of {} runs have {choice}", runs.len());
    }
}

#[test]
fn test_of_old_programs_does_not_start_without_the_history() {
    let (code, output) =
        bash("CARGO_TARGET_DIR=$SCRATCH GIT_DIR=$SCRATCH/none scripts/old-programs 2>&1 && echo started");
    assert_eq!(code, 1, "{output}");
    assert!(output.contains("Use a clone with git's history") && !output.contains("started"), "{output}");
}

/// Runs `scripts/check` in a copy of the workspace after the `edits`, and returns the arguments of each call of `scripts/test`.
/// Stand-ins replace the lints and the tests. The tests fail while the file `../fails` exists.
fn tests_of_checks(edits: &str) -> Vec<String> {
    let calls = output_of(&format!(
        r#"mkdir "$SCRATCH/copy"
        tar -c --exclude=.git --exclude=target --exclude=node_modules . | tar -x -C "$SCRATCH/copy"
        cd "$SCRATCH/copy"
        echo 'lint_rust() {{ :; }}; need_components() {{ :; }}' >>scripts/cargo.sh
        printf '#!/bin/sh\necho "test $*"; [ ! -e ../fails ]\n' >scripts/test
        scripts/check >/dev/null
        {edits}"#
    ));
    calls.lines().filter_map(|line| line.strip_prefix("test ")).map(str::to_owned).collect()
}

#[test]
fn check_tests_the_changed_crates_and_their_dependants() {
    let calls = tests_of_checks(
        "echo >>node/agent/src/lib.rs; scripts/check
        touch 'coordinator/rollout/tests/a new file.txt'; scripts/check
        rm 'coordinator/rollout/tests/a new file.txt'; scripts/check
        scripts/check
        chmod +x node/agent/src/lib.rs; scripts/check",
    );
    assert_eq!(calls.len(), 4, "{calls:?}");
    assert_eq!(calls[3], calls[0]);
    assert_eq!(calls[0], "units tidy --crate jepsen/parsers --crate node/agent --crate scripts/install --");
    assert!(calls[1].contains("coordinator/rollout rollout") && calls[1].contains("coordinator/sim"), "{calls:?}");
    assert!(!calls[1].contains("node/agent"), "{calls:?}");
    assert_eq!(calls[2], calls[1]);
}

#[test]
fn check_tests_all_crates_after_an_edit_outside_them() {
    let calls =
        tests_of_checks("echo >>docs/README.md; echo >>node/agent/src/lib.rs; scripts/check; scripts/check --all");
    assert_eq!(calls.len(), 2, "{calls:?}");
    assert!(calls.iter().all(|call| call.contains("rollout") && !call.contains("--crate")), "{calls:?}");
}

#[test]
fn check_remembers_an_edit_until_all_of_its_tests_have_passed() {
    let calls = tests_of_checks(
        "echo >>node/agent/src/lib.rs
        touch ../fails; scripts/check && exit 1
        rm ../fails; scripts/check some_test
        scripts/check",
    );
    assert_eq!(calls.len(), 3, "{calls:?}");
    assert!(calls[2].contains("--crate node/agent"), "{calls:?}");
}

/// Cargo's unit graph lists each crate that a build compiles, with its features and settings.
#[test]
fn release_script_compiles_the_same_crates_as_cargo_build_release() {
    let graph_of = |command: &str| -> Value {
        let printed = output_of(&format!(
            r#"printf '#!/bin/sh\nexec "%s" "$@" -Z unstable-options --unit-graph\n' "$(command -v cargo)" >"$SCRATCH/cargo"
            chmod +x "$SCRATCH/cargo"
            PATH=$SCRATCH:$PATH RUSTC_BOOTSTRAP=1 {command}"#
        ));
        serde_json::from_str(&printed).unwrap()
    };
    let crates_of = |graph: &Value| -> BTreeSet<String> {
        let describe = |unit: &Value| {
            format!("{} {} {} {}", unit["pkg_id"], unit["target"]["kind"], unit["features"], unit["profile"])
        };
        graph["units"].as_array().unwrap().iter().map(describe).collect()
    };
    let of_cargo = crates_of(&graph_of("cargo build --release"));
    let of_script = crates_of(&graph_of("scripts/release"));
    assert_eq!(Vec::from_iter(of_cargo.symmetric_difference(&of_script)), Vec::<&String>::new());
    assert!(crates_of(&graph_of("scripts/release rollcall-node")).is_subset(&of_cargo));
    let with_a_tool = crates_of(&graph_of("scripts/release rollcall-demo"));
    assert!(with_a_tool.iter().any(|unit| unit.contains("rollcall-jepsen")));
}
