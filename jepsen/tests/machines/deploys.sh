# shellcheck shell=bash
# Tests of `rollcall deploy --unit`: the node refuses a release that its unit would not run. They share one machine.
. one-node.sh
LINK=/var/lib/rollcall-node/svc/shop.default/release
BUILD=$SITE/build

# program VERSION: a server that appends its version to /mnt/starts.
program() {
    printf '#!/bin/sh\necho %s >>/mnt/starts\nexec sleep infinity\n' "$1"
}

# The `drain` hook waits while /mnt/hold exists.
init_build() {
    mkdir -p "$BUILD/hooks"
    program 1 | install /dev/stdin "$BUILD/server"
    # shellcheck disable=SC2034 # `hook` reads it.
    release=$BUILD
    # shellcheck disable=SC2016 # The hook expands it.
    hook health-check 'grep -qx sleep /proc/$ROLLCALL_PID/comm || exit 2'
    hook drain 'while [ -e /mnt/hold ]; do touch /mnt/held; sleep 0.1; done'
    rollcall package init "$BUILD" --name acme/shop
}

# deploy VERSION [OPTION…]
deploy() {
    program "$1" | install /dev/stdin "$BUILD/server"
    rollcall deploy shop "$BUILD" --yes "${@:2}"
}

# unit_starts PROGRAM
unit_starts() {
    unit shop User=nobody "ExecStart=$1"
    on m1 systemctl daemon-reload
}

# started VERSIONS: exactly these have started so far.
started() {
    expect "$1" xargs -a "$SITE/shared/starts"
}

first_deploy_runs_through_the_link_under_a_strict_umask() {
    printf '[Service]\nUMask=077\n' >>"$SITE/m1/etc/systemd/system/rollcall-node.service"
    on m1 systemctl daemon-reload
    install -m 666 /dev/null "$SITE/shared/starts"
    echo 'managed = true' >>"$SITE/m1/etc/rollcall/node.toml"
    program old | install /dev/stdin "$SITE/m1/opt/server"
    group_file shop | sed 's/"1s"/"0s"/' | rollcall group apply -f -
    on m1 systemctl start rollcall-node
    shows 'm1*present' node list
    unit_starts $LINK/server
    init_build
    deploy 1 --nodes m1 --unit shop
    started 1
}

member_that_was_away_refuses_a_unit_that_ignores_the_link() {
    on m1 systemctl stop rollcall-node
    eventually expect_not '*m1*present*' rollcall node list
    unit_starts /opt/server
    mv "$BUILD/hooks/run" "$SITE"
    expect "*m1: its unit can't be checked now*" deploy 2 --dry-run
    mv "$SITE/run" "$BUILD/hooks"
    deploy 2 --no-watch
    on m1 systemctl start rollcall-node
    shows "shop.service does not use $LINK*ExecStart=" explain shop.default
    started 1
    unit_starts $LINK/server
    rollcall rollout status shop.default --watch
    started '1 2'
}

folder_in_place_of_the_link_is_refused_also_after_the_drain() {
    touch "$SITE/shared/hold"
    deploy 3 --no-watch
    eventually test -e "$SITE/shared/held"
    on m1 sh -ec "rm $LINK; mkdir $LINK; cp /opt/server $LINK"
    rm "$SITE/shared/hold"
    shows "$LINK is not the agent's link*move it away*rollout retry" explain shop.default
    expect "*nothing was changed*m1: $LINK is not the agent's link*" deploy 4
    started '1 2'
    on m1 mv $LINK /opt/kept
    rollcall rollout retry shop.default
    rollcall rollout status shop.default --watch
    started '1 2 3'
}

restart_and_undo_pass_with_any_unit() {
    unit_starts /opt/server
    rollcall rollout restart shop.default --watch
    rollcall rollout undo shop.default --watch
    started '1 2 3 old old'
}

change_of_the_unit_is_shown() {
    unit other "ExecStart=$LINK/server"
    expect "*shop.default: change the members' unit to other.service*dry run*" deploy 5 --unit other --dry-run
}

dynamic_user_keeps_the_release_readable_until_a_group_admits_it() {
    is_false on m1 runuser -u daemon -- test -r $LINK/server
    unit shop DynamicUser=yes SupplementaryGroups=adm ReadWritePaths=/mnt "ExecStart=$LINK/server"
    on m1 systemctl daemon-reload
    deploy 6
    on m1 runuser -u daemon -- test -r $LINK/server
    expect '*every account can read*DynamicUser=*' deploy 7 --dry-run
    printf 'ident = "acme/shop/0.1.0"\n[service]\nreaders = []\n' >"$BUILD/rollcall.toml"
    deploy 7 --no-watch
    shows 'has DynamicUser=*SupplementaryGroups=' explain shop.default
    rollcall rollout abort shop.default
    sed -i 's/\[\]/["group:adm"]/' "$BUILD/rollcall.toml"
    deploy 8
    started '1 2 3 old old 6 8'
    is_false on m1 runuser -u daemon -- test -r $LINK/server
}

password_in_the_check_of_an_adopted_unit_is_closed_to_other_accounts() {
    local search=(grep -rls hunter2 /var/lib/rollcall-node/pkgs)
    unit queue 'ExecStart=sleep infinity'
    on m1 systemctl start queue
    rollcall adopt queue --unit queue --nodes m1 --check 'PASSWORD=hunter2 true' --yes
    on m1 "${search[@]}"
    expect '' on m1 runuser -u daemon -- sh -c '"$@" || :' sh "${search[@]}"
}

start_one_node
first_deploy_runs_through_the_link_under_a_strict_umask
member_that_was_away_refuses_a_unit_that_ignores_the_link
folder_in_place_of_the_link_is_refused_also_after_the_drain
restart_and_undo_pass_with_any_unit
change_of_the_unit_is_shown
dynamic_user_keeps_the_release_readable_until_a_group_admits_it
password_in_the_check_of_an_adopted_unit_is_closed_to_other_accounts
