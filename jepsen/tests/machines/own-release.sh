#!/bin/bash
# own-release.sh VARIANT [CASE…]: puts a variant of the release in own-release on trial. It fails if the trial changes a folder.
# shellcheck disable=SC2016 # The hooks expand the quoted text.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
folders=$(mktemp -d)
trap 'rm -r "$folders"' EXIT
cp -R "$here/own-release" "$folders/earlier"
cp -R "$here/own-release" "$folders/new build"
sed -i s/1.1.0/1.0.0/ "$folders/earlier/rollcall.toml"
cd "$folders/new build"
options=(--from ../earlier)

# hook NAME SCRIPT
hook() { printf '#!/bin/sh -e\n%s\n' "$2" | install /dev/stdin "hooks/$1"; }

# manifest_key LINE: a key outside the tables.
manifest_key() { sed -i "1a $1" rollcall.toml; }

unrepeatable_install() { hook install 'mkdir /opt/migrated'; }

# install_ends_with LINE: only the trial's machines run it.
install_ends_with() {
    manifest_key 'reboots = true'
    echo "$1" >>hooks/install
    rm trial.bash
}

# Each hook fails unless it has its own name, the manifest's user, its working folder and the group's configuration.
all_hooks() {
    local name
    options=()
    hook common 'case ${0##*/} in preflight | probe | uninstall) user=root ;; *) user=nobody ;; esac
        # The agent gives this hook no configuration.
        [ "${0##*/}" != uninstall ] || ROLLCALL_CONFIG_COLOUR=blue
        [ "$(id -un) ${PWD##*/} $ROLLCALL_CONFIG_COLOUR" = "$user numbers.default blue" ] || exit 9
        case ${0##*/} in probe) exit 1 ;; suitability) echo 1 ;; esac'
    for name in preflight ready-to-update drain pre-stop post-stop probe init post-run undrain suitability finalize uninstall; do
        ln -s common "hooks/$name"
    done
    cat >>trial.bash <<'END'
config='colour = "blue"'
policy='order = "priority"'
after_first_start() { eventually client write 10.0.0.1 7; }
END
}

# The unit's release can't go back.
unit() {
    rm hooks/run ../earlier/hooks/run
    manifest_key 'rollback = false'
    hook drain :
    cat >>trial.bash <<'END'
unit=numbers
set_up() {
    for machine in $MEMBERS; do
        printf '%s\n' '[Service]' StateDirectory=numbers \
            'ExecStart=perl /var/lib/rollcall-node/svc/numbers.default/release/server.pl /var/lib/numbers/all' >"$SITE/$machine/etc/systemd/system/numbers.service"
    done
    on_each "$MEMBERS" systemctl daemon-reload
}
END
}

case $1 in
    good) ;;
    all-hooks) all_hooks ;;
    unit) unit ;;
    two-at-once) echo budget=2 >>trial.bash && hook post-run 'sleep 10' ;;
    idle-probe) hook probe 'exit 1' ;;
    unrepeatable) unrepeatable_install ;;
    migration) unrepeatable_install && printf '[hooks.install]\nrerun = "fail"\n' >>rollcall.toml ;;
    stale-lock) hook run 'cd "$ROLLCALL_DATA_DIR"; mkdir lock; trap "rmdir lock; exit" TERM; perl "$ROLLCALL_PKG_PATH/server.pl" numbers & wait' ;;
    forgetful) sed -i 's|"$ROLLCALL_DATA_DIR/numbers"|"$(mktemp)"|' hooks/run ;;
    scheduled-reboot) unrepeatable_install && install_ends_with 'shutdown -r +1' ;;
    reboot) unrepeatable_install && install_ends_with reboot ;;
    repeatable-reboot) install_ends_with reboot ;;
    reboot-and-sleep) install_ends_with 'reboot; sleep 60' ;;
    # The agent cancels only what `install` schedules.
    late-reboot)
        sed -i /^user/d rollcall.toml
        echo '[ -e /opt/rebooted ] || { touch /opt/rebooted; shutdown -r +1; }' >>hooks/health-check
        ;;
    *) echo "there is no variant $1" >&2 && exit 2 ;;
esac

list_files() { find "$folders" -printf '%p %m %u %s %T@ %C@ %l\n' | sort; }
before=$(list_files)
code=0
"$here/../../../scripts/trial" . "${options[@]}" "${@:2}" || code=$?
[ "$(list_files)" = "$before" ] || { echo "the trial has changed a folder" >&2 && exit 3; }
exit $code
