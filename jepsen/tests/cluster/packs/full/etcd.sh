# The pack etcd with the driver `supervise`: set-ups beyond the usual one.
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2153,SC2154 # lib.sh and `run` share these variables.
# servers: etcd=3.3.15

# shellcheck source=/dev/null
. "$TESTS/etcd.sh"

# configure COUNT [VARIABLE=VALUE…]: members without TLS. Member N serves clients on port 237N.
configure() {
    local node
    for node in $(seq "$1"); do
        printf 'ETCD_%s\n' {LISTEN,ADVERTISE}_CLIENT_URLS="http://127.0.0.1:237$node" "INITIAL_CLUSTER=$(peers "$1")" \
            {LISTEN,INITIAL_ADVERTISE}_PEER_URLS="http://127.0.0.1:238$node" "${@:2}" >"etcd-$node.env"
    done
}

peers() {
    seq "$1" | sed 's|.*|node-&=http://127.0.0.1:238&|' | paste -sd ,
}

# configure_with_yaml: three members, whose variables only name a file.
configure_with_yaml() {
    install -d -o etcd databases
    for node in 1 2 3; do
        echo "ETCD_CONFIG_FILE=$SITE/etcd-$node.yml" >"etcd-$node.env"
        cat >"etcd-$node.yml" <<CONFIG
# force-new-cluster: true
name: 'node-$node'
data-dir: $SITE/databases/$node  # not the service's data folder
listen-client-urls: "http://127.0.0.1:237$node"
advertise-client-urls: http://127.0.0.1:237$node
listen-peer-urls: http://127.0.0.1:238$node
initial-advertise-peer-urls: http://127.0.0.1:238$node
initial-cluster: >-
  $(peers 3)
CONFIG
    done
}

# ask N ARGUMENT…
ask() {
    etcdctl --endpoints "http://127.0.0.1:237$1" "${@:2}"
}

start_healthy() {
    local node
    start "$@"
    for node; do
        eventually says 0 version "$node" health-check
    done
}

# start_unchecked N [VARIABLE=VALUE…]: starts the member without `init`, as a person or systemd would.
start_unchecked() {
    exec_hook "$1" run "${@:2}" >>"server-$1.log" 2>&1 &
    servers[$1]=$!
}

member_id() {
    ask "${2:-1}" member list | awk -F ', ' -v name="node-$1" '$3 == name { print $1 }'
}

# Copies the benchmark's etcd, which is 3.5 or later, to the folder `newer`.
copy_newer_etcd() {
    local folder=${NEWER_ETCD:-$INSTALLED_SERVERS/../etcd/usr/bin}
    [ -x "$folder/etcd" ] || die "$folder has no etcd: scripts/test --system installs it"
    cp -R "$folder" newer
}

test_only_the_etcd_of_the_service_is_asked() {
    etcd --data-dir other >other.log 2>&1 &
    configure_with_yaml
    sed -i 's|\(listen-client-urls: "http://\)127.0.0.1|\10.0.0.0|' etcd-1.yml
    pack 1
    start_healthy 1 2 3
    eventually etcdctl endpoint health
    local other=ROLLCALL_CONFIG_ENDPOINT=http://localhost:2379
    says 2 "the service listens on .*:2371.*correct endpoint" 1 health-check $other
    says 75 "the service listens on" 1 drain $other
    says 2 "the service listens on" 1 health-check ROLLCALL_CONFIG_ENDPOINT=http://192.0.2.1:2371
    says 0 version 1 health-check ROLLCALL_CONFIG_ENDPOINT=http://localhost:2371
    says 0 version 1 health-check $other ROLLCALL_CONFIG_CHECK_PROCESS=false ROLLCALL_CONFIG_ACCEPT=lost-members
    eventually says 0 version 1 health-check ROLLCALL_CONFIG_ACCEPT=lost-members

    # The files describe the next start, and not the server that runs.
    echo ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379 >etcd-2.env
    sed -i 's/:2373/:2379/' etcd-3.yml
    prints voters=3 hook 2 health-check
    prints voters=3 hook 3 health-check
    stop 2
    says 2 "listens on no address" 2 health-check
}

