# Says what a restart of this Redis or Valkey puts at risk.
# shellcheck shell=sh
# shellcheck disable=SC1091,SC2154 # The pack has these files, and sets these variables.
. "$ROLLCALL_PKG_PATH/lib.sh"
. "$ROLLCALL_PKG_PATH/obstacles.sh"

read_own_state || unknown "$problem"
if has_line role:slave || has_line cluster_enabled:1 || is_watched || [ "$(replica_count)" != 0 ]; then fail replicates; fi
judge_persistence
case $persistence in
    kept) ;;
    none) fail "keeps nothing on disk" ;;
    unknown) unknown "$loss" ;;
    *) fail "may lose its keys: $loss" ;;
esac
