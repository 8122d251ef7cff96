# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# Rollbacks of patches, and suspect versions, as cases for `run_cases` on m1 and m2. m1 is the peer.
# `begin_listening` comes first. No case leaves a unit broken or a version on offer that a later case would install.
# shellcheck source=/dev/null
{
    . remainders.sh
    . serving.sh
}
ROLLBACK_CASES="rollback_needs_no_source rollback_survives_a_power_cut rollback_takes_only_what_it_may
    copies_give_way_only_to_a_download_that_then_fits"
APT_ROLLBACK_CASES="$ROLLBACK_CASES small_disk_gets_no_copy_and_its_patch file_without_a_checksum_goes_back
    debian_update_goes_back_after_its_old_version_has_left"
AUTOMATIC_CASES="begin_listening failed_script_goes_back_alone crashing_library_goes_back_alone"
APT_AUTOMATIC_CASES="$AUTOMATIC_CASES rest_goes_back_if_the_evidence_misleads other_series_pauses_until_its_fix"
DPKG_CASES="begin_listening moved_file_comes_back failed_trigger_goes_back added_conffile_goes_and_returns_with_the_fix
    moved_conffile_comes_back_with_its_edits file_conflict_goes_back_alone advised_rollback_passes_a_bad_fix"
SUSPECT_CASES="begin_listening downgrade_and_retry_free_nothing failed_script_suspects_its_source_and_takes_its_fix
    history_credits_the_patch_that_a_person_has_finished"

suspects() { rollcall quarantine list | grep -oE '\blib[a-z]+ [0-9.]+' | sort -u | xargs; }

# offer NAME VERSION [SCRIPT]: it is the only version on offer afterwards.
offer() {
    rm -f "$SITE/apt/$1"_*.deb "$SITE/shared/rpms/noarch/$1"-[0-9]*.rpm
    library "$@"
}

# offer_crashing NAME VERSION: a unit from `add_fragile_unit` does not start with it.
offer_crashing() {
    offer "$1" "$2"
    echo | with_file "/usr/lib/$1.broken"
    ship
    index_packages
}

# add_fragile_unit NAME LIBRARY [LIBRARY]: it loads the first library, and the last one can break it.
add_fragile_unit() {
    local machine
    for machine in $MEMBERS; do
        add_unit $machine "$1" "Environment=LD_PRELOAD=/usr/lib/$2.so" "ExecStart=/bin/sh -c '[ ! -e /usr/lib/${3:-$2}.broken ] && exec sleep infinity'"
    done
}

# begin_with LIBRARY…: a patch has installed version 1.0.1, so that a machine with dnf has its copy too.
begin_with() {
    local name
    for name in "$@"; do offer "$name" 1.0.0; done
    install_shipped "$MEMBERS" "$@"
    for name in "$@"; do offer "$name" 1.0.1; done
    answers 0 succeeded patch --yes
}

# expect_versions NAME ON_M1 ON_M2
expect_versions() {
    expect_package m1 "$1" "$2"
    expect_package m2 "$1" "$3"
}

# Prints the types of the messages that tell of a concern.
alarms() { jq -r 'select(.type != "rollcall.finished").type' "$SITE/messages" | xargs; }

rollback_needs_no_source() {
    local machine
    start_with_library back "$MEMBERS"
    offer libback 2
    answers 0 succeeded patch --yes
    offer libback 3
    start_patch
    finishes "$patch"
    rm "$SITE"/shared/back.m?
    answers 0 "libback*3*2*back.default*restores no data" rollback "$patch" --dry-run
    answers 2 "--yes" rollback "$patch"
    expect_versions libback 3 3
    answers 0 succeeded rollback "$patch" --yes
    expect_versions libback 2 2
    for machine in $MEMBERS; do expect_hooks back $machine "drain 1 start undrain 1"; done
    expect 'libback 3' suspects
    answers 0 "nothing to take back" rollback "$patch" --yes
    rollcall patch --yes --keep-going || :
    expect_versions libback 2 2
    offer libback 4
    answers 0 succeeded patch --yes --keep-going
    expect_versions libback 4 4
    expect '' suspects
}

