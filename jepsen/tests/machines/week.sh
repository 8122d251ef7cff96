# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # The machines expand the quoted text, and `eventually` reads its limit.
# The situations of the pages in jepsen/tests/machines/suite/week.rs, and checks of their results from outside Rollcall.

# m1 has the only peer and the CLI. The web servers have an agent and nginx.
start_web_servers() {
    boot_with_packages m1 m4 m5 m6
    on m1 sh -c 'apt-get install -qy ./rollcall_*.deb ./rollcall-coordinator_*.deb'
    on_each "$WEB" sh -c 'apt-get install -qy ./rollcall-node_*.deb'
    on m1 sh -ec 'rollcall-coordinator init --out invitations; rollcall login --file invitations/user.invitation'
    on m1 cp invitations/node.invitation /mnt
    on_each "$WEB" rollcall-node join --file /mnt/node.invitation
    expect_nodes 3
    start_nginx
    note_starts
}

# starts_of MACHINE: how often nginx has started there.
starts_of() {
    on "$1" sh -c 'journalctl --sync; journalctl -u nginx -o cat | grep -c ^Started'
}

note_starts() {
    local machine
    for machine in $WEB; do
        starts_of "$machine" >"$SITE/$machine.starts"
    done
}

# expect_restarts COUNT…: how often each web server has restarted since the last check.
expect_restarts() {
    local machine
    for machine in $WEB; do
        expect $(($(<"$SITE/$machine.starts") + $1)) starts_of "$machine"
        shift
    done
    note_starts
}

# offered_version MACHINE PACKAGE
offered_version() {
    on "$1" sh -ec 'apt-get -qq update; apt-cache policy "$0"' "$2" | sed -n 's/ *Candidate: //p'
}

# publish_next PACKAGE…: publishes a version above all others. It asks m1, so the other machines' lists stay as they are.
publish_next() {
    publish_copies "$(offered_version m1 "$1")+1" : "$@"
}

# set_policy GROUP SETTING…
set_policy() {
    printf '%s\n' '[group]' "name = \"$1\"" '[policy]' "${@:2}" | rollcall group apply -f -
}

# deploy_first_app "GROUP NODES"…: deploys version 1 of the program of docs/guides/deploy.md.
deploy_first_app() {
    local members
    build_app 1
    rollcall package init ./build --name app --run ./server --check http://localhost:8080/
    for members; do
        rollcall deploy "${members% *}" ./build --nodes "${members#* }" --yes
    done
}

# docs/guides/change.md

prepare_config_changes() {
    local machine
    rollcall adopt web --nodes 'm[4-6]' --package nginx --check http://localhost/ --validate 'nginx -t' --yes
    set_policy web.default 'min_healthy_time = "1s"' 'healthy_deadline = "20s"'
    install_from_debian m1 ansible-core openssh-client jq
    install_from_debian "$WEB" openssh-server python3
    on_each "$WEB" systemctl start ssh
    on m1 sh -ec 'ssh-keygen -qN "" -t ed25519 -f .ssh/id_ed25519; echo "[web]" >inventory'
    for machine in $WEB; do
        echo "10.0.0.${machine#m} $machine" >>"$SITE/m1/etc/hosts"
        on m1 sh -ec 'ssh-keyscan $0 >>.ssh/known_hosts; echo $0 >>inventory' "$machine"
        on m1 cat .ssh/id_ed25519.pub | on "$machine" sh -ec 'mkdir -p .ssh; cat >.ssh/authorized_keys'
    done
}

headers_of() {
    curl -fsSI --noproxy '*' "http://10.0.0.${1#m}/"
}

expect_header() {
    local machine
    for machine in $WEB; do
        expect "*200 OK*$1*" headers_of "$machine"
    done
}

# docs/guides/channels.md

note_boots() {
    local machine
    for machine in $WEB; do boot_id "$machine" >"$SITE/$machine.boot"; done
}

expect_new_boots() {
    local machine
    for machine in $WEB; do has_rebooted "$machine" "$(<"$SITE/$machine.boot")"; done
}

# docs/guides/staging.md

# A night is complete only if the machines have a source of security updates.
prepare_staging() {
    set_policy web.staging 'min_healthy_time = "1s"'
    set_policy web.default 'min_healthy_time = "1s"'
    mkdir "$SITE/apt/test-security"
    sed -n '/^Package: base-files$/,/^$/p' "$SITE/apt/Packages" >"$SITE/apt/test-security/Packages"
    on_each "$WEB" sh -c 'echo "deb [trusted=yes] file:/srv/apt test-security/" >>/etc/apt/sources.list'
}

# run_night_of SCHEDULE: the calendar may have started an occurrence already.
run_night_of() {
    local EVENTUALLY_SECONDS=600 name=$1
    eventually rollcall schedule start "$name"
    eventually eval 'sleep 1; rollcall schedule list $name -o json | jq -e ".items[0].occurrences[0].status != \"running\""'
    expect "*$name * complete *" rollcall schedule list || { rollcall schedule list "$name"; return 1; }
}

