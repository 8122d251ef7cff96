# shellcheck shell=bash
# shellcheck disable=SC2016,SC2154 # The hooks expand the quoted text, and test-packages.sh sets $files.
# A pack in a user's folder, as a case for `run_cases` on m1 and m2. m1 is the workstation.
# shellcheck source=/dev/null
. patches.sh

# write_pack WORD: its drain leaves that word, the setting `note` and the pinned version.
write_pack() {
    rollcall pack new mine
    on m1 sh -c 'cat >>mine/settings.sh' <<<"# A word for the test"$'\n'"note='plain'"
    on m1 sh -c 'cat >mine/hooks/drain' <<END
#!/bin/sh
. "\$ROLLCALL_PKG_PATH/common/pack.sh"
echo $1 \$note \$version >>/mnt/mine.\$ROLLCALL_NODE
END
}

own_pack_works_like_a_built_in_one() {
    local before
    daemon mine 1
    install_shipped "$MEMBERS" mine
    on_each "$MEMBERS" systemctl --quiet enable --now mine
    write_pack first
    answers 1 "does not listen on port 9" adopt mine --nodes m1,m2 --pack ./mine --set port=9 --set note=set --yes
    answers 0 "m2 mine.service 1 healthy" adopt mine --pack ./mine --set port= --yes
    hurry mine
    on m1 rm -r mine

    daemon mine 2
    answers 0 succeeded upgrade mine --yes
    expect_running m2 mine 2
    expect_hooks mine m2 "first set 1"

    write_pack second
    before=$(property m2 mine InvocationID)
    answers 0 'pack: "./mine * → "./mine *nothing was restarted' upgrade mine --pack ./mine --yes
    expect "$before" property m2 mine InvocationID
    answers 0 "up to date" upgrade mine --pack ./mine --yes
    on m1 rm -r mine
    answers 0 "./mine *note = set" group get mine
    daemon mine 3
    answers 0 succeeded upgrade mine --set note=changed --yes
    rollcall rollout undo mine
    finishes mine
    expect_running m2 mine 2
    expect_hooks mine m2 "first set 1 second set 2 second changed 3"
}

# write_hook PACK NAME SCRIPT
write_hook() {
    printf '#!/bin/sh\n. "$ROLLCALL_PKG_PATH/common/pack.sh"\n%s\n' "$3" | on m1 install /dev/stdin "$1/hooks/$2"
}

# start_with_pack NAME VERSION: the service runs, and ./NAME is a new pack for it.
start_with_pack() {
    daemon "$1" "$2"
    install_shipped "$MEMBERS" "$1"
    on_each "$MEMBERS" systemctl --quiet enable --now "$1"
    rollcall pack new "$1"
}

# set_policy GROUP LINE…
set_policy() {
    printf '%s\n' '[group]' "name = \"$1.default\"" '[policy]' "${@:2}" | rollcall group apply -f -
}

new_hooks_need_a_check_and_an_approval_and_reach_an_absent_member() {
    local before
    start_with_pack swap 1
    write_hook swap drain 'echo lossy >>/mnt/swap.$ROLLCALL_NODE'
    answers 0 healthy adopt swap --nodes m1,m2 --pack ./swap --yes
    set_policy swap 'min_healthy_time = "1s"' 'stale_after = "5s"' 'lost_after = "6s"'
    before=$(property m1 swap InvocationID)$(property m2 swap InvocationID)

    write_hook swap drain 'echo fixed >>/mnt/swap.$ROLLCALL_NODE'
    on m1 cp swap/hooks/health-check /tmp/check
    write_hook swap health-check 'critical "a typo"'
    answers 1 "the old hooks stay*a typo" upgrade swap --pack ./swap --yes
    on m1 cp /tmp/check swap/hooks/health-check
    rollcall rollout stop swap

    on m2 systemctl stop rollcall-node
    set_policy swap 'approval_required = true'
    rollcall --context ben login "$(rollcall invite user ben --role admin | grep -o 'rollcall-user-[^ ]*')"
    rollcall context use default
    answers 1 "waits for the approval*m2: its agent is not connected" upgrade swap --pack ./swap --yes --no-watch
    answers 0 "awaiting approval" rollout status swap
    rollcall --context ben rollout approve swap
    answers 0 succeeded rollout status swap --watch
    on m2 systemctl start rollcall-node
    eventually expect 1 eval "rollcall group get swap -o json | jq '[.. | .members? // empty | .[].release] | unique | length'"
    expect "$before" echo "$(property m1 swap InvocationID)$(property m2 swap InvocationID)"

    eventually rollcall rollout restart swap
    rollcall --context ben rollout approve swap
    finishes swap
    expect_hooks swap m1 fixed
    expect_hooks swap m2 fixed
}

