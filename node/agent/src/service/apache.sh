# The start of each script that runs the test of the server whose main process is $ROLLCALL_PID, such as Apache.
# shellcheck shell=sh

# shellcheck source=/dev/null
. "$ROLLCALL_PKG_PATH/lib.sh"
first_word=$(print_line "$ROLLCALL_UNIT_COMMAND" | sed q)

words_of() { tr '\n\0' ' \n' <"/proc/$ROLLCALL_PID/$1"; }
keep_variables() { grep -E '^[A-Za-z_]\w*=' | grep -v '^NOTIFY_SOCKET='; }

# Keeps the program of a command, and the options that choose Apache's configuration.
keep_config_options() { sed -n '1p; /^-[CcDdf]$/{p;n;p;d}; /^-[CcDdf]./p'; }

# Prints the variables of the next start. Those that systemd derives from the unit come from the running process.
print_next_variables() {
    {
        systemctl show-environment
        words_of environ | grep -E '^(\w+_DIRECTORY|HOME|USER|LOGNAME)='
        print_unit_variables
    } | keep_variables
}

# Debian's apachectl reads further variables from the file `envvars`. Any other script might start the server.
unit_shows_next_apache() {
    case ${first_word##*/} in apachectl | apache2ctl | apache2 | httpd) ;; *) return 1 ;; esac
    # The words of a variable are split without regard to quotes.
    ! print_command | grep -q "[\"']" || return
    print_environment_files | while IFS= read -r file; do [ -r "$file" ] || exit; done
}

# Prints the variables and the command of Apache's next start, or else those of the running server.
print_apache() {
    if unit_shows_next_apache; then
        print_next_variables
        print_command | keep_config_options
    else
        words_of environ | keep_variables
        words_of cmdline | keep_config_options
    fi
}

# Reads variables and then the words of a command, one on each line, and runs the command with only those variables and -t.
# They may be secrets, so they appear on no command line.
run_test() {
    # shellcheck disable=SC2016 # The inner shell expands it.
    env -i PATH="$PATH" /bin/sh -c '
        while IFS= read -r line; do
            case $#:$line in 0:[!/]*=*) export "$line" ;; *) set -- "$@" "$line" ;; esac
        done
        exec "$@" -t'
}
