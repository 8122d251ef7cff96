//! How `scripts/test` chooses slow tests, and how `--slow` resumes and skips.

use std::collections::{BTreeMap, BTreeSet};

use crate::output_of;

const LOAD_SCRIPTS: &str = r#". scripts/needs.sh; for part in scripts/test.d/*.sh; do . "$part"; done
    with_system=yes only_slow= is_quick= test_filter=() named_suites=() waiting_programs=(machines)
    load_slow_tests"#;

/// Runs the steps in a new repository with today's scripts. Its tests are `t::a` to `t::l`, each with 400 s and a file in
/// `files`. CI's list has `t::l`. Stand-ins replace the installers, the build and the test program, which runs that file.
fn in_repository(steps: &str) -> String {
    output_of(&format!(
        r#"mkdir -p "$SCRATCH/copy/files"
        cp -r scripts .cargo "$SCRATCH/copy"
        cd "$SCRATCH/copy"
        for name in {{a..l}}; do touch files/$name; echo "400 t::$name files/$name"; done >scripts/test.d/slow-tests.txt
        echo t::l >scripts/test.d/ci-tests.txt
        cat >program <<'END'
#!/bin/bash
case $* in
    --list*) printf 't::%s: test\n' {{a..l}} ;;
    *--ignored) echo "$2" >>"$SCRATCH/started"; . "files/${{2#t::}}" ;;
esac
END
        chmod +x program
        cat >>scripts/test.d/system.sh <<'END'
cargo() {{ :; }}; need_for_ignored_tests() {{ :; }}; id() {{ echo 0; }}
build_waiting_tests() {{ printf '%s\tcrate\t.\t%s\n' machines ./program cluster true >"$LOGS/programs"; }}
END
        export GIT_CONFIG_GLOBAL=/dev/null GIT_{{AUTHOR,COMMITTER}}_{{NAME=test,EMAIL=test,DATE=2026-01-01T00:00:00Z}}
        export RUST_TEST_THREADS=1
        commit() {{ git add -A; git commit -q --allow-empty -m Change "${{@/#/--message=}}"; }}
        git init -q
        commit
        {steps}"#
    ))
}

/// The tests that a plan has for this reason.
fn chosen_for<'a>(reason: &str, plan: &'a str) -> Vec<&'a str> {
    let rows = plan.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    rows.filter(|row| row.len() == 3 && row[0] == reason).map(|row| row[2]).collect()
}

#[test]
fn ci_runs_its_list_and_the_tests_that_trailers_name() {
    let plan = in_repository(
        "commit $'A body.\nslow-test: t::a, t::b (a flake, not c)' 'A last paragraph.'
        for name in c d e; do echo >files/$name; commit; done
        commit 'Slow-Test: t::l'
        scripts/test --slow-plan",
    );
    assert_eq!(chosen_for("listed", &plan), ["t::l"], "{plan}");
    assert_eq!(chosen_for("trailer", &plan), ["t::a", "t::b"], "{plan}");
    assert!(plan.contains("Left out: 9 other slow tests"), "{plan}");
}

#[test]
fn trailers_that_ci_cannot_run_are_named() {
    let plan = in_repository(
        "sed -i 's/^400 t::a/qemu t::a/' scripts/test.d/slow-tests.txt
        commit 'Slow-Test: t::'; commit 'Slow-Test: typo'; scripts/test --slow-plan",
    );
    assert_eq!(chosen_for("trailer", &plan).len(), 10, "{plan}");
    assert!(plan.contains("A trailer names t::a, which only --slow and --full run"), "{plan}");
    assert!(plan.contains("'Slow-Test: typo' names no slow test"), "{plan}");
}

#[test]
fn old_trailer_and_copy_without_git_leave_only_the_list() {
    for steps in ["commit 'Slow-Test: t::a'; for _ in {1..50}; do commit; done", "rm -rf .git"] {
        let plan = in_repository(&format!("{steps}; scripts/test --slow-plan"));
        assert_eq!(chosen_for("listed", &plan), ["t::l"], "{plan}");
        assert!(plan.contains("Left out: 11 other slow tests"), "{plan}");
        assert_eq!(plan.contains("lacks some of git's history"), steps == "rm -rf .git", "{plan}");
    }
}

