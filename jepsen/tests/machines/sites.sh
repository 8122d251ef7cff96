# shellcheck shell=bash
# A proxy without a check of the user's is judged by the answers of its sites.
# shellcheck source=/dev/null
. adoption.sh

EXTENSION=php8.4-mbstring
SHOP_FAILS='https://shop.example/ at 127.0.0.1:443 answered 200 before the turn, and now answers'

# Beside Debian's default site: a shop in PHP, a site that is broken already, and one on the machine's own address.
start_shop() {
    local machine
    install_from_debian "$1" nginx php8.4-fpm $EXTENSION
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=other.example -keyout "$SITE/shared/key" -out "$SITE/shared/certificate" 2>/dev/null
    for machine in $1; do
        echo '<?php echo mb_strlen("shop");' >"$SITE/$machine/var/www/html/index.php"
        cat >"$SITE/$machine/etc/nginx/sites-enabled/shop" <<'CONFIG'
server { listen 443 ssl default_server; ssl_reject_handshake on; }
server { listen 80; server_name shop.example; return 301 https://$host$request_uri; }
server {
    listen 443 ssl;
    server_name shop.example;
    ssl_certificate /mnt/certificate;
    ssl_certificate_key /mnt/key;
    root /var/www/html;
    index index.php;
    location ~ \.php$ {
        include snippets/fastcgi-php.conf;
        fastcgi_pass unix:/var/run/php/php-fpm.sock;
    }
}
server { listen 80; server_name broken.example; return 503; }
CONFIG
        echo "server { listen 10.0.0.${machine#m}:8080; return 204; }" >"$SITE/$machine/etc/nginx/sites-enabled/internal"
    done
    on_each "$1" sh -c 'systemctl restart php8.4-fpm nginx'
    first_version=$(installed_version "$machine" $EXTENSION)
}

# publish_extension NUMBER EDIT
publish_extension() {
    publish_copies "$first_version+$1" "sed -i '/^Depends:/s/+$1)/)/g' DEBIAN/control; $2" $EXTENSION
}

# PHP starts without an extension that it can't load.
publish_broken_extension() { publish_extension "$1" 'truncate -s 0 usr/lib/php/*/mbstring.so'; }

# set_policy GROUP LINE
set_policy() { printf '[group]\nname = "%s.default"\n[policy]\nmin_healthy_time = "1s"\n%s\n' "$@" | rollcall group apply -f -; }

# fails_at_deadline GROUP PATTERN ARGUMENT…: only a command that must fail gets a short deadline.
fails_at_deadline() {
    set_policy "$1" 'healthy_deadline = "25s"'
    answers 1 "${@:2}"
    set_policy "$1" 'healthy_deadline = "5m"'
}

stop_last_rollout() { rollcall rollout stop "$(last_rollout)"; }
await_health() { eventually expect_not '*.default+( )@(critical|unknown)*' rollcall node list; }

shop_status() {
    curl -sk --noproxy '*' --resolve "shop.example:443:10.0.0.${1#m}" -o /dev/null -w '%{http_code}' https://shop.example/
}

# Sets $broken and $spared.
bad_patch_stops_at_the_first_server() {
    publish_broken_extension 1
    fails_at_deadline nginx "$SHOP_FAILS 500" patch --yes
    if [ "$(shop_status m1)" = 500 ]; then broken=m1 spared=m2; else broken=m2 spared=m1; fi
    expect 500 shop_status "$broken"
    expect 200 shop_status "$spared"
    answers 0 $EXTENSION quarantine list
    answers 0 'needed_units*php8.4-fpm.service' group get nginx
}

first_answers_outlast_a_power_cut_and_a_retry() {
    cut_power "$broken"
    boot "$broken"
    expect_nodes 2
    set_policy nginx 'healthy_deadline = "25s"'
    rollcall rollout retry "$(last_rollout)"
    fails_at_deadline nginx "$SHOP_FAILS 500" rollout status "$(last_rollout)" --watch --fail-on-pause --timeout 5m
    expect 200 shop_status "$spared"
    stop_last_rollout
    publish_extension 2 :
    answers 0 succeeded patch --yes
    expect 200 shop_status "$broken"
}

application_must_return_after_a_reboot() {
    on m2 systemctl disable php8.4-fpm
    fails_at_deadline nginx "$SHOP_FAILS 502" patch --nodes m2 --reboot always --accept no-autostart --yes
    stop_last_rollout
    on m2 systemctl enable --now php8.4-fpm
    await_health
}

discovered_nginx_is_judged_by_its_sites() {
    local MEMBERS="m1 m2"
    start_cluster
    start_shop "$MEMBERS"
    answers 0 healthy discover --adopt --yes
    bad_patch_stops_at_the_first_server
    first_answers_outlast_a_power_cut_and_a_retry
    application_must_return_after_a_reboot
}

patch_of_the_application_alone_fails_until_a_person_accepts_it() {
    set_policy nginx 'needed_units = []'
    publish_broken_extension 1
    fails_at_deadline nginx "neighbour unhealthy*$SHOP_FAILS 500" patch --yes
    stop_last_rollout
    answers 0 "$SHOP_FAILS 500" node get m2
    answers 0 succeeded run --nodes m2 --accept loss:nginx --yes -- true
    await_health
    publish_extension 2 :
    answers 0 succeeded patch --yes
}

upgrade_of_the_application_fails_and_rolls_back() {
    answers 0 healthy adopt php --nodes m2 --package $EXTENSION --unit php8.4-fpm.service --yes
    hurry php
    publish_broken_extension 3
    fails_at_deadline nginx "$SHOP_FAILS 500" upgrade php --yes
    rollcall rollback php --yes
    eventually expect 200 shop_status m2
    await_health
}

run_may_remove_a_site_but_not_break_it() {
    local run=(run --group nginx --reload --yes --) file=/etc/nginx/sites-enabled/internal
    fails_at_deadline nginx "http://10.0.0.2:8080/ answered 204*gives no answer" "${run[@]}" sed -i s/204/444/ $file
    stop_last_rollout
    answers 0 succeeded "${run[@]}" rm $file
    fails_at_deadline nginx "$SHOP_FAILS 403" run --group nginx --restart --yes -- sh -c 'echo "deny all;" >/etc/nginx/conf.d/deny.conf'
}

nginx_is_judged_in_the_turns_of_others() {
    local MEMBERS="m1 m2"
    start_cluster
    start_shop m2
    answers 0 healthy adopt nginx --nodes m2 --pack nginx --yes
    patch_of_the_application_alone_fails_until_a_person_accepts_it
    upgrade_of_the_application_fails_and_rolls_back
    run_may_remove_a_site_but_not_break_it
}

# sites_are_unknown_without UNIT FILE: the server on m2 goes on with the configuration that it has read.
sites_are_unknown_without() {
    expect_not '*are unknown*' rollcall run --nodes m2 --yes -- true
    on m2 mv "$2" "$2.away"
    answers 0 "the sites of $1.service are unknown: the agent can't read $2" run --nodes m2 --yes -- true
    on m2 mv "$2.away" "$2"
}

# The login page is behind a redirect. The command's reload returns before the new workers answer.
nginx_without_a_group_is_judged_after_a_reload_and_in_each_retry() {
    local MEMBERS="m1 m2" run failure='http://127.0.0.1:8082/ answered 401 before the turn, and now answers 502'
    local breaks='echo "return 502;" >/etc/nginx/login.conf' repairs='echo "return 401;" >/etc/nginx/login.conf'
    start_cluster
    install_from_debian m2 nginx
    echo 'server { listen 8082; location = / { return 302 /login; } location /login { include login.conf; } }' \
        >"$SITE/m2/etc/nginx/sites-enabled/login"
    on m2 sh -ec "$repairs; systemctl restart nginx; sed -i '1i serving_deadline = \"2s\"' /etc/rollcall/node.toml"
    on m2 systemctl restart rollcall-node
    eventually answers 0 succeeded run --nodes m2 --yes -- true
    sites_are_unknown_without nginx /etc/nginx/nginx.conf
    for _ in 1 2 3; do
        answers 1 "$failure" run --nodes m2 --yes -- sh -c "$breaks; systemctl reload nginx"
        answers 1 "$failure" rollout retry "$(last_rollout)" --watch --fail-on-pause --timeout 2m
        stop_last_rollout
        on m2 sh -ec "$repairs; systemctl restart nginx"
    done

    # The site breaks while the restarted unit soaks.
    answers 1 "$failure" run --nodes m2 --yes -- sh -c \
        "systemctl restart nginx; systemd-run --quiet sh -c 'sleep 2; $breaks; nginx -s reload'"
    stop_last_rollout
    on m2 sh -ec "$repairs; systemctl restart nginx"

    # The site breaks only in a lock between two tries.
    answers 1 'exit code 1' run --nodes m2 --yes -- sh -c "$breaks; test -e /mnt/second-try"
    run=$(last_rollout)
    fails "$failure" on m2 rollcall-node lock -- systemctl reload nginx
    touch "$SITE/shared/second-try"
    answers 1 "$failure" rollout retry "$run" --watch --fail-on-pause --timeout 2m
    on m2 sh -ec "$repairs; systemctl restart nginx"
    answers 0 succeeded rollout retry "$run" --accept loss:nginx --watch --fail-on-pause --timeout 2m
}

# One backend listens itself, and systemd starts the other on demand.
start_haproxy_with_local_backends() {
    install_from_debian m2 haproxy nginx
    echo 'server { listen 127.0.0.1:8080; root /var/www/html; if (-f /mnt/broken) { return 500; } }' >"$SITE/m2/etc/nginx/sites-available/default"
    printf '[Socket]\nListenStream=/var/lib/haproxy/admin-app.sock\n' >"$SITE/m2/etc/systemd/system/admin-app.socket"
    printf '[Service]\nExecStart=/usr/lib/systemd/systemd-socket-proxyd 127.0.0.1:8080\n' >"$SITE/m2/etc/systemd/system/admin-app.service"
    printf '%s\n' 'frontend public' 'bind :80' 'use_backend admin if { path_beg /admin }' 'use_backend shop if { hdr(host) -i shop.example }' \
        'backend shop' 'server local localhost:8080' 'backend admin' 'server local /admin-app.sock' >>"$SITE/m2/etc/haproxy/haproxy.cfg"
    on m2 sh -ec 'systemctl restart nginx admin-app.socket; systemctl restart haproxy'
}

haproxy_is_judged_unless_the_setting_is_off() {
    local MEMBERS="m1 m2" failure='http://shop.example/ at 127.0.0.1:80 answered 403 before the turn, and now answers 500'
    start_cluster
    start_haproxy_with_local_backends
    sites_are_unknown_without haproxy /etc/haproxy/haproxy.cfg
    answers 0 healthy adopt nginx --nodes m2 --pack nginx --set check_port=8080 --yes
    answers 0 healthy discover --adopt --yes
    hurry nginx
    set_policy haproxy 'healthy_deadline = "25s"'
    fails healthy_deadline on m2 rollcall-node lock -- touch /mnt/broken
    eventually answers 0 "$failure" node get m2
    head -n 1 "$SITE/m2/var/lib/rollcall-node/served/sites.json" | jq -e '.groups | keys == ["haproxy.default"]'
    answers 0 'needed_units*admin-app.service*nginx.service' group get haproxy
    set_policy haproxy 'healthy_deadline = "5m"'
    rm "$SITE/shared/broken"
    await_health

    rollcall node drain m2 --reason repair --yes
    touch "$SITE/shared/broken"
    rollcall node in m2 --no-watch
    eventually answers 0 "$failure" node get m2
    rm "$SITE/shared/broken"
    await_health

    answers 0 succeeded upgrade haproxy --set check_sites=false --yes
    # The comparison of the machine would find the backend's own site broken.
    answers 0 succeeded upgrade nginx --set check_sites=false --yes
    answers 0 succeeded run --group haproxy --yes -- touch /mnt/broken
}