test_supervised_member_does_not_start_without_its_file() {
    configure 3
    chmod 600 etcd-1.env
    pack 1
    says 1 "etcd-1.env, which user etcd can't read" 1 preflight
    says 1 "can't read $SITE/etcd-1.env" 1 init
    says 1 "can't read $SITE/etcd-1.env" 1 run
    [ ! -e data-1/db ] || die "etcd has started"

    configure_with_yaml
    chmod 644 etcd-1.env
    start_healthy 1 2 3
    chmod 600 etcd-1.yml
    says 1 "can't read $SITE/etcd-1.yml" 1 preflight
    says 75 "can't read $SITE/etcd-1.yml" 1 ready-to-update ROLLCALL_REASON=reboot
    says 0 version 1 health-check

    sed -i 's|databases/2|databases/other|' etcd-2.yml
    says 1 "would start with the empty $SITE/databases/other" 2 preflight
    says 75 "would start with the empty" 2 ready-to-update
    says 1 "options has no effect" 3 preflight ROLLCALL_CONFIG_OPTIONS=ETCD_SNAPSHOT_COUNT=9
}

test_health_check_reports_version_and_voters() {
    local running
    running=$(etcd --version | sed -n 's/^etcd Version: //p')
    configure 3
    pack 1
    start_healthy 1 2 3
    prints "^status version=$running"$'\nstatus sets=cluster-[0-9a-f]+\nstatus primary=[a-z]+\nstatus voters=3\n' hook 1 health-check
    pack 2 expected_version=3.9.9
    release=2 prints "status drift=version $running runs, but the release has 3.9.9" hook 1 health-check
    prints $'status voters=0\n[a-z]+, version' hook 1 health-check ROLLCALL_CONFIG_ACCEPT=lost-majority
    stop 3
    eventually prints voters=3 hook 1 health-check
    says 75 'node-3 is not healthy.*accept = "lost-majority"' 1 ready-to-update
    eventually ask 1 member remove "$(member_id 3)"
    eventually prints voters=2 hook 1 health-check
    says 75 'fewer than three voters.*accept = "lost-majority"' 1 ready-to-update
    says 0 saved 1 drain ROLLCALL_CONFIG_ACCEPT=lost-majority
}

test_member_without_its_fellows_is_not_healthy() {
    configure 3
    pack 1
    start_healthy 1 2 3
    stop 3
    start_unchecked 3 ROLLCALL_CONFIG_OPTIONS=ETCD_FORCE_NEW_CLUSTER=true
    eventually ask 3 endpoint health
    says 2 "lost its fellow members.*touch $SITE/data-3/accept-members" 3 health-check
    # No health check has seen it before.
    rm -f data-3/members
    says 2 "lost its fellow members" 3 health-check
}

test_deliberate_removal_needs_an_answer_only_from_the_last_member() {
    configure 3
    pack 1
    start_healthy 1 2 3
    eventually ask 1 member remove "$(member_id 3)"
    eventually says 0 version 1 health-check
    eventually says 0 version 2 health-check
    eventually ask 1 member remove "$(member_id 2)"
    eventually says 2 "lost its fellow members" 1 health-check
    touch data-1/accept-members
    eventually says 0 version 1 health-check
    prints voters=1 hook 1 health-check
    says 0 saved 1 drain ROLLCALL_CONFIG_ACCEPT=lost-majority

    # The answer does not cover the next change: an empty data folder.
    stop 1
    rm -r data-1/db
    start_unchecked 1 "ROLLCALL_CONFIG_OPTIONS=ETCD_INITIAL_CLUSTER=$(peers 1)"$'\nETCD_INITIAL_CLUSTER_TOKEN=other'
    eventually says 2 "belongs to another cluster" 1 health-check
}

# assert_finds_force_new_cluster SOURCE [VARIABLE=VALUE]
assert_finds_force_new_cluster() {
    local message="force-new-cluster is set in $1.*accept = \"force-new-cluster\""
    says 1 "$message" 1 preflight "${@:2}"
    says 75 "$message" 1 ready-to-update ROLLCALL_REASON=lock "${@:2}"
    says 1 "$message" 1 init ROLLCALL_REASON=rollback "${@:2}"
    says 0 "" 1 init ROLLCALL_CONFIG_ACCEPT=force-new-cluster "${@:2}"
}

