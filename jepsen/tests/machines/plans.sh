# shellcheck shell=bash
# shellcheck disable=SC2086 # Lists of machines are split into words.
# What plans say about drains, checks and `--parallel`, and the groups that `doctor` calls needless.
# shellcheck source=/dev/null
. grouping.sh
MEMBERS="m1 m2"

# plan_says GROUP WORDS: in the plan of a run.
plan_says() {
    eventually answers 0 "$1.default: $2" run --group "$1" --dry-run -- true
}

# adopt_memcached OPTION…
adopt_memcached() {
    answers 0 healthy adopt memcached --nodes m1,m2 --package memcached --yes "$@"
}

generic_group_is_drained_and_verified_as_its_settings_say() {
    local bare="verified only by a running process; nothing drains it"
    start_memcached "$MEMBERS"
    adopt_memcached
    publish_copies "$(installed_version m1 libssl3t64)+1" : libssl3t64
    answers 0 "memcached.default: restarted and $bare" patch --dry-run
    answers 0 "memcached.default: taken out*$bare" node drain m2 --dry-run
    answers 0 "memcached.default, with its present settings: restarted and $bare" upgrade memcached --validate true --dry-run
    adopt_memcached --set listen_port=11211
    plan_says memcached "verified only by a listening port; nothing drains it"
    adopt_memcached --check 11211 --drain true
    plan_says memcached "drained and verified only by a connection to its port"
    adopt_memcached --check true
    plan_says memcached "drained and verified this was a dry run"
}

plans_name_the_budget_that_limits_parallel() {
    local limit="--parallel 2 is limited by the budget of memcached.default (max_unavailable = 1): 1 of 2 at a time"
    answers 0 "$limit" patch --dry-run --parallel 2
    answers 0 "$limit" run --dry-run --parallel 2 -o json -- true
    answers 0 "$limit" schedule set nightly --start 03:00 --length 3h --parallel 2 --dry-run
    printf '[group]\nname = "memcached.default"\n[policy]\nmax_unavailable = 2\n' | rollcall group apply -f -
    expect_not '*limited*' rollcall patch --dry-run --parallel 2
}

proxy_is_verified_by_its_sites_unless_that_is_off() {
    serve_site m1 shop.example.org
    answers 0 healthy adopt nginx --nodes m1 --pack nginx --yes
    answers 0 "nginx.default: switched over in place and verified by the sites that answered before; nothing drains it" \
        patch --dry-run --nodes m1
    answers 0 healthy adopt nginx --nodes m1 --set check_sites=false --yes
    plan_says nginx "verified only by a running process; nothing drains it"
}

release_without_a_check_is_verified_by_its_process() {
    make_release bare 1
    hook run 'exec sleep 86400'
    answers 0 succeeded deploy bare "/mnt/depot/${ident?}" --nodes m2 --yes
    plan_says bare "verified only by a running process; nothing drains it"
}

deleted_group_is_adopted_again_after_a_rollout() {
    local before
    hurry memcached
    answers 0 succeeded upgrade memcached --validate true --yes
    before=$(process_of memcached $MEMBERS)
    answers 0 deleted group delete memcached --unassign
    eventually expect '*m1*' findings service_left_behind
    eventually expect '*m2*' findings service_left_behind
    adopt_memcached --check 11211
    plan_says memcached "verified only by a connection to its port; nothing drains it"
    expect "$before" process_of memcached $MEMBERS
}

read_plans() {
    start_cluster
    generic_group_is_drained_and_verified_as_its_settings_say
    plans_name_the_budget_that_limits_parallel
    proxy_is_verified_by_its_sites_unless_that_is_off
    release_without_a_check_is_verified_by_its_process
    deleted_group_is_adopted_again_after_a_rollout
}

# findings CHECKS: the subject and the advice of each finding whose check matches the regular expression.
findings() {
    { rollcall doctor -o json || true; } | jq -r --arg checks "$1" '.findings[] | select(.check | test($checks)) | .subject + ": " + .advice'
}

# BIRD gets a group on purpose.
start_daemons() {
    start_cluster
    start_machine_daemons "$MEMBERS"
    start_listed_units m1
    answers 0 healthy adopt bird --nodes m1 --package bird2 --unit bird.service --check 'birdc show status' --yes
    hurry bird
}

follow_the_advice_of_doctor() {
    local before command version
    before=$(process_of postfix m1; process_of user@1500 m1)
    version=$(installed_version m1 postfix)+1
    publish_copies "$version" : postfix
    shut_down m2
    eventually expect '*postfix*prometheus*user*' findings needless_group
    expect_not '*bird*' findings needless_group
    for command in $(findings needless_group | grep -o 'group delete [^`]*' | tr ' ' ,); do
        answers 0 deleted ${command//,/ }
    done
    expect bird:m1 groups_and_members
    expect "$before" eval 'process_of postfix m1; process_of user@1500 m1'
    eventually expect_not '*adopted*' rollcall patch --nodes m1 --dry-run
    answers 0 succeeded patch --nodes m1 --yes

    boot m2
    start_agent m2
    eventually expect "" findings 'needless_group|unknown_group|service_left_behind|state_unsound'
    answers 0 succeeded patch --yes
    expect_installed postfix "$version" "$version"
    on_each "$MEMBERS" sh -ec 'systemctl is-active postfix; systemctl is-active prometheus-node-exporter'
    expect "" on_each "$MEMBERS" apt-mark showhold
}

release_needless_groups() {
    start_daemons
    answers 0 healthy adopt postfix --nodes m1,m2 --package postfix --unit postfix.service --check 25 --yes
    answers 0 healthy adopt prometheus-node-exporter --nodes m1,m2 --package prometheus-node-exporter --check 9100 --yes
    answers 0 healthy adopt user --nodes m1 --package systemd --unit user@1500.service --check 8888 --yes
    follow_the_advice_of_doctor
}
