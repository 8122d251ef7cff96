//! Who may upload and download stored releases.

use rollcall_harness::api::channel;
use rollcall_jepsen::store::{download, upload};
use rollcall_proto::v1;

use super::access_cluster::{AccessCluster, Holder, outcome};

const APP: &str = "acme/app/1/20260101000000";
const DB: &str = "acme/db/1/20260101000000";

#[tokio::test]
async fn publishers_upload_for_their_groups_and_nodes_fetch_for_theirs() {
    let cluster = AccessCluster::secure(2).await;
    for name in ["app", "db"] {
        let spec = v1::GroupSpec {
            name: format!("{name}.default"),
            package: Some(format!("acme/{name}")),
            ..Default::default()
        };
        assert_eq!(
            cluster.local().outcome("Group/Apply", v1::ApplyGroupRequest { spec: Some(spec), options: None }).await,
            "ok"
        );
    }
    let connect = async |peer: usize, holder: &Holder| {
        channel(&cluster.processes.peers[peer].grpc, Some(&cluster.connector(Some(holder)).await)).unwrap()
    };
    let operator = connect(0, &cluster.person("oli --role operator").await).await;
    let publisher = connect(1, &cluster.person("pat --role operator,publisher --groups app.*").await).await;
    let admin = connect(0, &cluster.person("ada --role admin").await).await;
    assert_eq!(outcome(upload(operator.clone(), APP, b"app").await), "role_missing");
    assert_eq!(outcome(upload(publisher.clone(), DB, b"db").await), "group_not_allowed");
    assert_eq!(upload(publisher.clone(), APP, b"app").await.unwrap().stored.unwrap().uploader, "pat");
    upload(admin, DB, b"db").await.unwrap();
    assert_eq!(outcome(upload(publisher, DB, b"db").await), "group_not_allowed", "although it is stored");
    assert_eq!(download(operator, DB, 0).await.unwrap(), b"db");

    let key = cluster.node(1).await;
    let (node, client) = (connect(1, &key).await, cluster.tls(0, Some(&key)).await);
    assert_eq!(outcome(download(node.clone(), APP, 0).await), "package_not_allowed");
    let _session = client.session_in(1, &["app.default"]).await.unwrap();
    assert_eq!(download(node.clone(), APP, 0).await.unwrap(), b"app");
    assert_eq!(outcome(download(node.clone(), "acme/app/2/20260101000000", 0).await), "not_stored");
    for foreign in [DB, "acme/db/2/20260101000000"] {
        assert_eq!(outcome(download(node.clone(), foreign, 0).await), "package_not_allowed");
    }
    let listed: v1::ListStoredResponse = client.call("Store/List", ()).await.unwrap();
    assert_eq!(listed.releases.iter().map(|it| it.ident.as_str()).collect::<Vec<_>>(), [APP]);
    cluster.admin("key create ci --role Operator,publisher").await;
    assert_eq!(cluster.items("key list --kind bearer").await[0]["roles"], serde_json::json!(["operator", "publisher"]));
}
