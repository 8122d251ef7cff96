# Shared code of the Patroni hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/programs.sh"
. "$ROLLCALL_PKG_PATH/common/postgresql-start.sh"

require_paths config_file
# With a unit, config.py asks the process and the unit.
[ -n "$unit" ] || : "${config_file:=/etc/patroni/config.yml}"

# check NAME: runs a function of checks.py, and sets $verdict, $message, $versions and $scope. Patroni's own Python has
# the modules for YAML and PostgreSQL.
check() {
    program=$(command -v patroni) && read -r python <"$program" || python=
    case $python in "#!"*python*) python=${python#??} ;; *) python=python3 ;; esac
    message=$(
        accepted_risks=$(accepted_risks)
        export accepted_risks bin_dir check_process config_file options
        export consumer_seconds long_transaction_seconds max_lag_bytes
        # shellcheck disable=SC2086 # The interpreter may have an argument.
        $python -B "$ROLLCALL_PKG_PATH/checks.py" "$1"
    ) || message="unknown checks.py failed: see the hook's log"
    versions='' scope=''
    # shellcheck disable=SC2034 # Only the health check reads it.
    case $message in "versions "*) take_line && versions=${line#* } ;; esac
    # shellcheck disable=SC2034 # Only the health check reads it.
    case $message in "scope "*) take_line && scope=${line#* } ;; esac
    verdict=${message%% *} message=${message#* }
}

# Moves the first line of $message to $line.
take_line() {
    line=${message%%
*}
    message=${message#"$line"?}
}

# check_before_stop NAME: ends the hook unless the check passes.
check_before_stop() {
    check "$1"
    case $verdict in
        ok) echo "$message" ;;
        stopped) finish 0 "$message" ;;
        wait) not_yet "$message" ;;
        refuse) refuse "${message%% *}" "${message#* }" ;;
        down) not_listening "$message" ;;
        *) state_unknown "$message" ;;
    esac
}

# check_start ON_ERROR: refuses if Patroni could not start PostgreSQL from its configuration as it is now. Sets
# $start_data. If the configuration can't be read, calls the given function with a message.
check_start() {
    check start
    [ "$verdict" = ok ] || "$1" "$message"
    take_line && start_data=$line
    take_line && start_program=$line
    [ -n "$start_program" ] || return 0
    start_version=$(program_version "$start_program")
    if [ -z "$start_version" ]; then
        # The pinned package may bring the program.
        case $hook_name:$postgresql_version in preflight:?*) return ;; esac
        refuse invalid-config "Patroni can't run $start_program: install it, or correct postgresql.bin_dir"
        return
    fi
    require_same_major "$start_data" "$start_version" "${start_program%/*}"
    write_scratch_config "$message"
    # A new member has no data folder yet.
    [ -d "$start_data" ] || start_data=/
    describe_start "$start_program" "$start_data" "$scratch_config"
    # A library that is missing for a unit may come with the release's packages, so only `ready-to-update` looks.
    case $hook_name:$unit in preflight:?*) ;; *) require_valid_start ;; esac
}
