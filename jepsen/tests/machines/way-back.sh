# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# A rollback leaves a machine no worse, as cases for `run_cases` on m1 and m2. m1 is the peer. `begin_listening` comes first.
# shellcheck source=/dev/null
. bad-updates.sh
NO_WORSE_CASES="begin_listening shorten_deadline running_service_keeps_its_update_and_the_innocent_get_one_more_try
    nothing_goes_back_if_the_broken_services_package_must_stay"
PERSONS_CASES="rollback_starts_a_service_that_has_died_since refused_downgrade_leaves_dpkg_whole
    way_back_outlasts_other_patches rollback_names_what_it_may_not_restore groups_rollback_spares_what_never_goes_back
    certificates_come_back"

# offer_service NAME VERSION: it is the only version on offer afterwards.
offer_service() {
    rm -f "$SITE/apt/$1"_*.deb
    daemon "$@"
}

# The store migrates its data at its start, as MySQL does. The evidence leads to a library that is innocent.
running_service_keeps_its_update_and_the_innocent_get_one_more_try() {
    offer_service store 1.0.1
    install_shipped "$MEMBERS" store
    on_each "$MEMBERS" systemctl --quiet enable --now store
    begin_with libsuspected libguilty
    add_fragile_unit neighbour libsuspected libguilty
    offer_service store 1.0.2
    offer libsuspected 1.0.2
    offer_crashing libguilty 1.0.2
    night incomplete '*m? broke*neighbour.service*is well again*'
    expect '*1.0.2*' on_each "$MEMBERS" cat /run/store.version
    expect_not '*store*' grep -h ^Downgrade: "$SITE"/m[12]/var/log/apt/history.log
    expect_versions libguilty 1.0.1 1.0.1
    expect_versions libsuspected 1.0.1 1.0.1
    run_occurrence '@(complete|incomplete)'
    expect 'libguilty 1.0.2' suspects
    run_occurrence '@(complete|incomplete)'
    expect_versions store 1.0.2 1.0.2
    expect_versions libsuspected 1.0.2 1.0.2
    expect_versions libguilty 1.0.1 1.0.1
    withdraw libguilty 1.0.2
}

nothing_goes_back_if_the_broken_services_package_must_stay() {
    offer_service ledger 1.0.1
    install_shipped "$MEMBERS" ledger
    begin_with libledger
    start_user ledger libledger "$MEMBERS"
    offer libledger 1.0.2
    package ledger 2.0.0 && with_daemon
    printf '#!/bin/sh\nexit 1\n' | with_file /usr/sbin/ledger 755 && ship && index_packages
    run_paused_night
    expect_package $broken libledger 1.0.2
    expect_package $spared libledger 1.0.1
    answers 0 "nothing goes back*ledger.service*another series" explain "$patch"
    offer_service ledger 2.0.1
    run_occurrence '@(complete|incomplete)'
    run_occurrence complete
    expect_versions ledger 2.0.1 2.0.1
    expect_versions libledger 1.0.2 1.0.2
}

rollback_starts_a_service_that_has_died_since() {
    begin_with libdying
    add_fragile_unit dying libdying
    # It fails in its stop, as a JVM does.
    add_unit m2 retired Environment=LD_PRELOAD=/usr/lib/libdying.so 'ExecStart=/bin/sleep infinity' 'ExecStop=/bin/false'
    offer libdying 1.0.2
    start_patch
    finishes "$patch"
    on m2 sh -c 'systemctl kill --signal=KILL dying; systemctl stop retired'
    eventually expect failed on m2 systemctl is-active dying
    answers 0 succeeded rollback "$patch" --yes
    expect $'active\nfailed' on m2 systemctl is-active dying retired
    remove_unit m2 retired
    withdraw libdying 1.0.2
}

