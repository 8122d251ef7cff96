# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # test-packages.sh reads these variables, and machines expand the quoted text.
# What an agent reports as pending, while others change its machine. The cases build on each other. It needs pages.sh.
# shellcheck source=/dev/null
. transactions.sh

# pending FILTER: applies jq's filter to the summary of m1.
pending() {
    rollcall node get m1 -o json | jq -r ".pending | $1"
}

# expect_counts "UPDATES SECURITY UNCLASSIFIED"
expect_counts() {
    eventually expect "$1" pending '.problem // "\(.updates) \(.security) \(.unclassified)"'
}

expect_stale_units() {
    eventually expect "$1" pending '.stale_units | join(" ")'
}

refresh_lists() {
    if [ "$MANAGER" = apt ]; then on m1 apt-get -qq update; else on m1 dnf -q --refresh makecache; fi
}

# declare_security_update NAME VERSION [CVE]
declare_security_update() {
    if [ "$MANAGER" = apt ]; then
        # Only its Release file says what this mirror is.
        local list=$SITE/apt/mirror/Packages
        [ -d "${list%/*}" ] || echo 'deb [trusted=yes] file:/srv/apt mirror/' >>"$SITE/m1/etc/apt/sources.list"
        mkdir -p "${list%/*}"
        sed -n "/^Package: $1\$/,/^\$/p" "$SITE/apt/Packages" >"$list"
        printf 'Label: Debian-Security\nDate: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru)" \
            "$(sha256sum <"$list" | cut -d ' ' -f 1)" "$(stat -c %s "$list")" >"${list%/*}/Release"
    else
        local reference=''
        [ -z "${3:-}" ] || reference="<reference type='cve' id='$3' href='https://example.org/$3' title='$3'/>"
        cat >"$SITE/shared/updateinfo.xml" <<END
<updates><update type="security" status="final"><id>TEST-1</id><title>A fix</title>
<references>$reference</references><pkglist><collection>
<package name="$1" epoch="0" version="$2" release="1" arch="noarch"><filename>$1-$2-1.noarch.rpm</filename></package>
</collection></pkglist></update></updates>
END
        on m1 modifyrepo_c /mnt/updateinfo.xml /mnt/rpms/repodata
    fi
}

refresh_shows_the_updates_and_their_class() {
    local version began=$EPOCHSECONDS
    for version in 1 2; do
        package tools $version && with_file /usr/lib/tools/sleep 755 </usr/bin/sleep && ship
        package slow $version
        [ $version = 1 ] || after_install='touch /mnt/locked; while [ -e /mnt/locked ]; do sleep 0.1; done'
        ship
        [ $version = 2 ] || install_shipped m1 tools slow
    done
    index_packages
    if [ "$MANAGER" = dnf ]; then
        refresh_lists
        expect_counts "2 0 2"
    fi
    declare_security_update tools 2
    refresh_lists
    # apt's other source has no Release file.
    if [ "$MANAGER" = apt ]; then unclassified=1; else unclassified=0; fi
    expect_counts "2 1 $unclassified"
    [ "$(date -d "$(pending .lists_refreshed_at)" +%s)" -ge "$began" ]
    answers 0 "2 updates (1 security" node get m1
}

updates_are_named_and_a_held_one_counts_apart() {
    answers 0 "tools 1* 2* security pending m1" updates --security
    answers 1 "no machine that has answered has a package tols" updates tols
    [ "$MANAGER" = apt ] || return 0
    answers 0 "warning: --security leaves out slow*tools 1 → 2 (security)*slow: not known to be" patch --security --dry-run
    on m1 apt-mark hold tools
    answers 0 "tools 1 2 * security held m1" updates TOOLS
    eventually expect "1 0 1 1" pending '"\(.updates) \(.security) \(.held) \(.left_out_security)"'
    answers 0 "1 with security updates" status
    on m1 apt-mark unhold tools
}

# A patch would only list docker.service, so it comes last.
installation_by_hand_shows_the_units_on_replaced_files() {
    printf '[Service]\nExecStart=/usr/lib/tools/sleep infinity\n' | tee "$SITE"/m1/etc/systemd/system/{user,docker}.service >/dev/null
    on m1 systemctl start user docker
    install_update tools
    expect_stale_units "user.service docker.service"
    expect_counts "1 0 $unclassified"
    answers 0 "tools 2* old_running m1: docker.service user.service" updates tools
}

