# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Two proxies with TLS, whose port is a variable of the unit. They keep no data, so a write is a request.
packages='haproxy libpcre2-8-0'
client_packages=curl
member_count=2
cases='upgrade rollback reload restart patch drain dead run return rewrite'
config_file=/etc/haproxy/haproxy.cfg
traps='library_patch upgrade_while_down invalid_configuration'
cases_without_failures='upgrade rollback reload run return library_patch invalid_configuration'
max_gap=3

# shellcheck disable=SC2016 # HAProxy expands the variable.
set_up() {
    on_each "$MEMBERS" sh -ec 'cat /mnt/tls/tls.crt /mnt/tls/tls.key >/etc/haproxy/trial.pem
        printf "%s\n" "frontend trial" "bind \":\${HAPROXY_PORT}\" ssl crt /etc/haproxy/trial.pem" "http-request return status 200" >>/etc/haproxy/haproxy.cfg
        echo HAPROXY_PORT=\"443\" >>/etc/default/haproxy
        systemctl restart haproxy'
}

write() { curl -fsS --cacert /mnt/tls/ca.crt "https://$1/"; }

library_patch() { patch_library_of /usr/sbin/haproxy libpcre2-8-0; }
upgrade_while_down() {
    on m2 systemctl stop haproxy
    eventually expect '*critical*' rollcall node list
    case_upgrade
}
invalid_configuration() { upgrade_with_invalid_line /etc/haproxy/haproxy.cfg; }