# Only staging gets the new versions, and it reboots.
run_first_night_of_staging() {
    local before
    before=$(on m5 dpkg-query -W nginx libssl3t64)
    publish_next libssl3t64
    publish_next nginx nginx-common
    note_boots
    run_night_of staging
    has_rebooted m4 "$(<"$SITE/m4.boot")"
    run_night_of prod
    expect "$before" on m5 dpkg-query -W nginx libssl3t64
}

# The test can't wait for 20 hours. It removes the schedules, because the page goes on without them.
expect_production_to_follow() {
    publish_next libssl3t64
    publish_next nginx nginx-common
    rollcall schedule set prod --start 03:00 --length 3h --follow staging --min-age 1s --yes
    run_night_of prod
    expect_versions_of_staging nginx
    expect_versions_of_staging libssl3t64
    rollcall schedule remove prod
    rollcall schedule remove staging
}

# expect_too_early PACKAGE ARGUMENT…: the command demands a day's age, and production keeps its version of the package.
expect_too_early() {
    local before
    before=$(installed_version m5 "$1")
    [ "$before" != "$(installed_version m4 "$1")" ]
    fails ' 1d' rollcall "${@:2}" --min-age 1d --yes
    expect "$before" installed_version m5 "$1"
    eventually rollcall "${@:2}" --min-age 1s --dry-run
}

# expect_versions_of_staging PACKAGE: production has staging's version and runs it, although it is offered a newer one.
expect_versions_of_staging() {
    local machine staged
    staged=$(installed_version m4 "$1")
    for machine in m5 m6; do
        expect "$staged" installed_version "$machine" "$1"
        expect "$staged+1" offered_version "$machine" "$1"
        on "$machine" test /usr/sbin/nginx -ef "/proc/$(property "$machine" nginx MainPID)/exe"
        is_false grep -x nginx.service <(units_on_replaced_libraries "$machine")
    done
}

# Staging takes new versions, which the repository then replaces with newer ones. Production takes neither.
expect_no_substitute_for_a_dropped_version() {
    local before patch
    before=$(on_each "m5 m6" dpkg-query -W nginx libssl3t64)
    rollcall upgrade web.staging --yes >/dev/null
    patch=$(rollcall patch --nodes m4 --yes -o json | on m1 jq -r .rollout.rollout_id)
    publish_next libssl3t64
    publish_next nginx nginx-common
    rm "$SITE"/apt/nginx*_"$(installed_version m4 nginx)"_*.deb "$SITE/apt/libssl3t64_$(installed_version m4 libssl3t64)"_*.deb
    env -C "$SITE/apt" dpkg-scanpackages --multiversion . >"$SITE/apt/Packages" 2>/dev/null
    fails 'no source of this machine offers libssl3t64' rollcall patch --nodes 'm[5-6]' --like "$patch" --yes
    fails 'of nginx is offered to all members' rollcall upgrade web --from web.staging --yes
    expect "$before" on_each "m5 m6" dpkg-query -W nginx libssl3t64
}

# docs/extend/recipes.md

# Each answer names its server. /slow takes 8 s, and Debian's unit gives nginx 5 s to finish its requests.
prepare_haproxy() {
    install_from_debian m1 haproxy
    on m1 systemctl start haproxy
    on_each "$WEB" sh -ec 'head -c 8192 /dev/zero >/var/www/html/slow; echo "$0" >/etc/nginx/conf.d/test.conf; systemctl reload nginx' \
        'add_header X-Server $hostname; map $uri $rate { /slow 1k; default 0; } limit_rate $rate;'
}

# Only the web servers reach the status page, and they can change nothing through it.
expect_read_only_status() {
    # HAProxy closes the connection. curl's code depends on when it notices that.
    fails 'curl: [(]@(7|52|55|56)[)]' curl -fsS --noproxy '*' http://10.0.0.1:8404/
    expect '*st=DENY*' on m4 curl -sSi --data 's=m5&action=maint&b=web' http://10.0.0.1:8404/
}

# One client sends short requests, and three download slowly. Each request adds its result to /mnt/requests, in one write.
start_clients() {
    local path
    for path in '' slow slow slow; do
        on m1 systemd-run --quiet -p StandardOutput=null -p StandardError=append:/mnt/requests \
            stdbuf -eL curl -s --rate 20/s --max-time 60 -w '%{stderr}%{exitcode} %{http_code} %header{x-server}\n' "http://10.0.0.1/$path?[1-1000000]"
    done
    eventually expect 'm4 m5 m6' servers_in_use
}

servers_in_use() {
    tail -n 20 "$SITE/shared/requests" | cut -d' ' -f3 | sort -u | xargs
}

