# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# A turn ends when the machine serves what it served, as cases for `run_cases` on m1 and m2. `shorten_deadline` comes first.
# shellcheck source=/dev/null
. whole-machine.sh
SERVED_FILE=/var/lib/rollcall-node/tasks/packages/served.json
PORT_CASES="shorten_deadline next_machine_waits_for_a_late_port lost_port_fails_the_patch_and_its_retry
    lost_port_fails_the_upgrade_of_a_neighbour moving_ports_and_drained_units_are_no_failure"
LOSS_CASES="shorten_deadline application_that_exits_with_0_fails_the_patch oneshot_that_fails_after_the_reboot_fails_the_patch
    lost_udp_port_and_unix_socket_fail_the_patch renamed_unit_must_listen_again containerd_follows_its_own_update"
SITE_CASES="shorten_deadline apache_with_a_broken_php_fails_the_patch nginx_must_keep_its_pages_with_and_without_a_group
    plan_claims_no_check_of_a_site_that_wants_a_password"
CONTAINER_CASES="shorten_deadline start_containers containers_that_come_and_go_are_no_failure
    container_must_get_its_health_back slow_first_health_check_is_awaited broken_runtime_stops_the_patch_at_the_first_reboot"

# add_listener MACHINE NAME LIBRARY SCRIPT: the unit loads the library, and its script may call `listen PORT`.
add_listener() {
    cp serving/listen.pl "$SITE/shared"
    printf '%s\n' 'listen() { exec perl /mnt/listen.pl "$@"; }' "$4" >"$SITE/shared/$2.sh"
    add_unit "$1" "$2" "Environment=LD_PRELOAD=/usr/lib/$3.so" "ExecStart=/bin/sh /mnt/$2.sh"
}

listens() { grep -qE ":$(printf %04X $2) 0+:0000 0A" <(on "$1" cat /proc/net/tcp); }

# patch_fails PATTERN ARGUMENT…
patch_fails() {
    start_patch "${@:2}"
    answers 1 "$1" rollout status "$patch" --watch --fail-on-pause
}

# withdraw_patch LIBRARY: ends the failed patch, and takes its version off the source.
withdraw_patch() {
    rollcall rollout stop "$patch"
    withdraw "$1" 2
}

next_machine_waits_for_a_late_port() {
    local machine
    pending_library liblate "$MEMBERS"
    for machine in $MEMBERS; do
        add_listener $machine late liblate '[ ! -e /mnt/late ] || { echo down >>/mnt/late; sleep 14; echo up >>/mnt/late; }; listen 8001'
        eventually listens $machine 8001
    done
    touch "$SITE/shared/late"
    answers 0 succeeded patch --yes
    expect 'down up down up' xargs -a "$SITE/shared/late"
    is_false test -e "$SITE/shared/connections"
    for machine in $MEMBERS; do remove_unit $machine late; done
}

lost_port_fails_the_patch_and_its_retry() {
    local failure='deaf.service listened on port 8002 before the turn*quitter.service listened on port 8003*serving_deadline of 20s'
    pending_library libdeaf m2 '[ -z "$2" ] || touch /mnt/deaf'
    add_listener m2 deaf libdeaf '[ ! -e /mnt/deaf ] || exec sleep infinity; listen 8002'
    add_listener m2 quitter libdeaf '[ ! -e /mnt/deaf ] || exec sleep 3; listen 8003'
    eventually listens m2 8002
    eventually listens m2 8003
    patch_fails "$failure"
    cut_power m2
    boot m2
    expect_nodes 2
    rollcall rollout retry "$patch"
    answers 1 "$failure*retry $patch --accept loss:deaf.service,loss:quitter.service" rollout status "$patch" --watch --fail-on-pause
    rollcall rollout retry "$patch" --accept loss:deaf.service,loss:quitter.service
    answers 0 succeeded rollout status "$patch" --watch --fail-on-pause
    remove_unit m2 deaf quitter
}

