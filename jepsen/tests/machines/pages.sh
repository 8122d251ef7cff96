# shellcheck shell=bash
# shellcheck disable=SC2016,SC2164 # The machines expand the quoted text, and the test ends at the first error.
# The situations that the pages of the manual describe, and checks of their results from outside Rollcall.
WEB="m4 m5 m6"

# publish_downloads FOLDER
publish_downloads() {
    local file
    # apt reads a percent sign in a file's name as an escape.
    for file in "$1"/*.deb; do
        cp "$file" "$SITE/apt/$(basename "${file//%/}")"
    done
    env -C "$SITE/apt" dpkg-scanpackages --multiversion . >"$SITE/apt/Packages" 2>/dev/null
}

# free_localtime "MACHINE…": systemd-nspawn mounts this file at each boot, and tzdata must replace it.
free_localtime() {
    on_each "$1" sh -c '! mountpoint -q /etc/localtime || umount /etc/localtime'
}

# install_from_debian "MACHINE…" PACKAGE…
install_from_debian() {
    local log=$SITE/install.log
    free_localtime "$1"
    { on_each "$1" apt-get -qq update && on_each "$1" apt-get -qqy --no-install-recommends install "${@:2}"; } &>"$log" ||
        { cat "$log" >&2; return 1; }
}

installed_version() {
    on "$1" dpkg-query -Wf '${Version}' "$2"
}

# publish_copies VERSION EDIT PACKAGE…: publishes the packages again as VERSION, which is an existing one with a suffix
# such as +1. The command EDIT runs in the files of each.
publish_copies() {
    local old=${1%+*} package file copies
    copies=$(mktemp -d -p "$SITE")
    for package in "${@:3}"; do
        for file in "$SITE/apt/$package"_*.deb; do
            [ "$(dpkg-deb --field "$file" Version)" != "$old" ] || dpkg-deb --raw-extract "$file" "$copies/$package"
        done
        (
            cd "$copies/$package"
            sed -i "/^\(Version\|Depends\|Recommends\|Source\):/s/$old/$1/g" DEBIAN/control
            eval "$2"
            cut -c35- DEBIAN/md5sums | xargs -rd '\n' md5sum >../md5sums
            cp ../md5sums DEBIAN
        )
        dpkg-deb -Znone --build "$copies/$package" "$copies" >/dev/null
    done
    publish "$copies"/*.deb
}

# hurry NAME: shortens the group's soak, except in a full run.
hurry() {
    [ -n "${ROLLCALL_FULL:-}" ] ||
        printf '[group]\nname = "%s.default"\n[policy]\nmin_healthy_time = "1s"\n' "$1" | rollcall group apply -f -
}

# hurry_once_declared NAME: for a command that declares the group and rolls it out at once.
hurry_once_declared() {
    (eventually rollcall group get "$1.default"; hurry "$1") >/dev/null &
}

expect_nodes() {
    eventually expect "$1" eval 'rollcall node list | grep -cw present'
}

expect_packaged_configs() {
    local file
    for file in "$SITE"/m?/etc/rollcall/*; do
        cmp "$file" "$REPOSITORY/scripts/package.d/${file##*/}"
    done
}

save_snapshot_again() {
    on m1 sh -ec 'rm rollcall.snap; rollcall snapshot save rollcall.snap; install -m600 rollcall.snap /tmp'
    expect '*no permission*sudo*' on m1 sudo -u rollcall rollcall snapshot restore /tmp/rollcall.snap --data-dir /tmp/data
}

publish_redis() {
    publish_copies "$1" : redis-server redis-tools
}

# The server is fine, so the checks before the stop pass. Its unit can't start.
publish_bad_redis() {
    publish_copies "$1" 'find . -name redis-server.service -exec sed -i "/^ExecStart=/i ExecStartPre=/bin/false" {} +' redis-server redis-tools
}

# expect_restored_redis VERSION STARTS: as expect_redis, but exactly one machine has started Redis once more.
expect_restored_redis() {
    local machine
    for machine in $ALL; do
        expect "$1" installed_version "$machine" redis-server
        on "$machine" test /usr/bin/redis-server -ef "/proc/$(property "$machine" redis-server MainPID)/exe"
    done
    expect $((6 * $2 + 1)) eval 'cat "$SITE"/m?/var/log/redis/redis-server.log | grep -c "Running mode=cluster"'
}

# undo_redis_in_a_full_run VERSION
undo_redis_in_a_full_run() {
    [ -n "${ROLLCALL_FULL:-}" ] || return 0
    rollcall rollout undo redis.default
    rollcall rollout status redis.default --watch
    expect_restored_redis "$1" 4
}

# Prints the installed version.
start_nginx() {
    install_from_debian "$WEB" nginx
    on_each "$WEB" systemctl start nginx
    installed_version "${WEB%% *}" nginx
}

publish_nginx() {
    publish_copies "$1" : nginx nginx-common
}

