# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Two servers with TLS. They keep no data, so a write is a request.
packages='nginx libpcre2-8-0'
client_packages=curl
member_count=2
cases='upgrade rollback reload restart patch drain dead'
traps='library_patch slow_request_outlasts_upgrade invalid_configuration'
cases_without_failures="upgrade rollback reload $traps"
max_gap=3

set_up() {
    on_each "$MEMBERS" sh -ec 'truncate -s 200M /var/www/html/large; echo "server { listen 443 ssl; root /var/www/html;
        index index.nginx-debian.html; ssl_certificate /mnt/tls/tls.crt; ssl_certificate_key /mnt/tls/tls.key; }" >/etc/nginx/conf.d/trial.conf
        systemctl restart nginx'
}

write() { curl -fsS --cacert /mnt/tls/ca.crt "https://$1/${3:-}"; }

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

invalid_configuration() { upgrade_with_invalid_line /etc/nginx/conf.d/trial.conf; }
