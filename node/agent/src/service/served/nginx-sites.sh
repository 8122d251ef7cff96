# Prints the fact `sites` for an nginx, and fails if it can't read the configuration. It runs in the folder of the nginx pack.
# shellcheck shell=sh

# shellcheck source=/dev/null
. "$ROLLCALL_PKG_PATH/lib.sh"
# This also sets $config_file.
print_routes >"$ROLLCALL_DATA_DIR/routes"
awk -f "$ROLLCALL_PKG_PATH/sites.awk" "$ROLLCALL_DATA_DIR/routes" || exit
[ -r "${config_file?}" ] || { echo "the agent can't read $config_file" && exit 1; }
