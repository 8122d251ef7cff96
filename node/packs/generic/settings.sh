# The settings of this release. The service configuration overrides none of them, because the commands run as root.
# shellcheck shell=sh
# shellcheck disable=SC2034 # Each hook uses only some of the settings.

# The exact package version to install; empty installs nothing
version=''
# The service's package
package=''
# More packages, as NAME=VERSION separated by spaces
extra_packages=''
# Healthy if this URL answers with a status from 200 to 399
check_url=''
# Healthy if this TCP port accepts a connection
check_port=''
# The host of check_port, if not the address where the service listens
check_host=''
# Healthy if the unit listens on this TCP port; the check does not connect
listen_port=''
# Healthy if this command exits with 0
check_command=''
# The service's own log file, for `rollcall logs` and for a failed step
log_file=''
# Checks the service's configuration, before the stop and after the installation
validate_command=''
# Runs before the stop; exit code 75 means "not yet"
drain_command=''
# Runs when the step ends, and must be safe to repeat
undrain_command=''
