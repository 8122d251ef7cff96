# The dnf side of packages.sh. A version is VERSION-RELEASE.
#
# `preflight` keeps the new packages and those that they replace, so neither `install` nor a rollback needs a repository.
# An installed rpm can't be rebuilt. Each group has a folder that `dnf clean` leaves alone:
#
#   NAME-VERSION-RELEASE.ARCH.rpm   a package
#   NAME-VERSION-RELEASE.ARCH.with  the packages that were downloaded or replaced together with it
#   previous                        the packages that the last `preflight` found to be replaced
# shellcheck shell=sh

all_kept=/var/cache/rollcall-rpms
kept=$all_kept/$ROLLCALL_GROUP
mkdir -p "$kept" || fail "can't create $kept"
rpm_id='%{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}\n'

download_pins() {
    are_installed "$@" && return
    check_version_locks "$@"
    borrow_and_check_files
    if ! { files=$(files_for "$@") && with_words "$files" dnf_offline --downloadonly --setopt=exit_on_lock=True; }; then
        with_words "$(with_siblings "$@")" download install --refresh || explain_refusal "$@"
        with_words "$downloaded" record_together || fail "can't write to $kept"
        files=$(files_for "$@") || fail "dnf did not download all of $(with_siblings "$@")"
    fi
    with_words "$files" keep_way_back
    sync -f "$kept"
    with_words "$(with_siblings "$@")" echo downloaded
}

install_pins() {
    are_installed "$@" && return
    files=$(files_for "$@") || files=
    dependencies=$(for name in $(with_words "$files" names_in); do
        rpm -q --quiet "$name" || print_lines "$@" | cut -d = -f 1 | grep -qxF -- "$name" || echo "$name"
    done)
    # After a failed step, this runs without its `preflight`. dnf's own cache may then have what is not kept.
    if ! with_words "${files:-$(with_siblings "$@")}" dnf_offline || ! are_installed "$@"; then
        fail "dnf can't install $*: $(output_lines 'Error|Problem|scriptlet failed')"
    fi
    # dnf takes each file on its command line as wanted by the user.
    [ -z "$dependencies" ] || with_words "$dependencies" logged dnf -qy --cacheonly --disablerepo='*' mark remove
    drop_unneeded_files
    sync
    echo "installed $*"
}

# `install` also downgrades. The repositories stay enabled, because modular packages need their metadata.
dnf_offline() {
    logged dnf -y --cacheonly --setopt='*.skip_if_unavailable=True' --setopt=install_weak_deps=False install "$@"
}

