# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # test-packages.sh reads MANAGER, and machines expand the quoted text.
# Rollcall's own repositories, on a web server. m1 and m2 use apt, and m3 uses dnf. Each has a peer and an agent.
# shellcheck source=/dev/null
. systems.sh

PEERS="m1 m2 m3"
REPOSITORY_URL=http://10.0.0.254:8000
export GNUPGHOME=$SITE/gnupg

# release REVISION [OPTION…]
release() {
    "$REPOSITORY/scripts/package" --programs "$PROGRAMS" --revision "$1" --out "$SITE/built/$1" \
        --repository "$SITE/www" --url $REPOSITORY_URL/ "${@:2}"
}

make_key() {
    gpg --quiet --batch --passphrase '' --quick-generate-key "$1@example.org" rsa2048 sign never 2>/dev/null
}

serve_repositories() {
    mkdir -m 700 "$GNUPGHOME"
    expect '*gpg has no secret key*' release 1
    make_key packages
    release 1 >/dev/null
    setsid -f python3 -m http.server --bind 10.0.0.254 --directory "$SITE/www" 8000 &>/dev/null
    boot m1 m2 m3
    install_from_debian m1 createrepo-c
    use_dnf m3
    claim_system m3 rhel 9
    MANAGER=dnf
    provide_needs_of_rpms m3 "$SITE"/built/1/*.rpm
    eventually curl -fsS --noproxy '*' -o /dev/null $REPOSITORY_URL/rollcall.asc
}

# m1 and m3 have followed the install page, and so have an agent.
form_cluster() {
    local invitations
    cp "$SITE"/{m1,m2}/etc/apt/sources.list.d/rollcall.sources
    install_from_debian "m1 m2" rollcall rollcall-coordinator rollcall-node
    on m3 sh -ec 'dnf -qy install rollcall rollcall-coordinator; systemctl --quiet enable --now rollcall-coordinator'
    expect rollcall on m3 ps -o user= -p "$(property m3 rollcall-coordinator MainPID)"
    invitations=$(on m1 rollcall-coordinator init)
    grep rollcall-user- <<<"$invitations" | on m1 bash -e
    on_each "m2 m3" bash -ec "$(grep rollcall-peer- <<<"$invitations")"
    on_each "$PEERS" bash -ec "$(grep rollcall-node- <<<"$invitations")"
    expect_nodes 3
}

# expect_revision REVISION: each machine has it, and runs its programs.
expect_revision() {
    local machine program
    for program in rollcall-coordinator rollcall-node; do
        expect "*-$1" installed_version m1 $program
        expect "*-$1" installed_version m2 $program
        expect "$1" on m3 rpm -q --qf '%{RELEASE}' $program
        for machine in $PEERS; do
            on "$machine" test /usr/bin/$program -ef "/proc/$(property "$machine" $program MainPID)/exe"
        done
    done
}

patch_keeps_rollcall_current() {
    answers 0 "nothing to patch" patch --yes
    release 2 >/dev/null
    # This also removes the key of the lists.
    on m3 rm -rf /var/cache/dnf /var/cache/libdnf5
    expect '*keeps the rollcall_*higher --revision*' release 2 --format deb
    answers 0 "nothing to patch" patch --yes --security
    answers 0 "nothing to patch" patch --yes --exclude 'rollcall*'
    expect_revision 1
    answers 0 "rollcall-coordinator*succeeded" patch --yes --parallel 3
    expect_revision 2
    expect '*-1*' on m1 apt-cache madison rollcall-node
}

other_key_is_refused() {
    local first
    first=$(gpg --with-colons --list-keys | awk -F: '$1 == "fpr" { print $10; exit }')
    gpg --quiet --batch --passphrase '' --quick-add-key "$first" rsa2048 sign never
    expect '*its machines would refuse*' release 3
    make_key other
    expect '*several secret keys*' release 3
    expect '*keeps the rollcall_*' release 2 --format deb --key "$first!"
    expect '*its machines would refuse*' release 3 --key other@example.org
    mv "$SITE"/{www/,}rollcall.asc
    release 3 --key other@example.org >/dev/null
    mv "$SITE"/{,www/}rollcall.asc
    answers 1 "m1*apt can't refresh a repository" patch --yes --nodes m1
    answers 1 "m3*dnf can't refresh a repository" patch --yes --nodes m3
    expect_revision 2
}

rpm_removal_stops_the_programs_and_keeps_the_data() {
    on m3 rpm --erase rollcall rollcall-coordinator rollcall-node
    expect $'inactive\ninactive' on m3 systemctl is-active rollcall-coordinator rollcall-node
    expect '?*' on m3 find /var/lib/rollcall-coordinator -type f
}

programs_that_need_a_newer_glibc_are_refused() {
    expect '*rollcall needs glibc 2.*, which is newer than 2.17: *@GLIBC_2.*' release 4 --key packages@example.org --glibc 2.17
    is_false test -e "$SITE/built/4"
}
