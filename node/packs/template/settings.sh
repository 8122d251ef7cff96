# shellcheck shell=sh
# shellcheck disable=SC2034 # The hooks use the settings.

# The TCP port on which the service must listen; empty checks none
port=${ROLLCALL_CONFIG_PORT-''}
