# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # nights.sh sets the variables, and machines expand the quoted text.
# The kinds of noise in nights.sh. Each may have three functions, which act on the machine $target:
# `before_NOISE` runs in the evening, `during_NOISE` once the window is open, and `after_NOISE` in the morning.

# The test has to close the window of these nights, because the cluster waits for the cause to end.
LASTING_NOISE='@(switched_off|full_disk|stopped_redis|inhibitor|dead_leader)'

# Redis itself loses writes if its primary goes down without a handover, so that happens only to replicas.
candidates_for() {
    case $1 in
        switched_off | late_return) xargs -n 1 <"$SITE/fleet" | grep -vx "$(members_with_role master)" ;;
        stopped_redis | taken_out) members_with_role slave ;;
        new_machine) echo $NEWCOMER ;;
        *) xargs -n 1 <"$SITE/fleet" ;;
    esac
}

before_calm() { :; }

before_switched_off() { shut_down $target; }
after_switched_off() { boot $target; }

before_late_return() { shut_down $target; }
during_late_return() {
    eventually has_step true
    boot $target
}

before_full_disk() { on $target mount -t tmpfs -o nr_inodes=1 none /var/lib/apt/lists; }
after_full_disk() { on $target umount --lazy /var/lib/apt/lists; }

before_stopped_redis() { on $target systemctl stop redis-server; }
after_stopped_redis() { on $target systemctl start redis-server; }

before_inhibitor() {
    on $target systemd-run --quiet --unit backup systemd-inhibit --what=shutdown --who=backup sleep infinity
    eventually expect '*backup*' on $target systemd-inhibit --list
}
after_inhibitor() { on $target systemctl stop backup; }

# A second source lacks its Release file.
before_dead_source() { on $target sh -ec 'rm /srv/vendor; echo "deb copy:/srv/retired old main" >/etc/apt/sources.list.d/retired.list'; }
after_dead_source() { on $target sh -ec 'ln -s /mnt/vendor /srv/vendor; rm /etc/apt/sources.list.d/retired.list'; }

# The machine's entry names a mirror that sends a byte every five seconds.
before_crawling_source() {
    mkdir -p "$SITE/mirror" && touch "$SITE/mirror/crawl"
    python3 nights/source.py 10.0.0.254 $((8000 + night)) "$SITE/mirror" &>/dev/null &
    mirror=$!
    echo "deb [trusted=yes] http://10.0.0.254:$((8000 + night)) ./" >"$SITE/$target/etc/apt/sources.list.d/mirror.list"
}
after_crawling_source() {
    kill $mirror
    rm "$SITE/$target/etc/apt/sources.list.d/mirror.list"
}

# As after a lapsed subscription, only the vendor's source remains.
before_lost_sources() { on $target mv /etc/apt/sources.list /opt; }
after_lost_sources() { on $target mv /opt/sources.list /etc/apt; }

before_forgotten_hold() { on $target apt-mark hold libstore; }
after_forgotten_hold() { on $target apt-mark unhold libstore; }

before_taken_out() { rollcall node out $target --reason repair; }
after_taken_out() { rollcall node in $target; }

before_locked_apt() {
    on $target systemd-run --quiet --unit other-apt \
        apt-get -y -o 'DPkg::Pre-Invoke::=touch /run/apt-is-locked; sleep infinity' install --reinstall libvendor
    eventually on $target rm /run/apt-is-locked
}
during_locked_apt() {
    eventually has_step true
    on $target systemctl stop other-apt
}

before_expiring_worker() { add_unit $target expiring 'ExecStart=/bin/sleep infinity' RuntimeMaxSec=8 Restart=always; }
after_expiring_worker() {
    expect '[1-9]*' property $target expiring NRestarts
    remove_unit $target expiring
}

# As logrotate or Puppet does it, on the first member that the patch has finished.
during_restarted_redis() {
    local is_finished=".phase == \"succeeded\" and .node_name != \"$NEWCOMER\""
    eventually has_step "$is_finished"
    target=$(steps | jq -rs "map(select($is_finished))[0].node_name")
    on $target systemctl restart redis-server
}

# The peer gets SIGKILL in the middle of the work. systemd takes that for a stop, because a patch rightly pauses for a crash.
during_dead_leader() {
    eventually has_step "$IS_AT_WORK or .phase == \"succeeded\""
    target=m$(view cluster status | jq -er '.peers[] | select(.leader) | .address[7:8]')
    extend_unit $target rollcall-coordinator kill KillSignal=SIGKILL SuccessExitStatus=SIGKILL
    on $target systemctl stop rollcall-coordinator
}
after_dead_leader() {
    extend_unit $target rollcall-coordinator kill
    on $target systemctl start rollcall-coordinator
}

during_returning_leader() {
    during_dead_leader
    # Only a new leader can answer this.
    view node list >/dev/null
    after_dead_leader
}

before_late_peers() { on_each "$MEMBERS" systemctl stop rollcall-coordinator; }
during_late_peers() {
    set_clock $night 04:00
    on_each "$MEMBERS" systemctl start rollcall-coordinator
}

# It joins as provisioning would have it, with an invitation from before the schedule.
before_new_machine() {
    boot $target
    on $target rollcall-node join --file /mnt/node.invitation
    echo $MEMBERS $target >"$SITE/fleet"
    eventually is_fleet_well
}
