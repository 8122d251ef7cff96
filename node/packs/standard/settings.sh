# The settings that each pack in a user's folder gets, unless it declares them itself.
# shellcheck shell=sh
# shellcheck disable=SC2034 # The hooks use them.

# The exact package version to install; empty installs nothing
version=''
# The service's package
package=''
# More packages, as NAME=VERSION separated by spaces
extra_packages=''
