# Shared code of the nginx hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/checks.sh"
. "$ROLLCALL_PKG_PATH/proxy.sh"
. "$ROLLCALL_PKG_PATH/sites.sh"

# Prints the unit's command with one word on each line. As in systemd, ${NAME} is a part of a word, and $NAME a list of words.
print_command() {
    case ${ROLLCALL_UNIT_COMMAND:=nginx} in *\$*) ;; *) print_line "$ROLLCALL_UNIT_COMMAND" && return ;; esac
    print_unit_variables | awk -F = '
        { value[$1] = substr($0, length($1) + 2) }
        END {
            count = split(ENVIRON["ROLLCALL_UNIT_COMMAND"], words, "\n")
            for (i = 1; i <= count; i++) {
                rest = words[i]
                if (rest ~ /^\$[A-Za-z0-9_]+$/) {
                    part_count = split(value[substr(rest, 2)], parts, " ")
                    for (j = 1; j <= part_count; j++) print parts[j]
                    continue
                }
                for (; match(rest, /\$[{][A-Za-z0-9_]+[}]/); rest = substr(rest, RSTART + RLENGTH))
                    printf "%s%s", substr(rest, 1, RSTART - 1), value[substr(rest, RSTART + 2, RLENGTH - 3)]
                print rest
            }
        }'
}

# Uses the program of the unit's command, with its options -c, -g and -p.
validate() {
    set --
    while IFS= read -r word; do
        set -- "$@" "$word"
    done <<COMMAND
$(print_command)
COMMAND
    "$@" -t -q 2>&1
}

# option_value LETTER NAME: an option of the unit's command, or else the default that the program was built with.
# The command may be a script that starts nginx whatever its arguments are.
option_value() {
    print_command | sed -n "/^-$1\$/{n;p;q}; s/^-$1//p" | grep . ||
        "$(print_command | sed -n '1{/\/nginx$/p}' | grep . || echo nginx)" -V 2>&1 | sed -n "s/.* --$2=\([^ ]*\).*/\1/p"
}

print_routes() {
    config_file=$(option_value c conf-path)
    case $config_file in /*) ;; *) config_file=$(option_value p prefix)/${config_file:-conf/nginx.conf} ;; esac
    CONFIG_FILE=$config_file LC_ALL=C awk -f "$ROLLCALL_PKG_PATH/routes.awk"
}

is_master() { grep -qs '^nginx: master' "/proc/$1/cmdline"; }

# master_field NUMBER: a field of the master's `stat`, counted after its name.
master_field() { sed 's/.*) //' "/proc/$ROLLCALL_PID/stat" | cut -d ' ' -f "$1"; }

# Sets $earlier_master. nginx ignores the signal for a new master while that one still finishes its requests.
has_earlier_master() { [ -n "${ROLLCALL_PID:-}" ] && earlier_master=$(master_field 2) && is_master "$earlier_master"; }

# Prints the seconds that the earlier master has left. Its grace began with the start of the present one.
remaining_grace() {
    read_uptime
    echo $(($(master_field 20) / $(getconf CLK_TCK) + grace_seconds - now))
}
