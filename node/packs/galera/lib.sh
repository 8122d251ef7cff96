# Shared code of the Galera hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/server.sh"

# Sets the variables below, also on a member without a quorum, where `ping` and `SELECT 1` pass too.
# shellcheck disable=SC2034 # The hooks use them.
read_state() {
    sql "SET wsrep_sync_wait = 0; SHOW GLOBAL STATUS LIKE 'wsrep%'; SHOW GLOBAL VARIABLES WHERE Variable_name IN
        ('version', 'wsrep_cluster_address')" || return
    component='' state='' size=0 server_count=0 client_addresses='' committed='' address='' server_version=''
    while read -r name value; do
        case $name in
            wsrep_cluster_status) component=$value ;;
            wsrep_local_state_comment) state=$value ;;
            wsrep_cluster_size) size=$value ;;
            # An arbitrator has no address for clients.
            wsrep_incoming_addresses) client_addresses=$value server_count=$(print_line "$value" | tr , '\n' | grep -c .) ;;
            wsrep_last_committed) committed=$value ;;
            wsrep_cluster_address) address=$value ;;
            version) server_version=$value ;;
        esac
    done <<ROWS
$reply
ROWS
}

# A silent member counts in the size for five more seconds. This read returns only once it is evicted, or answers.
read_with_cluster() { sql "SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM mysql.wsrep_cluster"; }

require_start_as_member() {
    [ "$size" = 1 ] || [ "$(option wsrep_cluster_address)" != gcomm:// ] ||
        refuse new-cluster "with wsrep_cluster_address = gcomm:// it would start a second cluster: list the members there"
}

# shellcheck disable=SC2034 # The hooks use it.
bootstrap_advice="if no member has a quorum, run galera_new_cluster on the one whose grastate.dat has safe_to_bootstrap: 1"
