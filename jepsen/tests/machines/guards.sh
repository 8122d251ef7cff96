# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# Every kind of work has the same guards, as cases for `run_cases` on m1 and m2. `start_shop` comes first.
# shellcheck source=/dev/null
. serving.sh
KINDS_OF_WORK="patch patch_rollback upgrade group_rollback restart reload reboot run lock"
TABLE_CASES="start_shop each_kind_of_work_notices_a_broken_machine"
ACCEPT_CASES="start_shop accepted_loss_holds_for_the_next_machine_and_for_no_other_unit command_may_stop_a_unit
    accepted_loss_passes_a_unit_that_fails_in_its_restart
    loss_after_a_lock_is_a_concern_until_it_ends reboot_with_a_risk_needs_accept patch_leaves_suspect_versions_out
    only_a_long_job_puts_a_reboot_off downgrade_by_hand_fails_the_step"
LATE_FAILURE_CASES="start_shop unit_that_fails_after_its_patch_is_a_concern"

# The start or the reload of the group's service, and a command, break the machine while /mnt/armed exists.
start_shop() {
    local machine
    version=1
    echo '[ ! -e /mnt/armed ] || { touch "/mnt/broken.$(hostname)"; sleep 1; }' >"$SITE/shared/break.sh"
    for machine in $MEMBERS; do
        printf '%s\n' '[Service]' 'ExecStartPost=/bin/sh /mnt/break.sh' 'ExecReload=/bin/sh /mnt/break.sh' |
            install -D -m 644 /dev/stdin "$SITE/$machine/etc/systemd/system/shop.service.d/break.conf"
        configure_agent $machine 'serving_deadline = "5s"'
    done
    start_with_library shop m2
}

# add_victim MACHINE NAME LISTENER SCRIPT: the unit listens until its machine is broken, and then runs the script.
add_victim() {
    cp serving/listen.pl "$SITE/shared"
    printf '%s\n' "perl /mnt/listen.pl $3 &" "until [ -e /mnt/broken.$1 ]; do sleep 0.2; done" 'kill $!' "$4" >"$SITE/shared/$2.$1.sh"
    add_unit "$1" "$2" "ExecStart=/bin/sh /mnt/$2.$1.sh"
}

# repair UNIT…
repair() {
    rm -f "$SITE/shared/armed" "$SITE"/shared/broken.*
    on m2 sh -ec "systemctl reset-failed; systemctl restart $*; sleep 1"
}

arm() { touch "$SITE/shared/armed"; }
WATCH=(--watch --fail-on-pause --timeout 4m)

# fails_and_stops PATTERN ARGUMENT…
fails_and_stops() {
    arm
    answers 1 "$@"
    rollcall rollout stop "$(last_rollout)"
}

# breaks_in_KIND PATTERN
breaks_in_patch() {
    library libshop $((version += 1))
    fails_and_stops "$1" patch --yes
}
breaks_in_patch_rollback() {
    library libshop $((version += 1))
    answers 0 succeeded patch --yes
    fails_and_stops "$1" rollback "$(last_rollout)" --yes
    withdraw libshop $version
}
breaks_in_upgrade() {
    daemon shop $((version += 1))
    fails_and_stops "$1" upgrade shop --yes
}
breaks_in_group_rollback() {
    daemon shop $((version += 1))
    answers 0 succeeded upgrade shop --yes
    fails_and_stops "$1" rollback shop --yes "${WATCH[@]}"
}
breaks_in_restart() { fails_and_stops "$1" restart shop "${WATCH[@]}"; }
breaks_in_reload() { fails_and_stops "$1" restart shop --reload "${WATCH[@]}"; }
breaks_in_reboot() { fails_and_stops "$1" rollout reboot shop "${WATCH[@]}"; }
breaks_in_run() { fails_and_stops "$1" run --nodes m2 --yes -- sh /mnt/break.sh; }
breaks_in_lock() {
    arm
    expect "*$1*exit code 5" on m2 sh -c 'rollcall-node lock -- sh /mnt/break.sh 2>&1; echo "exit code $?"'
}

