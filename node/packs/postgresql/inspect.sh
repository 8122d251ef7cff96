# The checks of `preflight` that read the server's files or run its programs. They run as the service's user.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/lib.sh"
. "$ROLLCALL_PKG_PATH/common/postgresql-start.sh"
. "$ROLLCALL_PKG_PATH/limits.sh"

check_unit_program() {
    unit_program=$(printf '%s\n' "${ROLLCALL_UNIT_COMMAND:-}" | head -n 1)
    case $unit_program in
        /*/postgres | /*/postmaster | /*/pg_ctl)
            require_same_major "$data_dir" "$(program_version "$unit_program")" "the program of $unit"
            ;;
    esac
}

check_options() {
    write_scratch_config "$options"
    describe_start "$(command -v postgres)" / "$scratch_config"
    config_is_valid || fail "PostgreSQL rejects the options: $result"
    if [ -e "$data_dir/PG_VERSION" ]; then
        release_config >"$scratch_config"
        describe_start "$start_program" "$data_dir" "$scratch_config"
        # `ready-to-update` waits until somebody has corrected an error in the files.
        config_is_valid || return 0
        require_limits_of_primary
        require_ssl_files
    fi
    require_libraries
}

# `ready-to-update` belongs to the running release, but must judge the start of this one. The file's time tells it since
# when the options are known.
pass_on_start() {
    [ -w "$data" ] || return 0
    release_config | cmp -s - "$data/next.conf" || release_config >"$data/next.conf"
    printf '%s\n' "${ROLLCALL_ROLLOUT:-}" "$(command -v postgres)" "$data_dir" >"$data/next-start"
}

pass_on_accepted_risks

require_data
if [ ! -r "$data_dir/PG_VERSION" ] && { [ -e "$data_dir/PG_VERSION" ] || [ -L "$data_dir/PG_VERSION" ]; }; then
    fail "user $(id -un) can't read $data_dir/PG_VERSION, so the server would not start again: correct its owner and mode"
fi
require_programs postgres psql
require_same_major "$data_dir" "${version:-$(program_version postgres)}" "the release"
if [ -n "$unit" ]; then
    [ -z "$options" ] || fail "options has no effect here: edit the postgresql.conf of $unit instead"
    check_unit_program
    # A run's command may have changed the files since `ready-to-update`.
    if [ -z "${ROLLCALL_ROLLOUT:-}" ] && is_in_turn && find_server true && sql -c ''; then
        describe_last_start
        require_valid_start
    fi
else
    check_options
    # A full disk must not block the step.
    pass_on_start || true
fi
