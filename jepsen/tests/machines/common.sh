# shellcheck shell=bash
# Functions for the tests in this folder, beside those of scripts/machines. $PROGRAMS holds the programs under test.
set -eEu -o pipefail
trap '[ $BASH_SUBSHELL != 0 ] || echo "failed at ${BASH_SOURCE[*]:-}, lines $LINENO ${BASH_LINENO[*]}" >&2' ERR
ALL="m1 m2 m3 m4 m5 m6"

# expect PATTERN COMMAND…: the command's whole output must match the glob.
expect() {
    local output
    output=$("${@:2}" 2>&1 || true)
    # shellcheck disable=SC2053 # It is a pattern.
    [[ $output = $1 ]] || { printf '%s\nexpected: %s\nprinted:  %s\n' "${*:2}" "$1" "$output" >&2; return 1; }
}

# require_specific_pattern PATTERN: refuses a glob that is empty, or that any text would match.
require_specific_pattern() {
    [[ $1 = *[^*?[:space:]]* ]] || { echo "the pattern '$1' expects nothing; name a part of the message" >&2; return 1; }
}

# expect_not PATTERN COMMAND…: the command must succeed, and its whole output must not match the glob.
expect_not() {
    local output
    require_specific_pattern "$1" || return
    output=$("${@:2}" 2>&1) || { printf '%s\nfailed: %s\n' "${*:2}" "$output" >&2; return 1; }
    # shellcheck disable=SC2053 # It is a pattern.
    [[ $output != $1 ]] || { printf '%s\nunexpected: %s\nprinted:    %s\n' "${*:2}" "$1" "$output" >&2; return 1; }
}

# fails PATTERN COMMAND…: the command must start and fail, and a part of its output must match the glob.
# Line breaks and runs of spaces count as one space.
fails() {
    local output code=0
    require_specific_pattern "$1" || return
    output=$("${@:2}" 2>&1) || code=$?
    [[ $code != @(0|126|127) && $(tr -s ' \n' ' ' <<<"$output") = *$1* ]] ||
        { printf '%s\nexpected a failure with: %s\nexit code %s: %s\n' "${*:2}" "$1" $code "$output" >&2; return 1; }
}

# is_false COMMAND…: a query such as test, grep or pgrep must answer no, which is exit code 1 without any output.
is_false() {
    local output code=0
    output=$("$@" 2>&1) || code=$?
    [[ $code = 1 && -z $output ]] ||
        { printf '%s\nexpected exit code 1 and no output\nexit code %s: %s\n' "$*" $code "$output" >&2; return 1; }
}

rollcall() {
    on m1 env ROLLCALL_TIMEOUT=3m rollcall "$@"
}

last_rollout() { rollcall rollout list -o json | jq -er '.items[0].rollout_id'; }

# property MACHINE UNIT NAME
property() {
    on "$1" systemctl show --value -p "$3" "$2"
}