lost_port_fails_the_upgrade_of_a_neighbour() {
    daemon shop 1
    library libshop 1
    install_shipped m2 shop libshop
    adopt_unit shop m2 shop shop
    add_listener m2 admin libshop 'perl /mnt/listen.pl 8004 & echo $! >/run/admin.pid; exec sleep infinity'
    eventually listens m2 8004
    daemon shop 2 'kill "$(cat /run/admin.pid)" || :'
    answers 1 "admin.service listened on port 8004 before the turn" upgrade shop --yes
    rollcall rollback shop --yes
    withdraw shop 2
    remove_unit m2 admin
}

moving_ports_and_drained_units_are_no_failure() {
    daemon front 1
    pending_library libmoving m2 '[ -z "$2" ] || touch /run/reboot-required'
    install_shipped m2 front
    on m2 systemctl --quiet enable --now front
    add_listener m2 moving libmoving 'listen 0'
    add_listener m2 guest libmoving '[ -e /mnt/drained ] || perl /mnt/listen.pl 8005 & exec sleep infinity'
    add_listener m2 manual libmoving 'listen 8006'
    on m2 systemctl --quiet disable manual
    answers 0 healthy adopt front --nodes m2 --package front --unit front.service --yes \
        --drain 'touch /mnt/drained; systemctl restart guest' --undrain 'rm /mnt/drained; systemctl restart guest'
    hurry front
    eventually listens m2 8005
    answers 0 succeeded patch --yes --accept no-autostart
    eventually listens m2 8005
    is_false listens m2 8006
    remove_unit m2 moving guest
}

# The script's `await_restart UNIT` returns once that unit has started again.
AWAIT_RESTART='await_restart() {
    run() { systemctl show --value --property InvocationID "$1"; }
    until systemctl --quiet is-active "$1"; do sleep 0.2; done
    first=$(run "$1")
    while [ "$(run "$1")" = "$first" ]; do sleep 0.2; done
}'

application_that_exits_with_0_fails_the_patch() {
    library libsteady 1
    install_shipped m2 libsteady
    pending_library libdatabase m2
    add_listener m2 database libdatabase 'listen 8010'
    add_listener m2 application libsteady "$AWAIT_RESTART; listen 8011 & await_restart database"
    eventually listens m2 8011
    patch_fails 'application.service listened on port 8011 before the turn'
    withdraw_patch libdatabase
    remove_unit m2 database application
}

oneshot_that_fails_after_the_reboot_fails_the_patch() {
    add_unit m2 firewall Type=oneshot RemainAfterExit=yes 'ExecStart=/bin/test ! -e /mnt/bad-rules'
    pending_library libfirewall m2 '[ -z "$2" ] || touch /mnt/bad-rules /run/reboot-required'
    patch_fails 'firewall.service has failed'
    withdraw_patch libfirewall
    remove_unit m2 firewall
}

lost_udp_port_and_unix_socket_fail_the_patch() {
    pending_library libmute m2 '[ -z "$2" ] || touch /mnt/mute'
    add_listener m2 logger libmute '[ ! -e /mnt/mute ] || exec sleep infinity; listen udp:514'
    add_listener m2 server libmute '[ ! -e /mnt/mute ] || exec sleep infinity; listen /run/server.sock'
    eventually on m2 sh -c 'grep -q :0202 /proc/net/udp && [ -S /run/server.sock ]'
    patch_fails 'logger.service listened on UDP port 514 before the turn*server.service listened on /run/server.sock'
    withdraw_patch libmute
    remove_unit m2 logger server
}

# renamed VERSION COMMAND: each version of the package has a unit with another name.
renamed() {
    package renamed "$1"
    printf '%s\n' '[Install]' WantedBy=multi-user.target '[Service]' "ExecStart=$2" | with_file "/usr/lib/systemd/system/name$1.service"
    before_removal="systemctl disable --now name$1"
    after_install="systemctl daemon-reload; systemctl enable name$1; systemctl start name$1"
    ship
    index_packages
}

