# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Two proxies behind a floating address. They keep no data, so a write is a request to that address.
#
#   TRIAL_NOPREEMPT=1  the address stays where it is
#   TRIAL_NOTIFY=1     keepalived starts and stops the proxy, which binds to the floating address
#   TRIAL_SEVERAL=1    m2 holds a sync group of two more instances, from included files
#   TRIAL_PHP=1        nginx also serves a shop in PHP, with TLS
packages="keepalived haproxy${TRIAL_PHP:+ nginx php8.4-fpm php8.4-mbstring openssl}"
client_packages='curl'
member_count=2
cases='upgrade rollback reload restart patch drain dead silent failover'
config_file=/etc/keepalived/keepalived.conf
traps='stopped_standby faulty_standby two_holders untracked_proxy drained_through_a_reboot agent_dies_in_the_drain'
traps+=' invalid_configuration without_vrrp group_of_one'
[ -z "${TRIAL_NOTIFY:-}" ] || traps='drained_through_a_reboot proxy_patch proxy_that_is_invalid proxy_that_does_not_start'
[ -z "${TRIAL_SEVERAL:-}" ] || traps='stopped_standby drained_through_a_reboot'
[ -z "${TRIAL_PHP:-}" ] || traps='bad_php_behind_the_floating_address bad_php_on_the_holder bad_php_behind_a_started_proxy'
traps+=' discovered'
drain_hands_over=true
max_gap=5

FAILURE_FILE=/run/keepalived.no-handover
FLOATING=10.0.0.100
ALL_FLOATING="$FLOATING${TRIAL_SEVERAL:+ 10.0.0.101 [fd00::100]}"

# print_instance NAME ID PRIORITY ADDRESS LINE…
print_instance() {
    local state=BACKUP
    [[ -n ${TRIAL_NOPREEMPT:-} || $3 != 150 ]] || state=MASTER
    echo "vrrp_instance $1 {"
    printf '  %s\n' 'interface host0' "state $state" "virtual_router_id $2" "priority $3 # by inventory" 'advert_int 1' ${TRIAL_NOPREEMPT:+nopreempt} \
        'virtual_ipaddress {' "  $4" '}' "${@:5}"
    echo '}'
}

# print_config NUMBER: keepalived's own test rejects the long password and the scripts, as for many real files.
print_config() {
    printf '%s\n' '# Ansible managed' 'global_defs {' "  router_id m$1" '}' \
        'vrrp_script proxy {' '  script "/usr/bin/pgrep -x haproxy"' '  interval 1' '  timeout 20' '  weight 2' '}' \
        'vrrp_script switch {' '  script "/usr/bin/test ! -e /etc/fault"' '  interval 1' '  timeout 20' '}'
    print_instance web 51 $((200 - $1 * 50)) $FLOATING/24 'authentication {' '  auth_type PASS' '  auth_pass longer-than-eight' '}' \
        'track_script {' '  proxy' '  switch' '}' ${TRIAL_NOTIFY:+'notify /etc/keepalived/notify.sh'}
    echo 'include conf.d/*.conf'
}

# add_instances NUMBER
add_instances() {
    local folder=$SITE/m$1/etc/keepalived/conf.d
    mkdir "$folder"
    printf '%s\n' 'vrrp_sync_group both {' 'group {' unicast six '}' '}' 'include *.instance' >"$folder/group.conf"
    print_instance unicast 52 $((50 + $1 * 50)) '10.0.0.101 label host0:1' "unicast_src_ip 10.0.0.$1" 'unicast_peer {' "10.0.0.$((3 - $1))" '}' \
        >"$folder/unicast.instance"
    print_instance six 53 $((50 + $1 * 50)) fd00::100/64 use_vmac >"$folder/six.instance"
}

# nginx runs on both machines, and listens only on the floating address.
start_shop() {
    local machine
    for machine in $MEMBERS; do
        echo '<?php echo mb_strlen("shop");' >"$SITE/$machine/var/www/html/index.php"
        printf '%s\n' "server { listen $FLOATING:443 ssl; server_name shop.example; root /var/www/html; index index.php;" \
            'ssl_certificate /mnt/tls/tls.crt; ssl_certificate_key /mnt/tls/tls.key;' \
            'location ~ \.php$ { include snippets/fastcgi-php.conf; fastcgi_pass unix:/run/php/php-fpm.sock; } }' \
            "server { listen $FLOATING:81; server_name broken.example; return 503; }" >"$SITE/$machine/etc/nginx/sites-available/default"
        nsenter --net -t "$(init_of "$machine")" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind'
    done
    on_each "$MEMBERS" systemctl restart php8.4-fpm nginx
}

