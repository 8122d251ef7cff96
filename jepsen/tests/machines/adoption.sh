# shellcheck shell=bash
# shellcheck disable=SC2086 # Lists of machines are split into words.
# `adopt` and `upgrade` on machines that differ, and with Debian's PostgreSQL. It needs pages.sh.
MEMBERS="m1 m2 m3"

# start_cluster [UNMANAGED_MACHINE]: m1 is the peer.
start_cluster() {
    local machine invitations
    boot_with_packages $MEMBERS "$@"
    install_packages m1 1
    on_each "${MEMBERS#m1 } $*" sh -c 'apt-get install -qy ./rollcall-node_*.deb'
    invitations=$(on m1 rollcall-coordinator init)
    grep rollcall-user- <<<"$invitations" | on m1 bash -e
    for machine in $MEMBERS; do
        grep rollcall-node- <<<"$invitations" | on "$machine" bash -e
    done
    [ $# = 0 ] || grep -o 'rollcall-node-[^ ]*' <<<"$invitations" | on "$1" rollcall-node join --unmanaged
    expect_nodes $(($(wc -w <<<"$MEMBERS") + $#))
}

# answers CODE PATTERN ARGUMENT…: the exit code and output of `rollcall`. Line breaks and runs of spaces count as one space.
answers() {
    local output code=0
    [ "$1" = 0 ] || require_specific_pattern "$2" || return
    output=$(rollcall "${@:3}" 2>&1) || code=$?
    expect "$1: *$2*" echo "$code: $(tr -s ' \n' ' ' <<<"$output")"
}

# process_of UNIT MACHINE…: changes with each start.
process_of() {
    local machine
    for machine in "${@:2}"; do
        property "$machine" "$1" InvocationID
    done
}

# expect_installed PACKAGE VERSION…: on m1, m2 and so on.
expect_installed() {
    local number=0 version
    for version in "${@:2}"; do
        expect "$version" installed_version m$((++number)) "$1"
    done
}

stop_agent() {
    on "$1" systemctl stop rollcall-node
    eventually expect_not "*$1 *present*" eval "rollcall node list | sed -n '/^$1 /p'"
}

start_agent() {
    on "$1" systemctl start rollcall-node
    eventually expect "*$1 *present*" eval "rollcall node list | sed -n '/^$1 /p'"
}

adopt_unequal_members() {
    local old new before adopt=(adopt cache --package redis-server --yes)
    { read -r old && read -r new; } < <(redis_versions)
    start_cluster m4
    install_from_debian "m1 m3 m4" redis-{server,tools}="$old"
    answers 1 "m2: redis-server is not installed" "${adopt[@]}" --nodes 'm[1-3]'
    install_from_debian m2 redis-{server,tools}="$new"
    before=$(process_of redis-server $MEMBERS m4)

    answers 1 "nothing was changed m4: it accepts no assigned services" "${adopt[@]}" --nodes 'm*'
    stop_agent m3
    answers 1 "nothing was changed m3: its agent is not connected" "${adopt[@]}" --nodes 'm[1-3]'
    fails unknown_group rollcall group get cache.default
    expect_not '*local/cache*' rollcall package list --stored
    start_agent m3

    answers 1 "port 6380*Connection refused*3 of 3 are not healthy" "${adopt[@]}" --nodes 'm[1-3]' --check 6380
    adopt+=(--nodes 'm[1-3]' --check 'redis-cli ping' --drain 'hostname >>/mnt/drained')
    answers 0 "m1 redis-server.service $old healthy*m2 redis-server.service $new healthy*m3 redis-server.service $old healthy" "${adopt[@]}"
    answers 0 "nothing changed" "${adopt[@]}"
    expect "$before" process_of redis-server $MEMBERS m4
    hurry cache

    stop_agent m3
    answers 1 "m3: its agent is not connected" upgrade cache --yes
    start_agent m3
    before=$(process_of redis-server m2 m4)
    answers 0 succeeded upgrade cache --yes
    expect_installed redis-server "$new" "$new" "$new" "$old"
    expect "$before" process_of redis-server m2 m4
    expect $'m1\nm3' cat "$SITE/shared/drained"
    answers 0 "is up to date" upgrade cache --yes
    stop_agent m3
    rollcall node out m3 --until 1h
    answers 0 "m3 is out*is up to date" upgrade cache --yes
    start_agent m3
    rollcall node in m3
    answers 1 nothing_to_undo rollout undo cache
    answers 1 "redis-server.service already belongs to cache.default" adopt twin --nodes m1 --package redis-server --yes
    adopt_with_approval
}

# The check leaves a trace, so that a run before the approval shows.
adopt_with_approval() {
    local invitation
    install_from_debian m2 memcached
    printf '[group]\nname = "keys.default"\npackage = "local/keys"\n[policy]\napproval_required = true\n' | rollcall group apply -f -
    answers 0 "until another person" adopt keys --nodes m2 --package memcached --check 'touch /mnt/checked' --yes
    answers 1 approval_by_same_person adopt keys --approve --yes
    invitation=$(rollcall invite user ben --role approver | grep -o 'rollcall-user-[^ ]*')
    rollcall --context ben login "$invitation"
    is_false test -e "$SITE/shared/checked"
    answers 0 "m2 memcached.service * healthy" --context ben adopt keys --approve --yes
    test -e "$SITE/shared/checked"
}

# publish_sleeper VERSION: a package with a service that does nothing.
publish_sleeper() {
    local files=$SITE/sleeper
    install -D -m 644 /dev/stdin "$files/DEBIAN/control" <<END
Package: sleeper
Version: $1
Architecture: all
Maintainer: Test <root@localhost>
Description: sleeps
END
    printf '[Service]\nExecStart=/bin/sleep infinity\n' | install -D -m 644 /dev/stdin "$files/usr/lib/systemd/system/sleeper.service"
    dpkg-deb -Znone --build "$files" "$SITE/sleeper_${1/:/_}_all.deb" >/dev/null
    publish "$SITE/sleeper_${1/:/_}_all.deb"
}

# m2's version is higher only by its epoch.
adopt_newer_member() {
    local MEMBERS="m1 m2" before adopt=(adopt sleeper --package sleeper --check true --yes)
    start_cluster
    publish_sleeper 1:2.0-1
    install_from_debian m1 sleeper
    on m1 systemctl start sleeper
    # The pack reads no key, so the group can't get this one later.
    printf '[group]\nname = "sleeper.default"\npackage = "local/sleeper"\n[config]\nsetting = 0\n' | rollcall group apply -f -
    answers 0 healthy "${adopt[@]}" --nodes m1
    hurry sleeper
    publish_sleeper 1:2.0-2
    answers 0 succeeded upgrade sleeper --yes

    publish_sleeper 2:1.0-1
    install_from_debian m2 sleeper
    on m2 systemctl start sleeper
    before=$(process_of sleeper m2)
    answers 0 "keeps its version" "${adopt[@]}" --nodes m2
    # A rollout for m1 would take m2 along.
    printf '[group]\nname = "sleeper.default"\n[config]\nsetting = 1\n' | answers 0 "skips m2" group apply -f -
    answers 0 succeeded rollout status sleeper --watch
    expect_installed sleeper 1:2.0-2 2:1.0-1
    expect "$before" process_of sleeper m2

    answers 0 "downgrades m2*succeeded" upgrade sleeper --to 1:2.0-2 --yes
    expect_installed sleeper 1:2.0-2 1:2.0-2
}

# A reinstalled machine is a new node, of which the adoption knows nothing.
drain_reinstalled_member() {
    local MEMBERS="m1 m2" before
    start_cluster
    publish_sleeper 1:2.0-1
    install_from_debian "$MEMBERS" sleeper
    on_each "$MEMBERS" systemctl start sleeper
    printf '[group]\nname = "sleeper.default"\npackage = "local/sleeper"\n[policy]\ncatch_up = "manual"\n' | rollcall group apply -f -
    answers 0 healthy adopt sleeper --nodes 'm*' --package sleeper --check true --drain 'hostname >>/mnt/drained' --yes
    hurry sleeper
    before=$(process_of sleeper m2)

    stop_agent m2
    rollcall node remove m2
    on m2 sh -c 'apt-get purge -qy rollcall-node && rm -rf /var/lib/rollcall-node && apt-get install -qy ./rollcall-node_*.deb'
    rollcall invite node | grep rollcall-node- | on m2 bash -e
    eventually expect '*sleeper.default*healthy*' rollcall node get m2
    answers 0 "you can switch it off" node drain m2 --yes
    expect m2 cat "$SITE/shared/drained"
    eventually expect '*1:2.0-1*' rollcall node get m2
    answers 0 "verified and undrained" node in m2
    expect "$before" process_of sleeper m2
}

# An extension's package has a similar name, postgresql.service is active too, and so is a second cluster.
adopt_postgresql() {
    local MEMBERS="m1 m2" old before adopt=(adopt db --nodes m1 --pack postgresql --yes)
    start_cluster
    install_from_debian m1 postgresql-17 postgresql-17-cron
    on m1 pg_createcluster --start 17 second
    answers 1 "m1: it has the units postgresql@17-*.service and postgresql@17-*.service; choose one" "${adopt[@]}"
    answers 1 "postgresql.service has Type=oneshot" "${adopt[@]}" --unit postgresql
    on m1 pg_dropcluster --stop 17 second
    old=$(installed_version m1 postgresql-17) before=$(process_of postgresql@17-main m1)
    answers 0 "m1 postgresql@17-main.service postgresql-17 $old*m1 postgresql@17-main.service $old healthy" "${adopt[@]}"
    expect "$before" process_of postgresql@17-main m1
    answers 0 "is up to date" upgrade db --yes
}