rollback_survives_a_power_cut() {
    local rollback
    offer libcut 1.0.0
    install_shipped m2 libcut
    offer libcut 1.0.1 'echo begin >>/mnt/script; while [ -e /mnt/hold-script ]; do sleep 0.1; done'
    answers 0 succeeded patch --yes
    offer libcut 1.0.2
    # m1 only reboots, and has nothing to take back.
    on m1 touch /run/reboot-required
    start_patch
    eventually finishes "$patch"
    rm "$SITE/shared/script" && touch "$SITE/shared/hold-script"
    rollback=$(rollcall rollback "$patch" --yes --no-watch -o json | jq -r .rollout.rollout_id)
    eventually expect begin cat "$SITE/shared/script"
    cut_power m2
    boot m2
    eventually expect $'begin\nbegin' cat "$SITE/shared/script"
    rm "$SITE/shared/hold-script"
    eventually finishes "$rollback"
    expect_package m2 libcut 1.0.1
    withdraw libcut 1.0.2
}

rollback_takes_only_what_it_may() {
    local name all=(libfirst libsecond libchanged kernel-test)
    begin_with "${all[@]}"
    for name in "${all[@]}"; do offer $name 1.0.2; done
    start_patch
    finishes "$patch"
    offer libchanged 1.0.3
    if [ "$MANAGER" = apt ]; then install_shipped "$MEMBERS" libchanged; else install_shipped "$MEMBERS" libchanged-1.0.3; fi
    answers 0 succeeded rollback "$patch" --nodes m2 --package 'libf*' --yes
    expect_versions libfirst 1.0.2 1.0.1
    expect_versions libsecond 1.0.2 1.0.2
    answers 0 "kernel-test*part of a kernel*libchanged*changed it since (now $(full_version 1.0.3))*succeeded" rollback "$patch" --yes
    expect_versions libfirst 1.0.1 1.0.1
    expect_versions libsecond 1.0.1 1.0.1
    expect_versions libchanged 1.0.3 1.0.3
    expect_versions kernel-test 1.0.2 1.0.2
    for name in libfirst libsecond; do withdraw $name 1.0.2; done
    group_file "$patch" | rollcall group apply -f -
    answers 2 "$patch.default names a group" rollback "$patch" --package libfirst
}

# Nobody has kept the rpm that a person has installed.
missing_copy_is_named_and_blocks_nothing() {
    offer libgone 1.0.1
    install_shipped m2 libgone
    offer libgone 1.0.2
    answers 0 "libgone 1.0.1*no source offers it" patch --dry-run
    start_patch
    finishes "$patch"
    expect_package m2 libgone 1.0.2
    answers 1 "libgone*copy*nothing more can go back" rollback "$patch" --yes
}

small_disk_gets_no_copy_and_its_patch() {
    local shelves=/var/cache/apt/rollcall
    on m2 sh -ec "mkdir -p $shelves; mount -t tmpfs -o size=100m none $shelves"
    offer libtight 1.0.1
    install_shipped m2 libtight
    offer libtight 1.0.2
    start_patch
    finishes "$patch"
    expect_package m2 libtight 1.0.2
    expect '*libtight 1.0.1*no room*' rollcall rollout status "$patch" -o json
    answers 1 "libtight*no copy*nothing more can go back" rollback "$patch" --yes
    on m2 umount $shelves
}

# offer_large NAME VERSION MEBIBYTES
offer_large() {
    package "$1" "$2"
    with_daemon
    head -c "$3M" /dev/urandom | with_file "/usr/lib/$1.data"
    ship
    index_packages
}

# leave_free FOLDER MEBIBYTES: on m2.
leave_free() {
    on m2 sh -ec 'mount -o remount,size=$(($(df --output=used "$1" | tail -n 1) + $2 * 1024))k "$1"' - "$@"
}

copies_give_way_only_to_a_download_that_then_fits() {
    local shelves=/var/cache/apt/rollcall copy_count
    [ "$MANAGER" = apt ] || shelves=/var/cache/rollcall-rpms
    on m2 sh -ec "mkdir -p $shelves; mount -t tmpfs -o size=1g none $shelves"
    offer_large bulky 1 6
    install_shipped m2 bulky
    offer_large crowded 1 0
    install_shipped m2 crowded
    adopt_unit crowded m2 crowded crowded
    offer_large bulky 2 6
    answers 0 succeeded patch --yes
    copy_count=$(on m2 find $shelves -name 'bulky*' | grep -c .)
    leave_free $shelves 2

    pending_library libsmall m2
    answers 0 libsmall patch --dry-run
    answers 0 succeeded patch --yes
    offer_large crowded 2 40
    answers 1 'space' upgrade crowded --yes
    rollcall rollout stop crowded
    expect "$copy_count" on m2 sh -c "find $shelves -name 'bulky*' | wc -l"

    leave_free $shelves 2
    offer_large crowded 3 7
    answers 0 succeeded upgrade crowded --yes
    expect_package m2 crowded 3
    expect $((copy_count - 1)) on m2 sh -c "find $shelves -name 'bulky*' | wc -l"
    on m2 umount $shelves
}

