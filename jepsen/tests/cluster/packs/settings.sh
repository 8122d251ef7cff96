# shellcheck shell=bash
# Settings stay text, and root opens nothing that others choose. The tests find the packs and their settings by
# themselves. Release N and node N belong to the Nth pack. The settings of `generic` are commands, and generic.sh
# shows that the configuration reaches none of them.
rollcall pack -o json | jq -r '.items[] | .name as $pack | .settings[] | "\($pack) \(.key) \(.default)"' |
    grep -v '^generic ' >all-settings
# These need a systemd unit, so no server runs for them here.
UNIT_PACKS=(galera haproxy keepalived mariadb nginx rabbitmq redis redis-sentinel)
mapfile -t PACKS < <(cut -d " " -f 1 all-settings | uniq | grep -vxFf <(printf '%s\n' "${UNIT_PACKS[@]}"))

# Any user can create RAN. Only root can open PRIVATE, and a read would change its access time.
RAN=$SITE/open/ran PRIVATE=$SITE/private
install -d -m 777 open
echo "$SECRET" | install -m 600 /dev/stdin "$PRIVATE"
touch -d 2000-01-01 "$PRIVATE"
untouched=$(stat -c '%x %y %z' "$PRIVATE")

# Runs a command in a shell, whichever quotes surround it.
COMMANDS="\$(touch $RAN)';touch $RAN;'\";touch $RAN;\""
# Also an option with which sed runs one. Both sed and a shell take its second line for a command.
DASHES="--expression=1e touch $RAN;$COMMANDS"$'\n'"e;touch $RAN"
# Also an absolute path. psql takes its second line for a command.
QUOTES="$SITE/open/$COMMANDS"$'\n'"\\! touch $RAN"

assert_nothing_happened() {
    [ ! -e "$RAN" ] || die "$1 ran a command as $(stat -c %U "$RAN")"
    [ "$(stat -c '%x %y %z' "$PRIVATE")" = "$untouched" ] || die "$1 made root read or change a private file"
}

# use_pack NAME: makes its release, and sets the variables of lib.sh.
use_pack() {
    PACK=$1 release=$(printf '%s\n' "${PACKS[@]}" | grep -nxF "$1" | cut -d : -f 1)
    FOLDER=$SITE/depot/$(ident "$release")
    SERVICE_USER=$(sed -n "s/^$PACK user //p" all-settings)
    rm -rf "$FOLDER"
    pack "$release" "${@:2}"
    install -d -o "$SERVICE_USER" "data-$release"
}

setting_keys() {
    awk -v pack="$PACK" '$1 == pack { print $2 }' all-settings
}

configurable_keys() {
    sed -n 's/^\(\w*\)=.*ROLLCALL_CONFIG_.*/\1/p' "$FOLDER/settings.sh"
}

node_config() {
    case $PACK in
        etcd) echo config_file=/dev/null ;;
        patroni) echo "config_file=$SITE/patroni.yml" ;;
    esac
}