refused_downgrade_leaves_dpkg_whole() {
    local name
    for name in libearly libstubborn; do offer $name 1.0.1; done
    before_install='[ "$1" != upgrade ]' && ship
    install_shipped m2 libearly libstubborn
    for name in libearly libstubborn; do offer $name 1.0.2; done
    start_patch
    finishes "$patch"
    answers 1 libstubborn rollback "$patch" --yes
    expect '' on m2 dpkg --audit
    expect_package m2 libstubborn 1.0.2
    rollcall rollout stop "$(last_rollout)"
    for name in libearly libstubborn; do withdraw $name 1.0.2; done
}

way_back_outlasts_other_patches() {
    local friday day
    offer libfriday 1.0.1
    install_shipped m2 libfriday
    offer libfriday 1.0.2
    start_patch
    finishes "$patch"
    friday=$patch
    for day in saturday sunday monday; do
        pending_library lib$day m2
        answers 0 succeeded patch --yes
    done
    answers 0 succeeded rollback "$friday" --yes
    expect_package m2 libfriday 1.0.1
    expect_package m2 libmonday 2
    withdraw libfriday 1.0.2
}

# dpkg overwrites these, whoever has changed them.
with_plain_files() {
    echo shipped | with_file /etc/account.yml
    echo shipped | with_file /var/lib/account.db
}

rollback_names_what_it_may_not_restore() {
    offer libaccount 1.0.1
    with_conffile /etc/account.conf shipped && with_plain_files && ship
    install_shipped m2 libaccount
    offer libaccount 1.0.2 'useradd --system newcomer; echo migrated >/etc/account.conf; echo token >/etc/account.token'
    with_conffile /etc/account.conf shipped && with_plain_files && ship && index_packages
    start_patch
    finishes "$patch"
    on m2 sh -c 'echo mine | tee /etc/account.conf /etc/account.yml /var/lib/account.db'
    answers 0 "not as before*/etc/account.conf was changed after the update*/etc/passwd*/var/lib/account.db was changed" rollback "$patch" --yes
    expect $'mine\nmine' cat "$SITE"/m2/etc/account.{conf,yml}
    expect mine on m2 find /var/lib -name '*account.db' -path '*/overwritten/*' -exec cat {} +
    on m2 id newcomer
    is_false test -e "$SITE/m2/etc/account.token"
    expect token on m2 find /var/lib -name '*account.token' -path '*/overwritten/*' -perm 600 -exec cat {} +
    withdraw libaccount 1.0.2
}

groups_rollback_spares_what_never_goes_back() {
    offer kernel-test 1.0.1
    offer_service puller 1.0.1
    install_shipped m2 kernel-test puller
    adopt_unit puller m2 puller puller
    set_policy puller 'healthy_deadline = "10s"' 'failure_action = "rollback"'
    offer kernel-test 1.0.2
    bad_package puller kernel-test && ship && index_packages
    answers 1 "rolled?back" upgrade puller --yes
    expect_running m2 puller 1.0.1
    expect_package m2 kernel-test 1.0.2
    expect_not '*kernel-test*' rollcall quarantine list
    withdraw puller 1.0.2
}

# The update drops fifteen roots. Its script turns them off in the list, and the earlier version's script leaves them off.
certificates_come_back() {
    local version
    install_from_debian m2 ca-certificates
    version=$(installed_version m2 ca-certificates)
    publish_copies "$version+1" 'for root in $(ls usr/share/ca-certificates/mozilla | grep -x "[A-Za-z0-9_.]*" | head -n 15); do
        rm usr/share/ca-certificates/mozilla/$root; sed -i "/$root/d" DEBIAN/md5sums; sed -i "s|mozilla/$root, ||" DEBIAN/config
    done' ca-certificates
    record_files before
    start_patch --nodes m2
    finishes "$patch"
    expect 15 grep -c '^!' "$SITE/m2/etc/ca-certificates.conf"
    answers 0 succeeded rollback "$patch" --yes
    expect_files_as_before
}

# wait_at STAGE: prints a command that tells of its stage, and then waits for the power cut if that is due there.
wait_at() { echo "if [ -e /mnt/cut-at-$1 ]; then touch /mnt/reached; sleep 1000; fi"; }