publish_bad_nginx() {
    publish_copies "$1" '[ ! -e usr/sbin/nginx ] || cp /bin/false usr/sbin/nginx' nginx nginx-common
}

# expect_nginx VERSION STARTS…: each machine serves pages with the installed program, and has started it this often.
expect_nginx() {
    local machine version=$1
    for machine in $WEB; do
        shift
        expect "$version" installed_version "$machine" nginx
        on "$machine" test /usr/sbin/nginx -ef "/proc/$(property "$machine" nginx MainPID)/exe"
        expect '*Welcome to nginx*' curl -fsS --noproxy '*' "http://10.0.0.${machine#m}/"
        expect "$1" on "$machine" sh -c 'journalctl -u nginx -o cat | grep -c ^Started'
    done
}

# build_app VERSION: a server on port 8080 that answers with its version.
build_app() {
    on m1 sh -ec 'mkdir -p build; cat >build/server; chmod +x build/server' <<END
#!/usr/bin/perl
use IO::Socket::INET;
\$SIG{PIPE} = 'IGNORE';
my \$listener = IO::Socket::INET->new(LocalPort => 8080, Listen => 1024, ReuseAddr => 1) or die \$!;
while (my \$client = \$listener->accept) {
    while (<\$client>) { last if /^\r?\$/ }
    print \$client "HTTP/1.0 200 OK\r\n\r\n$1";
}
END
}

# build_shop VERSION: a second program, which answers on port 8081 with the text of a private file.
build_shop() {
    on m1 sh -ec "mkdir -p shop; echo secret $1 >shop/key; chmod 600 shop/key; cat >shop/server; chmod +x shop/server" <<'END'
#!/usr/bin/perl
use File::Basename;
use IO::Socket::INET;
$SIG{PIPE} = 'IGNORE';
open my $key, '<', dirname($0) . '/key' or die $!;
my $text = <$key>;
my $listener = IO::Socket::INET->new(LocalPort => 8081, Listen => 1024, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
    while (<$client>) { last if /^\r?$/ }
    print $client "HTTP/1.0 200 OK\r\n\r\n$text";
}
END
}