#[test]
fn list_that_names_an_unknown_test_fails_the_run() {
    let output = in_repository("echo t::renamed >>scripts/test.d/ci-tests.txt; ! scripts/test --system machines 2>&1");
    assert!(output.contains("names t::renamed, which has no row"), "{output}");
}

#[test]
fn trailer_that_a_red_run_prints_chooses_the_failed_test() {
    let output = in_repository(
        r#"echo false >files/k
        trailer=$(scripts/test --system machines -- t::k | grep -o 'Slow-Test: .*' || true)
        git checkout -q files; commit "$trailer"
        rm ../started; scripts/test --system machines; echo "started $(sort ../started | xargs)""#,
    );
    assert_eq!(chosen_for("trailer", &output), ["t::k"], "{output}");
    assert!(output.ends_with("started t::k t::l\n"), "{output}");
}

#[test]
fn list_of_ci_has_a_scheduled_night() {
    let plan = output_of("scripts/test --slow-plan");
    assert!(chosen_for("listed", &plan).iter().any(|test| test.starts_with("machines::nights::")), "{plan}");
}

/// Runs the steps, in which `run OPTION…` prints the tests that `--slow` starts. The first commit is the latest release.
fn slow_runs(steps: &str) -> Vec<String> {
    let output = in_repository(&format!(
        r#"echo "0.1.0 $(git rev-parse HEAD) 1" >scripts/releases.txt
        commit
        run() {{ : >../started; scripts/test --slow "$@" >/dev/null || true; echo "ran:$(sort ../started | tr -d 't:\n')"; }}
        {steps}"#
    ));
    output.lines().filter_map(|line| line.strip_prefix("ran:")).map(str::to_owned).collect()
}

#[test]
fn changed_runs_the_tests_whose_files_have_changed_since_they_passed() {
    let runs = slow_runs(
        "run --changed
        echo >files/a; echo >files/b; commit; run --changed
        echo >unrelated; commit; run --changed
        echo >>files/b; commit; run --changed
        git checkout -q HEAD~3 -- files/a; commit; run --changed",
    );
    assert_eq!(runs, ["", "ab", "", "b", "a"]);
}

#[test]
fn changed_repeats_a_failed_test_and_one_that_passed_with_uncommitted_changes() {
    let runs = slow_runs(
        "echo '[ ! -e ../broken ]' >files/a; commit; run --changed
        touch ../broken; commit; run -- t::a
        rm ../broken; commit; run --changed; run --changed
        echo >files/b; run --changed; run --changed",
    );
    assert_eq!(runs, ["a", "a", "a", "", "b", "b"]);
}

#[test]
fn changed_sees_new_files_and_the_targets_of_links() {
    let runs = slow_runs(
        "mkdir files/pack; ln -s ../c files/pack/linked; sed -i 's|files/a|files/pack|' scripts/test.d/slow-tests.txt
        commit; run --changed=HEAD
        echo >files/c; commit; run --changed=HEAD~1
        touch files/pack/new; run --changed=HEAD",
    );
    assert_eq!(runs, ["", "ac", "a"]);
}

#[test]
fn changed_sees_the_scripts_that_a_listed_one_sources() {
    let runs = slow_runs(
        "scripts=jepsen/tests/machines; mkdir -p $scripts; sed -i 's|files/a|first.sh|' scripts/test.d/slow-tests.txt
        echo '. second.sh' >$scripts/first.sh; echo '. third.sh' >$scripts/second.sh; touch $scripts/third.sh
        commit; run --changed=HEAD
        echo >$scripts/third.sh; run --changed=HEAD",
    );
    assert_eq!(runs, ["", "a"]);
}

#[test]
fn changed_refuses_a_commit_that_the_copy_lacks() {
    let output = in_repository("! scripts/test --slow --changed 2>&1; ! scripts/test --changed 2>&1");
    assert!(output.contains("which this copy lacks") && output.contains("--changed needs --slow"), "{output}");
}

/// Each test of the real table, with its seconds if CI can run it.
fn table() -> BTreeMap<String, Option<u32>> {
    let table = output_of("grep '^[^#]' scripts/test.d/slow-tests.txt");
    let rows = table.lines().map(|row| row.split_whitespace().collect::<Vec<_>>());
    rows.map(|row| (row[1].to_owned(), row[0].parse().ok())).collect()
}

