# Prints each event after revision $after that a smooth rollout does not have.

def is_setback: .kind | test("paused|failed|cancelled|turned|skipped|forced|soak_lost|went_bad|killed");

# A Redis primary warns while its only replica restarts.
def is_bad_health: .kind == "health_changed" and (.message | test("→ (healthy|warning: primary without a replica)") | not);

[.items[] | select(.revision > $after)]
| if any(.kind == "step_soaked") then . else error("the events hold no step") end
# The state is the one member that may be unhealthy, from its drain to the end of its soak.
| foreach .[] as $event (null;
    if $event.kind == "step_entered" and ($event.message | endswith(" draining")) then $event.node_name
    elif $event.kind == "step_soaked" then null
    else . end;
    . as $restarting
    | $event
    | select(is_setback or (is_bad_health and .node_name != $restarting))
    | .message)