set_up() {
    local number
    for number in 1 2; do
        print_config $number | install -m 440 /dev/stdin "$SITE/m$number$config_file"
        [ -z "${TRIAL_SEVERAL:-}" ] || add_instances $number
        install /dev/stdin "$SITE/m$number/etc/keepalived/notify.sh" <<'SCRIPT'
#!/bin/sh
PROXY="haproxy"
case $3 in
    MASTER) systemctl reset-failed "$PROXY"; systemctl start "$PROXY" ;;
    *) systemctl stop "${PROXY}" ;;
esac
SCRIPT
        printf '%s\n' 'frontend trial' "bind $([ -n "${TRIAL_NOTIFY:-}" ] && echo $FLOATING:80 || echo :::80 v4v6)" \
            "http-request return status 200 content-type text/plain string 10.0.0.$number" >>"$SITE/m$number/etc/haproxy/haproxy.cfg"
    done
    [ -z "${TRIAL_PHP:-}" ] || start_shop
    nsenter --net -t "$(init_of m9)" ip address add fd00::9/64 dev host0
    on_each "$MEMBERS" systemctl "$([ -n "${TRIAL_NOTIFY:-}" ] && echo stop || echo restart)" haproxy
    on_each "$MEMBERS" systemctl restart keepalived
    eventually client write
}

ask() { curl -fsSg --connect-timeout 1 "http://$1/"; }
write() (
    set -f
    for address in $ALL_FLOATING; do ask "$address" || exit; done
)
is_primary() { [ "$(ask $FLOATING)" = "$1" ]; }
stay_connected() { hold_request $FLOATING 80 /; }

# Adverts go to a multicast address, so the bridge must keep the members apart.
isolate_members() {
    local machine
    for machine in $MEMBERS; do bridge link set dev "vb-$machine" isolated "$1"; done
}
cut_off() { isolate_members on; }
reconnect() { isolate_members off; }

floating_on() { on "$1" ip -o address | grep -oE '10\.0\.0\.10[01]|fd00::100' | xargs; }
count_in_log() { on "$1" journalctl -b -u keepalived | grep -c "$2" || true; }
has_one_holder() { [ "$({ floating_on m1; floating_on m2; } | grep -cF $FLOATING)" = 1 ]; }

# Sets $holder and $standby.
find_roles() {
    eventually is_group_healthy
    eventually has_one_holder
    if [[ $(floating_on m1) = *$FLOATING* ]]; then holder=m1 standby=m2; else holder=m2 standby=m1; fi
}

expect_nothing_left() { on_each "$MEMBERS" cmp $config_file /var/tmp/first-config && expect_nothing_drained; }

expect_nothing_drained() {
    on_each "$MEMBERS" sh -ec "! { systemctl cat keepalived; cat /proc/mounts; } | grep -E 'rollcall-drained| $config_file '"
}

waits_for_standby() { expect "*$standby not known healthy*" rollcall explain "$(open_rollouts)"; }

# expect_guard ARGUMENT…: this work waits for the standby, and the holder does not even try a handover.
expect_guard() {
    local boot reloads
    boot=$(boot_id "$holder")
    reloads=$(count_in_log "$holder" Reload)
    rollcall "$@"
    eventually waits_for_standby || fail_case "$1 has not waited for the standby"
    stop_open_rollouts
    [[ $(boot_id "$holder") = "$boot" && $(count_in_log "$holder" Reload) = "$reloads" ]] || fail_case "$1 has disturbed the holder"
}

expect_all_guards() {
    expect_guard patch --nodes "$holder" --reboot always --yes --no-watch
    expect_guard node drain "$holder" --yes --no-watch
}

obstacles() { rollcall group get "$GROUP" -o json | jq -r '.members[].cannot_drain // empty'; }

# expect_no_second_try MACHINE PATTERN
expect_no_second_try() {
    local handovers
    eventually expect_nothing_drained
    eventually expect "$2" obstacles
    handovers=$(count_in_log "$1" 'Entering BACKUP')
    rollcall patch --nodes "$1" --reboot always --yes --no-watch
    eventually expect "*$FAILURE_FILE*" rollcall explain "$(open_rollouts)"
    stop_open_rollouts
    expect "$handovers" count_in_log "$1" 'Entering BACKUP'
}

