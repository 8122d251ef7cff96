# shellcheck shell=bash
# Gets Debian packages without starting or enabling a service.

is_installed() {
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]
}

# debian_mirror ARCHIVE: the address of `debian` or `debian-security` in apt's configuration, if there is one.
debian_mirror() {
    { apt-get --print-uris update 2>/dev/null || true; } | sed -n "s|^'\(.*/$1/\)dists/.*|\1|p" | sed -n 1p
}

# install_without_services PACKAGE…
#
# Only this call of apt finds the stand-ins in no-services. A policy-rc.d would affect the whole machine, and would stay
# there if this script were killed.
install_without_services() {
    local new_packages install=(apt-get install -y -qq --no-install-recommends --no-remove)
    as_root apt-get update -qq || return
    # For an upgrade, apt prints the old version in brackets after the name.
    new_packages=$("${install[@]}" --simulate "$@" | sed -n 's/^Inst \([^ ]*\) (.*/\1/p' | paste -sd' ') || return
    as_root env DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 NEW_PACKAGES="$new_packages" \
        "${install[@]}" -o "DPkg::Path=$PWD/scripts/needs.d/no-services:/usr/sbin:/usr/bin:/sbin:/bin" "$@" >/dev/null
}

# private_apt FOLDER ARGUMENT…: apt-get for any user, with its lists and downloads in FOLDER/apt.
private_apt() {
    local state=$1/apt
    mkdir -p "$state"/{lists,archives}/partial
    # The machine's hooks write outside the folder.
    printf '#clear APT::Update::%s;\n' Pre-Invoke Post-Invoke Post-Invoke-Success >"$state/apt.conf"
    env -C "$state/archives" apt-get -qq -c "$state/apt.conf" -o "Dir::State::Lists=$state/lists" -o "Dir::Cache=$state" \
        -o Debug::NoLocking=true -o "APT::Sandbox::User=$(id -un)" "${@:2}"
}

extract_downloads() {
    local package
    for package in "$1"/apt/archives/*.deb; do
        dpkg-deb --extract "$package" "$1"
    done
    rm -r "$1/apt"
}

# unpack_package TOOLS PACKAGE PROGRAM…: unpacks the package and the libraries that the machine lacks, and puts the
# programs into TOOLS/bin.
unpack_package() {
    local folder=$1/$2 program path libraries
    private_apt "$folder" update
    private_apt "$folder" install --download-only --no-install-recommends --reinstall "$2"
    extract_downloads "$folder"
    # Links and programs may belong to a package that is installed already.
    [ ! -d "$folder/usr/bin" ] || find "$folder/usr/bin" -xtype l -exec sh -c 'ln -sf "/usr/bin/$(readlink "$1")" "$1"' - {} \;
    libraries=$(find "$folder" -name '*.so.*' -printf '%h\n' | sort -u | paste -sd:)
    mkdir -p "$1/bin"
    for program in "${@:3}"; do
        path=usr/bin/$program
        [ -e "$folder/$path" ] || path=usr/sbin/$program
        [ -e "$folder/$path" ] || continue
        printf '#!/bin/sh\nLD_LIBRARY_PATH=%s exec %s/%s "$@"\n' "${libraries@Q}" "${folder@Q}" "$path" >"$folder/start"
        install "$folder/start" "$1/bin/$program"
    done
}

# unpack_from_suite FOLDER SUITE PACKAGE: unpacks one package of another Debian version.
unpack_from_suite() {
    local sources=(-o "Dir::Etc::SourceList=$1/apt/sources.list" -o Dir::Etc::SourceParts=-)
    mkdir -p "$1/apt"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $(debian_mirror debian) $2 main" >"$1/apt/sources.list"
    private_apt "$1" "${sources[@]}" update
    private_apt "$1" "${sources[@]}" download "$3"
    extract_downloads "$1"
}
