# shellcheck shell=bash
# shellcheck disable=SC2086 # Lists of machines are split into words.
# `discover`, `adopt` without a pack, and the warnings for services that are not adopted.
# shellcheck source=/dev/null
. adoption.sh

# Two Redis clusters and a standalone Redis have the same package and the same unit name.
start_services() {
    install_from_debian "$MEMBERS" redis-server
    on_each "m1 m2 m3" sh -ec "printf '%s\n' 'bind 0.0.0.0' 'protected-mode no' 'cluster-enabled yes' >>/etc/redis/redis.conf
        systemctl restart redis-server"
    on m1 redis-cli --cluster create 10.0.0.{1..3}:6379 --cluster-yes
    on m4 sh -ec 'echo cluster-enabled yes >>/etc/redis/redis.conf; systemctl restart redis-server; redis-cli cluster addslotsrange 0 16383'
    on m5 systemctl start redis-server
    install_from_debian "m1 m2" nginx memcached
    on_each "m1 m2" sh -c "sed -i '/^-l /d' /etc/memcached.conf; systemctl restart nginx memcached"
    install_from_debian m5 postgresql-17
    on m5 systemctl start postgresql@17-main
}

discover_and_adopt() {
    local MEMBERS="m1 m2 m3 m4 m5" before
    start_cluster
    start_services
    before=$(process_of redis-server $MEMBERS)
    answers 0 "--nodes m1,m2,m3 --pack redis-cluster" discover
    answers 0 "--nodes m4 --pack redis-cluster" discover
    answers 0 "--nodes m5 --pack redis " discover
    answers 0 "--nodes m1,m2 --package memcached --set listen_port=11211" discover
    rollcall --context ben login "$(rollcall invite user ben --role operator | grep -o 'rollcall-user-[^ ]*')"
    rollcall context use default
    answers 1 admin --context ben discover
    stop_agent m3
    answers 1 "unknown what runs*m3" discover
    start_agent m3

    publish_copies "$(installed_version m1 libssl3t64)+1" : libssl3t64
    answers 0 "has no group, and replicates; this puts off the restart of redis-server.service" patch --dry-run --nodes m1
    answers 0 "redis-server.service (pack redis-cluster) is a database that no group has adopted" \
        patch --dry-run --nodes m1 --accept unguarded-database
    answers 0 "use --pack redis-cluster" adopt cache --nodes m1,m2,m3 --package redis-server --dry-run
    answers 2 "they run nginx on m1, m2; redis-cluster on m1, m2" adopt mine --nodes m1,m2 --yes
    answers 0 "pack postgresql*healthy" adopt db --nodes m5 --yes

    answers 0 "is adopted" adopt redis --nodes m1,m2 --pack redis-cluster --yes
    answers 0 "rollcall adopt redis.default --nodes m3" discover --nodes m3
    answers 0 healthy discover --adopt --yes
    answers 0 "no service without a group" discover
    expect "$before" process_of redis-server $MEMBERS
    answers 0 "clients lose db.default while it is down" patch --dry-run --nodes m5

    hurry nginx
    before=$(process_of nginx m1 m2)
    answers 0 succeeded run --group nginx --reload --yes -- sh -c 'echo "add_header X-Run yes;" >/etc/nginx/conf.d/run.conf'
    expect '*X-Run: yes*' curl -fsSI --noproxy '*' http://10.0.0.2/
    expect "$before" process_of nginx m1 m2
    # nginx -t passes, and the master keeps its old configuration.
    answers 1 "started no new worker" run --group nginx --reload --yes -- sh -c 'echo "server { listen 11211; }" >/etc/nginx/conf.d/run.conf'
}
