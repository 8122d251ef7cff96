# shellcheck shell=bash
# shellcheck disable=SC2016,SC2086 # The machines expand the quoted text, and lists of machines are split into words.
# Builds small packages for apt or dnf, as $MANAGER says. A package begins with `package`, and ends with `ship`.

# package NAME VERSION [DEPENDENCY…]: each dependency is needed in at least this version.
package() {
    name=$1 version=$2 dependencies=("${@:3}") before_install='' after_install='' before_removal='' obsoletes='' provides=''
    architecture=all further_fields='' further_scripts=''
    files=$SITE/package-files
    rm -rf "$files" && mkdir "$files"
}

# with_file PATH [MODE]: takes the content from its input.
with_file() {
    install -D -m "${2:-644}" /dev/stdin "$files$1"
}

# with_conffile PATH TEXT
with_conffile() {
    echo "$2" | with_file "$1"
    mkdir -p "$files/DEBIAN" && echo "$1" >>"$files/DEBIAN/conffiles"
}

# with_daemon [UNIT]: its process writes the version with which it started to /run/UNIT.version.
with_daemon() {
    printf '#!/bin/sh\necho %s >"/run/$1.version"\nexec sleep infinity\n' "$version" | with_file "/usr/sbin/$name" 755
    printf '[Service]\nExecStart=/usr/sbin/%s %%N\n[Install]\nWantedBy=multi-user.target\n' "$name" |
        with_file "/usr/lib/systemd/system/${1:-$name}.service"
    after_install="systemctl daemon-reload; systemctl try-restart '$name.service' '$name@*.service' 2>/dev/null || true"
}

# with_changelog "VERSION TEXT"…: the entries, newest first.
with_changelog() {
    local entry
    if [ "$MANAGER" = apt ]; then
        for entry; do
            printf '%s (%s) stable; urgency=high\n\n  * %s\n\n -- Test <root@localhost>  %s\n\n' "$name" "${entry%% *}" "${entry#* }" "$(date -R)"
        done | gzip | with_file "/usr/share/doc/$name/changelog.Debian.gz"
    else
        further_scripts+=$'\n%changelog\n'$(for entry; do
            printf '* %s Test <root@localhost> - %s-1\n- %s\n\n' "$(date '+%a %b %d %Y')" "${entry%% *}" "${entry#* }"
        done)
    fi
}

# The version as the package manager writes it.
full_version() {
    if [ "$MANAGER" = apt ]; then echo "$1"; else echo "$1-1"; fi
}

ship() {
    "ship_for_$MANAGER"
}

ship_for_apt() {
    local needs=("${dependencies[@]/%/ (>= $version)}")
    printf '%s\n' "Package: $name" "Version: $version" "Architecture: $architecture" ${further_fields:+"$further_fields"} "Maintainer: Test <root@localhost>" "Description: test" \
        "Depends: $(IFS=,; echo "${needs[*]}")" | grep -v ': $' | with_file /DEBIAN/control
    printf '#!/bin/sh -e\n[ "$1" = configure ] || exit 0\n%s\n' "$after_install" | with_file /DEBIAN/postinst 755
    printf '#!/bin/sh -e\n%s\n' "$before_install" | with_file /DEBIAN/preinst 755
    printf '#!/bin/sh -e\n%s\n' "$before_removal" | with_file /DEBIAN/prerm 755
    dpkg-deb -Znone --build "$files" "$SITE/apt/${name}_${version}_$architecture.deb" >/dev/null
}

list_files_of_rpm() {
    local path
    find "$files" -type f -not -path "$files/DEBIAN/*" -printf '/%P\n' | while read -r path; do
        if grep -qsxF "$path" "$files/DEBIAN/conffiles"; then echo "%config(noreplace) $path"; else echo "$path"; fi
    done
}

