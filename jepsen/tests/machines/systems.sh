# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# What differs between systems, as cases for `run_cases` on m1 and m2. m1 is the peer.
# shellcheck source=/dev/null
. pending.sh
. patches.sh

# claim_system MACHINE ID VERSION_ID: the machine then calls itself that system.
claim_system() {
    rm -f "$SITE/$1/etc/os-release"
    printf 'ID=%s\nVERSION_ID="%s"\n' "$2" "$3" >"$SITE/$1/etc/os-release"
}

restore_system() {
    ln -sf ../usr/lib/os-release "$SITE/$1/etc/os-release"
}

# restart_agent_with MACHINE [LINE]: the line is the only addition to its unit.
restart_agent_with() {
    printf '[Service]\n%s\n' "${2:-}" | install -D -m 644 /dev/stdin "$SITE/$1/etc/systemd/system/rollcall-node.service.d/test.conf"
    on "$1" sh -ec 'systemctl daemon-reload; systemctl restart rollcall-node'
    eventually expect '*session endpoint*' agent_log "$1"
}

agent_log() {
    on "$1" journalctl -o cat "_SYSTEMD_INVOCATION_ID=$(property "$1" rollcall-node InvocationID)"
}

group_on_two_platforms_returns_from_its_first_upgrade() {
    claim_system m1 debian 12
    daemon mixed 1
    install_shipped m1 mixed
    daemon mixed 2
    install_shipped m2 mixed
    adopt_unit mixed "$MEMBERS" mixed mixed
    daemon mixed 3
    answers 0 succeeded upgrade mixed --yes
    withdraw mixed 1 && withdraw mixed 2
    rollcall rollout undo mixed
    finishes mixed
    expect_package m1 mixed 1
    expect_running m1 mixed 1
    expect_package m2 mixed 2
    expect_running m2 mixed 2
    withdraw mixed 3
    restore_system m1
}

copy_from_an_earlier_platform_is_refused() {
    claim_system m1 debian 12
    start_alone moved
    daemon moved 2
    answers 0 succeeded upgrade moved --yes
    withdraw moved 1
    on m1 apt-get -qq update
    restore_system m1
    rollcall rollout undo moved
    eventually answers 0 "kept copy of moved=1 is for debian-12/*, but this machine now runs debian-13/" explain moved
    expect_package m1 moved 2
    rollcall rollout stop moved
    # The pin names no platform, so it holds on the new one too.
    daemon moved 3
    answers 0 succeeded upgrade moved --yes
    expect_running m1 moved 3
}

stock_valkey_is_adopted_with_the_user_of_its_unit() {
    install_from_debian m2 valkey-server
    on m2 sh -ec 'echo cluster-enabled yes >>/etc/valkey/valkey.conf; systemctl restart valkey-server
        valkey-cli cluster addslotsrange 0 16383 >/dev/null'
    eventually expect '*cluster_state:ok*' on m2 valkey-cli cluster info
    answers 1 "nothing was changed m2: it has no user redis" adopt cache --nodes m2 --pack redis-cluster --set user=redis --yes
    fails unknown_group rollcall group get cache
    answers 0 "cache.default is adopted" adopt cache --nodes m2 --pack redis-cluster --yes
    answers 0 "nothing changed" adopt cache --yes
}

agent_works_without_pidfds_and_names_what_else_it_lacks() {
    local before
    mv "$SITE"/m1/usr/bin/{busctl,busctl.gone}
    restart_agent_with m1 'SystemCallFilter=~pidfd_open:ENOSYS'
    mv "$SITE"/m1/usr/bin/{busctl.gone,busctl}
    start_alone aged
    daemon aged 2
    answers 0 succeeded upgrade aged --yes
    expect_hooks aged m1 "drain 1 undrain 2"
    expect "*no pidfd_open*lacks busctl*" agent_log m1
    answers 1 "m1: failed: command timeout" run --now --nodes m1 --timeout 1s --yes -- sleep 4321
    is_false on m1 pgrep -fx 'sleep 4321'

    # The service is no child of the next agent.
    supervise_sleeper m1
    before=$(sleeper_pid m1)
    restart_agent_with m1 'SystemCallFilter=~pidfd_open:ENOSYS'
    expect "$before" sleeper_pid m1
    on m1 kill -KILL "$before"
    eventually eval '[ "$(sleeper_pid m1 || echo $before)" != $before ]'
    restart_agent_with m1
}

doctor_names_snaps_until_their_refresh_is_held() {
    printf '[Service]\nExecStart=/bin/sleep infinity\n' >"$SITE/m1/etc/systemd/system/snapd.service"
    on m1 sh -ec 'systemctl start snapd; mkdir /var/lib/snapd; echo "$0" >/var/lib/snapd/state.json' '{"data": {"snaps": {"lxd": {}}}}'
    eventually expect "*snapd is active on m1*snap refresh --hold*" eval "rollcall doctor | tr -s ' \n' ' '"
    on m1 sh -c 'echo "$0" >/var/lib/snapd/state.json' '{"data": {"snaps": {"lxd": {}}, "config": {"core": {"refresh": {"hold": "forever"}}}}}'
    eventually expect 0 pending '.other_updaters | length'
}

