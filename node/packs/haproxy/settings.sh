# The settings of this release. The service configuration overrides none of them, because the hooks run as root.
# shellcheck shell=sh
# shellcheck disable=SC2034 # Each hook uses only some of the settings.

# The exact package version to install; empty installs nothing
version=''
# The package, if it has another name than usual
package=''
# More packages, as NAME=VERSION separated by spaces
extra_packages=''
# Also require that this URL answers with a status from 200 to 399
check_url=''
# Also require that this TCP port accepts a connection
check_port=''
# The host of check_port, if not the address where the service listens
check_host=''
# Without check_url and check_port: require that each site which answers before a turn does so after it
check_sites='true'
# The risks to accept, separated by spaces; a check that refuses names its risk
accept=''
