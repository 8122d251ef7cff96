# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# What an upgrade does to the rest of a machine. The cases share one cluster, and each has its own packages. It needs pages.sh.
# shellcheck source=/dev/null
. adoption.sh
. test-packages.sh

# run_cases MANAGER "MACHINE…" CASE…: $ONLY selects some of the cases.
run_cases() {
    local case
    MANAGER=$1 MEMBERS=$2
    boot_with_packages $MEMBERS
    on_each "$MEMBERS" sh -c 'apt-get install -qy ./*.deb >/dev/null'
    on m1 rollcall-coordinator init >"$SITE/invitations"
    grep rollcall-user- "$SITE/invitations" | on m1 bash -e
    on_each "$MEMBERS" bash -ec "$(grep rollcall-node- "$SITE/invitations")"
    # An agent looks for the package manager at its start.
    [ "$MANAGER" = apt ] || { use_dnf "$MEMBERS"; on_each "$MEMBERS" systemctl restart rollcall-node; }
    expect_nodes "$(wc -w <<<"$MEMBERS")"
    for case in ${ONLY:-${@:3}}; do
        echo "== $case, after $SECONDS s"
        "$case"
    done
}

# adopt_unit GROUP "MACHINE…" PACKAGE UNIT [CHECK]: its drain and undrain leave their names and the running version.
adopt_unit() {
    local note="\$(cat /run/$4.version) >>/mnt/$1.\$(hostname)"
    on_each "$2" systemctl --quiet enable --now "$4"
    answers 0 healthy adopt "$1" --nodes "${2// /,}" --package "$3" --unit "$4" --yes --check "${5:-true}" \
        --drain "echo drain $note; while [ -e /mnt/hold ]; do sleep 0.1; done" --undrain "echo undrain $note"
    hurry "$1"
}

# expect_hooks GROUP MACHINE TEXT
expect_hooks() {
    expect "$3" sh -c "cat $SITE/shared/$1.$2 2>/dev/null | paste -sd ' '"
}

# daemon NAME VERSION [SCRIPT] [DEPENDENCY…]: the script runs at the end of its installation.
daemon() {
    package "$1" "$2" "${@:4}" && with_daemon
    after_install+="; ${3:-:}"
    ship
    index_packages
}

# start_alone NAME: version 1 runs on m1, as a group of the same name.
start_alone() {
    daemon "$1" 1
    install_shipped m1 "$1"
    adopt_unit "$1" m1 "$1" "$1"
}

finishes() {
    answers 0 succeeded rollout status "$1" --watch --fail-on-pause
}

# The neighbour's script stops it before the installation, and starts it afterwards.
unit_of_no_group_runs_afterwards() {
    local version background='setsid sleep 3000'
    # dnf5 itself waits for a process that has the output of a script.
    if on m1 test -x /usr/bin/dnf5; then background+=' >/dev/null 2>&1'; fi
    for version in 1 2; do
        package loner $version && with_daemon
        before_removal='systemctl stop loner' after_install='systemctl daemon-reload; systemctl start loner'
        [ "$MANAGER" != apt ] || after_install='systemctl -q enable loner; systemctl daemon-reload; deb-systemd-invoke restart loner.service'
        ship
        # The other unit runs a program from this package, and nothing restarts it.
        package tools $version && with_file /usr/lib/tools/sleep 755 </usr/bin/sleep && ship
        daemon first $version "$background &" loner tools
        [ $version = 2 ] || { install_shipped m1 first; adopt_unit first m1 first first; }
    done
    on m1 systemd-run --quiet --unit user /usr/lib/tools/sleep infinity
    answers 0 "loner*tools*loner.service*user.service" upgrade first --dry-run
    expect_package m1 loner 1
    answers 0 succeeded upgrade first --yes
    expect_running m1 first 2
    expect_running m1 loner 2
    eventually expect "*user.service*" rollcall doctor
    answers 0 "user.service" upgrade first --yes
    on m1 systemctl stop user
    eventually expect_not "*user.service*" findings
}

# `doctor` exits with 1 both for a finding and for its own failure. Only the first prints a list.
findings() {
    { rollcall doctor -o json || true; } | grep -zF '"findings"' | tr -d '\0'
}

