# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Two proxies with TLS. They keep no data, so a write is a request.
packages='haproxy libpcre2-8-0'
client_packages=curl
member_count=2
cases='upgrade rollback reload restart patch drain dead'
traps='library_patch invalid_configuration'
cases_without_failures="upgrade rollback reload $traps"
max_gap=3

set_up() {
    on_each "$MEMBERS" sh -ec 'cat /mnt/tls/tls.crt /mnt/tls/tls.key >/etc/haproxy/trial.pem
        printf "%s\n" "frontend trial" "bind :443 ssl crt /etc/haproxy/trial.pem" "http-request return status 200" >>/etc/haproxy/haproxy.cfg
        systemctl restart haproxy'
}

write() { curl -fsS --cacert /mnt/tls/ca.crt "https://$1/"; }

library_patch() { patch_library_of /usr/sbin/haproxy libpcre2-8-0; }
invalid_configuration() { upgrade_with_invalid_line /etc/haproxy/haproxy.cfg; }
