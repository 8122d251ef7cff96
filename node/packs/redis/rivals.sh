# Notices that a server and its former primary or replica are both primaries now, as after a promotion by hand.
# shellcheck shell=sh
# shellcheck disable=SC2154 # lib.sh sets the variables.

# The first line is the id that the servers shared when they last replicated. The others are the partners' addresses.
partner_list=$data/partners

# Needs `read_own_state`. A primary keeps the replicas that are away, until its id changes with a restart and one returns.
note_partners() {
    if has_line role:master; then
        partners=$(online_replicas)
        [ "$(head -n 1 "$partner_list" 2>/dev/null)" != "$(field master_replid)" ] || partners=$(sed 1d "$partner_list" && online_replicas)
    elif has_line master_link_status:up; then
        partners=$(field master_host):$(number master_port)
    else
        return 0
    fi
    [ -n "$partners" ] || return 0
    partners=$(field master_replid && print_line "$partners" | sort -u)
    [ "$partners" = "$(cat "$partner_list" 2>/dev/null)" ] || print_line "$partners" >"$partner_list" || :
}

may_have_rival() { has_line role:master && ! has_line cluster_enabled:1 && [ -s "$partner_list" ] && ! is_waived two-primaries; }

# The cluster compares these, so it finds a rival that this server can't reach.
report_claim() { ! may_have_rival || print_line "status sole_primary_of=$(head -n 1 "$partner_list")"; }

require_no_rival() {
    may_have_rival || return 0
    absent=$(sed 1d "$partner_list" | grep -vxF "$(online_replicas)")
    for partner in $absent; do
        ! (read_info "$partner" 'INFO replication' && has_line role:master) ||
            refuse two-primaries "its former partner $partner is a primary too: decide whose keys count, and make the other its replica"
    done
}
