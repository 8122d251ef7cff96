# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# What a night says about the machines, and who hears it, as cases for `run_cases` on m1 and m2. m1 is the peer.
# `begin_listening` comes first. No other case leaves anything on a machine.
# shellcheck source=/dev/null
. schedules.sh
HOST=10.0.0.254

begin_listening() {
    setsid -f python3 nights/inbox.py $HOST 9099 >"$SITE/messages" 2>"$SITE/receiver.log"
    answers 0 "schedule nightly set" schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length 1h --yes
    echo http://$HOST:9099/ | rollcall notify add chat >/dev/null
}

results_told() {
    jq -r 'select(.type == "rollcall.finished").data | "\(.summary). \(.cause). \(.advice)"' "$SITE/messages"
}

# night STATUS PATTERN: the pattern is for its message. It is empty for a night that sends none.
night() {
    local earlier_count
    earlier_count=$(results_told | wc -l)
    run_occurrence "$1"
    eventually expect 0 eval 'rollcall notify list -o json | jq "[.items[].pending_count] | add"'
    expect "$2" eval "results_told | tail -n +$((earlier_count + 1))"
}

forgotten_hold_is_named_once_and_becomes_a_decision() {
    pending_library libheld m2
    mark_as_security libheld 2
    on m2 apt-mark hold libheld
    set_schedule --overdue-after 1s
    night incomplete '*needs your help*m2: security updates are pending (libheld 2), because a hold*release the hold on m2*'
    expect 'm2 held libheld true' jq -r '.data.occurrence.new_remainders[]? | "\(.nodes[]) \(.reason) \(.updates[].name) \(.needs_person)"' "$SITE/messages"
    night incomplete ''
    eventually answers 0 "security updates have been pending on m2" status
    on m2 apt-mark unhold libheld
    set_schedule --exclude libheld
    night complete '*pending (libheld 2), because the schedule excludes them*'
    set_schedule
    night complete '*installed: libheld*'
    eventually answers 0 "no concerns" status
    night complete ''
}

blocked_update_keeps_its_cause_beside_an_installation_and_its_class_without_its_source() {
    pending_library libbase m2
    pending_library libbeside m2
    daemon top 1 : libbase
    install_shipped m2 top=1 libbase=1
    daemon top 2 : libbase
    mark_as_security top 2
    set_schedule --exclude libbase
    night incomplete '*needs your help*pending (top 2), because *it needs libbase=2, which is excluded*--exclude libbase --dry-run*'
    answers 0 "1 concern*its last night has left work for you" status
    rm "$SITE"/m{1,2}/etc/apt/sources.list.d/security.list
    night incomplete ''
    set_schedule
    night complete '*installed: libbase, top*'
}

machine_that_stays_out_is_named_and_becomes_a_decision() {
    pending_library libout m2
    mark_as_security libout 2
    rollcall node out m2 --reason repair
    set_schedule --overdue-after 1s
    night incomplete '*m2: *because it was out*rollcall node in m2*'
    night incomplete ''
    eventually answers 0 "m2 *for 1s or more" status
    rollcall node in m2
    set_schedule
    night complete '*installed: libout*'
}

security_schedule_knows_nothing_without_a_source_that_marks_them() {
    pending_library libunmarked m2
    rm -f "$SITE"/m{1,2}/etc/apt/sources.list.d/security.list
    on_each "$MEMBERS" apt-get -qq update
    eventually answers 0 "m1, m2: no source marks security updates" \
        schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length 1h --security --yes
    night incomplete '*m1, m2: it is unknown what it lacks, because none of its sources marks security updates*'
    mark_as_security base-files any
    night complete '*m2: updates that may be security updates are pending (libunmarked 2)*'
    night complete ''
    set_schedule
    night complete '*installed: libunmarked*'
}

