# shellcheck shell=bash
# The scripts' calls of cargo. Source this file after needs.sh.
#
# ROLLCALL_PROFILE makes a script use another profile, such as one that is built already.

# The scripts read cargo's output and run its programs, whatever the user's config says.
export CARGO_TARGET_DIR=$TARGET CARGO_TERM_QUIET=false
# RUSTFLAGS replaces the flags of .cargo/config.toml, which the simulator needs.
[[ ${RUSTFLAGS-tokio_unstable} = *tokio_unstable* ]] || RUSTFLAGS+=" --cfg tokio_unstable"

# The package `rollcall` repeats the programs' names for `cargo install`.
WORKSPACE=(--workspace --exclude rollcall --locked)
PROGRESS_SECONDS=15

# profile_folder PROFILE: where cargo puts the programs.
profile_folder() {
    if [ "$1" = dev ]; then echo "$TARGET/debug"; else echo "$TARGET/$1"; fi
}

# print_estimate WHAT CPU_MINUTES
print_estimate() {
    local cores minutes
    cores=$(nproc)
    # The crates depend on each other, so more than four cores help little.
    minutes=$(($2 / (cores < 4 ? cores : 4) + 1))
    echo "Building $1. The first build takes $minutes to $((2 * minutes)) minutes with $cores idle cores." >&2
}

# Turns cargo's progress bar into a line every few seconds, and passes warnings and errors on.
print_progress() {
    local line partial='' status='fetching the crates' began=$SECONDS printed=$SECONDS
    while IFS= read -r -t 1 line || { [ $? -gt 128 ] && partial+=$line && line=$'\r'; }; do
        if [ "$line" != $'\r' ]; then
            line=$partial$line partial=
            if [[ $line =~ Building\ \[.*\]\ ([0-9]+)/([0-9]+):?(.*[^ ])? ]]; then
                status="${BASH_REMATCH[1]} of ${BASH_REMATCH[2]} parts built, compiling${BASH_REMATCH[3]}"
            elif [[ ! $line =~ ^\ *((Compiling|Download(ing|ed)|Fetch|Executable)\ |$) ]]; then
                echo "$line"
            fi
        fi
        if [ $((SECONDS - printed)) -ge $PROGRESS_SECONDS ]; then
            printf '%5d s  %s\n' $((SECONDS - began)) "$status"
            printed=$SECONDS
        fi
    done
}

# cargo_with_progress ARGUMENT…: shows progress in a pipe or a log too.
cargo_with_progress() {
    if [ -t 2 ]; then
        cargo "$@"
    else
        CARGO_TERM_COLOR=never CARGO_TERM_PROGRESS_WHEN=always CARGO_TERM_PROGRESS_WIDTH=120 cargo "$@" 2>&1 |
            stdbuf -oL tr '\r' '\n' | print_progress >&2
    fi
}

# build_programs PROFILE [PROGRAM…]: without names, builds all programs.
build_programs() {
    local profile=$1 options=(--bins) cpu_minutes
    shift
    [ $# = 0 ] || options=("${@/#/--bin=}")
    case $profile in
        # With one small test, cargo selects the same features as for all tests, which can then reuse this build.
        dev) cpu_minutes=7 options+=(--test versions) ;;
        light) cpu_minutes=14 options+=(--test versions) ;;
        checked) cpu_minutes=25 options+=(--test versions) ;;
        # The simulator would have tokio's virtual clock built into the released programs.
        *) cpu_minutes=22 options+=(--exclude rollcall-sim) ;;
    esac
    print_estimate "${*:-all programs}" $cpu_minutes
    cargo_with_progress build --profile "$profile" "${WORKSPACE[@]}" "${options[@]}"
}

# With a target folder of its own, clippy doesn't hold the lock that running tests wait for.
lint_rust() {
    cargo fmt --all --check
    cargo clippy --target-dir "$TARGET/lint" --workspace --all-targets --all-features --locked --quiet -- -D warnings
}