# download COMMAND ARGUMENT…: keeps what dnf would install, and lists it in $downloaded. dnf checks the signatures here.
download() {
    downloaded=
    rm -rf "$kept/partial"
    logged dnf -y --setopt=install_weak_deps=False --setopt=exit_on_lock=True "$@" \
        --downloadonly --destdir="$kept/partial" || return
    for file in "$kept"/partial/*.rpm; do
        [ -f "$file" ] || continue
        { id=$(rpm -qp --nosignature --qf "$rpm_id" "$file") && sync "$file" && mv "$file" "$kept/$id.rpm"; } || return
        downloaded="$downloaded $id"
    done
}

explain_refusal() {
    check_lock
    case ${output?} in
        *"Failed to download"* | *"Error downloading"* | *"Curl error"*)
            fail "dnf is offline or can't download $*: $(output_lines 'Error|Failed')" ;;
        *"exclude filtering"* | *"by versionlock"*)
            fail "dnf's versionlock or exclude forbids $*: remove it; $(output_lines 'filtered|versionlock')" ;;
        *"No match for argument"*) fail "dnf has no such version: $(output_lines 'No match for argument')" ;;
        *) fail "dnf can't install $*: $(output_lines 'Error|Problem|^ +- ')" ;;
    esac
}

check_lock() {
    case ${output?} in *"already locked"*) not_yet "dnf is locked: $(output_lines 'already locked')" ;; esac
}

# The plugin lists locks as NAME-EPOCH:VERSION-RELEASE.*. Without the plugin, the command fails.
check_version_locks() {
    wanted=$(with_siblings "$@")
    locked=$(dnf -q --cacheonly --disablerepo='*' versionlock list 2>/dev/null </dev/null |
        sed -nE 's/^([^! ][^ ]*)-[0-9]+:([^ ]+)\.\*$/\1 \2/p' | while read -r name locked_version; do
        print_line "$wanted" | sed -E 's/-[0-9]+:/-/' | awk -v name="$name-" -v locked="$name-$locked_version-" '
            index($0, name) == 1 && substr($0, length(name) + 1) ~ /^[0-9][^-]*(-[^-]+)?$/ && index(locked, $0 "-") != 1 {
                print substr(name, 1, length(name) - 1)
            }'
    done)
    [ -z "$locked" ] || fail "dnf's versionlock holds another version: run dnf versionlock delete $locked"
}

# keep_way_back FILE…: keeps the installed packages that these files replace.
keep_way_back() {
    names=$(names_in "$@")
    obsolete=$(print_line "$output" | awk '$1 == "replacing" { sub(/\.[^.]*$/, "", $2); print $2 }' | grep -vxF -- "$names")
    replaced=$(for name in $names; do
        ! rpm -q --quiet "$name" || rpm -q --qf "$rpm_id" "$name"
    done | grep -vxF -- "$(rpm -qp --nosignature --qf "$rpm_id" "$@")")
    lost=
    for former in $replaced; do
        keep_installed "$former" || lost="$lost $former"
    done
    { print_line "$replaced" | write_file "$kept/previous" && with_words "$replaced" record_together; } ||
        fail "can't write to $kept"
    if [ -n "$lost" ]; then
        report_no_way_back "no repository and no cache of dnf has the installed$lost"
    elif [ -n "$obsolete" ]; then
        report_no_way_back "the update makes $obsolete obsolete, and a rollback does not bring it back"
    fi
}

# keep_installed ID: a file from the cache must have the header of the installed package.
keep_installed() {
    [ ! -f "$kept/$1.rpm" ] || return 0
    for file in /var/cache/dnf/*/packages/"$1.rpm" /var/cache/libdnf5/*/packages/"$1.rpm"; do
        is_intact "$file" || continue
        [ "$(rpm -qp --nosignature --qf '%{SHA256HEADER}' "$file")" = "$(rpm -q --qf '%{SHA256HEADER}' "$1")" ] || continue
        write_file "$kept/$1.rpm" <"$file" && return
    done
    download reinstall "$1" || check_lock
    [ -f "$kept/$1.rpm" ]
}

# record_together ID…
record_together() {
    for id; do
        print_lines "$@" | write_file "$kept/$id.with" || return
    done
}

# files_for PIN…: the kept files of the pins and their siblings. Adds their companions only if they can't do without.
files_for() (
    own=$(for wanted in $(with_siblings "$@"); do
        rpm -q --quiet "$wanted" || find_files "$wanted" || exit
    done) || exit
    print_line "$own"
    with_words "$own" rpm --upgrade --test --oldpackage --nosignature >/dev/null 2>&1 && exit
    own_names=$(with_words "$own" names_in)
    for file in $own; do
        [ ! -f "${file%.rpm}.with" ] || cat "${file%.rpm}.with"
    done | sort -u | while read -r id; do
        [ ! -f "$kept/$id.rpm" ] || rpm -q --quiet "$id" || print_line "$own_names" | grep -qxF -- "${id%-*-*}" ||
            echo "$kept/$id.rpm"
    done
)

# find_files NAME-VERSION: the version may have an epoch, or lack the release.
find_files() {
    set -- "$kept/$(print_line "$1" | sed -E 's/-[0-9]+:/-/')"
    for file in "$1"*.rpm; do
        build=${file%.*.rpm}
        [ "$build" != "$1" ] && [ "${build%-*}" != "$1" ] || echo "$file"
    done | grep .
}

# Another group on this machine may have replaced a shared package.
borrow_and_check_files() {
    for file in "$all_kept"/*/*.rpm "$all_kept"/*/*.with; do
        [ ! -f "$file" ] || [ -f "$kept/${file##*/}" ] || ln "$file" "$kept/"
    done
    for file in "$kept"/*.rpm; do
        is_intact "$file" || rm -f "$file"
    done
}

drop_unneeded_files() {
    for file in "$kept"/*.rpm "$kept"/*.with; do
        id=${file##*/} && id=${id%.*}
        grep -qsxF -- "$id" "$kept/previous" || rpm -q --quiet "$id" || rm -f "$file"
    done
}

is_intact() { [ -f "$1" ] && rpm --checksig --nosignature --quiet "$1" 2>/dev/null; }
names_in() { [ $# = 0 ] || rpm -qp --nosignature --qf '%{NAME}\n' "$@"; }

# The pins, and the same version of each installed package from the same source, as NAME-VERSION.
with_siblings() {
    for pin; do
        echo "${pin%%=*}-${pin#*=}"
        build=$(rpm -q --qf '%{SOURCERPM}/%{VERSION}' "${pin%%=*}") || continue
        rpm -qa --qf '%{SOURCERPM}/%{VERSION} %{NAME}\n' |
            awk -v build="$build" -v version="${pin#*=}" '$1 == build { print $2 "-" version }'
    done | sort -u
}

are_installed() {
    for pin; do
        rpm -q --quiet "${pin%%=*}-${pin#*=}" || return 1
    done
}
