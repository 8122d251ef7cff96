# shellcheck shell=bash
# shellcheck disable=SC2016,SC2086 # The machines expand the quoted text, and lists of machines are split into words.
# An ordinary estate, which `discover --adopt` and a schedule keep patched. Each case builds on the one before.
#
#   m1       the peer; nginx and PHP for staging, memcached, BIRD, Docker and a user's service
#   m2, m3   nginx and PHP for production; a Redis primary and its replica
#   m4, m5   keepalived, which starts HAProxy on the holder; a MariaDB primary and its replica
#   all      postfix and node_exporter
# shellcheck source=/dev/null
. grouping.sh

MEMBERS="m1 m2 m3 m4 m5"
PHP=php8.4-fpm

start_shops() {
    local php=('index index.php;' 'location ~ \.php$ {' 'include snippets/fastcgi-php.conf;' 'fastcgi_pass unix:/run/php/php-fpm.sock;' '}')
    install_from_debian "m1 m2 m3" php-fpm
    serve_site m1 staging.shop.test "${php[@]}"
    serve_site "m2 m3" shop.test "${php[@]}"
    on_each "m1 m2 m3" sh -ec "echo '<?php echo 6 * 7;' >/var/www/html/index.php; systemctl restart $PHP"
}

start_redis_pair() {
    install_from_debian "m2 m3" redis-server
    echo 'replicaof 10.0.0.2 6379' >>"$SITE/m3/etc/redis/redis.conf"
    on_each "m2 m3" sh -ec "printf '%s\n' 'bind 0.0.0.0' 'requirepass shop' 'masterauth shop' 'save 900 1' >>/etc/redis/redis.conf
        systemctl restart redis-server"
}

start_mariadb_pair() {
    local machine
    install_from_debian "m4 m5" mariadb-server
    for machine in m4 m5; do
        printf '%s\n' '[mysqld]' 'bind-address = 0.0.0.0' "server-id = ${machine#m}" 'log_bin = mysql-bin' 'binlog_format = ROW' \
            'innodb_log_file_size = 8M' skip-name-resolve >"$SITE/$machine/etc/mysql/mariadb.conf.d/99-role.cnf"
    done
    printf '%s\n' read_only 'relay-log = relay-bin' >>"$SITE/m5/etc/mysql/mariadb.conf.d/99-role.cnf"
    on_each "m4 m5" systemctl restart mariadb
    on m4 mariadb -e "GRANT REPLICATION SLAVE ON *.* TO copy IDENTIFIED BY 'shop'; CREATE DATABASE shop; CREATE TABLE shop.orders (id INT)"
    on m5 mariadb -e "CHANGE MASTER TO MASTER_HOST='10.0.0.4', MASTER_USER='copy', MASTER_PASSWORD='shop'; START SLAVE"
}

start_balancers() {
    local machine
    install_from_debian "m4 m5" keepalived haproxy
    for machine in m4 m5; do
        printf '%s\n' 'listen shop' '    bind :80' '    option redispatch' '    server m2 10.0.0.2:80 check' '    server m3 10.0.0.3:80 check' \
            >>"$SITE/$machine/etc/haproxy/haproxy.cfg"
        configure_keepalived $machine 'notify_master "/usr/bin/systemctl start haproxy"' notify_{backup,fault}' "/usr/bin/systemctl stop haproxy"'
    done
    on_each "m4 m5" sh -ec 'systemctl --quiet disable --now haproxy; systemctl restart keepalived'
}

# ask_shop ADDRESS
ask_shop() {
    curl -fsS --max-time 10 --noproxy '*' --header 'Host: shop.test' "http://$1/"
}

# place_order NUMBER: the shop answers, and both replicas get this order beside all earlier ones.
place_order() {
    on m2 env REDISCLI_AUTH=shop redis-cli incr orders
    on m4 mariadb -e "INSERT INTO shop.orders VALUES ($1)"
    eventually expect "$1" on m3 env REDISCLI_AUTH=shop redis-cli get orders
    eventually expect "$1" on m5 mariadb -Ne 'SELECT COUNT(*) FROM shop.orders'
    eventually expect 42 ask_shop $FLOATING
}

start_estate() {
    start_cluster
    start_machine_daemons "$MEMBERS"
    start_listed_units m1
    start_memcached m1
    start_shops
    start_redis_pair
    start_mariadb_pair
    start_balancers
    place_order 1
}

