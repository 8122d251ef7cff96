# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# The day of a CVE, as cases for `run_cases` on m1. The cases build on each other. It needs pages.sh.
# shellcheck source=/dev/null
. pending.sh

# ship_crypto VERSION ENTRY…: with apt, its source is `tls`, and a smaller package of that source only links to its changelog.
ship_crypto() {
    package crypto "$1" base && with_changelog "${@:2}" && with_file /usr/lib/crypto/sleep 755 </usr/bin/sleep
    [ "$MANAGER" != apt ] || further_fields=$'Source: tls\nInstalled-Size: 90'
    ship
    package base "$1" && ship
    if [ "$MANAGER" = apt ]; then
        package crypto-tools "$1" && further_fields=$'Source: tls\nInstalled-Size: 1'
        mkdir -p "$files/usr/share/doc" && ln -s crypto "$files/usr/share/doc/crypto-tools"
        ship
    fi
    index_packages
}

first_offer() {
    rollcall updates crypto -o json | jq -r '.packages[0].offered_since'
}

answer_names_its_lists_and_a_refresh_finds_the_fix() {
    if [ "$MANAGER" = apt ]; then source=tls tools=crypto-tools; else source=crypto tools=''; fi
    one=$(full_version 1) two=$(full_version 2)
    ship_crypto 1 "1 Fix CVE-2031-12345"
    package editor 1 && ship
    install_shipped m1 crypto $tools editor
    printf '[Service]\nExecStart=/usr/lib/crypto/sleep infinity\n' >"$SITE/m1/etc/systemd/system/user.service"
    on m1 systemctl start user
    package editor 2 && ship
    ship_crypto 2 "2 Fix cve-2031-1234: an overflow" "1 Fix CVE-2031-12345"
    eventually answers 0 "crypto $one m1*no such update is pending on 1 machine the package lists are less than 1m old; --refresh" updates $source
    answers 1 "unknown for m1: no changelog or advisory names it" updates CVE-2031-1234
    answers 0 "crypto $one $two *s unclassified pending m1" updates $source --refresh
}

first_offer_outlasts_a_restart_and_a_refresh() {
    offered_since=$(first_offer)
    on m1 systemctl restart rollcall-node
    eventually expect_not "$offered_since" eval 'rollcall updates --refresh >/dev/null; pending .lists_refreshed_at'
    eventually expect "$offered_since" first_offer
}

patch_of_one_package_takes_a_machine_from_lacking_to_fixed() {
    answers 1 "lacking $source $one $two m1 $source: Fix cve-2031-1234: an overflow*rollcall patch $source" updates Cve-2031-1234
    answers 0 "fixed $source $one - m1" updates CVE-2031-12345
    answers 1 "has a package crpyto; nothing was changed" patch editor crpyto --yes
    answers 0 "updates of $source*succeeded" patch $source --yes --no-restart user --reason 'an overflow'
    expect_package m1 crypto 2
    expect_package m1 base 2
    expect_package m1 editor 1
    answers 1 "old_running $source $two - m1: user.service" updates CVE-2031-1234
    answers 0 "restart of user.service" patch $source --yes
    answers 0 "fixed $source $two - m1" updates CVE-2031-1234
    expect_package m1 editor 1
    answers 0 ",crypto,$one,$two,succeeded,$offered_since,unclassified,?*,an overflow" updates --installed -o csv
    answers 0 "an overflow" audit --since 1d
    expect "" find "$SITE/m1/var/cache" -name '*.changelogs'
}

update_that_cannot_be_read_and_a_failed_refresh_are_never_safe() {
    local repository=$SITE/apt file=$SITE/apt/editor_2_all.deb
    [ "$MANAGER" = apt ] || repository=$SITE/shared/rpms file=$SITE/shared/rpms/noarch/editor-2-1.noarch.rpm
    mv "$file" "$SITE/away"
    answers 1 "unknown for m1: an update's changelog can't be read" updates CVE-2031-1234
    mv "$SITE/away" "$file"
    if [ "$MANAGER" = apt ]; then file=$repository/Packages; else file=$repository/repodata; fi
    mv "$file" "$SITE/away"
    answers 1 "incomplete for m1: its refresh has failed" updates editor --refresh
    mv "$SITE/away" "$file"
    answers 0 "editor $one $two" updates editor --refresh
}