test_leftover_force_new_cluster_is_found() {
    configure 3
    pack 1
    start_healthy 1 2 3
    assert_finds_force_new_cluster options ROLLCALL_CONFIG_OPTIONS=ETCD_FORCE_NEW_CLUSTER=1
    printf '# Set for a recovery.\r\n ETCD_FORCE_NEW_CLUSTER="True"\r\n' >>etcd-1.env
    assert_finds_force_new_cluster "$SITE/etcd-1.env"
    echo ETCD_FORCE_NEW_CLUSTER=false >>etcd-1.env
    says 0 "" 1 preflight

    printf 'ETCD_CONFIG_FILE=%s\nETCD_FORCE_NEW_CLUSTER=true\n' "$SITE/etcd.yml" >>etcd-1.env
    printf 'data-dir: %s\nforce-new-cluster: yes # recovery\n' "$SITE/data-1/db" >etcd.yml
    assert_finds_force_new_cluster "$SITE/etcd.yml"
    printf '{"data-dir":"%s","force-new-cluster":true}' "$SITE/data-1/db" >etcd.yml
    assert_finds_force_new_cluster "$SITE/etcd.yml"
    # With this file, etcd ignores the variable.
    sed -i s/true/false/ etcd.yml
    says 0 "" 1 preflight
    eventually says 0 "" 1 ready-to-update
}

# Prints how many of the three members listen for clients, whenever that changes.
watch_listeners() {
    while sleep 0.02; do
        ss -Hltn '( sport >= :2371 and sport <= :2373 )' | wc -l
    done | stdbuf -oL uniq
}

test_majority_holds_with_a_budget_of_two() {
    configure 3
    pack 1
    pack 2
    # Members that get their turns together then pass their checks before either stops, and are down together.
    printf '#!/bin/sh\nsleep 3\n' | install /dev/stdin "depot/$(ident 1)/hooks/pre-stop"
    install "depot/$(ident 1)/hooks/pre-stop" "depot/$(ident 1)/hooks/post-stop"
    start_agents 3 $'max_unavailable = 2\nmax_parallel = 2'
    roll 1
    for node in 1 2 3; do
        eventually prints "(leader|follower), version" cat "node-$node/svc/db.default/logs/health-check.log"
    done
    watch_listeners >listeners.log &
    roll 2
    prints '^2 3$' bash -c 'sort -u listeners.log | xargs'
}

test_version_guards_hold_for_a_member_that_is_down() {
    copy_newer_etcd
    configure 3
    pack 1 "bin_dir=$SITE/newer"
    pack 2
    start_healthy 1 2 3
    eventually prints '"etcdcluster":"3.[5-9]' curl -sS --noproxy '*' http://127.0.0.1:2373/version
    stop 3
    release=2 says 1 "all members run 3.[5-9].*downgrade guide" 3 preflight
    # Only its data is left to ask.
    rm -f data-3/{last-version,members}
    stop 2 KILL
    stop 1 KILL
    release=2 says 1 "all members run 3.[5-9].*downgrade guide" 3 preflight
    says 0 "" 3 preflight

    rm -r data-?
    mkdir oldest
    ln -s "$SERVERS/etcd=3.3.15/bin/etcd" oldest
    pack 3 "bin_dir=$SITE/oldest"
    release=3 start 1 2 3
    eventually prints '"etcdcluster":"3.3' curl -sS --noproxy '*' http://127.0.0.1:2373/version
    stop 3
    says 1 "can't skip a minor version: a member runs 3.3" 3 preflight
    release=2 says 0 "" 3 preflight
}

