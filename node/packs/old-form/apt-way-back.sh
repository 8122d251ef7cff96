# Works out what apt must change to install a set of pins, and makes sure that each change can be undone.
#
# A request lists, one per line, NAME=VERSION to install and NAME- to remove. A plan has a line NAME OLD NEW for each
# package that a request changes, with a dash for no version.
# shellcheck shell=sh

# plan_for REQUEST [OPTION]: fails if apt refuses, or would remove a package that the request does not name.
plan_for() (
    # The simulation also complains about states between dpkg's steps, which do not change the result.
    run_apt "$1" --simulate ${2:+"$2"} >/dev/null || output_lines '^E: Conf Broken' >/dev/null || exit
    # apt prints `Inst NAME [OLD] (NEW …)`, `Inst NAME (NEW …)` and `Remv NAME [OLD]`.
    plan=$(print_line "${output?}" | awk '
        { is_new = $3 ~ /^\(/; gsub(/[][(]/, "") }
        $1 == "Inst" { print $2, (is_new ? "- " $3 : $3 " " $4) }
        $1 == "Remv" { print $2, $3, "-" }')
    for name in $(print_line "$plan" | awk '$3 == "-" { print $1 }'); do
        print_line "$1" | grep -qxF -- "$name-" || exit
    done
    print_line "$plan"
)

# request_for PIN…: the pins, their siblings, and the recorded changes that they still need.
request_for() (
    own=$(with_siblings "$@")
    others=$(for pin; do read_record "$pin" with; done | sort -u | while read -r change; do
        name=${change%%=*}
        case $change in
            *=*) if ! is_kept "$change" || are_installed "$change"; then continue; fi ;;
            *) name=${change%-}; [ -n "$(installed_pin "$name")" ] || continue ;;
        esac
        # shellcheck disable=SC2086 # Pins have no spaces or wildcards.
        is_pinned "$name" $own || is_held "$name" || echo "$change"
    done)
    [ -n "$others" ] && others=$(needed_changes "$own" "$others") || others=
    with_words "$own $others" print_lines
)

# needed_changes REQUEST CHANGES [OPTION]: the changes, without the downgrades and removals that the request can do
# without. Other services may use those packages. Fails if apt refuses the request even with all changes.
needed_changes() (
    needed=$2
    plan=$(plan_for "$(with_words "$1 $needed" print_lines)" ${3:+"$3"}) || exit
    # A package may be needed only by another one that turns out not to be.
    until [ "$needed" = "${before-unset}" ]; do
        before=$needed
        for change in $before; do
            goes_back "$change" "$plan" || continue
            rest=$(print_line "$needed" | grep -vxF -- "$change")
            ! plan_for "$(with_words "$1 $rest" print_lines)" ${3:+"$3"} >/dev/null || needed=$rest
        done
    done
    print_line "$needed"
)

# goes_back CHANGE PLAN: whether it is a removal or a downgrade.
goes_back() {
    case $1 in *=*) ;; *) return 0 ;; esac
    set -- "${1#*=}" "$(print_line "$2" | awk -v name="${1%%=*}" '$1 == name && $2 != "-" { print $2 }')"
    dpkg --compare-versions "$1" lt "$2"
}

# keep_new_packages PLAN PIN…: afterwards, `install` needs no repository.
keep_new_packages() {
    changes=$(print_line "$1" | awk 'NF { print $1 ($3 == "-" ? "-" : "=" $3) }')
    shift
    for change in $changes; do
        case $change in *=*) keep_download "$change" || fail "apt can't copy $change to ${archives?}" ;; esac
    done
    others=$(print_line "$changes" | grep -vxF -- "$(with_siblings "$@")")
    for wanted; do
        are_installed "$wanted" || print_line "$others" | write_file "$(record_of "$wanted" with)" ||
            fail "can't write to $archives"
    done
}

# keep_way_back PLAN PIN…: keeps what the plan replaces. Exits with the cause as its output if a rollback can't work.
# Call it in a subshell.
keep_way_back() {
    plan=$1 undo='' lost='' causes=''
    shift
    for change in $(print_line "$plan" | awk 'NF { print $1 ($2 == "-" ? "-" : "=" $2) }'); do
        case $change in
            *=*) cause=$(keep_installed "$change") || { lost="$lost $change" causes=${causes:-$cause} && continue; } ;;
        esac
        undo=$(with_words "$undo $change" print_lines)
    done
    # After an interrupted installation, the record already names the last version that worked.
    if with_words "$(installed_pins "$@")" are_installed; then
        for wanted; do
            print_line "$undo" | grep '=' | write_file "$(record_of "$wanted" back)" || fail "can't write to $archives"
        done
    fi
    for wanted; do
        former=$(installed_pin "${wanted%%=*}")
        [ -z "$former" ] || [ "$former" = "$wanted" ] || check_way_back_to "$former" || exit
    done
}

# check_way_back_to PIN: asks apt whether it could install the pin again after $plan, and records what that needs.
check_way_back_to() {
    own=$(installed_pins "$1" | awk -F = -v version="${1#*=}" '$2 == version')
    for change in $lost; do
        ! print_line "$own" | grep -qxF -- "$change" || { keep_installed "$change"; return; }
    done
    others=$(print_line "$undo" | grep -vxF -- "$own")
    if [ -n "$others$lost" ]; then
        status_after "$plan" >"$archives/partial/status" || fail "can't write to $archives"
        others=$(needed_changes "$own" "$others" "-oDir::State::status=$archives/partial/status") ||
            fail "${causes:-apt could not install $1 again after the update}"
    fi
    print_line "$others" | write_file "$(record_of "$1" with)" || fail "can't write to $archives"
}

# status_after PLAN: dpkg's database as it will be.
status_after() {
    changed=$(print_line "$1" | while read -r name _; do dpkg_name "$name"; done)
    dpkg-query --status | awk -v RS= -v ORS='\n\n' -v changed=" $(with_words "$changed" echo) " '
        { match($0, /\nArchitecture: [^\n]+/) }
        !index(changed, " " $2 ":" substr($0, RSTART + 15, RLENGTH - 15) " ")' || return
    print_line "$1" | while read -r name _ new; do
        [ "$new" != - ] || continue
        dpkg-deb --field "$(downloaded_file "$name=$new")" | grep . && printf 'Status: install ok installed\n\n' || exit
    done
}