age_of() { ps -o etimes= -p "$(init_of "$1")"; }

stopped_standby() {
    find_roles
    on "$standby" systemctl stop keepalived
    expect_all_guards
    # The standby's reboot repairs it, so it must go first.
    rollcall rollout reboot "$GROUP"
    finish_rollout
    [ "$(age_of "$standby")" -gt "$(age_of "$holder")" ] || fail_case "the holder has rebooted before the standby"
}

# A tracker with a weight causes no FAULT, but such a standby would serve nothing either.
faulty_standby() {
    find_roles
    on "$standby" touch /etc/fault
    eventually expect '*web is in FAULT*switch fails*' rollcall node get "$standby"
    expect_all_guards
    on "$standby" sh -c 'systemctl stop haproxy; rm /etc/fault'
    eventually expect '*tracker proxy fails*' rollcall node get "$standby"
    expect_guard node drain "$holder" --yes --no-watch
    on "$standby" systemctl start haproxy
}

count_critical() { rollcall node list --group "$GROUP" | grep -cw critical || true; }

# As behind a firewall that drops VRRP.
two_holders() {
    find_roles
    note_fault
    cut_off
    EVENTUALLY_SECONDS=300 eventually expect 2 count_critical
    reconnect
    find_roles
}

untracked_proxy() {
    find_roles
    note_fault
    on_each "$MEMBERS" sh -c "sed -i 's/pgrep -x haproxy/true/' $config_file; systemctl reload keepalived"
    on "$standby" systemctl stop haproxy
    expect_guard node drain "$holder" --yes --no-watch
    on "$standby" systemctl disable haproxy
    eventually is_group_healthy
    fails 'has taken the addresses back' rollcall node drain "$holder" --yes
    stop_open_rollouts
    eventually client is_primary "$(address_of "$holder")"
    expect_no_second_try "$holder" "the standby refused connections to $FLOATING:80: *"
    on "$standby" systemctl enable --now haproxy
    eventually expect '' obstacles
    on_each "$MEMBERS" sh -c "cp /var/tmp/first-config $config_file; systemctl reload keepalived"
}

# follows_holder MACHINE: it has accepted an advert, which an instance that is about to preempt never does.
follows_holder() { on "$1" sh -c 'systemctl kill --kill-who=main -s USR1 keepalived; grep "Master priority = [1-9]" /tmp/keepalived.data'; }

expect_to_stay_backup() {
    on "$1" rm -f /tmp/keepalived.data
    eventually follows_holder "$1" || fail_case "the drained machine has taken an address back"
    expect '' floating_on "$1"
    expect 0 count_in_log "$1" 'Entering MASTER'
    on "$1" cmp $config_file /var/tmp/first-config
}

drained_through_a_reboot() {
    find_roles
    expect '*switch it off*' rollcall node drain "$holder" --yes
    [[ -z $(floating_on "$holder") && $(floating_on "$standby") = *$FLOATING* ]] || fail_case "the drained machine has not handed over"
    shut_down "$holder"
    boot "$holder"
    eventually on "$holder" systemctl is-active keepalived
    expect_to_stay_backup "$holder"
    on "$holder" systemctl reload keepalived
    expect_to_stay_backup "$holder"
    rollcall node in "$holder"
    expect "*$FLOATING*" floating_on "$([ -n "${TRIAL_NOPREEMPT:-}" ] && echo "$standby" || echo "$holder")"
    expect_nothing_left
}

# Without its agent, a drained machine still steps in for a holder that fails.
agent_dies_in_the_drain() {
    find_roles
    note_fault
    rollcall node drain "$holder" --yes --no-watch
    eventually test -e "$SITE/$holder/etc/systemd/system/keepalived.service.d/rollcall-drained.conf"
    on "$holder" systemctl kill -s KILL rollcall-node
    eventually expect '' open_rollouts
    expect '' floating_on "$holder"
    on "$holder" systemctl stop rollcall-node
    on "$standby" systemctl stop keepalived
    expect_writes
    on_each "$MEMBERS" systemctl start keepalived rollcall-node
    eventually is_group_healthy
    rollcall node in "$holder"
    expect_nothing_left
}