test_first_member_on_a_new_version_can_go_back_while_down() {
    copy_newer_etcd
    configure 3
    pack 1
    pack 2 "bin_dir=$SITE/newer"
    start_healthy 1 2 3
    eventually prints '"etcdcluster":"3.4' curl -sS --noproxy '*' http://127.0.0.1:2373/version
    stop 3
    release=2 says 0 "" 3 preflight
    release=2 start_healthy 3
    stop 3 KILL
    says 0 "" 3 preflight ROLLCALL_REASON=rollback
    start_healthy 3

    # A member that is down can't be asked for its users.
    eventually ask 1 user add root:root
    eventually ask 1 auth enable
    eventually exits 1 "user name is empty" ask 3 get key
    stop 3
    rm -f data-3/members
    release=2 says 1 "with authentication" 3 preflight
}

test_learner_rolls() {
    configure 4 INITIAL_CLUSTER_STATE=existing
    configure 3
    pack 1
    pack 2
    start_peer 127.0.0.1 ""
    for node in 1 2 3; do start_agent $node; done
    eventually prints '^3$' count_members '.presence == "present"'
    roll 1
    eventually ask 1 member add node-4 --learner --peer-urls http://127.0.0.1:2384
    start_agent 4
    PATIENCE=60 eventually prints '^4$' count_members '.health == "healthy"'
    local before
    before=$(pgrep -x etcd)
    roll 2
    prints '^4$' grep -cvxF "$before" <(pgrep -x etcd)
    prints 'node-4, [^ ]* [^ ]* true' ask 1 member list
}

# certify NAME SUBJECT: a client certificate that cert.pem has signed.
certify() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "$2" -days 2 -CA cert.pem -CAkey key.pem \
        -keyout "$1.key" -out "$1.pem" 2>/dev/null
    chmod 644 "$1.key"
}

# use_login [CERTIFICATE [PASSWORD_FILE]]: without a certificate, the hooks take the server's, which has no CN.
use_login() {
    export ROLLCALL_CONFIG_TLS_CERT_FILE=${1:+$SITE/$1.pem} ROLLCALL_CONFIG_TLS_KEY_FILE=${1:+$SITE/$1.key}
    export ROLLCALL_CONFIG_PASSWORD_FILE=${2:+$SITE/$2}
}

# Runs the hooks of a step on the leader and on the learner.
assert_hooks_pass() {
    local node leader=1
    for node in 2 3; do
        [ "$(metric $node is_leader)" = 0 ] || leader=$node
    done
    eventually prints $'voters=3\nleader' hook $leader health-check
    eventually prints $'version=3.*voters=0\nlearner' hook 4 health-check
    for node in $leader 4; do
        says 0 "" "$node" preflight
        eventually says 0 "" "$node" ready-to-update
        eventually says 0 "(saved|no vote)" "$node" drain "ROLLCALL_ROLLOUT=r$SECONDS"
        release=2 says 1 "can't skip a minor version" "$node" preflight
    done
    prints '^0$' metric $leader is_leader
}

# check_tls_with_authentication [SETTING…]: three voters and a learner.
check_tls_with_authentication() {
    set_up
    sed "s/\(23[789]\)3\b/\14/; /^ETCD_INITIAL_CLUSTER=/s|=.*|=$(peers 4)|" etcd-3.env >etcd-4.env
    echo ETCD_INITIAL_CLUSTER_STATE=existing >>etcd-4.env
    certify root /CN=root
    certify host /CN=host
    pack 1 "$@"
    pack 2 version=3.9.0-1 "$@"
    start_healthy 1 2 3
    eventually ctl member add node-4 --learner --peer-urls http://127.0.0.1:2384
    start 4
    eventually ctl --endpoints https://127.0.0.1:2374 endpoint status
    ctl user add root --interactive=false --new-user-password "$PASSWORD"
    ctl auth enable 2>/dev/null
    for login in root: host:password :password; do
        use_login "${login%:*}" "${login#*:}"
        assert_hooks_pass
    done
    for certificate in "" host; do
        use_login "$certificate"
        says 2 "check password_file" 1 health-check
        says 75 "check password_file" 1 ready-to-update
    done
}

test_tls_with_authentication() {
    check_tls_with_authentication
}

test_tls_with_authentication_on_a_newer_etcd() {
    copy_newer_etcd
    check_tls_with_authentication "bin_dir=$SITE/newer"
}
