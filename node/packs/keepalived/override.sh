# Has keepalived load a copy of its configuration with other priorities. The drop-in of a drained unit runs this:
#
#   override.sh prepare|await|reload|uncover CONFIG yield|claim
#
# keepalived has no command that changes a priority, and reads only the path with which it has started. So the copy is
# mounted on that path until keepalived has read it. CRASH: systemd runs this, so it goes on if the agent dies.
# shellcheck shell=sh
set -u

# shellcheck source=node/packs/keepalived/daemon.sh
. "${0%/*}/daemon.sh"

config=$2
role=$3
copy=/run/rollcall-keepalived/$(printf %s "$config" | tr / _)

# BOUND: how long the copy hides the file.
LOAD_SECONDS=30

# The new lines stand beside virtual_router_id, which every instance has. They get its condition and its line continuation.
change_priorities() {
    case $role in yield) set -- 1 nopreempt ;; claim) set -- 254 preempt ;; esac
    start='^(\s*(@\S+\s+)?)'
    sed -E -e "/$start(nopreempt|preempt|(priority|state|preempt_delay)\s+\S+)\s*([#!].*|\\\\)?\$/d" \
        -e "s/${start}virtual_router_id\s[^\\\\]*(\\\\?)\$/\1priority $1 \3\n\1$2 \3\n&/"
}

# The name in the last lines shows in the dump once keepalived has read this copy.
prepare() {
    uncover
    text=$(expand_config "$config") && install -d -m 700 "${copy%/*}" && rm -f "$copy" && cp -L --preserve=all "$config" "$copy" &&
        printf '%s\nglobal_defs {\nrouter_id %s\n}\n' "$text" "$(uname -n)-rollcall-$role-$$" | change_priorities >"$copy" &&
        mount --bind -o ro "$copy" "$config"
}

await() {
    name=$(sed -n 's/^router_id //p' "$copy" | tail -n 1)
    deadline=$(($(cut -d . -f 1 /proc/uptime) + LOAD_SECONDS))
    while [ "$(cut -d . -f 1 /proc/uptime)" -lt $deadline ] && [ -d "/proc/${MAINPID?}" ]; do
        read_dump "$MAINPID" "$config" 1 && case $dump in *"Router ID = $name"*) return 0 ;; esac
    done
    echo "keepalived has not loaded $copy" >&2
    return 1
}

# shellcheck disable=SC3013 # dash has -ef.
uncover() { [ ! "$config" -ef "$copy" ] || umount --lazy "$config"; }

trap 'exit 1' TERM
[ "$1" = prepare ] || trap uncover EXIT
case $1 in
    prepare) prepare ;;
    await) await ;;
    reload) prepare && kill -HUP "${MAINPID?}" && await ;;
esac
