# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# `patch --keep-going` and `--until`, as cases for `run_cases` on m1 and m2. m1 is the peer.
# shellcheck source=/dev/null
. noise.sh

# A patch with both machines then ends 20 s after its last turn, and waits 5 s for a slow one.
shorten_the_nights() {
    start_with_library nightly "$MEMBERS"
    printf '%s\n' '[group]' 'name = "nightly.default"' '[policy]' 'healthy_deadline = "19s"' 'progress_deadline = "20s"' |
        rollcall group apply -f -
}

machine_with_a_full_disk_is_left_and_the_other_is_patched() {
    local first
    pending_library libeverywhere "$MEMBERS"
    pending_library libuntried m2
    on m2 mount -t tmpfs -o nr_inodes=1 none /var/lib/apt/lists
    answers 1 "pass --keep-going*m2" patch --yes
    answers 1 "m1: patched*m2: not updated, because*has not updated m2" patch --yes --keep-going
    expect_package m1 libeverywhere 2
    expect_package m2 libeverywhere 1
    first=$(rollcall rollout list | grep -om 1 '^r[0-9]*')
    answers 0 "incomplete*1 not updated" rollout status "$first"
    answers 0 "patch $first has not updated it" explain m2

    start_patch --keep-going --until 5m
    eventually answers 0 "another try on m2" explain "$patch"
    on m2 umount /var/lib/apt/lists
    finishes "$patch"
    expect_package m2 libuntried 2
}

nothing_is_installed_after_the_time_and_like_takes_only_what_was() {
    pending_library libtried "$MEMBERS"
    pending_library libleft m2
    rollcall node hold m2 --reason test
    start_patch --keep-going --until 45s
    answers 1 "m1: patched*m2: not updated, because*held it" rollout status "$patch" --watch --fail-on-pause
    rollcall node release m2
    expect_package m2 libtried 1
    answers 0 succeeded patch --yes --like "$patch"
    expect_package m2 libtried 2
    expect_package m2 libleft 1
    answers 0 succeeded patch --yes
}

fault_that_no_check_has_seen_yet_is_no_damage() {
    daemon ailing 1
    pending_library libailing m2
    install_shipped m2 ailing
    start_user ailing libailing m2
    adopt_unit ailing m2 ailing ailing 'test ! -e /mnt/ailing'
    rollcall node hold m2 --reason test
    start_patch --keep-going --until 5m
    eventually answers 0 "libailing" rollout status "$patch"
    touch "$SITE/shared/ailing"
    rollcall node release m2
    eventually answers 0 "ailing.default on m2, which is not healthy before its turn" explain "$patch"
    expect_package m2 libailing 1
    rm "$SITE/shared/ailing"
    finishes "$patch"
}

blocked_reboot_stays_due_and_is_no_damage() {
    local boot
    boot=$(boot_id m2)
    pending_library libkernel m2 'touch /run/reboot-required'
    on m2 systemd-run --quiet --unit backup systemd-inhibit --what=shutdown --who=backup sleep infinity
    eventually expect '*backup*' on m2 systemd-inhibit --list
    answers 1 "m2: not updated, because*its reboot stays due*backup" patch --yes --keep-going
    expect_package m2 libkernel 2
    expect "$boot" boot_id m2
    expect "no release is in quarantine" rollcall quarantine list
    on m2 systemctl stop backup
    answers 0 succeeded patch --yes --keep-going
    has_rebooted m2 "$boot"
}

machines_without_a_plan_begin_no_release_upgrade() {
    package base-files 99.1
    printf 'ID=debian\nVERSION_ID="99"\n' | with_file /usr/lib/os-release
    ship
    pending_library libnewer m2
    answers 1 "m2: not updated, because*no release upgrade*has not updated m2" patch --yes --keep-going --nodes m2 --exclude base-files
    expect_package m2 libnewer 1
    withdraw base-files 99.1
    answers 0 succeeded patch --yes
}

