# The apt side of packages.sh.
#
# `preflight` keeps the new packages and those that they replace, so neither `install` nor a rollback needs a repository.
# A package's name is as apt prints it: NAME, or NAME:ARCH for a foreign architecture.
# shellcheck shell=sh

export DEBIAN_FRONTEND=noninteractive
. "$ROLLCALL_PKG_PATH/common/apt-kept.sh"
. "$ROLLCALL_PKG_PATH/common/apt-marks.sh"
. "$ROLLCALL_PKG_PATH/common/apt-rebuild.sh"
. "$ROLLCALL_PKG_PATH/common/apt-way-back.sh"

download_pins() {
    if lock_marks 0; then
        restore_marks || not_yet "dpkg is locked, and the holds of an interrupted installation are not set again yet"
    fi
    exec 9<&-
    if are_installed "$@"; then
        borrow_way_back "$@"
        return
    fi
    check_dpkg_is_idle
    check_unfinished_packages "$@"
    packages_before=$(package_table)
    drop_damaged_files
    for wanted; do
        with_words "$wanted $(installed_pins "$wanted" | sed "s/=.*/=${wanted#*=}/")" borrow
    done
    if ! { are_available "$@" && download_request "$@"; }; then
        # ORDER: before the update, which may remove the installed version from the package lists.
        for installed in $(installed_pins "$@"); do keep_download "$installed"; done
        update_lists "$@"
        download_request "$@" || explain_refusal "$@"
    fi
    plan=$(plan_for "$request") || not_yet "apt's packages have changed during the check"
    keep_new_packages "$plan" "$@"
    if ! cause=$(keep_way_back "$plan" "$@"); then
        # An installation by somebody else makes files look damaged.
        check_dpkg_is_idle
        [ "$(package_table)" = "$packages_before" ] || not_yet "apt's packages have changed during the check"
        report_no_way_back "$cause"
    fi
    sync -f "$archives"
    with_words "$(with_siblings "$@")" echo downloaded
}

download_request() {
    request=$(request_for "$@")
    run_apt "$request" --download-only
}

install_pins() {
    # BOUND: another group or program may have taken a lock since `preflight`.
    lock_marks 240 || fail "another group is still installing packages"
    if are_installed "$@"; then
        restore_marks || fail "can't set the marks of apt-mark again"
        return
    fi
    previous=$(installed_pins "$@")
    # CRASH: apt refuses to work after dpkg was interrupted.
    logged dpkg --force-confdef --force-confold --configure -a 9<&-
    if ! change_packages "$@"; then
        cause=$(output_lines '^E: |subprocess|^dpkg: error:')
        case $cause in *script*) cause="a package script failed or asked a question: $cause" ;; esac
        # After a failed step the agent starts the old release, which expects the old programs.
        if with_words "$previous" restore_pins; then outcome=is; else outcome="is NOT"; fi
        restore_marks
        sync
        fail "apt can't install $*, and the previous version $outcome restored: $cause"
    fi
    output_lines '^Configuration file' | sed 's/$/ has local changes and is kept; compare it with its .dpkg-dist/'
    restore_marks || fail "installed $*, but can't set the marks of apt-mark again"
    drop_unneeded_files "$previous" "$@"
    sync
    echo "installed $*"
}

restore_pins() {
    [ $# -gt 0 ] || return 1
    are_installed "$@" || change_packages "$@"
}

# apt sets the holds again before it releases its lock, so that no automatic upgrade finds the packages without them.
change_packages() {
    request=$(request_for "$@")
    save_marks "$request" "$@" || { output="E: can't write to $all_archives" && return 1; }
    # shellcheck disable=SC2016 # apt's shell expands it.
    run_apt "$request" -o DPkg::Lock::Timeout=240 -o 'DPkg::Post-Invoke::=dpkg --set-selections <"$SAVED_HOLDS" || true'
}

# run_apt REQUEST OPTION…: prefers kept files to the repository, and keeps changed configuration files. apt changes a
# held package only if the request names it. Only a request that has passed plan_for has removals.
run_apt() {
    apt_request=$1 removals=--no-remove
    shift
    for item in $apt_request; do
        case $item in
            *=*) set -- "$@" "$(downloaded_file "$item" || echo "$item")" ;;
            *) set -- "$@" "$item" && removals=--no-auto-remove ;;
        esac
    done
    logged apt-get -q -y --allow-downgrades --allow-change-held-packages --no-install-recommends "$removals" \
        -o APT::Ignore-Hold=false -o "Dir::Cache::Archives=$archives" -o APT::Keep-Downloaded-Packages=true \
        -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confdef,confold,downgrade install "$@"
}

