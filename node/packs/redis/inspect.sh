# The checks of `preflight` that read the server's files. They run as the service's user.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/lib.sh"
. "$ROLLCALL_PKG_PATH/obstacles.sh"

pass_on_accepted_risks
# The health check needs them before the step begins.
if [ -n "$accept" ]; then print_line "$accept" >"$data/announced-risks"; else forget announced-risks; fi
require_programs "$cli"
require_files config_file password_file tls_ca_file tls_cert_file tls_key_file
# A run's command or a package may have replaced the file since `drain`. A new password in it locks the hooks out.
if [ -s "$data/drained-state" ]; then
    read_own_state || info=$(cat "$data/drained-state")
    find_obstacle
    [ -z "$obstacle" ] || fail "$obstacle"
fi
