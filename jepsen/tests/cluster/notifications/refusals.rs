//! What the leader does with each kind of refusal, and what `doctor` and `notify test` say about it.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;

use serde_json::{Value, json};

use super::receiver::{SECRET_PATH, SILENCE};
use super::{add, await_empty_queue, open_cluster, start_and_stop, try_add};
use crate::support::{done, eventually, get};
use crate::traced_cluster::{TracedCluster, assert_mentions};

pub fn listed(cluster: &TracedCluster, name: &str) -> Value {
    cluster.items("notify list").into_iter().find(|receiver| receiver["name"] == name).unwrap()
}

pub fn await_problem(cluster: &TracedCluster, name: &str, problem: &str) {
    eventually(problem, || (listed(cluster, name)["problem"] == problem).then_some(()));
}

pub fn test_problem(cluster: &TracedCluster, name: &str, timeout: &str) -> String {
    let output = cluster.run(&["notify", "test", name, "-o", "json", "--timeout", timeout]);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    serde_json::from_slice::<Value>(&output.stdout).unwrap()["problem"].as_str().unwrap().to_owned()
}

#[test]
fn refused_message_is_dropped_and_a_receiver_that_is_gone_is_disabled() {
    let cluster = open_cluster(1, &[]);
    let (strict, _) = add(&cluster, "strict", &["400 Bad Request\n\nunknown field"; 3]);
    let (slack, _) = add(&cluster, "slack --format slack", &["400 Bad Request\n\ninvalid_payload"]);
    let (gone, _) = add(&cluster, "gone", &["410 Gone"]);
    let (revoked, _) = add(&cluster, "revoked --format slack", &["404 Not Found\n\nno_service"]);
    start_and_stop(&cluster);

    for (name, receiver, attempts) in [("strict", &strict, 3), ("slack", &slack, 1)] {
        await_empty_queue(&cluster, name);
        let requests = receiver.requests();
        assert_eq!(requests.iter().filter(|request| request.id == requests[0].id).count(), attempts, "{name}");
        let listed = listed(&cluster, name);
        assert_eq!(json!([listed["missed_count"], listed["problem"]]), json!([1, null]), "{name}");
        assert_eq!(listed["delivered_count"], requests.len() - attempts, "{name}");
        assert!(requests.len() > attempts, "{name} gets the later messages");
    }
    assert_mentions(&get(&cluster.peers.machines[0], "/metrics"), &[r#"missed_messages{receiver="strict"} 1"#]);
    await_problem(&cluster, "gone", "it answers 410 Gone");
    await_problem(&cluster, "revoked", "it answers 404 Not Found: no_service");
    assert_mentions(&cluster.doctor(), &["400 Bad Request: unknown field", "it is disabled", "notify change gone"]);
    assert_eq!([gone.requests().len(), revoked.requests().len()], [1, 1]);

    assert_mentions(&crate::support::stderr(&cluster.run(&["notify", "test", "gone"])), &["it is disabled"]);
    cluster.cli("notify change gone --enable");
    await_empty_queue(&cluster, "gone");
    assert_eq!(
        listed(&cluster, "gone")["delivered_count"],
        listed(&cluster, "slack")["delivered_count"].as_u64().unwrap() + 1
    );
    assert_eq!(listed(&cluster, "revoked")["disabled"], true);
}

#[test]
fn test_waits_as_long_as_a_real_message() {
    let cluster = open_cluster(1, &[]);
    let _silent = add(&cluster, "silent", &[SILENCE]);
    let output = cluster.command().env("ROLLCALL_TIMEOUT", "10s").args(["notify", "test", "silent"]).output().unwrap();
    assert_mentions(&String::from_utf8(output.stdout).unwrap(), &["within 15 s"]);
}

#[test]
fn problem_is_the_present_one_in_the_receivers_words_without_secrets() {
    let cluster = open_cluster(1, &[]);
    let (receiver, _) = add(&cluster, "ops", &[]);
    let echo = format!("404 Not Found\n\n<p>Cannot POST /{SECRET_PATH}</p>");
    receiver.answer(std::iter::once("502 Bad Gateway".to_owned()).chain(vec![echo; 99]));
    let (counting, _) = add(&cluster, "counting", &[]);
    counting.answer((0..99).map(|number| format!("500 Internal Server Error\n\nrequest {number}")));
    start_and_stop(&cluster);

    let present = "it answers 404 Not Found: Cannot POST …";
    await_problem(&cluster, "ops", present);
    assert_mentions(&cluster.doctor(), &[present]);
    assert_eq!(test_problem(&cluster, "ops", "30s"), present);
    counting.await_requests(3);
    assert_eq!(listed(&cluster, "counting")["problem"], "it answers 500 Internal Server Error: request 0");

    add(&cluster, "silent", &[SILENCE]);
    assert_mentions(&test_problem(&cluster, "silent", "3s"), &["it gives no answer"]);
    let plain = TcpListener::bind("127.0.0.1:0").unwrap();
    done(&try_add(&cluster, "plain", &format!("https://{}/", plain.local_addr().unwrap())));
    let server = std::thread::spawn(move || {
        let (mut connection, _) = plain.accept().unwrap();
        connection.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").unwrap();
        // A connection that is closed with unread bytes is reset.
        drop(connection.read_to_end(&mut Vec::new()));
    });
    assert_eq!(test_problem(&cluster, "plain", "30s"), "it does not speak TLS on that port");
    server.join().unwrap();
}
