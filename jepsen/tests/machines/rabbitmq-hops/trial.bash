# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154,SC2016 # scripts/trial reads some variables and sets others.
# The trial of the pack rabbitmq, with packages of three series. They run the builds in the folder TRIAL_SERVERS.
# servers: rabbitmq-server=3.12.13 rabbitmq-server=3.13.7 rabbitmq-server=4.1.3
# shellcheck source=/dev/null
. <(sed 's/^set_up()/form_cluster()/' "$PACK_FOLDER/stock.bash")
packages=procps
adopt_options=(--pack rabbitmq)
cases=''
traps='classic_queue follows_the_advice_to_4'
# TRIAL_FIRST=3.13.7 begins with that series.
[ -z "${TRIAL_FIRST:-}" ] || traps=obstacles_before_4

# The builds know their own path. If the checkout is in /tmp, a machine's own file system there would hide them.
before_boot() {
    local machine
    export SYSTEMD_NSPAWN_TMPFS_TMP=0
    for machine in $MEMBERS; do
        create "$machine"
        ln -s /dev/null "$SITE/$machine/etc/systemd/system/tmp.mount"
        mount --mkdir --bind -o ro "$TRIAL_SERVERS" "$SITE/$machine$TRIAL_SERVERS"
        chmod o+x "$SITE/$machine/root"
    done
}

# publish_series VERSION
publish_series() {
    local tool build=$TRIAL_SERVERS/rabbitmq-server=$1 MANAGER=apt
    # shellcheck source=/dev/null
    . "$REPOSITORY/jepsen/tests/machines/test-packages.sh"
    package rabbitmq-server "$1-1"
    for tool in rabbitmqctl rabbitmq-{server,queues,upgrade}; do
        with_file "/usr/sbin/$tool" 755 <<END
#!/bin/sh
[ "\$(id -u)" != 0 ] || exec runuser -u rabbitmq -- "\$0" "\$@"
export PATH="$build/bin:\$PATH" RABBITMQ_CONF_ENV_FILE=/etc/rabbitmq/rabbitmq-env.conf RABBITMQ_CONFIG_FILE=/etc/rabbitmq/rabbitmq.conf
export RABBITMQ_ENABLED_PLUGINS_FILE=/etc/rabbitmq/enabled_plugins RABBITMQ_MNESIA_BASE=/var/lib/rabbitmq/mnesia RABBITMQ_LOG_BASE=/var/log/rabbitmq
cd && exec "$build/lib/rabbitmq/sbin/$tool" "\$@"
END
    done
    # On a busy host, three servers need longer than systemd's 90 s to form a cluster.
    printf '%s\n' '[Service]' Type=notify NotifyAccess=all TimeoutStartSec=600 User=rabbitmq ExecStart=/usr/sbin/rabbitmq-server \
        'ExecStop=/usr/sbin/rabbitmqctl shutdown' | with_file /usr/lib/systemd/system/rabbitmq-server.service
    after_install='id rabbitmq || useradd --system --home /var/lib/rabbitmq rabbitmq
        install -d -o rabbitmq /etc/rabbitmq /var/log/rabbitmq /var/lib/rabbitmq /var/lib/rabbitmq/mnesia
        [ -e /var/lib/rabbitmq/.erlang.cookie ] || install -o rabbitmq -m 600 /dev/null /var/lib/rabbitmq/.erlang.cookie
        systemctl daemon-reload'
    ship
    index_packages
}

set_up() {
    publish_series "${TRIAL_FIRST:-3.12.13}"
    install_from_debian "$MEMBERS" rabbitmq-server
    form_cluster
    [ -n "${TRIAL_FIRST:-}" ] || publish_series 3.13.7
    publish_series 4.1.3
}

# Runs the command that the last `upgrade` has named, until one names none.
follows_the_advice_to_4() {
    local said taken='' machine
    while said=$(rollcall upgrade "$GROUP" --yes 2>&1); echo "$said"; do
        case $said in
            *'run `rollcall finalize'*) taken+=' finalize' && rollcall finalize "$GROUP" --yes ;;
            *'with --to '*) said=${said##*with --to } && taken+=" ${said%%[[:space:]]*}" && rollcall upgrade "$GROUP" --to "${taken##* }" --yes ;;
            *) break ;;
        esac
    done
    expect ' finalize 3.13.7-1 finalize 4.1.3-1' echo "$taken"
    rollcall finalize "$GROUP" --yes
    for machine in $MEMBERS; do
        expect '*4.1.3*#{}*' on "$machine" rabbitmqctl eval '{rabbit_misc:version(), rabbit_feature_flags:list(disabled, stable)}.'
    done
}

obstacles_before_4() {
    note_fault
    rollcall finalize "$GROUP" --yes
    on m1 rabbitmqctl set_operator_policy mirror '^classic$' '{"ha-mode": "all"}'
    without_restart expect_refusal no-mirrors rollcall upgrade "$GROUP" --to 4.1 --yes
    on m1 rabbitmqctl clear_operator_policy mirror
    on m1 rabbitmqctl eval 'ok = rabbit_feature_flags:enable(khepri_db).'
    without_restart expect_refusal khepri rollcall upgrade "$GROUP" --to 4.1 --yes
}
