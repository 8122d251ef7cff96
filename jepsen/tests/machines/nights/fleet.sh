# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# The machines of nights.sh, their updates and the peers' clock.

# Each has a peer, an adopted Redis and a sentinel.
MEMBERS="m1 m2 m3"
# It is off until its night, so its packages are old by then. It joins no group.
NEWCOMER="m4"
# All machines begin with the same packages, so they share one twin. It also has the CLI, and an agent that accepts no work.
TWIN=m9
MACHINES="$MEMBERS $NEWCOMER $TWIN"
WORKSTATION=$TWIN
MANAGER=apt
ZONE=Europe/Berlin
# The packages of the source that has the security updates.
SECURITY_LIST=$SITE/apt/test-security/Packages
SECURITY_PACKAGES='libstore|kernel|redis-.*'
FAKED_CLOCK="LD_PRELOAD=/mnt/libfaketimeMT.so.1 FAKETIME_TIMESTAMP_FILE=/mnt/clock FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_CACHE_DURATION=1 NO_FAKE_STAT=1"

# A person's command.
rollcall() {
    on $WORKSTATION env $FAKED_CLOCK ROLLCALL_TIMEOUT=5m rollcall "$@"
}

# view ARGUMENT…: the test's own reads, with a key that can change nothing.
view() {
    on $WORKSTATION env ROLLCALL_KEY=./viewer.key ROLLCALL_TIMEOUT=5m rollcall "$@" -o json
}

# time_of NIGHT HH:MM[:SS]: in seconds since 1970. The nights are in the past, so the machines' real clocks accept the certificates.
time_of() {
    TZ=$ZONE date -d "$(date -ud "$(<"$SITE/first-day") + $1 days" +%F) $2" +%s
}

# set_clock NIGHT HH:MM[:SS]
set_clock() {
    printf '%+d\n' $(($(time_of "$@") - EPOCHSECONDS)) >"$SITE/shared/clock.new"
    mv "$SITE"/shared/{clock.new,clock}
}

# An idle leader reads its clock once a minute, and after any change of the state, such as a new session. This only saves that minute.
wake_leader() {
    on $TWIN sh -c 'sleep 2; systemctl restart rollcall-node'
}

# publish_update NAME VERSION
publish_update() {
    local redis=(redis-server redis-tools redis-sentinel)
    case $1 in
        libstore | libworker) library "$1" "$2" ;;
        kernel) library kernel "$2" '[ -z "$2" ] || touch /run/reboot-required' ;;
        redis) publish_copies "$(redis_versions | sed -n 1p)+$2" : "${redis[@]}" ;;
        libvendor)
            library libvendor "$2"
            mv "$SITE"/apt/libvendor_* "$SITE/shared/vendor"
            env -C "$SITE/shared/vendor" dpkg-scanpackages --multiversion . >"$SITE/shared/vendor/Packages" 2>/dev/null
            index_packages
            ;;
        bad_libworker)
            library libworker "$2"
            echo | with_file /usr/lib/libworker.broken
            ship
            index_packages
            ;;
        bad_redis)
            publish_bad_redis "$(redis_versions | sed -n 1p)+$2"
            publish_copies "$(redis_versions | sed -n 1p)+$2" : redis-sentinel
            ;;
        *) echo "there is no update $1" >&2 && return 1 ;;
    esac
    mark_security_updates
}

mark_security_updates() {
    mkdir -p "${SECURITY_LIST%/*}"
    sed -nE "/^Package: ($SECURITY_PACKAGES)\$/,/^\$/p" "$SITE/apt/Packages" >"$SECURITY_LIST"
}

