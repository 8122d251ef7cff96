# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/test sets the variables of its options.
# What `scripts/test --system` adds: the ignored tests, and suites that are no test program of cargo.

# The suites by the time at which they run. See the lanes in scripts/test.
FIRST_SUITES=(lint)
COMPUTING_SUITES=(fuzz seeds)
# ORDER: the later ones call cargo, and so wait for the build of the computing tests.
SOLITARY_SUITES=(alerts power-cuts planted all-packs jepsen demo build-scripts old-glibc)
LAST_SUITES=(check)
SYSTEM_SUITES=("${FIRST_SUITES[@]}" "${COMPUTING_SUITES[@]}" "${SOLITARY_SUITES[@]}" "${LAST_SUITES[@]}")
FULL_RUN_SUITES=(fuzz seeds all-packs old-glibc)

declare -A SUITE_SUMMARIES=(
    [lint]="scripts/lint"
    [fuzz]="a short run of scripts/fuzz"
    [seeds]="more seeds of the simulator"
    [alerts]="the alert rules and the dashboard, with Prometheus"
    [demo]="scripts/demo, with Redis"
    [all-packs]="the packs with more set-ups and versions"
    [power-cuts]="a Redis rollout through power cuts"
    [jepsen]="Jepsen's workloads under all faults, while all peers are replaced, and on a Redis Cluster"
    [planted]="Jepsen must detect a planted fault"
    [build-scripts]="scripts/build, release, package and bench"
    [old-glibc]="the packages for amd64 and arm64 run a rollout on glibc 2.28"
    [check]="scripts/check"
)

# The programs that a suite starts, beside the product's three.
declare -A SUITE_PROGRAMS=(
    [seeds]=rollcall-sim
    [demo]=rollcall-demo
    [power-cuts]=rollcall-powercut
    [jepsen]=rollcall-jepsen
    [planted]=rollcall-jepsen
)

is_system_suite() {
    is_one_of "$1" "${SYSTEM_SUITES[@]}"
}

# runs_unnamed SUITE: whether a run without names includes this system suite.
runs_unnamed() {
    [ -n "$with_system" ] && { [ -n "${ROLLCALL_FULL:-}" ] || ! is_one_of "$1" "${FULL_RUN_SUITES[@]}"; }
}

# runs_ignored_test NAME
runs_ignored_test() {
    case $1 in
        # The crash test starts this one itself.
        storage_crash::child_process) false ;;
        # The larger models.
        deep::*) [ -n "${ROLLCALL_FULL:-}" ] ;;
        *) [ -n "$with_system" ] && is_in_this_run "$1" ;;
    esac
}

print_system_suites() {
    local suite option
    for suite in "${SYSTEM_SUITES[@]}"; do
        option=--system
        ! is_one_of "$suite" "${FULL_RUN_SUITES[@]}" || option=--full
        printf '%-14s %s (%s)\n' "$suite" "${SUITE_SUMMARIES[$suite]}" $option
    done
}

print_left_out() {
    [ -s "$LOGS/skipped" ] || return 0
    echo "Left out; scripts/test --system runs these, and --full the longest of them:"
    sort "$LOGS/skipped" | uniq -c | sed -E 's/^ *([0-9]+) (.*)/- tests that need \2 (\1)/'
    [ ${#named_suites[@]} -gt 0 ] || echo "- the demo, power cuts, Jepsen, the lints and the other suites that --list marks"
}

DEBIAN_12_GLIBC=2.36

# Whether this run boots Debian 12, on which the programs that this machine links would not start.
lacks_portable_programs() {
    [ -z "${ROLLCALL_PORTABLE_BIN_DIR:-}" ] && [ -n "$with_system" ] || return 1
    ! printf '%s\n' "$(getconf GNU_LIBC_VERSION)" "glibc $DEBIAN_12_GLIBC" | sort -VC || return 1
    [ -z "${ROLLCALL_FULL:-}" ] || return 0
    is_one_of machines "${waiting_programs[@]}" && { [[ ${!reason_of_chosen[*]} = *debian_12* ]] || chosen_test_needs qemu; }
}

# Whether this run has a suite with slow tests.
has_slow_suite() {
    [[ " ${waiting_programs[*]} " =~ \ (machines|cluster)\  ]]
}

# Builds the previous release if this run needs it, unless the caller has named its programs. If that fails, only its tests do.
provide_old_programs() {
    [ -z "${ROLLCALL_OLD_PROGRAMS:-}" ] && has_slow_suite && chosen_test_needs old-programs || return 0
    ROLLCALL_OLD_PROGRAMS=$(scripts/old-programs) || { unset ROLLCALL_OLD_PROGRAMS && return; }
    export ROLLCALL_OLD_PROGRAMS
}

build_portable_programs() {
    local architecture
    architecture=$(dpkg --print-architecture)
    cross_build "$PROFILE" "$architecture" $DEBIAN_12_GLIBC
    ROLLCALL_PORTABLE_BIN_DIR=$(cross_folder "$PROFILE" "$architecture")
    export ROLLCALL_PORTABLE_BIN_DIR
}

need_for_ignored_tests() {
    need_test_tools
    need_fault_injection
    need_systemd_machines
    need_repository_tools deb rpm
    ! lacks_portable_programs || need_cross_compilers "$(dpkg --print-architecture)"
    need_browser
    need_tool prometheus-alertmanager prometheus-alertmanager
    need_prometheus
    need_python_grpc
    ! chosen_test_needs qemu || need_emulator
    [[ ${!reason_of_chosen[*]} != *vault* ]] || has micromamba || unmet_needs+=("Put micromamba on the PATH. It installs Vault.")
}

# need_for_system_suites SUITE…
need_for_system_suites() {
    local suite
    for suite; do
        case $suite in
            lint) need_linters ;;
            fuzz) need_fuzzer ;;
            alerts) need_prometheus && need_tool python3 python3 ;;
            power-cuts | jepsen) need_fault_injection && need_packages redis-server ;;
            planted) need_fault_injection ;;
            # Only the benchmark's own run may have its etcd on the PATH.
            build-scripts) need_packaging deb rpm && PATH=$PATH need_etcd ;;
            old-glibc)
                need_packaging deb rpm
                need_cross_compilers amd64 arm64
                need_binary_tools amd64 arm64
                need_packages patchelf iproute2 procps jq
                has micromamba || unmet_needs+=("Put micromamba on the PATH. It installs glibc 2.28.")
                ;;
            all-packs)
                need_for_ignored_tests
                PATH=$PATH need_etcd
                has micromamba || unmet_needs+=("Put micromamba on the PATH. It installs other versions of the database servers.")
                ;;
        esac
    done
}

