//! Changes of a receiver and of the cluster's name, in a secure cluster.

use rollcall_tls::files::write_private;
use serde_json::json;

use super::receiver::{Receiver, SECRET_PATH};
use super::{add, await_empty_queue, files_with, start_and_stop, try_add, with_group};
use crate::support::secured::{assert_refused, run_with_input};
use crate::support::{done, eventually};
use crate::traced_cluster::{TracedCluster, assert_mentions};

const TOKEN: &str = "t0ken-91c2e5";

#[test]
fn changed_receiver_keeps_its_messages_which_name_the_cluster_and_link_to_their_subject() {
    let cluster = with_group(TracedCluster::secure());
    let change = |arguments: &str, input: &str| {
        run_with_input(cluster.command().args(["notify", "change", "ops"]).args(arguments.split(' ')), input)
    };
    let header = cluster.path("header");
    write_private(&header, &format!("Authorization: Bearer {TOKEN}\r\n")).unwrap();
    let refusal = format!("401 Unauthorized\r\nretry-after: 3600\n\n{TOKEN} has expired");
    let (old, _) = add(&cluster, &format!("ops --header-file {}", header.display()), &[&refusal]);
    std::fs::remove_file(header).unwrap();
    cluster.cli("cluster set --name prod&co --page-url https://ops.test/rollcall");
    let status = cluster.json("cluster status");
    assert_eq!(json!([status["cluster_name"], status["page_url"]]), json!(["prod&co", "https://ops.test/rollcall/"]));
    start_and_stop(&cluster);

    let first = old.await_requests(1).remove(0);
    let link = format!("https://ops.test/rollcall/rollout?id={}", first.body["data"]["rollout_id"].as_str().unwrap());
    assert_eq!(first.headers["authorization"], format!("Bearer {TOKEN}"));
    assert_eq!(json!([first.body["data"]["cluster_name"], first.body["data"]["url"]]), json!(["prod&co", link]));
    eventually("the refusal is logged", || cluster.cli("notify list").contains("… has expired").then_some(()));
    assert_eq!(cluster.items("notify list")[0]["header_name"], "authorization");

    let new = Receiver::answering(&[]);
    assert_refused(&change("--url-file -", &new.url), &["another server"]);
    let moving = "--url-file - --no-header --format slack --request-id once";
    assert_eq!(done(&change(moving, &new.url)), done(&change(moving, &new.url)), "a retry is answered");
    await_empty_queue(&cluster, "ops");
    let repeated = new.requests().remove(0);
    assert_eq!((&repeated.id, repeated.headers.get("authorization")), (&first.id, None));
    assert_mentions(repeated.body["text"].as_str().unwrap(), &["Rollcall (prod&amp;co): ", &format!("Page: {link}")]);

    done(&cluster.run(&["cluster", "set", "--page-url", ""]));
    assert_refused(&change("--format json", ""), &["--new-signing-key"]);
    let key =
        done(&change("--format json --new-signing-key --header-file - --kinds paused", &format!("X-Key: {TOKEN}")));
    cluster.cli("notify test ops");
    let test = new.requests().pop().unwrap();
    assert!(test.headers["x-key"] == TOKEN && test.headers.contains_key("webhook-signature"), "{test:?}");
    assert_eq!(json!([test.body["data"]["cluster_name"], test.body["data"]["url"]]), json!(["prod&co", null]));
    assert_eq!(cluster.items("notify list")[0]["kinds"], json!(["paused"]));
    assert_eq!(
        files_with(cluster.peers.path(), &[SECRET_PATH, TOKEN, key.trim().trim_start_matches("whsec_")]),
        [""; 0]
    );
}

#[test]
fn repeated_add_changes_nothing_and_makes_no_key() {
    let cluster = TracedCluster::secure();
    let url = Receiver::answering(&[]).url;
    let key_file = cluster.path("signing.key");
    let to_file = format!("pager --kinds paused,blocked --out {}", key_file.display());
    let commands = [
        ("ops", url.as_str()),
        (&to_file, &url),
        ("chat --format slack --groups web,db", &url),
        ("mail --mail-to ops@example.org", "smtp://127.0.0.1:1"),
    ];
    commands.iter().for_each(|(arguments, url)| drop(done(&try_add(&cluster, arguments, url))));
    let stored = || (cluster.json("notify list")["items"].clone(), std::fs::read(&key_file).unwrap());
    let before = stored();

    for (arguments, url) in commands {
        let printed = done(&try_add(&cluster, arguments, url));
        assert!(printed.contains("has these settings already") && !printed.contains("whsec_"), "{printed}");
    }
    let other_key = cluster.path("other.key");
    write_private(&other_key, &format!("whsec_{}", "A".repeat(32))).unwrap();
    for (arguments, url) in [
        ("ops", format!("{url}2")),
        ("ops --kinds paused", url.clone()),
        ("ops --groups web", url.clone()),
        ("ops --format slack", url.clone()),
        (&format!("ops --signing-key-file {}", other_key.display()), url.clone()),
        ("mail --mail-to dev@example.org", "smtp://127.0.0.1:1".to_owned()),
    ] {
        assert_refused(&try_add(&cluster, arguments, &url), &["receiver_exists"]);
    }
    assert_eq!((stored(), cluster.events("receiver_added").len()), (before, commands.len()));
}
