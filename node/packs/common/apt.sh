# The apt side of packages.sh.
#
# Downloads go to a folder that `apt-get clean` leaves alone. It holds the installed and the previous version, so a
# rollback works after the repository has dropped that version.
# shellcheck shell=sh

export DEBIAN_FRONTEND=noninteractive
eval "$(apt-config shell apt_cache Dir::Cache/d)"
archives=${apt_cache?}rollcall/$ROLLCALL_GROUP
mkdir -p "$archives/partial" || fail "can't create $archives"

download_pins() {
    are_installed "$@" && return
    logged apt-get -qq -o DPkg::Lock::Timeout=0 check || check_lock
    case ${output?} in *"dpkg was interrupted"*) fail "dpkg was interrupted: run dpkg --configure -a" ;; esac
    check_unfinished_packages "$@"
    # ORDER: before the update, which may remove the installed version from the package lists.
    keep_installed_versions "$@"
    if ! { are_available "$@" && with_words "$(with_siblings "$@")" apt_install --download-only; }; then
        update_lists "$@"
        with_words "$(with_siblings "$@")" apt_install --download-only || explain_refusal "$@"
    fi
    sync -f "$archives"
    with_words "$(with_siblings "$@")" echo downloaded
}

install_pins() {
    are_installed "$@" && return
    previous=$(installed_pins "$@")
    previous_files=$(installed_files)
    # CRASH: apt refuses to work after dpkg was interrupted.
    logged dpkg --force-confdef --force-confold --configure -a
    # BOUND: another program may have taken the lock since `preflight`.
    wait_for_lock=-oDPkg::Lock::Timeout=240
    if ! with_words "$(with_siblings "$@")" apt_install $wait_for_lock; then
        cause=$(output_lines '^E: |subprocess|^dpkg: error:')
        case $cause in *script*) cause="a package script failed or asked a question: $cause" ;; esac
        # After a failed step the agent starts the old release, which expects the old programs.
        if with_words "$previous" restore_pins; then outcome=is; else outcome="is NOT"; fi
        sync
        fail "apt can't install $*, and the previous version $outcome restored: $cause"
    fi
    output_lines '^Configuration file' | sed 's/$/ has local changes and is kept; compare it with its .dpkg-dist/'
    needed_files=$(echo "$previous_files" && installed_files)
    for file in "$archives"/*.deb; do
        echo "$needed_files" | grep -qxF "${file##*/}" || rm -f "$file"
    done
    sync
    echo "installed $*"
}

restore_pins() {
    [ $# -gt 0 ] || return 1
    are_installed "$@" || apt_install "$wait_for_lock" "$@"
}

# apt_install OPTION PIN…: prefers downloaded files to the repository. Keeps changed configuration files.
apt_install() {
    option=$1
    shift
    for pin; do
        shift
        set -- "$@" "$(downloaded_file "$pin" || echo "$pin")"
    done
    logged apt-get -q -y --allow-downgrades --no-remove --no-install-recommends "$option" \
        -o "Dir::Cache::Archives=$archives" -o APT::Keep-Downloaded-Packages=true -o Dpkg::Use-Pty=0 \
        -o Dpkg::Options::=--force-confdef,confold,downgrade install "$@"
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
    case $output in
        *"Held packages were changed"*)
            fail "apt asks whether to change a held package: run apt-mark unhold $(listed_after 'held packages')" ;;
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

keep_installed_versions() {
    for installed in $(installed_pins "$@"); do
        downloaded_file "$installed" >/dev/null && continue
        (cd "$archives/partial" && rm -f ./*.deb && apt-get -qq download "$installed" && cp -L ./*.deb kept &&
            sync kept && mv kept ../"$(echo ./*.deb)" && rm ./*.deb) 2>/dev/null ||
            echo "note: apt can't download the installed $installed, so a rollback to it may be refused"
    done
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

# The installed versions of these pins' packages and of their siblings.
installed_pins() {
    for pin; do
        source=$(dpkg-query -W -f '${source:Package}\n' "${pin%%=*}" 2>/dev/null | head -n 1)
        dpkg-query -W -f '${source:Package} ${db:Status-Status} ${Package}=${Version}\n' |
            awk -v source="$source" '$1 == source && $2 != "not-installed" && $2 != "config-files" { print $3 }'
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
        downloaded_file "$pin" >/dev/null || are_installed "$pin" ||
            offered_versions "${pin%%=*}" | grep -qxF "${pin#*=}" || return 1
    done
}

offered_versions() {
    apt-cache madison "$1" | awk -v name="$1" '$1 == name && $NF == "Packages" && !seen[$3]++ { print $3 }'
}

downloaded_file() {
    set -- "$archives/$(echo "$1" | sed 's/=/_/; s/:/%3a/')"_*.deb
    [ -f "$1" ] && echo "$1"
}

installed_files() {
    dpkg-query -W -f '${Package}_${Version}_${Architecture}.deb\n' | sed 's/:/%3a/'
}
