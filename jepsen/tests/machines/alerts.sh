# shellcheck shell=bash
# shellcheck disable=SC2016 # The machines expand the quoted text.
# The situations of docs/extend/alertmanager.md. Each Alertmanager pages a receiver on its machine's loopback.
MONITORS="m1 m2"

install_monitoring() {
    local machine
    install_from_debian "$ALL" prometheus-redis-exporter
    install_from_debian "$MONITORS" prometheus-alertmanager
    install_from_debian m1 prometheus
    # Redis takes three seconds to start, as with a small dataset. It does not start while the file `broken` exists.
    on_each "$ALL" sh -ec 'mkdir -p /etc/systemd/system/redis-server.service.d
        printf "%s\n" "[Service]" "ExecStartPre=+/bin/sleep 3" "ExecStartPre=+/usr/bin/test ! -e /etc/redis/broken" \
            >/etc/systemd/system/redis-server.service.d/slow.conf
        systemctl daemon-reload
        systemctl restart prometheus-redis-exporter'
    for machine in $MONITORS; do
        start_alertmanager "$machine"
    done
    on m1 systemd-run --quiet --unit load perl /mnt/redis-load.pl
}

start_alertmanager() {
    cp pager.pl redis-load.pl "$SITE/shared"
    cat >"$SITE/$1/etc/prometheus/alertmanager.yml" <<'END'
route:
  receiver: pager
  group_by: ['...']
  group_wait: 0s
  group_interval: 1s
  repeat_interval: 5s
  routes: [{ matchers: [alertname=Watchdog], receiver: nobody }]
receivers: [{ name: nobody }, { name: pager, webhook_configs: [{ url: "http://127.0.0.1:9099/", send_resolved: false }] }]
END
    echo "ARGS='--cluster.listen-address=10.0.0.${1#m}:9094 --cluster.peer=10.0.0.1:9094 --cluster.peer=10.0.0.2:9094 --cluster.peer-timeout=1s'" \
        >"$SITE/$1/etc/default/prometheus-alertmanager"
    mkdir "$SITE/$1/etc/systemd/system/prometheus-alertmanager.service.d"
    printf '[Service]\nRestart=no\n' >"$SITE/$1/etc/systemd/system/prometheus-alertmanager.service.d/test.conf"
    on "$1" systemd-run --quiet --unit pager perl /mnt/pager.pl
    on "$1" sh -ec 'systemctl daemon-reload; systemctl restart prometheus-alertmanager'
}

# Corrects the shards, which redis-cli assigns at random, and shortens the times.
start_monitoring() {
    local machine first_slot
    for machine in $ALL; do
        first_slot=$(on "$machine" redis-cli cluster nodes |
            awk '{ slots[$1] = $9 } /myself/ { id = $4 == "-" ? $1 : $4 } END { print slots[id] + 0 }')
        sed -i "s/node: $machine, shard: shard-[0-9]*/node: $machine, shard: shard-$first_slot/" "$SITE/m1/etc/prometheus/prometheus.yml"
    done
    on m1 sh -ec 'cd /etc/prometheus
        promtool check config prometheus.yml
        sed -i s/15s/1s/g prometheus.yml
        sed -i "s/for: 30s/for: 0s/; s/for: [12]m/for: 3s/; s/\[1m\]/[5s]/" redis-rules.yml
        echo "ARGS=--rules.alert.resend-delay=2s" >/etc/default/prometheus
        systemctl restart prometheus'
    eventually expect 6 query 'count(redis_up == 1)'
    eventually expect 6 query 'count(rate(redis_errors_total{err="ERR"}[5s]) > 0)'
    for machine in $MONITORS; do
        eventually expect '*Watchdog*' alerts_of "$machine" alertname=Watchdog
    done
    expect_page_without_a_silence
}

# query EXPRESSION: prints its first value.
query() {
    curl -fsS --noproxy '*' http://10.0.0.1:9090/api/v1/query --data-urlencode "query=$1" | sed -n 's/.*"value":\[[0-9.]*,"\([^"]*\)".*/\1/p'
}

# alerts_of MONITOR MATCHER: prints the matching alerts of that machine's Alertmanager.
alerts_of() {
    curl -fsS --noproxy '*' --get "http://10.0.0.${1#m}:9093/api/v2/alerts" --data-urlencode "filter=$2"
}

pages() {
    cat "$SITE"/m[12]/var/log/pages
}

# Waits until only the heartbeat fires and nothing is silenced, and then empties the record of the pages.
forget_pages() {
    local machine
    eventually expect '' query 'count(ALERTS{alertname!="Watchdog"})'
    for machine in $MONITORS; do
        eventually expect '[[]]' alerts_of "$machine" 'alertname!=Watchdog'
        eventually expect '' on "$machine" amtool --alertmanager.url=http://127.0.0.1:9093 silence query --quiet
        : >"$SITE/$machine/var/log/pages"
    done
    date +%s >"$SITE/quiet-since"
}

expect_page_without_a_silence() {
    forget_pages
    on m6 rollcall-node lock -- systemctl restart redis-server
    eventually expect '*RedisDown m6*' pages
    forget_pages
}

