# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # The files in nights/ share these variables, and machines expand the quoted text.
# A schedule keeps a fleet patched through nights with noise, beside a twin with unattended-upgrades. It needs pages.sh.
# The test moves the peers' wall clock to each opening, so the calendar begins every occurrence. nights/judge.py judges each morning.
# shellcheck source=/dev/null
{
    . whole-machine.sh
    . nights/fleet.sh
    . nights/noises.sh
}

SCHEDULE=nightly
# BOUND: one wait can span a night's work on a slow host.
EVENTUALLY_SECONDS=900
# A night with lasting noise ends when no machine has been at work in this many looks, which are at least a second apart.
IDLE_LOOKS=12
IS_AT_WORK='(.phase | IN("queued", "succeeded", "failed", "skipped") | not) and (.hook_says // "" | contains("inhibitor") | not)'

# run_nights SEED [NIGHT…]: without nights, the seed draws thirty. It also chooses the machines that have the noise.
run_nights() {
    local nights=${*:2} night=0 plan
    [ -n "$nights" ] || nights=$(python3 nights/plan.py "$1")
    echo "NIGHTS_SEED=$1 NIGHTS='$nights'"
    begin_nights
    for plan in $nights; do
        run_night "$1" $((++night)) "$plan"
    done
}

begin_nights() {
    start_fleet >/dev/null
    rollcall schedule set nightly --start 03:00 --length 3h --time-zone $ZONE --nodes 'm[1-4]' --parallel 2 --yes
}

# run_night SEED NUMBER UPDATE+UPDATE:NOISE
run_night() {
    local night=$2 updates=${3%:*} noise=${3#*:} record=$SITE/nights/$2 update candidates target
    declare -F before_$noise >/dev/null || declare -F during_$noise >/dev/null || { echo "there is no noise $noise" >&2; return 1; }
    mapfile -t candidates < <(candidates_for $noise)
    target=${candidates[$(cksum <<<"$1 $night" | cut -d ' ' -f 1) % ${#candidates[@]}]}
    echo "== night $night, after $SECONDS s: $3"
    mkdir -p "$record"/{evening,morning}
    for update in ${updates//+/ }; do publish_update $update $night; done
    on $TWIN sh -ec 'apt-get -qq update; unattended-upgrade' &>"$record/twin.log" || { cat "$record/twin.log" >&2; return 1; }

    make_noise before
    record_machines evening
    set_clock $night 02:59:57
    wake_leader
    make_noise during
    await_result
    record_night
    python3 nights/judge.py "$SITE/nights" $night

    set_clock $night 09:00
    make_noise after
    [[ $updates != *bad_libworker* ]] || repair_worker
    [[ $updates != *bad_redis* ]] || repair_redis
    eventually is_fleet_well
    expect_no_lost_write
}

# make_noise before|during|after
make_noise() {
    ! declare -F "$1_$noise" >/dev/null || "$1_$noise"
}

# Fails until this night's occurrence has begun.
occurrence() {
    view schedule list $SCHEDULE | jq -e ".items[0].occurrences[] | select(.opens_at[:19] + \"Z\" | fromdate == $(time_of $night 03:00))"
}

# The night's patch and upgrade.
rollouts() {
    local id
    for id in $(occurrence | jq -r '., .groups[]? | .rollout_id // empty'); do view rollout status "$id"; done
}

steps() {
    rollouts | jq '.steps[]'
}

# has_step CONDITION
has_step() {
    steps | jq -es "any($1)" >/dev/null
}

# A turn that waits for an inhibitor lock gives way after some minutes, and only the primary has to wait for it.
awaits_slow_turn() {
    [ "$noise" = inhibitor ] &&
        has_step ".phase == \"queued\" and (.node_name | IN(\"$target\", \"$(members_with_role master)\") | not)"
}

is_idle() {
    ! awaits_slow_turn || return
    occurrence | jq -e 'all(.groups[]?; .status != "planning")' >/dev/null &&
        rollouts | jq -es "length > 0 and all(.status == \"paused\" or all(.steps[]; $IS_AT_WORK | not))" >/dev/null
}

# Other nights must end by themselves.
await_result() {
    local deadline=$((SECONDS + EVENTUALLY_SECONDS)) idle_count=0
    until occurrence | jq -es 'any(.status != "running")' >/dev/null; do
        ((SECONDS < deadline)) || { echo "the night does not end"; occurrence; steps | jq -c '[.node_name, .phase, .waiting_on.detail, .hook_says]'; return 1; } >&2
        # shellcheck disable=SC2053 # It is a pattern.
        if [[ $noise = $LASTING_NOISE || $updates = *bad_* ]] && is_idle; then ((++idle_count)); else idle_count=0; fi
        if ((idle_count == IDLE_LOOKS)); then
            set_clock $night 06:00
            wake_leader
        fi
        sleep 1
    done
}

# record_machines evening|morning: each line has a package and its version, or something that keeps an update from being in use.
record_machines() {
    local machine
    for machine in $(<"$SITE/fleet") $TWIN; do
        {
            dpkg-query --admindir="$SITE/$machine/var/lib/dpkg" -Wf '${Package} ${Version} ${db:Status-Status}\n' | grep -v ^rollcall
            [ $machine = $TWIN ] || is_off $machine || on $machine sh -c '
                [ ! -e /run/reboot-required ] || echo reboot due
                systemctl --quiet is-active worker || echo worker down
                ! grep -qs " /usr/.* (deleted)" /proc/[0-9]*/maps || echo restart due'
        } >"$record/$1/$machine"
    done
}

are_messages_delivered() {
    rollcall notify list -o json | jq -e '.items[0].pending_count == 0'
}

record_night() {
    local machine
    record_machines morning
    for machine in $(<"$SITE/fleet"); do cp "$SITE/$machine/var/log/dpkg.log" "$record/$machine.dpkg.log"; done
    eventually are_messages_delivered
    cp "$SITE/messages" "$record"
    sed -n 's/^Package: //p' "$SECURITY_LIST" >"$record/security"
    view schedule list nightly >"$record/schedule.json"
    view cluster status >"$record/cluster.json"
    jq -n '$ARGS.named' --arg updates "$updates" --arg noise $noise --arg target $target --arg twin $TWIN --arg members "$MEMBERS" >"$record/night.json"
}

# The person's only commands follow. A night takes no change of the major version back, and the bad version stays on offer.
repair_worker() {
    local broken
    broken=$(occurrence | jq -er '.left[] | select(.reason == "failed").node')
    on $broken apt-get -qqy --allow-downgrades install "libworker=$(awk '$1 == "libworker" { print $2 }' "$record/evening/$broken")" >/dev/null
    on $broken systemctl restart worker
    rollcall rollout stop "$(occurrence | jq -r .rollout_id)"
}

repair_redis() {
    rollcall rollout abort redis.default
    eventually eval 'view rollout status redis.default | jq -e .ended_at'
}

expect_no_lost_write() {
    local count
    count=$(wc -l <"$SITE/acknowledged")
    eventually eval '(($(wc -l <"$SITE/acknowledged") > count))'
    on "$(members_with_role master)" redis-cli smembers written | sort >"$record/stored"
    expect '' comm -23 <(head -n "$count" "$SITE/acknowledged" | sort) "$record/stored"
    echo "Redis has all $count acknowledged writes"
}