upgrade_after_a_refused_swap_keeps_the_hooks_that_run() {
    start_with_pack refused 1
    answers 0 healthy adopt refused --nodes m1,m2 --pack ./refused --yes
    set_policy refused 'min_healthy_time = "1s"' 'healthy_deadline = "30s"'
    write_hook refused health-check 'critical "a typo"'
    answers 1 "the old hooks stay*a typo" upgrade refused --pack ./refused --yes
    rollcall rollout stop refused
    daemon refused 2
    answers 0 "has not brought its hooks*succeeded" upgrade refused --yes
    expect_running m2 refused 2

    # Without a new version, the release that runs becomes the target again.
    answers 1 "the old hooks stay*a typo" upgrade refused --pack ./refused --yes
    rollcall rollout stop refused
    answers 0 "has not brought its hooks*succeeded" upgrade refused --yes
    expect true eval "rollcall group get refused -o json | jq '.target == .members[0].release'"
}

# add_hops PACK FROM:TO[:one-way]…
add_hops() {
    local hop from to is_one_way
    for hop in "${@:2}"; do
        IFS=: read -r from to is_one_way <<<"$hop"
        printf '%s\n' '[[hops]]' "from = \"$from\"" "to = [\"$to\"]" ${is_one_way:+'one_way = true'}
    done | on m1 sh -c "cat >>$1/adopt.toml"
}

# m1 takes two hops in its group, and m2 stays outside it.
leave_a_machine_two_hops_behind() {
    start_with_pack late 1
    add_hops late 1:2 2:3
    answers 0 healthy adopt late --nodes m1 --pack ./late --yes
    hurry late
    daemon late 2
    daemon late 3
    answers 0 succeeded upgrade late --yes
    answers 0 succeeded upgrade late --yes
    expect_running m1 late 3
}

adopted_machine_takes_no_forbidden_hop() {
    local adoption
    adoption=$(rollcall adopt late --nodes m2 --yes -o json 2>&1)
    eventually answers 1 "m2: not updated from*3 can't follow 1*by hand" status
    expect_running m2 late 1
    expect '*forbids the hop*' echo "$adoption"
    answers 10 "forbidden hop m2*3 can't follow 1" rollout plan late --to "$(rollcall group get late -o json | jq -r .target)"
    install_shipped m2 --allow-change-held-packages late=2
    eventually answers 0 succeeded upgrade late --yes
    expect_running m2 late 3
    eventually answers 0 "no concerns" status
}

# Its release is only a placeholder, or names another version than the installed one.
installed_version_decides_the_hop_of_an_assigned_or_restored_machine() {
    start_with_pack assigned 1
    add_hops assigned 1:2 2:3 3:4
    answers 0 healthy adopt assigned --nodes m1 --pack ./assigned --yes
    hurry assigned
    daemon assigned 2
    daemon assigned 3
    answers 0 succeeded upgrade assigned --yes
    answers 0 succeeded upgrade assigned --yes
    printf '%s\n' '[group]' 'name = "assigned.default"' '[members]' 'nodes = ["m*"]' | rollcall group apply -f -
    eventually answers 1 "m2: not updated from*3 can't follow 1*by hand" status
    expect_running m2 assigned 1
    install_shipped m2 --allow-change-held-packages assigned=2
    eventually answers 0 succeeded upgrade assigned --yes
    expect_running m2 assigned 3

    daemon assigned 4
    rollcall node hold m2
    rollcall upgrade assigned --yes --no-watch
    eventually expect '*m2 has local/assigned/4/*' rollcall events
    install_shipped m2 --allow-change-held-packages --allow-downgrades assigned=2
    rollcall node release m2
    eventually answers 1 "m2: not updated from*4 can't follow 2" status
    expect_package m2 assigned 2
}

