# shellcheck shell=bash
# The part of scripts/trial that runs among the machines.
cd "$REPOSITORY/jepsen/tests/machines" || exit
# shellcheck source=/dev/null
. common.sh && . pages.sh
# shellcheck source=scripts/trial.d/definition.sh
. "$REPOSITORY/scripts/trial.d/definition.sh"
read_definition "$PACK_FOLDER/trial.bash"
read_arguments "$@"
# shellcheck source=scripts/trial.d/site.sh
. "$REPOSITORY/scripts/trial.d/site.sh"
# shellcheck source=scripts/trial.d/judge.sh
. "$REPOSITORY/scripts/trial.d/judge.sh"
# shellcheck source=scripts/trial.d/cases.sh
. "$REPOSITORY/scripts/trial.d/cases.sh"
# shellcheck source=scripts/trial.d/in-place.sh
. "$REPOSITORY/scripts/trial.d/in-place.sh"
# shellcheck source=scripts/trial.d/refusals.sh
. "$REPOSITORY/scripts/trial.d/refusals.sh"
if [ -n "$RELEASE_FOLDER" ]; then
    for part in folders witness site faults cases; do
        # shellcheck source=/dev/null
        . "$REPOSITORY/scripts/trial.d/release/$part.sh"
    done
    prepare_releases
fi
cd "$PACK_FOLDER" || exit

# Prints the innermost function that runs, apart from the general ones, with the line that it has reached.
print_place() {
    local depth place
    for ((depth = ${#FUNCNAME[@]} - 5; depth > 0; depth--)); do
        [[ ${FUNCNAME[depth]} = @(on|on_each|rollcall|client|expect|eventually) ]] ||
            place="${FUNCNAME[depth]}, line ${BASH_LINENO[depth - 1]} of ${BASH_SOURCE[depth]##*/}"
    done
    echo "an error in ${place:-}"
}

# attempt COMMAND…: runs it until its first error, with its output in case.log. Sets $code.
attempt() {
    : >"$SITE/case.log"
    set +e
    trap - ERR
    (
        set -e
        trap '[ $BASH_SUBSHELL != 1 ] || print_place >&2' ERR
        "$@"
    ) &>>"$SITE/case.log"
    code=$?
    set -e
}

# give_up MESSAGE: prints what may explain the failure. TRIAL_KEEP=1 keeps the machines for `scripts/machines enter`.
give_up() {
    local id machine
    echo "the last lines of its output:"
    tail -n 40 "$SITE/case.log"
    rollcall rollout status $GROUP 2>/dev/null || true
    for id in $(open_rollouts 2>/dev/null); do rollcall explain "$id" || true; done
    rollcall node list -o wide 2>/dev/null || true
    for machine in $MEMBERS; do
        # The trial of a release restores the machines itself.
        on "$machine" journalctl --no-pager --quiet -n 4 -p err 2>/dev/null | grep -v 'was copied, moved or restored' || true
    done
    echo "$1"
    [ -z "${TRIAL_KEEP:-}" ] || sleep infinity
    exit 1
}

# prepare STAGE…
prepare() {
    local stage
    for stage; do
        attempt "$stage"
        [ $code = 0 ] || give_up "the trial could not begin: $stage has failed"
    done
}

start_client() {
    start_load || give_up "the trial could not begin: the function write fails"
}

# try NAME COMMAND…: runs a case, and prints its row.
try() {
    local start=$EPOCHREALTIME
    attempt "${@:2}"
    judge "$1" "$start" $code || give_up "${PACK##*/} has failed the case $1"
}

try_pack() {
    local name
    prepare start_machines set_up join_members adopt_members
    start_client
    echo "${packages%% *} $(installed_version m1 "${packages%% *}")"
    print_row CASE WRITES FAILED GAP LOST 'LOST BY FAULT' TIME RESULT
    for name in $chosen_cases; do try "$name" run_case "$name"; done
    for name in "${missing_cases[@]}"; do echo "not run: $name"; done
}

if [ -n "$RELEASE_FOLDER" ]; then try_release; else try_pack; fi
echo "${PACK##*/} has passed"
