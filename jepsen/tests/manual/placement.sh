# shellcheck shell=bash
# Gives the example nodes the labels that docs/how-it-works/budgets.md uses, and lets them be drained.

# relabel NUMBER SHARD ZONE: restarts the node's agent with these labels.
relabel() {
    crash "node-$1"
    { echo 'managed = true'; echo "labels = { shard = '$2', zone = '$3' }"; cat node.toml.plain; } >node.toml
    start_node "$1"
    eventually holds ".labels.shard == \"$2\" and .services[0].member.health == \"healthy\"" node get "node-$1"
}

lose_node_3() {
    policy 'stale_after = "500ms"'
    crash node-3
    eventually holds '.services[0].member.health == "unknown"' node get node-3
}

break_node_1() {
    touch node-1/svc/hello.default/data/broken
    eventually holds '.services[0].member.health == "critical"' node get node-1
}

cp node.toml node.toml.plain
./make-release 1.1.0
relabel 1 a east && relabel 2 a west && relabel 3 b west
