# Why the server must not stop. The health check reports that, and the hooks before a stop check it again.
# shellcheck shell=sh
# shellcheck disable=SC2154 # lib.sh sets the variables.

. "$ROLLCALL_PKG_PATH/persistence.sh"
. "$ROLLCALL_PKG_PATH/refusals.sh"
. "$ROLLCALL_PKG_PATH/rivals.sh"
. "$ROLLCALL_PKG_PATH/unsafe-start.sh"
. "$ROLLCALL_PKG_PATH/users.sh"

upgrade="rollcall upgrade ${ROLLCALL_GROUP%.default}"

# A replica that is away counts, because it copies the empty primary when it returns.
# Replicas send PSYNC. A backup with `redis-cli --rdb` sends SYNC, and has no port.
has_had_replicas() {
    [ ! -e "$data/had-replicas" ] || return 0
    print_line "$info" | grep -qE '^(cmdstat_psync:|slave[0-9]+:ip=[^,]*,port=[1-9])' || return 1
    remember had-replicas || true
}

# follows HOST PORT: by that name or by another one.
follows() {
    [ "${2:-}" = "$(number master_port)" ] || return 1
    [ "$1" = "$(field master_host)" ] || addresses_of "$1" | grep -qxF "$(addresses_of "$(field master_host)")"
}

check_mode() {
    ! is_watched || add_obstacle sentinel "a sentinel watches it, and this pack can't hand over: run \`$upgrade --pack auto\`"
    if has_line cluster_enabled:1; then
        add_obstacle cluster-mode "it is in cluster mode, and this pack can't hand over: run \`$upgrade --pack auto\`"
    elif [ -n "$conf_cluster" ]; then
        add_obstacle cluster-mode "it would start in cluster mode: remove cluster-enabled from its file"
    fi
}

check_next_role() {
    next_primary=${conf_primary:+$(configured_primary)}
    if has_line role:master; then
        [ -z "$next_primary" ] ||
            add_obstacle other-role "it is a primary, but would start as a replica and drop its keys: remove replicaof from its file"
    elif ! with_words "$next_primary" follows; then
        add_obstacle other-role "it would not start as a replica of its primary: put \"replicaof $(field master_host) $(number master_port)\" into its file"
    fi
}

check_keys() {
    if has_line role:slave; then
        [ "$persistence" = kept ] || has_line master_link_status:up || ! print_line "$info" | grep -q '^db[0-9]*:keys=' ||
            add_obstacle cache "it has lost its primary, so a restart may drop the last copy; $loss"
    elif has_had_replicas; then
        [ "$persistence" = kept ] || add_obstacle cache "a restart can empty it and its replicas; $loss"
    else
        case $persistence in failing | mismatch) add_obstacle cache "a restart can empty it; $loss" ;; esac
    fi
}

# Sets $obstacle, which may be empty. Needs `read_own_state`.
find_obstacle() {
    judge_persistence
    record_start_safety
    check_mode
    check_next_role
    check_keys
    ! find_unsaved_user || add_obstacle unsaved-user "$lockout"
}

# Ends `ready-to-update` or `drain` unless the server may stop.
require_safe_stop() {
    read_own_state || case $problem in *"Connection refused"*) not_listening "$own" ;; *) state_unknown "$problem" ;; esac
    find_obstacle
    require_no_obstacle
    require_no_rival
}
