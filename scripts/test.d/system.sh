# shellcheck shell=bash
# The suites that `scripts/test --system` adds.

need_system_tools() {
    need_test_tools
    need_fault_injection
    need_systemd_machines
    need_linters
    need_browser
    need_prometheus
    need_tool python3 python3
    # Only the benchmark's own run may have its etcd on the PATH.
    PATH=$PATH need_etcd
    [ -n "${ROLLCALL_FULL:-}" ] || return 0
    need_fuzzer
    need_emulator
    has micromamba || unmet_needs+=("Put micromamba on the PATH. It installs other versions of the database servers.")
}

print_left_out() {
    echo "Left out; scripts/test --system runs these:"
    ignored_tests | sort | uniq -c | sed -E 's/^ *([0-9]+) (.*)/- tests that need \2 (\1)/'
    printf -- '- %s\n' "the demos (Redis)" "power cuts and Jepsen (root, FUSE)" "the alerts and the dashboard (Prometheus)" \
        "the lints (clippy, shellcheck, ruff, mypy, Biome, TypeScript)" \
        "more seeds of the simulator, and the scripts that build releases (further builds)"
}

# These two compile in other folders than the tests, so they hold no lock that the tests need.
lint_suite() {
    suite "scripts/lint" scripts/lint ${ROLLCALL_FULL:+--docs}
}

fuzz_suite() {
    suite "scripts/fuzz" scripts/fuzz --dev 1 envelope
}

seed_suites() {
    local last_full=7 last_quick=30 last_wide=40 new=$((100000 + RANDOM * 32768 + RANDOM)) simulator=$TARGET/light/rollcall-sim
    if [ -n "${ROLLCALL_FULL:-}" ]; then
        last_full=10000 last_quick=10000 last_wide=10000 simulator=$TARGET/checked/rollcall-sim
        suite "optimised simulator" build_programs checked rollcall-sim
    fi
    # The simulator's own tests run the first 3 full seeds, and the first 12 quick and wide ones.
    suite "seeds 4 to $last_full" "$simulator" --seed 4 --iterations $((last_full - 3))
    suite "quick seeds 13 to $last_quick" "$simulator" --size quick --seed 13 --iterations $((last_quick - 12))
    suite "wide seeds 13 to $last_wide" "$simulator" --size wide --seed 13 --iterations $((last_wide - 12))
    suite "new seeds $new to $((new + 2))" "$simulator" --seed "$new" --iterations 3
}

system_suites() {
    local demo demos=("" --failing-release --on-peers) plant cluster clusters=("" --secure) jepsen=(--full) runner=()
    local plants=(stale-reads no-request-ids lost-writes silence_counts
        drained_is_free veto_ignored passive_soak_skipped unhealthy_is_free command_not_awaited
        sets_ignored domains_ignored out_majority_ignored)
    # The crash test starts child_process itself.
    local skipped=(--skip storage_crash::child_process)
    if [ -z "${ROLLCALL_FULL:-}" ]; then
        # The seed fixes the fault schedule. The processes' timing still differs from run to run.
        # This schedule leaves a majority healthy for its first 13 s, which is enough evidence for A1.
        jepsen=(--workload "watch,rollout,maintenance,releases" --nemesis all --time-limit 90 --seed 627)
        plants=("${plants[RANDOM % ${#plants[@]}]}")
        clusters=("${clusters[RANDOM % ${#clusters[@]}]}")
        skipped+=(--skip machines::oom_kill --skip deep::)
        demos=("${demos[RANDOM % ${#demos[@]}]}")
    fi
    [ "$(id -u)" = 0 ] || runner=(--config "target.'cfg(all())'.runner=['sudo', '-E', 'env', '''PATH=$PATH''']")
    suite "system tests" cargo_test "${runner[@]}" --lib --bins --tests -- --ignored "${skipped[@]}"
    suite "alerts and dashboard" jepsen/monitoring/check.py "$TARGET/light"
    for demo in "${demos[@]}"; do
        suite "scripts/demo${demo:+ $demo}" env ROLLCALL_PROFILE=light scripts/demo ${demo:+"$demo"}
    done
    [ -z "${ROLLCALL_FULL:-}" ] || suite "packs with more set-ups and versions" \
        as_root env PATH="$TARGET/light:$PATH" jepsen/tests/cluster/packs/run-full
    suite "power cuts" as_root "$TARGET/light/rollcall-powercut" ${ROLLCALL_FULL:+--full}
    for cluster in "${clusters[@]}"; do
        suite "jepsen${cluster:+ $cluster}" scripts/jepsen run "${jepsen[@]}" ${cluster:+"$cluster"} --out "$TARGET/jepsen"
        [ -z "${ROLLCALL_FULL:-}" ] || suite "jepsen budgets${cluster:+ $cluster}" \
            scripts/jepsen run --workload budgets --nemesis all --time-limit 600 ${cluster:+"$cluster"} --out "$TARGET/jepsen"
    done
    for plant in "${plants[@]}"; do
        suite "jepsen detects $plant" detects "$plant"
    done
}

# Passes if Jepsen reports a violation for the planted fault.
detects() {
    # The rounds that end each workload show a fault in the peers.
    local code=0 options=(--nemesis none --time-limit 1 --plant-in-peers "$1")
    case $1 in
        # Stale reads are reliably visible only on a partitioned peer.
        stale-reads | no-request-ids | lost-writes) options=(--nemesis "kill,partition" --time-limit 15 --plant "$1") ;;
        silence_counts) options+=(--workload rollout) ;;
        sets_ignored | domains_ignored | out_majority_ignored)
            options=(--workload budgets --nemesis none --time-limit 0 --clients 2 --plant-in-peers "$1")
            ;;
        *) options+=(--workload maintenance --nodes 2 --clients 2) ;;
    esac
    as_root "$TARGET/light/rollcall-jepsen" run "${options[@]}" --out "$TARGET/jepsen" || code=$?
    [ "$code" = 1 ]
}

# Runs the other scripts with their real calls of cargo, in the profile that is built already.
script_suites() {
    local -x ROLLCALL_PROFILE=light
    suite "scripts/build" scripts/build
    suite "scripts/release" scripts/release rollcall rollcall-coordinator rollcall-node
    suite "scripts/package" scripts/package --out "$LOGS/packages"
    suite "scripts/bench" benchmark_measures
}

# These programs may miss a goal, which is exit code 1.
benchmark_measures() {
    { scripts/bench P3 --quick --out "$LOGS/bench" || [ $? = 1 ]; } && grep -q '"P3\.' "$LOGS/bench/report.json"
}
