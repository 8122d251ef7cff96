# Shared code of the Patroni hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/common/postgresql.sh"

case $unit in
    *@*) instance=${unit#*@} && : "${config_file:=/etc/patroni/${instance%.service}.yml}" ;;
    *) : "${config_file:=/etc/patroni/config.yml}" ;;
esac

pins() {
    echo "${version:+patroni=$version} $(postgresql_pin "$postgresql_version") $extra_packages"
}

# check NAME: runs a function of checks.py, and sets $verdict and $message. Patroni's own Python has the modules for
# YAML and PostgreSQL.
check() {
    program=$(command -v patroni) && read -r python <"$program" || python=
    case $python in "#!"*python*) python=${python#??} ;; *) python=python3 ;; esac
    message=$(
        export config_file options long_transaction_seconds max_lag_bytes
        $python -B "$ROLLCALL_PKG_PATH/checks.py" "$1"
    ) || message="unknown checks.py failed: see the hook's log"
    verdict=${message%% *} message=${message#* }
}

# check_before_stop NAME: ends the hook with the check's verdict.
check_before_stop() {
    check "$1"
    case $verdict in
        ok) finish 0 "$message" ;;
        wait) not_yet "$message" ;;
        down) not_listening "$message" ;;
        *) state_unknown "$message" ;;
    esac
}
