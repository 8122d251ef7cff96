# The checks of `preflight` that read the server's files or run its programs. They run as the service's user.
#
#   inspect.sh settings        ends with an error, or prints nothing
#   inspect.sh program         fails and prints the cause if the unit starts another version
#   inspect.sh config [DEB…]   fails and prints the cause if the server would not start
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/lib.sh"
. "$ROLLCALL_PKG_PATH/trial.sh"
. "$ROLLCALL_PKG_PATH/users.sh"
. "$ROLLCALL_PKG_PATH/versions.sh"

inspect_settings() {
    pass_on_accepted_risks
    require_programs "${unit_program:-$server}" "$cli"
    require_files config_file password_file tls_ca_file tls_cert_file tls_key_file
    [ "$quoted_password" != '""' ] || fail "the first line of $password_file is empty"
    [ -z "$options" ] || [ -n "$rendered" ] ||
        fail "options has no effect here: edit ${start_file:-"the server's configuration"} instead"
    read_own_state || process_id=
    require_readable_data
    # A run's command or a package may have replaced the file since `ready-to-update`.
    if [ -n "$process_id" ] && [ -n "$unit" ] && is_in_turn; then require_saved_users; fi
}

# Uses the server in the downloaded packages. That may need libraries which only the installation brings.
inspect_config() {
    read_own_state || process_id=
    if [ $# -gt 0 ] && unpacked=$(mktemp -d "$data/unpacked.XXXXXX" 2>/dev/null); then
        trap 'rm -rf "$unpacked"' EXIT
        for deb; do dpkg-deb --extract "$deb" "$unpacked"; done 2>/dev/null
        for candidate in "$unpacked/usr/bin/$flavor-server" "$unpacked"/usr/bin/*-server; do
            identify "$candidate" >/dev/null || continue
            try_config "$candidate"
            return
        done
    fi
    try_config
}

case $1 in
    settings) inspect_settings ;;
    program) check_unit_program ;;
    config) shift && inspect_config "$@" ;;
esac
