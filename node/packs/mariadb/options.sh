# Tests the option files with the installed server, which may be newer than the running one. Needs lib.sh.
# shellcheck shell=sh
# shellcheck disable=SC2154 # server.sh sets the variables.

# run_option_test PROGRAM OPTION…: prints its errors. The server only reads its options, and gets an empty folder for its data.
run_option_test() (
    folder=$(mktemp -d) || exit 127
    trap 'rm -rf "$folder"' EXIT
    chown mysql "$folder" && cd "$folder" || exit 127
    { timeout "$query_seconds" setpriv --reuid=mysql --regid=mysql --init-groups --reset-env "$@" --help --verbose \
        --datadir="$folder" --loose-aria-log-dir-path="$folder" --skip-log-bin --log-error= --loose-wsrep-on=OFF >/dev/null; } 2>&1
)

# A test that can't run says nothing.
require_valid_options() {
    program=$(readlink "/proc/${ROLLCALL_PID:-none}/exe") && sql 'SELECT DISTINCT dl FROM mysql.plugin' || return 0
    # The options of a plugin are known only once it is loaded.
    set -- "${program% (deleted)}"
    for library in $reply; do set -- "$@" "--plugin-load-add=$library"; done
    errors=$(run_option_test "$@")
    case $?:$errors in
        # The test goes on without InnoDB, but a start does not.
        *"Parsing options for plugin 'InnoDB' failed"*) ;;
        0:* | 12[4-7]:*) return 0 ;;
    esac
    refuse bad-options "it could not start with its option files: $(print_line "$errors" | grep -i -m 1 error | sed 's/.*\] //')"
}
