# The settings of this release. The service configuration overrides those that name a variable.
# shellcheck shell=sh
# shellcheck disable=SC2034 # Each hook uses only some of the settings.

# The exact package version to install; empty installs nothing
version=''
# The package, if it has another name than usual
package=''
# More packages, as NAME=VERSION separated by spaces
extra_packages=''
# The server's configuration file; taken from the unit's command
config_file=${ROLLCALL_CONFIG_CONFIG_FILE-''}
# The server's address; taken from its process
host=${ROLLCALL_CONFIG_HOST-''}
# The server's port; taken from its process
port=${ROLLCALL_CONFIG_PORT-''}
# The ACL user of the hooks; needs password_file
username=${ROLLCALL_CONFIG_USERNAME-''}
# A file on the node with the password; else requirepass from config_file
password_file=${ROLLCALL_CONFIG_PASSWORD_FILE-''}
# The CA certificate, which turns TLS on; taken from config_file
tls_ca_file=${ROLLCALL_CONFIG_TLS_CA_FILE-''}
# The node's certificate; taken from config_file
tls_cert_file=${ROLLCALL_CONFIG_TLS_CERT_FILE-''}
# The node's private key; taken from config_file
tls_key_file=${ROLLCALL_CONFIG_TLS_KEY_FILE-''}
# How far a replica may be behind and still count as in sync
max_lag_bytes=${ROLLCALL_CONFIG_MAX_LAG_BYTES-'1048576'}
# How long a replica that is behind or not connected to its running primary stays healthy, outside its own step
reconnect_seconds=${ROLLCALL_CONFIG_RECONNECT_SECONDS-'15'}
# How long a replica stays healthy while its primary is down or sends it all data, outside its own step
primary_away_seconds=${ROLLCALL_CONFIG_PRIMARY_AWAY_SECONDS-'960'}
# The risks to accept, separated by spaces; a check that refuses names its risk
accept=${ROLLCALL_CONFIG_ACCEPT-''}
# Check that the server which answers is the service's process; false for a server in a container
check_process=${ROLLCALL_CONFIG_CHECK_PROCESS-'true'}
