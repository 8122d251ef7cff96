# Finds the sentinels that watch this server, and asks them.
# shellcheck shell=sh
# shellcheck disable=SC2030,SC2031 # Only `sentinel` uses the sentinels' password.

announcement=${data?}/sentinel

# sentinel_directive PATTERN: its last value in the machine's sentinel.conf, with any quotes.
sentinel_directive() {
    cat "/etc/${flavor?}/sentinel.conf" "/etc/$flavor-sentinel.conf" 2>/dev/null | sed -nE "s/\r\$//; s/^\s*$1\s+//Ip" | tail -n 1
}

# The hooks log in as the sentinels do with each other.
sentinel_user=$(sentinel_directive 'sentinel\s+sentinel-user')
sentinel_password=$(sentinel_directive 'sentinel\s+sentinel-pass')
: "${sentinel_password:=$(sentinel_directive requirepass)}" "${sentinel_password:=${quoted_password?}}"
[ -z "${sentinel_username?}${sentinel_password_file?}" ] || sentinel_user=${sentinel_username:+$(print_quoted "$sentinel_username")}
[ -z "${sentinel_password_file?}" ] || sentinel_password=$(print_quoted "$(first_line <"$sentinel_password_file")")

# sentinel HOST:PORT COMMAND: prints the reply without that to AUTH, which a sentinel without a password refuses.
sentinel() (
    quoted_password=$sentinel_password quoted_username=$sentinel_user
    redis "$1" "SENTINEL $2" | tr -d '\r' | sed "${quoted_password:+1d;} /^\$/d"
)

# value_of KEY: reads a reply with each key and each value on a line.
value_of() { sed -n "/^$1\$/{n;p}"; }

# redis-cli prints a message only when it reads its next command.
print_subscription() {
    print_line "${quoted_password:+AUTH ${quoted_username?} $quoted_password}${newline?}SUBSCRIBE __sentinel__:hello"
    while [ ! -s "$announcement" ] && sleep 0.1 && echo PING; do :; done
}

# Sets $first_sentinel and $name. Each sentinel announces itself on the server every two seconds. A turn asks once.
find_sentinel() {
    # shellcheck disable=SC2094 # The subscription ends once the file has its line.
    [ -s "$announcement" ] ||
        print_subscription 2>/dev/null | redis_from_input "${own?}" | sed -n '/^[^ ]*,[0-9]*,[0-9a-f]*,/{p;q}' >"$announcement"
    IFS=, read -r sentinel_host sentinel_port _ _ name _ <"$announcement"
    [ -n "$name" ] || state_unknown "no sentinel announces itself on this server"
    first_sentinel=$sentinel_host:$sentinel_port name=$(print_quoted "$name")
}

primary_for() { sentinel "$1" "GET-MASTER-ADDR-BY-NAME $name" | paste -sd :; }
known_to() { sentinel "$1" "SENTINELS $name" | sed -n '/^\(ip\|port\)$/{n;p}' | paste -d : - -; }
primary_id_for() { sentinel "$1" "MASTER $name" | value_of runid | grep -x '[0-9a-f]\{40\}'; }
has_same_primary() { primary_id=$(primary_id_for "$1") && [ "$primary_id" = "$(primary_id_for "$first_sentinel")" ]; }
epoch_for() { sentinel "$1" "MASTER $name" | value_of config-epoch | grep -x '[0-9][0-9]*' || echo 0; }
is_failing_over() { sentinel "$1" "MASTER $name" | value_of flags | grep -qvx master; }

# Ends the hook unless every sentinel answers, names the same primary, and runs no failover. A step may stop one of them.
require_calm_sentinels() {
    quorum=$(sentinel "$first_sentinel" "CKQUORUM $name")
    case $quorum in
        OK*) ;;
        NOAUTH* | WRONGPASS*) state_unknown "the sentinel $first_sentinel refuses the login; check the settings sentinel_username and sentinel_password_file" ;;
        *) refuse no-failover "the sentinels could not fail over: ${quorum:-$first_sentinel does not answer}" ;;
    esac
    primary=$(primary_for "$first_sentinel")
    # A new sentinel has never seen a dead one, which still counts in the majority of the older ones.
    others=$(for other in $(known_to "$first_sentinel"); do echo "$other" && known_to "$other"; done)
    for other in $(print_line "$first_sentinel${newline?}$others" | sort -u); do
        case $(primary_for "$other") in
            "$primary") ;;
            # One may know it by its name, and another by its address.
            *[!:]:[0-9]*[0-9]) has_same_primary "$other" || not_yet "the sentinels disagree about the primary" ;;
            *)
                refuse sentinel-down "the sentinel $other does not answer: start it, or run SENTINEL RESET on the others if it is gone"
                continue
                ;;
        esac
        ! is_failing_over "$other" || not_yet "the sentinel $other sees a failover or no primary"
    done
}
