//! The HTTP port, and standard clients.

use rollcall_harness::secure::output_of;
use rollcall_proto::v1;
use rollcall_tls::InvitationKind;
use tokio::process::Command;

use super::access_cluster::AccessCluster;

#[tokio::test]
#[ignore = "needs curl or grpcurl"]
async fn secure_cluster_serves_probes_to_all_and_metrics_to_bearer_keys() {
    let cluster = AccessCluster::secure(1).await;
    let header =
        async |kind, arguments| format!("Authorization: Bearer {}", cluster.secret(kind, arguments).await.reveal());
    let viewer = header(InvitationKind::Key, "metrics --role viewer").await;
    let operator = header(InvitationKind::Key, "ci --role operator").await;
    let revoked = header(InvitationKind::Key, "former --role viewer").await;
    let invitation = header(InvitationKind::User, "ann --role admin").await;
    cluster.admin("key revoke former").await;
    for (scheme, header, code, text) in [
        ("http", "Accept: */*", 401, "`rollcall key create NAME --role viewer`"),
        ("https", "Accept: */*", 401, "`rollcall key create NAME --role viewer`"),
        ("http", &viewer, 401, "only over TLS"),
        ("https", &revoked, 401, "revoked"),
        ("https", &invitation, 401, "a person's invitation"),
        ("https", &viewer, 200, "rollcall_security_mode{mode=\"secure\"} 1"),
        ("https", &operator, 200, "rollcall_refused_calls_total{reason=\"key_revoked\"} 1"),
    ] {
        for (path, code, text) in [
            ("/metrics", code, text),
            ("/healthz", 200, "ok"),
            ("/readyz", 200, "ok"),
            ("/", 403, "`rollcall dashboard`"),
            ("/metrics/", 404, ""),
        ] {
            let answer = cluster.curl(0, scheme, path, &[header]).await;
            assert!(answer.0 == code && answer.1.contains(text), "{scheme} {path}: {answer:?} lacks {code} {text}");
        }
    }
    let page: v1::StatusPageResponse = cluster.local().call("Access/StatusPage", ()).await.unwrap();
    assert!(page.html.contains("<h2>Peers") && !page.html.contains("cluster secure"));
}

#[tokio::test]
#[ignore = "needs curl or grpcurl"]
async fn open_cluster_says_so_and_refuses_other_websites() {
    let cluster = AccessCluster::open(1).await;
    assert!(cluster.curl(0, "http", "/", &[]).await.1.contains("This cluster is open."));
    for (headers, code) in [
        (&["Host: proxy.test", "Authorization: Basic YTpi"][..], 200),
        (&["Sec-Fetch-Site: none"], 200),
        (&["Host: other.test", "Cookie: a=b"], 403),
        (&["Origin: http://other.test"], 403),
        (&["Host: other.test", "User-Agent: Prometheus/3.5.0", "Accept-Encoding: gzip"], 200),
        (&["Host: other.test", "User-Agent: Mozilla/5.0"], 403),
        (&["Host: other.test", "Accept-Language: en"], 403),
        (&["Host: localhost", "User-Agent: Mozilla/5.0", "Accept-Language: en"], 200),
    ] {
        for (path, code) in [("/", code), ("/metrics", code), ("/healthz", 200)] {
            assert_eq!(cluster.curl(0, "http", path, headers).await.0, code, "{path} {headers:?}");
        }
    }
}

#[tokio::test]
#[ignore = "needs curl or grpcurl"]
async fn grpcurl_and_curl_work_with_the_pem_files_before_and_after_a_rotation() {
    let cluster = AccessCluster::secure(1).await;
    let ann = cluster.login("ann", "ann --role viewer").await;
    let key = cluster.secret(InvitationKind::Key, "ci --role viewer").await.reveal();
    let (peer, header) = (&cluster.processes.peers[0], format!("Authorization: Bearer {key}"));
    let run = async |program: &str, arguments: &[&[&str]]| {
        let mut command = Command::new(program);
        command.current_dir(ann.credentials().path()).args(["--cacert", "ca.pem"]).args(arguments.concat());
        output_of(&mut command, "").await.unwrap()
    };
    let assert_both_work = async || {
        let who_am_i = [peer.grpc.as_str(), "rollcall.v1.AccessService/WhoAmI"];
        assert!(run("grpcurl", &[&["-cert", "cert.pem", "-key", "key.pem"], &who_am_i]).await.contains("\"ann\""));
        assert!(run("grpcurl", &[&["-H", &header], &who_am_i]).await.contains("\"ci\""));
        let metrics = format!("https://{}/metrics", peer.http);
        assert!(
            run("curl", &[&["-sS", "--noproxy", "*", "-H", &header, &metrics]]).await.contains("rollcall_sessions")
        );
    };
    assert_both_work().await;
    cluster.admin("cluster rotate-ca").await;
    assert_both_work().await;
    ann.run(&["whoami"]).await.unwrap();
    assert_both_work().await;
}