machine_without_its_distributions_sources_is_unknown() {
    local lost=base-files
    if [ "$MANAGER" = apt ]; then
        mv "$SITE"/apt/base-files_* "$SITE"
        rm -f "$SITE"/m{1,2}/etc/apt/sources.list.d/security.list
    else
        lost=test-release
        package $lost 1
        { cat "$SITE/m2/usr/lib/os-release"; echo SUPPORT_END=2020-01-01; } | with_file /usr/lib/os-release
        ship
        install_shipped m2 $lost
        night complete ''
        eventually expect "*m2: the support*has ended on 2020-01-01*" findings
        mv "$SITE/shared/rpms/noarch/$lost"-* "$SITE"
    fi
    index_packages
    night incomplete "*m2: it is unknown what it lacks, because no source offers $lost*"
    expect "*security_source_missing*" findings
    if [ "$MANAGER" = apt ]; then mv "$SITE/$lost"_* "$SITE/apt"; else mv "$SITE/$lost"-* "$SITE/shared/rpms/noarch"; fi
    index_packages
    night complete ''
}

# serve_vendor PORT: m2 gets version 1 of libvendorPORT from a source over HTTP, whose server has the process id $server.
serve_vendor() {
    mkdir "$SITE/vendor$1"
    library "libvendor$1" 1
    mv "$SITE/apt/libvendor$1"_* "$SITE/vendor$1"
    env -C "$SITE/vendor$1" dpkg-scanpackages . >"$SITE/vendor$1/Packages" 2>/dev/null
    python3 nights/source.py $HOST "$1" "$SITE/vendor$1" &>/dev/null &
    server=$!
    eventually curl -sf --noproxy '*' -o /dev/null "http://$HOST:$1/Packages"
    echo "deb [trusted=yes] http://$HOST:$1 ./" >"$SITE/m2/etc/apt/sources.list.d/vendor.list"
    install_shipped m2 "libvendor$1"
}

source_that_is_down_is_found_beside_one_without_a_release_file() {
    serve_vendor 8001
    library libvendor8001 2
    kill "$server"
    echo 'deb copy:/mnt/retired old main' >"$SITE/m2/etc/apt/sources.list.d/retired.list"
    night incomplete "*m2: it is unknown what it lacks, because a source could not be read*"
    expect_package m2 libvendor8001 1
    expect "*$HOST:8001*Connection refused*" eval 'results_told | tail -n 1'
    expect "*/mnt/retired*Release*" eval 'results_told | tail -n 1'
    rm "$SITE"/m2/etc/apt/sources.list.d/{retired,vendor}.list
    withdraw libvendor8001 2
    night complete ''
}

source_that_crawls_is_dead_and_the_other_updates_arrive() {
    serve_vendor 8002
    pending_library libprompt m2
    touch "$SITE/vendor8002/crawl"
    night incomplete "*m2: it is unknown what it lacks, because a source could not be read*$HOST:8002*installed: libprompt*"
    kill "$server"
    rm "$SITE/m2/etc/apt/sources.list.d/vendor.list"
    night complete ''
}

reboot_of_the_only_peer_is_named_and_is_no_lost_quorum() {
    pending_library libboot m1 'touch /run/reboot-required'
    night complete '*rebooted: m1*'
    is_false grep -q 'quorum_lost\|peer_unreachable' "$SITE/messages"
}

set_names_its_changes_an_overlap_and_a_mistyped_pattern() {
    answers 0 "m2: the schedule nightly patches there too" \
        schedule set monthly --days 'Second Tuesday' --start 3am --length 1.5h --nodes m2 --exclude 'linux-*' --yes
    answers 0 "monthly*2nd-tue 03:00" schedule list
    expect "*schedules_overlap*" findings
    answers 0 "linux-*" schedule set monthly --days 2nd-tue --start 03:00:00 --length 90min --nodes m2 --yes
    answers 0 "m7" schedule set monthly --days 2nd-tue --start 3:00 --length 90min --nodes m2,m7 --yes
    rollcall schedule remove monthly
}

ping_count() {
    grep -c 'GET /ping/secret' "$SITE/receiver.log" || true
}

ping_follows_only_a_night_that_needs_nobody() {
    on m1 sh -c "umask 077; echo http://$HOST:9099/ping/secret >ping.txt"
    set_schedule --ping-url-file ping.txt
    expect_not '*secret*' rollcall schedule list nightly -o json
    night complete ''
    eventually expect 1 ping_count
    pending_library libpinned m2
    mark_as_security libpinned 2
    on m2 apt-mark hold libpinned
    night incomplete '*libpinned*'
    on m2 apt-mark unhold libpinned
    night complete '*installed: libpinned*'
    eventually expect 2 ping_count
    set_schedule --no-ping
}

