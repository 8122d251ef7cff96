//! How `scripts/test` chooses slow tests, and how `--slow` resumes.

use std::collections::{BTreeMap, BTreeSet};

use crate::output_of;

const BUDGET_SECONDS: u32 = 2400;

const LOAD_SCRIPTS: &str = r#". scripts/needs.sh; for part in scripts/test.d/*.sh; do . "$part"; done
    with_system=yes only_slow= is_quick= test_filter=() named_suites=() waiting_programs=(machines)
    load_slow_tests"#;

/// Runs the steps in a new repository with today's scripts. Its tests are `t::a` to `t::l`, each with 400 s and a file in
/// `files`. Stand-ins replace the installers, the build and the test program, which runs that file.
fn in_repository(steps: &str) -> String {
    output_of(&format!(
        r#"mkdir -p "$SCRATCH/copy/files"
        cp -r scripts .cargo "$SCRATCH/copy"
        cd "$SCRATCH/copy"
        for name in {{a..l}}; do touch files/$name; echo "400 t::$name files/$name"; done >scripts/test.d/slow-tests.txt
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

/// The chosen tests of a plan, each with its reason and its seconds.
fn chosen_in(plan: &str) -> BTreeMap<&str, (&str, u32)> {
    let rows = plan.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    rows.filter_map(|row| match row[..] {
        [reason, seconds, test] => Some((test, (reason, seconds.parse().ok()?))),
        _ => None,
    })
    .collect()
}

fn chosen_for<'a>(reason: &str, plan: &'a str) -> Vec<&'a str> {
    chosen_in(plan).into_iter().filter(|(_, choice)| choice.0 == reason).map(|(test, _)| test).collect()
}

#[test]
fn trailers_come_first_then_the_latest_changes_and_the_hash_keeps_a_third() {
    let plan = in_repository(
        "commit $'A body.\nslow-test: t::a, t::b (a flake, not c)' 'A last paragraph.'
        for name in c d e f g h i; do echo >files/$name; commit; done
        echo >files/j
        scripts/test --slow-plan",
    );
    assert_eq!(chosen_for("trailer", &plan), ["t::a", "t::b"], "{plan}");
    let of_hash = chosen_for("hash", &plan);
    assert_eq!(of_hash.len(), 2, "{plan}");
    let latest = ["t::j", "t::i", "t::h", "t::g"].into_iter().filter(|test| !of_hash.contains(test)).take(2);
    assert_eq!(BTreeSet::from_iter(chosen_for("changed", &plan)), latest.collect(), "{plan}");
    assert_eq!(plan.split_once("did not fit").unwrap().1.matches("t::").count(), 6, "{plan}");
}

#[test]
fn trailers_that_do_not_fit_or_match_nothing_are_named() {
    let plan = in_repository("commit 'Slow-Test: t::'; commit 'Slow-Test: t::l typo'; scripts/test --slow-plan");
    assert_eq!(chosen_for("trailer", &plan), ["t::a", "t::b", "t::c", "t::l"], "{plan}");
    assert_eq!(chosen_for("hash", &plan).len(), 2, "{plan}");
    assert_eq!(plan.matches("which is NOT in this run").count(), 6, "{plan}");
    assert!(plan.contains("'Slow-Test: typo' names no slow test"), "{plan}");
}

#[test]
fn slow_build_leaves_room_for_fewer_tests_in_the_same_order() {
    let plan_after = |build_seconds: u32| {
        in_repository(&format!(
            "commit 'Slow-Test: t::a'; {LOAD_SCRIPTS}; fill_budget; refit_budget {build_seconds}; print_chosen_tests"
        ))
    };
    assert_eq!(chosen_in(&plan_after(312)).len(), 6);
    for (build_seconds, counts) in [(325, [1, 1, 1]), (375, [1, 0, 1]), (550, [1, 0, 0])] {
        let plan = plan_after(build_seconds);
        assert_eq!(["trailer", "changed", "hash"].map(|reason| chosen_for(reason, &plan).len()), counts, "{plan}");
    }
}

#[test]
fn searches_shrink_only_when_no_budget_is_left_and_the_run_says_so() {
    for (build_seconds, suites, is_sample) in [(499, "", false), (500, "", true), (500, "cluster seeds", false)] {
        let output = in_repository(&format!(
            "unset ROLLCALL_SAMPLE; {LOAD_SCRIPTS}; named_suites=({suites})
            fill_budget; refit_budget {build_seconds}; print_sampled_searches
            echo sample=$(printenv ROLLCALL_SAMPLE); programs=. queue_seeds"
        ));
        assert_eq!(["sample=1", "only a sample"].map(|text| output.contains(text)), [is_sample; 2], "{output}");
        let seed_jobs = output.lines().filter(|line| line.starts_with("seeds ")).count();
        assert_eq!(seed_jobs, if is_sample { 1 } else { 4 }, "{output}");
    }
}

#[test]
fn old_trailer_has_no_claim() {
    let plan = in_repository("commit 'Slow-Test: t::a'; for _ in {1..50}; do commit; done; scripts/test --slow-plan");
    assert_eq!((chosen_for("trailer", &plan).len(), chosen_in(&plan).len()), (0, 6), "{plan}");
}

#[test]
fn copy_without_git_fills_the_budget_by_its_hash() {
    let plan = in_repository("rm -rf .git; touch Cargo.lock CHANGELOG.md; scripts/test --slow-plan");
    assert_eq!(chosen_for("hash", &plan).len(), 6, "{plan}");
}

#[test]
fn trailer_that_a_red_run_prints_chooses_the_failed_test() {
    let plan = in_repository(
        r#"echo false >files/k
        trailer=$(scripts/test --system machines -- t::k | grep -o 'Slow-Test: .*' || true)
        git checkout -q files; commit "$trailer"
        rm ../started; scripts/test --system machines; echo "started $(sort ../started | xargs)""#,
    );
    assert_eq!(chosen_for("trailer", &plan), ["t::k"], "{plan}");
    let chosen = Vec::from_iter(chosen_in(&plan).into_keys()).join(" ");
    assert!(plan.ends_with(&format!("started {chosen}\n")) && plan.contains("did not fit"), "{plan}");
}

#[test]
fn each_commit_keeps_the_budget_and_commits_reach_every_test_and_system() {
    let plans = output_of(&format!(
        r#"{LOAD_SCRIPTS}
        words_of_trailers() {{ :; }}
        commit_number() {{ echo $((commit * 1000003)); }}
        latest_change_first() {{ printf '%s\n' "${{slow_tests[@]}}" | grep -E '^packs|trials'; }}
        for commit in 0 "${{!slow_tests[@]}}"; do (fill_budget; print_chosen_tests); done"#
    ));
    let plans: Vec<_> = plans.split("These slow tests").skip(1).map(chosen_in).collect();
    assert_eq!(plans[0], plans[1]);
    for plan in &plans {
        let seconds: u32 = plan.values().map(|choice| choice.1).sum();
        assert!((BUDGET_SECONDS - 100..=BUDGET_SECONDS).contains(&seconds), "{plan:?}");
    }
    for (test, seconds) in table() {
        let count = plans.iter().filter(|plan| plan.contains_key(&*test)).count();
        match seconds {
            None => assert_eq!(count, 0, "{test}"),
            Some(..40) => assert_eq!(count, plans.len(), "{test}"),
            Some(_) => assert!(count > 0, "{test}"),
        }
    }
    for system in ["::debian_12", "::dnf_", "dnf5"] {
        let count = plans.iter().filter(|plan| plan.keys().any(|test| test.contains(system))).count();
        assert!(count * 10 >= plans.len(), "only {count} commits have a test with {system}");
    }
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
fn full_run_and_slow_run_have_every_row_and_a_filter_lifts_the_budget() {
    let new_test = || "machines::new".to_owned();
    assert_eq!(queued_tests("only_slow=yes"), table().into_keys().collect());
    assert_eq!(queued_tests("ROLLCALL_FULL=1"), table().into_keys().chain([new_test()]).collect());
    let of_ci = table().into_iter().filter_map(|(test, seconds)| seconds.and(Some(test)));
    assert_eq!(queued_tests("test_filter=(--skip absent ::)"), of_ci.chain([new_test()]).collect());
    let budgeted = queued_tests("");
    assert!(budgeted.contains(&new_test()), "{budgeted:?}");
    assert_eq!(queued_tests("test_filter=(--skip absent)"), budgeted);
}

#[test]
fn earlier_releases_are_built_outside_ci_unless_the_caller_has_some() {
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
