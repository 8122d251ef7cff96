# shellcheck shell=bash
# shellcheck disable=SC2016,SC2086 # The machines expand the quoted text, and lists of machines are split into words.
# The programs under test take over a group that an earlier release has adopted and upgraded. It needs pages.sh and adoption.sh.
MEMBERS="m1 m2"

# upgrade_redis VERSION: prints for how many milliseconds each member was down.
upgrade_redis() {
    local machine
    publish_redis "$1"
    answers 0 succeeded upgrade cache --yes
    expect_running_redis "$1"
    for machine in $MEMBERS; do
        printf ' %s' $((($(property "$machine" redis-server ActiveEnterTimestampMonotonic) -
            $(property "$machine" redis-server ActiveExitTimestampMonotonic)) / 1000))
    done
}

expect_running_redis() {
    local machine
    for machine in $MEMBERS; do
        expect "$1" installed_version "$machine" redis-server
        expect "$1" installed_version "$machine" redis-tools
        expect "" on "$machine" dpkg --audit
        on "$machine" test /usr/bin/redis-server -ef "/proc/$(property "$machine" redis-server MainPID)/exe"
    done
}

# replace_rollcall MACHINE PACKAGE_PATTERN
replace_rollcall() {
    on "$1" sh -c "apt-get install -qy /mnt/2/$2.deb >/dev/null"
    expect_nodes 2
}

# take_over_from_earlier_release FOLDER: the folder has the programs of that release.
take_over_from_earlier_release() {
    local first before number
    first=$(redis_versions | sed -n 1p)
    PROGRAMS=$1 start_cluster
    install_from_debian "$MEMBERS" redis-{server,tools}="$first"
    first=$(redis_versions | sed -n 2p)
    answers 0 healthy adopt cache --nodes 'm*' --package redis-server --check 6379 --drain 'hostname >>/mnt/drained' --yes
    hurry cache
    answers 0 succeeded upgrade cache --yes
    printf 'Down with the earlier release, in ms:'
    for number in 1 2 3; do upgrade_redis "$first+$number"; done

    before=$(process_of redis-server $MEMBERS)
    build_packages deb 2 >/dev/null
    replace_rollcall m1 '*'
    expect "$before" process_of redis-server $MEMBERS
    expect "$("$PROGRAMS/rollcall-node" --version)" on m1 rollcall-node --version
    expect "$("$1/rollcall-node" --version)" on m2 rollcall-node --version
    publish_redis "$first+4"
    answers 0 succeeded upgrade cache --yes
    replace_rollcall m2 'rollcall-node_*'

    upgrade_redis "$first+5" >/dev/null
    answers 0 succeeded rollout undo cache --watch
    expect_running_redis "$first+4"
    printf '\nDown with the programs under test, in ms:'
    for number in 6 7 8; do upgrade_redis "$first+$number"; done
    echo
    answers 0 "is up to date" upgrade cache --yes
    # The drain command has survived each of the ten rollouts.
    expect 20 grep -c . "$SITE/shared/drained"
}
