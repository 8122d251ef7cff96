# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2119,SC2120,SC2154 # The files in nights/ share these variables, and machines expand the quoted text.
# Judges the nights of canary.sh by dpkg's logs, the results and the receiver. A violation ends no run, so one run shows them all.

# judge COMMAND…: it must succeed.
judge() {
    "$@" || echo "VIOLATION in night $night: $*" | tee -a "$SITE/violations"
}

give_verdict() {
    local name machine
    for name in "${!bad_versions[@]}"; do
        judge grep -qx "$name=${bad_versions[$name]}" <(all_installations $CANARY)
        for machine in $PRODUCTION; do judge is_false grep -x "$name=${bad_versions[$name]}" <(all_installations $machine); done
    done
    for machine in $MACHINES; do
        judge expect 'active active active' eval "on $machine systemctl is-active worker store shop | xargs"
    done
    echo "$night nights in $SECONDS s"
    [ ! -e "$SITE/violations" ] || { cat "$SITE/violations"; return 1; }
}

# all_installations MACHINE: each as PACKAGE=VERSION, the oldest first.
all_installations() {
    awk '$3 == "install" || $3 == "upgrade" { sub(/:.*/, "", $4); print $4 "=" $6 }' "$SITE/$1/var/log/dpkg.log"
}

# new_installations MACHINE: those since the last call, by name.
new_installations() {
    local seen=$SITE/$1.installations count
    touch "$seen"
    count=$(wc -l <"$seen")
    all_installations $1 | tee "$seen" | tail -n +$((count + 1)) | sort | xargs
}

# installs MACHINE [PACKAGE[=VERSION]…]: it has installed exactly these, by default in their newest versions.
installs() {
    local update expected=()
    for update in "${@:2}"; do
        if [[ $update = *=* ]]; then expected+=("$update"); else expected+=("$update=${newest[$update]}"); fi
    done
    judge expect "${expected[*]}" new_installations $1
}

canary_installs() {
    installs $CANARY "$@"
}

# production_installs [PACKAGE…]: the night is complete, and leaves no concern, such as an overdue machine.
production_installs() {
    local machine
    for machine in $PRODUCTION; do installs $machine "$@"; done
    result_is complete
    needs_person false
    judge expect 'no concerns*' rollcall status
}

production_waits_as_planned() {
    production_installs
    judge expect '2 true' result '"\(.waiting_count) \([.remainders[] | select(.reason == "staging") | .until != null] | all)"'
    judge is_false grep -v '^rollcall.finished: .*schedule canary \|^rollcall.resolved: ' <(messages_of_night)
}

# production_waits_because TROUBLE
production_waits_because() {
    local machine
    for machine in $MACHINES; do installs $machine; done
    result_is incomplete
    result_says "canary is not well: $1"
    judge expect '*because canary is not well*' result .summary
}

# result FILTER: of production's last night.
result() {
    jq -r "$1" "$SITE/result.json"
}

result_is() {
    judge expect "$1" result .status
}

result_says() {
    judge expect "*$1*" result '.details[]'
}

needs_person() {
    judge expect "$1" result .needs_person
}

messages_of_night() {
    tail -n +$((message_count + 1)) "$SITE/messages" | jq -r '"\(.type): \(.data.summary)"'
}

print_night() {
    local in_words='"\(.status): \(.summary)", "  \(.details[])"'
    occurrence >"$SITE/result.json"
    echo "canary $(SCHEDULE=canary occurrence | jq -r "$in_words")"
    echo "prod $(result "$in_words")"
    messages_of_night
}