frozen_group_keeps_its_process_and_is_drained() {
    local before freeze
    daemon frozen 1
    daemon bystander 1
    # This unit is in no group. Its script stops it through the PATH, and starts it by the full path.
    package outsider 1 && with_daemon && before_removal='systemctl stop outsider' && ship
    daemon second 1 : frozen outsider
    install_shipped m1 second bystander
    on m1 systemctl --quiet enable --now outsider
    for name in frozen bystander second; do adopt_unit $name m1 $name $name; done
    daemon frozen 2 'systemctl restart frozen'
    package outsider 2 && with_daemon && before_removal='systemctl stop outsider'
    after_install='/bin/systemctl start outsider' && ship
    # No plan can foresee this.
    daemon second 2 'systemctl restart bystander' frozen outsider
    before=$(process_of frozen m1; process_of bystander m1)
    freeze=$(rollcall freeze create --group frozen.default --until 1h --reason test -o json | jq -r .freeze_id)
    answers 0 "frozen.default" upgrade second --yes --no-watch
    eventually expect "*frozen.default*freeze*" eval "rollcall explain second.default | tr -s ' \n' ' '"
    expect "$before" eval 'process_of frozen m1; process_of bystander m1'
    expect_package m1 frozen 1
    rollcall freeze lift "$freeze"
    finishes second
    expect_running m1 frozen 2
    expect_hooks frozen m1 "drain 1 undrain 2"
    expect_hooks bystander m1 ""
    expect_running m1 outsider 2
    expect "${before#*$'\n'}" process_of bystander m1
    answers 0 "bystander.default: drained, restarted*succeeded" patch --yes
}

# The first script's stop shows only when it runs. The second's shows in the download.
stop_of_a_neighbour_waits_for_its_drain() {
    local before
    start_alone stopped
    start_alone stopper
    before=$(process_of stopped m1)
    daemon stopper 2 'systemctl stop stopped || true; systemctl start stopped; systemctl is-active stopped >>/mnt/stopper.script'
    answers 1 "must stop stopped.service" upgrade stopper --yes
    expect "$before" process_of stopped m1
    answers 0 succeeded rollout retry stopper --watch --fail-on-pause
    expect_hooks stopped m1 "drain 1 undrain 1"
    expect_hooks stopper script active
    daemon stopper 3 '/bin/systemctl stop stopped'
    answers 0 succeeded upgrade stopper --yes
    expect_hooks stopped m1 "drain 1 undrain 1 drain 1 undrain 1"
    expect_running m1 stopped 1
}

instances_of_one_package_move_together() {
    local old
    old=$(full_version 1)
    package shared 1 && with_daemon shared@ && ship
    install_shipped m1 shared
    adopt_unit left m1 shared shared@left
    adopt_unit right m1 shared shared@right
    package shared 2 && with_daemon shared@ && ship && index_packages
    plan_refuses_the_key_of_one_group
    answers 0 "right.default*succeeded" upgrade left --yes
    expect_running m1 shared@right 2
    expect_hooks right m1 "drain 1 undrain 2"
    eventually expect "*but the release has $old*" rollcall group get right.default -o json
    answers 1 "left.default has it at*rollcall upgrade right.default left.default --to $old" upgrade right --to "$old" --yes
    expect_package m1 shared 2
    answers 0 succeeded upgrade right --yes
    answers 0 succeeded upgrade left right --to "$old" --yes
    expect_running m1 shared@left 1
    expect_running m1 shared@right 1
}

# A peer makes the first plan, and the CLI the second.
plan_refuses_the_key_of_one_group() {
    local as_team=(on m1 env ROLLCALL_KEY=/etc/left.key rollcall) refusal='*missing rights for right.default, whose member on m1*'
    rollcall key create left --role operator,patcher,publisher --groups 'left.*' --out /etc/left.key
    printf '[group]\nname = "left.default"\n' | rollcall group apply -f - --allow-operators
    expect "$refusal" eval '"${as_team[@]}" upgrade left --dry-run 2>&1 | tr -s " \n" " "'
    expect "$refusal" eval '"${as_team[@]}" upgrade left --package shared --set install_timeout=9m --dry-run 2>&1 | tr -s " \n" " "'
}

