# The settings of this release. The service configuration overrides those that name a variable.
# shellcheck shell=sh
# shellcheck disable=SC2034 # Each hook uses only some of the settings.

# The exact package version to install; empty installs nothing
version=''
# The package, if it has another name than usual
package=''
# More packages, as NAME=VERSION separated by spaces
extra_packages=''
# The units that run only on the holder, separated by spaces, or `none`; else those that the notify scripts name
started_units=''
# How long another machine may take to hold the addresses, and then to serve
handover_seconds=${ROLLCALL_CONFIG_HANDOVER_SECONDS-'20'}
# The risks to accept, separated by spaces; a check that refuses names its risk
accept=${ROLLCALL_CONFIG_ACCEPT-''}
