# Shared code of the Redis Sentinel hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
[ -n "$unit" ] || unknown "the pack redis-sentinel needs driver = \"systemd\""
. "$ROLLCALL_PKG_PATH/programs.sh"
. "$ROLLCALL_PKG_PATH/config.sh"
. "$ROLLCALL_PKG_PATH/connection.sh"
. "$ROLLCALL_PKG_PATH/info.sh"
. "$ROLLCALL_PKG_PATH/refusals.sh"
