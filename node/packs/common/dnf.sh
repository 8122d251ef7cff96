# The dnf side of packages.sh. A version is VERSION-RELEASE. A rollback needs the old version in a repository.
# shellcheck shell=sh

download_pins() {
    are_installed "$@" && return
    if ! with_words "$(with_siblings "$@")" dnf_install --downloadonly --refresh --setopt=exit_on_lock=True; then
        case ${output?} in
            *"already locked"*) not_yet "dnf is locked: $(output_lines 'already locked')" ;;
            *"Failed to download"* | *"Error downloading"* | *"Curl error"*)
                fail "dnf is offline or can't download $*: $(output_lines 'Error|Failed')" ;;
            *"No match for argument"*) fail "dnf has no such version: $(output_lines 'No match for argument')" ;;
            *) fail "dnf can't install $*: $(output_lines 'Error|Problem|^ +- ')" ;;
        esac
    fi
    with_words "$(with_siblings "$@")" echo downloaded
}

install_pins() {
    are_installed "$@" && return
    if ! with_words "$(with_siblings "$@")" dnf_install --cacheonly || ! are_installed "$@"; then
        fail "dnf can't install $*: $(output_lines 'Error|Problem|scriptlet failed')"
    fi
    sync
    echo "installed $*"
}

# With an exact version, `install` also downgrades.
dnf_install() {
    logged dnf -y --setopt=keepcache=True --setopt=install_weak_deps=False install "$@"
}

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
