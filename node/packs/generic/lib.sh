# Shared code of the generic hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/common/packages.sh"

# An operator may change the service configuration, but may not run code as root. No command gets to see it.
with_words "ROLLCALL_CONFIG $(env | LC_ALL=C sed -n 's/^\(ROLLCALL_CONFIG_[A-Za-z0-9_]*\)=.*/\1/p')" unset

pins() {
    echo "${version:+$package=$version} $extra_packages"
}

# A command may have a password, and every account can read a process's arguments. So the shell gets it as its input.
run_with_errors() { printf '{ :; %s\n\n} </dev/null\n' "$1" | sh 2>&1; }

# run_command SETTING: runs the command, if there is one. If that fails, it sets $problem and returns the exit code.
run_command() {
    eval "set -- \"\$1\" \"\$$1\""
    [ -n "$2" ] || return 0
    capture run_with_errors "$2"
    set -- "$1" $?
    [ -z "$output" ] || print_line "$output"
    [ "$2" != 0 ] || return 0
    # The cause often stands above a last line such as "test failed".
    problem="$1 exited with $2${output:+: $(print_line "$output" | tail -n 3)}"
    return "$2"
}

# finish_with_command SETTING: ends `drain` or `undrain`.
finish_with_command() {
    run_command "$1" || case $? in 75) not_yet "$problem" ;; *) fail "$problem" ;; esac
}