discovery_adopts_each_service_with_its_partners() {
    local group
    answers 0 "--needs $PHP.service*keepalived.service starts and stops it" discover --adopt --yes
    expect 'keepalived:m4,m5 mariadb:m4,m5 memcached:m1 nginx-2:m2,m3 nginx:m1 redis:m2,m3' groups_and_members
    for group in $(groups_and_members); do hurry "${group%:*}"; done
    set_schedule
}

# publish_next MACHINE PACKAGE…: a version above the one on that machine. Dependencies on other packages keep their versions.
publish_next() {
    local edit=:
    [ $# != 2 ] || edit='sed -i "/^Depends:/s/+1)/)/g" DEBIAN/control'
    publish_copies "$(installed_version "$1" "$2")+1" "$edit" "${@:2}"
}

# Prints the machines on which apt has something to do.
machines_with_updates() {
    local machine
    for machine in $MEMBERS; do
        on "$machine" sh -c "apt-get -qq update; ! apt-get -s dist-upgrade | grep -q ^Inst || echo $machine"
    done
}

await_night() {
    EVENTUALLY_SECONDS=1200 eventually eval 'sleep 2; expect_not "running*" occurrences status'
    expect "$1*" occurrences status || { rollcall schedule list nightly; return 1; }
}

one_night_brings_every_update_and_loses_no_data() {
    local boot began=$SECONDS
    publish_next m1 postfix
    publish_next m1 bird2
    publish_next m1 memcached
    publish_next m1 nginx nginx-common
    publish_next m2 redis-server redis-tools
    publish_next m4 haproxy
    publish_next m4 keepalived
    publish_next m4 mariadb-server
    boot=$(boot_id m4)
    on_each "m2 m4" touch /run/reboot-required
    rollcall schedule start nightly
    await_night complete
    FIRST_NIGHT_SECONDS=$((SECONDS - began))
    expect '' machines_with_updates
    has_rebooted m4 "$boot"
    place_order 2
}

# This night waits for its window's end. The first had four times the work, so half its length suffices on a slow host too.
machine_that_is_off_holds_up_only_its_partner() {
    local old processes
    old=$(installed_version m1 libssl3t64)
    publish_next m1 libssl3t64
    processes=$(process_of mariadb m4; process_of keepalived m4)
    shut_down m5
    rollcall schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length $((100 + FIRST_NIGHT_SECONDS / 2))s --yes
    rollcall schedule start nightly
    await_night incomplete
    expect_installed libssl3t64 "$old+1" "$old+1" "$old+1" "$old"
    expect "$processes" eval 'process_of mariadb m4; process_of keepalived m4'
    expect 42 ask_shop $FLOATING
    expect $'m4: *m5*\nm5: *' jq -r '[.items[0].occurrences[0].left[] | "\(.node): \(.detail)"] | sort[]' <<<"$(rollcall schedule list nightly -o json)"

    boot m5
    set_schedule
    rollcall schedule start nightly
    await_night complete
    expect '' machines_with_updates
    place_order 3
}

bad_php_stops_at_the_first_machine() {
    local bad group
    bad=$(installed_version m1 $PHP)+1
    publish_copies "$bad" 'sed -i "/^Depends:/s/+1)/)/g" DEBIAN/control; echo auto_prepend_file=/missing >etc/php/8.4/fpm/conf.d/99-broken.ini' $PHP
    [ -n "${ROLLCALL_FULL:-}" ] || for group in nginx nginx-2; do set_policy $group 'healthy_deadline = "40s"'; done
    rollcall schedule start nightly
    EVENTUALLY_SECONDS=600 eventually eval 'sleep 2; answers 0 $PHP quarantine list'
    answers 1 "shop.test*500" status
    expect 1 count_installations $PHP "$bad"
    expect '*42*' eval 'ask_shop 10.0.0.2; ask_shop 10.0.0.3'
}

run_estate() {
    local name
    for name in start_estate discovery_adopts_each_service_with_its_partners one_night_brings_every_update_and_loses_no_data \
        machine_that_is_off_holds_up_only_its_partner bad_php_stops_at_the_first_machine; do
        echo "== $name, after $SECONDS s"
        $name
    done
}