install_machines() {
    local update machine
    # The image offers two versions of Redis, and the sentinel fits only the downloaded one.
    (cd "$SITE/image/apt" && for file in redis*.deb; do rm "$SITE/apt/$file"; done)
    boot_with_packages $MACHINES
    mkdir "$SITE/shared/vendor"
    for update in libstore libworker libvendor kernel; do publish_update $update "${FIRST_VERSION:-0}"; done
    on_each "$MACHINES" sh -ec 'ln -s /mnt/vendor /srv/vendor; echo "deb [trusted=yes] copy:/srv/vendor ./" >/etc/apt/sources.list.d/vendor.list'
    on_each "$MACHINES" sh -ec 'echo "deb [trusted=yes] file:/srv/apt test-security/" >>/etc/apt/sources.list'
    install_from_debian "$MACHINES" redis-server redis-sentinel libstore libworker libvendor kernel
    on_each "$NEWCOMER $TWIN" systemctl --quiet disable --now redis-server redis-sentinel
    install_from_debian $TWIN unattended-upgrades libfaketime
    echo 'Unattended-Upgrade::Origins-Pattern { "site=*"; };' >"$SITE/$TWIN/etc/apt/apt.conf.d/99test"
    cp "$SITE/$TWIN"/usr/lib/*/faketime/libfaketimeMT.so.1 "$SITE/shared"
    for machine in $MEMBERS $NEWCOMER; do
        add_unit $machine worker Environment=LD_PRELOAD=/usr/lib/libworker.so \
            "ExecStart=/bin/sh -c '[ ! -e /usr/lib/libworker.broken ] && exec sleep infinity'"
    done
}

# extend_unit MACHINE UNIT NAME LINE…: adds lines to its [Service].
extend_unit() {
    printf '%s\n' '[Service]' "${@:4}" | install -D -m 644 /dev/stdin "$SITE/$1/etc/systemd/system/$2.service.d/$3.conf"
    on "$1" systemctl daemon-reload
}

# The servers of the pack's trial. They keep nothing on disk, so only replication saves a write.
start_redis() (
    ADDRESSES=${MEMBERS//m/10.0.0.}
    # shellcheck source=/dev/null
    . "$REPOSITORY/node/packs/redis-sentinel/trial.bash"
    # shellcheck disable=SC2317,SC2329 # The trial calls them.
    {
        client() { "$@"; }
        redis-cli() { on $TWIN redis-cli "$@"; }
    }
    for machine in $MEMBERS; do extend_unit $machine redis-server library Environment=LD_PRELOAD=/usr/lib/libstore.so; done
    set_up
    # A failover that a slow host causes would lose writes.
    on_sentinels sentinel set main down-after-milliseconds 30000
)

# fake_clock_of PEER…
fake_clock_of() {
    local machine
    date -ud '40 days ago' +%F >"$SITE/first-day"
    set_clock 0 12:00
    for machine; do extend_unit $machine rollcall-coordinator clock "Environment=$FAKED_CLOCK"; done
}

start_inbox() {
    setsid -f python3 nights/inbox.py 10.0.0.254 9099 >"$SITE/messages" 2>"$SITE/receiver.log"
    echo http://10.0.0.254:9099/ | rollcall notify add chat
}

start_peers_and_agents() {
    local machine
    fake_clock_of $MEMBERS
    on_each "$MEMBERS" sh -ec 'apt-get install -qy ./rollcall-*.deb
        sed -i "1i heartbeat_interval = \"1s\"" /etc/rollcall/coordinator.toml; systemctl restart rollcall-coordinator'
    on_each "$NEWCOMER $TWIN" sh -c 'apt-get install -qy ./rollcall-node_*.deb ./rollcall_*.deb'
    shut_down $NEWCOMER
    on m1 rollcall-coordinator init >"$SITE/invitations"
    for machine in m2 m3; do grep rollcall-peer- "$SITE/invitations" | on $machine bash -e; done
    grep rollcall-user- "$SITE/invitations" | on $TWIN bash -e
    rollcall invite node --uses 5 --ttl 60d --out /mnt/node.invitation
    on_each "$MEMBERS" rollcall-node join --file /mnt/node.invitation
    on $TWIN rollcall-node join --unmanaged --file /mnt/node.invitation
    expect_nodes 4
    rollcall key create observer --role viewer --out viewer.key
}

start_fleet() {
    install_machines
    start_redis
    start_peers_and_agents
    rollcall adopt redis --nodes "${MEMBERS// /,}" --pack redis-sentinel --yes
    printf '%s\n' '[group]' 'name = "redis.default"' '[policy]' 'min_healthy_time = "1s"' | rollcall group apply -f -
    setsid -f python3 nights/writer.py ${MEMBERS//m/10.0.0.} >"$SITE/acknowledged" 2>"$SITE/writer.log"
    start_inbox
    echo $MEMBERS >"$SITE/fleet"
}

# members_with_role master|slave
members_with_role() {
    local machine
    for machine in $MEMBERS; do
        [[ $(on $machine redis-cli role) != $1* ]] || echo $machine
    done
}

is_fleet_well() {
    expect '*online*online*' on "$(members_with_role master)" redis-cli info replication &&
        view node list | jq -e 'all(.items[]; .presence == "present")'
}
