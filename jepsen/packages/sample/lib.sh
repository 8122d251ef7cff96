# Shared code of the sample service's hooks. The hooks are slow on purpose, so that tests can kill them midway.
set -u
. "$ROLLCALL_PKG_PATH/witness.sh"
state=${ROLLCALL_CONFIG_STATE:?}

# acts HOOK: reports to the witness, then misbehaves if the hook nemesis asks for it.
acts() {
    witnessed "$1"
    [ -f "$state/mood" ] || return 0
    read -r mood <"$state/mood" || return 0
    echo "$1" >>"$state/mood.seen"
    case $mood in
        hang) sleep 600 ;;
        fork) for _ in 1 2 3 4 5 6 7 8 9 10; do sleep 600 & done ;;
        fill) dd if=/dev/zero of="$state/filler" bs=64k count=16 2>/dev/null ;;
    esac
}

# check_health: exits with 2 unless this release is up.
check_health() {
    if [ -f "$state/mood" ] && read -r mood <"$state/mood" && [ "$mood" = sick ]; then
        echo health-check >>"$state/mood.seen"
        echo "injected failure"
        exit 2
    fi
    [ -f "$state/up" ] || {
        echo "not up yet"
        exit 2
    }
    read -r pid running <"$state/up"
    if ! kill -0 "$pid" 2>/dev/null; then
        echo "its process is gone"
        exit 2
    fi
    [ "$running" = "$ident" ] || {
        echo "$running still runs"
        exit 2
    }
}
