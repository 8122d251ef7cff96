# shellcheck shell=bash
# shellcheck disable=SC2154 # definition.sh and site.sh set the variables.
# Traps for packs that replace their processes in place.

# patch_library_of PROGRAM PACKAGE: after a patch of that library, the program's processes use the new one.
patch_library_of() {
    local machine
    publish_copies "$(installed_version m1 "$2")+1" : "$2"
    rollcall patch --yes
    for machine in $MEMBERS; do
        expect '*+1' installed_version "$machine" "$2"
        # shellcheck disable=SC2016 # The machine expands it.
        eventually expect '' on "$machine" sh -c 'for pid in $(pgrep -x "$0"); do grep "\.so.*(deleted)" /proc/$pid/maps; done' "${1##*/}"
    done
}

# upgrade_with_invalid_line FILE: a package whose installation breaks the configuration is taken back while the server runs.
upgrade_with_invalid_line() {
    local old break_it="echo invalid directive >>$1"
    old=$(installed_version m1 "${packages%% *}")
    publish_next_version "[ \"\$package\" != ${packages%% *} ] || sed -i '1a $break_it' DEBIAN/postinst"
    expect '*configuration is invalid*' rollcall upgrade "$GROUP" --yes
    expect "$old" installed_version m2 "${packages%% *}"
    on m1 sed -i '/^invalid directive$/d' "$1"
}
