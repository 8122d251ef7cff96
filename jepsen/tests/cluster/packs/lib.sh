# shellcheck shell=bash
# Helpers for the pack tests. A test file sets PACK and SERVICE_USER, and defines node_config N, which prints one
# KEY=VALUE per line. Releases and nodes are numbered from 1.

SECRET=s3cr3t
PASSWORD="$SECRET \"\\ \$x'#"
# As an editor on Windows saves it.
printf '\xef\xbb\xbf%s\r\n' "$PASSWORD" >password
release=1 servers=()
export ROLLCALL_TIMEOUT=60s

die() {
    echo "FAILED: $*" >&2
    exit 1
}

show_logs() {
    find . -name '*.log' -size +0 -exec tail -v -n 12 {} + | cut -c 1-300
}

# eventually COMMAND…
eventually() {
    local deadline=$((SECONDS + ${PATIENCE:-120})) output
    until output=$("$@" 2>&1); do
        [ $SECONDS -lt $deadline ] || die "timed out: $*: $output"
        sleep 0.3
    done
}

# prints PATTERN COMMAND…: the command succeeds, and its output matches.
prints() {
    exits 0 "$@"
}

# exits CODE PATTERN COMMAND…: a failure needs a pattern that names its cause, unless the code names a signal.
exits() {
    local output code=0 any_error='%'
    [[ $1 = 0 || $1 -gt 128 || ! $any_error =~ $2 ]] || die "${*:3}: the pattern '$2' expects nothing; name a part of the message"
    output=$("${@:3}" 2>&1) || code=$?
    echo "$output" >>outputs.log
    [[ $code = "$1" && $output =~ $2 ]] || die "${*:3}: expected $1 and '$2', got $code: $output"
}

ident() {
    echo "acme/db/$1/20260101000000"
}

# pack RELEASE KEY=VALUE…
pack() {
    local settings=("${@:2}")
    rollcall pack "$PACK" "$(ident "$1")" --depot depot "${settings[@]/#/--set=}" >/dev/null
}

# manifest_pins FOLDER: what the agent gives a release's `preflight` and `install` as ROLLCALL_PACKAGES. Of several names, it takes the first.
manifest_pins() {
    grep -qxF '[[packages]]' "$1/rollcall.toml" || return 0
    /usr/bin/python3 -c '
import sys, tomllib
for pin in tomllib.load(sys.stdin.buffer)["packages"]:
    name = pin["name"] if isinstance(pin["name"], str) else pin["name"][0]
    print(name + "=" + pin["version"])' <"$1/rollcall.toml" | paste -sd ' '
}

# A self-signed certificate for 127.0.0.1, which serves as CA, server and client certificate.
make_certificate() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=test -days 2 \
        -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem 2>/dev/null
    chmod 644 key.pem
}

assert_logs_hold_no_password() {
    ! grep -r --include='*.log' $SECRET . || die "a log holds the password"
}

# Rollouts with a real peer and real agents

# start_agents COUNT POLICY
start_agents() {
    start_peer 127.0.0.1 "$2"
    for node in $(seq "$1"); do
        start_agent "$node"
    done
    eventually prints "^$1\$" count_members '.presence == "present"'
}

# start_agent N
start_agent() {
    cat >"node-$1.toml" <<CONFIG
name = "node-$1"
endpoints = ["127.0.0.1:7400"]
data_dir = "$SITE/node-$1"
[[service]]
group = "db.default"
source = "dir:$SITE/depot"
health_check_interval = "1s"
[service.config]
$(node_config "$1" | sed 's/=\(.*\)/ = "\1"/')
CONFIG
    rollcall-node --config "node-$1.toml" 2>"node-$1.log" &
}

# start_peer HOST POLICY
start_peer() {
    rollcall-coordinator --data-dir peer --grpc "$1:7400" --http 127.0.0.1:7480 2>peer.log &
    rollcall --wait-for-peers cluster init >/dev/null
    printf '[group]\nname = "db.default"\npackage = "acme/db"\n[policy]\nmin_healthy_time = "3s"\n%s\n' "$2" >group.toml
    rollcall group apply -f group.toml >/dev/null
}

count_members() {
    rollcall -o json group get db.default | jq "[.members[] | select($1)] | length"
}

roll() {
    rollcall rollout start db.default --to "$(ident "$1")"
    await_rollout
}

await_rollout() {
    rollcall rollout status db.default --watch --timeout "$((${PATIENCE:-120} * 2))s" || die "$(rollcall explain db.default)"
}

# assert_set NAME COUNT: this many members report this replica set, and no other.
assert_set() {
    eventually prints "^$2\$" count_members ".sets.names == [\"$1\"]"
}

