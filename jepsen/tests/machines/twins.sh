# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086 # The machines expand the quoted text, and lists are split into words.
# Plain apt as the oracle of a patch. m2 and m3 are twins with Debian's servers, and get the same updates: m3 from
# `apt-get upgrade` with needrestart, and m2 from `rollcall patch`. m1 is the peer. The test's source lists the packages.
# shellcheck source=/dev/null
. transactions.sh

# Each line is a port, and what a client sends there. The first line of the answer counts.
QUESTIONS='21
22
25
80 GET / HTTP/1.0\r\n\r\n
143
3128 GET / HTTP/1.0\r\n\r\n
6379 PING\r\n
6379 GET written\r\n
8080 GET / HTTP/1.0\r\n\r\n
9100 GET / HTTP/1.0\r\n\r\n
11211 version\r\n
11300 list-tubes\r\n'

# start_twins PACKAGE…
start_twins() {
    local machine
    run_cases apt 'm1 m2'
    boot m3
    for machine in m2 m3; do
        echo '$nrconf{kernelhints} = 0;' | install -D -m 644 /dev/stdin "$SITE/$machine/etc/needrestart/conf.d/test.conf"
    done
    install_from_debian "m2 m3" "$@"
    # nginx and lighttpd both want port 80.
    on_each "m2 m3" sh -ec 'sed -i "s/^server.port .*/server.port = 8080/; s/^include_shell.*use-ipv6/#&/" /etc/lighttpd/lighttpd.conf
        systemctl reset-failed; systemctl restart lighttpd; systemctl restart nginx'
    on_each "m2 m3" redis-cli set written before >/dev/null
    on_each "m2 m3" redis-cli save >/dev/null
    eventually twins_agree
}

# republish PACKAGE…: offers the installed packages again with a higher version. Exact dependencies among them follow.
republish() {
    local work package edits='' file
    work=$(mktemp -d -p "$SITE")
    for package; do
        edits+="s/\([ ,]$package\(:any\)\? (\(=\|<=\) [^)]*\))/\1+twin1)/g;"
    done
    for package; do
        for file in "$SITE/apt/$package"_*.deb; do
            [ "$(dpkg-deb --field "$file" Version)" != "$(installed_version m3 "$package")" ] || break
        done
        dpkg-deb --raw-extract "$file" "$work/$package"
        sed -i -e 's/^Version: .*/&+twin1/' -e "/^\(Pre-\)\?Depends:/{$edits}" "$work/$package/DEBIAN/control"
        dpkg-deb -Znone --build "$work/$package" "$work/${package}_twin1.deb" >/dev/null
        rm -r "${work:?}/$package"
    done
    publish "$work"/*.deb
    rm -r "$work"
}

# What a user can see of a machine, without what only Rollcall's twin has.
state_of() {
    local port question
    on "$1" dpkg-query -Wf '${db:Status-Abbrev} ${Package} ${Version}\n' | grep -v ' rollcall'
    on "$1" apt-mark showmanual | grep -v ^rollcall | sed 's/^/manual /'
    on "$1" systemctl list-units --plain --no-legend --state=running,failed,activating '*.service' | awk '{print $1, $4}' |
        grep -v '^rollcall\|^systemd-\(logind\|hostnamed\|timedated\)\|^user'
    on "$1" ss -Hlnt | awk '{sub(/.*:/, "", $4); print "port", $4}' | sort -u | grep -v 'port 74[0-9][0-9]$'
    while read -r port question; do
        on "$1" timeout 10 bash -c 'exec 3<>/dev/tcp/127.0.0.1/$0 && printf "$1" >&3 && head -n 1 <&3' "$port" "$question" |
            sed -e "s/^/$port /" -e "s/$1/HOST/g" -e 's/ESMTP.*/ESMTP/' || echo "$port $1 does not answer"
    done <<<"$QUESTIONS"
}

twins_agree() {
    diff <(state_of m2) <(state_of m3)
}

# The units with a process on replaced files.
stale_on() {
    on "$1" needrestart -b -r l | sed -n 's/^NEEDRESTART-SVC: //p'
}

upgrade_with_plain_apt() {
    on m3 sh -ec 'apt-get -qq update; NEEDRESTART_MODE=a apt-get -qy -o Dpkg::Options::=--force-confold upgrade' &>"$SITE/apt.log" ||
        { cat "$SITE/apt.log" >&2; return 1; }
}

# needrestart must find nothing on the patched twin that the plan has not named.
expect_twins_to_agree() {
    local unit
    eventually twins_agree
    expect '*+twin1' installed_version m2 nginx
    for unit in $(stale_on m2); do
        answers 0 "only listed*$unit" patch --nodes m2 --reboot never --dry-run -o wide
    done
}

patch_agrees_with_plain_apt() {
    upgrade_with_plain_apt &
    answers 0 succeeded patch --nodes m2 --yes --reboot never
    wait $!
    expect_twins_to_agree
}

# patch_agrees_after_a_fault SEED: the seed chooses the fault, and after how many of dpkg's actions it comes.
patch_agrees_after_a_fault() {
    local lines moment patch
    lines=$(wc -l <"$SITE/m2/var/log/dpkg.log")
    upgrade_with_plain_apt
    RANDOM=$1
    moment=$((lines + 5 + RANDOM % (($(wc -l <"$SITE/m3/var/log/dpkg.log") - lines) * 3 / 4)))
    echo "seed $1: the fault comes at line $moment of dpkg's log"
    # dpkg's database gets a disk of its own, which can fill.
    mv "$SITE/m2/var/lib/dpkg" "$SITE/dpkg" && mkdir "$SITE/m2/var/lib/dpkg"
    shut_down m2
    mount -t tmpfs -o size=64m,mode=755 tmpfs "$SITE/m2/var/lib/dpkg" && cp -a "$SITE/dpkg/." "$SITE/m2/var/lib/dpkg"
    boot m2
    free_localtime m2
    eventually expect_nodes 2
    patch=$(rollcall patch --nodes m2 --yes --reboot never --no-watch -o json | jq -r .rollout.rollout_id)
    timeout 600 head -n "$moment" <(tail -n +1 -f "$SITE/m2/var/log/dpkg.log") >/dev/null
    if (($1 % 2)); then
        cut_power m2
        boot m2
    else
        fails 'No space left' env LC_ALL=C dd if=/dev/zero of="$SITE/m2/var/lib/dpkg/filler" bs=64k status=none
        answers 1 "$patch is @(paused|blocked)" rollout status "$patch" --watch --fail-on-pause
        rm "$SITE/m2/var/lib/dpkg/filler"
    fi
    # A server that has started on half of its files may have failed. One retry must repair that.
    rollcall rollout status "$patch" --watch --fail-on-pause || answers 0 succeeded rollout retry "$patch" --watch --fail-on-pause
    expect_twins_to_agree
}