renamed_unit_must_listen_again() {
    renamed 1 '/usr/bin/perl /mnt/listen.pl 8012'
    install_shipped m2 renamed
    on m2 systemctl --quiet enable --now name1
    eventually listens m2 8012
    renamed 2 '/usr/bin/perl /mnt/listen.pl 8012'
    answers 0 succeeded patch --yes
    listens m2 8012
    renamed 3 '/bin/sleep infinity'
    patch_fails 'name2.service listened on port 8012 before the turn'
    rollcall rollout stop "$patch"
}

# The package `containerd` only has a unit of that name, and `docker` is one that needs it.
containerd_follows_its_own_update() {
    local boot
    daemon containerd 1
    install_shipped m2 containerd
    printf '%s\n' '[Service]' KillMode=process | install -D -m 644 /dev/stdin "$SITE/m2/etc/systemd/system/containerd.service.d/kill.conf"
    on m2 sh -ec 'systemctl daemon-reload; systemctl --quiet enable --now containerd'
    boot=$(boot_id m2)
    daemon containerd 2
    answers 0 succeeded patch --yes
    expect "2 $boot" eval 'echo "$(on m2 cat /run/containerd.version) $(boot_id m2)"'

    add_unit m2 docker 'ExecStart=/bin/sleep infinity' '[Unit]' Requires=containerd.service
    daemon containerd 3
    answers 0 'containerd.service needs its new version*succeeded' patch --yes
    has_rebooted m2 "$boot"
    expect 3 on m2 cat /run/containerd.version
}

shop_status() { curl -s --noproxy '*' -H 'Host: shop.example' -o /dev/null -w '%{http_code}\n' "http://10.0.0.${1#m}/"; }

# Apache still serves its earlier configuration, but can't list its virtual hosts. The default site is checked all the same.
apache_with_a_broken_config_has_unknown_sites() {
    local broken=$SITE/m2/etc/apache2/conf-enabled/broken.conf rollout
    echo NoSuchDirective >"$broken"
    answers 1 'http://127.0.0.1:80/ answered 200 before the turn' run --nodes m2 --yes -- chmod 0 /var/www/html
    rollout=$(last_rollout)
    answers 0 "the sites of apache2.service are unknown: Apache can't list" logs "$rollout" m2
    rollcall rollout stop "$rollout"
    on m2 chmod 755 /var/www/html
    pending_library libunchecked m2
    answers 0 'not fully checked: the sites of apache2.service are unknown' patch --nodes m2 --yes
    answers 0 '1 update; not fully checked' rollout status "$(last_rollout)"
    rm "$broken"
}

apache_with_a_broken_php_fails_the_patch() {
    local machine version extension=php8.4-mbstring
    install_from_debian "$MEMBERS" apache2 php8.4-fpm $extension
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=tls.example -keyout "$SITE/shared/key" -out "$SITE/shared/certificate" 2>/dev/null
    printf '%s\n' 'SSLEngine on' 'SSLCertificateFile /mnt/certificate' 'SSLCertificateKeyFile /mnt/key' >"$SITE/shared/tls.conf"
    for machine in $MEMBERS; do
        mkdir "$SITE/$machine/var/www/shop"
        echo '<?php echo mb_strlen("shop");' >"$SITE/$machine/var/www/shop/index.php"
        printf '%s\n' '<VirtualHost *:80>' 'ServerName shop.example' 'DocumentRoot /var/www/shop' '</VirtualHost>' \
            '<VirtualHost *:80>' 'ServerName broken.example' 'Redirect 503 /' '</VirtualHost>' \
            'Listen 8443' '<VirtualHost *:8443>' 'ServerName tls.example' 'DocumentRoot /var/www/shop' 'Include /mnt/tls.conf' '</VirtualHost>' \
            >"$SITE/$machine/etc/apache2/sites-enabled/shop.conf"
    done
    on_each "$MEMBERS" sh -ec 'a2enmod -q proxy_fcgi ssl; a2enconf -q php8.4-fpm; systemctl restart php8.4-fpm apache2' >/dev/null
    answers 0 succeeded patch --nodes m2 --reboot always --yes
    expect_not '*are unknown*' rollcall logs "$(last_rollout)" m2
    apache_with_a_broken_config_has_unknown_sites
    version=$(installed_version m2 $extension)
    publish_copies "$version+1" "sed -i '/^Depends:/s/+1)/)/g' DEBIAN/control; truncate -s 0 usr/lib/php/*/mbstring.so" $extension
    patch_fails 'apache2.service: http://shop.example/ at 127.0.0.1:80 answered 200 before the turn, and now answers 500*https://tls.example/'
    expect '200 500' eval "for machine in $MEMBERS; do shop_status \$machine; done | sort | xargs"
    rollcall rollout stop "$patch"
    rm "$SITE/apt/$extension"_*+1_*
    index_packages
    on_each "$MEMBERS" systemctl --quiet disable --now apache2 php8.4-fpm
}

