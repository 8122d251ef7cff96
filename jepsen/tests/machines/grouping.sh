# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086 # The machines expand the quoted text, adoption.sh reads MEMBERS, and lists are split into words.
# Which groups `discover` proposes. The cases need `start_cluster`, and only the last two depend on others.
# shellcheck source=/dev/null
. scheduled-upgrades.sh

FLOATING=10.0.0.100
LISTENER='/usr/bin/perl -MIO::Socket::INET -e "@all = IO::Socket::INET->new(LocalPort => shift, Listen => 5); sleep"'

# proposal_for UNIT [OPTION…]: the commands or the reasons, one on each line.
proposal_for() {
    { rollcall discover -o json "${@:2}" 2>/dev/null || true; } |
        jq -r --arg unit "$1.service" '.items[] | select(.units | index($unit)) | .command // .left_to_patch // .problem'
}

# groups_and_members: such as `nginx:m1,m2 redis:m3`.
groups_and_members() {
    rollcall group list -o json | jq -r '[.items[] | (.name | rtrimstr(".default")) + ":" + ([.members[].node_name] | join(","))] | sort | join(" ")'
}

# start_machine_daemons "MACHINE…"
start_machine_daemons() {
    install_from_debian "$1" postfix prometheus-node-exporter
    on_each "$1" sh -ec 'postconf inet_interfaces=all inet_protocols=ipv4; systemctl restart postfix prometheus-node-exporter'
}

# start_listed_units MACHINE: BIRD, a user's service, and a listener with the name of Docker, which can't run in these machines.
start_listed_units() {
    install_from_debian "$1" bird2 libpam-systemd
    printf '%s\n' 'router id 10.0.0.1;' 'protocol device {}' \
        'protocol bgp { local as 65001; neighbor 10.0.0.99 as 65002; passive on; ipv4 { import none; export none; }; }' >"$SITE/$1/etc/bird/bird.conf"
    printf '%s\n' '[Service]' "ExecStart=$LISTENER 2375" '[Install]' WantedBy=default.target >"$SITE/$1/etc/systemd/system/docker.service"
    sed 's/2375/8888/' "$SITE/$1/etc/systemd/system/docker.service" >"$SITE/$1/etc/systemd/user/notebook.service"
    on "$1" sh -ec 'systemctl restart bird; systemctl --quiet enable --now docker; systemctl --quiet --global enable notebook
        useradd --create-home --uid 1500 analyst; loginctl enable-linger analyst'
    eventually on "$1" bash -c 'true </dev/tcp/127.0.0.1/8888 && true </dev/tcp/127.0.0.1/179'
}

# start_memcached "MACHINE…"
start_memcached() {
    install_from_debian "$1" memcached
    on_each "$1" sh -ec "sed -i '/^-l /d' /etc/memcached.conf; systemctl restart memcached"
}

# serve_site "MACHINE…" NAME [LINE…]: beside Debian's default site.
serve_site() {
    local machine
    install_from_debian "$1" nginx
    for machine in $1; do
        printf '%s\n' 'server {' 'listen 80;' "server_name $2 www.$2;" 'root /var/www/html;' "${@:3}" '}' >"$SITE/$machine/etc/nginx/sites-enabled/$2.conf"
    done
    on_each "$1" systemctl restart nginx
}