each_kind_of_work_notices_a_broken_machine() {
    local work
    add_victim m2 crasher 8020 'exit 1'
    for work in ${WORK:-$KINDS_OF_WORK}; do
        echo "== a failed unit in $work, after $SECONDS s"
        "breaks_in_$work" 'crasher.service has failed*--accept loss:crasher.service'
        repair crasher
    done
    remove_unit m2 crasher
    add_victim m2 quitter 8021 'exit 0'
    add_victim m2 logger udp:514 'exec sleep infinity'
    add_victim m2 server /run/server.sock 'exec sleep infinity'
    for work in ${WORK:-$KINDS_OF_WORK}; do
        echo "== lost listeners in $work, after $SECONDS s"
        repair quitter logger server
        "breaks_in_$work" 'quitter.service listened on port 8021*logger.service listened on UDP port 514*server.service listened on /run/server.sock'
    done
}

accepted_loss_holds_for_the_next_machine_and_for_no_other_unit() {
    local run machine
    for machine in $MEMBERS; do add_victim $machine admin 8022 'exec sleep infinity'; done
    add_victim m2 metrics 8023 'exec sleep infinity'
    eventually listens m2 8023
    arm
    answers 1 'admin.service listened on port 8022*rollout retry r* --accept loss:admin.service' run --yes -- sh -c 'hostname >>/mnt/runs; sh /mnt/break.sh'
    run=$(last_rollout)
    answers 1 'metrics.service listened on port 8023*--accept loss:metrics.service`' rollout retry "$run" --accept loss:admin "${WATCH[@]}"
    answers 0 succeeded rollout retry "$run" --accept loss:metrics.service "${WATCH[@]}"
    expect 'm1 m2' xargs -a "$SITE/shared/runs"
    answers 0 'accepted loss:admin, loss:metrics.service' rollout status "$run"
    answers 0 "accepts for $run: loss:admin" events
    remove_unit m1 admin
    remove_unit m2 admin metrics
    rm "$SITE/shared/armed" "$SITE"/shared/broken.*
}

accepted_loss_passes_a_unit_that_fails_in_its_restart() {
    local machine
    pending_library libfragile "$MEMBERS"
    for machine in $MEMBERS; do
        add_unit $machine fragile 'ExecStartPre=/usr/bin/test ! -e /mnt/fragile' 'ExecStart=/bin/sleep infinity'
    done
    start_user fragile libfragile "$MEMBERS"
    on_each "$MEMBERS" systemctl restart fragile
    touch "$SITE/shared/fragile"
    answers 1 'fragile.service did not come back*--accept loss:fragile.service' patch --yes
    answers 0 succeeded rollout retry "$(last_rollout)" --accept loss:fragile "${WATCH[@]}"
    for machine in $MEMBERS; do expect_package $machine libfragile 2; done
    # The next patch owes it no restart.
    pending_library libnext m2
    answers 0 succeeded patch --yes
    for machine in $MEMBERS; do remove_unit $machine fragile; done
}

command_may_stop_a_unit() {
    add_victim m2 spare 8024 :
    eventually listens m2 8024
    answers 0 succeeded run --nodes m2 --yes -- systemctl stop spare
    on m2 systemctl start spare
    eventually listens m2 8024
    on m2 rollcall-node lock -- systemctl stop spare
    remove_unit m2 spare
}

loss_after_a_lock_is_a_concern_until_it_ends() {
    add_victim m2 queue 8025 'exec sleep infinity'
    add_victim m2 cleaner 8028 'exit 1'
    eventually listens m2 8025
    breaks_in_lock 'cleaner.service has failed*queue.service listened on port 8025'
    expect_not '*m2*' rollcall token list
    eventually answers 1 'after the lock for `sh`: *queue.service listened on port 8025' status
    remove_unit m2 cleaner
    eventually answers 1 'after the lock for `sh`: still not back: queue.service' doctor
    on m2 systemctl restart rollcall-node
    repair queue
    eventually answers 0 'no concerns' status

    breaks_in_lock 'queue.service listened on port 8025'
    eventually answers 1 'rollcall run --nodes m2 --accept loss:queue.service -- true' doctor
    answers 0 succeeded run --nodes m2 --accept loss:queue.service --yes -- true
    eventually expect_not '*queue.service*' rollcall doctor
    remove_unit m2 queue
    rm "$SITE/shared/armed" "$SITE"/shared/broken.*
}