# breaks_site NAME PATTERN: an update makes the file /run/NAME, which nginx reads at each request.
breaks_site() {
    pending_library "lib$1$round" m2 "[ -z \"\$2\" ] || touch /run/$1"
    patch_fails "$2"
    on m2 rm "/run/$1"
    withdraw_patch "lib$1$round"
}

nginx_must_keep_its_pages_with_and_without_a_group() {
    local round
    install_from_debian m2 nginx
    cat >"$SITE/m2/etc/nginx/sites-available/default" <<'CONFIG'
server { listen 8081; if (-f /run/gone) { return 404; } return 200; }
server { listen 8082; return 302 http://$host:8083/login; }
server { listen 8083; location = /login { if (-f /run/crash) { return 500; } return 200; } location / { return 403; } }
CONFIG
    on m2 systemctl restart nginx
    for round in alone grouped; do
        breaks_site gone 'http://127.0.0.1:8081/ answered 200 before the turn, and now answers 404'
        breaks_site crash 'http://127.0.0.1:8082/ answered 200 before the turn, and now answers 500'
        [ $round = alone ] || break
        answers 0 healthy adopt nginx --nodes m2 --pack nginx --yes
        printf '%s\n' '[group]' 'name = "nginx.default"' '[policy]' 'min_healthy_time = "1s"' 'healthy_deadline = "20s"' | rollcall group apply -f -
    done
    eventually expect_not '*.default+( )@(critical|unknown)*' rollcall node list
    answers 1 'answered 200 before the turn, and now answers 404' run --group nginx --yes -- touch /run/gone
    rollcall rollout stop "$(last_rollout)"
    on m2 rm /run/gone
    eventually expect_not '*.default+( )@(critical|unknown)*' rollcall node list
}

plan_claims_no_check_of_a_site_that_wants_a_password() {
    local plan=(patch --dry-run --nodes m2 --reboot always)
    answers 0 "nginx.default: *verified by the sites" "${plan[@]}"
    echo 'server { listen 8081; return 401; }' >"$SITE/m2/etc/nginx/sites-available/default"
    on m2 systemctl restart nginx
    expect_not '*verified by the sites*' rollcall "${plan[@]}"
}

# run_container MACHINE NAME OPTION…: it runs the machine's own `sleep`. The machine may not load the device filter of
# an unprivileged container. systemd creates it, so that it gets no capability which a later start would lack.
run_container() {
    on "$1" systemd-run --quiet --wait --property KillMode=process \
        podman run --detach --privileged --name "$2" "${@:3}" --rootfs /srv/image /usr/bin/sleep infinity
}

start_containers() {
    local machine
    install_from_debian "$MEMBERS" podman crun
    for machine in $MEMBERS; do
        mkdir -p "$SITE/$machine"/srv/image/{usr,mnt}
        ln -s usr/bin usr/lib usr/lib64 "$SITE/$machine/srv/image"
        printf '%s\n' '[storage]' 'driver = "vfs"' 'runroot = "/run/containers/storage"' 'graphroot = "/var/lib/containers/storage"' \
            >"$SITE/$machine/etc/containers/storage.conf"
        printf '%s\n' '[containers]' 'keyring = false' 'pids_limit = 0' 'netns = "host"' 'default_sysctls = []' 'default_ulimits = []' \
            'volumes = ["/usr:/usr:ro", "/mnt:/mnt:ro"]' '[engine]' 'stop_timeout = 1' >"$SITE/$machine/etc/containers/containers.conf"
        on $machine systemctl --quiet enable podman-restart
        run_container $machine shop --restart always --health-cmd '[ ! -e /mnt/sick ]' --health-interval 1s --health-retries 1
        add_unit $machine worker Environment=PODMAN_SYSTEMD_UNIT=%n \
            'ExecStart=/usr/bin/podman run --privileged --replace --name worker --rootfs /srv/image /usr/bin/sleep infinity' 'ExecStop=/usr/bin/podman stop worker' \
            SuccessExitStatus=137
    done
    for machine in $MEMBERS; do eventually expect healthy on $machine podman inspect --format '{{.State.Health.Status}}' shop; done
}

containers_that_come_and_go_are_no_failure() {
    run_container m2 passing --rm
    run_container m2 pod --restart unless-stopped --label io.kubernetes.pod.name=pod
    answers 0 "except those below*waits until these containers*shop (podman) on m1, m2*does not check*passing (podman) on m2" discover
    pending_library libboot m2 '[ -z "$2" ] || { podman rm --force pod; touch /run/reboot-required; }'
    answers 0 succeeded patch --yes
    expect 'shop worker' eval "on m2 podman ps --format '{{.Names}}' | sort | xargs"
    expect 'shop:true worker:false' eval "jq -r '.containers[] | \"\(.name):\(.is_healthy)\"' $SITE/m2$SERVED_FILE | sort | xargs"
}

container_must_get_its_health_back() {
    pending_library libsick m2 '[ -z "$2" ] || { touch /mnt/sick; podman healthcheck run shop || :; }'
    patch_fails 'the podman container shop ran before the turn, and now its health is unhealthy'
    rm "$SITE/shared/sick"
    rollcall rollout retry "$patch"
    answers 0 succeeded rollout status "$patch" --watch --fail-on-pause
}

# Its health is `starting` for longer than the agent's deadline.
slow_first_health_check_is_awaited() {
    local boot
    boot=$(boot_id m2)
    run_container m2 slow --restart always --health-cmd '[ ! -e /mnt/warming ]' --health-interval 1s --health-start-period 90s
    eventually expect healthy on m2 podman inspect --format '{{.State.Health.Status}}' slow
    pending_library libslow m2 '[ -z "$2" ] || touch /mnt/warming /run/reboot-required'
    (eventually has_rebooted m2 "$boot" && sleep 45 && rm "$SITE/shared/warming") &
    answers 0 succeeded patch --yes
    is_false test -e "$SITE/shared/warming"
    wait $!
    on m2 podman rm --force slow
}

broken_runtime_stops_the_patch_at_the_first_reboot() {
    local machine
    for machine in $MEMBERS; do remove_unit $machine worker; done
    pending_library libruntime "$MEMBERS" '[ -z "$2" ] || { ln -sf false /usr/bin/crun; touch /run/reboot-required; }'
    start_patch
    # The machine with the CLI may reboot.
    EVENTUALLY_SECONDS=200 eventually answers 1 'the podman container shop ran before the turn, and now' \
        rollout status "$patch" --watch --fail-on-pause
    expect 1 eval "for machine in $MEMBERS; do on \$machine pgrep -xf '/usr/bin/sleep infinity' || :; done | wc -l"
}