file_without_a_checksum_goes_back() {
    local version
    for version in 1 2; do
        rm -f "$SITE"/apt/unsummed_*.deb
        package unsummed $version
        echo "$version" | with_file /usr/lib/unsummed/listed
        echo "$version" | with_file /usr/lib/unsummed/unlisted
        echo "$(echo "$version" | md5sum | cut -c-32)  usr/lib/unsummed/listed" | with_file /DEBIAN/md5sums
        ship
        [ $version = 2 ] || install_shipped m2 unsummed
    done
    index_packages
    on m2 apt-get clean
    start_patch
    finishes "$patch"
    expect 2 cat "$SITE/m2/usr/lib/unsummed/unlisted"
    answers 0 succeeded rollback "$patch" --yes
    expect 1 cat "$SITE/m2/usr/lib/unsummed/unlisted"
    withdraw unsummed 2
}

debian_update_goes_back_after_its_old_version_has_left() {
    local old new file
    old=$(redis_versions | sed -n 1p) new=$(redis_versions | sed -n '$p')
    install_from_debian m2 "redis-server=$old" "redis-tools=$old"
    echo 'maxclients 77' >>"$SITE/m2/etc/redis/redis.conf"
    for file in "$SITE"/apt/redis*.deb; do [ "$(dpkg-deb --field "$file" Version)" != "$old" ] || rm "$file"; done
    index_packages
    on m2 sh -c 'apt-get -qq update; apt-get clean; md5sum /usr/bin/redis-check-rdb >/mnt/old.md5'
    expect_not "* $old *" on m2 apt-cache madison redis-server
    start_patch
    finishes "$patch"
    expect_package m2 redis-server "$new"
    on m2 apt-get clean
    answers 0 succeeded rollback "$patch" --package redis-server --yes
    expect_package m2 redis-server "$old"
    expect_package m2 redis-tools "$old"
    on m2 md5sum --quiet -c /mnt/old.md5
    on m2 test /usr/bin/redis-server -ef "/proc/$(property m2 redis-server MainPID)/exe"
    expect '*77' on m2 redis-cli config get maxclients
    expect '??5?????? c /etc/redis/redis.conf' eval "on m2 dpkg --verify redis-server redis-tools | grep -v /usr/share/"
}

failed_script_goes_back_alone() {
    begin_with libscript libbystander
    offer libscript 1.0.2 'exit 1'
    offer libbystander 1.0.2
    night incomplete '*has taken an update back on m?*m? broke*is well again*libscript 1.0.2*'
    expect_versions libscript 1.0.1 1.0.1
    expect_versions libbystander 1.0.2 1.0.2
    expect 'libscript 1.0.2' suspects
    answers 0 "no concerns" status
    offer libscript 1.0.3
    night complete '*installed: libscript*'
    expect_versions libscript 1.0.3 1.0.3
    expect '' alarms
}

crashing_library_goes_back_alone() {
    begin_with libcrash libinnocent
    add_fragile_unit crasher libcrash
    offer_crashing libcrash 1.0.2
    offer libinnocent 1.0.2
    night incomplete '*m? broke*crasher.service*is well again*libcrash 1.0.2*'
    on_each "$MEMBERS" systemctl --quiet is-active crasher
    expect_versions libcrash 1.0.1 1.0.1
    expect_versions libinnocent 1.0.2 1.0.2
    expect 'libcrash 1.0.2' suspects
    run_occurrence '@(complete|incomplete)'
    expect_versions libcrash 1.0.1 1.0.1
    offer libcrash 1.0.3
    night complete '*installed: libcrash*'
    expect '' alarms
}

rest_goes_back_if_the_evidence_misleads() {
    begin_with libloaded libculprit
    add_fragile_unit misled libloaded libculprit
    offer libloaded 1.0.2
    offer_crashing libculprit 1.0.2
    night incomplete '*m? broke*misled.service*is well again*libculprit 1.0.2*libloaded 1.0.2*'
    on_each "$MEMBERS" systemctl --quiet is-active misled
    expect_versions libloaded 1.0.1 1.0.1
    expect_versions libculprit 1.0.1 1.0.1
    expect 'libculprit 1.0.2 libloaded 1.0.2' suspects
    offer libloaded 1.0.3
    offer libculprit 1.0.3
    night complete '*installed: libculprit, libloaded*'
    expect '' alarms
}