# configure_keepalived MACHINE [LINE…]: the machine with the lowest number holds the address.
configure_keepalived() {
    cat >"$SITE/$1/etc/keepalived/keepalived.conf" <<END
global_defs {
    script_user root
    enable_script_security
}
vrrp_instance VI_1 {
    state BACKUP
    interface host0
    virtual_router_id 51
    priority $((110 - ${1#m}))
    advert_int 1
    virtual_ipaddress {
        $FLOATING/24
    }
$(printf '    %s\n' "${@:2}")
}
END
}

daemons_of_every_machine_are_shown_and_left_to_patch() {
    start_machine_daemons "m1 m2"
    expect machine_daemon proposal_for prometheus-node-exporter
    answers 0 "get no group*postfix.service on m1, m2: it is a usual daemon" discover --adopt --yes
    expect_not '*p[or]*' groups_and_members
}

units_that_a_patch_only_lists_are_not_adopted() {
    local unit
    start_listed_units m1
    for unit in user@1500 bird docker; do
        expect only_listed proposal_for $unit
    done
}

spared_unit_is_not_adopted() {
    install_from_debian m2 redis-server
    on m2 sh -ec 'sed -i "1i no_restart = [\"redis-server\"]" /etc/rollcall/node.toml; systemctl start redis-server; systemctl restart rollcall-node'
    EVENTUALLY_SECONDS=60 eventually expect only_listed proposal_for redis-server
}

unit_file_in_etc_gets_the_package_of_its_name() {
    start_memcached m1
    on m1 sh -ec 'cp /usr/lib/systemd/system/memcached.service /etc/systemd/system; systemctl daemon-reload'
    expect '*--nodes m1 --package memcached *' proposal_for memcached
}

excluded_service_is_not_adopted() {
    start_memcached m1
    answers 0 'upgrade` or a schedule updates*--exclude NAME' discover
    answers 0 "nothing matches no service*memcached.service on m1: --exclude names it" discover --adopt --yes --exclude 'MemCache*, nothing'
    expect_not '*memcached*' groups_and_members
}

connections_of_memcached() {
    on m1 bash -c 'exec 3<>/dev/tcp/127.0.0.1/11211; printf "stats\r\nquit\r\n" >&3; cat <&3' | awk '$2 == "total_connections" { print $3 + 0 }'
}

guessed_check_sees_the_listener_without_a_connection() {
    local before
    start_memcached m1
    before=$(eventually connections_of_memcached >/dev/null; connections_of_memcached)
    answers 0 "healthy" discover --nodes m1 --adopt --yes
    expect $((before + 1)) connections_of_memcached
    on m1 sh -ec 'sed -i "s/^-p 11211/-p 11212/" /etc/memcached.conf; systemctl restart memcached'
    eventually expect '*does not listen on port 11211*' rollcall group get memcached -o json
    answers 0 "healthy*or a schedule now updates its packages" adopt memcached --check 11212 --yes
}

staging_and_production_are_apart() {
    serve_site m1 staging.shop.test
    serve_site m2 shop.test
    expect $'*nginx --nodes m1 --pack nginx\n*nginx-2 --nodes m2 --pack nginx' proposal_for nginx
}

later_proxy_joins_its_partner_and_waits_while_that_is_down() {
    serve_site "m2 m3" shop.test
    answers 0 "nginx.default is adopted" discover --nodes m2 --adopt --yes
    expect 'rollcall adopt nginx.default --nodes m3' proposal_for nginx --nodes m3
    on m2 systemctl stop nginx
    answers 1 "may belong to nginx.default" discover --nodes m3 --adopt --yes
    on m2 systemctl start nginx
    eventually answers 0 healthy adopt nginx --yes
    answers 0 healthy discover --adopt --yes
    expect '*nginx:m2,m3*' groups_and_members
    answers 0 "needed_units*cron.service" adopt nginx --needs cron --yes
    answers 0 "nothing changed" adopt nginx --needs cron --yes
}

proxy_with_its_own_group_restarts_only_after_its_address_has_moved() {
    local before
    install_from_debian "m2 m3" keepalived
    configure_keepalived m2
    configure_keepalived m3
    on_each "m2 m3" systemctl restart keepalived
    eventually expect "*$FLOATING*" on m2 ip address
    answers 0 "--pack keepalived --needs nginx.service" discover --adopt --yes
    hurry nginx
    hurry keepalived
    publish_nginx "$(installed_version m1 nginx)+1"
    answers 0 "keepalived.default: drained*succeeded" upgrade nginx --yes
    expect '*Entering MASTER*' on m3 journalctl --unit keepalived

    eventually expect "*$FLOATING*" on m2 ip address
    before=$(process_of nginx m2)
    on m3 systemctl stop keepalived
    eventually answers 0 critical group get keepalived
    rollcall node hold m3 --reason test
    set_policy nginx 'max_unavailable = 2'
    rollcall rollout restart nginx
    rollcall rollout skip nginx --node m3
    eventually answers 0 "keepalived.default, which can't spare" explain nginx
    expect "$before" process_of nginx m2
    rollcall rollout stop nginx
    on m3 systemctl start keepalived
    rollcall node release m3
}

# count_installations PACKAGE VERSION: the machines that have ever unpacked it.
count_installations() {
    { grep -l " upgrade $1:.* $2\$" "$SITE"/m?/var/log/dpkg.log || true; } | wc -l
}

bad_version_reaches_one_machine_of_two_groups() {
    local bad
    expect '*nginx-2:m1 nginx:m2,m3*' groups_and_members
    bad=$(installed_version m1 nginx)+2
    publish_bad_nginx "$bad"
    set_schedule
    rollcall schedule start nightly
    EVENTUALLY_SECONDS=300 eventually expect '*same*version*has*failed*' eval 'rollcall explain nginx; rollcall explain nginx-2'
    expect 1 count_installations nginx "$bad"
}

GROUPING_CASES="daemons_of_every_machine_are_shown_and_left_to_patch units_that_a_patch_only_lists_are_not_adopted spared_unit_is_not_adopted
    unit_file_in_etc_gets_the_package_of_its_name excluded_service_is_not_adopted guessed_check_sees_the_listener_without_a_connection
    staging_and_production_are_apart later_proxy_joins_its_partner_and_waits_while_that_is_down
    proxy_with_its_own_group_restarts_only_after_its_address_has_moved bad_version_reaches_one_machine_of_two_groups"

run_grouping_cases() {
    local name MEMBERS="m1 m2 m3"
    start_cluster
    for name in $GROUPING_CASES; do
        echo "== $name"
        $name
    done
}
