# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# Which updates a patch plans, and which packages it removes. whole-machine.sh sources these cases.

planning_waits_for_the_lock_and_says_so() {
    pending_library libpatient m2
    library libslow 1 'touch /mnt/locked; while [ -e /mnt/locked ]; do sleep 0.1; done'
    install_shipped m2 libslow &
    eventually test -e "$SITE/shared/locked"
    rollcall patch --yes &>"$SITE/patient.log" &
    eventually grep -q "waiting for up to 10 minutes.*apt is locked" "$SITE/patient.log"
    rm "$SITE/shared/locked"
    wait $!
    expect_package m2 libpatient 2
}

phased_update_is_installed_as_the_plan_shows() {
    pending_library libphased "$MEMBERS"
    sed -i '/^Filename: .*libphased_2/i Phased-Update-Percentage: 0' "$SITE/apt/Packages"
    echo 'APT::Get::Always-Include-Phased-Updates "true";' >"$SITE/m1/etc/apt/apt.conf.d/99phased"
    # apt gives an update at 0 % to one machine id in 101.
    echo 'APT::Get::Never-Include-Phased-Updates "true";' >"$SITE/m2/etc/apt/apt.conf.d/99phased"
    answers 0 "m2*libphased: phased" patch --dry-run
    start_patch
    finishes "$patch"
    expect_package m1 libphased 2
    expect_package m2 libphased 1
    answers 0 succeeded patch --yes --like "$patch"
    expect_package m2 libphased 2
}

sources_of_the_next_release_are_refused() {
    package base-files 99.1
    printf 'ID=debian\nVERSION_ID="99"\n' | with_file /usr/lib/os-release
    ship
    pending_library libnext m2
    answers 1 "base-files=99.1 of debian-99/*no release upgrade" patch --yes --exclude base-files
    expect_package m2 libnext 1
    printf 'Package: base-files\nPin: version 99*\nPin-Priority: 50\n' | tee "$SITE"/m{1,2}/etc/apt/preferences.d/next >/dev/null
    answers 0 succeeded patch --yes
    withdraw base-files 99.1
}

old_kernels_are_removed_on_request() {
    local version oldest=linux-image-1.0-old newest=linux-image-4.0-old query='dpkg -s'
    for version in 1 2 3 4; do
        if [ "$MANAGER" = apt ]; then
            package "linux-image-$version.0-old" $version && ship
            install_shipped m2 "linux-image-$version.0-old"
            on m2 apt-mark -qq auto "linux-image-$version.0-old"
        else
            package kernel-old $version && provides='installonlypkg(kernel)' && ship && index_packages
            on m2 dnf -qy --refresh --setopt=installonly_limit=0 install "kernel-old-$version" >/dev/null
            oldest=kernel-old-1-1 newest=kernel-old-4-1 query='rpm -q'
        fi
    done
    answers 0 "nothing to patch" patch --yes
    answers 0 "removes $oldest*succeeded" patch --yes --remove-old-kernels
    fails 'is not installed' on m2 $query $oldest
    on m2 $query $newest >/dev/null
    answers 0 "nothing to patch" patch --yes --remove-old-kernels
}

obsolete_package_is_replaced_unless_it_is_protected() {
    library libformer 1
    start_with_library adopted m2
    install_shipped m2 libformer
    package libsuccessor 2 && obsoletes=libformer && ship
    package usurper 2 && obsoletes=adopted && ship && index_packages
    answers 0 "libformer: excluded*nothing to patch" patch --yes --exclude libformer
    answers 0 "libsuccessor*removes libformer*adopted: adopted*succeeded" patch --yes
    expect_package m2 libsuccessor 2
    fails 'is not installed' on m2 rpm -q libformer
    expect_package m2 adopted 1
    withdraw usurper 2
}