# Sets $broken and $spared by the failed step of $patch.
find_broken_machine() {
    broken=$(rollcall rollout status "$patch" -o json | jq -er '.steps[] | select(.phase == "failed").node_name' || :)
    spared=$(xargs <<<"${MEMBERS/${broken:?}/}")
}

# The window must close before the next night can begin.
run_paused_night() {
    rollcall schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length 100s --yes "$@" >/dev/null
    run_occurrence paused
    patch=$(occurrences rollout_id | cut -d ' ' -f 1)
    find_broken_machine
    set_schedule "$@"
}

other_series_pauses_until_its_fix() {
    begin_with libseries
    add_fragile_unit migrated libseries
    offer_crashing libseries 1.1.0
    run_paused_night
    expect_package $broken libseries 1.1.0
    expect_package $spared libseries 1.0.1
    answers 1 "migrated.service" status
    answers 0 "rollcall rollback $patch --nodes $broken*libseries is of another series" explain "$patch"
    offer libseries 1.1.1
    run_occurrence complete
    expect_versions libseries 1.1.1 1.1.1
    on_each "$MEMBERS" systemctl --quiet is-active migrated
    eventually answers 0 "no concerns" status
}

downgrade_and_retry_free_nothing() {
    begin_with libheld
    add_fragile_unit holder libheld
    cp "$SITE"/apt/libheld_1.0.1_* "$SITE/shared/earlier.deb"
    offer_crashing libheld 1.0.2
    set_schedule --on-failure pause
    start_patch --keep-going
    answers 1 "holder.service" rollout status "$patch" --watch --fail-on-pause
    find_broken_machine
    on $broken sh -ec 'dpkg -i /mnt/earlier.deb; apt-mark hold libheld; systemctl restart holder' >/dev/null
    rollcall rollout retry "$patch" --watch --fail-on-pause || :
    expect_package $spared libheld 1.0.1
    expect 'libheld 1.0.2' suspects
    run_occurrence '@(complete|incomplete)'
    expect_package $spared libheld 1.0.1
    on $broken apt-mark unhold libheld
    offer libheld 1.0.3
    run_occurrence complete
    expect '' suspects
}

failed_script_suspects_its_source_and_takes_its_fix() {
    begin_with libfailing libsecure
    offer libfailing 1.0.2 'exit 1'
    offer libsecure 1.0.2
    run_paused_night --on-failure pause
    expect 'libfailing 1.0.2' suspects
    expect '*libfailing*' on $broken dpkg --audit
    offer libfailing 1.0.3
    run_occurrence complete
    expect_versions libfailing 1.0.3 1.0.3
    expect_versions libsecure 1.0.2 1.0.2
    expect_not '*paused*' rollcall rollout list
    eventually answers 0 "no concerns" status
}

history_credits_the_patch_that_a_person_has_finished() {
    local failed
    pending_library libfinished m2 '[ -z "$2" ] || [ -e /mnt/repaired ]'
    start_patch --keep-going
    failed=$patch
    answers 1 libfinished rollout status "$failed" --watch --fail-on-pause
    rollcall rollout stop "$failed"
    touch "$SITE/shared/repaired"
    on m2 dpkg --configure -a
    pending_library liblater m2
    night '@(complete|incomplete)' '*installed: liblater*'
    expect_not '*libfinished*' eval 'results_told | tail -n 1'
    eventually expect "*Z,m2,$failed,,libfinished,1,2,*" rollcall updates --installed --since 2020-01-01 -o csv
}

# expect_night_to_go_back VERSIONS
expect_night_to_go_back() {
    ship
    index_packages
    night incomplete "*m? broke*is well again*$1*"
}

moved_file_comes_back() {
    offer libmoving 1.0.1
    echo | with_file /usr/lib/moving/data && ship
    package libzcommon 1.0.1 && further_fields='Source: libmoving' && ship
    install_shipped "$MEMBERS" libmoving libzcommon
    add_fragile_unit mover libmoving
    package libzcommon 1.0.2
    further_fields=$'Source: libmoving\nReplaces: libmoving (<< 1.0.2)\nBreaks: libmoving (<< 1.0.2)'
    echo | with_file /usr/lib/moving/data && ship
    offer_crashing libmoving 1.0.2
    # This makes apt take the two back in the order that loses the file.
    dependencies=(libzcommon)
    expect_night_to_go_back 'libmoving 1.0.2'
    on_each "$MEMBERS" sh -c 'test -e /usr/lib/moving/data && dpkg -S /usr/lib/moving/data'
}