further_fix_is_lacking_also_if_it_is_held() {
    ship_crypto 3 "3 The fix of CVE-2031-1234 was incomplete" "2 Fix cve-2031-1234: an overflow" "1 Fix CVE-2031-12345"
    [ "$MANAGER" = apt ] || add_download_plugin
    if [ "$MANAGER" = apt ]; then on m1 apt-mark hold crypto $tools; else echo exclude=crypto >>"$SITE/m1/etc/dnf/dnf.conf"; fi
    answers 1 "lacking $source $two $(full_version 3) m1*incomplete" updates CVE-2031-1234 --refresh
    answers 1 "held on the machine*not updated: crypto" patch $source --yes
    if [ "$MANAGER" = apt ]; then on m1 apt-mark unhold crypto $tools; else sed -i /^exclude=/d "$SITE/m1/etc/dnf/dnf.conf"; fi
}

missing_changelog_is_taken_from_the_update() {
    rm -r "$SITE/m1/usr/share/doc/crypto"
    answers 0 "fixed tls 2 - m1" updates CVE-2031-12345
    answers 1 "lacking tls 2 3 m1" updates CVE-2031-1234
}

advisory_names_what_the_changelog_does_not() {
    declare_security_update editor 2 CVE-2031-7777
    answers 1 "lacking editor 1-1 2-1 m1 editor: an advisory names version 2-1" updates cve-2031-7777 --refresh
    answers 0 succeeded patch editor --yes
    answers 0 "fixed editor 2-1 - m1" updates CVE-2031-7777
    answers 0 ",editor,1-1,2-1,succeeded,2*Z,security," updates --installed -o csv
}

patch_leaves_an_adopted_package_to_its_group() {
    start_alone shop
    package shop 2 && with_daemon && with_changelog "2 Fix CVE-2031-5555" && ship
    index_packages
    answers 1 "lacking shop*rollcall upgrade shop.default" updates CVE-2031-5555 --refresh
    answers 1 'not updated: shop; run `rollcall upgrade shop.default`' patch shop --yes
    expect_package m1 shop 1
    answers 0 succeeded upgrade shop --yes
    answers 0 "fixed shop" updates CVE-2031-5555
    answers 0 "nothing to patch" patch shop --yes
    answers 0 "shop.default,shop,$one,$two,succeeded,2*Z,?*,?*," updates --installed -o csv
}

# Without it, dnf 4 downloads only what it can install. The package's other plugins lack their configs on Debian.
add_download_plugin() {
    [ ! -e "$SITE/m1/usr/bin/dnf5" ] || return 0
    free_localtime m1
    on m1 apt -qqy --no-install-recommends install dnf-plugins-core &>/dev/null
    on m1 find /usr/lib/python3/dist-packages/dnf-plugins -name '*.py' ! -name download.py -delete
}

# ship_kernel NUMBER RELEASE ENTRY…: as in Debian, apt gets a new package through another that has no changelog.
ship_kernel() {
    if [ "$MANAGER" = apt ]; then package "linux-image-$2" "$1"; else package kernel-core "$1" && provides='installonlypkg(kernel)'; fi
    with_file "/boot/vmlinuz-$2" <<<kernel && with_changelog "${@:3}" && ship
    [ "$MANAGER" != apt ] || { package linux-image-test "$1" "linux-image-$2" && ship; }
    index_packages
}

# The machine runs the host's kernel, and can't boot another.
fix_of_a_kernel_counts_only_when_it_runs() {
    local kernel=kernel-core
    [ "$MANAGER" = dnf ] || kernel=linux-image-test
    ship_kernel 991 "$(uname -r)" "991 Initial"
    install_shipped m1 $kernel
    ship_kernel 992 992.0-test "992 net: check a length (CVE-2031-9999)" "991 Initial"
    answers 1 "lacking $kernel 991* 992* m1" updates CVE-2031-9999 --refresh
    install_update $kernel
    answers 1 "unknown for m1: it is a fix of the kernel, and the running kernel * is no package" updates CVE-2031-9999
    # rpm's version of a kernel is its release, which this test can't choose.
    [ "$MANAGER" = apt ] || return 0
    on m1 rm /run/systemd/container
    answers 1 "old_running linux-image-992.0-test 992 - m1: reboot" updates CVE-2031-9999
}

CVE_CASES="answer_names_its_lists_and_a_refresh_finds_the_fix first_offer_outlasts_a_restart_and_a_refresh
    patch_of_one_package_takes_a_machine_from_lacking_to_fixed update_that_cannot_be_read_and_a_failed_refresh_are_never_safe
    further_fix_is_lacking_also_if_it_is_held patch_leaves_an_adopted_package_to_its_group"
APT_CVE_CASES="$CVE_CASES missing_changelog_is_taken_from_the_update fix_of_a_kernel_counts_only_when_it_runs"
DNF_CVE_CASES="$CVE_CASES advisory_names_what_the_changelog_does_not fix_of_a_kernel_counts_only_when_it_runs"