hurry_alerts() {
    rollcall alertmanager set --grace 8s --min-uptime 5s
    printf '[group]\nname = "redis.default"\n[policy]\nmin_healthy_time = "1s"\nhealthy_deadline = "20s"\nalert_watch_time = "10s"\n' |
        rollcall group apply -f -
}

# Prometheus has fired for every member and for its neighbours, and no page has arrived.
expect_alerts_without_a_page() {
    local range
    range=$(($(date +%s) - $(cat "$SITE/quiet-since")))s
    expect 6 query "count(count_over_time(ALERTS{alertname='RedisDown', alertstate='firing'}[$range]))"
    expect '[1-6]' query "count(count_over_time(ALERTS{alertname='RedisReplicaMissing', alertstate='firing'}[$range]))"
    expect '' pages
    forget_pages
}

patch_without_a_page() {
    publish_openssl
    rollcall patch --yes
    expect_alerts_without_a_page
}

# Prints a version above all that the source offers.
next_redis_version() {
    on m1 apt-get -qq update
    on m1 apt-cache madison redis-server |
        awk 'NR == 1 { print match($3, /\+[0-9]+$/) ? substr($3, 1, RSTART) (substr($3, RSTART + 1) + 1) : $3 "+1" }'
}

# The load sends one wrong command and one ECHO in a hundred. This release does not know ECHO.
publish_redis_with_errors() {
    installed_version m1 redis-server >"$SITE/good-version"
    cat "$SITE"/m?/var/log/redis/redis-server.log | grep -c 'Running mode=cluster' >"$SITE/start-count"
    publish_copies "$(next_redis_version)" \
        'find . -name redis-server.service -exec sed -i "/^ExecStart=/s/$/ --rename-command ECHO HIDDEN/" {} +' redis-server redis-tools
}

# One member has started twice: with the release, and without it.
expect_rollback_after_one_member() {
    local machine
    eventually expect '*rolled back*1 of 1 back*' rollcall rollout status redis
    expect '*RedisErrorRate*' pages
    for machine in $ALL; do
        expect "$(cat "$SITE/good-version")" installed_version "$machine" redis-server
    done
    expect $(($(cat "$SITE/start-count") + 2)) eval 'cat "$SITE"/m?/var/log/redis/redis-server.log | grep -c "Running mode=cluster"'
    forget_pages
}

break_a_member() {
    on_each "$ALL" touch /etc/redis/broken
    fails 'rollcall explain ' rollcall rollout restart redis --watch --fail-on-pause && eventually expect '*RedisDown*' pages
}

# expect_page_for_a_member_that_stays_down [WRAPPER…]
expect_page_for_a_member_that_stays_down() {
    "$@" break_a_member
    on_each "$ALL" sh -ec 'rm /etc/redis/broken; systemctl reset-failed redis-server; systemctl start redis-server'
    rollcall rollout stop redis
    forget_pages
}

leader() {
    rollcall cluster status -o json | perl -0ne 'print "m$1" if /\{[^{}]*?"address": *"10\.0\.0\.(\d)[^{}]*"leader": *true/'
}

# kill_in_the_next_turn MONITOR: when a Redis is down, kills the leader and that machine's Alertmanager. If the turn is
# on that machine, it kills the other one, because a unit that fails in a machine's turn fails the step.
kill_in_the_next_turn() {
    local leader monitor=$1
    leader=$(leader)
    eventually expect '[1-6]' query 'count(redis_up == 0)'
    if [[ -n $(query "redis_up{node='$monitor'} == 0") ]]; then
        monitor=m$((3 - ${monitor#m}))
    fi
    echo "$monitor" >"$SITE/killed-monitor"
    on "$monitor" systemctl kill --signal KILL prometheus-alertmanager
    on "$leader" systemctl kill --signal KILL rollcall-coordinator
}

# with_kills MONITOR COMMAND…: the Alertmanager stays down until the command has ended.
with_kills() {
    local killer monitor code=0
    kill_in_the_next_turn "$1" &
    killer=$!
    "${@:2}" || code=$?
    wait $killer
    monitor=$(cat "$SITE/killed-monitor")
    expect failed on "$monitor" systemctl is-active prometheus-alertmanager
    on "$monitor" systemctl start prometheus-alertmanager
    return $code
}

repeat_with_kills() {
    publish_redis "$(next_redis_version)"
    with_kills m1 rollcall upgrade redis --yes
    expect_alerts_without_a_page
    publish_redis_with_errors
    with_kills m2 fails '@(rolled back|RedisErrorRate)' rollcall upgrade redis --yes
    expect_rollback_after_one_member
    expect_page_for_a_member_that_stays_down with_kills m1
}

start_rollout_during_an_incident() {
    local machine
    for machine in $MONITORS; do
        on "$machine" amtool --alertmanager.url=http://127.0.0.1:9093 alert add DatabaseOutage severity=incident
    done
    publish_redis "$(next_redis_version)"
    rollcall upgrade redis --yes --no-watch
}
