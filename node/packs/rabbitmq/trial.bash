# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Three nodes with a quorum queue. The client needs a password and TLS, and the API answers once the queue has confirmed.
packages=rabbitmq-server
client_packages='curl jq'
max_gap=3
traps=queue_with_two_members

set_up() {
    on_each "$MEMBERS" bash -ec "systemctl stop rabbitmq-server; cd /var/lib/rabbitmq; rm -r mnesia; echo -n trial >.erlang.cookie
        echo '[rabbitmq_management].' >/etc/rabbitmq/enabled_plugins
        echo 'SERVER_ADDITIONAL_ERL_ARGS=\"+sbwt none +sbwtdcpu none +sbwtdio none\"' >>/etc/rabbitmq/rabbitmq-env.conf
        printf '%s\n' default_{user=trial,pass=secret} management.ssl.{port=15671,certfile=/mnt/tls/tls.crt,keyfile=/mnt/tls/tls.key} \
            cluster_formation.{peer_discovery_backend=classic_config,classic_config.nodes.{1=rabbit@m1,2=rabbit@m2,3=rabbit@m3}} \
            >/etc/rabbitmq/rabbitmq.conf"
    on_each "$MEMBERS" systemctl start rabbitmq-server
    eventually expect 3 eval 'client api 10.0.0.1 nodes | grep -o "\"running\":true" | wc -l'
    client api 10.0.0.1 queues/%2f/trial -X PUT -d '{"durable": true, "arguments": {"x-queue-type": "quorum"}}'
}

# api ADDRESS PATH CURL_OPTION…
api() { curl -fsS --connect-timeout 1 --cacert /mnt/tls/ca.crt -u trial:secret "https://$1:15671/api/$2" "${@:3}"; }

write() {
    [[ $(api "$1" exchanges/%2f/amq.default/publish \
        -d '{"routing_key": "trial", "properties": {"delivery_mode": 2}, "payload_encoding": "string", "payload": "'"$2"'"}') = *true* ]]
}

# A message is delivered once, so the client keeps what it has read.
read_all() {
    api "$1" queues/%2f/trial/get -d '{"count": 100000, "ackmode": "ack_requeue_false", "encoding": "auto"}' |
        jq -r '.[].payload' >>/var/tmp/read && cat /var/tmp/read
}

# Changes when m1 or m2 stops or starts.
queue_processes() {
    local machine
    for machine in m1 m2; do on $machine systemctl show -p ActiveState,InvocationID rabbitmq-server; done
}

# has_stopped_or_waits PROCESSES
has_stopped_or_waits() {
    [ "$(queue_processes)" != "$1" ] || expect '*would lose its quorum*' rollcall rollout status "$GROUP"
}

# Such a queue needs both members, so their steps wait until it has a third. A restart pauses it only briefly, so the
# trap compares the processes.
queue_with_two_members() {
    local before
    on m1 rabbitmq-queues delete_member trial rabbit@m3
    before=$(queue_processes)
    rollcall rollout restart "$GROUP"
    eventually has_stopped_or_waits "$before"
    # A pack might name the risk and go on.
    sleep "$FAULT_SECONDS"
    [ "$(queue_processes)" = "$before" ] || fail_case "a member has stopped while the queue needed it"
    expect '*0 of 3 done*' rollcall rollout status "$GROUP"
    on m1 rabbitmq-queues add_member trial rabbit@m3
    finish_rollout
}
