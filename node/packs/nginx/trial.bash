# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Two servers with TLS. They keep no data, so a write is a request.
packages='nginx libpcre2-8-0 zlib1g'
client_packages=curl
member_count=2
cases='upgrade rollback reload restart patch drain dead'
config_file=/etc/nginx/conf.d/trial.conf
traps='library_patch slow_request_outlasts_upgrade old_workers_hold_up_nothing kills_are_harmless unit_with_variables invalid_configuration'
cases_without_failures="upgrade rollback reload run return twice ${traps/kills_are_harmless/}"
max_gap=3

set_up() {
    on_each "$MEMBERS" sh -ec 'truncate -s 200M /var/www/html/large; echo "server { listen 443 ssl; listen 8080; root /var/www/html;
        location = /endless { limit_rate 4k; alias /var/www/html/large; }
        index index.nginx-debian.html; ssl_certificate /mnt/tls/tls.crt; ssl_certificate_key /mnt/tls/tls.key; }" >/etc/nginx/conf.d/trial.conf
        systemctl restart nginx'
}

write() { curl -fsS --cacert /mnt/tls/ca.crt "https://$1/${3:-}"; }
stay_connected() { hold_request "$1" 8080 /endless; }

library_patch() { patch_library_of /usr/sbin/nginx libpcre2-8-0; }

# Reads slowly until /mnt/upgraded exists. At that rate the file lasts longer than the upgrade's timeout.
download_until_upgraded() {
    write "$1" 0 large | {
        until [ -e /mnt/upgraded ]; do
            [ "$(head -c 256K | wc -c)" != 0 ] || exit 1
            touch /mnt/downloading
            sleep 1
        done
        cat >/dev/null
    }
}

# An old worker finishes a download that begins before the upgrade and ends after it.
slow_request_outlasts_upgrade() {
    local download
    rm -f "$SITE"/shared/{downloading,upgraded}
    publish_next_version :
    client download_until_upgraded 10.0.0.1 &
    download=$!
    eventually test -e "$SITE/shared/downloading"
    rollcall upgrade "$GROUP" --yes
    touch "$SITE/shared/upgraded"
    wait $download || fail_case "the download has not outlasted the upgrade"
    expect_version "$next_version"
}

masters() { on m1 pgrep -f '^nginx: master'; }

# With an hour's grace, a wait for the old workers would exceed the commands' time limit.
work_beside_old_workers() {
    local before
    rollcall upgrade "$GROUP" --yes
    before=$(masters)
    expect 2 wc -l <<<"$before"
    rollcall patch --yes
    case_run
    expect "$before" masters || fail_case "a patch or a run has replaced a master"
    rollcall rollback "$GROUP"
    finish_rollout
}

switch_over_three_times() {
    publish_next_version :
    rollcall upgrade "$GROUP" --yes --set grace_seconds=5
    expect 2 eval 'masters | wc -l'
    publish_next_version :
    rollcall upgrade "$GROUP" --yes
    publish_copies "$(installed_version m1 zlib1g)+1" : zlib1g
    rollcall patch --yes
}

old_workers_hold_up_nothing() {
    publish_next_version :
    rollcall upgrade "$GROUP" --yes --set grace_seconds=3600
    publish_next_version :
    with_long_connections work_beside_old_workers
    with_long_connections switch_over_three_times
    expect_version "$next_version"
}

stop_in_each_way() {
    rollcall run --group "$GROUP" --restart --yes -- true
    expect '*SIGKILL*' on m1 journalctl -u nginx
    rollcall patch --reboot always --yes
}

# Debian's stop command and its unit both give up after 5 s, so the kill is a race. These lines make it certain.
kills_are_harmless() {
    printf '%s\n' '[Service]' TimeoutStopSec=2 KillSignal=SIGQUIT >"$SITE/shared/unit"
    on_each "$MEMBERS" sh -c 'install -Dm644 /mnt/unit /etc/systemd/system/nginx.service.d/kill.conf && systemctl daemon-reload'
    with_long_connections stop_in_each_way
    expect_not '*service_killed*' rollcall events -o json
}

# The units of nginx's own packages name the file like this.
# shellcheck disable=SC2016 # systemd expands the variables.
unit_with_variables() {
    printf '%s\n' '[Service]' Environment=FILE=/etc/nginx/nginx.conf ExecStart= 'ExecStart=/usr/sbin/nginx -c ${FILE} $OPTIONS' >"$SITE/shared/unit"
    on_each "$MEMBERS" sh -c 'install -Dm644 /mnt/unit /etc/systemd/system/nginx.service.d/trial.conf && systemctl daemon-reload'
    case_reload
    case_upgrade
}

invalid_configuration() { upgrade_with_invalid_line /etc/nginx/conf.d/trial.conf; }