# build_packages FORMAT REVISION: the machines find them in /mnt/REVISION, and it prints their paths.
# Compressing them costs more than many a test, so the tests of one run share them.
build_packages() {
    local cache=${ROLLCALL_PACKAGE_CACHE:-$SITE/packages} built
    built=$cache/$1-$2-$(stat -Lc '%i %y' "$PROGRAMS"/rollcall{,-coordinator,-node} | cksum | cut -d ' ' -f 1)
    mkdir -p "$built" "$SITE/shared/$2"
    # The user who has called sudo must be able to delete them.
    chown --reference="$cache" "$built"
    (
        flock 9
        [ -e "$built.done" ] || "$REPOSITORY/scripts/package" --programs "$PROGRAMS" --format "$1" --revision "$2" --out "$built" >/dev/null || exit
        touch "$built.done"
    ) 9>"$built.lock" || return
    cp "$built"/* "$SITE/shared/$2"
    printf '%s\n' "$SITE/shared/$2"/rollcall*."$1"
}

# boot_with_packages MACHINE…: the packages are in the working folder of `on`, but not installed.
boot_with_packages() {
    build_packages deb 1
    boot "$@"
    on_each "$*" sh -c 'cp /mnt/1/*.deb .'
}

# install_packages MACHINE REVISION
install_packages() {
    on "$1" sh -c "apt-get install -qy /mnt/$2/*.deb"
}

# create_cluster: a secure cluster of m1 alone.
create_cluster() {
    on m1 bash -eo pipefail -c 'rollcall-coordinator init | grep -E "rollcall-(node|user)-" | bash -e'
}

# make_release NAME VERSION: makes a release without hooks in /mnt/depot, and sets $ident and $release.
make_release() {
    ident=acme/$1/$2/20260101000000
    release=$SITE/shared/depot/$ident
    mkdir -p "$release/hooks"
    echo "ident = \"$ident\"" >"$release/rollcall.toml"
}

# hook NAME SCRIPT: adds a hook to the last release.
hook() {
    printf '#!/bin/sh -e\n%s\n' "$2" | install /dev/stdin "$release/hooks/$1"
}

# group_file NAME
group_file() {
    printf '[group]\nname = "%s.default"\npackage = "acme/%s"\n[policy]\nmin_healthy_time = "1s"\nstale_after = "1m"\n' "$1" "$1"
}

# supervise_sleeper MACHINE: rolls out a supervised service in the cluster of that machine alone.
# shellcheck disable=SC2016 # The hooks expand the quoted text.
supervise_sleeper() {
    make_release sleeper 1
    hook run 'env >"$ROLLCALL_DATA_DIR/run.env"; exec sleep 86400'
    hook install 'env >"$ROLLCALL_DATA_DIR/install.env"'
    hook health-check 'grep -qx sleep /proc/$ROLLCALL_PID/comm || exit 2'
    printf '[[service]]\ngroup = "sleeper.default"\nsource = "dir:/mnt/depot"\n' >>"$SITE/$1/etc/rollcall/node.toml"
    on "$1" systemctl restart rollcall-node
    group_file sleeper | on "$1" rollcall group apply -f -
    eventually expect "*$1*present*" on "$1" rollcall node list --group sleeper.default
    on "$1" rollcall rollout start sleeper.default --to "$ident"
    on "$1" rollcall rollout status sleeper.default --watch --timeout 2m
}

sleeper_pid() {
    on "$1" pgrep -fx 'sleep 86400'
}

# add_web_unit MACHINE: starts web.service, which answers on port 8080 with the version in /etc/web-version at its start.
add_web_unit() {
    install web "$SITE/$1/usr/local/bin"
    cp web.service "$SITE/$1/etc/systemd/system"
    echo 1 >"$SITE/$1/etc/web-version"
    on "$1" systemctl --quiet enable --now web
    printf '%s\n' '[[service]]' 'group = "web.default"' 'source = "dir:/mnt/depot"' 'driver = "systemd"' 'unit = "web.service"' \
        'adopt = "acme/web/1/20260101000000"' >>"$SITE/$1/etc/rollcall/node.toml"
}

make_web_release() {
    make_release web "$1"
    hook health-check "bash -c 'grep -x $1 </dev/tcp/127.0.0.1/8080' || exit 2"
}

# The older of Debian's two versions, as three primaries with one replica each.
start_redis_cluster() {
    local old machine
    old=$(redis_versions | sed -n 1p)
    on_each "$ALL" sh -ec "apt-get update -qq
        apt-get install -qqy redis-server=$old redis-tools=$old >/dev/null
        printf '%s\n' 'bind 0.0.0.0' 'protected-mode no' 'cluster-enabled yes' 'repl-diskless-sync-delay 0' >>/etc/redis/redis.conf
        systemctl restart redis-server"
    on m1 redis-cli --cluster create 10.0.0.{1..6}:6379 --cluster-replicas 1 --cluster-yes
    for machine in $ALL; do
        eventually expect '*cluster_state:ok*' on "$machine" redis-cli cluster info
    done
}

# expect_redis VERSION STARTS: each machine runs the installed program of this version, and has started it this often.
expect_redis() {
    local machine
    for machine in $ALL; do
        # shellcheck disable=SC2016 # dpkg-query expands it.
        expect "$1" on "$machine" dpkg-query -Wf '${Version}' redis-server
        on "$machine" test /usr/bin/redis-server -ef "/proc/$(property "$machine" redis-server MainPID)/exe"
        expect "$2" grep -c 'Running mode=cluster' "$SITE/$machine/var/log/redis/redis-server.log"
    done
}

print_journals() {
    local machine
    for machine in "$SITE"/state/*; do
        on "${machine##*/}" journalctl --no-pager -n 8 -u 'rollcall-*' || true
    done
}
