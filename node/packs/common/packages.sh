# The agent installs the packages that the manifest names. The hooks judge the service by the pins in their settings, so
# they only make sure that both agree. A pin is NAME=VERSION.
# shellcheck shell=sh

# prepare_packages PIN… and install_packages PIN… have the names that they have in the old form.
prepare_packages() { require_manifest_pins "$@"; }
install_packages() { require_manifest_pins "$@"; }

require_manifest_pins() {
    [ $# = 0 ] || [ -n "${unit?}" ] ||
        fail "installing $* needs driver = \"systemd\"; with \"supervise\", choose the programs with bin_dir"
    [ "$(sorted_words "$@")" = "$(with_words "${ROLLCALL_PACKAGES:-}" sorted_words)" ] ||
        fail "settings.sh or local.sh pins ${*:-nothing}, but the manifest pins ${ROLLCALL_PACKAGES:-nothing}: run rollcall pack --renew"
}

sorted_words() { printf '%s\n' "$@" | LC_ALL=C sort -u; }