install_update() {
    if [ "$MANAGER" = apt ]; then on m1 apt-get -qqy install "$1"; else on m1 dnf -qy upgrade "$1"; fi
}

restart_shows_while_another_program_has_the_lock() {
    install_update slow &
    eventually test -e "$SITE/shared/locked"
    on m1 systemctl restart user
    expect_stale_units docker.service
    rm "$SITE/shared/locked"
    wait $!
    expect_counts "0 0 0"
}

patch_leaves_evidence_and_a_blocked_update() {
    local began
    began=$(date -u +%FT%TZ)
    package slow 3 && ship
    if [ "$MANAGER" = apt ]; then package tools 3 missing && ship; fi
    index_packages
    answers 0 succeeded patch --yes --reboot never
    answers 0 "Z,m1,r*,,slow,2*,3*,succeeded" updates --installed --since "$began" -o csv
    answers 1 "slow 2* 3* m1 incomplete: the history*starts" updates --installed --since 2020-01-01
    expect "r*" jq -r .last_patch.rollout_id <(rollcall node get m1 -o json)
    [ "$MANAGER" != apt ] || answers 0 "tools 2 3 * unclassified blocked m1" updates
}

query_is_answered_while_a_patch_installs() {
    rm -f "$SITE/shared/locked"
    package slow 4
    after_install='touch /mnt/locked; while [ -e /mnt/locked ]; do sleep 0.1; done'
    ship
    index_packages
    answers 0 succeeded patch --yes --reboot never &
    eventually test -e "$SITE/shared/locked"
    eventually answers 0 "" updates slow
    rm "$SITE/shared/locked"
    wait $!
}

# publish_security_update NAME VERSION
publish_security_update() {
    package "$1" "$2" && ship
    index_packages
    declare_security_update "$1" "$2"
}

# start_night OPTION…
start_night() {
    rollcall schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length 1h --reboot never --yes "$@" >/dev/null
    rollcall schedule start nightly >/dev/null
}

night_status() {
    rollcall schedule list nightly -o json | jq -r '.items[0].occurrences[0].status'
}

# expect_night STATUS PATTERN: the pattern is for the night's remainders, each as its kind and its updates.
expect_night() {
    local query='.items[0].occurrences[0].remainders[]? | select(.kind != "remark") | [.kind, (.updates[]? | .name, .version)] | join(" ")'
    eventually expect_not running night_status
    expect "$1" night_status
    expect "$2" jq -r "$query" <<<"$(rollcall schedule list nightly -o json)"
}

# The machine has no service, so no soak gives its agent time for a look. Each plan leaves out the blocked update.
night_names_exactly_the_security_updates_that_remain() {
    [ "$MANAGER" = apt ] || return 0
    publish_security_update slow 5
    refresh_lists
    expect_counts "1 1 0"
    start_night
    expect_night complete "unmarked_updates tools *"
    publish_security_update slow 6
    start_night --exclude slow
    expect_night complete "deferred_updates slow 6*"
    start_night
    expect_night complete "unmarked_updates tools *"
    # A refresh that fails holds the lock, so the machine finds the update only inside the patch.
    publish_security_update slow 6.1
    on m1 apt-get -qq update -o 'APT::Update::Pre-Invoke::=touch /mnt/locked; while [ -e /mnt/locked ]; do sleep 0.1; done; false' &
    eventually test -e "$SITE/shared/locked"
    start_night --exclude slow
    eventually answers 0 "patch r* running 0/1" status
    rm "$SITE/shared/locked"
    wait $! || true
    expect_night complete "deferred_updates slow 6.1*"
    rollcall schedule remove nightly
}

# Only a scan calls dpkg-query at the lowest priority.
night_waits_for_a_slow_scan_and_says_unknown_after_a_failed_one() {
    [ "$MANAGER" = apt ] || return 0
    on m1 cp /usr/bin/dpkg-query /opt
    install /dev/stdin "$SITE/m1/usr/bin/dpkg-query" <<'END'
#!/bin/sh
if [ "$(nice)" = 19 ]; then
    while [ -e /mnt/slow-scan ]; do sleep 0.5; done
    [ ! -e /mnt/failing-scan ] || exit 2
fi
exec /opt/dpkg-query "$@"
END
    expect_counts "1 1 0"
    touch "$SITE/shared/slow-scan"
    # The agent begins a scan, and then a new session.
    on m1 sh -c 'touch /etc/apt/apt.conf.d/90empty; systemctl restart rollcall-coordinator'
    eventually expect "*still scans*" eval 'rollcall updates 2>&1 || true'
    start_night
    # `doctor` still needs the earlier scan's facts.
    eventually expect "1 *has not ended yet" pending '"\(.blocked) \(.problem)"'
    expect running night_status
    rm "$SITE/shared/slow-scan"
    expect_night complete "unmarked_updates tools *"
    expect_counts "0 0 0"
    touch "$SITE/shared/failing-scan"
    publish_security_update slow 6.2
    start_night --exclude slow
    expect_night incomplete unknown
    on m1 mv /opt/dpkg-query /usr/bin
    start_night
    expect_night complete "unmarked_updates tools *"
    rollcall schedule remove nightly
}