broken_neighbour_stops_the_rollout() {
    local version machine
    for version in 1 2; do
        package libapi $version && echo $version | with_file /usr/lib/api && ship
        daemon third $version : libapi
        daemon twin $version : libapi
        [ $version = 2 ] || { daemon client 1 : libapi; install_shipped "$MEMBERS" third twin client; }
    done
    adopt_unit third "$MEMBERS" third third
    adopt_unit twin "$MEMBERS" twin twin
    adopt_unit client "$MEMBERS" client client 'grep -x 1 /usr/lib/api'
    printf '[group]\nname = "client.default"\n[policy]\nmin_healthy_time = "1s"\nhealthy_deadline = "3s"\n' | rollcall group apply -f -
    answers 1 "client.default" upgrade third --yes
    expect_package m1 libapi 2
    if [ "$MEMBERS" = m1 ]; then answers 0 "" rollout abort third --watch; else same_library_reaches_no_second_machine; fi
    for machine in $MEMBERS; do
        expect_package "$machine" libapi 1
        expect_running "$machine" third 1
    done
    # The client is a neighbour in the later cases too, and its check may take longer after a boot.
    printf '[group]\nname = "client.default"\n[policy]\nhealthy_deadline = "5m"\n' | rollcall group apply -f -
}

# `twin` needs the library that `third` has broken the client with. The library goes back with the second of them.
same_library_reaches_no_second_machine() {
    local failed_upgrade
    failed_upgrade=$(last_rollout)
    # A slow check can end after the deadline that has failed the step.
    eventually expect "*client.default is critical*" rollcall explain m1
    answers 0 "" upgrade twin --yes --no-watch
    eventually expect "*suspect versions of $failed_upgrade*" eval "rollcall explain twin.default | tr -s ' \n' ' '"
    # Without that guard, the client's budget still keeps the library from m2.
    rollcall quarantine remove "$failed_upgrade"
    eventually expect "*client.default, which can't spare*" eval "rollcall explain twin.default | tr -s ' \n' ' '"
    expect_running m1 twin 2
    expect_package m2 libapi 1
    rollcall rollout pause twin
    answers 0 "" rollout abort third --watch
    expect_package m1 libapi 2
    answers 0 "" rollout abort twin --watch
}

failed_dependency_is_taken_back() {
    local version
    for version in 1 2 3; do
        package libfails $version && after_install="[ $version != 2 ]" && ship
        daemon fourth $version : libfails
        case $version in
            1) install_shipped m1 fourth; adopt_unit fourth m1 fourth fourth ;;
            2)
                answers 1 "previous packages are restored" upgrade fourth --yes
                expect "*install.log*libfails*" rollcall logs fourth --hook install
                expect_package m1 libfails 1
                expect_running m1 fourth 1
                rollcall rollout abort fourth
                eventually expect "*rolled?back*" rollcall rollout status fourth
                expect_package m1 libfails 1
                ;;
        esac
    done
    answers 0 succeeded upgrade fourth --yes
    expect_package m1 libfails 3
}

# The package manager then calls version 2 installed, although its script has never succeeded.
retry_runs_the_script_again_after_a_refused_way_back() {
    package migrates 1 && with_daemon && before_install='[ ! -e /mnt/migrating ]' && ship
    install_shipped m1 migrates
    adopt_unit migrates m1 migrates migrates
    daemon migrates 2 'touch /mnt/migrating; [ -e /mnt/repaired ] && touch /mnt/migrated'
    answers 1 "NOT restored" upgrade migrates --yes
    answers 1 "is paused: step_failed" rollout retry migrates --watch --fail-on-pause
    touch "$SITE/shared/repaired"
    answers 0 succeeded rollout retry migrates --watch
    test -e "$SITE/shared/migrated"
    expect_running m1 migrates 2
}

