# Refusals that last until a person acts. The health check reports such an obstacle as `cannot_drain`, so that plans name it.
#
# The member then gets no turn, but a release that accepts the risk needs one to become the running release. Its `preflight`
# therefore announces the risk to the health check. The hooks before a stop let only that release's rollout pass.
# shellcheck shell=sh
# shellcheck disable=SC2154 # common/pack.sh sets the variables.

obstacle=''

announce_accepted_risks() {
    pass_on_accepted_risks
    if [ -n "$accept" ]; then print_line "$accept" >"$data/announced-risks"; else forget announced-risks; fi
}

# is_waived RISK: it is accepted, or announced to this health check.
is_waived() (
    [ "$hook_name" != health-check ] || [ ! -s "$data/announced-risks" ] || accept="$accept $(cat "$data/announced-risks")"
    is_accepted "$1"
)

# add_obstacle RISK MESSAGE: the first risk that is not waived counts. BOUND: the agent keeps 200 characters.
add_obstacle() {
    [ -n "$obstacle" ] || is_waived "$1" || obstacle="$2; or set accept = \"$1\""
}

report_obstacle() { [ -z "$obstacle" ] || print_line "status cannot_drain=$obstacle"; }

# With an obstacle, `preflight` fails, and the other hooks wait.
require_no_obstacle() {
    [ -n "$obstacle" ] || return 0
    [ "$hook_name" != preflight ] || fail "$obstacle"
    # What another rollout has accepted may have kept the health check from reporting this.
    forget announced-risks
    state_unknown "$obstacle"
}
