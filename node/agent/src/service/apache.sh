# The start of each script for the Apache whose main process is $ROLLCALL_PID.
# shellcheck shell=sh

words_of() { tr '\n\0' ' \n' <"/proc/$ROLLCALL_PID/$1"; }
keep_variables() { grep -E '^\w+=' | grep -v '^NOTIFY_SOCKET='; }

# Keeps the program of a command, and the options that choose Apache's configuration.
keep_config_options() { sed -n '1p; /^-[CcDdf]$/{p;n;p;d}; /^-[CcDdf]./p'; }

print_running_apache() {
    words_of environ | keep_variables
    words_of cmdline | keep_config_options
}

# run_test LINES [DEFINITION]: runs a command with -t. The lines are its only variables, and then its words.
run_test() {
    lines=$1 definition=${2:-}
    set --
    while IFS= read -r word; do
        set -- "$@" "$word"
    done <<WORDS
$lines
WORDS
    env -i PATH="$PATH" "$@" -t ${definition:+-D "$definition"}
}