# Another installation begins while the service drains. It upgrades a dependency, so the plan shrinks.
service_runs_while_another_program_has_the_lock() {
    local before
    package libearly 1 && ship
    daemon fifth 1 : libearly
    install_shipped m1 fifth
    adopt_unit fifth m1 fifth fifth
    package libearly 2 && after_install='touch /mnt/locked; while [ -e /mnt/locked ]; do sleep 0.1; done' && ship
    daemon fifth 2 : libearly
    before=$(process_of fifth m1)
    touch "$SITE/shared/hold"
    answers 0 libearly upgrade fifth --yes --no-watch
    eventually expect_hooks fifth m1 "drain 1"
    install_shipped m1 "$(if [ "$MANAGER" = apt ]; then echo libearly; else echo libearly-2; fi)" &
    eventually test -e "$SITE/shared/locked"
    rm "$SITE/shared/hold"
    eventually expect "*$MANAGER is locked by process*" eval "rollcall explain fifth.default | tr -s ' \n' ' '"
    expect "$before" process_of fifth m1
    expect_running m1 fifth 1
    rm "$SITE/shared/locked"
    wait $!
    finishes fifth
    expect_running m1 fifth 2
}

installation_survives_the_agent_and_a_power_cut() {
    local waits='echo begin >>/mnt/script; while [ -e /mnt/hold-script ]; do sleep 0.1; done; echo end >>/mnt/script'
    start_alone sixth
    daemon beside 2
    install_shipped m1 beside
    adopt_unit beside m1 beside beside
    daemon sixth 2 "$waits"
    touch "$SITE/shared/hold-script"
    answers 0 "" upgrade sixth --yes --no-watch
    eventually expect begin cat "$SITE/shared/script"
    on m1 systemctl kill --kill-whom=main --signal=KILL rollcall-node
    eventually expect "*outlived the agent*" on m1 journalctl -u rollcall-node
    rm "$SITE/shared/hold-script"
    finishes sixth
    expect $'begin\nend' cat "$SITE/shared/script"

    daemon beside 3
    daemon sixth 3 "$waits" beside
    rm "$SITE/shared/script" && touch "$SITE/shared/hold-script"
    answers 0 "" upgrade sixth --yes --no-watch
    eventually expect begin cat "$SITE/shared/script"
    cut_power m1
    boot m1
    eventually expect $'begin\nbegin' cat "$SITE/shared/script"
    # The drained neighbour has not started in this boot.
    expect 0 on m1 systemctl show --value -p ExecMainStartTimestampMonotonic beside
    rm "$SITE/shared/hold-script"
    eventually finishes sixth
    expect_running m1 beside 3
    expect_package m1 sixth 3
    expect_running m1 sixth 3

    daemon sixth 4 'sleep 3000'
    answers 1 "did not end within 5s*previous packages are restored" upgrade sixth --set install_timeout=5s --yes
    expect_package m1 sixth 3
    expect_running m1 sixth 3
}

# Only the unit's group may read the file.
output_in_a_file_is_read_with_the_groups_of_the_unit() {
    start_alone filed
    on m1 install -m 640 -g adm /dev/null /var/log/filed.log
    on m1 sh -c 'echo "a line in the file" >/var/log/filed.log; chmod 666 /run/filed.version'
    printf '[Service]\nUser=daemon\nGroup=adm\nStandardOutput=append:/var/log/filed.log\n' |
        install -D -m 644 /dev/stdin "$SITE/m1/etc/systemd/system/filed.service.d/output.conf"
    on m1 systemctl daemon-reload
    answers 0 "StandardOutput= is a file*log_file" logs filed
    answers 0 succeeded upgrade filed --set log_file=/var/log/filed.log --yes
    answers 0 "a line in the file" logs filed
}

successor_replaces_an_obsolete_package() {
    start_alone former
    package successor 2 && name=former && with_daemon && name=successor obsoletes=former && ship && index_packages
    answers 0 "successor*succeeded" upgrade former --yes
    expect_package m1 successor 2
    fails 'is not installed' on m1 rpm -q former
    rollcall rollout undo former
    finishes former
    expect_package m1 former 1
    expect_running m1 former 1
    fails 'is not installed' on m1 rpm -q successor
}

NEIGHBOUR_CASES="unit_of_no_group_runs_afterwards frozen_group_keeps_its_process_and_is_drained
    stop_of_a_neighbour_waits_for_its_drain instances_of_one_package_move_together broken_neighbour_stops_the_rollout"
RECOVERY_CASES="failed_dependency_is_taken_back retry_runs_the_script_again_after_a_refused_way_back
    output_in_a_file_is_read_with_the_groups_of_the_unit service_runs_while_another_program_has_the_lock
    installation_survives_the_agent_and_a_power_cut"
