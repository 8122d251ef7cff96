# shellcheck shell=bash
# shellcheck disable=SC2034 # The other files of the trial use the variables.
# Reads the trial.bash of a pack or a release over these defaults, and the trial's arguments.

packages='' client_packages=''
member_count=3
cases='upgrade rollback restart patch drain dead silent failover'
traps=''
config_file=''
cases_without_failures=''
max_gap=''
drain_hands_over=false
recovery_seconds=40
adopt_options=()
expected_refusals=''
# Only for a release.
budget=1
unit=''
config=''
policy=''

is_primary() { false; }

refuse_definition() {
    echo "$1" >&2
    exit 2
}

# read_definition FILE
read_definition() {
    local name required='set_up write'
    [[ -e $1 || -z $RELEASE_FOLDER ]] || return 0
    ! LC_ALL=C grep -qE $'\r|^\xef\xbb\xbf' "$1" || refuse_definition "$1 has CRLF or a byte order mark; save it with Unix line ends"
    # shellcheck source=/dev/null
    . "$1"
    max_gap=${max_gap:+${TRIAL_MAX_GAP:-$max_gap}}
    [ -n "$packages$RELEASE_FOLDER" ] || refuse_definition "$1 must set packages"
    [[ $member_count = [1-8] ]] || refuse_definition "$1: member_count must be from 1 to 8"
    [[ $drain_hands_over = @(true|false) ]] || refuse_definition "$1: drain_hands_over must be true or false"
    if [ -n "$RELEASE_FOLDER" ]; then
        [[ $budget = [1-7] && $budget -lt $member_count ]] || refuse_definition "$1: budget must be at least 1, and member_count above it"
        [ -z "$traps" ] || refuse_definition "$1: only a pack can have traps"
        declare -F read_all >/dev/null && required='write' || required=''
    fi
    for name in $required $traps; do
        declare -F "$name" >/dev/null || refuse_definition "$1 must define the function $name"
    done
}

# Adds the cases that every pack gets. Sets $missing_cases to what this pack lacks for some.
add_common_cases() {
    missing_cases=()
    [ -n "$cases" ] || return 0
    cases+=' run return twice'
    if [ -n "$config_file" ]; then cases+=' rewrite'; else missing_cases+=('rewrite, which needs config_file'); fi
    if declare -F stay_connected >/dev/null; then cases+=' long'; else missing_cases+=('long, which needs stay_connected'); fi
}

# read_release_arguments [CASE…]: sets $chosen_cases.
read_release_arguments() {
    local name
    cases='upgrade agent leader partition power'
    for name; do
        [[ " $cases " = *" $name "* || ($name = power-+([a-z-]) && -x $RELEASE_FOLDER/hooks/${name#power-}) ]] ||
            refuse_definition "a release has no case $name; it has: $cases, and power-HOOK for each of its hooks"
    done
    chosen_cases=" ${*:-$cases}"
}

# read_arguments [CASE…] [-- ADOPT_OPTION…]: sets $chosen_cases, and may replace adopt_options.
read_arguments() {
    [ -z "$RELEASE_FOLDER" ] || { read_release_arguments "$@"; return; }
    add_common_cases
    chosen_cases=''
    while [ $# != 0 ] && [ "$1" != -- ]; do
        [[ " $cases $traps " = *" $1 "* ]] || refuse_definition "this pack has no case $1; it has: $cases $traps"
        chosen_cases+=" $1"
        shift
    done
    : "${chosen_cases:=$cases $traps}"
    [ $# -lt 2 ] || adopt_options=("${@:2}")
}