# All servers answer again, and no request has failed so far.
expect_no_failed_request() {
    : >"$SITE/now"
    eventually test "$SITE/shared/requests" -nt "$SITE/now"
    eventually expect 'm4 m5 m6' servers_in_use
    sort "$SITE/shared/requests" | uniq -c
    is_false grep -qv '^0 200 ' "$SITE/shared/requests"
}

# docs/guides/machines.md

# These keys are in three different shards.
expect_redis_to_take_writes() {
    local key
    for key in a b c; do
        expect OK on m1 redis-cli -c set "$key" repair
    done
}

# switch_off_drained MACHINE: Redis serves on, and the other member of the machine's shard gets no turn.
switch_off_drained() {
    local primary drain
    primary=m$(on "$1" redis-cli role | sed -n '2s/.*\.//p')
    shut_down "$1"
    expect_redis_to_take_writes
    drain=$(rollcall node drain "$primary" --yes --no-watch -o json | sed -n 's/.*"rollout_id": "\(.*\)".*/\1/p' | sed -n 1p)
    eventually expect '*primary without a replica*' rollcall explain "$drain"
    rollcall rollout abort "$drain"
    expect 'master*' on "$primary" redis-cli role
}

expect_replica_in_sync() {
    expect '*role:slave*master_link_status:up*' on "$1" redis-cli info replication
}

# docs/guides/upgrade-rollcall.md

# Rollcall has upgraded Redis, which m6 holds and m4 has not enabled. It has also deployed both programs of docs/guides/deploy.md.
prepare_removal() {
    on m6 apt-mark hold redis-server redis-tools
    on m4 systemctl --quiet disable redis-server
    set_policy redis.default 'min_healthy_time = "1s"'
    rollcall upgrade redis --yes
    deploy_first_app "app.default m[4-5]"
    on m4 sh -c 'echo kept >/var/lib/rollcall-node/svc/app.default/data/file'
    build_shop 1
    on m4 useradd --system shop
    printf '%s\n' '[Service]' User=shop ExecStart=/var/lib/rollcall-node/svc/shop.default/release/server \
        >"$SITE/m4/etc/systemd/system/shop.service"
    rollcall package init ./shop --name shop --check http://localhost:8081/
    rollcall deploy shop ./shop --nodes m4 --unit shop --yes
    service_processes >"$SITE/processes"
    expect 9 grep -c . "$SITE/processes"
}

service_processes() {
    local machine
    for machine in $ALL; do
        on "$machine" pgrep -lx 'redis-server|server' | sed "s/^/$machine /"
    done
}

expect_same_processes() {
    service_processes | diff "$SITE/processes" -
    expect_redis_to_take_writes
    WEB="m4 m5" expect_app 1
    expect 'secret 1' curl -fsS --noproxy '*' http://10.0.0.4:8081/
}

# expect_output_to_be_logged MACHINE: the supervised program can still write to its standard output.
expect_output_to_be_logged() {
    on "$1" sh -c 'echo without the agent >"/proc/$(pgrep -x server)/fd/1"'
    eventually grep -qx 'without the agent' "$SITE/$1/var/lib/rollcall-node/svc/app.default/logs/run.log"
}

expect_no_rollcall() {
    local machine
    for machine in $ALL; do
        is_false on "$machine" pgrep -l '^rollcall'
        expect '' on "$machine" find /etc /usr/bin /usr/sbin -name '*rollcall*'
        is_false on "$machine" test -e /var/lib/rollcall-coordinator
    done
}

expect_services_after_reboot() {
    shut_down "$1"
    boot "$1"
    eventually expect '*cluster_state:ok*' on "$1" redis-cli cluster info
    eventually expect 'secret 1' curl -fsS --noproxy '*' "http://10.0.0.${1#m}:8081/"
    expect_app_in_its_unit "$1"
    expect kept on "$1" sh -c 'cat "$(grep -z ^ROLLCALL_DATA_DIR= /proc/$0/environ | tr -d "\0" | cut -d= -f2)/file"' "$(property "$1" app MainPID)"
}

expect_app_in_its_unit() {
    eventually expect 1 curl -fsS --noproxy '*' "http://10.0.0.${1#m}:8080/"
    expect 'active 0' echo "$(property "$1" app ActiveState) $(property "$1" app NRestarts)"
    expect '' on "$1" systemctl list-units --no-legend 'rollcall-*.scope'
}

# The page has upgraded m6. On m5, which had no hold, apt needs no preparation.
expect_apt_to_upgrade_redis() {
    local machine
    on m5 sh -c 'apt-get -qq update && apt-get -qqy upgrade'
    for machine in m5 m6; do
        expect "$(installed_version m1 redis-server)+1" installed_version "$machine" redis-server
        on "$machine" test /usr/bin/redis-server -ef "/proc/$(property "$machine" redis-server MainPID)/exe"
    done
    expect '' on_each "$ALL" apt-mark showhold
}
