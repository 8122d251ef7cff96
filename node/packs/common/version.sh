# Reports which version runs, and how the machine differs from the release. Such drift fails an update, and shows in
# `doctor` at other times.
# shellcheck shell=sh

# upstream_version VERSION: prints 7.0.15 for 5:7.0.15-1~deb12u1 and for v7.0.15.
upstream_version() {
    set -- "${1#*:}" && set -- "${1#v}" && set -- "${1%%[!0-9.]*}"
    echo "${1%.}"
}

# package_name DEBIAN_NAME RPM_NAME: the setting `package`, or else the usual name on this machine.
package_name() {
    if command -v apt-get >/dev/null; then echo "${package:-$1}"; else echo "${package:-$2}"; fi
}

# installed_version PACKAGE: as a pin has it. Prints nothing if the package is not installed.
installed_version() {
    if command -v apt-get >/dev/null; then
        dpkg-query -W -f '${db:Status-Status} ${Version}\n' -- "$1" 2>/dev/null | sed -n 's/^installed //p;T;q'
    elif rpm -q --quiet -- "$1"; then
        rpm -q --qf '%{VERSION}-%{RELEASE}\n' -- "$1" | tail -n 1
    fi
}

# report_version RUNNING WANTED PIN…: every health check calls this once the server has answered. WANTED is the version
# that the release installs or chooses, or empty. The setting `expected_version` overrides it.
report_version() {
    echo "status version=$1"
    recorded=
    [ ! -s "${data?}/last-version" ] || read -r recorded <"$data/last-version"
    [ "$1" = "$recorded" ] || echo "$1" >"$data/last-version"
    running=$1 wanted=${expected_version:-$2}
    [ -z "$wanted" ] || running=$(upstream_version "$running") wanted=$(upstream_version "$wanted")
    shift 2
    for pin; do
        installed=$(installed_version "${pin%%=*}")
        # A pin for dnf may have an epoch, or lack the part after the dash.
        pinned=${pin#*=}
        case $installed in "$pinned" | "${pinned#*:}" | "${pinned#*:}"-*) continue ;; esac
        echo "status drift=${pin%%=*} ${installed:-is not installed}${installed:+ is installed}, but the release has $pinned"
        return
    done
    [ -z "$wanted" ] || [ "$running" = "$wanted" ] || echo "status drift=version $running runs, but the release has $wanted"
}

# The version that a health check saw last. Prints nothing if none has seen the server.
last_version() {
    [ ! -s "$data/last-version" ] || head -n 1 "$data/last-version"
}