# OpenSMTPD on m2 takes mail only over TLS and after a login. m1 trusts its CA.
start_mail_server() {
    local new_key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
    install_from_debian "$MEMBERS" ca-certificates
    install_from_debian m2 opensmtpd
    on m1 openssl req -x509 "${new_key[@]}" -subj /CN=ca -keyout /mnt/ca.key -out /usr/local/share/ca-certificates/mail.crt
    on m1 openssl req -x509 "${new_key[@]}" -subj /CN=mail -keyout /mnt/mail.key -out /mnt/mail.crt -CAkey /mnt/ca.key \
        -CA /usr/local/share/ca-certificates/mail.crt -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:10.0.0.2
    on m1 sh -ec 'update-ca-certificates; systemctl restart rollcall-coordinator'
    on m2 sh -ec 'install -m 600 /mnt/mail.key /mnt/mail.crt /etc; useradd --create-home ops'
    cat >"$SITE/m2/etc/smtpd.conf" <<END
pki own cert "/etc/mail.crt"
pki own key "/etc/mail.key"
table logins { "ann@example.org" = "$(on m2 smtpctl encrypt 'p@ss/word')" }
listen on 0.0.0.0 port 465 smtps pki own auth <logins> hostname mail.example.org
listen on 0.0.0.0 port 587 tls-require pki own auth <logins> hostname mail.example.org
action deliver maildir
match from auth for domain example.org action deliver
END
    echo mail.example.org >"$SITE/m2/etc/mailname"
    on m2 systemctl restart opensmtpd
}

# Prints each mail's recipients, subject and text, as a mail program decodes them.
mails() {
    python3 nights/mails.py "$SITE/m2/home/ops/Maildir"
}

mail_reaches_a_real_server_with_tls_and_a_login() {
    start_mail_server
    echo 'smtp://ann@example.org:wrong@10.0.0.2' | rollcall notify add mail --mail-to ops@example.org
    eventually answers 1 "535" notify test mail
    on m1 sh -c 'umask 077; echo "smtp://ann@example.org:p@ss/word@10.0.0.2" >smtp.txt'
    rollcall notify change mail --url-file smtp.txt
    rollcall notify test mail
    rollcall notify remove mail
    echo 'smtps://ann@example.org:p@ss/word@10.0.0.2' | rollcall notify add mail --mail-to 'Jörg <ops@example.org>'
    rollcall cluster set --name 'Köln =?utf-8?q?x?='
    pending_library libmailed m2
    mark_as_security libmailed 2
    on m2 apt-mark hold libmailed
    night incomplete '*libmailed*'
    eventually expect '*To: Jörg <ops@example.org>*Subject: Rollcall (Köln =*utf-8*needs your help*Pending on m2:*libmailed 2*' mails
    on m2 apt-mark unhold libmailed
    rollcall notify remove mail
    night complete '*installed: libmailed*'
}

compiled_update_installs_where_rpm_has_a_level_of_its_architecture() {
    local version
    for version in 1 2; do
        package compiled $version
        architecture=$(uname -m)
        ship
        [ $version = 2 ] || install_shipped m2 compiled
    done
    index_packages
    echo "%_arch $(uname -m)_v2" | install -D -m 644 /dev/stdin "$SITE/m2/etc/rpm/macros.level"
    on m2 systemctl restart rollcall-node
    expect_nodes 2
    night complete '*installed: compiled*'
}

REMAINDER_CASES="begin_listening forgotten_hold_is_named_once_and_becomes_a_decision machine_that_stays_out_is_named_and_becomes_a_decision
    blocked_update_keeps_its_cause_beside_an_installation_and_its_class_without_its_source
    security_schedule_knows_nothing_without_a_source_that_marks_them machine_without_its_distributions_sources_is_unknown
    source_that_is_down_is_found_beside_one_without_a_release_file source_that_crawls_is_dead_and_the_other_updates_arrive"
LISTENER_CASES="begin_listening set_names_its_changes_an_overlap_and_a_mistyped_pattern ping_follows_only_a_night_that_needs_nobody
    reboot_of_the_only_peer_is_named_and_is_no_lost_quorum mail_reaches_a_real_server_with_tls_and_a_login"
RPM_REMAINDER_CASES="begin_listening compiled_update_installs_where_rpm_has_a_level_of_its_architecture
    machine_without_its_distributions_sources_is_unknown"
