//! Members that serve although their check warns, because a neighbour is dead.

use serde_json::json;

use super::{nodes, release, set_hook};
use crate::caller::Caller;
use crate::traced_cluster::{assert_mentions, steps};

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
    assert_eq!(cluster.trace("web drain"), Vec::<String>::new());
    let chain = cluster.json(&format!("explain {id}"));
    let last = chain["chain"][0]["advice"].as_array().unwrap().last().unwrap();
    assert_eq!((&last["action"], &last["gives_up"]), (&json!("let_go"), &json!("availability")), "{chain}");

    cluster.cli("node let-go node-2 --reason agreed");
    let status = cluster.until_status(&id, "succeeded");
    assert!(steps(&status, "phase").contains(&json!("succeeded")), "{status}");
    assert_eq!(cluster.events("node_let_go")[0]["reason"], "agreed");
}
