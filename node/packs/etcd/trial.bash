# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Three members. TRIAL_YAML=1 gives them a YAML file.
packages='etcd-server etcd-client'
client_packages='etcd-client curl python3'
drain_hands_over=true
config_file=/etc/default/etcd

set_up() {
    local machine
    on_each "$MEMBERS" sh -c 'systemctl stop etcd && rm -r /var/lib/etcd/default'
    for machine in $MEMBERS; do
        printf 'ETCD_%s\n' {LISTEN,ADVERTISE}_CLIENT_URLS="http://$(address_of "$machine"):2379" \
            {LISTEN,INITIAL_ADVERTISE}_PEER_URLS="http://$(address_of "$machine"):2380" \
            INITIAL_CLUSTER=m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380 >>"$SITE/$machine/etc/default/etcd"
    done
    [ -z "${TRIAL_YAML:-}" ] || on_each "$MEMBERS" sh -ec "{ echo name: \$(hostname); echo data-dir: /var/lib/etcd/default
        sed -n 's/^ETCD_//; T; s/=/: /; y/_/-/; s/.*/\L&/p' $config_file; } >/etc/etcd.yml; echo ETCD_CONFIG_FILE=/etc/etcd.yml >$config_file"
    chmod 600 "$SITE/m2/etc/default/etcd"
    on_each "$MEMBERS" systemctl start etcd
}

write() { etcdctl --endpoints "$1:2379" put "trial/$2" "$2"; }
read_all() { etcdctl --endpoints "$1:2379" get --prefix trial/ --print-value-only; }
is_primary() { curl -fsS "http://$1:2379/metrics" | grep -x 'etcd_server_is_leader 1'; }

stay_connected() {
    python3 -uc 'import base64, http.client, json, sys
connection = http.client.HTTPConnection(sys.argv[1], 2379, timeout=5)
for number in map(str.strip, sys.stdin):
    key, value = (base64.b64encode(text.encode()).decode() for text in ("trial/" + number, number))
    connection.request("POST", "/v3/kv/put", json.dumps({"key": key, "value": value}))
    if "header" in json.load(connection.getresponse()):
        print(number)' "$1"
}
