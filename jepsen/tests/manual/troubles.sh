# shellcheck shell=bash
# shellcheck disable=SC2016,SC2046,SC2086 # Hooks expand the quoted text, and ids have no spaces.
# The situations that docs/guides/troubleshooting.md describes, in its order.

roll_bad_release() {
    policy 'healthy_deadline = "1s"'
    bad=$(./make-release 1.1.0)
    echo 'echo cannot reach the database; exit 2' >depot/$bad/hooks/health-check
    rollcall package promote $bad stable; rollout_is paused; policy 'healthy_deadline = "5m"'
}

break_updated_member() {
    policy 'canary = 1'; start_release 1.2.0; rollout_is awaiting_promotion; touch node-1/svc/hello.default/data/broken
}

repair_member() {
    rm node-1/svc/hello.default/data/broken; rollcall rollout stop hello.default; policy 'canary = 0'
}

roll_to_waiting_hooks() {
    busy=$(./make-release 1.3.0)
    echo '[ $ROLLCALL_NODE = node-3 ] || { echo waiting for the backup; exit 75; }' >depot/$busy/hooks/ready-to-update
    echo '[ $ROLLCALL_NODE != node-3 ] || trap "" TERM; exec sleep infinity' >depot/$busy/hooks/run
    echo 'grep -qx sleep /proc/$ROLLCALL_PID/comm || exit 2' >>depot/$busy/hooks/health-check
    chmod +x depot/$busy/hooks/*
    rollcall rollout start hello.default --to $busy; rollout_is succeeded; start_release 1.4.0
}

promote_wrong_release() {
    echo true >node-1/pkgs/$busy/hooks/ready-to-update
    start_release 1.5.0; rollout_is succeeded
    policy 'canary = 1'; rollcall package promote $(./make-release 2.0.0) stable; rollout_is awaiting_promotion
}

close_window() {
    policy 'canary = 0'; rollcall window add hello.default --start $(date -u -d '+6 hours' +%H:%M) --length 1h; start_release 2.1.0
}

freeze_group() {
    rollcall window remove hello.default w1; rollcall freeze create --until 2h --actor ben --reason audit; start_release 2.2.0
}

lose_node_in_step() {
    rollout_is succeeded; policy 'reboot_timeout = "1s"'
    slow=$(./make-release 2.3.0)
    echo '[ $ROLLCALL_NODE != node-1 ] || sleep infinity' >depot/$slow/hooks/install; chmod +x depot/$slow/hooks/*
    rollcall rollout start hello.default --to $slow
    eventually holds '.steps[0].phase == "installing"' rollout status hello.default; crash node-1
}
