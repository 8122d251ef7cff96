# The settings of this release. The service configuration overrides those that name a variable.
# shellcheck shell=sh
# shellcheck disable=SC2034 # Each hook uses only some of the settings.

# systemd: the exact package version to install; empty installs nothing
version=''
# systemd: the package, if not redis-server or valkey-server (apt), or redis or valkey (dnf)
package=''
# systemd: more packages, as NAME=VERSION separated by spaces
extra_packages=''
# The folder of redis-server and redis-cli, or of Valkey's programs, if not in the PATH
bin_dir=''
# The server's own configuration file; with systemd, taken from the unit's command
config_file=${ROLLCALL_CONFIG_CONFIG_FILE-''}
# The server's address; taken from its process or config_file, else 127.0.0.1
host=${ROLLCALL_CONFIG_HOST-''}
# The server's port; taken from its process or config_file, else 6379
port=${ROLLCALL_CONFIG_PORT-''}
# The ACL user of the hooks; needs config_file and password_file
username=${ROLLCALL_CONFIG_USERNAME-''}
# A file on the node with the password; else requirepass from config_file
password_file=${ROLLCALL_CONFIG_PASSWORD_FILE-''}
# The CA certificate, which turns TLS on; taken from config_file
tls_ca_file=${ROLLCALL_CONFIG_TLS_CA_FILE-''}
# The node's certificate; taken from config_file
tls_cert_file=${ROLLCALL_CONFIG_TLS_CERT_FILE-''}
# The node's private key; taken from config_file
tls_key_file=${ROLLCALL_CONFIG_TLS_KEY_FILE-''}
# supervise, without config_file: more lines for redis.conf
options=${ROLLCALL_CONFIG_OPTIONS-''}
# How far a replica may be behind and still count as in sync
max_lag_bytes=${ROLLCALL_CONFIG_MAX_LAG_BYTES-'1048576'}
# Allow a version that may be unable to read the data files
allow_downgrade=${ROLLCALL_CONFIG_ALLOW_DOWNGRADE-'false'}
# How long a member that has lost its primary stays healthy, outside its own step
reconnect_seconds=${ROLLCALL_CONFIG_RECONNECT_SECONDS-'15'}
# How long no slot must have moved before a primary hands over
still_slots_seconds=${ROLLCALL_CONFIG_STILL_SLOTS_SECONDS-'5'}
# The risks to accept, separated by spaces; a check that refuses names its risk
accept=${ROLLCALL_CONFIG_ACCEPT-''}
# Check that the server which answers is the service's process; false for a server in a container
check_process=${ROLLCALL_CONFIG_CHECK_PROCESS-'true'}
# The version that the server must report, if not that of its package or of bin_dir
expected_version=''
