# Shared code of the etcd hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"

# The file has the syntax of systemd's EnvironmentFile, so it is read and not run.
while IFS='=' read -r name value; do
    value=${value#[\"\']}
    [ -z "$name" ] || export "$name=${value%[\"\']}"
done <<VARIABLES
$(printf '%s\n' "$options" | LC_ALL=C sed -nE 's/^\xef\xbb\xbf//; s/\s+$//; s/^\s*(ETCD_\w+)\s*=\s*/\1=/p' ${config_file:+"$config_file"} -)
VARIABLES

: "${endpoint:=${ETCD_ADVERTISE_CLIENT_URLS:-http://127.0.0.1:2379}}" "${tls_ca_file:=${ETCD_TRUSTED_CA_FILE:-}}"
: "${tls_cert_file:=${ETCD_CERT_FILE:-}}" "${tls_key_file:=${ETCD_KEY_FILE:-}}" "${snapshot_dir:=$data/snapshots}"
: "${ETCD_NAME:=$ROLLCALL_NODE}" "${ETCD_DATA_DIR:=$data/db}"
endpoint=${endpoint%%,*}

pins() {
    echo "${version:+$(package_name etcd-server etcd)=$version} $extra_packages"
}

# ctl URL ARGUMENT…: runs etcdctl and sets $reply. The password is not an argument, which keeps it out of `ps`.
ctl() {
    reply=$(
        [ -z "$password_file" ] || export "ETCDCTL_USER=$username:$(first_line "$password_file")"
        exec etcdctl --dial-timeout 3s --command-timeout 3s ${tls_ca_file:+--cacert "$tls_ca_file"} \
            ${tls_cert_file:+--cert "$tls_cert_file" --key "$tls_key_file"} --endpoints "$@" 2>&1 </dev/null
    )
}

# The cause of the last failure. etcdctl's final message is often only a timeout, and its log has the cause.
cause() {
    printf '%s\n' "$reply" | sed -nE 's/\\"//g; s/.*desc = ([^"]*).*/\1/p; s/^Error: +//p; /not found$/p' |
        sed -E 's/etcdserver: (permission|user name|authentication).*/&: check password_file/; q'
}

# read_status URL: sets the variables below.
# shellcheck disable=SC2034 # The hooks use the variables.
read_status() {
    id='' leader='' running_version='' db_bytes=0 alarms=''
    ctl "$1" endpoint status -w fields || return 1
    while read -r name _ value; do
        case $name in
            '"MemberID"') id=$value ;;
            '"Leader"') leader=$value ;;
            '"Version"') running_version=${value#\"} && running_version=${running_version%\"} ;;
            '"DBSize"') db_bytes=$value ;;
            '"Errors"') case $value in *alarm*) alarms=$value ;; esac ;;
        esac
    done <<REPLY
$reply
REPLY
}

# A linearizable read succeeds only if the member reaches a majority and has applied all committed entries.
serves_reads() {
    ctl "$1" get health --keys-only
}

# Sets $other_voters to HEX_ID,NAME,URL for each voter but this one.
find_other_voters() {
    ctl "$endpoint" member list || state_unknown "can't list the members: $(cause)"
    other_voters=$(printf '%s\n' "$reply" | awk -F ', ' -v own="$(printf %x "$id")" '
        $6 == "false" && $1 "" != own "" { sub(/,.*/, "", $5); gsub(/ /, "_", $3); print $1 "," ($3 ? $3 : $1) "," $5 }')
}

# Ends the hook unless this member works and the cluster can spare it.
require_healthy_cluster() {
    if ! read_status "$endpoint"; then
        problem=$(cause)
        # With a password, etcdctl hides why it could not connect.
        [ -z "$password_file" ] || password_file='' ctl "$endpoint" endpoint status
        case $reply in *"connection refused"*) not_listening "$endpoint" ;; esac
        state_unknown "can't query etcd at $endpoint: $problem"
    fi
    [ -z "$alarms" ] || state_unknown "etcd has an alarm: $alarms; remove the cause and run etcdctl alarm disarm"
    [ "$leader" != 0 ] || state_unknown "this member has no leader"
    serves_reads "$endpoint" || state_unknown "can't read from $endpoint: $(cause)"
    find_other_voters
    with_words "$other_voters" require_healthy_voters
}

require_healthy_voters() {
    [ $# -ge 2 ] || not_yet "the cluster has fewer than three voters, so it would lose its majority"
    for voter; do
        name=${voter#*,} url=${voter##*,}
        [ -n "$url" ] || not_yet "member ${name%,*} was added but has not started"
        serves_reads "$url" || not_yet "member ${name%,*} is not healthy: $(cause)"
    done
}
