# The start of each script for the Apache whose main process is $ROLLCALL_PID.
# shellcheck shell=sh

words_of() { tr '\n\0' ' \n' <"/proc/$ROLLCALL_PID/$1"; }

# test_apache [DEFINITION]: runs the server's program with its environment and with the options that choose its configuration.
test_apache() {
    definition=${1:-}
    set --
    while IFS= read -r word; do
        set -- "$@" "$word"
    done <<WORDS
$(words_of environ | grep -E '^\w+=' | grep -v '^NOTIFY_SOCKET='; words_of cmdline | sed -n '1p; /^-[CcDdf]$/{p;n;p;d}; /^-[CcDdf]./p')
WORDS
    env -i "$@" -t ${definition:+-D "$definition"}
}