unfinished_installation_stays_pending() {
    [ "$MANAGER" = apt ] || return 0
    package slow 7
    after_install='[ ! -e /mnt/fail ]'
    ship
    index_packages
    refresh_lists
    touch "$SITE/shared/fail"
    fails 'error processing package slow' install_update slow
    eventually answers 0 "slow 7 7 *unclassified pending m1" updates slow
    package slow 8 missing && ship
    index_packages
    refresh_lists
    eventually answers 0 "slow 7 8 * unclassified blocked m1" updates slow
    answers 0 "slow 7 7 *unclassified pending m1" updates slow
    rm "$SITE/shared/fail"
    on m1 dpkg --configure -a
    expect_counts "0 0 0"
}

agent_that_starts_with_broken_settings_says_so_and_scans_after_the_repair() {
    [ "$MANAGER" = apt ] || return 0
    echo 'Acquire::Retries "3"' >"$SITE/m1/etc/apt/apt.conf.d/99typo"
    eventually expect "*99typo*" pending .problem
    on m1 systemctl stop rollcall-node
    mv "$SITE/m1/etc/apt/apt.conf.d/"{99typo,98typo}
    on m1 systemctl start rollcall-node
    eventually expect "*98typo*" pending .problem
    rm "$SITE/m1/etc/apt/apt.conf.d/98typo"
    expect_counts "0 0 0"
}

due_reboot_and_other_updaters_show() {
    local timer=dnf-automatic-install updater=dnf-automatic
    expect "null 0" pending '"\(.reboot) \(.other_updaters | length)"'
    if [ "$MANAGER" = apt ]; then
        timer=apt-daily-upgrade updater=unattended-upgrades
        install /bin/true "$SITE/m1/usr/bin/unattended-upgrade"
        echo 'APT::Periodic::Unattended-Upgrade "1";' >"$SITE/m1/etc/apt/apt.conf.d/20auto-upgrades"
        on m1 sh -c 'echo tools >/run/reboot-required.pkgs; touch /run/reboot-required'
    fi
    printf '[Service]\nExecStart=/bin/true\n' >"$SITE/m1/etc/systemd/system/$timer.service"
    printf '[Timer]\nOnActiveSec=1d\n[Install]\nWantedBy=timers.target\n' >"$SITE/m1/etc/systemd/system/$timer.timer"
    on m1 systemctl --quiet enable --now $timer.timer
    eventually expect $updater pending '.other_updaters[]'
    [ "$MANAGER" != apt ] || expect "*tools*" pending .reboot
    expect "*$updater*" rollcall doctor
}

# A look is a child of the agent, and one that causes another would do so within two seconds.
starts_no_child() {
    local agent before
    agent=$(property m1 rollcall-node MainPID)
    # The page faults of its ended children.
    before=$(on m1 cut -d' ' -f11 "/proc/$agent/stat")
    fails 'sending signal TERM' on m1 timeout --verbose 3 sh -c "until pgrep -P $agent; do sleep 0.5; done" &&
        expect "$before" on m1 cut -d' ' -f11 "/proc/$agent/stat"
}

idle_agent_does_not_look() {
    eventually starts_no_child
}

PENDING_CASES="refresh_shows_the_updates_and_their_class updates_are_named_and_a_held_one_counts_apart
    installation_by_hand_shows_the_units_on_replaced_files restart_shows_while_another_program_has_the_lock
    patch_leaves_evidence_and_a_blocked_update query_is_answered_while_a_patch_installs
    night_names_exactly_the_security_updates_that_remain night_waits_for_a_slow_scan_and_says_unknown_after_a_failed_one
    unfinished_installation_stays_pending agent_that_starts_with_broken_settings_says_so_and_scans_after_the_repair
    due_reboot_and_other_updaters_show idle_agent_does_not_look"
