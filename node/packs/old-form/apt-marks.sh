# Keeps the marks of `apt-mark` through an installation. dpkg drops a package's hold when it unpacks it, and apt marks
# each package on its command line as manually installed.
#
# The marks are on disk while apt runs. After a crash, the next `preflight` or `install` of any group sets them again.
# shellcheck shell=sh

# Group names have no leading dot.
export SAVED_HOLDS="${all_archives?}/.holds"
saved_auto_marks=$all_archives/.auto

# lock_marks SECONDS: one hook at a time may change marks. The lock lasts until descriptor 9 is closed.
lock_marks() {
    (umask 077 && touch "$all_archives/.lock") || fail "can't write to $all_archives"
    exec 9<"$all_archives/.lock"
    flock -w "$1" 9
}

# save_marks REQUEST PIN…: a package that is neither pinned nor installed yet is a dependency, and so automatic.
save_marks() {
    requested=$(print_line "$1" | sed -n 's/=.*//p')
    shift
    automatic=$(apt-mark showauto)
    for name in $requested; do
        if [ -n "$(installed_pin "$name")" ]; then
            print_line "$automatic" | grep -xF -- "$name"
        else
            is_pinned "$name" "$@" || echo "$name"
        fi
    done | add_lines "$saved_auto_marks" || return
    for name in $requested; do
        ! is_held "$name" || echo "$(dpkg_name "$name") hold"
    done | add_lines "$SAVED_HOLDS"
}

add_lines() {
    { cat && { [ ! -f "$1" ] || cat "$1"; }; } | sort -u | write_file "$1"
}

restore_marks() {
    [ -f "$saved_auto_marks" ] || [ -f "$SAVED_HOLDS" ] || return 0
    if [ -s "$SAVED_HOLDS" ] && dpkg-query -W -f '${Package}:${Architecture} ${db:Status-Want}\n' |
        awk 'NR == FNR { saved[$1]; next } $1 in saved && $2 != "hold"' "$SAVED_HOLDS" - | grep -q .; then
        dpkg --set-selections <"$SAVED_HOLDS" || return
    fi
    if [ -s "$saved_auto_marks" ]; then
        # After a failed installation, a new dependency may be absent.
        package_table | awk 'NR == FNR { saved[$1]; next } $1 in saved { print $1 }' "$saved_auto_marks" - |
            xargs -r apt-mark auto >/dev/null || return
    fi
    sync
    rm -f "$SAVED_HOLDS" "$saved_auto_marks"
    sync "$all_archives"
}

is_held() {
    package_table | awk -v name="$1" '$1 == name && $5 == "hold" { is_held = 1 } END { exit !is_held }'
}
