# Says what a restart of this MariaDB puts at risk.
# shellcheck shell=sh
# shellcheck disable=SC1091,SC2154 # The pack has these files, and sets these variables.
. "$ROLLCALL_PKG_PATH/lib.sh"

! has_loaded_galera || fail replicates
read_state || unknown "$reply"
[ "$source_count$replica_count" = 00 ] || fail replicates
