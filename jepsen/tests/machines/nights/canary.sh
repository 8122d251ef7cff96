# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2048,SC2086,SC2154 # The files in nights/ share these variables, and machines expand the quoted text.
# The schedule `prod` follows a canary through thirty nights, and three bad updates show only by day. It needs pages.sh.
# The judge has no rule: each night lists by hand what production installs, and dpkg's logs must have exactly that.
# shellcheck source=/dev/null
{
    . nights.sh
    . nights/canary-fleet.sh
    . nights/canary-judge.sh
}

# Each begins and ends with machines that are well and have all updates, so you can run any of them alone.
EPISODES="good_updates_arrive_a_night_later bad_worker_stays_in_staging bad_library_stays_in_staging bad_service_stays_in_staging
    outage_restarts_the_age dropped_version_waits_for_its_successor"

# run_canary_nights [EPISODE…]
run_canary_nights() {
    local night=0 episode machine
    start_canary_fleet >/dev/null
    set_schedules 2>&1 | tee "$SITE/effects"
    judge expect "*it leaves $CANARY to canary*cache.default has members in canary too*untried*" cat "$SITE/effects"
    for machine in $MACHINES; do new_installations $machine >/dev/null; done
    for episode in ${*:-$EPISODES}; do
        echo "==== $episode"
        $episode
    done
    [ $# != 0 ] || judge expect 30 echo $night
    give_verdict
}

# pass_night [COMMAND]: the command runs once both nights have begun. It ends in the morning.
pass_night() {
    echo "== night $((++night)), after $SECONDS s"
    eventually are_messages_delivered
    message_count=$(wc -l <"$SITE/messages")
    set_clock $night 03:00
    eventually eval 'wake_leader; occurrence'
    "${@:-:}"
    await_end prod
    await_end canary
    eventually are_messages_delivered
    print_night
    set_clock $night 06:30
}

# await_end SCHEDULE
await_end() {
    local SCHEDULE=$1
    eventually eval 'sleep 1; occurrence | jq -e ".status != \"running\""' || { rollcall schedule list $1; rollcall status; return 1; } >&2
}

# The canary's night waits for a machine that is off, broken or held until its window ends.
close_window_after_production() {
    await_end prod
    set_clock $night 06:00
    wake_leader
}

# Production keeps the second half of the window for itself.
skip_half_of_the_window() {
    eventually eval 'SCHEDULE=canary has_step true'
    judge expect running eval 'occurrence | jq -r .status'
    set_clock $night 04:31
    wake_leader
    close_window_after_production
}

boot_m2_during_the_patch() {
    eventually eval 'sleep 1; has_step true'
    boot m2
}

# fail_at_noon UNIT: only the canary's fails.
fail_at_noon() {
    set_clock $night 12:00
    touch "$SITE/shared/noon"
    eventually expect failed on $CANARY systemctl is-active $1
    rm "$SITE/shared/noon"
}

patch_of_canary() {
    SCHEDULE=canary occurrence | jq -er .rollout_id
}

# The source replaces `daily` before each night, so no version of it ever reaches the age.
good_updates_arrive_a_night_later() {
    replace daily && offer worker libstore report
    pass_night
    canary_installs daily libstore worker
    production_waits_as_planned

    # m2 comes late, and gets none of the younger updates either. The canary lacks `report`.
    replace daily && offer shop front base
    shut_down m2
    pass_night boot_m2_during_the_patch
    canary_installs base daily front shop
    production_installs libstore report worker
    result_says 'untried*report'

    # `front` has its age, but needs `base`, which the canary has just replaced.
    replace daily && offer base cache
    pass_night
    canary_installs base daily
    production_installs shop

    # `cache` has a member in each schedule. m1 has its package without being one, and follows the canary.
    replace daily
    pass_night
    canary_installs cache daily
    installs m1 base front
    installs m2 base cache front
    result_is complete
    result_says 'cache.default*untried'

    replace daily && offer editor addon
    pass_night
    canary_installs addon daily editor
    installs m1 cache
    installs m2
    result_is complete

    offer tool
    judge rollcall patch 'too*' --yes --parallel 3
    for machine in $MACHINES; do installs $machine tool; done

    # `editor` has its age, but needs a new package, which the canary has just replaced.
    replace daily && offer addon
    pass_night
    canary_installs addon daily
    production_waits_as_planned

    replace daily
    pass_night
    canary_installs daily
    production_installs addon daily editor
    result_says 'age is waived*daily'
}

# A person only starts the worker again, so the canary is well, and runs the bad version for a whole day.
bad_worker_stays_in_staging() {
    local patch
    offer bad_worker tool
    pass_night
    canary_installs tool worker
    production_waits_as_planned
    patch=$(patch_of_canary)
    fail_at_noon worker
    eventually eval 'sleep 1; fails "proves nothing now: worker.service has failed on $CANARY" rollcall patch --nodes m1 --like $patch --dry-run'
    judge fails 'proves nothing now' rollcall patch --nodes "${PRODUCTION// /,}" --like $patch --yes

    pass_night
    production_waits_because "worker.service has failed on $CANARY"
    on $CANARY systemctl start worker
    # The agent looks every ten seconds, which must not become hours on the moved clock.
    eventually eval 'sleep 1; is_false grep "proves nothing" <(rollcall patch --nodes m1 --like $patch --dry-run 2>&1)'

    pass_night
    canary_installs
    for machine in $PRODUCTION; do installs $machine tool; done
    result_says 'suspect*worker'

    fix_arrives worker
}

# Nobody looks at the canary before the night. A person then takes it out, and an empty staging passes not even the untried `report`.
bad_library_stays_in_staging() {
    local patch good=${newest[libstore]}
    offer bad_libstore report
    pass_night
    canary_installs libstore
    production_waits_as_planned
    patch=$(patch_of_canary)
    fail_at_noon store

    pass_night
    production_waits_because "store.service has failed on $CANARY"
    rollcall node out $CANARY --reason repair

    pass_night
    production_waits_because 'it has no machine that is in service'
    needs_person true
    rollcall node in $CANARY
    judge rollcall rollback $patch --yes
    canary_installs libstore=$good

    offer libstore
    pass_night
    canary_installs libstore
    production_installs report

    pass_night
    production_installs libstore
}

bad_service_stays_in_staging() {
    local good=${newest[shop]}
    offer bad_shop
    pass_night
    canary_installs shop
    production_waits_as_planned
    fail_at_noon shop
    eventually eval 'sleep 1; fails "shop.staging proves no version: it is not healthy" rollcall upgrade shop --from shop.staging --dry-run'

    pass_night close_window_after_production
    production_waits_because "shop.staging is * on $CANARY"
    judge rollcall rollback shop.staging --yes
    judge rollcall rollout status shop.staging --watch --fail-on-pause
    canary_installs shop=$good

    fix_arrives shop
}

# fix_arrives PACKAGE
fix_arrives() {
    offer $1
    pass_night
    canary_installs $1
    production_waits_as_planned

    pass_night
    canary_installs
    production_installs $1
}

# The canary installs one update before it is off for two nights, and one afterwards.
outage_restarts_the_age() {
    offer libstore
    pass_night
    canary_installs libstore
    production_waits_as_planned
    shut_down $CANARY

    offer tool
    pass_night close_window_after_production
    production_waits_because "$CANARY is away"
    needs_person false

    pass_night close_window_after_production
    production_waits_because "$CANARY is away"
    needs_person true
    set_clock $night 18:00
    boot $CANARY
    expect_nodes 3

    pass_night
    canary_installs tool
    production_waits_as_planned

    pass_night
    canary_installs
    production_installs libstore tool
}

# The canary is held for a night, so it still runs the `base` that the source has dropped. `front` needs that package.
dropped_version_waits_for_its_successor() {
    offer front base
    pass_night
    canary_installs base front
    production_waits_as_planned

    replace base
    rollcall node hold $CANARY --reason test
    pass_night skip_half_of_the_window
    canary_installs
    for machine in $PRODUCTION; do installs $machine; done
    result_is complete
    needs_person false
    judge expect '1 concern*schedule canary: its last night has left work for you*' rollcall status
    result_says 'the sources no longer have the versions that canary runs'
    rollcall node release $CANARY

    pass_night
    canary_installs base
    production_waits_as_planned

    pass_night
    canary_installs
    production_installs base front
}