failed_trigger_goes_back() {
    package libhost 1.0.1
    echo 'interest /usr/lib/plugins' | with_file /DEBIAN/triggers && ship
    printf '#!/bin/sh\n[ ! -e /usr/lib/plugins/bad ]\n' >"$files/DEBIAN/postinst"
    dpkg-deb -Znone --build "$files" "$SITE/apt/libhost_1.0.1_all.deb" >/dev/null
    offer libplugin 1.0.1
    offer libbeside 1.0.1
    install_shipped "$MEMBERS" libhost libplugin libbeside
    offer libbeside 1.0.2
    offer libplugin 1.0.2
    echo | with_file /usr/lib/plugins/bad
    expect_night_to_go_back 'libplugin 1.0.2'
    expect_versions libbeside 1.0.2 1.0.2
    expect '' on_each "$MEMBERS" dpkg --audit
}

added_conffile_goes_and_returns_with_the_fix() {
    offer libsnippet 1.0.1
    install_shipped "$MEMBERS" libsnippet
    add_fragile_unit reader libsnippet
    offer_crashing libsnippet 1.0.2
    with_conffile /etc/snippet.d/new.conf bad
    expect_night_to_go_back 'libsnippet 1.0.2'
    expect '' find "$SITE"/m[12]/etc -path '*/snippet.d/*'
    offer libsnippet 1.0.3
    with_conffile /etc/snippet.d/new.conf good && ship && index_packages
    night '@(complete|incomplete)' '*installed: libsnippet*'
    expect $'good\ngood' cat "$SITE"/m[12]/etc/snippet.d/new.conf
}

moved_conffile_comes_back_with_its_edits() {
    offer libedited 1.0.1
    with_conffile /etc/old.conf shipped && ship
    install_shipped "$MEMBERS" libedited
    on_each "$MEMBERS" sh -c 'echo edited >/etc/old.conf; chown nobody /etc/old.conf'
    add_fragile_unit edited libedited
    offer_crashing libedited 1.0.2
    with_conffile /etc/new.conf shipped
    after_install='[ ! -e /etc/old.conf ] || mv /etc/old.conf /etc/new.conf'
    expect_night_to_go_back 'libedited 1.0.2'
    expect $'edited\nedited' cat "$SITE"/m[12]/etc/old.conf
    expect $'nobody\nnobody' on_each "$MEMBERS" stat -c %U /etc/old.conf
}

file_conflict_goes_back_alone() {
    local name
    for name in libaside libgreedy libowner; do offer $name 1.0.1; done
    install_shipped "$MEMBERS" libaside libgreedy libowner
    offer libaside 1.0.2
    offer libgreedy 1.0.2
    echo | with_file /usr/lib/libowner.so
    expect_night_to_go_back 'libgreedy 1.0.2'
    expect '*trying to overwrite*libowner*' eval 'results_told | tail -n 1'
    expect_versions libgreedy 1.0.1 1.0.1
    expect_versions libaside 1.0.2 1.0.2
}

advised_rollback_passes_a_bad_fix() {
    offer libtwice 1.0.1
    install_shipped "$MEMBERS" libtwice
    add_fragile_unit twice libtwice
    offer_crashing libtwice 1.0.2
    run_paused_night --on-failure pause
    offer_crashing libtwice 1.0.3
    run_occurrence '@(incomplete|paused)'
    expect_package $broken libtwice 1.0.3
    answers 0 "rollcall rollback $patch --nodes $broken" explain "$patch"
    answers 0 succeeded rollback "$patch" --nodes $broken --yes
    expect_versions libtwice 1.0.1 1.0.1
    on_each "$MEMBERS" systemctl --quiet is-active twice
}

# Prints the id of the paused patch last.
break_the_shop() {
    daemon shop 1.0.0
    offer notes 1.0.0
    install_shipped m2 shop notes
    on m2 systemctl --quiet enable --now shop
    package shop 1.0.1 && with_daemon
    printf '#!/bin/sh\nexit 1\n' | with_file /usr/sbin/shop 755 && ship
    offer notes 1.0.2
    start_patch
    answers 1 shop.service rollout status "$patch" --watch --fail-on-pause
    echo "$patch"
}
