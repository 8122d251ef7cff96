# What the packs for nginx and HAProxy share: a master process with workers, and a configuration that can be validated.
# shellcheck shell=sh

# children_of PID: prints those that can run.
children_of() { cat /proc/[0-9]*/stat 2>/dev/null | sed -n "s/^\([0-9]*\) (.*) [RSD] $1 .*/\1/p"; }

# Prints the plain assignments of the unit and of its environment files.
print_unit_variables() {
    systemctl show --property=Environment --value "${unit?}" | xargs -r printf '%s\n'
    systemctl show --property=EnvironmentFiles --value "$unit" | while read -r entry; do
        sed -nE "s/\r\$//; s/^\s*(\w+)=([\"']?)(.*)\2\s*\$/\1=\3/p" "${entry% (*}" 2>/dev/null
    done
}

# require_valid_config WHEN: ends the hook unless the pack's `validate` passes.
require_valid_config() {
    capture validate || fail "$1, the configuration is invalid: $(print_line "${output?}" | tail -n 3)"
}

# Ends a health check.
check_proxy() {
    with_words "${version:+${package:-$1}=$version} ${extra_packages?}" report_version "$(installed_version "${package:-$1}")" ""
    can_check || unknown "${problem?}"
    [ -n "$(children_of "${ROLLCALL_PID:-none}")" ] || critical "${unit?} has no worker that runs"
    [ -z "${check_port?}" ] || port_is_open || critical "$problem"
    [ -z "${check_url?}" ] || url_answers || critical "$problem"
    [ -n "$check_port$check_url" ] || [ "${check_sites?}" != true ] || report_sites
    healthy "its workers run${check_url:+, and ${shown_url?} answers}"
}
