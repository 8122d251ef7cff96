# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# Any unit can have a budget, a check and a drain, as cases for `run_cases` on m1, m2 and m3.
# shellcheck source=/dev/null
{
    . serving.sh
    . schedules.sh
}
ANY_UNIT_CASES="machines_without_a_group_can_go_together unit_without_a_package_is_discovered_and_only_guarded
    new_check_and_drain_restart_nothing new_member_with_another_unit_moves_no_other etcd_from_a_tarball_keeps_its_quorum"

# The installation on m2 and on m3 ends only when both have begun it. m1 goes first, and alone.
machines_without_a_group_can_go_together() {
    pending_library libwide "$MEMBERS" '[ -z "$2" ] || [ ! -e /mnt/wide.first ] || {
        touch /mnt/wide.$(hostname); timeout 60 sh -c "until [ \$(ls /mnt/wide.m* | wc -l) = 2 ]; do sleep 0.2; done"; }
        [ -z "$2" ] || touch /mnt/wide.first'
    answers 0 "--parallel 3 is limited by the budget of the machines without a group: 1 of 3" patch --parallel 3 --dry-run
    answers 0 "machines without a group: 2 of 3" patch --parallel 3 --ungrouped-parallel 2 --dry-run
    set_schedule --ungrouped-parallel 3
    expect '3 3' eval "rollcall schedule list -o json | jq -r '.items[0] | \"\(.parallel) \(.ungrouped_parallel)\"'"
    run_occurrence complete
}

unit_without_a_package_is_discovered_and_only_guarded() {
    local machine
    pending_library libvault "m2 m3"
    for machine in m2 m3; do
        add_listener $machine vault libvault 'listen 8200'
        eventually listens $machine 8200
    done
    answers 2 "the package systemd ships systemd-journald.service" adopt journal --nodes m2 --unit systemd-journald --yes
    add_unit m2 compose Type=oneshot RemainAfterExit=yes ExecStart=/bin/true
    answers 1 "m2: compose.service has Type=oneshot, so*stays in the foreground" adopt compose --nodes m2 --unit compose --yes
    answers 0 "rollcall adopt vault --nodes m2,m3 --set listen_port=8200 --unit vault.service" discover
    answers 0 "the group only guards it" discover --adopt --yes
    hurry vault
    answers 0 "vault.default has nothing to upgrade" upgrade vault --yes
    answers 1 "vault.default has nothing to upgrade" upgrade vault --to 2 --yes
    expect_not '*vault*' rollcall doctor
}

new_member_with_another_unit_moves_no_other() {
    add_unit m2 blue 'ExecStart=/bin/sleep infinity'
    add_unit m2 green 'ExecStart=/bin/sleep infinity'
    add_unit m3 green 'ExecStart=/bin/sleep infinity'
    answers 0 healthy adopt colours --nodes m2 --unit blue.service --yes
    answers 0 healthy adopt colours --nodes m3 --unit green.service --yes
    expect 'blue.service green.service' eval "rollcall group get colours -o json | jq -r '.. | .adopted? // empty | .[].unit' | sort | xargs"
    hurry colours
}

# swaps GROUP UNIT OPTION…
swaps() {
    local before
    before=$(process_of "$2" m2 m3)
    answers 0 "would first swap its hooks" upgrade "$1" "${@:3}" --dry-run
    answers 0 "nothing was restarted" upgrade "$1" "${@:3}" --yes
    expect "$before" process_of "$2" m2 m3
}

new_check_and_drain_restart_nothing() {
    swaps vault vault --check 'test ! -e /mnt/sealed' --drain 'hostname >>/mnt/drains'
    touch "$SITE/shared/sealed"
    eventually expect '*critical*critical*' rollcall group get vault
    swaps vault vault --check true
    run_occurrence complete
    expect 'm2 m3' eval "sort $SITE/shared/drains | xargs"

    daemon shop 1
    install_shipped "m2 m3" shop
    adopt_unit shop "m2 m3" shop shop
    swaps shop shop --check 'test -d /etc' --undrain true
    expect_hooks shop m2 ''
    daemon shop 2
    answers 0 "nothing was restarted*succeeded" upgrade shop --drain 'echo new >>/mnt/shop.$(hostname)' --yes
    expect_package m2 shop 2
    expect_hooks shop m2 new
}

etcd_from_a_tarball_keeps_its_quorum() {
    local machine file cluster=m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380
    for file in "$SITE"/apt/etcd-{server,client}_*.deb; do dpkg-deb --extract "$file" "$SITE/tarball"; done
    for machine in $MEMBERS; do
        cp "$SITE"/tarball/usr/bin/etcd{,ctl} "$SITE/$machine/usr/local/bin"
        on $machine useradd --system etcd
        add_unit $machine etcd User=etcd StateDirectory=etcd Restart=always "ExecStart=/usr/local/bin/etcd --name $machine --data-dir /var/lib/etcd \
            --initial-cluster $cluster --initial-advertise-peer-urls http://10.0.0.${machine#m}:2380 --listen-peer-urls http://0.0.0.0:2380 \
            --advertise-client-urls http://10.0.0.${machine#m}:2379 --listen-client-urls http://0.0.0.0:2379"
    done
    eventually on m1 etcdctl endpoint health --cluster
    answers 0 "pack etcd*the group only guards it" adopt etcd --nodes m1,m2,m3 --unit etcd.service --yes
    hurry etcd
    answers 0 "etcd.default has nothing to upgrade" upgrade etcd --yes
    on m3 systemctl stop etcd
    eventually expect '*m3*@(critical|down)*' rollcall group get etcd
    start_patch --nodes m2 --reboot always
    eventually answers 0 "etcd.default*m3" explain "$patch"
    on m3 systemctl start etcd
    finishes "$patch"
    on m1 etcdctl endpoint health --cluster
}
