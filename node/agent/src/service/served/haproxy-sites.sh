# Prints the fact `sites` for an HAProxy, and fails if it can't read the configuration. It runs in the folder of the HAProxy pack.
# shellcheck shell=sh

# shellcheck source=/dev/null
. "$ROLLCALL_PKG_PATH/lib.sh"
report_sites || exit
for path in $(config_paths); do
    [ -r "$path" ] || { echo "the agent can't read $path" && exit 1; }
done
