# Says what a restart of this RabbitMQ puts at risk.
# shellcheck shell=sh
# shellcheck disable=SC1091,SC2154 # The pack has these files, and sets these variables.
. "$ROLLCALL_PKG_PATH/lib.sh"

read_state || unknown "$output"
[ "$others" = 0 ] || fail replicates
