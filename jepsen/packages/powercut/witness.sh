# shellcheck shell=sh
# Replaces the demo's witness.sh, and adds a journal on the machine's own disk. Sourced, not run.
#
# A hook syncs each record to the journal before it sends it to the witness. So the
# journal of a machine that lost its power shows what its hooks did, independently of the agent.

# This package's ident, from its own manifest: a hook also runs outside of any rollout.
ident=
while read -r key equals value; do
    [ "$key" = ident ] && [ "$equals" = "=" ] && ident=${value#\"} && ident=${ident%\"} && break
done <"$ROLLCALL_PKG_PATH/rollcall.toml"

# shellcheck disable=SC2154 # The Redis pack sets $data.
journal=$data/hooks.journal
tab=$(printf '\t')

# tell_witness EVENT HOOK PID [EXIT]
tell_witness() {
    read -r boot </proc/sys/kernel/random/boot_id
    line="event=$1${tab}hook=$2${tab}pid=$3${tab}exit=${4:-}${tab}ident=$ident"
    line="$line${tab}rollout=${ROLLCALL_ROLLOUT:-}${tab}node=$ROLLCALL_NODE${tab}phase=${ROLLCALL_PHASE:-}"
    echo "$line${tab}attempt=${ROLLCALL_ATTEMPT:-0}${tab}boot=$boot" >>"$journal" && sync "$journal" "$data" || return 1
    IDENT=$ident "$ROLLCALL_PKG_PATH/witness" "$ROLLCALL_CONFIG_WITNESS" "$@"
}

# witnessed HOOK: records the begin of this hook now and its end when it exits.
witnessed() {
    hook=$1
    tell_witness begin "$hook" $$ || {
        echo "can't write to the journal or the witness: not acting"
        exit 1
    }
    trap 'tell_witness end "$hook" $$ $?' EXIT
}

# The power is also cut during this hook.
[ "${0##*/}" != ready-to-update ] || witnessed ready-to-update
