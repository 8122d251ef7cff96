# shellcheck shell=bash
# shellcheck disable=SC2016 # The machines expand the quoted text.
# A group's settings, its history and its sources, with real apt. It needs pages.sh and adoption.sh.
# shellcheck source=/dev/null
. test-packages.sh
OWN_SOURCE=$SITE/shared/own

# publish_tiny NAME VERSION [DEPENDENCY] [UNIT_LINE]: a name that ends in d has a unit, whose program is no script.
publish_tiny() {
    package "$1" "$2" ${3:+"$3"}
    if [[ $1 = *d ]]; then
        with_file "/usr/sbin/$1" 755 <"$SITE/m1/usr/bin/sleep"
        printf '[Service]\nExecStart=/usr/sbin/%s infinity\n%s\n' "$1" "${4:-}" | with_file "/usr/lib/systemd/system/$1.service"
    fi
    ship_for_apt
    mv "$SITE/apt/$1_$2_all.deb" "$OWN_SOURCE"
    env -C "$OWN_SOURCE" dpkg-scanpackages --multiversion . >"$OWN_SOURCE/Packages" 2>/dev/null
}

# declare_group NAME PACKAGE: it soaks for a short time.
declare_group() {
    printf '[group]\nname = "%s"\npackage = "local/%s"\n[policy]\nmin_healthy_time = "200ms"\n' "$1" "$2" | rollcall group apply -f -
}

upgrade_with_settings_and_history() {
    start_cluster
    mkdir "$OWN_SOURCE"
    publish_tiny tinyd 1
    publish_tiny module 1
    publish_tiny poold 1
    publish_tiny pool 1 poold
    on_each "$MEMBERS" sh -c 'echo "deb [trusted=yes] copy:/mnt/own ./" >/etc/apt/sources.list.d/own.list'
    install_from_debian "$MEMBERS" tinyd module pool
    on_each "$MEMBERS" systemctl start tinyd poold
    declare_group web.default web
    declare_group web.staging web
    declare_group pool.default pool

    adoption_keeps_omitted_options
    stopped_first_upgrade_is_undone
    staging_decides_for_production
    all_groups_go_in_turn
    old_process_is_replaced
    unreadable_source_is_named
    followed_group_goes_first_and_a_closed_window_holds_up_no_other
}

# The drain leaves a process behind, and waits while its machine has a file.
adoption_keeps_omitted_options() {
    local drain='setsid sleep 3000 & test ! -e /run/busy || exit 75'
    answers 0 healthy adopt web --nodes m1 --package tinyd --check 'test -d /etc' --drain "$drain" --yes
    answers 0 "m2 tinyd.service 1 healthy" adopt web --nodes m2 --yes
    answers 0 "check_command = test -d /etc check_timeout = 10s drain_command = setsid sleep 3000" group get web
    answers 0 'for the whole group: check_command: "test -d /etc" → "true" NODE' adopt web --check true --dry-run
    printf '[group]\nname = "web.default"\n[config]\nmaxmemory = "1gb"\n' | answers 1 "does not read maxmemory" group apply -f -
    answers 0 healthy adopt web.staging --nodes m3 --package tinyd --check true --yes
    answers 0 healthy adopt pool --nodes m3 --package pool --unit poold --yes
}

stopped_first_upgrade_is_undone() {
    publish_tiny tinyd 2
    on m2 touch /run/busy
    answers 0 "on m1 m2 packages tinyd 1 → 2" upgrade web --yes --no-watch
    eventually expect '*1 of 2 done*' rollcall rollout status web
    rollcall rollout stop web
    on m2 rm /run/busy
    answers 1 "ended as stopped" upgrade web --yes
    answers 0 succeeded rollout undo web --watch
    expect_installed tinyd 1 1 1
}

# follow GROUP MIN_AGE: sets the group that `web` follows.
follow() {
    printf '[group]\nname = "web.default"\n[policy]\nupgrade_from = "%s"\nupgrade_min_age = "%s"\n' "$1" "$2" | rollcall group apply -f -
}