# programs_of_system_suites SUITE…
programs_of_system_suites() {
    local suite
    for suite; do
        is_one_of "$suite" "${COMPUTING_SUITES[@]}" || printf '%s\n' "${PRODUCT_PROGRAMS[@]}"
        [ -z "${SUITE_PROGRAMS[$suite]:-}" ] || echo "${SUITE_PROGRAMS[$suite]}"
    done
}

# Jobs have no terminal on which sudo could ask for the password again.
keep_sudo_alive() {
    [ "$(id -u)" != 0 ] && sudo -n true 2>/dev/null || return 0
    while kill -0 $$ && sudo -n true; do sleep 60; done &>/dev/null 9>&- &
}

# commit_number PURPOSE: a number that follows from the commit. A run on the same commit thus makes the same choices, and
# different commits cover all of them. A copy without git's files takes its sources in place of the commit.
commit_number() {
    { echo "$1" && { git rev-parse HEAD 2>/dev/null || cat Cargo.lock CHANGELOG.md; }; } | cksum | cut -d ' ' -f 1
}

# sample PURPOSE CHOICE…: prints the choice of this commit, or all of them in a full run.
sample() {
    local choices=("${@:2}")
    [ -n "${ROLLCALL_FULL:-}" ] || choices=("${choices[$(commit_number "$1") % ${#choices[@]}]}")
    printf '%s\n' "${choices[@]}"
}

# queue_system_suites SUITE…: prints their jobs. Each job's name has the options that the commit has chosen.
queue_system_suites() {
    local suite programs as_root=()
    programs=$(profile_folder "$PROFILE")
    [ "$(id -u)" = 0 ] || as_root=(sudo -n env "PATH=$PATH")
    for suite; do
        "queue_${suite//-/_}"
    done
}

# queue_script SCRIPT ARGUMENT…: the script makes its real calls of cargo, in the profile that is built already.
queue_script() {
    job "$suite" "$*" . env ROLLCALL_PROFILE="$PROFILE" "$@"
}

# Clippy would spend its time limit waiting for the builds of the tests. The suite `check` runs it after those.
queue_lint() {
    local option=${ROLLCALL_FULL:+--docs}
    [ -n "$option" ] || [ -z "$(selected check)" ] || option=--no-build
    queue_script scripts/lint ${option:+"$option"}
}

queue_fuzz() {
    queue_script scripts/fuzz --dev 1 envelope
}

queue_seeds() {
    local last_full=7 last_quick=30 last_wide=40 simulator=$programs/rollcall-sim
    if [ -n "${ROLLCALL_FULL:-}" ]; then
        last_full=10000 last_quick=10000 last_wide=10000 simulator=$TARGET/checked/rollcall-sim
        build_programs checked rollcall-sim
    fi
    queue_simulator --seed $((100000 + $(commit_number seeds))) --iterations 3
    # The simulator's own tests run the first 3 full seeds, and the first 12 quick and wide ones.
    queue_simulator --seed 4 --iterations $((last_full - 3))
    queue_simulator --size quick --seed 13 --iterations $((last_quick - 12))
    queue_simulator --size wide --seed 13 --iterations $((last_wide - 12))
}

queue_simulator() {
    job seeds "rollcall-sim $*" . "$simulator" "$@"
}

queue_alerts() {
    job alerts jepsen/monitoring/check.py . jepsen/monitoring/check.py "$programs"
}

