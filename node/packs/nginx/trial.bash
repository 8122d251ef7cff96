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
    on_each "$MEMBERS" sh -ec 'head -c 30M /dev/zero >/var/www/html/large; echo "server { listen 443 ssl; root /var/www/html; limit_rate 1m;
        index index.nginx-debian.html; ssl_certificate /mnt/tls/tls.crt; ssl_certificate_key /mnt/tls/tls.key; }" >/etc/nginx/conf.d/trial.conf
        systemctl restart nginx'
}

write() { curl -fsS --cacert /mnt/tls/ca.crt "https://$1/${3:-}"; }

library_patch() { patch_library_of /usr/sbin/nginx libpcre2-8-0; }

# An old worker finishes a download of 30 s, and the step does not wait for it.
slow_request_outlasts_upgrade() {
    client write 10.0.0.1 0 large >/dev/null &
    case_upgrade
    wait $!
}

invalid_configuration() { upgrade_with_invalid_line /etc/nginx/conf.d/trial.conf; }