/// CI waits for its longest test, whatever the sum is.
#[test]
fn each_row_has_existing_files_and_at_most_1000_seconds() {
    for (test, seconds) in table() {
        assert!(seconds <= Some(1000), "split {test}");
    }
    let problems = output_of(&format!(
        r#"{LOAD_SCRIPTS}
        for name in "${{slow_tests[@]}}"; do
            files=$(files_of_test "$name")
            [[ $files =~ ^jepsen/tests/(machines|cluster)/ ]] || echo "$name has no source file"
            for file in $files; do [ -e "$file" ] || echo "$name lacks $file"; done
        done"#
    ));
    assert_eq!(problems, "");
}

/// The tests that the suite `machines` of a `--system` run queues after the `settings`. A stand-in for the program has the
/// table's tests and one that the table lacks.
fn queued_tests(settings: &str) -> BTreeSet<String> {
    let jobs = output_of(&format!(
        r#"{LOAD_SCRIPTS}
        program() {{ printf '%s: test\n' "${{slow_tests[@]}}" machines::new; }}
        {settings}
        begin_run 60
        choose_slow_tests
        queue_tests_of_program machines rollcall-jepsen . program"#
    ));
    jobs.lines().map(|job| job.split(' ').nth(1).unwrap().to_owned()).collect()
}

#[test]
fn full_run_and_slow_run_have_every_row_and_a_filter_reaches_those_that_ci_leaves_out() {
    let new_test = || "machines::new".to_owned();
    assert_eq!(queued_tests("only_slow=yes"), table().into_keys().collect());
    assert_eq!(queued_tests("ROLLCALL_FULL=1"), table().into_keys().chain([new_test()]).collect());
    let of_ci = table().into_iter().filter_map(|(test, seconds)| seconds.and(Some(test)));
    assert_eq!(queued_tests("test_filter=(--skip absent ::)"), of_ci.chain([new_test()]).collect());
    let unfiltered = queued_tests("");
    assert!(unfiltered.contains(&new_test()), "{unfiltered:?}");
    assert_eq!(queued_tests("test_filter=(--skip absent)"), unfiltered);
}

#[test]
fn previous_release_is_built_outside_ci_unless_the_caller_has_it() {
    let programs = |settings: &str| {
        output_of(&format!(
            r#"{LOAD_SCRIPTS}
            scripts/old-programs() {{ echo built; }}
            {settings}
            choose_slow_tests; provide_old_programs
            printf %s "${{ROLLCALL_OLD_PROGRAMS:-none}}""#
        ))
    };
    assert_eq!(programs(""), "none");
    assert_eq!(programs("ROLLCALL_FULL=1"), "built");
    assert_eq!(programs("only_slow=yes"), "built");
    assert_eq!(programs("only_slow=yes test_filter=(--skip earlier_release)"), "none");
    assert_eq!(programs("ROLLCALL_FULL=1 ROLLCALL_OLD_PROGRAMS=/old"), "/old");
}

#[test]
fn interrupted_run_resumes_and_a_new_commit_begins_again() {
    let output = in_repository(
        r#"mkfifo ../reached
        echo '[ -e ../mended ]' >files/b
        echo '[ -e ../mended ] || { echo >../reached; sleep 600; }' >files/d
        commit
        first=$(git rev-parse --short=10 HEAD)
        scripts/test --slow >/dev/null &
        read -r <../reached
        until grep -qs t::c ../slow-results; do sleep 0.1; done
        kill $!; wait $! || true
        flock ../test-logs.lock true
        report() { scripts/test --slow-report | sed "s/$first/FIRST/; s/$(git rev-parse --short=10 HEAD)/HEAD/" | tr -s ' '; }
        run() { : >../started; scripts/test --slow "$@" >/dev/null; echo "ran: $(tr -d 't:\n' <../started)."; }
        report
        touch ../mended; run; run
        commit; run -- t::a; report
        echo >files/l; run -- t::a; run -- t::a"#,
    );
    for expected in [
        "passed on FIRST t::a\nFAILED on FIRST t::b\npassed on FIRST t::c\nnot run t::d\n",
        "2 of 12 slow tests have passed on this commit, FIRST.\nran: bdefghijkl.\nran: .\nran: a.\n",
        "passed on HEAD t::a\npassed on FIRST t::b\n",
        "1 of 12 slow tests have passed on this commit, HEAD.\nran: a.\nran: a.\n",
    ] {
        assert!(output.contains(expected), "{expected}\nis not in\n{output}");
    }
}
