# Each `is_…_alone` succeeds if the server with the process $ROLLCALL_PID is known to have no partner on another machine.
# It asks only its own machine's server. The agent appends the call.
# shellcheck shell=sh

PATH=$PATH:/snap/bin

ask() { timeout 5 "$@" 2>/dev/null; }
is_one_line() { [ "$(grep -c .)" = 1 ]; }

# A sealed server has lost its connections, so they prove nothing then.
is_vault_alone() {
    tr '\0' '\n' <"/proc/$ROLLCALL_PID/cmdline" | grep -qx server || return 0
    # The port for the other servers follows that of the API.
    api=$(printf '%s\n' "$ROLLCALL_LISTEN" | tr ' ' '\n' | sed 's/^0\.0\.0\.0/127.0.0.1/; s/^\[::\]/127.0.0.1/' | sort -t : -k 2n | sed q)
    # A process that its file has given a capability hides that file, also from its own user.
    program=/proc/$ROLLCALL_PID/exe
    [ -x "$program" ] || program=$(tr '\0' '\n' <"/proc/$ROLLCALL_PID/cmdline" | sed q)
    for scheme in https http; do
        state=$(ask "$program" status -address="$scheme://$api" -tls-skip-verify -format=json | tr -d ' \n')
        case $state in
            *'"ha_enabled":false'*) return 0 ;;
            *'"sealed":false'*'"is_self":true'*) ! has_connection $((${api##*:} + 1)); return ;;
        esac
    done
    return 1
}

has_connection() {
    cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk -v port="$(printf ':%04X$' "$1")" '
        $4 == "01" && ($2 ~ port || $3 ~ port) { is_found = 1 }
        END { exit !is_found }'
}

is_swarm_alone() {
    if state=$(ask docker --context default info --format '{{.Swarm.LocalNodeState}} {{.Swarm.Nodes}}'); then
        case $state in inactive* | "active 1") return 0 ;; " "*) ;; *) return 1 ;; esac
    fi
    [ ! -e /var/lib/docker/swarm/state.json ]
}

is_nomad_alone() {
    ask nomad server members | sed '1d; /^$/,$d' | is_one_line || return
    clients=$(ask nomad node status -quiet) && [ "$(printf '%s\n' "$clients" | grep -c .)" -le 1 ]
}

is_kubernetes_alone() {
    case $ROLLCALL_UNIT/$(cat "/proc/$ROLLCALL_PID/comm") in
        snap.microk8s.*) set -- microk8s kubectl ;;
        snap.k8s.*) set -- k8s kubectl ;;
        k3s* | */k3s*) set -- k3s kubectl --kubeconfig /etc/rancher/k3s/k3s.yaml ;;
        *) set -- kubectl --kubeconfig /etc/kubernetes/admin.conf ;;
    esac
    ask "$@" get nodes --output name | is_one_line
}

is_ceph_alone() {
    case $ROLLCALL_UNIT in snap.microceph.*) set -- microceph.ceph ;; *) set -- ceph ;; esac
    ask "$@" node ls | sed -n 's/^ \{8\}"\(.*\)": \[$/\1/p' | sort -u | is_one_line
}

is_pacemaker_alone() { ask crm_node --list | is_one_line; }

# Without its main unit, the folder is empty.
is_proxmox_alone() { [ "$ROLLCALL_UNIT" = pve-cluster.service ] && [ ! -e /etc/pve/corosync.conf ]; }