# update_and_roll_back_under_load CLIENT ADDRESS…: goes to release 2 and back. The test file defines assert_runs RELEASE.
update_and_roll_back_under_load() {
    : >acknowledged
    /usr/bin/python3 -B "$TESTS/writer.py" "$@" >>acknowledged &
    local writer=$! revision
    await_writes
    eventually prints '^0$' count_members '.health != "healthy"'
    revision=$(rollcall -o json events | jq .revision)
    roll 2
    assert_runs 2
    await_writes
    roll 1
    assert_runs 1
    await_writes
    kill $writer
    wait $writer || die "the writer did not find every acknowledged write"
    rollcall -o json events --limit 1000 >events.log
    ps -ww -e -o args >ps.log
    prints '^$' jq -r --argjson after "$revision" -f "$TESTS/disturbances.jq" events.log
}

await_writes() {
    eventually awk -v wanted=$(($(wc -l <acknowledged) + 40)) 'END { exit NR < wanted }' acknowledged
}

# Single hooks, without an agent

# hook N NAME [VARIABLE=VALUE…] [WRAPPER…]: runs a hook of $release as the agent does, but installs no package.
hook() (
    exec_hook "$@"
)

exec_hook() {
    local user=$SERVICE_USER folder=$SITE/depot/acme/db/$release/20260101000000 key value pins=''
    [ -d "data-$1" ] || install -d -o "$user" "data-$1"
    [[ $2 != preflight && $2 != install ]] || user=root pins=$(manifest_pins "$folder")
    while IFS='=' read -r key value; do
        export "ROLLCALL_CONFIG_${key^^}=$value"
    done < <(node_config "$1")
    local pid=${servers[$1]:-}
    [ -d "/proc/${pid:-none}" ] && [ "$2" != run ] || pid=
    exec setpriv --reuid "$user" --regid "$user" --clear-groups env HOME="$SITE/data-$1" \
        ROLLCALL_PKG_PATH="$folder" ROLLCALL_PKG_IDENT="${folder#*/depot/}" ROLLCALL_DATA_DIR="$SITE/data-$1" \
        ROLLCALL_GROUP=db.default ROLLCALL_NODE="node-$1" ROLLCALL_ROLLOUT=r1 ROLLCALL_REASON=update \
        ROLLCALL_PID="$pid" ROLLCALL_LISTEN="$(addresses_of "$pid")" ROLLCALL_PACKAGES="$pins" \
        ROLLCALL_CONFIG_{RECONNECT,STILL_SLOTS}_SECONDS=0 "${@:3}" "$folder/hooks/$2" </dev/null
}

# addresses_of PID: where the process and its children listen, in the agent's form.
addresses_of() {
    [ -n "$1" ] || return 0
    ss -Hltnp | grep -E "pid=($1$(pgrep -P "$1" | sed 's/^/|/' | tr -d '\n'))," | awk '{ print $4 }' |
        sed 's/^\*:/[::]:/' | LC_ALL=C sort -V | paste -sd ' '
}

# says CODE PATTERN N HOOK…: checks the exit code and the last line, which is what an operator sees.
says() {
    exits "$1" "$2"$'[^\n]*$' hook "${@:3}"
}

# assert_gets_time_to_reconnect PATTERN N: the member is disconnected, and its own step has not ended yet.
assert_gets_time_to_reconnect() {
    eventually says 2 "$1" "$2" health-check ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    says 0 "" "$2" undrain
    says 0 "$1.*to reconnect" "$2" health-check ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    eventually says 2 "$1" "$2" health-check ROLLCALL_CONFIG_RECONNECT_SECONDS=1
    assert_gets_no_time_in_its_turn "$@"
}

# assert_gets_no_time_in_its_turn PATTERN N: the member is disconnected outside a turn. A lock restarts nothing.
assert_gets_no_time_in_its_turn() {
    says 2 "$1" "$2" health-check ROLLCALL_CONFIG_RECONNECT_SECONDS=1000 ROLLCALL_IN_TURN=1
    # An agent of version 0.3 does not set that variable. A Redis primary keeps its role, because its slots seem to move.
    hook "$2" drain ROLLCALL_REASON=lock ROLLCALL_ROLLOUT= ROLLCALL_CONFIG_STILL_SLOTS_SECONDS=1000 >>outputs.log 2>&1 || true
    says 2 "$1" "$2" health-check ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    says 0 "" "$2" undrain
}

# reports_cannot_drain WHY N [VARIABLE=VALUE…]: whatever the member's health is. An empty WHY expects no such report.
reports_cannot_drain() {
    local output
    output=$(hook "$2" health-check "${@:3}") || true
    [ "$(sed -n 's/^status cannot_drain=//p' <<<"$output")" = "$1" ] || die "member $2 should report '$1': $output"
}

# start N…
start() {
    local node
    for node; do
        says 0 "" "$node" init
        exec_hook "$node" run >>"server-$node.log" 2>&1 &
        servers[node]=$!
    done
}

# stop N [SIGNAL]
stop() {
    kill "-${2:-TERM}" "${servers[$1]}"
    wait "${servers[$1]}" || true
}

# assert_arguments_hold_no_password PROGRAM N HOOK…: traces every program that the hook starts.
assert_arguments_hold_no_password() {
    prints "execve[^,]*$1" hook "${@:2}" strace -f --seccomp-bpf -s 999 -e trace=execve
    assert_logs_hold_no_password
}
