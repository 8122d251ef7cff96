# shellcheck shell=bash
# shellcheck disable=SC2034 # exclusive.sh reads these variables.
# The situations and the checks of docs/guides/nightly.md. nginx is adopted on the web servers.
# shellcheck source=/dev/null
. exclusive.sh
MANAGER=apt UPDATED=m6

# Publishes a new nginx, and a package of the web servers that asks for a reboot.
prepare_night() {
    local machine
    add_updater
    publish_copies "$(installed_version m4 iproute2)+1" 'printf "#!/bin/sh\ntouch /run/reboot-required\n" | install /dev/stdin DEBIAN/postinst' iproute2
    publish_nginx "$(installed_version m4 nginx)+1"
    for machine in $ALL; do boot_id "$machine" >"$SITE/$machine.boot"; done
}

last_result() {
    rollcall schedule list nightly -o json | jq -er '.items[0].occurrences[0].status | select(. != "running")'
}

# The calendar may have started an occurrence already.
run_night() {
    local EVENTUALLY_SECONDS=600
    eventually rollcall schedule start nightly
    eventually last_result
    expect complete last_result || { rollcall schedule list nightly; return 1; }
}

run_two_nights() {
    local machine rollouts
    run_night
    for machine in $WEB; do
        has_rebooted "$machine" "$(<"$SITE/$machine.boot")"
        expect '*+1' installed_version "$machine" iproute2
        expect '*+1' installed_version "$machine" nginx
    done
    expect "$(<"$SITE/m1.boot")" boot_id m1
    rollouts=$(rollcall rollout list -o json | jq '.items | length')
    run_night
    expect "$rollouts" eval "rollcall rollout list -o json | jq '.items | length'"
}

add_timer_and_drop_ins() {
    local machine units=etc/systemd/system
    rollcall key create nightly --role operator,patcher --out /etc/nightly-patch.key
    printf '[Service]\nEnvironment=ROLLCALL_KEY=/etc/nightly-patch.key\nExecStart=rollcall patch --yes\n' >"$SITE/m1/$units/nightly-patch.service"
    printf '[Timer]\nOnActiveSec=1d\n[Install]\nWantedBy=timers.target\n' >"$SITE/m1/$units/nightly-patch.timer"
    on m1 systemctl --quiet enable --now nightly-patch.timer
    for machine in $ALL; do
        printf '[Unit]\nConditionPathExists=!/usr/bin/rollcall-node\n' >"$SITE/$machine/$units/apt-daily-upgrade.service.d/rollcall.conf"
    done
    on_each "$ALL" systemctl daemon-reload
}

# Only the schedule blocks unattended-upgrades now.
expect_debians_job_to_return() {
    expect_updater_to_skip
    rollcall schedule remove nightly
    expect_reported "$(updater)"
    expect_updater_to_install
}
