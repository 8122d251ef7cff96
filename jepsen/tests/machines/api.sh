# shellcheck shell=bash
# shellcheck disable=SC2016 # The hooks expand the quoted text.
# Upgrades by gRPC with a patcher's key, as cases for `run_cases` on m1, m2 and m3. Each machine has a peer.
# shellcheck source=/dev/null
. own-pack.sh
CLIENT=$SITE/client
PEERS=10.0.0.1:7400,10.0.0.2:7400,10.0.0.3:7400

# The client is that of the API's page.
set_up_peers_and_client() {
    local machine
    for machine in m2 m3; do
        rollcall invite peer | grep -o 'rollcall-peer-[^ ]*' | on $machine rollcall-coordinator join
    done
    KEY=$(rollcall key create nightly --role operator,patcher | grep -o 'rollcall-key-[^ ]*' | sed -n 1p)
    mkdir "$CLIENT"
    cp "$REPOSITORY/docs/extend/client.py" "$CLIENT"
    (cd "$REPOSITORY/proto" && python-grpc -m grpc_tools.protoc -I . --python_out "$CLIENT" --grpc_python_out "$CLIENT" rollcall/v1/*.proto)
    rollcall cluster ca >"$CLIENT/ca.pem"

    start_with_pack app 1.0
    write_hook app drain 'echo $version >>/mnt/app.$ROLLCALL_NODE; [ ! -e /mnt/hold ] || exit 75'
    add_hops app 1:2 2:3:one-way 3:4
    answers 0 healthy adopt app --nodes 'm*' --pack ./app --yes
    hurry app
}

# with_key PROGRAM ARGUMENT…
with_key() {
    no_grpc_proxy=10.0.0.0/24 ROLLCALL_KEY=$KEY PYTHONPATH=$CLIENT python-grpc -B "$1" $PEERS "$CLIENT/ca.pem" "${@:2}"
}

# call SERVICE METHOD JSON
call() {
    with_key api_call.py "$@"
}

# plan [FIELDS]
# shellcheck disable=SC2120 # `fails` passes them.
plan() {
    call Upgrade Plan '{"group": "app.default"'"${1:+, $1}}"
}

# start PLAN_ID REQUEST_ID
start() {
    call Upgrade Start '{"upgrade": {"group": "app.default"}, "plan_id": "'"$1"'", "options": {"request_id": "'"$2"'"}}'
}

# The peer stays down until another one leads.
kill_leader() {
    local machine
    machine=m$(rollcall cluster status -o json | jq -er '.peers[] | select(.leader) | .address[7:8]')
    on "$machine" sh -c 'systemctl kill -s KILL rollcall-coordinator; systemctl stop rollcall-coordinator'
    call Group Get '{"name": "app.default"}' >/dev/null
    on "$machine" systemctl start rollcall-coordinator
}

client_upgrades_and_patches_while_leaders_die() {
    local client machine
    package tool 1 && ship && install_shipped "$MEMBERS" tool
    package tool 2 && ship
    daemon app 1.1
    touch "$SITE/shared/hold"
    with_key "$CLIENT/client.py" app.default >"$CLIENT/output" 2>&1 &
    client=$!
    eventually expect '*draining*' eval 'cat "$CLIENT/output"; rollcall rollout status app'
    kill_leader
    rm "$SITE/shared/hold"
    finishes app
    kill_leader
    wait $client || { cat "$CLIENT/output"; false; }
    expect '*app 1.1*READY*update r* succeeded*patch r* succeeded*' cat "$CLIENT/output"
    for machine in $MEMBERS; do
        expect_running "$machine" app 1.1
        expect_package "$machine" tool 2
    done
    expect '*UP_TO_DATE*no machine*has an update*' with_key "$CLIENT/client.py" app.default
    expect 'patch key:nightly update key:nightly' eval "rollcall rollout list -o json | jq -r '.items[] | .kind, .started_by' | xargs"
}

patch_like_another_is_refused_a_withdrawn_version_only_on_request() {
    local request
    package tool 3 && ship && index_packages
    answers 0 succeeded patch --nodes m1 --yes
    request='"job": {"patch": {}}, "like": '$(rollcall rollout list -o json | jq '.items[0].rollout_id')
    rm "$SITE"/apt/tool_3_*
    index_packages
    call Task Plan "{$request}" >/dev/null
    fails 'FAILED_PRECONDITION*m3: no source of this machine offers tool=3' call Task Start "{$request, \"strict\": true}"

    # A downgrade in staging is refused without that request.
    install_shipped m1 --allow-downgrades tool=2
    fails 'FAILED_PRECONDITION*tool was downgraded from 3 to 2 on m1' call Task Start "{$request}"
}

expect_plan_to_name_a_held_package() {
    on m2 apt-mark hold app curl
    expect 'm2 app' eval "plan | jq -r '.plan.package_plans[] | select(.plan.held | length > 0) | .nodes + .plan.held | join(\" \")'"
    on m2 apt-mark unhold app curl
}

start_is_bound_to_its_plan_and_changes_only_versions() {
    local base id rollout
    base=$(rollcall group get app -o json | jq -r .target)
    daemon app 1.2
    expect_plan_to_name_a_held_package
    id=$(plan | jq -er .plan.plan_id)
    printf '%s\n' '[group]' 'name = "app.default"' '[policy]' 'auto_start = false' '[config]' 'port = 9' | rollcall group apply -f -
    fails 'ABORTED*differ from its plan' start "$id" after-a-change
    id=$(plan | jq -er .plan.plan_id)
    daemon app 2.0
    plan >"$CLIENT/plan"
    fails 'ABORTED*differ from its plan' start "$id" after-a-new-version
    id=$(jq -er .plan.plan_id "$CLIENT/plan")
    rollout=$(start "$id" once | jq -er .rollout.rollout_id)
    # With the pending port, the health check would fail.
    finishes app
    kill_leader
    expect "$rollout" eval "start $id once | jq -r .rollout.rollout_id"
    answers 0 'port = 9' group get app

    rollcall package download "$base" before --unpack
    rollcall package download "$(jq -r .plan.target "$CLIENT/plan")" after --unpack
    expect 'ident script_digest version' on m1 sh -c 'diff -r before after | grep -Ev "^(diff|---|[0-9])" | cut -c 3- | cut -d = -f 1 | tr -d " " | sort -u | xargs'
}

patcher_is_refused_a_forbidden_hop_a_downgrade_and_new_hooks() {
    local digest
    daemon app 3.0
    daemon app 4.0
    fails "FAILED_PRECONDITION*4.0 can't follow 2.0" plan '"to": "4.0"'
    fails 'FAILED_PRECONDITION*3.0 has no way back' plan
    fails 'PERMISSION_DENIED*takes a one-way hop' plan '"allow_one_way": true'
    fails 'PERMISSION_DENIED*is a downgrade' plan '"to": "1.1"'
    fails PERMISSION_DENIED call Rollout Undo '{"group": "app.default"}'
    digest=$(printf '0%.0s' {1..64})
    fails 'PERMISSION_DENIED*publisher' call Store CheckUpload \
        '{"offer": {"ident": "local/app/2.0/20300101000000", "format": "tar.zst", "contents": "'"$digest"'"}}'
    write_hook app undrain true
    fails group_hosts_peer on m1 env ROLLCALL_KEY="$KEY" rollcall upgrade app --pack ./app --yes
    daemon app 2.1
    expect '*stays pending*succeeded*' on m1 env ROLLCALL_KEY="$KEY" rollcall upgrade app --yes
    expect_running m3 app 2.1
}
