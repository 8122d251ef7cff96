# Moves the floating addresses while keepalived keeps running. If no other machine holds them, it takes them back by itself.
# shellcheck shell=sh
# shellcheck disable=SC2016 # awk and bash expand these.

drop_in=/etc/systemd/system/${unit?}.d/rollcall-drained.conf
# The drop-in has its own copy of the scripts, because it can outlast this release.
scripts=${drop_in%.conf}

# install_override yield|claim: it applies to every start and reload. If it fails in a start, keepalived runs with its own file.
install_override() {
    mkdir -p "$scripts" && install -m 644 "$ROLLCALL_PKG_PATH/daemon.sh" "$ROLLCALL_PKG_PATH/override.sh" "$scripts" || return
    cat >"$scripts/drop-in" <<UNIT || return
# Written by Rollcall. Keeps the floating addresses away from this machine while it is drained.
[Service]
ExecStartPre=-+/bin/sh $scripts/override.sh prepare "${config?}" yield
ExecStartPost=-+/bin/sh $scripts/override.sh await "$config" yield
ExecStopPost=-+/bin/sh $scripts/override.sh uncover "$config" yield
ExecReload=
ExecReload=+/bin/sh $scripts/override.sh reload "$config" $1
UNIT
    sync "$scripts"/* "$scripts" && mv "$scripts/drop-in" "$drop_in" && sync "${drop_in%/*}" && systemctl daemon-reload
}

# CRASH: the scripts go last, so their folder shows that something is left to do.
remove_override() {
    [ -d "$scripts" ] || return 0
    rm -f "$drop_in" && systemctl daemon-reload || return
    [ ! -f "$scripts/override.sh" ] || sh "$scripts/override.sh" uncover "$config" yield
    rm -r "$scripts" && sync "${drop_in%/*}"
}

load_override() { install_override "$1" && systemctl reload "$unit" && read_state; }
is_overridden() { [ -n "$(column override 1 2)" ]; }
preempting_instances() { instances '$5'; }

# A backup takes over after three adverts and a part of a fourth.
election_seconds() { echo $(($(column instance 1 6 | tr ' ' '\n' | sort -n | tail -n 1) * 4)); }

holds_nothing() { read_state && [ -z "$(held_instances)" ]; }
has_elected() { read_state && [ -z "$(instances '$3 == "BACKUP" && $4 == "-"')" ]; }
has_own_config() { read_state && ! is_overridden; }
holds_again() { read_state && for name in $1; do has_word "$name" "$(held_instances)" || return; done; }

# take_back INSTANCES
take_back() { load_override claim && within $(($(election_seconds) + ${handover_seconds?})) holds_again "$1"; }

# An instance that loses an address resigns, and tells the others. That also moves it to a standby with `nopreempt`.
resign() {
    print_line "${state?}" | awk '$1 == "address" && $3 == "MASTER" && $6 && !seen[$2]++ { print $4, $5 }' | while read -r address device; do
        # Its sync group may have resigned already.
        in_network ip address delete "$(local_prefix "$address")" dev "$device" 2>/dev/null
    done
}

# has_successors INSTANCES: each of them hears another router.
has_successors() {
    holds_nothing || return
    for name in $1; do
        has_word "$name" "$(instances '$4 != "-"')" || return
    done
}

# reject_successor INSTANCES: takes them back after `all_serve` has failed, and records why. Sets $risk.
reject_successor() {
    case ${target?} in tcp:*) risk=closed-port ;; *) risk=failing-site ;; esac
    successor=$(column instance "\$2 == \"${1%% *}\"" 4)
    witness=${target%"${target##*[/@]}"}$successor:${target##*:}
    # Another site may answer at the standby's own address.
    case $(ask "$witness" 2) in bad*) ;; *) witness= ;; esac
    take_back "$1"
    set -- $?
    record_failure $risk "the standby ${fault?}" "$witness"
    return "$1"
}