# variant NAME VERSION: apt gives its file the name of the variant.
variant() {
    package "$1" "$2" && with_daemon
    architecture=$(dpkg --print-architecture)
    further_fields="Architecture-Variant: ${architecture}v3"
    ship
    index_packages
}

package_of_an_architecture_variant_is_installed_and_taken_back() {
    variant tuned 1
    install_shipped m1 tuned
    adopt_unit tuned m1 tuned tuned
    variant tuned 2
    answers 0 succeeded upgrade tuned --yes
    expect_running m1 tuned 2
    expect "*tuned_2_*v3.deb*" on m1 apt-get download --print-uris tuned=2
    withdraw tuned 1
    rollcall rollout undo tuned
    finishes tuned
    expect_running m1 tuned 1
}

# sign NAME VERSION KEY
sign() {
    on m1 rpmsign --addsign --define "_gpg_name $3@example.org" --define '__gpg /usr/bin/gpg' "/mnt/rpms/noarch/$1-$2-1.noarch.rpm" &>"$SITE/sign.log" ||
        { cat "$SITE/sign.log" >&2; return 1; }
    index_packages
}

signature_is_checked_as_the_repository_demands() {
    local key settings=$SITE/m1/etc/yum.repos.d/test.repo
    for key in trusted other; do
        on m1 gpg --quiet --batch --passphrase '' --quick-generate-key $key@example.org rsa2048 sign never 2>/dev/null
    done
    on m1 gpg --armor --output /mnt/trusted.asc --export trusted@example.org
    library libsigned 1
    daemon signed 1
    install_shipped m1 libsigned signed
    adopt_unit signed m1 signed signed
    cp "$settings" "$SITE/test.repo"
    sed -i 's|^gpgcheck=0|gpgcheck=1\ngpgkey=file:///mnt/trusted.asc|' "$settings"

    library libsigned 2
    answers 1 "dnf refuses the signature*not signed" patch --yes --nodes m1
    stop_patches
    library libsigned 3 && sign libsigned 3 other
    answers 1 "dnf refuses the signature" patch --yes --nodes m1
    stop_patches
    daemon signed 2 && sign signed 2 other
    answers 1 "dnf refuses the signature" upgrade signed --yes
    rollcall rollout stop signed
    expect_package m1 libsigned 1
    expect_package m1 signed 1
    expect_hooks signed m1 ""

    library libsigned 4 && sign libsigned 4 trusted
    answers 0 succeeded patch --yes --nodes m1
    expect_package m1 libsigned 4
    cp "$SITE/test.repo" "$settings"
}

stop_patches() {
    rollcall rollout stop "$(rollcall rollout list -o json | jq -r '[.. | objects | select(.kind? == "patch") | .rollout_id] | max_by(.[1:] | tonumber)')"
}

version_lock_of_dnf5_holds() {
    library liblocked 1
    install_shipped m1 liblocked
    on m1 dnf -q versionlock add liblocked >/dev/null
    library liblocked 2
    answers 0 "liblocked: held*nothing to patch" patch --yes --nodes m1
    on m1 dnf -q versionlock delete liblocked >/dev/null
    answers 0 succeeded patch --yes --nodes m1
    expect_package m1 liblocked 2
}

# The plugin stands in for Amazon's.
locked_release_of_amazon_linux_is_pending() {
    local plugin=$SITE/m1/usr/lib/python3/dist-packages/dnf-plugins/releases.py
    library system-release 2023.1.1
    install_shipped m1 system-release
    claim_system m1 amzn 2023
    echo 2023.1.1 >"$SITE/m1/etc/dnf/vars/releasever"
    answers 0 "check-release-update\` can't name" patch --dry-run --nodes m1
    eventually expect null pending .lists_refreshed_at
    install -D -m 644 /dev/stdin "$plugin" <<'END'
import dnf.cli, dnf.plugin

@dnf.plugin.register_command
class Releases(dnf.cli.Command):
    aliases = ["check-release-update"]

    def run(self):
        print("  Version 2023.9.1:\n  Version 2023.10.1:")
        self.cli.demands.success_exit_status = 100
END
    answers 0 "write 2023.10.1 or latest into /etc/dnf/vars/releasever*no update can be installed" patch --yes --nodes m1
    eventually answers 0 "system-release 2023.1.1-1 2023.10.1 * unclassified held m1" updates --security
    echo latest >"$SITE/m1/etc/dnf/vars/releasever"
    library system-release 2023.10.1
    answers 0 succeeded patch --yes --nodes m1
    expect_package m1 system-release 2023.10.1
    eventually expect "0 0" pending '"\(.updates) \(.held)"'
    restore_system m1
}

DEBIAN_13_CASES="group_on_two_platforms_returns_from_its_first_upgrade copy_from_an_earlier_platform_is_refused
    stock_valkey_is_adopted_with_the_user_of_its_unit doctor_names_snaps_until_their_refresh_is_held
    agent_works_without_pidfds_and_names_what_else_it_lacks"