staging_decides_for_production() {
    local advice staged
    publish_tiny tinyd 3 '' ExecStartPre=/bin/false
    answers 1 step_failed upgrade web.staging --yes
    answers 1 "3 is the newest version, but its rollout r* in web.staging has failed" upgrade web --yes
    rollcall rollout abort web.staging
    answers 1 "ended as rolled back" rollout status web.staging --watch
    advice=$(rollcall upgrade web.staging --yes 2>&1 | tr -s ' \n' ' ' | grep -oP 'try again with `\K[^`]+' || true)
    expect '*tinyd*1*→*3*dry run*' on m1 sh -c "${advice:?} --dry-run 2>&1"

    publish_tiny tinyd 4
    answers 0 succeeded upgrade web.staging --yes
    publish_tiny tinyd 5
    staged=$(rollcall group get web.staging -o json | jq -r .target)
    answers 10 'replaces these settings of web.default: check_command: "test -d /etc" → "true"' rollout plan web --to "$staged"
    answers 1 "no version has run on all members of web.staging for 1d" upgrade web --from web.staging --min-age 24h --yes
    follow web.staging 24h
    answers 0 "web.default has nothing to take: no version has run" upgrade web --yes
    answers 0 "dry run" upgrade web --set install_timeout=9m --dry-run
    expect_not '*tinyd+([[:space:]])1+([[:space:]])→*' rollcall upgrade web --set install_timeout=9m --dry-run
    follow "" 0s
    answers 0 "tinyd 1 → " upgrade web --set install_timeout=9m --dry-run
    stop_agent m3
    eventually answers 1 "web.staging proves no version: it is not healthy now: m3 is away" upgrade web --from web.staging --dry-run
    start_agent m3
    eventually answers 0 "dry run" upgrade web --from web.staging --package tinyd,module --dry-run
    answers 0 'extra_packages: not set → "module"*succeeded' upgrade web --from web.staging --package tinyd,module --yes
    expect_installed tinyd 4 4 4
    answers 0 "check_command = test -d /etc*extra_packages = module=1" group get web
}

# Only the package behind the meta package `pool` has a new version. A group that fails holds up no other.
all_groups_go_in_turn() {
    publish_tiny poold 2
    stop_agent m2
    answers 1 "GROUP RESULT DETAIL pool.default upgraded pool 1 and poold 2 web.default failed*web.staging upgraded tinyd 5" \
        upgrade --all --yes
    start_agent m2
    expect_installed tinyd 4 4 5
    expect 2 installed_version m3 poold
}

old_process_is_replaced() {
    on m3 apt-get -qq install --reinstall tinyd
    eventually expect '*replaced*' eval 'rollcall group get web.staging -o json | jq .members[0].drift'
    answers 0 succeeded upgrade web.staging --yes
    on m3 test /usr/sbin/tinyd -ef "/proc/$(property m3 tinyd MainPID)/exe"
}

unreadable_source_is_named() {
    echo "deb [trusted=yes] copy:/mnt/gone ./" >"$SITE/m3/etc/apt/sources.list.d/gone.list"
    answers 0 "warning: m3: *gone*is up to date: tinyd 5" upgrade web.staging --yes
    rm "$SITE/m3/etc/apt/sources.list.d/gone.list"

    printf 'Date: %s\nValid-Until: %s\nSHA256:\n %s %s Packages\n' "$(date -uRd '2 days ago')" "$(date -uRd yesterday)" \
        "$(sha256sum <"$OWN_SOURCE/Packages" | cut -d ' ' -f 1)" "$(wc -c <"$OWN_SOURCE/Packages")" >"$OWN_SOURCE/Release"
    answers 1 "may lack a newer version m3: *expired" upgrade web.staging --yes

    mv "$OWN_SOURCE"{,.down}
    answers 1 "may lack a newer version m3: can't read a source of tinyd" upgrade web.staging --yes
    answers 0 succeeded upgrade web.staging --to 4 --yes
    expect 4 installed_version m3 tinyd
}

# By name, the order would be pool.default, web.default, web.staging.
followed_group_goes_first_and_a_closed_window_holds_up_no_other() {
    local output=$SITE/shared/all-groups upgrade
    mv "$OWN_SOURCE"{.down,}
    rm "$OWN_SOURCE/Release"
    publish_tiny tinyd 6
    publish_tiny poold 3
    follow web.staging 0s
    rollcall window add pool --start "$(date -ud '6 hours' +%H:%M)" --length 1h
    rollcall upgrade --all --yes >"$output" 2>&1 &
    upgrade=$!
    eventually expect 6 installed_version m3 tinyd
    eventually expect_installed tinyd 6 6 6
    expect 2 installed_version m3 poold
    rollcall window remove pool "$(rollcall window list pool -o json | jq -r '.. | .window_id? // empty')"
    wait "$upgrade"
    expect '*web.staging upgraded tinyd 6 web.default upgraded tinyd 6*pool.default upgraded*' eval "tr -s ' \n' ' ' <$output"
}