check_dpkg_is_idle() {
    logged apt-get -qq -o DPkg::Lock::Timeout=0 check || check_lock
    case ${output?} in *"dpkg was interrupted"*) fail "dpkg was interrupted: run dpkg --configure -a" ;; esac
}

# A repository that is offline matters only if a pin is still missing afterwards.
update_lists() {
    offline=
    if ! logged apt-get -q -o APT::Update::Error-Mode=any update; then
        check_lock
        offline=$(output_lines '^E: ')
    fi
    for wanted; do
        are_available "$wanted" && continue
        [ -z "$offline" ] || fail "apt is offline or can't read a repository, and does not know $wanted: $offline"
        offered=$(offered_versions "${wanted%%=*}")
        fail "apt has no version ${wanted#*=} of ${wanted%%=*}; it offers: ${offered:-none}"
    done
}

check_lock() {
    case $output in *"Could not get lock"*) not_yet "apt is locked: $(output_lines 'Could not get lock')" ;; esac
}

explain_refusal() {
    check_lock
    held=$(plan_for "$request" --ignore-hold | while read -r name _; do
        ! is_held "$name" || with_words "$name $request" is_pinned || echo "$name"
    done)
    [ -z "$held" ] || fail "apt must also change a held package: run apt-mark unhold $held, or pin it in extra_packages"
    case $output in
        *"unauthenticated packages"*)
            fail "apt asks whether to trust $(listed_after 'cannot be authenticated'): add the repository's key" ;;
        *"remove is disabled"*)
            fail "apt asks whether to remove $(listed_after 'will be REMOVED'): remove it, or pin it in extra_packages" ;;
        *"Failed to fetch"*) fail "apt is offline or can't download $*: $(output_lines '^E: Failed')" ;;
        *) fail "apt can't install $*: $(output_lines '^E: |Depends:|Breaks:|Conflicts:')" ;;
    esac
}

# listed_after HEADING: the packages that apt lists below it.
listed_after() {
    printf '%s\n' "$output" | awk -v heading="$1" '!/^ / { is_listed = index($0, heading); next } is_listed'
}

# apt would also configure other half-installed packages, and fail with them. Our own are repaired by installing.
check_unfinished_packages() {
    with_words "$(installed_pins "$@")" are_installed || return 0
    unfinished=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' | awk '/^(half-|unpacked)/ { print $2 }')
    [ -z "$unfinished" ] || fail "dpkg has not finished installing $unfinished: run apt-get --fix-broken install"
}

# The pins, and the same version of each installed package from the same source, such as redis-tools.
with_siblings() {
    for wanted; do
        echo "$wanted"
        for sibling in $(installed_pins "$wanted"); do
            case " $*" in *" ${sibling%%=*}="*) continue ;; esac
            sibling=${sibling%%=*}=${wanted#*=}
            ! are_available "$sibling" || echo "$sibling"
        done
    done | sort -u
}

# is_pinned NAME PIN…
is_pinned() {
    case " $* " in *" $1="*) ;; *) false ;; esac
}

# Prints NAME VERSION NAME:ARCH SOURCE SELECTION for each package that has files on the machine.
package_table() {
    dpkg-query -W -f '${db:Status-Status} ${Package} ${Architecture} ${Version} ${source:Package} ${db:Status-Want}\n' |
        awk -v native="$native" '$1 != "not-installed" && $1 != "config-files" {
            print $2 ($3 == native || $3 == "all" ? "" : ":" $3), $4, $2 ":" $3, $5, $6
        }'
}

# installed_pin NAME
installed_pin() {
    package_table | awk -v name="$1" '$1 == name { print $1 "=" $2 }'
}

# dpkg_name NAME: NAME:ARCH of an installed package.
dpkg_name() {
    package_table | awk -v name="$1" '$1 == name { print $3 }'
}

# The installed versions of these pins' packages and of their siblings.
installed_pins() {
    for pin; do
        source=$(dpkg-query -W -f '${source:Package}\n' "${pin%%=*}" 2>/dev/null | head -n 1)
        package_table | awk -v source="$source" '$4 == source { print $1 "=" $2 }'
    done | sort -u
}

are_installed() {
    for pin; do
        dpkg-query -W -f '${db:Status-Status} ${Version}\n' "${pin%%=*}" 2>/dev/null |
            grep -qxF "installed ${pin#*=}" || return 1
    done
}

are_available() {
    for pin; do
        is_kept "$pin" || are_installed "$pin" ||
            offered_versions "${pin%%=*}" | grep -qxF "${pin#*=}" || return 1
    done
}

offered_versions() {
    apt-cache madison "$1" | awk -v name="$1" '$1 == name && $NF == "Packages" && !seen[$3]++ { print $3 }'
}
