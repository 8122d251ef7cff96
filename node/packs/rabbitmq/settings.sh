# The settings of this release. The service configuration overrides those that name a variable.
# shellcheck shell=sh
# shellcheck disable=SC2034 # Each hook uses only some of the settings.

# The exact package version to install; empty installs nothing
version=''
# The package, if it has another name than usual
package=''
# More packages, as NAME=VERSION separated by spaces
extra_packages=''
# The risks to accept, separated by spaces; a check that refuses names its risk
accept=${ROLLCALL_CONFIG_ACCEPT-''}
# How long a node whose queues elect a leader stays healthy, outside its own step
reconnect_seconds=${ROLLCALL_CONFIG_RECONNECT_SECONDS-'15'}
