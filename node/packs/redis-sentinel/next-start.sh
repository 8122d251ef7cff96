# Makes sure that a replica starts as one. A second primary would take writes that are then lost.
# shellcheck shell=sh

# Prints the primary that the server's next start would follow, as `HOST PORT`, or nothing.
configured_primary() (
    # shellcheck disable=SC2317,SC2329 # read_included calls it.
    read_directives() {
        tr -d "\r\"'" | while read -r directive value || [ -n "$directive" ]; do
            case $directive in
                [Ii]nclude | INCLUDE) read_included "$value" "$1" ;;
                [Rr]eplicaof | REPLICAOF | [Ss]laveof | SLAVEOF) with_words "$value" print_line ;;
            esac
        done
    }
    { read_included "$(own_file)" 0; read_text "${unit_options?}"; } | tail -n 1 | grep -vix 'no one'
)

# These functions need the server's own $info.
own_file() { print_line "${info?}" | sed -n 's/^config_file://p'; }

# A file that the user can't write is replaced by a copy. In a sticky folder, only its owner may do that.
can_change_file() {
    file=$(readlink -e "$(own_file)") && [ -r "$file" ] || return
    [ ! -w "$file" ] || return 0
    # Nobody can replace an immutable file or a read-only mount, and those give another error.
    (LC_ALL=C && : >>"$file") 2>&1 | grep -q 'Permission denied' || return
    [ -w "${file%/*}" ] && { [ ! -k "${file%/*}" ] || [ -O "${file%/*}" ] || [ -O "$file" ]; }
}

# Ends the hook of a primary that could not record its successor.
require_writable_file() {
    can_change_file ||
        refuse second-primary "after a handover it would start as a primary again: let user $(id -un) read and write its configuration file $(own_file)"
}

# It adds one line, because CONFIG REWRITE would take back the changes in the file that the server has not read yet.
record_primary() {
    present="$(field master_host) $(number master_port)"
    { [ "$(configured_primary)" != "$present" ] && can_change_file; } || return 0
    # Redis also replaces a file that it can't write.
    [ -w "$file" ] || { install -m 600 "$file" "$file.rollcall" && sync "$file.rollcall" && mv -f "$file.rollcall" "$file"; }
    printf '\nreplicaof %s\n' "$present" >>"$file" && sync "$file" "${file%/*}"
}

require_start_as_replica() {
    record_primary
    [ -n "$(configured_primary)" ] ||
        refuse second-primary "it is a replica, but would start as a primary: add \"replicaof $present\" to its configuration file $(own_file)"
}

remember_replica() { print_line "$info" | grep -E '^(role|master_host|master_port|config_file):' >"${data?}/was-replica"; }

# Sets $info. A new password or port in the file locks the hooks out until the restart, so they then rely on what `drain` saw.
is_replica() {
    read_own_info || info=$(cat "$data/was-replica" 2>/dev/null)
    [ "$(field role)" = slave ]
}
