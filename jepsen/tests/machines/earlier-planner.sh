# shellcheck shell=bash
# Upgrades with the CLI of one release and the peers of another.
# shellcheck source=/dev/null
. own-pack.sh

# use_cli FOLDER
use_cli() {
    install "$1/rollcall" "$SITE/m1/usr/local/bin/rollcall"
    expect "$("$1/rollcall" --version)" rollcall --version
}

# upgrade_across_releases FOLDER: the folder has the programs of the earlier release.
upgrade_across_releases() {
    PROGRAMS=$1 run_cases apt 'm1 m2' leave_a_machine_two_hops_behind
    start_alone plain
    use_cli "$PROGRAMS"
    daemon late 3.1
    answers 0 succeeded upgrade late --yes
    expect_running m1 late 3.1

    build_packages deb 2 >/dev/null
    install_packages m1 2 >/dev/null
    eventually expect 2 eval "rollcall node list -o json | jq '[.items[] | select(.presence == \"present\")] | length'"
    use_cli "$1"
    daemon plain 2
    answers 0 succeeded upgrade plain --yes
    expect_running m1 plain 2

    use_cli "$PROGRAMS"
    daemon plain 3
    expect '*succeeded*' on m1 env \
        ROLLCALL_KEY="$(rollcall key create nightly --role operator,patcher | grep -o 'rollcall-key-[^ ]*' | sed -n 1p)" \
        rollcall upgrade plain --yes
    expect_running m1 plain 3
    answers 0 "forbids the hop" adopt late --nodes m2 --yes -o json
    eventually answers 1 "m2: not updated from*3.1 can't follow 1" status
    expect_running m2 late 1
}
