# shellcheck shell=bash
# shellcheck disable=SC2154,SC2086 # definition.sh and site.sh set the variables, and lists are split into words.
# The cases of a release. Each rolls forward and back, and has its fault at a hook that hook.sh holds.

# Rollcall does not wait for these hooks, so their fault can hit beside another member's turn.
BACKGROUND_HOOKS='post-run suitability uninstall'
# BOUND: the default timeout of post-run.
BACKGROUND_SECONDS=60

# arm MOMENT RELEASE HOOK…
arm() {
    local hook
    for hook in "${@:3}"; do touch "$WITNESS/armed/$2.$hook.$1"; done
}

# arm_each MOMENT RELEASE HOOK…: those that the release has, unless they have a case of their own.
arm_each() {
    local hook
    for hook in "${@:3}"; do
        ! has_hook "$2" "$hook" || needs_a_person "$2" "$hook" || arm "$1" "$2" "$hook"
    done
}

# inject_fault FILE: injects the case's fault at the hook that this file holds. Sets $remedy if a person may then have to help.
inject_fault() {
    local held=$1 machine release hook moment process
    IFS=. read -r machine release hook moment process <<<"${held##*/}"
    # The service gets the time to open its files.
    [ "$hook" != run ] || sleep 0.5
    # Another fault or the hook's own reboot has come first, so the next run gets this one.
    is_alive "$machine" "$process" || { mv "$held" "$WITNESS/armed/$release.$hook.$moment" && return; }
    echo "fault: $fault, in the hook $hook of $(ident_of "$release") on $machine"
    if [[ $fault = power && " $BACKGROUND_HOOKS " = *" $hook "* ]]; then
        record "$machine" excused
        # A rollout may pause if a fault hits a member that it has finished.
        remedy=resume
    fi
    # A finalization fails if it finds the service down. The retry shows whether its hook can run twice.
    [ "$hook" != finalize ] || remedy=retry
    "fault_$fault" "$machine"
    record "$machine" hit
    touch "$SITE/has-hit"
    [ "$fault" != power ] || echo "$hook" >>"$SITE/hooks-with-a-cut"
    [ "$fault" != power ] || ! needs_a_person "$release" "$hook" || echo "$machine $release $hook" >"$SITE/needs-a-person"
}

