# Carries the servers' states over a reload or a restart, in the state files that the configuration names.
# shellcheck shell=sh

# The first line names the worker whose states were saved. The others are the files.
saved_list=${data?}/saved-states

print_layout() { read_config -f "$ROLLCALL_PKG_PATH/config.awk"; }

# layout_column KIND NUMBER
layout_column() { print_line "$layout" | awk -v kind="$1" -v number="$2" '$1 == kind && !seen[$number]++ { print $number }'; }

# ask_unix_socket PATH COMMAND: every Debian has Perl, and every system with dnf has Python.
ask_unix_socket() {
    # shellcheck disable=SC2016 # Perl expands these.
    timeout "${query_seconds?}" perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new(shift) or exit; print $s "@ARGV\n"; print <$s>' "$@"
    case $? in 0 | 124) return ;; esac
    timeout "$query_seconds" "$(command -v python3 || echo /usr/libexec/platform-python)" -Ic 'import socket, sys
s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]); s.sendall(sys.argv[2].encode() + b"\n"); print(s.makefile().read())' "$@"
}

# ask_sockets COMMANDS PATTERN: sets $reply to the first answer of a stats socket that matches the pattern.
ask_sockets() {
    for socket in $(layout_column socket 2 | tr , '\n' | sed 's/^[a-z46+]*@//; s/^\*\?:\([0-9]*\)$/127.0.0.1:\1/'); do
        # shellcheck disable=SC2016,SC2254 # bash expands the argument, and the pattern is meant as one.
        case $socket in
            /*) reply=$(ask_unix_socket "$socket" "$1" 2>/dev/null) ;;
            *:*) connect "${socket%:*}" "${socket##*:}" 'echo "$1" >&3; cat <&3' "$1" ;;
            *) false ;;
        esac && case $reply in $2) return 0 ;; esac
    done
    return 1
}

# Sets $reply to the states.
read_states() { ask_sockets 'show servers state' '1?# be_id *'; }

# replace_file PATH: writes its input there. HAProxy's user may own the folder, so this follows no link in the file's place.
replace_file() { (rm -f "$1.rollcall" && set -C && cat >"$1.rollcall" && sync "$1.rollcall" && mv -fT "$1.rollcall" "$1"); }

newest_worker() {
    for worker in $(children_of "${ROLLCALL_PID:-none}"); do
        sed 's/.*) //' "/proc/$worker/stat" | cut -d ' ' -f 20
    done 2>/dev/null | sort -n | tail -n 1
}

# A failure stops nothing, because the plan has named it.
save_states() {
    layout=$(print_layout) && files=$(layout_column file 3)
    [ -n "$files" ] || return 0
    read_states || { echo "no stats socket answers, so the servers' states are not saved" && return; }
    printf '%s\n' "$(newest_worker)" "$files" >"$saved_list"
    for file in $files; do
        printf '%s\n' "$layout" "$reply" | STATE_FILE=$file awk -f "$ROLLCALL_PKG_PATH/states.awk" | replace_file "$file" ||
            echo "can't save the servers' states in $file"
    done
}

# Empties the files once a new worker has read them, or the turn has ended. A later reload would load outdated states.
clear_saved_states() {
    [ -e "$saved_list" ] || return 0
    worker=$(newest_worker)
    if [ -z "$worker" ] || { is_in_turn && [ "$worker" = "$(head -n 1 "$saved_list")" ]; }; then return 0; fi
    sed 1d "$saved_list" | while read -r file; do echo 1 | replace_file "$file"; done
    forget saved-states
}

report_forgotten_states() {
    layout=$(print_layout) forgotten='status forgets=which servers are down or in maintenance'
    [ -n "$(layout_column server 2)" ] || return 0
    backend=$(layout_column server 2 | grep -vxF "$(layout_column file 2)" | head -n 1)
    if [ -n "$backend" ] && ask_sockets 'show cli level' 'admin*'; then
        forgotten='status forgets=which servers are down, and for a moment which are in maintenance'
    fi
    [ -z "$backend" ] || { echo "$forgotten, because the backend $backend loads no server-state-file" && return; }
    read_states || { echo "$forgotten, because no stats socket answers" && return; }
    printf '%s\n' "$layout" "$reply" | awk '$1 == "server" { port[$2, $3] = $5 }
        $1 ~ /^[0-9]+$/ && $20 == "-" && (!(($2, $4) in port) || port[$2, $4] != $19) {
            print "status forgets=the servers and ports that its configuration lacks, as for " $2 "/" $4; exit }'
    for file in $(layout_column file 3); do
        [ -w "${file%/*}/" ] || echo "$forgotten, because $file can't be written"
    done
}
