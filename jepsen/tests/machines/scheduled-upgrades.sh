# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# The upgrades of a schedule, as cases for `run_cases` on m1 and m2. Each builds on the one before.
# shellcheck source=/dev/null
. schedules.sh

# expect_groups PATTERN: the groups of the last occurrence, each as `NAME STATUS: DETAIL`.
expect_groups() {
    local query='.items[0].occurrences[0].groups[] | "\(.group) \(.status): \(.detail)"'
    expect "$1" jq -r "$query" <<<"$(rollcall schedule list nightly -o json)"
}

patchers_schedule_upgrades_a_group_beside_its_patch() {
    local key
    library libshop 1
    daemon shop 1
    install_shipped "$MEMBERS" shop libshop
    start_user shop libshop "$MEMBERS"
    adopt_unit shop "$MEMBERS" shop shop 'test "$(cat /run/shop.version)" != 5'
    library libshop 2
    daemon shop 2
    key=$(rollcall key create nightly --role operator,patcher | grep -o 'rollcall-key-[^ ]*' | sed -n 1p)
    expect '*it upgrades shop.default*' on m1 env ROLLCALL_KEY="$key" \
        rollcall schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length 1h --yes
    run_occurrence complete
    expect_groups 'shop.default upgraded: was upgraded to shop 2 by r*'
    expect_installed libshop 2 2
    expect_running m1 shop 2
    expect_running m2 shop 2
}

group_is_left_for_a_hold_an_exclusion_or_a_lack_of_security_updates() {
    daemon shop 3
    on m2 apt-mark hold shop
    run_occurrence complete
    expect_groups 'shop.default withheld: *shop, which is held'
    on m2 apt-mark unhold shop
    set_schedule --exclude 'sho*'
    run_occurrence complete
    expect_groups 'shop.default withheld: *shop, which the schedule excludes'
    mark_as_security base-files any
    set_schedule --security
    run_occurrence complete
    expect_groups 'shop.default withheld: *none of its packages has a security update'
    mark_as_security shop 3
    set_policy shop 'scheduled_upgrades = false'
    run_occurrence incomplete
    answers 0 "m1, m2: security updates are pending (shop 3), because they belong to*shop.default, which the*schedule does not upgrade" schedule list nightly
    expect_installed shop 2 2
    set_policy shop 'scheduled_upgrades = true'
    run_occurrence complete
    expect_installed shop 3 3
    expect_not '*pending*' jq '.items[0].occurrences[0].details' <<<"$(rollcall schedule list -o json)"
}

# The schedule halts with its key, which ends its time without a wait for the clock.
member_in_trouble_is_left_and_waits_for_the_next_occurrence() {
    local key
    daemon shop 4
    key=$(rollcall key create brief --role operator,patcher | grep -o 'rollcall-key-[^ ]*' | sed -n 1p)
    set_policy shop 'max_unavailable = 2' 'healthy_deadline = "39s"' 'progress_deadline = "40s"'
    stop_agent m2
    on m1 env ROLLCALL_KEY="$key" rollcall schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length 1h --yes
    rollcall schedule start nightly
    eventually answers 0 "shop/4*1 of 2 done" rollout status shop
    rollcall key revoke brief
    eventually expect_groups 'shop.default incomplete: *'
    answers 1 "incomplete*has not updated m2" rollout status shop --watch
    expect '*shop.default*incomplete 1/2*' rollcall status
    start_agent m2
    eventually answers 0 "has not reached m2*to go before the schedule" explain shop
    set_policy shop 'max_unavailable = 1'
    expect_installed shop 4 3

    # The group may not have the newest version, and the member still catches up.
    daemon shop 5
    set_schedule --security
    run_occurrence complete
    expect_groups 'shop.default upgraded: was upgraded to shop 4 by r*, and gets nothing newer*'
    expect_installed shop 4 4
}

failed_version_is_tried_once_and_waits_for_its_fix() {
    local process
    set_policy shop 'failure_action = "rollback"'
    set_schedule
    run_occurrence incomplete
    expect_groups 'shop.default failed: *'
    process=$(process_of shop m1 m2)
    run_occurrence complete
    expect_groups 'shop.default waiting: *newer version, because the upgrade r* to version 5 was taken back'
    expect "$process" process_of shop m1 m2
    expect_installed shop 4 4
    eventually answers 0 "no concerns" status
    daemon shop 6
    run_occurrence complete
    expect_installed shop 6 6
    rollcall schedule list nightly
}

follower_takes_only_what_its_source_has_run() {
    daemon blog 1
    install_shipped "$MEMBERS" blog
    adopt_unit trial m2 blog blog
    adopt_unit live m1 blog blog
    set_policy live 'upgrade_from = "trial.default"' 'upgrade_min_age = "1d"'
    daemon blog 2
    run_occurrence complete
    expect_installed blog 1 2
    set_policy live 'upgrade_min_age = "0s"'
    run_occurrence complete
    expect_installed blog 2 2
    daemon blog 3
    run_occurrence complete
    expect_installed blog 3 3
}

version_that_has_failed_in_one_group_reaches_no_other() {
    set_policy live 'upgrade_from = ""' 'scheduled_upgrades = false'
    set_policy trial 'failure_action = "rollback"'
    daemon blog 4 'test "$(hostname)" != m2'
    run_occurrence incomplete
    set_policy live 'scheduled_upgrades = true'
    run_occurrence complete
    expect_groups '*live.default waiting: *the upgrade r* to version 4 was taken back*'
    answers 1 'suspect versions' upgrade live --yes
    rollcall rollout abort live
    eventually expect_not '*@(running|blocked|rolling)*' rollcall rollout status live
    expect_installed blog 3 3
}

patch_leaves_out_the_dependency_of_a_failed_upgrade() {
    library libshop 7 false
    daemon shop 7 : libshop
    mark_as_security shop 7
    set_schedule --security
    run_occurrence incomplete
    expect_groups 'shop.default failed: *'
    set_schedule
    run_occurrence incomplete
    expect_installed libshop 2 2
    answers 0 "not updated, because these versions are suspect: *libshop 7" schedule list nightly
}

SCHEDULED_UPGRADE_CASES="patchers_schedule_upgrades_a_group_beside_its_patch
    group_is_left_for_a_hold_an_exclusion_or_a_lack_of_security_updates member_in_trouble_is_left_and_waits_for_the_next_occurrence
    failed_version_is_tried_once_and_waits_for_its_fix follower_takes_only_what_its_source_has_run
    version_that_has_failed_in_one_group_reaches_no_other patch_leaves_out_the_dependency_of_a_failed_upgrade"
