# shellcheck shell=bash
# shellcheck disable=SC2034 # adoption.sh and test-packages.sh read these variables.
# Recorded releases of the old form, whose hooks install their packages. `rollcall pack` of 0.3.0 has made the one of web 1, and
# `rollcall pack --old-agents` of 0.7.0 that of web 2. It needs pages.sh and adoption.sh.
. test-packages.sh
MEMBERS=m1 MANAGER=apt

# publish_web VERSION: the source then has no other version.
publish_web() {
    rm -f "$SITE"/apt/web_*
    package web "$1"
    with_daemon web
    ship
    index_packages
}

# expect_web VERSION old|usual: this version is installed and runs, from a release of this form.
expect_web() {
    local target folder form=old
    expect "$1" installed_version m1 web
    expect "$1" on m1 cat /run/web.version
    expect "" on m1 dpkg --audit
    target=$(rollcall group get web -o json | jq -er '.members[0].release')
    folder=$(mktemp -u release-XXXXXX)
    rollcall package download "$target" "/mnt/$folder" --unpack
    ! grep -qxF '[[packages]]' "$SITE/shared/$folder/rollcall.toml" || form=usual
    expect "$2" echo $form
}

store_old_form() {
    start_cluster
    publish_web 0.9
    install_shipped m1 web
    on m1 systemctl --quiet enable --now web
    answers 0 healthy adopt web --nodes m1 --package web --yes
    hurry web
    tar -xzf "$REPOSITORY/node/release/tests/old-form.tar.gz" -C "$SITE/shared"
    rollcall package upload /mnt/local/web/1/20260101000000
    rollcall package upload /mnt/local/web/2/20260101000000
}

run_old_form() {
    local version
    for version in 1 2; do
        publish_web $version
        answers 0 succeeded rollout start web --to local/web/$version/20260101000000 --watch --fail-on-pause
        expect_web $version old
    done
    expect drained cat "$SITE/shared/drained"
}

roll_old_form_back() {
    answers 0 succeeded rollback web --watch --fail-on-pause
    expect_web 1 old
}

# The way back leads from the agent's installation to that of the hooks.
upgrade_old_form() {
    publish_web 3
    answers 0 succeeded upgrade web --yes
    expect_web 3 usual
    answers 0 succeeded rollback web --watch --fail-on-pause
    expect_web 1 old
}
