# The other units that keepalived starts or tracks.
# shellcheck shell=sh

# Reads commands, and prints what units.awk finds in them and in the scripts that they name.
scan_commands() {
    while read -r command; do
        print_line "$command"
        print_line "$command" | tr ' ' '\n' | while read -r word; do
            case $word in /etc/init.d/* | */service | */invoke-rc.d) ;; /*) [ ! -f "$word" ] || grep -Ih -m 2000 '' "$word" ;; esac
        done
    done | awk -f "$ROLLCALL_PKG_PATH/units.awk"
}

# Reads names, and prints the real ones of those that are servers on this machine.
keep_servers() {
    sort -u | xargs -r systemctl show --property=Id,LoadState,Type -- | awk -v RS= -v own="Id=${unit?}" '
        !/LoadState=not-found|Type=oneshot/ { for (field = 1; field <= NF; field++) if ($field ~ /^Id=.*\.service$/ && $field != own) print substr($field, 4) }'
}

# notified_units VERB
notified_units() { print_line "$notified" | sed -n "s/^$1 //p" | keep_servers; }

# has_word WORD TEXT
has_word() { with_words "$2" printf '%s\n' | grep -qxF -- "$1"; }

# Sets $started to the units that run only on the holder. An enabled unit that no script stops runs on a standby too.
find_started_units() {
    notified=$(print_line "${state?}" | sed -n 's/^notify //p' | sort -u | scan_commands)
    if [ -n "${started_units?}" ]; then
        started=$(print_line "$started_units" | tr -s ' ,' '\n' | keep_servers | xargs)
        return
    fi
    started=
    for candidate in $(notified_units start); do
        if has_word "$candidate" "$(notified_units stop)" || ! systemctl --quiet is-enabled "$candidate"; then
            started=${started:+$started }$candidate
        fi
    done
}

# tracked_units [TRACKER]
tracked_units() {
    print_line "$state" | awk -v name="${1:-}" '$1 == "tracker" && (name == "" || $2 == name)' | cut -d ' ' -f 4- | scan_commands |
        cut -d ' ' -f 2 | keep_servers
}

# tracks_started_unit TRACKER
tracks_started_unit() {
    for candidate in $(tracked_units "$1"); do
        ! has_word "$candidate" "$started" || return 0
    done
    return 1
}

# Sets $tracker to one that fails. That of a started unit may fail, because the unit need not run.
has_failing_tracker() {
    for tracker in $(failing_trackers); do
        tracks_started_unit "$tracker" || return 0
    done
    return 1
}

# could_start UNIT: sets $output if not. A proxy may bind to a floating address, so a standby can only validate it.
could_start() {
    output='it is masked'
    [ "$(systemctl show --property=LoadState --value "$1")" != masked ] || return
    case $1 in
        haproxy.service) capture validate_haproxy "$1" ;;
        nginx.service) capture sh -c 'nginx -t 2>&1' || case $output in *'bind() to '*' failed (99: '*) ;; *) false ;; esac ;;
    esac
}

# validate_haproxy UNIT: with the unit's variables, and the files that the distributions' units name in them.
validate_haproxy() {
    # shellcheck disable=SC2016 # The inner shell expands them.
    { unit=$1 print_unit_variables; printf '%s\n' sh -c 'haproxy -W -c -f "${CONFIG:-/etc/haproxy/haproxy.cfg}" ${CFGDIR:+-f "$CFGDIR"} $EXTRAOPTS'; } |
        xargs -d '\n' env 2>&1
}

# Many configurations track nothing, although the addresses are for one of these.
enabled_proxies() {
    for candidate in haproxy.service nginx.service; do
        [ ! -e "/etc/systemd/system/multi-user.target.wants/$candidate" ] || echo $candidate
    done
}

needed_units() { { tracked_units; notified_units start; enabled_proxies; } | sort -u; }
