# The settings of this release. The service configuration overrides those that name a variable.
# shellcheck shell=sh
# shellcheck disable=SC2034 # Each hook uses only some of the settings.

# The exact package version to install; empty installs nothing
version=''
# The package, if it has another name than usual
package=''
# More packages, as NAME=VERSION separated by spaces
extra_packages=''
# An option file with the login in [client]; else root's own login through the socket
defaults_file=''
# How far a replica may be behind and still be healthy, beyond its MASTER_DELAY
max_lag_seconds=${ROLLCALL_CONFIG_MAX_LAG_SECONDS-'30'}
# How long a replica that reconnects or catches up stays healthy, outside its own step; it must cover the primary's reboot
reconnect_seconds=${ROLLCALL_CONFIG_RECONNECT_SECONDS-'960'}
# How long a replica stays healthy while only its SQL thread is stopped, as for a backup, outside its own step
backup_seconds=${ROLLCALL_CONFIG_BACKUP_SECONDS-'300'}
# The risks to accept, separated by spaces; a check that refuses names its risk
accept=${ROLLCALL_CONFIG_ACCEPT-''}
