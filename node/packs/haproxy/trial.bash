# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Two proxies with TLS, whose port is a variable of the unit. They keep no data, so a write is a request.
packages='haproxy libpcre2-8-0 socat'
client_packages='curl nginx'
member_count=2
cases='upgrade rollback reload restart patch drain dead'
config_file=/etc/haproxy/haproxy.cfg
traps='library_patch upgrade_while_down maintenance server_states new_variable invalid_configuration'
cases_without_failures='upgrade rollback reload run return twice library_patch invalid_configuration'
max_gap=3

# shellcheck disable=SC2016 # HAProxy expands the variable.
set_up() {
    echo 'server { listen 9000; limit_rate 4k; root /var/www/html; }' >"$SITE/m9/etc/nginx/conf.d/slow.conf"
    on m9 sh -ec 'truncate -s 1G /var/www/html/large; systemctl restart nginx'
    on_each "$MEMBERS" sh -ec 'cat /mnt/tls/tls.crt /mnt/tls/tls.key >/etc/haproxy/trial.pem
        printf "%s\n" "frontend trial" "bind \":\${HAPROXY_PORT}\" ssl crt /etc/haproxy/trial.pem" "http-request return status 200" >>/etc/haproxy/haproxy.cfg
        printf "%s\n" "listen endless" "bind :8080" "server slow 10.0.0.9:9000" >>/etc/haproxy/haproxy.cfg
        echo HAPROXY_PORT=\"443\" >>/etc/default/haproxy
        systemctl restart haproxy'
}

write() { curl -fsS --cacert /mnt/tls/ca.crt "https://$1/"; }
stay_connected() { hold_request "$1" 8080 /large; }

library_patch() { patch_library_of /usr/sbin/haproxy libpcre2-8-0; }
upgrade_while_down() {
    on m2 systemctl stop haproxy
    eventually expect '*critical*' rollcall node list
    case_upgrade
}

admin() { on_each "$MEMBERS" sh -c "echo '$1' | socat - /run/haproxy/admin.sock"; }
answers() { curl -sS "http://10.0.0.[1-2]:8000/[1-6]" | grep -v '^--' | sort -u | xargs; }

# expect_answers NAMES: these servers get the requests.
expect_answers() { expect "$1" client answers || fail_case "requests reach $(client answers), and not only $1"; }

# Debian's configuration has an admin socket, and no state file.
maintenance() {
    printf 'server { listen %s; return 200 "%s\\n"; }\n' 9001 primary 9002 replica >"$SITE/m9/etc/nginx/conf.d/trial.conf"
    on m9 systemctl restart nginx
    on_each "$MEMBERS" sh -ec "cp $config_file /var/tmp/before-maintenance
        printf '%s\n' 'listen database' 'bind :8000' 'server primary 10.0.0.9:9001' 'server replica 10.0.0.9:9002' >>$config_file
        systemctl restart haproxy"
    admin 'set server database/replica state maint'
    case_upgrade
    expect_answers primary
    rollcall run --group "$GROUP" --reload --yes -- true
    expect_answers primary
    case_restart
    expect_answers primary
    admin 'set server database/replica state ready'
    rollcall run --group "$GROUP" --reload --yes -- true
    expect_answers 'primary replica'

    on_each "$MEMBERS" sh -ec "sed -i 's/level admin/level operator/' $config_file
        sed -i '/^listen database/i listen control\nbind :8404\nstats enable\nstats uri /\nstats admin if TRUE' $config_file; systemctl restart haproxy"
    client curl -fsS -d 's=replica&action=maint&b=database' http://10.0.0.1:8404/
    without_restart expect_refusal forgets-maintenance rollcall run --group "$GROUP" --nodes m1 --reload --yes -- true
    on_each "$MEMBERS" sh -ec "cp /var/tmp/before-maintenance $config_file; systemctl restart haproxy"
}

# The checks are rare, so a forgotten state would last.
server_states() {
    printf 'server { listen %s; return 200 "%s\\n"; }\n' 9001 primary 9002 replica 9003 spare 9004 moved >"$SITE/m9/etc/nginx/conf.d/trial.conf"
    on m9 systemctl restart nginx
    printf '%s\n' 'listen database' 'bind :8000' 'default-server check inter 1h' 'server primary 10.0.0.9:9001' 'server replica 10.0.0.9:9002' \
        'server spare 10.0.0.9:9003' >"$SITE/shared/backend"
    rollcall run --group "$GROUP" --reload --yes -- sh -c "cat /mnt/backend >>$config_file"
    expect '*forgets*server-state-file*' rollcall patch --reboot always --dry-run
    publish_next_version :
    expect '*forgets*server-state-file*' rollcall upgrade "$GROUP" --dry-run
    on_each "$MEMBERS" sed -i -e '/^global/a server-state-file /var/lib/haproxy/states' -e '/^defaults/a load-server-state-from-file global' $config_file
    admin 'set server database/spare state maint; set server database/replica health down'
    rollcall upgrade "$GROUP" --yes
    expect_answers primary
    expect_not '*forgets*' rollcall patch --reboot always --dry-run
    case_restart
    rollcall patch --reboot always --yes
    expect_answers primary
    rollcall run --group "$GROUP" --reload --yes -- sed -i s/9001/9004/ $config_file
    expect_answers moved
    admin 'set server database/spare state ready'
    on_each "$MEMBERS" systemctl restart haproxy
    expect_answers 'moved replica spare'
    rollcall run --group "$GROUP" --reload --yes -- sed -i 's/9003/& disabled/' $config_file
    admin 'set server database/replica health down'
    expect_answers moved
    rollcall run --group "$GROUP" --reload --yes -- sed -i 's/ disabled//; /^default-server/d' $config_file
    expect_answers 'moved replica spare'
    admin 'set server database/spare addr 10.0.0.9 port 9001'
    eventually expect '*forgets*database/spare*' rollcall patch --reboot always --dry-run
    on_each "$MEMBERS" sed -i '/stats socket/d' $config_file
    eventually expect '*forgets*socket*' rollcall patch --reboot always --dry-run
}

# Only a restart gives the master a new variable.
# shellcheck disable=SC2016 # HAProxy expands it.
new_variable() {
    echo OTHER_PORT=8001 >>"$SITE/m1/etc/default/haproxy"
    printf '%s\n' 'frontend other' 'bind ":${OTHER_PORT}"' 'http-request return status 200' >>"$SITE/m1$config_file"
    fails invalid rollcall run --group "$GROUP" --nodes m1 --reload --yes -- true
    stop_open_rollouts
    rollcall run --group "$GROUP" --nodes m1 --restart --yes -- true
    client curl -fsS http://10.0.0.1:8001/
}

invalid_configuration() { upgrade_with_invalid_line /etc/haproxy/haproxy.cfg; }
