//! Members that serve although their check warns, because a neighbour is dead.

use serde_json::{Value, json};

use super::{nodes, release, set_hook};
use crate::caller::Caller;
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// The action of the last advice on a rollout, and what it gives up.
fn last_advice(cluster: &TracedCluster, id: &str) -> Value {
    let answer = cluster.json(&format!("explain {id}"));
    let last = answer["chain"][0]["advice"].as_array().unwrap().last().unwrap();
    json!([last["action"], last["gives_up"]])
}

#[test]
fn last_member_that_serves_stops_only_when_an_operator_lets_it_go() {
    let mut cluster = nodes(2, &["web"]);
    release(&cluster, "web", 2, "", &[("health-check", "")]);
    cluster.agent(1).kill().unwrap();
    cluster.until_explained("node-1", "isn't connected");
    set_hook(&cluster, 2, "web", "health-check", "echo degraded; exit 1");
    cluster.until_member(2, "web", 1, "warning");

    let _caller = Caller::start(&cluster, 2, &[], "true");
    cluster.until_explained("node-2", "node-1 not known healthy");
    assert_mentions(&cluster.explain("node-2"), &["start the agent of node-1", "rollcall node let-go node-2"]);
    cluster.cli("token revoke node-2");

    cluster.cli("node out node-1");
    let id = cluster.start("web", 2);
    cluster.until_explained(&id, "keeps a majority");
    assert_eq!(last_advice(&cluster, &id), json!(["waive_majority", "majority"]));
    cluster.cli("node in node-1");
    assert_eq!(last_advice(&cluster, &id), json!(["let_go", "availability"]));
    assert_eq!(cluster.trace("web drain"), Vec::<String>::new());

    cluster.cli("node let-go node-2 --reason agreed");
    cluster.until_member(2, "web", 2, "healthy");
    assert_eq!(cluster.events("node_let_go")[0]["reason"], "agreed");
}
