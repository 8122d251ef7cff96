# shellcheck shell=bash
# shellcheck disable=SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables.
# Services that share something with others: Pacemaker, a template, a floating address or a package. Cases for `run_cases` on m1 and m2.
# shellcheck source=/dev/null
. own-pack.sh
. grouping.sh

# listener NAME VERSION UNIT PORT
listener() {
    package "$1" "$2"
    printf '%s\n' '[Service]' "ExecStart=$LISTENER $4" '[Install]' WantedBy=multi-user.target | with_file "/usr/lib/systemd/system/$3.service"
    ship
    index_packages
}

needless_groups() {
    { rollcall doctor -o json || true; } | jq -r '.findings[] | select(.check == "needless_group") | tostring'
}

# The stand-in for Pacemaker starts nothing, as on the machine that does not run the resource.
disabled_unit_is_left_to_pacemaker() {
    local boot
    listener managed 1 managed 7001
    install_shipped m2 managed
    printf '%s\n' '[Service]' 'ExecStart=/bin/sleep infinity' '[Install]' WantedBy=multi-user.target >"$SITE/m2/etc/systemd/system/pacemaker.service"
    on m2 systemctl start managed
    answers 0 healthy adopt managed --nodes m2 --package managed --unit managed --yes
    on m2 systemctl --quiet enable --now pacemaker
    eventually expect '*managed.default*Pacemaker*group delete*' needless_groups
    listener managed 2 managed 7001
    answers 4 "blocked by*beside Pacemaker" upgrade managed --yes --timeout 15s
    rollcall rollout stop managed
    expect_package m2 managed 1

    # This site starts Pacemaker by hand after each boot.
    install -D /dev/null "$SITE/m2/var/lib/pacemaker/cib/cib.xml"
    on m2 systemctl --quiet disable pacemaker
    boot=$(boot_id m2)
    on m2 systemctl reboot || true
    eventually has_rebooted m2 "$boot"
    eventually expect '*inactive*beside Pacemaker*' rollcall group get managed -o json
    expect inactive property m2 managed ActiveState
    answers 0 deleted group delete managed --unassign
    on m2 systemctl start managed
    eventually expect pacemaker proposal_for managed
    on m2 systemctl stop managed
    rm "$SITE/m2/var/lib/pacemaker/cib/cib.xml"
}

instances_of_a_template_get_no_groups_of_one() {
    local machine
    listener monitor 1 monitor@ 7002
    install_shipped "$MEMBERS" monitor
    for machine in $MEMBERS; do on $machine systemctl --quiet enable --now monitor@$machine; done
    expect template_instance proposal_for monitor@m1
    answers 0 healthy adopt monitor --nodes m1 --package monitor --unit monitor@m1 --set listen_port=7002 --yes
    eventually expect '*monitor.default*one instance of a template*' needless_groups
    answers 0 deleted group delete monitor --unassign
    for machine in $MEMBERS; do on $machine systemctl --quiet disable --now monitor@$machine; done
}

service_at_the_floating_address_is_needed() {
    listener database 1 database 7003
    install_shipped "$MEMBERS" database keepalived
    on_each "$MEMBERS" systemctl --quiet enable --now database
    answers 0 healthy adopt database --nodes m1,m2 --package database --unit database --yes
    configure_keepalived m1
    configure_keepalived m2
    on_each "$MEMBERS" systemctl restart keepalived
    eventually expect '*--pack keepalived --needs database.service' proposal_for keepalived
    on_each "$MEMBERS" systemctl stop keepalived
}

restart_of_a_needed_unit_is_an_outage_without_a_drain() {
    local outage="while backend.service restarts, the clients of front.default get errors"
    daemon front 1
    daemon backend 1
    install_shipped "$MEMBERS" front backend
    on_each "$MEMBERS" systemctl --quiet enable --now front backend
    answers 0 healthy adopt front --nodes m1,m2 --package front --needs backend.service --yes
    daemon backend 2
    answers 0 "$outage" patch --dry-run
    answers 0 "$outage" schedule set nightly --start 03:00 --length 3h --dry-run
    answers 0 healthy adopt backend --nodes m1,m2 --package backend --yes
    answers 0 "$outage" upgrade backend --dry-run
    rollcall key create backend --role operator,patcher,publisher --groups 'backend.*' --out /etc/backend.key
    printf '[group]\nname = "backend.default"\n' | rollcall group apply -f - --allow-operators
    fails "missing rights for front.default" on m1 env ROLLCALL_KEY=/etc/backend.key rollcall upgrade backend --dry-run
    answers 0 healthy adopt front --drain true --yes
    eventually expect_not '*get errors*' rollcall upgrade backend --dry-run
}

adoption_waits_for_a_slow_first_check() {
    daemon slow 1
    install_shipped m1 slow
    on m1 systemctl --quiet enable --now slow
    rollcall pack new slow
    write_hook slow health-check 'sleep 16; healthy fine'
    printf '%s\n' '[hooks.health-check]' 'timeout = "40s"' | on m1 sh -c 'cat >slow/rollcall.toml'
    answers 0 "healthy*slow.default is adopted;" adopt slow --nodes m1 --pack ./slow --yes
}

# adopt_store NAME: each hop of this group is one-way, and the group NAME-shop depends on its package.
adopt_store() {
    start_with_pack "$1" 1
    add_hops "$1" 1:2:one-way 2:3:one-way
    answers 0 healthy adopt "$1" --nodes m1 --pack "./$1" --yes
    daemon "$1-shop" 1 : "$1"
    install_shipped m1 "$1-shop"
    adopt_unit "$1-shop" m1 "$1-shop" "$1-shop" "test \$(cat /run/$1-shop.version) != 2"
    printf '%s\n' '[group]' "name = \"$1-shop.default\"" '[policy]' 'healthy_deadline = "5s"' 'failure_action = "rollback"' | rollcall group apply -f -
}

hops_of_a_moved_group_count() {
    adopt_store skipped
    daemon skipped 3
    daemon skipped-shop 3 : skipped
    answers 1 "skipped.default*3 can't follow 1" upgrade skipped-shop --yes --timeout 1m
    expect_package m1 skipped 1

    adopt_store moved
    daemon moved 2
    daemon moved-shop 2 : moved
    answers 1 "moved 2 has no way back to 1" upgrade moved-shop --yes --timeout 1m
    expect_package m1 moved 1
    answers 1 "paused" upgrade moved-shop --to 2 --yes --timeout 2m
    expect_running m1 moved 2
}

NEIGHBOUR_CASES="instances_of_a_template_get_no_groups_of_one service_at_the_floating_address_is_needed
    restart_of_a_needed_unit_is_an_outage_without_a_drain adoption_waits_for_a_slow_first_check hops_of_a_moved_group_count
    disabled_unit_is_left_to_pacemaker"
