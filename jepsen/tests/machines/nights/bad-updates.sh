# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2048,SC2086,SC2154 # The files in nights/ share these variables, and machines expand the quoted text.
# A schedule with `--on-failure rollback` meets five kinds of bad update, and nobody types a command. It needs pages.sh.
# Each member runs Redis, a worker, a shop in PHP and a container. The judge reads dpkg's records, the services and the messages.
# shellcheck source=/dev/null
{
    . serving.sh
    . sites.sh
    . nights.sh
}
FIRST_VERSION=1.0.0

# Each word is a night: its new updates, joined by `+`. `-` has none.
THIRTY_NIGHTS="libstore - bad_libscript+libvendor - libscript - bad_libworker+libvendor libstore libworker - - bad_site+libvendor - site
    libvendor - - bad_runtime+kernel+libvendor - runtime - libworker - bad_libboot+libvendor - libboot libvendor - - libstore"

# No failed script and no broken service names these, so the night's other updates go back with them.
WITHOUT_EVIDENCE='@(bad_site|bad_libboot)'

# run_bad_nights [NIGHT…]
run_bad_nights() {
    local night=0 updates record message_count
    local -A expected=() bad_versions=()
    start_serving_fleet >/dev/null
    # shellcheck disable=SC2218 # This is the function of fleet.sh.
    rollcall schedule set nightly --start 03:00 --length 3h --time-zone $ZONE --nodes 'm[1-3]' --parallel 1 --yes
    # shellcheck disable=SC2317,SC2329 # It must never be called.
    rollcall() { echo "a person has typed: rollcall $*" >&2 && return 1; }
    for updates in ${*:-$THIRTY_NIGHTS}; do
        record=$SITE/nights/$((++night))
        echo "== night $night, after $SECONDS s: $updates"
        mkdir -p "$record"
        message_count=$(wc -l <"$SITE/messages")
        publish_night
        set_clock $night 02:59:57
        wake_leader
        eventually eval 'occurrence | jq -e ".status != \"running\""' || { rollouts | jq -c '.steps[] | [.node_name, .phase, .failure]' >&2; return 1; }
        occurrence | jq -c '[.status, .summary]'
        judge_morning
        set_clock $night 09:00
    done
}

start_serving_fleet() {
    local machine name
    start_fleet
    start_shop "$MEMBERS"
    start_containers
    for name in libscript libboot; do library $name $FIRST_VERSION; done
    install_shipped "$MEMBERS" libscript libboot
    runtime_version=$(installed_version m1 crun)
    for machine in $MEMBERS; do
        remove_unit $machine worker
        add_unit $machine worker Environment=LD_PRELOAD=/usr/lib/libworker.so \
            "ExecStart=/bin/sh -c '[ ! -e /usr/lib/libworker.broken ] && [ ! -e /run/boot.broken ] && exec sleep infinity'"
        on $machine systemctl restart worker
        configure_agent $machine 'serving_deadline = "40s"'
    done
    eventually is_fleet_well
}

# Publishes the night's updates, and notes in $expected what each package must be in the morning.
publish_night() {
    local update name new
    for update in ${updates//[+-]/ }; do
        name=${update#bad_} new=1.0.$night
        case $update in
            site) publish_extension $night : ;;
            bad_site) publish_broken_extension $night ;;
            runtime) publish_copies "$runtime_version+$night" : crun ;;
            bad_runtime) publish_copies "$runtime_version+$night" 'cp /usr/bin/false usr/bin/crun' crun ;;
            libscript | libboot) library $name $new ;;
            bad_libscript) library $name $new 'exit 1' ;;
            bad_libboot)
                library $name $new 'touch /run/reboot-required'
                echo 'f! /run/boot.broken' | with_file /usr/lib/tmpfiles.d/libboot.conf
                ship
                index_packages
                ;;
            *) publish_update $update $new ;;
        esac
        case $name in
            site) name=$EXTENSION new=$first_version+$night ;;
            runtime) name=crun new=$runtime_version+$night ;;
        esac
        : "${expected[$name]:=$(installed_version m1 $name)}"
        # shellcheck disable=SC2053 # It is a pattern.
        if [[ $update = bad_* ]]; then
            bad_versions[$name]=$new
        elif [[ ${updates%%+*} != $WITHOUT_EVIDENCE ]]; then
            expected[$name]=$new
        fi
    done
}

judge_morning() {
    local machine name
    for machine in $MEMBERS; do
        expect 200 shop_status $machine
        expect 'active active active' eval "on $machine systemctl is-active worker redis-server redis-sentinel | xargs"
        expect shop on $machine podman ps --format '{{.Names}}'
        on $machine test ! -e /run/reboot-required
        for name in "${!expected[@]}"; do expect_package $machine $name "${expected[$name]}" || return; done
    done
    for name in "${!bad_versions[@]}"; do
        expect 1 eval "cat $SITE/m[123]/var/log/dpkg.log | grep -cE ' upgrade $name:\\S+ \\S+ ${bad_versions[$name]//+/\\+}\$'"
    done
    # A viewer can't list the receivers.
    eventually eval 'on $TWIN rollcall notify list -o json | jq -e ".items[0].pending_count == 0"'
    tail -n +$((message_count + 1)) "$SITE/messages" | jq -r '"\(.type): \(.data.summary). \(.data.cause)"' | tee "$record/messages"
    if [[ $updates = bad_* ]]; then
        expect 1 grep -c '' "$record/messages"
        expect 'rollcall.finished: *has taken an update back on m?*broke (*is well again*suspect*' cat "$record/messages"
    fi
    is_false grep -v '^rollcall.finished: ' "$record/messages"
    eventually is_fleet_well
    expect_no_lost_write
}
