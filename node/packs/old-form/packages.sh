# Installs exact versions of system packages. A pin is NAME=VERSION. Without pins, nothing happens.
#
# The agent keeps package scripts from starting services, and repeats `install` for a rollback, only with the driver
# `systemd`. Pins therefore need that driver.
# shellcheck shell=sh

# prepare_packages PIN…: checks and downloads everything while the service still runs. It also keeps the installed
# packages for a rollback. If it can't, it prints `status no_way_back=CAUSE` and still succeeds.
prepare_packages() {
    [ $# -gt 0 ] || return 0
    load_package_manager "$@"
    download_pins "$@"
}

# install_packages PIN…: upgrades or downgrades. Safe to repeat.
install_packages() {
    [ $# -gt 0 ] || return 0
    load_package_manager "$@"
    install_pins "$@"
}

load_package_manager() {
    [ -n "${unit?}" ] || fail "installing $* needs driver = \"systemd\"; with \"supervise\", choose the programs with bin_dir"
    for pin; do
        case $pin in
            *[!A-Za-z0-9.+:~^_=-]* | *=*=*) ;;
            [A-Za-z0-9]*=[0-9]*) continue ;;
        esac
        fail "'$pin' is not a package with an exact version, such as redis-server=5:7.0.15-1"
    done
    # The code below reads the package manager's messages.
    export LC_ALL=C
    if command -v apt-get >/dev/null; then
        . "$ROLLCALL_PKG_PATH/common/apt.sh"
    elif command -v dnf >/dev/null; then
        . "$ROLLCALL_PKG_PATH/common/dnf.sh"
    else
        fail "can't install $*: this machine has neither apt nor dnf"
    fi
}

# logged COMMAND…: runs it without input, prints its output and keeps that in $output.
logged() {
    output=$("$@" </dev/null 2>&1)
    set -- $?
    [ -z "$output" ] || printf '%s\n' "$output"
    return "$1"
}

# output_lines PATTERN: the first lines of $output that match.
output_lines() {
    printf '%s\n' "$output" | grep -E -m 3 "$1"
}

report_no_way_back() {
    with_words "status no_way_back=$1" print_line
}

print_lines() {
    [ $# = 0 ] || printf '%s\n' "$@"
}

# write_file FILE: stores its input. After a crash, the file has the old or the new content.
write_file() {
    cat >"$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}"
}
