# What the packs for nginx and HAProxy share: a master process with workers, and a configuration that can be validated.
# shellcheck shell=sh

# children_of PID: prints those that can run.
children_of() { cat /proc/[0-9]*/stat 2>/dev/null | sed -n "s/^\([0-9]*\) (.*) [RSD] $1 .*/\1/p"; }

# Prints the plain assignments of the unit and of its environment files.
print_unit_variables() {
    systemctl show --property=Environment --value "${unit?}" | xargs -r printf '%s\n'
    print_environment_files | while IFS= read -r file; do
        awk 1 "$file" 2>/dev/null | sed -nE "s/\s+\$//; s/^\s*(\w+)\s*=\s*([\"']?)(.*)\2\$/\1=\3/p"
    done
}

# Prints those of the unit's files with variables that exist. Their names may have wildcards.
print_environment_files() {
    systemctl show --property=EnvironmentFiles --value "${unit?}" | while IFS='' read -r entry; do
        IFS=''
        for file in ${entry% (*}; do
            [ ! -e "$file" ] || print_line "$file"
        done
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
