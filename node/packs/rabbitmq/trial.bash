# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Three nodes with a quorum queue. The client needs a password and TLS, and the API answers once the queue has confirmed.
packages=rabbitmq-server
client_packages='curl jq python3-pika'
max_gap=3
config_file=/etc/rabbitmq/rabbitmq.conf
traps='queue_with_two_members busy_queue classic_queue returns_alone'
[ "${ROLLCALL_SUITE:-}" != bookworm ] || traps+=' mirrored_queue'
# TRIAL_PAIR=1 takes two nodes with pause_minority. Their queue needs both.
[ -z "${TRIAL_PAIR:-}" ] || member_count=2 traps=pause_minority expected_refusals='restart=queue-down drain=queue-down'

set_up() {
    local last_line=cluster_formation.classic_config.nodes.3=rabbit@m3
    [ -z "${TRIAL_PAIR:-}" ] || last_line=cluster_partition_handling=pause_minority
    on_each "$MEMBERS" bash -ec "systemctl stop rabbitmq-server; cd /var/lib/rabbitmq; rm -r mnesia; echo -n trial >.erlang.cookie
        echo '[rabbitmq_management].' >/etc/rabbitmq/enabled_plugins
        echo 'SERVER_ADDITIONAL_ERL_ARGS=\"+sbwt none +sbwtdcpu none +sbwtdio none\"' >>/etc/rabbitmq/rabbitmq-env.conf
        printf '%s\n' default_{user=trial,pass=secret} management.ssl.{port=15671,certfile=/mnt/tls/tls.crt,keyfile=/mnt/tls/tls.key} \
            cluster_formation.{peer_discovery_backend=classic_config,classic_config.nodes.{1=rabbit@m1,2=rabbit@m2}} \
            $last_line >/etc/rabbitmq/rabbitmq.conf"
    on_each "$MEMBERS" systemctl start rabbitmq-server
    eventually expect "$member_count" eval 'client api 10.0.0.1 nodes | grep -o "\"running\":true" | wc -l'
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

stay_connected() {
    python3 -uc 'import pika, sys
channel = pika.BlockingConnection(pika.URLParameters(f"amqp://trial:secret@{sys.argv[1]}")).channel()
channel.confirm_delivery()
for number in map(str.strip, sys.stdin):
    channel.basic_publish("", sys.argv[2], number, pika.BasicProperties(delivery_mode=2))
    print(number)' "$1" "${2:-trial}"
}

# has_stopped_or_waits PROCESSES
has_stopped_or_waits() {
    [ "$(service_processes m1 m2)" != "$1" ] || expect '*would lose its quorum*' rollcall rollout status "$GROUP"
}

# Such a queue needs both members, so their steps wait until it has a third. A restart pauses it only briefly, so the
# trap compares the processes.
queue_with_two_members() {
    local before
    on m1 rabbitmq-queues delete_member trial rabbit@m3
    before=$(service_processes m1 m2)
    rollcall rollout restart "$GROUP"
    eventually has_stopped_or_waits "$before"
    # A pack might name the risk and go on.
    sleep "$FAULT_SECONDS"
    [ "$(service_processes m1 m2)" = "$before" ] || fail_case "a member has stopped while the queue needed it"
    expect '*0 of 3 done*' rollcall rollout status "$GROUP"
    on m1 rabbitmq-queues add_member trial rabbit@m3
    finish_rollout
}

# publish_to ADDRESS QUEUE COUNT
publish_to() { seq -f filler%g "$3" | stay_connected "$1" "$2" >/dev/null; }

# applied_on MACHINE: the last entry that its member of the queue has applied.
applied_on() { on "$1" rabbitmqctl eval "{ok, {{Index, _}, _}, _} = ra:local_query({'%2F_trial', node()}, {erlang, is_atom, []}), Index."; }

# A drain stops the node's member of the queue, which then misses these messages.
busy_queue() {
    local work applied
    set_policy 'healthy_deadline = "3m"'
    rollcall run --nodes m1 --yes -- sh -c 'touch /mnt/drained; while [ -e /mnt/drained ]; do sleep 1; done' &
    work=$!
    eventually test -e "$SITE/shared/drained"
    client publish_to 10.0.0.2 trial 500
    applied=$(applied_on m2)
    rm "$SITE/shared/drained"
    wait $work || fail_case "the node has not returned from its drain"
    [ "$(applied_on m1)" -ge "$applied" ] || fail_case "the turn has ended before the node had caught up"
    set_policy 'healthy_deadline = "5m"'
}

add_classic_queue() { client api 10.0.0.1 queues/%2f/classic -X PUT -d '{"durable": true, "node": "rabbit@m1"}'; }
remove_classic_queue() { client api 10.0.0.1 queues/%2f/classic -X DELETE; }

# The pack may stop the queue's node only if the others then confirm no message to it.
classic_queue() {
    add_classic_queue
    eventually expect '*classic*' rollcall patch --reboot always --dry-run
    if [[ $(installed_version m1 rabbitmq-server) = 3.10* ]]; then
        without_restart expect_refusal lost-messages case_restart
    else
        rollcall node drain m1 --yes
        on m1 systemctl stop rabbitmq-server
        fails Nack client publish_to 10.0.0.2 classic 1 || fail_case "a message to a queue that is down was not refused"
        on m1 systemctl start rabbitmq-server
        rollcall node in m1
    fi
    remove_classic_queue
}

# A new mirror lacks the earlier messages.
mirrored_queue() {
    add_classic_queue
    client publish_to 10.0.0.1 classic 5
    on m1 rabbitmqctl set_policy mirror '^classic$' '{"ha-mode": "all"}'
    without_restart expect_refusal queue-down case_restart
    on m1 rabbitmqctl sync_queue classic
    rollcall run --group "$GROUP" --nodes m1 --restart --yes -- true
    expect '*classic?5*' on m2 rabbitmqctl list_queues
    remove_classic_queue
    on m1 rabbitmqctl clear_policy mirror
}

pause_minority() { expect '*pause_minority*' rollcall patch --reboot always --dry-run; }

# With an empty data folder and no list of nodes, it forms a cluster of its own.
returns_alone() {
    local before settings=/etc/rabbitmq/rabbitmq-env.conf
    note_fault
    before=$(service_processes m2 m3)
    on m1 sh -c "echo MNESIA_BASE=/var/lib/rabbitmq/other >>$settings; sed -i /cluster_formation/d $config_file"
    rollcall rollout restart "$GROUP"
    eventually expect '*without the other nodes*' rollcall node get m1 -o json
    sleep "$FAULT_SECONDS"
    [ "$(service_processes m2 m3)" = "$before" ] || fail_case "the next member has stopped"
    on m1 sh -ec "sed -i /^MNESIA_BASE/d $settings; cp /var/tmp/first-config $config_file; systemctl restart rabbitmq-server"
    stop_open_rollouts
    eventually is_group_healthy
}