# The unit runs each new build and goes back, only its user can read the key, and a unit that ignores the link is refused.
expect_shop() {
    local release=/var/lib/rollcall-node/svc/shop.default/release ask=(curl -fsS --noproxy '*' http://10.0.0.4:8081/)
    expect 'secret 1' "${ask[@]}"
    expect '*Permission denied*' on m4 runuser -u nobody -- cat $release/key
    is_false on m4 runuser -u shop -- test -w $release/key
    build_shop 2
    rollcall deploy shop ./shop --yes >/dev/null
    expect 'secret 2' "${ask[@]}"
    rollcall rollout undo shop --watch &>/dev/null
    expect 'secret 1' "${ask[@]}"
    on m4 sh -ec 'sed -i "s|^ExecStart=.*|ExecStart=/bin/sleep infinity|" /etc/systemd/system/shop.service; systemctl daemon-reload'
    expect "*m4: shop.service does not use $release*" rollcall deploy shop ./shop --yes
}

expect_app() {
    local machine
    for machine in $WEB; do
        expect "$1" curl -fsS --noproxy '*' "http://10.0.0.${machine#m}:8080/"
    done
}

# A primary on m4 with one row, and its standby on m5. Prints the installed version.
start_postgresql() {
    install_from_debian "m4 m5" postgresql-17
    {
        on_each "m4 m5" sh -ec "cd /etc/postgresql/17/main
            echo \"listen_addresses = '*'\" >>postgresql.conf
            echo 'host all,replication all samenet trust' >>pg_hba.conf"
        on m4 systemctl restart postgresql@17-main
        on m4 sudo -iu postgres psql -c 'CREATE TABLE kept AS SELECT 42'
        on m5 systemctl stop postgresql@17-main
        on m5 sudo -iu postgres sh -ec 'rm -r 17/main; pg_basebackup -h 10.0.0.4 -D 17/main -R -c fast'
        on m5 systemctl start postgresql@17-main
    } >/dev/null
    installed_version m4 postgresql-17
}

publish_postgresql() {
    publish_copies "$1" : postgresql-17 postgresql-client-17 libpq5
}

# expect_postgresql VERSION: both run it with their data, and the standby has restarted first.
expect_postgresql() {
    local machine
    for machine in m4 m5; do
        expect "$1" installed_version "$machine" postgresql-17
        on "$machine" test /usr/lib/postgresql/17/bin/postgres -ef "/proc/$(property "$machine" postgresql@17-main MainPID)/exe"
        expect 42 on "$machine" sudo -iu postgres psql -Atc 'TABLE kept'
    done
    [ "$(property m5 postgresql@17-main ActiveEnterTimestampMonotonic)" -lt "$(property m4 postgresql@17-main ActiveEnterTimestampMonotonic)" ]
}

# Redis on all machines with an update pending, nginx on three, and PostgreSQL on two.
adopt_three_services() {
    local group
    start_redis_cluster
    start_nginx
    start_postgresql
    rollcall adopt redis --nodes 'm[1-6]' --pack redis-cluster --yes
    rollcall adopt web --nodes 'm[4-6]' --package nginx --check http://localhost/ --yes
    rollcall adopt db --nodes 'm[4-5]' --pack postgresql --yes
    for group in redis web db; do hurry $group; done
}

# Publishes a libssl3t64 above all others, and notes each machine's boot.
# note_fix VERSION: adds an entry to the changelog among the files of libssl3t64.
note_fix() {
    local changelog=usr/share/doc/libssl3t64/changelog.Debian.gz entries
    entries=$(zcat $changelog)
    printf 'openssl (%s) stable; urgency=high\n\n  * CVE-2026-1234 (Buffer overflow)\n\n%s\n' "$1" "$entries" | gzip >$changelog
}

publish_openssl() {
    local machine newest
    on_each "$ALL" apt-get -qq update
    newest=$(on m1 apt-cache policy libssl3t64 | sed -n 's/ *Candidate: //p')
    publish_copies "$newest+1" "note_fix $newest+1" libssl3t64
    for machine in $ALL; do boot_id "$machine" >"$SITE/$machine.boot"; done
}

# units_on_replaced_libraries MACHINE
units_on_replaced_libraries() {
    on "$1" sh -c 'grep -ls "\.so[.0-9]* (deleted)" /proc/[0-9]*/maps | cut -d/ -f3 | xargs -r ps -o unit= -p' | sort -u
}

# Only Redis is left to upgrade, only the listed units use a replaced library, and no machine has rebooted.
expect_patched() {
    local machine unit plan
    expect '*old_running*openssl*systemd-logind.service*--reboot always*' eval 'rollcall updates CVE-2026-1234 2>&1 || true'
    for machine in $ALL; do
        expect '*+1' installed_version "$machine" libssl3t64
        expect $'redis-server\nredis-tools' eval "on $machine apt-get -s dist-upgrade | awk '/^Inst/ { print \$2 }' | sort"
        expect "$(cat "$SITE/$machine.boot")" boot_id "$machine"
        plan=$(rollcall patch --dry-run --nodes "$machine" -o wide)
        for unit in $(units_on_replaced_libraries "$machine"); do
            expect "*only listed*$unit*" echo "$plan"
        done
        expect 2 grep -c 'Running mode=cluster' "$SITE/$machine/var/log/redis/redis-server.log"
    done
    for machine in m4 m5; do
        expect 42 on "$machine" sudo -iu postgres psql -Atc 'TABLE kept'
    done
}

# A run changes the configuration of nginx and restarts it, and leaves Redis on the same machines alone.
expect_run_to_reconfigure_nginx() {
    local machine
    rollcall run --group web --restart --yes -- sh -c 'echo "add_header X-Run yes;" >/etc/nginx/conf.d/run.conf'
    for machine in $WEB; do
        expect '*X-Run: yes*' curl -fsSI --noproxy '*' "http://10.0.0.${machine#m}/"
        expect 2 grep -c 'Running mode=cluster' "$SITE/$machine/var/log/redis/redis-server.log"
    done
}

has_rebooted() {
    local now
    now=$(boot_id "$1") && [ "$now" != "$2" ]
}

# m1 has a blank peer and Ansible, m2 has cloud-init, and m3 has sshd. The apt source has Rollcall's packages.
prepare_provisioning() {
    build_packages deb 1
    publish "$SITE"/shared/1/*.deb
    boot m1 m2 m3
    install_from_debian m1 rollcall rollcall-coordinator ansible-core openssh-client
    install_from_debian m2 cloud-init
    install_from_debian m3 openssh-server python3-apt
    on m3 systemctl start ssh
    on m1 sh -ec 'ssh-keygen -qN "" -t ed25519 -f .ssh/id_ed25519; ssh-keyscan 10.0.0.3 >.ssh/known_hosts; echo 10.0.0.3 >inventory'
    on m1 cat .ssh/id_ed25519.pub | on m3 sh -ec 'mkdir -p .ssh; cat >.ssh/authorized_keys'
}

# Boots m2 with the page's user data.
boot_with_user_data() {
    local seed=$SITE/m2/var/lib/cloud/seed/nocloud
    shut_down m2
    mkdir -p "$seed"
    echo 'instance-id: m2' >"$seed/meta-data"
    on m1 sh -c 'sed "s/INVITATION/$(cat fleet.invitation)/" user-data' >"$seed/user-data"
    # The machine keeps its network and its apt source, and looks for no other data source.
    printf '%s\n' 'datasource_list: [NoCloud]' 'network: {config: disabled}' 'apt: {preserve_sources_list: true}' \
        >"$SITE/m2/etc/cloud/cloud.cfg.d/99-test.cfg"
    boot m2
}