power_cut_at_each_stage_of_a_rollback() {
    local stage stages='prerm preinst postrm postinst start' number=1 rollback
    [ "$MANAGER" = apt ] || stages='preinst postinst postrm start'
    package staged 1.0.1 && with_daemon && good_private_folder
    before_install=$(wait_at preinst) after_install+="; $(wait_at postinst)" && ship
    install_shipped m2 staged
    edit_private_folder m2 staged
    printf '[Service]\nExecStartPre=/bin/sh -c "%s"\n' "$(wait_at start)" |
        install -D -m 644 /dev/stdin "$SITE/m2/etc/systemd/system/staged.service.d/wait.conf"
    on m2 sh -ec 'systemctl daemon-reload; systemctl --quiet enable --now staged'
    # A boot changes some files.
    cut_power m2 && boot m2
    expect_nodes 2
    record_files before
    for stage in $stages; do
        echo "== at $stage, after $SECONDS s"
        package staged 1.0.$((++number)) && with_daemon && bad_private_folder
        if [ "$MANAGER" = apt ]; then
            before_removal=$(wait_at prerm)
            printf '#!/bin/sh\n%s\n' "$(wait_at postrm)" | with_file /DEBIAN/postrm 755
        else
            further_scripts="%postun"$'\n'"$(wait_at postrm)"
        fi
        ship && index_packages
        start_patch --nodes m2
        finishes "$patch"
        touch "$SITE/shared/cut-at-$stage"
        rollback=$(rollcall rollback "$patch" --yes --no-watch -o json | jq -r .rollout.rollout_id)
        eventually test -e "$SITE/shared/reached"
        # A container's systemd dies before its other processes, which a real cut would not let see that.
        on m2 pkill -STOP -x rollcall-node
        cut_power m2
        rm "$SITE"/shared/{reached,cut-at-$stage}
        boot m2
        eventually finishes "$rollback"
        expect_package m2 staged 1.0.1
        expect_running m2 staged 1.0.1
        expect_files_as_before
        withdraw staged 1.0.$number
    done
}

# The first two commands are the README's. `schedule start` stands in for 03:00.
bad_nginx_goes_back_and_its_fix_arrives() {
    local version
    install_from_debian "$MEMBERS" nginx
    version=$(installed_version m1 nginx)
    answers 0 nginx discover --adopt --yes
    hurry nginx
    set_policy nginx 'healthy_deadline = "25s"'
    begin_listening
    publish_copies "$version+1" 'sed -i "s/^\troot .*/\treturn 500;/" etc/nginx/sites-available/default 2>/dev/null || :' nginx-common nginx
    record_files before
    night incomplete "*nginx*$version+1*"
    expect_installed nginx "$version" "$version"
    expect_files_as_before
    expect '200 200 ' curl -s --noproxy '*' -w '%{http_code} ' -o /dev/null http://10.0.0.1/ -o /dev/null http://10.0.0.2/
    publish_copies "$version+2" : nginx-common nginx
    night complete '*nginx*'
    expect_installed nginx "$version+2" "$version+2"
    eventually answers 0 "no concerns" status
}

# A new series may have changed the data, so the night pauses. The pause ends with the fix.
fix_ends_the_pause_of_a_nights_upgrade() {
    offer_service books 1.0.1
    install_shipped "$MEMBERS" books
    adopt_unit books "$MEMBERS" books books 'test "$(cat /run/books.version)" != 1.1.0'
    set_policy books 'healthy_deadline = "10s"'
    offer_service books 1.1.0
    rollcall schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length 100s --yes >/dev/null
    run_occurrence paused
    set_schedule
    expect '@(1.0.1 1.1.0|1.1.0 1.0.1)' eval 'on_each "$MEMBERS" cat /run/books.version | xargs'
    offer_service books 1.1.1
    run_occurrence complete
    expect_installed books 1.1.1 1.1.1
    expect '*drain 1.1.0*' cat "$SITE"/shared/books.m?
    eventually answers 0 "no concerns" status
}
