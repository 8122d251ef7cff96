# The checks of `preflight` that read the server's files. They run as the service's user.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/lib.sh"
. "$ROLLCALL_PKG_PATH/obstacles.sh"

announce_accepted_risks
require_programs "$cli"
require_files config_file password_file tls_ca_file tls_cert_file tls_key_file
service_runs || require_safe_start
# A run's command or a package may have replaced the file since `drain`. A new password in it locks the hooks out.
if [ -s "$data/drained-state" ]; then
    read_own_state || info=$(cat "$data/drained-state")
    find_obstacle
    require_no_obstacle
fi
