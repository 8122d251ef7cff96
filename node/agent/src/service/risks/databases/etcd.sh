# Says what a restart of this etcd puts at risk.
# shellcheck shell=sh
# shellcheck disable=SC1091,SC2154 # The pack has these files, and sets these variables.
. "$ROLLCALL_PKG_PATH/lib.sh"

find_member
read_own_status || unknown "$problem"
list_fellows || unknown "$(cause)"
[ -z "$fellows" ] || fail replicates