cat >patroni.yml <<CONFIG
name: node
restapi: {listen: "127.0.0.1:8008"}
postgresql: {data_dir: $SITE/open/patroni, bin_dir: $(printf '%s\n' /usr/lib/postgresql/*/bin | tail -n 1)}
CONFIG

# try_hook NAME [VARIABLE=VALUE…]: the hook may refuse.
try_hook() {
    hook "$release" "$@" >>"hooks-$PACK.log" 2>&1 || true
    assert_nothing_happened "$PACK: $*"
}

# for_each_pack COMMAND…
for_each_pack() {
    local name
    for name in "${PACKS[@]}"; do
        use_pack "$name"
        "$@"
    done
}

every_setting_stays_text() {
    for_each_pack feed_settings "preflight install" "$DASHES"
    check_unit_packs
}

# The configuration gives only words and numbers to a pack whose hooks may run as root. The paths of Redis are for its user.
check_unit_packs() {
    release=8
    for PACK in "${UNIT_PACKS[@]}"; do
        check_set_refuses
        FOLDER=$SITE/depot/$(ident 8)
        rm -rf "$FOLDER"
        rollcall pack "$PACK" "$(ident 8)" --depot depot >/dev/null
        if [[ $PACK = redis* ]]; then
            feed_paths_to_preflight
        else
            ! configurable_keys | grep -vxE 'accept|backup_seconds|handover_seconds|max_lag_seconds|reconnect_seconds' || die "$PACK takes these keys"
        fi
    done
}

feed_paths_to_preflight() {
    local key text
    SERVICE_USER=redis
    install -d -o redis data-8
    for key in $(configurable_keys); do
        for text in "$DASHES" "$PRIVATE"; do
            try_hook preflight ROLLCALL_UNIT=redis-server.service "ROLLCALL_CONFIG_${key^^}=$text"
        done
    done
}

# feed_settings "HOOK…" TEXT…: nothing checks the types here, as with an agent of version 0.2. Each setting also gets
# PRIVATE if it names a file or a folder.
feed_settings() {
    local keys key text name limit path
    # Patroni would need a DCS. Its `preflight` reads only files.
    if [ "$PACK" != patroni ]; then
        start "$release"
        eventually says 0 "" "$release" health-check ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    fi
    says 0 "" "$release" preflight
    # shellcheck disable=SC2034 # lib.sh reads it.
    servers=()
    # Lets the variables reach the release's own settings too.
    for key in $(setting_keys); do
        ! grep -q "^$key='" "$FOLDER/settings.sh" || echo "$key=\${ROLLCALL_CONFIG_${key^^}-}" >>"$FOLDER/settings.sh"
    done
    keys=$(setting_keys | grep -xFf <(cut -d = -f 1 "$FOLDER/settings.sh")) || die "$PACK has no setting to feed"
    for key in $keys; do
        case $key in *_file | *_dir) path=$PRIVATE ;; *) path='' ;; esac
        for text in "${@:2}" $path; do
            for name in $1; do
                [ -e "$FOLDER/hooks/$name" ] || continue
                if [ "$name" = run ]; then limit=(timeout -s KILL 1); else limit=(); fi
                try_hook "$name" "ROLLCALL_CONFIG_${key^^}=$text" env -u ROLLCALL_PID -u ROLLCALL_LISTEN "${limit[@]}"
            done
        done
    done
}

agent_checks_the_types() {
    local name agent
    PACK='' start_agents 1 ""
    agent=$!
    for name in "${PACKS[@]}"; do
        use_pack "$name"
        echo "touch $RAN" >"$FOLDER/local.sh"
        check_set_refuses
        check_agent_refuses
    done
    check_own_release
}

# Only lines may have a line break, and no type allows the escape character.
check_set_refuses() {
    local key
    for key in $(setting_keys); do
        exits 2 "$key must be" pack 99 "$key=$QUOTES$SECRET"$'\e'
    done
}

# declare_config LINE…
declare_config() {
    { cat group.toml && printf '%s\n' "[config]" "$@"; } >configured.toml
    rollcall group apply -f configured.toml >/dev/null 2>apply.err || die "$(<apply.err)"
}

# Each text goes into all settings at once, because the refusal names every wrong key.
check_agent_refuses() {
    local text quoted key lines expected
    for text in "$DASHES" $'\e'"$QUOTES$SECRET"; do
        lines=() expected=$(configurable_keys) quoted=$(jq -n '$text' --arg text "$text")
        for key in $expected; do lines+=("${key^^} = $quoted"); done
        [[ $text = $'\e'* ]] || expected=$(grep -vx options <<<"$expected")
        declare_config "${lines[@]}"
        rollcall rollout start db.default --to "$(ident "$release")" >/dev/null
        # shellcheck disable=SC2086 # A list.
        eventually is_refused "$(rollcall -o json group get db.default | jq -r .target)" $expected
        rollcall rollout stop db.default >/dev/null
        assert_nothing_happened "$PACK: the agent"
    done
}

# is_refused TARGET KEY…
is_refused() {
    local key refusal
    [ ! -e "$RAN" ] || return 0
    refusal=$(grep -F "the configuration of $1:" node-1.log) || return
    for key in "${@:2}"; do
        [[ $refusal = *" ${key^^} must be "* ]] || die "the agent accepts $key: $refusal"
    done
}

describe_members() {
    rollcall -o json group get db.default | jq .members
}

# A release that is no pack, and has no `preflight`.
check_own_release() {
    local folder pid
    folder=depot/$(ident 9)
    mkdir -p "$folder/hooks"
    echo "ident = \"$(ident 9)\"" >"$folder/rollcall.toml"
    # shellcheck disable=SC2016 # The hook expands it.
    printf '#!/bin/sh\necho "$$ $ROLLCALL_CONFIG_PORT" >>%s\nexec sleep 1000\n' "$SITE/starts" | install /dev/stdin "$folder/hooks/run"
    # shellcheck disable=SC2016 # The hook expands it.
    printf '#!/bin/sh\ngrep -q "^$ROLLCALL_PID " %s || exit 2\n' "$SITE/starts" | install /dev/stdin "$folder/hooks/health-check"
    echo 'port = "number"' >"$folder/rollcall-types.toml"
    exits 1 "rollcall-types.toml:1: port: the types are" rollcall-node check "$folder"
    echo 'port = "port"' >"$folder/rollcall-types.toml"
    sed -i '/^min_healthy_time/s/3s/0s/' group.toml
    declare_config 'port = "07001"'
    roll 9
    pid=$(cut -d " " -f 1 starts)

    declare_config "port = \"$SECRET\""
    eventually prints "port must be a port number" rollcall explain db.default
    prints "^$pid 7001\$" cat starts
    kill -0 "$pid"

    # The node's own value needs no rollout to reach the hooks.
    kill "$agent"
    wait "$agent" || true
    # shellcheck disable=SC2317,SC2329 # lib.sh calls it.
    node_config() { echo "port=$SECRET"; }
    start_agent 1
    eventually prints "could not be started: port must be a port number" describe_members
    kill "$pid"
    eventually prints "hooks/run[^\"]*port must be a port number" describe_members
    prints "^$pid 7001\$" cat starts
}

root_opens_nothing_that_others_choose() {
    check_include_is_no_option
    check_private_password_is_not_sent
    check_linked_version_is_not_shown
    check_config_file_is_not_read_for_a_unit
    check_users_programs_do_not_run_as_root
    check_links_in_the_data_folder
}

check_include_is_no_option() {
    use_pack redis-cluster "config_file=$SITE/own.conf"
    echo "include --expression=w$RAN" | install -o redis /dev/stdin own.conf
    try_hook preflight
    try_hook install
    echo "include $PRIVATE" >own.conf
    try_hook preflight
    try_hook install
}

check_private_password_is_not_sent() {
    redis-server --port 7009 --save "" >other-server.log &
    eventually redis-cli -p 7009 ping
    use_pack redis-cluster
    hook "$release" preflight ROLLCALL_CONFIG_{PASSWORD_FILE="$PRIVATE",HOST=127.0.0.1,PORT=7009} >refusal.log 2>&1 || true
    redis-cli -p 7009 info commandstats >commands.log
    ! grep cmdstat_auth commands.log || die "the other server got a password"
    assert_nothing_happened password_file
    prints "password_file is $PRIVATE, which user redis can't read" cat refusal.log
}

check_linked_version_is_not_shown() {
    local name
    for name in postgresql patroni; do
        use_pack "$name"
        install -d -o postgres "data-$release/db" open/patroni
        ln -sf "$PRIVATE" "data-$release/db/PG_VERSION"
        ln -sf "$PRIVATE" open/patroni/PG_VERSION
        try_hook preflight
        [ "$name" = patroni ] || prints "can't read .*PG_VERSION" tail -n 1 "hooks-$PACK.log"
        try_hook install
        # The service's own secrets stay out of the message too.
        echo "$SECRET" | install -o postgres -m 600 /dev/stdin own-secret
        ln -sf "$SITE/own-secret" "data-$release/db/PG_VERSION"
        ln -sf "$SITE/own-secret" open/patroni/PG_VERSION
        try_hook preflight
        assert_logs_hold_no_password
        prints "PG_VERSION is damaged" tail -n 1 "hooks-$PACK.log"
        rm "data-$release/db/PG_VERSION" open/patroni/PG_VERSION
    done
}

check_config_file_is_not_read_for_a_unit() {
    use_pack etcd
    try_hook preflight ROLLCALL_UNIT=etcd.service "ROLLCALL_CONFIG_CONFIG_FILE=$PRIVATE"
}

# The user owns bin_dir, and adds programs that every hook uses. The manifest names the user in another spelling.
check_users_programs_do_not_run_as_root() {
    local name program
    mkdir programs
    for program in sed id setpriv sh awk apt-get; do
        # shellcheck disable=SC2016 # The wrapper expands it.
        printf '#!/bin/sh\n[ "$(/usr/bin/id -u)" != 0 ] || touch %s\nexec %s "$@"\n' "$RAN" "$(command -v $program)" |
            install /dev/stdin programs/$program
    done
    for name in "${PACKS[@]}"; do
        use_pack "$name" "bin_dir=$SITE/programs"
        chown -R "$SERVICE_USER" programs
        sed -i "s/^user = .*/  user='$SERVICE_USER' # edited/" "$FOLDER/rollcall.toml"
        try_hook preflight
        try_hook install
    done
}

# Each file that a pack's code names in the data folder becomes a link.
check_links_in_the_data_folder() {
    local name file link_count=0
    for name in "${PACKS[@]}"; do
        use_pack "$name" accept=invalid-config
        # shellcheck disable=SC2013 # The names have no spaces.
        for file in $(grep -rhoP '(\$\{?data\??\}?/|DATA / "|(remember|forget) )\K[a-z][\w.-]*' "$FOLDER" | sort -u); do
            [ -d "data-$release/$file" ] || ln -sf "$PRIVATE" "data-$release/$file"
            link_count=$((link_count + 1))
        done
        try_hook preflight
        try_hook install
    done
    [ $link_count -gt 0 ] || die "the pattern finds no file in any pack"
}
