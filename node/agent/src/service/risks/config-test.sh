# Tests the configuration of the unit's server, as its next start would read it. It follows apache.sh, and runs in the
# folder of the pack haproxy for HAProxy, and else in that of nginx. The exit code is 0 if it passes, and 1 if it fails.
# shellcheck shell=sh disable=SC2154 # apache.sh sets first_word.

# Another program in the unit's command, such as a script, might start the server whatever its arguments are.
require_program() {
    case ${first_word##*/} in "$1"*) ;; *) exit 127 ;; esac
}

# The process shows its arguments in its title.
test_sshd() {
    require_program sshd
    file=$(tr '\0' ' ' <"/proc/$ROLLCALL_PID/cmdline" | sed -n 's/.* -f *\([^ ]*\).*/\1/p')
    "$first_word" -t ${file:+-f "$file"}
}

# Only root can enter the folder of a server with -t.
test_named() {
    arguments=$(tr '\0' ' ' <"/proc/$ROLLCALL_PID/cmdline")
    case $arguments in *" -t"*) exit 127 ;; esac
    file=$(print_line "$arguments" | sed -n 's/.* -c *\([^ ]*\).*/\1/p')
    PATH=${first_word%/*}:$PATH named-checkconf ${file:+"$file"}
}

# The pack adds the unit's variables to those of the running master only in its check before a restart.
test_haproxy() { hook_name=preflight ROLLCALL_REASON=restart validate; }

test_php() {
    require_program php-fpm
    { print_next_variables; print_command; } | run_test
}

test_server() {
    read -r program <"/proc/$ROLLCALL_PID/comm" || exit 127
    case $program in
        sshd) test_sshd ;;
        apache2 | httpd) print_apache | run_test ;;
        named) test_named ;;
        haproxy) test_haproxy ;;
        nginx) require_program nginx && validate ;;
        php-fpm*) test_php ;;
        *) exit 127 ;;
    esac 2>&1
}

capture test_server
case $? in
    0) exit 0 ;;
    126 | 127) exit 3 ;;
esac
# Notices and warnings often precede the error.
error=$(print_line "${output?}" | grep -vE '\[(NOTICE|WARNING|(\w+:)?warn)\]|] (NOTICE|WARNING): |AH00558' | head -n 2)
# Without PHP's time and HAProxy's process id, machines with the same error share one sentence.
error=$(print_line "$error" | sed -E 's/^\[[0-9]+-[^]]*\] //; s/^\[ALERT\] +\([0-9]+\) : //')
fail "${error:-${output:-it gives no cause}}"