# Sets $recovered_at after each fault.
inject_due_faults() {
    local file
    for file in "$WITNESS"/held/*; do
        [ ! -e "$file" ] || { inject_fault "$file"; recovered_at=$((SECONDS + recovery_seconds)); }
    done
    sleep 0.05
}

# Prints each hook that still waits for its fault, although it has begun.
spared_hooks() {
    local hook
    for hook in $(findings begun); do
        [ -z "$(compgen -G "$WITNESS/armed/$hook.*" || compgen -G "$WITNESS/held/*.$hook.*")" ] || echo "${hook#*.}"
    done
}

follow_rollout() {
    rollcall rollout status "$GROUP" --watch --fail-on-pause --timeout 30m &>"$SITE/rollout.log"
}

rollout_error() {
    echo "the rollout has failed: $(sed -n 's/^  \(m[0-9]: \)/\1/p' "$SITE/rollout.log" | grep -m 1 . || tail -n 1 "$SITE/rollout.log")"
}

# Injects the faults until the rollout has ended or needs a person. Sets $error, which is empty after a success.
follow_with_faults() {
    local watch deadline recovered_at=0 remedy=''
    while :; do
        follow_rollout &
        watch=$!
        while kill -0 $watch 2>/dev/null; do inject_due_faults; done
        wait $watch && error='' || error=$(rollout_error)
        # A fault can block the rollout for a moment, which ends a watch too.
        [[ -n $error && $SECONDS -lt $recovered_at ]] || break
        if [ "$(rollout_state)" = paused ]; then
            [ -n "$remedy" ] || break
            ! rollcall rollout "$remedy" "$GROUP" &>/dev/null || { echo "note: a rollout has paused after a power cut, and has needed \`rollcall rollout $remedy\`" >>"$SITE/notes"; remedy=''; }
        fi
        sleep 1
    done
    cat "$SITE/rollout.log"
    # A hook in the background may outlast the rollout.
    deadline=$((SECONDS + BACKGROUND_SECONDS))
    while [[ -z $error && -n $(spared_hooks) ]]; do
        [ $SECONDS -lt $deadline ] || error="the hook $(spared_hooks | sed -n 1p) has run without its fault"
        inject_due_faults
    done
    rm -f "$WITNESS"/{armed,held}/*
}

# With rerun = "fail", the interrupted hook must end its step.
expect_call_for_a_person() {
    local machine release hook
    read -r machine release hook <"$SITE/needs-a-person"
    [ "$(rollout_state)" = paused ] || fail_case "the rollout has gone on after the power cut in $hook, in spite of rerun = \"fail\""
    # A failed step starts the service and undrains it.
    [[ $hook = @(init|undrain) || $(findings runs) = *"$machine $release $hook 1."* ]] ||
        fail_case "the hook $hook ran twice on $machine, in spite of rerun = \"fail\""
    echo "note: the rollout has paused after the power cut in $hook, as rerun = \"fail\" asks" >>"$SITE/notes"
}

# roll COMMAND…: starts a rollout, injects the armed faults, and fails at any finding.
roll() {
    local error
    ! compgen -G "$WITNESS/armed/*" >/dev/null || note_fault
    record - mark
    "$@"
    follow_with_faults
    if [ -e "$SITE/needs-a-person" ]; then
        expect_no_findings
        expect_call_for_a_person
        return
    fi
    if [ -z "$error" ]; then
        await_scheduled_shutdowns
        EVENTUALLY_SECONDS=$recovery_seconds eventually is_settled || error="the rollout has succeeded, but $(findings down | grep -m 1 . || echo 'post-run fails')"
    fi
    expect_no_findings "$error"
}

# arm_case CASE FROM TO
arm_case() {
    local hooks_of_target=$START_HOOKS hook=${1#power-}
    # In a restart, a check of any other member would look like one of the new process.
    [ "$2" != "$3" ] || hooks_of_target=''
    case $1 in
        # The agent loses the hook's result wherever it dies. At the begin, no hook has ordered a reboot yet.
        agent) arm_each begin "$2" $STOP_HOOKS && arm_each begin "$3" $hooks_of_target ;;
        power) arm_each end "$2" $STOP_HOOKS && arm_each end "$3" $hooks_of_target ;;
        leader | partition) arm begin "$3" init switch-over ;;
        power-*)
            if [[ " $STOP_HOOKS " = *" $hook "* ]]; then
                arm end "$2" "$hook"
            elif [[ " $hooks_of_target " = *" $hook "* ]]; then
                arm end "$3" "$hook"
            fi
            ;;
    esac
}

# roll_between CASE FROM TO COMMAND…
roll_between() {
    local fault=${1%%-*}
    [ "$fault" != leader ] || start_peers
    arm_case "$1" "$2" "$3"
    roll "${@:4}"
    [ -e "$SITE/needs-a-person" ] || expect_starts "$3"
}

# deploy_successor NUMBER: a copy of the new release with a higher version.
deploy_successor() {
    local origin name version timestamp
    IFS=/ read -r origin name version timestamp < <(ident_of new)
    cp -aT "$RELEASES/new" "$RELEASES/successor"
    set_ident successor "$origin/$name/${version%%[-+]*}.$1/$timestamp"
    deploy successor
}

# expect_hit CASE: at its end. The hook may belong to only one of the two releases.
expect_hit() {
    [[ $1 = upgrade || -e $SITE/has-hit ]] || fail_case "no fault has hit, because Rollcall has not called the hook"
}

go_forward() {
    local fault=power
    [ "$1" != leader ] || add_peers
    # The trial's own power cuts count as reboots of the step.
    [[ $1 != power* ]] || set_policy 'max_reboots = 15'
    roll_between "$1" earlier new deploy new
    case $1 in
        power-finalize)
            arm end new finalize
            roll rollcall finalize "$GROUP" --yes --no-watch
            expect_hit "$1"
            ;;
        # A machine keeps two releases.
        power-uninstall)
            roll deploy_successor 1
            arm end new uninstall
            roll deploy_successor 2
            expect_hit "$1"
            ;;
    esac
}

go_back() {
    roll_between "$1" new earlier rollcall rollback "$GROUP"
    expect_hit "$1"
}

# Without a way back, only a restart calls the hooks that take the new release down.
restart_new() {
    roll_between "$1" new new rollcall rollout restart "$GROUP"
    expect_hit "$1"
}

# Prints the chosen cases. `power` brings those of the hooks that can't share its rollouts.
release_cases() {
    local name hook
    for name in $chosen_cases; do
        echo "$name"
        [ "$name" = power ] || continue
        for hook in $STOP_HOOKS $START_HOOKS finalize uninstall; do
            has_hook new "$hook" || continue
            if [[ $hook = @(finalize|uninstall) ]] || needs_a_person new "$hook"; then echo "power-$hook"; fi
        done
    done
}

# Prints where a person has had to help, and what the trial has not judged.
print_gaps() {
    local hook
    sort -u "$SITE/notes"
    if [ ! -f "$RELEASE_FOLDER/trial.bash" ]; then
        echo "not judged: lost writes. Without a trial.bash, the trial judges only the hooks and the budget."
    elif ! declare -F read_all >/dev/null; then
        echo "not judged: lost writes, which need write and read_all in trial.bash"
    fi
    [ "$has_way_back" = true ] || echo "not run: the way back, because the manifest has rollback = false"
    for hook in $STOP_HOOKS $START_HOOKS finalize uninstall; do
        [[ "$chosen_cases " != *" power "* ]] || ! has_hook new "$hook" || grep -qx "$hook" "$SITE/hooks-with-a-cut" ||
            echo "not run: a power cut in $hook, which Rollcall has not called"
    done
}

try_release() {
    local name names has_way_back
    has_way_back=$(manifest new '.rollback != false')
    names=$(release_cases)
    touch "$SITE"/{hooks-with-a-cut,notes}
    start_witness
    prepare start_machines set_up join_members deploy_earlier
    [[ $names != *$'\n'* ]] || prepare save_machines
    echo "$(ident_of new), from $(ident_of earlier)"
    print_row CASE WRITES FAILED GAP LOST 'FAULTS REPEATS DOWN' TIME RESULT
    for name in $names; do
        [ ! -d "$SAVED" ] || prepare restore_machines
        rm -f "$SITE"/{needs-a-person,has-hit}
        start_client
        try "$name" go_forward "$name"
        [[ ! -e $SITE/needs-a-person && $name != power-@(finalize|uninstall) ]] || continue
        if [ "$has_way_back" = true ]; then
            try "$name, back" go_back "$name"
        else
            try "$name, restart" restart_new "$name"
        fi
    done
    print_gaps
}
