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

# Ends the hook of a primary that could not record its successor.
require_writable_file() {
    [ -w "$(own_file)" ] || is_ok "${own?}" "CONFIG REWRITE" ||
        refuse second-primary "after a handover it would start as a primary again: let user $(id -un) write its configuration file $(own_file)"
}

# It adds one line, because CONFIG REWRITE would take back the changes that a run has just made to the file.
require_start_as_replica() {
    present="$(field master_host) $(number master_port)"
    if [ "$(configured_primary)" != "$present" ] && [ -w "$(own_file)" ]; then
        printf '\nreplicaof %s\n' "$present" >>"$(own_file)" && sync "$(own_file)"
    fi
    [ -n "$(configured_primary)" ] ||
        refuse second-primary "it is a replica, but would start as a primary: add \"replicaof $present\" to its configuration file $(own_file)"
}