queue_demo() {
    local option
    while read -r option; do
        queue_script scripts/demo ${option:+"$option"}
    done < <(sample demo "" --failing-release --on-peers)
}

queue_all_packs() {
    local script=jepsen/tests/cluster/packs/run-full
    job all-packs $script . "${as_root[@]}" env PATH="${ROLLCALL_PORTABLE_BIN_DIR:-$programs}:$PATH" $script
}

queue_power_cuts() {
    job power-cuts "rollcall-powercut${ROLLCALL_FULL:+ --full}" . "${as_root[@]}" "$programs/rollcall-powercut" ${ROLLCALL_FULL:+--full}
}

queue_jepsen() {
    local cluster
    while read -r cluster; do
        if [ -n "${ROLLCALL_FULL:-}" ]; then
            queue_jepsen_run --full ${cluster:+"$cluster"}
            queue_jepsen_run --workload budgets --nemesis all --time-limit 600 ${cluster:+"$cluster"}
        else
            # The seed fixes the fault schedule. The processes' timing still differs from run to run.
            # This schedule leaves a majority healthy for its first 13 s, which is enough evidence for A1.
            queue_jepsen_run --workload "watch,rollout,maintenance,releases" --nemesis all --time-limit 90 --seed 627 ${cluster:+"$cluster"}
        fi
        queue_jepsen_run --workload rollout --nemesis "replace,kill,partition" --time-limit 15 --clients 2 --seed 1 ${cluster:+"$cluster"}
    done < <(sample cluster "" --secure)
    if [ -n "${ROLLCALL_FULL:-}" ]; then
        queue_jepsen_run --workload redis --nemesis all --time-limit 1800
    else
        queue_script scripts/jepsen run --workload redis --nemesis "crash,failover,reshard,rewrite" --time-limit 20 --clients 1 \
            --rate 20 --seed 1 --out "$TARGET/jepsen"
    fi
}

# The script would wait for cargo's lock. A full run needs it for another profile.
queue_jepsen_run() {
    local command=("${as_root[@]}" env CARGO_TARGET_DIR="$TARGET" "$programs/rollcall-jepsen")
    [ -z "${ROLLCALL_FULL:-}" ] || command=(scripts/jepsen)
    job jepsen "scripts/jepsen run $*" . "${command[@]}" run "$@" --out "$TARGET/jepsen"
}

queue_planted() {
    local plant options
    local plants=(stale-reads no-request-ids lost-writes silence_counts peers_only_in_welcome
        drained_is_free veto_ignored passive_soak_skipped unhealthy_is_free command_not_awaited
        sets_ignored domains_ignored out_majority_ignored unhealthy_counts_only_turns)
    for plant in $(sample plant "${plants[@]}"); do
        # The rounds that end each workload show a fault in the peers.
        options=(--nemesis none --time-limit 1 --plant-in-peers "$plant")
        case $plant in
            # Stale reads are reliably visible only on a partitioned peer.
            stale-reads | no-request-ids | lost-writes) options=(--nemesis "kill,partition" --time-limit 15 --plant "$plant") ;;
            silence_counts) options+=(--workload rollout) ;;
            peers_only_in_welcome) options=(--workload rollout --nemesis replace --time-limit 0 --clients 2 --plant-in-peers "$plant") ;;
            sets_ignored | domains_ignored | out_majority_ignored | unhealthy_counts_only_turns)
                options=(--workload budgets --nemesis none --time-limit 0 --clients 2 --plant-in-peers "$plant")
                ;;
            *) options+=(--workload maintenance --nodes 2 --clients 2) ;;
        esac
        options+=(--seed "$(commit_number "$plant")")
        # Exit code 1 says that Jepsen has found a violation. It is checked inside sudo, which refuses with the same code.
        job planted "scripts/jepsen run ${options[*]}" . "${as_root[@]}" bash -c '"$@"; [ $? = 1 ]' - \
            "$programs/rollcall-jepsen" run "${options[@]}" --out "$TARGET/jepsen"
    done
}

queue_build_scripts() {
    queue_script scripts/build
    queue_script scripts/release
    job build-scripts scripts/package . env ROLLCALL_PROFILE="$PROFILE" scripts/package --native --out "$LOGS/packages"
    # shellcheck disable=SC2016 # The inner shell expands it.
    job build-scripts "scripts/bench P3 --quick" . env ROLLCALL_PROFILE="$PROFILE" bash -c \
        'scripts/bench P3 --quick --out "$1" && grep -q "\"P3\." "$1/report.json"' - "$LOGS/bench"
}

queue_old_glibc() {
    # shellcheck disable=SC2016 # The inner shell expands it.
    job old-glibc jepsen/tests/old-glibc . env -u ROLLCALL_PROFILE bash -c \
        'scripts/package --out "$1" && jepsen/tests/old-glibc "$1"' - "$LOGS/old-glibc"
}

# Its tests have run in their own suites, so a few of them show that it works.
queue_check() {
    job check "scripts/check level_rises" . env ROLLCALL_PROFILE="$PROFILE" ROLLCALL_TEST_OUT="$LOGS/check" scripts/check level_rises
}