invalid_configuration() {
    find_roles
    on "$holder" sed -i 's/interface host0/interface absent0/' $config_file
    expect_refusal invalid-config rollcall node drain "$holder" --yes
    on "$holder" cp /var/tmp/first-config $config_file
    on_each "$MEMBERS" sed -i s/virtual_ipaddress/virtual_address/ $config_file
    expect_refusal invalid-config rollcall node drain "$holder" --yes
    expect "*$FLOATING*" floating_on "$holder"
    rollcall run --nodes "$standby" --yes -- cp /var/tmp/first-config $config_file
    on "$holder" cp /var/tmp/first-config $config_file
}

# assign NAMES: the group has only these members.
assign() { printf '[group]\nname = "%s.default"\n[members]\nnodes = [%s]\nlabels = {}\n' "$GROUP" "$1" | rollcall group apply -f -; }

leave_out_m2() {
    assign '"m1"'
    eventually expect_not '*m2*' rollcall node list --group "$GROUP"
    on m2 systemctl stop keepalived
    eventually client is_primary 10.0.0.1
}

bring_back_m2() {
    on m2 systemctl restart keepalived
    assign '"m*"'
    eventually is_group_healthy
}

# No budget knows of a standby that was stopped before the adoption.
group_of_one() {
    local handovers
    note_fault
    leave_out_m2
    expect_refusal no-successor rollcall patch --nodes m1 --reboot always --yes
    expect_writes
    expect_no_second_try m1 "no standby took over $FLOATING: *rollcall upgrade $GROUP --set accept=no-successor* if there is none"
    rollcall upgrade "$GROUP" --set accept=no-successor --yes
    handovers=$(count_in_log m1 'Entering BACKUP')
    rollcall run --group "$GROUP" --yes -- true
    expect "$handovers" count_in_log m1 'Entering BACKUP'
    case_restart
    rollcall upgrade "$GROUP" --set accept= --yes
    bring_back_m2
}

# The file has BFD in place of a virtual_server, because the host's kernel may lack IPVS.
without_vrrp() {
    leave_out_m2
    printf '%s\n' 'bfd_instance router {' 'neighbor_ip 10.0.0.9' '}' '# vrrp_instance web {' >"$SITE/m2$config_file"
    on m2 systemctl start keepalived
    expect '*keepalived.service on m2 has no pack*' rollcall discover
    on m2 cp /var/tmp/first-config $config_file
    bring_back_m2
}

# It replaces the trial's group, so it is the last case.
discovered() {
    assign ''
    eventually rollcall group delete "$GROUP"
    on m2 touch /etc/fault
    eventually fails 'its tracker switch fails' rollcall discover
    on m2 rm /etc/fault
    eventually expect '*--nodes m1,m2 --pack keepalived*' rollcall discover
    rollcall discover --adopt --yes
    expect '*needed_units*haproxy.service*' rollcall group get keepalived
    [ -z "${TRIAL_PHP:-}" ] || expect '*needed_units*php8.4-fpm.service*' rollcall group get keepalived
    if [ -n "${TRIAL_NOTIFY:-}" ]; then expect_not '*haproxy*' rollcall group list; else expect '*haproxy*' rollcall group list; fi
}

# publish_proxy EDIT
publish_proxy() {
    echo >>"$SITE/copies"
    proxy_version=$(installed_version m1 haproxy)
    proxy_version=${proxy_version%+copy*}+copy$(wc -l <"$SITE/copies")
    publish_copies "$proxy_version" "$1" haproxy
    set_policy 'needed_units = ["haproxy.service"]'
}

# The proxy is enabled, so its package's script and a boot start it. Without the address, that start fails.
proxy_patch() {
    local started_at
    find_roles
    publish_proxy :
    started_at=$(on "$standby" systemctl show -p InactiveExitTimestampMonotonic haproxy)
    rollcall patch --nodes "$standby" --yes
    expect "$started_at" on "$standby" systemctl show -p InactiveExitTimestampMonotonic haproxy || fail_case "the patch has started the standby's proxy"
    rollcall patch --yes
    expect "$proxy_version" installed_version "$holder" haproxy
    find_roles
    rollcall patch --nodes "$holder" --reboot always --yes
}

repair_proxy() {
    expect_not "$proxy_version" installed_version "$holder" haproxy || fail_case "the bad update has reached both machines"
    eventually client is_primary "$(address_of "$holder")"
    publish_proxy :
    rollcall patch --nodes "$standby" --yes
}

