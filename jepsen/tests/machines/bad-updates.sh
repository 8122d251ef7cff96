# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# One table of bad updates, which a night takes back by default, as cases for `run_cases` on m1 and m2.
#
# A row adds to the package of a service. `good_ROW` adds to the version that works, and `bad_ROW` to the one that does not
# start. `edit_ROW` is what an administrator has done to a machine since the installation. Afterwards, each machine must have
# the files that it had before.
# shellcheck source=/dev/null
. rollbacks.sh
ROWS="failed_script plugin generated_list private_folder renamed_conffile attributes"
APT_ROWS="$ROWS conffile_of_another_package link_becomes_folder diversion_and_alternative"

# record_files NAME
record_files() {
    local machine
    for machine in $MEMBERS; do
        # A group's first step gives its unit the agent's drop-in.
        python3 machine_files.py "$SITE/$machine" | grep -vE '^/etc/systemd/system/[^/]*\.service\.d(/rollcall\.conf)? ' >"$SITE/$1.$machine"
        on $machine sh -c 'dpkg-divert --list; dpkg-statoverride --list || :' | sort >>"$SITE/$1.$machine"
    done
}

# Compares with `record_files before`.
expect_files_as_before() {
    local machine
    record_files after
    for machine in $MEMBERS; do diff "$SITE/before.$machine" "$SITE/after.$machine"; done
}

good_failed_script() { :; }
bad_failed_script() { after_install+="; echo half >/etc/$name.state; exit 1"; }

# The service would load the configuration of a plugin that is gone.
good_plugin() { :; }
bad_plugin() {
    local service=$name
    package $service-plugin 1.0.2 && with_conffile /etc/$service.d/plugin.cnf load && ship
    bad_package $service $service-plugin
}

# As ca-certificates does, the script turns entries off, and never on again.
good_generated_list() { after_install+="; [ -e /etc/$name.list ] || echo root >/etc/$name.list"; }
bad_generated_list() { after_install+="; sed -i 's/^/!/' /etc/$name.list"; }

good_private_folder() { with_conffile /etc/$name/login.conf shipped; }
edit_private_folder() { on "$1" sh -ec "echo password >/etc/$2/login.conf; chown -R :adm /etc/$2; chmod 750 /etc/$2"; }
bad_private_folder() {
    with_conffile /etc/$name.conf shipped
    after_install+="; mv /etc/$name/login.conf /etc/$name.conf; rmdir /etc/$name"
}

good_renamed_conffile() { with_conffile /etc/$name-old.conf shipped; }
edit_renamed_conffile() { on "$1" sh -ec "echo edited >/etc/$2-old.conf; chown nobody /etc/$2-old.conf"; }
bad_renamed_conffile() {
    with_conffile /etc/$name-new.conf shipped
    after_install+="; mv /etc/$name-new.conf /etc/$name-new.conf.dpkg-new; mv /etc/$name-old.conf /etc/$name-new.conf"
}

good_attributes() { echo | with_file /usr/lib/$name/helper 755; }
edit_attributes() {
    on "$1" sh -ec "chown :adm /usr/lib/$2/helper; chmod 2750 /usr/lib/$2/helper"
    python3 -c 'import os, sys; os.setxattr(sys.argv[1], "user.audited", b"yes")' "$SITE/$1/usr/lib/$2/helper"
}
bad_attributes() { good_attributes; }

good_conffile_of_another_package() { with_conffile /etc/$name-old.conf shipped; }
edit_conffile_of_another_package() { edit_renamed_conffile "$@"; }
bad_conffile_of_another_package() {
    local service=$name
    package $service-common 1.0.2
    further_fields="Replaces: $service (<< 1.0.2)"$'\n'"Breaks: $service (<< 1.0.2)"
    with_conffile /etc/$service-old.conf shipped && ship
    bad_package $service $service-common
}

good_link_becomes_folder() {
    echo | with_file /usr/lib/$name/shared/page
    ln -s shared "$files/usr/lib/$name/pages"
}
bad_link_becomes_folder() {
    echo | with_file /usr/lib/$name/shared/page
    echo | with_file /usr/lib/$name/pages/page
    before_install="rm /usr/lib/$name/pages"
}

good_diversion_and_alternative() {
    echo | with_file /usr/lib/$name/first 755
    after_install+="; update-alternatives --quiet --install /usr/bin/$name-tool $name-tool /usr/lib/$name/first 10"
}
bad_diversion_and_alternative() {
    good_diversion_and_alternative
    echo | with_file /usr/lib/$name/second 755
    after_install+="; update-alternatives --quiet --install /usr/bin/$name-tool $name-tool /usr/lib/$name/second 20"
    before_install="dpkg-divert --quiet --package $name --rename --add /usr/bin/tsort"
    echo | with_file /usr/bin/tsort 755
}

# bad_package NAME [DEPENDENCY…]
bad_package() {
    package "$1" 1.0.2 "${@:2}" && with_daemon
    printf '#!/bin/sh\nexit 1\n' | with_file "/usr/sbin/$1" 755
}

# night_takes_row_back KIND ROW: KIND is `patch` or `upgrade`.
night_takes_row_back() {
    local service=row-$1-${2//_/-} machine
    package $service 1.0.1 && with_daemon && "good_$2" && ship
    install_shipped "$MEMBERS" $service
    on_each "$MEMBERS" systemctl --quiet enable --now $service
    if [ "$1" = upgrade ]; then
        adopt_unit $service "$MEMBERS" $service $service
        set_policy $service 'healthy_deadline = "10s"'
    fi
    if declare -F "edit_$2" >/dev/null; then for machine in $MEMBERS; do "edit_$2" $machine $service; done; fi
    # apt's machines make their own copy. Nobody has kept the rpm that a person has installed.
    [ "$MANAGER" = dnf ] || rm "$SITE/apt/$service"_*.deb
    bad_package $service && "bad_$2" && ship
    index_packages
    record_files before
    night incomplete "*$service 1.0.2*"
    expect_versions $service 1.0.1 1.0.1
    for machine in $MEMBERS; do expect_running $machine $service 1.0.1; done
    expect_files_as_before
    expect_not '*not as before*' eval 'results_told | tail -n 1'
    withdraw $service 1.0.2
    eventually answers 0 "no concerns" status
}

# run_rows KIND ROW…
run_rows() {
    local row
    for row in ${ONLY_ROWS:-${@:2}}; do
        echo "== $row as $1, after $SECONDS s"
        night_takes_row_back "$1" $row
    done
}

# Prints the rows for $MANAGER.
all_rows() { if [ "$MANAGER" = apt ]; then echo $APT_ROWS; else echo $ROWS; fi; }

table_as_patches() {
    offer libfirst 1
    shorten_deadline
    run_rows patch "$(all_rows)"
}

table_as_upgrades() { run_rows upgrade "$(all_rows)"; }
one_row() { run_rows upgrade private_folder; }
