# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# What the commands and the receivers are told, as cases for `run_cases` on m1 and m2.
# shellcheck source=/dev/null
. scheduled-upgrades.sh

rollback_says_that_it_has_begun() {
    daemon faulty 1
    install_shipped "$MEMBERS" faulty
    adopt_unit faulty "$MEMBERS" faulty faulty
    daemon faulty 2
    set_policy faulty 'canary = 1'
    rollcall upgrade faulty --yes --no-watch
    expect_running m1 faulty 2
    answers 0 "began its rollback*rolled back" rollback faulty --watch
}

quarantined_version_is_not_shown_as_pending() {
    local release
    release=$(rollcall rollout status faulty -o json | jq -r .target)
    rollcall quarantine add "$release" --reason test
    eventually answers 0 "faulty 1 2 * m1, m2" updates faulty
    answers 0 "quarantined m1, m2*quarantine list" updates faulty
    answers 0 "faulty (quarantined)" updates --by machine
    answers 0 '"status": "pending", "barred": "quarantined"' updates faulty -o json
    answers 0 pending,,quarantined updates faulty -o csv
    eventually answers 0 "include any version in quarantine" status
    rollcall quarantine remove "$release"
    answers 0 "pending m1, m2" updates faulty
}

summary_omits_a_unit_that_the_update_has_removed() {
    daemon lasting 1
    daemon dropped 1
    install_shipped m1 lasting dropped
    on m1 systemctl start lasting dropped
    daemon lasting 2
    package dropped 2
    before_install='systemctl stop dropped'
    ship
    index_packages
    start_patch --nodes m1
    finishes "$patch"
    answers 0 lasting.service rollout status "$patch"
    expect_not '*dropped.service*' rollcall rollout status "$patch"
}

self_signed_receiver_works_once_the_system_trusts_it() {
    install_from_debian m1 socat ca-certificates
    cp pager.pl "$SITE/shared"
    on m1 openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout /mnt/key -out /mnt/own.crt
    add_unit m1 answerer 'ExecStart=/usr/bin/perl /mnt/pager.pl'
    add_unit m1 receiver 'ExecStart=/usr/bin/socat OPENSSL-LISTEN:8443,fork,cert=/mnt/own.crt,key=/mnt/key,verify=0 TCP:127.0.0.1:9099'
    echo https://localhost:8443/ | rollcall notify add own >/dev/null
    eventually answers 1 "does not trust its certificate" notify test own
    on m1 sh -ec 'cp /mnt/own.crt /usr/local/share/ca-certificates; update-ca-certificates; systemctl restart rollcall-coordinator'
    eventually rollcall notify test own
    expect_refused_certificate "has no subjectAltName" -addext basicConstraints=CA:FALSE
    expect_refused_certificate "older than X.509 version 3" -x509v1
}

# expect_refused_certificate WORDS OPTION…: the trusted certificate signs it.
expect_refused_certificate() {
    on m1 openssl req -config /dev/null -new -key /mnt/key -subj /O=leaf/CN=localhost -out /mnt/own.crt "${@:2}" \
        -CA /usr/local/share/ca-certificates/own.crt -CAkey /mnt/key
    on m1 systemctl restart receiver
    eventually answers 1 "$1" notify test own
}

REPORT_CASES="rollback_says_that_it_has_begun quarantined_version_is_not_shown_as_pending
    summary_omits_a_unit_that_the_update_has_removed self_signed_receiver_works_once_the_system_trusts_it"