reboot_with_a_risk_needs_accept() {
    local boot cause='by-hand.service runs but is not enabled'
    add_unit m2 by-hand 'ExecStart=/bin/sleep infinity'
    on m2 systemctl --quiet disable by-hand
    boot=$(boot_id m2)
    answers 0 succeeded restart shop "${WATCH[@]}"
    pending_library libkernel m2 '[ -z "$2" ] || touch /run/reboot-required'
    answers 1 "$cause*puts off the reboot*--accept no-autostart" patch --yes
    expect_package m2 libkernel 2
    answers 1 "$cause*--accept no-autostart*all that is due is put off" patch --yes
    rm -f "$SITE/shared/shop.m2"
    answers 1 "$cause*does not reboot*systemctl enable by-hand.service*--accept no-autostart" rollout reboot shop "${WATCH[@]}"
    expect_hooks shop m2 ''
    expect "$boot" boot_id m2
    answers 0 succeeded rollout retry shop --accept no-autostart "${WATCH[@]}"
    has_rebooted m2 "$boot"

    on m2 systemctl start by-hand
    boot=$(boot_id m2)
    answers 0 succeeded patch --nodes m2 --reboot always --accept no-autostart --yes
    has_rebooted m2 "$boot"
}

# start_job NAME SECONDS
start_job() {
    printf '%s\n' '[Service]' Type=oneshot "ExecStart=/bin/sleep $2" >"$SITE/m2/etc/systemd/system/$1.service"
    printf '%s\n' '[Timer]' OnActiveSec=0 AccuracySec=1ms >"$SITE/m2/etc/systemd/system/$1.timer"
    on m2 sh -ec "systemctl daemon-reload; systemctl start $1.timer"
    eventually expect activating property m2 "$1" ActiveState
}

only_a_long_job_puts_a_reboot_off() {
    local boot
    boot=$(boot_id m2)
    start_job backup infinity
    answers 1 'the job backup.service is at work; this puts off the reboot*--accept running-job' patch --nodes m2 --reboot always --yes
    expect "$boot" boot_id m2
    on m2 systemctl stop backup
    start_job report 15
    answers 0 succeeded patch --nodes m2 --reboot always --yes
    has_rebooted m2 "$boot"
}

patch_leaves_suspect_versions_out() {
    pending_library libdoubt m2
    answers 0 succeeded patch --yes
    answers 0 succeeded rollback "$(last_rollout)" --yes
    pending_library libfine m2
    answers 1 'suspect versions of libdoubt are left out*--accept suspect-versions' patch --yes
    expect_package m2 libfine 2
    expect_package m2 libdoubt 1
    answers 0 succeeded patch --yes --accept suspect-versions
    expect_package m2 libdoubt 2
}

downgrade_by_hand_fails_the_step() {
    printf '[group]\nname = "shop.default"\n[policy]\nmin_healthy_time = "15s"\n' | rollcall group apply -f -
    library libshop 2
    start_patch
    eventually answers 0 verifying rollout status "$patch"
    on m2 dpkg -i /srv/apt/libshop_1_all.deb
    answers 1 'no longer has libshop=2' rollout status "$patch" "${WATCH[@]}"
    answers 0 libshop quarantine list
}

unit_that_fails_after_its_patch_is_a_concern() {
    pending_library libworker m2
    add_victim m2 worker 8026 'exit 1'
    start_user worker libworker m2
    add_victim m2 bystander 8027 'exit 1'
    on m2 systemctl restart worker
    start_patch
    finishes "$patch"
    touch "$SITE/shared/broken.m2"
    sleep 540
    expect_not '*worker.service*' rollcall status
    EVENTUALLY_SECONDS=150 eventually answers 1 "worker.service has failed, and the patch $patch has restarted it" status
    answers 1 "rollcall rollback $patch --nodes m2" doctor
    expect_not '*bystander*' echo "$(rollcall doctor)"
    expect_package m2 libworker 2
    on m2 systemctl reset-failed worker
    eventually expect_not '*worker.service*' rollcall status
}