hops_wait_for_finalize() {
    local version
    start_with_pack hop 1.0
    write_hook hop finalize 'echo $version >>/mnt/hop.all'
    on m1 sh -c 'cat >>hop/adopt.toml' <<'END'
[[hops]]
from = "1.0"
to = ["1.1"]
[[hops]]
from = "1.1"
to = ["2.0"]
one_way = true
needs_finalize = true
END
    answers 0 healthy adopt hop --nodes m1,m2 --pack ./hop --yes
    hurry hop
    for version in 1.1 2.0 3.0; do daemon hop $version; done

    answers 1 "hop 2.0 can't follow 1.0" upgrade hop --to 2.0 --yes
    answers 0 "succeeded*rollcall finalize hop" upgrade hop --yes
    expect_running m2 hop 1.1
    expect '*hop.default*rollcall finalize*' rollcall doctor
    answers 1 "once 1.1 is finalized" upgrade hop --to 2.0 --yes
    rollcall node hold m2
    answers 1 "until m2 are healthy" finalize hop --yes
    rollcall node release m2
    answers 0 "ends the way back*m1 finalizing*succeeded" finalize hop --yes -o wide
    expect_hooks hop all 1.1
    answers 1 "can't go back (it is finalized" rollback hop

    answers 1 "no way back*--to 2.0" upgrade hop --yes
    expect_running m1 hop 1.1
    set_policy hop 'finalize_after = "2s"'
    answers 0 "succeeded*3.0 can't follow 2.0" upgrade hop --to 2.0 --yes
    eventually expect_hooks hop all "1.1 2.0"
}

# The hook succeeds, and leaves the old program running.
switch_over_must_replace_the_process() {
    local version
    for version in 1 2; do
        package kept $version && with_daemon
        with_file /usr/lib/kept/sleep 755 </usr/bin/sleep
        sed -i 's|exec sleep|exec /usr/lib/kept/sleep|' "$files/usr/sbin/kept"
        ship
        [ $version = 2 ] || install_shipped "$MEMBERS" kept
    done
    index_packages
    on_each "$MEMBERS" systemctl --quiet enable --now kept
    rollcall pack new kept
    write_hook kept switch-over true
    answers 0 healthy adopt kept --nodes m1,m2 --pack ./kept --yes
    answers 1 "still accept requests and run the old files" upgrade kept --yes
    expect_running m1 kept 1
    expect_package m2 kept 1
}

# A machine that joins a group runs no release yet, and gets the group's target without a stop.
new_member_switches_over() {
    local release pid
    start_with_pack joined 1
    write_hook joined switch-over true
    answers 0 healthy adopt joined --nodes m1 --pack ./joined --yes
    release=$(rollcall group get joined -o json | jq -r '.members[0].release')
    on m1 systemctl stop joined
    eventually expect "*rollout start joined.default --to $release*" rollcall explain joined -o json
    answers 0 succeeded rollout start joined --to "$release" --watch
    pid=$(property m2 joined MainPID)
    printf '%s\n' '[group]' 'name = "joined.default"' '[members]' 'nodes = ["m1", "m2"]' | rollcall group apply -f -
    eventually expect catch_up eval 'rollcall rollout status joined -o json | jq -r .kind'
    answers 0 succeeded rollout status joined --watch --fail-on-pause
    expect "$pid" property m2 joined MainPID
}

# Each start is followed by a recovery of 25 s. /mnt/stuck makes it report the same again and again.
recovery_outlasts_its_deadline() {
    start_with_pack slow 1
    write_hook slow health-check 'age=$(ps -o etimes= -p "$ROLLCALL_PID")
[ -e /mnt/recovers.$ROLLCALL_NODE ] && [ "$age" -lt 25 ] || healthy "in sync"
[ ! -e /mnt/stuck ] || age=0
report_progress "copied $((age)) MiB"
critical "it copies its data"'
    answers 0 healthy adopt slow --nodes m1,m2 --pack ./slow --set check_timeout=20s --yes
    set_policy slow 'min_healthy_time = "1s"' 'healthy_deadline = "12s"'
    write_hook slow init 'touch /mnt/recovers.m1'
    write_hook slow preflight '[ "$port" = "" ] || fail "set port"'
    on m1 sed -i "s/PORT-''/PORT-'9'/" slow/settings.sh
    answers 0 "nothing was restarted" upgrade slow --pack ./slow --set port= --yes
    answers 0 "copied * MiB*succeeded" rollout restart slow --watch --fail-on-pause
    touch "$SITE/shared/stuck"
    eventually expect 2 eval 'rollcall node list | grep slow.default | grep -cw healthy'
    answers 1 paused rollout restart slow --watch --fail-on-pause
}