# rpm runs the old version's scripts last, so `before_removal` is the new version's first script.
ship_for_dnf() {
    printf '%s\n' "Name: $name" "Version: $version" "Release: 1" "Summary: test" "License: none" "BuildArch: ${architecture/all/noarch}" "AutoReqProv: no" \
        "Provides: /bin/sh $provides" "$further_fields" ${obsoletes:+"Obsoletes: $obsoletes"} "$(for needed in "${dependencies[@]}"; do echo "Requires: $needed >= $version"; done)" \
        %description %install "cp -a $files/. %{buildroot} && rm -rf %{buildroot}/DEBIAN" %pre "${before_install:-:} || exit 1" \
        "[ \$1 = 1 ] || { ${before_removal:-:}; }" %post "set -e" "$after_install" "$further_scripts" \
        %files "$(list_files_of_rpm)" >"$SITE/package.spec"
    rpmbuild --quiet -bb --define "_topdir $SITE/rpmbuild" --define "_rpmdir $SITE/shared/rpms" --define "__os_install_post %{nil}" \
        --define "_binaries_in_noarch_packages_terminate_build 0" --define "_build_id_links none" "$SITE/package.spec" 2>/dev/null
}

# Makes the shipped packages visible to the next refresh.
index_packages() {
    if [ "$MANAGER" = apt ]; then
        env -C "$SITE/apt" dpkg-scanpackages --multiversion . >"$SITE/apt/Packages" 2>/dev/null
    else
        on m1 createrepo_c --quiet /mnt/rpms
    fi
}

# install_shipped "MACHINE…" PACKAGE…
install_shipped() {
    index_packages
    if [ "$MANAGER" = apt ]; then install_from_debian "$@"; else on_each "$1" dnf -qy --refresh install "${@:2}" >/dev/null; fi
}

# use_dnf "MACHINE…": the machines then have the dnf that their source offers in place of apt.
use_dnf() {
    local machine packages
    mapfile -t packages < <(sed -nE 's/^Package: (dnf5?|gnupg)$/\1/p' "$SITE/apt/Packages")
    install_from_debian "$1" "${packages[@]}" rpm createrepo-c
    for machine in $1; do
        if [ -e "$SITE/$machine/usr/bin/dnf5" ]; then
            # Fedora has this link, and lacks the plugin that keeps each installed package on offer.
            ln -s dnf5 "$SITE/$machine/usr/bin/dnf"
            printf '[main]\nname = local\nenabled = 0\n' >"$SITE/$machine/etc/dnf/libdnf5-plugins/local.conf"
        fi
        # Otherwise the agent and the test would create the database at the same time.
        on "$machine" rpm --initdb
        rm "$SITE/$machine/usr/bin/apt-get"
        echo 1 | install -D -m 644 /dev/stdin "$SITE/$machine/etc/dnf/vars/releasever"
        printf '[test]\nname=test\nbaseurl=file:///mnt/rpms\ngpgcheck=0\n' | install -D -m 644 /dev/stdin "$SITE/$machine/etc/yum.repos.d/test.repo"
    done
}

# provide_needs_of_rpms "MACHINE…" FILE…: on Debian, rpm's database lacks the system's own packages.
provide_needs_of_rpms() {
    package system 1
    provides=$(rpm -qp --nosignature --requires "${@:2}" | grep -vE '^(rpmlib|/bin/sh)' | sort -u | paste -sd ' ')
    ship
    install_shipped "$1" system
}

# expect_package MACHINE NAME VERSION: it is completely installed, in this version alone.
expect_package() {
    if [ "$MANAGER" = apt ]; then
        expect "ii $3" on "$1" dpkg-query -Wf '${db:Status-Abbrev}${Version}' "$2"
        expect "" on "$1" dpkg --audit
    else
        expect "$3" on "$1" rpm -q --qf '%{VERSION}' "$2"
    fi
}

# expect_running MACHINE UNIT VERSION
expect_running() {
    eventually expect "active $3" on "$1" sh -c "echo \$(systemctl is-active $2) \$(cat /run/$2.version)"
}