# Moves the shipped version 1 of libvendor to a further source of m2, and sets $source_file to its entry.
add_vendor_source() {
    mkdir "$SITE/shared/vendor"
    if [ "$MANAGER" = apt ]; then
        source_file=$SITE/m2/etc/apt/sources.list.d/vendor.list
        mv "$SITE"/apt/libvendor_1_* "$SITE/shared/vendor"
        env -C "$SITE/shared/vendor" dpkg-scanpackages . >"$SITE/shared/vendor/Packages" 2>/dev/null
        echo 'deb [trusted=yes] copy:/mnt/vendor ./' >"$source_file"
    else
        source_file=$SITE/m2/etc/yum.repos.d/vendor.repo
        mv "$SITE"/shared/rpms/noarch/libvendor-1-* "$SITE/shared/vendor"
        on m1 createrepo_c --quiet /mnt/vendor
        printf '[vendor]\nname=vendor\nbaseurl=file:///mnt/vendor\ngpgcheck=0\n' >"$source_file"
    fi
}

dead_source_keeps_back_only_its_own_packages() {
    local source_file
    library libvendor 1
    add_vendor_source
    install_shipped m2 libvendor
    pending_library libalive m2
    library libvendor 2
    rm -r "$SITE/shared/vendor"
    answers 0 "libvendor: its source could not be refreshed*m2: patched*updates unknown*vendor" patch --yes --keep-going --nodes m2
    expect_package m2 libalive 2
    expect_package m2 libvendor 1
    answers 0 "the updates of a source are unknown on m2" explain "$(rollcall rollout list | grep -om 1 '^r[0-9]*')"
    answers 0 "those of the sources above are unknown" patch --yes --keep-going --nodes m2
    eventually answers 0 "one of its sources could not be refreshed" updates
    answers 1 "can't refresh a repository" patch --yes --nodes m2
    rm "$source_file"
    answers 0 succeeded patch --yes --nodes m2
}

bad_version_reaches_no_second_machine() {
    local bad
    pending_library libbad "$MEMBERS" 'touch /run/broken'
    add_unit m2 victim Environment=LD_PRELOAD=/usr/lib/libbad.so "ExecStart=/bin/sh -c '[ ! -e /run/broken ] && exec sleep infinity'"
    rollcall node hold m1 --reason test
    start_patch --keep-going
    bad=$patch
    answers 1 "victim.service" rollout status "$bad" --watch --fail-on-pause
    rollcall node release m1
    answers 0 "$bad*libbad 2*m2 broke" quarantine list
    rollcall rollout stop "$bad"
    answers 0 "suspect versions: libbad 2" status
    eventually answers 0 "libbad $(full_version 1) $(full_version 2) * suspect m1" updates libbad --nodes m1

    package dependent 1 && ship
    install_shipped m1 dependent
    package dependent 2 libbad && ship
    pending_library libgood m1
    answers 0 "the plan has suspect versions, with which m2 broke" patch --dry-run --nodes m1 --accept suspect-versions
    answers 1 "libbad: suspect*succeeded*--accept suspect-versions" patch --yes --keep-going --nodes m1
    expect_package m1 libgood 2
    expect_package m1 libbad 1
    expect_package m1 dependent 1
    remove_unit m2 victim
    answers 0 "may be installed again" quarantine remove "$bad" --package libbad
    answers 0 succeeded patch --yes --keep-going
    expect_package m1 dependent 2
}

LEAVING_CASES="shorten_the_nights machine_with_a_full_disk_is_left_and_the_other_is_patched
    nothing_is_installed_after_the_time_and_like_takes_only_what_was blocked_reboot_stays_due_and_is_no_damage
    machines_without_a_plan_begin_no_release_upgrade fault_that_no_check_has_seen_yet_is_no_damage"
SELECTION_CASES="dead_source_keeps_back_only_its_own_packages bad_version_reaches_no_second_machine"