proxy_that_is_invalid() {
    find_roles
    # The standby's turn ends only at this deadline.
    set_policy 'healthy_deadline = "1m"'
    publish_proxy 'cp /bin/false usr/sbin/haproxy'
    rollcall patch --yes --no-watch
    eventually expect '*haproxy.service would not start*' rollcall node get "$standby"
    eventually expect '*@(would not start|not known healthy)*' rollcall explain "$(open_rollouts)"
    stop_open_rollouts
    repair_proxy
}

# No check on a standby can find this fault.
proxy_that_does_not_start() {
    find_roles
    note_fault
    publish_proxy "find . -name haproxy.service -exec sed -i '/^ExecStart=/i ExecStartPre=/bin/false' {} +"
    # The hook or the new holder's check finds it first.
    fails '@(closed-port|haproxy.service does not run)' rollcall patch --yes
    stop_open_rollouts
    repair_proxy
    rollcall run --now --nodes "$holder" --yes -- rm -f $FAILURE_FILE
    eventually expect '' obstacles
}

# publish_extension EDIT
publish_extension() {
    echo >>"$SITE/copies"
    php_version=$(installed_version m1 php8.4-fpm)+copy$(wc -l <"$SITE/copies")
    publish_copies "$php_version" "sed -i '/^Depends:/s/+copy[0-9]*)/)/g' DEBIAN/control; $1" php8.4-mbstring
    set_policy 'needed_units = ["nginx.service", "php8.4-fpm.service"]'
}

# PHP starts without an extension that it can't load.
publish_broken_extension() { publish_extension 'truncate -s 0 usr/lib/php/*/mbstring.so'; }

expect_working_shop() { eventually expect 4 on m9 curl -fsSk https://$FLOATING/; }

expect_spared_holder() {
    stop_open_rollouts
    expect_not "$php_version" installed_version "$holder" php8.4-mbstring || fail_case "the bad update has reached both machines"
    expect_working_shop
}

bad_php_behind_the_floating_address() {
    find_roles
    publish_broken_extension
    fails 'answered 500 for shop.example, and this machine has taken the addresses back' rollcall patch --yes
    expect_spared_holder
    eventually expect "the standby answered 500 for shop.example: *$FAILURE_FILE*" obstacles
    rollcall run --now --nodes "$holder" --yes -- touch -d '13 hours ago' $FAILURE_FILE
    publish_extension :
    rollcall patch --yes
    expect "$php_version" installed_version "$holder" php8.4-mbstring
}

# With preemption, the address returns to the machine that a person has patched first.
bad_php_on_the_holder() {
    find_roles
    publish_broken_extension
    rollcall patch --nodes "$holder" --yes --no-watch
    EVENTUALLY_SECONDS=300 eventually grep -qs 'after its turn, this machine answered 500' "$SITE/$holder/var/lib/rollcall-node/svc/$GROUP.default/logs/undrain.log"
    expect '?*' open_rollouts
    publish_extension :
    on "$holder" sh -ec 'apt-get update; apt-get install -qy php8.4-mbstring; systemctl restart php8.4-fpm'
    # The undrain passes now, but the repair has replaced the version that the turn has installed.
    eventually expect '*versions_changed*' rollcall explain "$(open_rollouts)"
    rollcall rollout skip "$(open_rollouts)" --node "$holder"
    eventually expect '' open_rollouts
    expect_working_shop
}

# This nginx also runs on the standby, whose own turn therefore finds the fault.
bad_php_behind_a_started_proxy() {
    on_each "$MEMBERS" sh -ec "sed -i s/$FLOATING:// /etc/nginx/sites-available/default; systemctl restart nginx
        sed -i '/virtual_router_id/a notify_master \"/usr/bin/systemctl start nginx\"\nnotify_fault \"/usr/bin/systemctl stop nginx\"' $config_file
        systemctl reload keepalived"
    find_roles
    publish_broken_extension
    set_policy 'healthy_deadline = "40s"'
    fails 'answered 200 before the turn, and now answers 500' rollcall patch --yes
    expect_spared_holder
    set_policy 'healthy_deadline = "5m"'
    publish_extension :
    rollcall patch --nodes "$standby" --yes
    on_each "$MEMBERS" sh -c "cp /var/tmp/first-config $config_file; systemctl reload keepalived"
}
