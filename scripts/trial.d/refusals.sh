# shellcheck shell=bash
# shellcheck disable=SC2154 # site.sh sets the variables.
# Work that a pack must refuse, and losses that it must report.

open_rollouts() { rollcall rollout list -o json | jq -r '.items[] | select(.ended_at == null) | .rollout_id'; }

stop_open_rollouts() {
    local id
    for id in $(open_rollouts); do rollcall rollout stop "$id"; done
    eventually expect '' open_rollouts
}

# is_explained TEXT: the case's output has it, or the explanation of a rollout that is open.
is_explained() {
    local id
    { cat "$SITE/refused.log"; for id in $(open_rollouts); do rollcall explain "$id"; done; } | tr -s ' \n' ' ' >"$SITE/explained"
    grep -qF -- "$1" "$SITE/explained"
}

# has_ended_or_is_explained PID TEXT
has_ended_or_is_explained() { is_explained "$2" || ! kill -0 "$1"; }

# expect_refusal RISK COMMAND…: the command's work must wait or fail with that risk. This then stops the work.
expect_refusal() {
    local machine work risk="accept = \"$1\""
    : >"$SITE/refused.log"
    "${@:2}" &>>"$SITE/refused.log" &
    work=$!
    EVENTUALLY_SECONDS=300 eventually has_ended_or_is_explained $work "$risk" || true
    cat "$SITE/refused.log"
    grep -qF "$risk" "$SITE/explained" || is_explained "$risk" || fail_case "the work was not refused for $1"
    stop_open_rollouts
    ! wait $work || fail_case "the work has succeeded in spite of $1"
    rm -f "$SITE/shared/trial/connected"
    for machine in $(rollcall node list -o json | jq -r '.items[] | select(.out) | .name'); do rollcall node in "$machine"; done
}

# expect_no_handover RISK: the primary's turn names the risk, and it stays the primary.
expect_no_handover() {
    local primary
    primary=$(last_member_that true)
    expect_refusal "$1" rollcall run --nodes "$primary" --yes -- true
    client is_primary "$(address_of "$primary")" || fail_case "the primary has handed over in spite of $1"
}

# run_case NAME
run_case() {
    local function=case_$1
    declare -F "$function" >/dev/null || function=$1
    if [[ " $expected_refusals" =~ \ $1=([^ ]+) ]]; then expect_refusal "${BASH_REMATCH[1]}" "$function"; else "$function"; fi
}

# expect_degraded TEXT REPAIR…: `status` has a decision with the text, and only healthy members, until the repair.
expect_degraded() {
    # A change takes several health checks.
    local -x EVENTUALLY_SECONDS=300
    set_policy $'healthy_deadline = "19s"\nprogress_deadline = "20s"'
    eventually expect "*decision*: degraded*$1* $member_count healthy*" rollcall status
    "${@:2}"
    eventually expect 'no concerns*' rollcall status
    set_policy $'healthy_deadline = "15m"\nprogress_deadline = "30m"'
}
