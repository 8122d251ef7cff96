# The checks of `preflight` that read the server's files. They run as the service's user.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/lib.sh"
. "$ROLLCALL_PKG_PATH/next-start.sh"
. "$ROLLCALL_PKG_PATH/users.sh"

announce_accepted_risks
require_programs "$cli"
require_files config_file password_file sentinel_password_file tls_ca_file tls_cert_file tls_key_file
# A run's command or a package may have replaced the file since `drain`.
if is_in_turn && is_replica; then require_start_as_replica; fi
if is_in_turn; then require_saved_users; fi
