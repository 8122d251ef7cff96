# shellcheck shell=bash
# shellcheck disable=SC2016,SC2154 # jq expands these, and lib.sh sets $release.
# Calls the agent's worker as a step does. It replaces `pack` and `hook` of lib.sh, so a release is only its pins.

# The command that starts the worker.
WORKER=(rollcall-node package-worker)

# pack RELEASE KEY=VALUE…
pack() {
    local setting package='' version='' extra_packages=''
    for setting in "${@:2}"; do
        printf -v "${setting%%=*}" %s "${setting#*=}"
    done
    jq -nc --arg pins "$package=$version $extra_packages" \
        '[$pins | splits(" +") | select(. != "") | split("=") | {names: .[:1], version: .[1]}]' >"pins-$1.json"
}

# work TASK [WRAPPER…]: the task is a filter for jq.
work() {
    local job
    job=$(jq -c --arg release "$release" --arg records "${RECORDS:-$SITE/records}" '
        {rollout: "r\($release)", release: $release} as $occasion | {held_down: [], restarted: [], kept_running: []} as $units |
        {work: {folders: {group: "db.default", records: $records, other_records: []}, task: '"$1"', hook: null}}' "pins-$release.json")
    "${@:2}" "${WORKER[@]}" "$job" </dev/null
}

# hook N preflight|install
hook() {
    local output
    if [ "$2" = preflight ]; then
        work '{prepare: {packages: ., claims: [], occasion: $occasion}}' || return
        jq -r '.no_way_back // empty | "status no_way_back=\(.)"' records/plan.json
    elif output=$(work '{install: $units}'); then
        echo "$output"
    else
        work '{go_back: [$occasion, $units]}' && echo "$output; the previous version is restored"
        return 1
    fi
}

# query [--refresh] [--unit PATTERN]… -- PATTERN…: prints what the agent finds, with a comma after each item.
query() {
    local refresh=null units=() answer
    while [ "$1" != -- ]; do
        case $1 in
            --refresh) refresh="{secs: ${LOCK_SECONDS:-60}, nanos: 0}" ;;
            --unit) units+=("$2") && shift ;;
        esac
        shift
    done
    answer=$("${WORKER[@]}" "$(jq -nc --arg units "${units[*]}" \
        "{answer: {survey: {packages: \$ARGS.positional, units: (\$units | split(\" \")), refresh: $refresh}}}" --args "$@")") ||
        { echo "$answer" && return 1; }
    jq -j '"manager \(.manager)", "warning \(.warnings[])", (.packages[] | "package \(.name) \(.version)"),
        (.packages[] | .name as $name | .offer | "offered \($name) \(.offered[])", "available \($name) \(.available[])",
            "phased \($name) \(.phased // empty)", "successor \($name) \(.successor.name // empty)",
            "epoch \($name) \(.epochs | to_entries[] | "\(.key) \(.value)")", "problem \($name) \(.source_problem // empty)"),
        (.units[] | "unit \(.name) \(.state)") | . + ","' <<<"$answer"
}
