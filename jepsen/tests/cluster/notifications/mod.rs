//! Notifications from real peers. The browser test checks the signatures with the library of Standard Webhooks.

mod changes;
mod concerns;
mod mail;
pub mod mail_server;
pub mod receiver;
mod refusals;

use std::path::Path;
use std::process::Output;
use std::time::Duration;

use rollcall_tls::files::write_private;

use self::receiver::{Receiver, Request, SECRET_PATH, SILENCE};
use crate::support::secured::{assert_refused, run_with_input};
use crate::support::{Peers, done, eventually, fails};
use crate::traced_cluster::{TracedCluster, assert_mentions};

fn try_add(cluster: &TracedCluster, arguments: &str, url: &str) -> Output {
    run_with_input(cluster.command().args(["notify", "add"]).args(arguments.split(' ')), &format!("\u{feff}{url}\r\n"))
}

/// Adds a receiver, and returns it with its signing key.
fn add(cluster: &TracedCluster, arguments: &str, answers: &[&str]) -> (Receiver, String) {
    let receiver = Receiver::answering(answers);
    let key = done(&try_add(cluster, arguments, &receiver.url)).trim().to_owned();
    (receiver, key)
}

/// An open cluster whose peers name the key files `key-0` and so on, with a group that needs approvals.
pub fn open_cluster(peer_count: usize, options: &[&str]) -> TracedCluster {
    let mut peers = Peers::blank(0);
    for index in 0..peer_count {
        write_private(&peers.path().join(format!("key-{index}")), &"k".repeat(32)).unwrap();
        peers.machines.push(peers.new_machine());
        start_with_key(&mut peers, index, options);
    }
    peers.init();
    with_group(TracedCluster::on(peers, false))
}

/// Starts a peer of [`open_cluster`]. Without its key, it could send no message as the leader.
fn start_with_key(peers: &mut Peers, index: usize, options: &[&str]) {
    let file = peers.path().join(format!("key-{index}"));
    let options = [&["--notify-key-file", file.to_str().unwrap()], options].concat();
    peers.machines[index].start_with(&peers.programs, &options);
}

fn with_group(cluster: TracedCluster) -> TracedCluster {
    cluster.group("web", "approval_required = true");
    cluster
}

/// Causes two messages: `needs_approval` and `finished`.
fn start_and_stop(cluster: &TracedCluster) {
    cluster.cli(&format!("rollout stop {}", cluster.start("web", 1)));
}

fn kinds(requests: &[Request]) -> Vec<&str> {
    requests.iter().map(|request| request.body["type"].as_str().unwrap().trim_start_matches("rollcall.")).collect()
}

fn await_empty_queue(cluster: &TracedCluster, name: &str) {
    eventually("the queue is empty", || {
        cluster.items("notify list").iter().any(|it| it["name"] == name && it["pending_count"] == 0).then_some(())
    });
}

/// The files below `folder` that contain one of the secrets.
pub fn files_with(folder: &Path, secrets: &[&str]) -> Vec<String> {
    let mut grep = std::process::Command::new("grep");
    grep.args(["-rlF", "-D", "skip"]).args(secrets.iter().flat_map(|secret| ["-e", secret])).arg(folder);
    String::from_utf8(grep.output().unwrap().stdout).unwrap().lines().map(str::to_owned).collect()
}

#[test]
fn dead_receivers_delay_nothing_and_an_idle_cluster_writes_nothing() {
    let mut cluster = open_cluster(1, &["--log", "debug"]);
    let (elsewhere, (silent, _)) = (Receiver::answering(&[]), add(&cluster, "silent", &[SILENCE; 9]));
    let redirect = format!("307 Temporary Redirect\r\nlocation: {}", elsewhere.url);
    let (moved, _) = add(&cluster, "moved", &[redirect.as_str(); 99]);
    let (busy, _) = add(&cluster, "busy", &["429 Too Many Requests\r\nretry-after: 2"]);
    let (good, key) = add(&cluster, "good", &[]);
    let (other, _) = add(&cluster, "other --groups db.* --format slack", &[]);
    let (finished, _) = add(&cluster, "finished --kinds Finished,stuck-lock", &[]);
    cluster.release("web", 1, "", &[]);
    cluster.add_node(&["web"]);
    let id = cluster.start("web", 1);
    cluster.cli(&format!("rollout approve {id} --actor ben"));
    cluster.until_status(&id, "succeeded");

    let got = good.await_requests(3);
    assert_eq!(kinds(&got), ["needs_approval", "resolved", "finished"]);
    assert_eq!(got[0].body["data"]["command"], format!("rollcall rollout approve {id}"));
    assert_eq!(kinds(&finished.await_requests(1)), ["finished"]);
    assert!(silent.await_requests(1).iter().all(|request| request.id == got[0].id), "it is still at the first");
    let retried = busy.await_requests(3);
    assert_eq!([&retried[0].id, &retried[1].id, &retried[2].id], [&got[0].id, &got[0].id, &got[1].id]);
    assert!(retried[1].at - retried[0].at >= Duration::from_secs(2), "Retry-After is honoured");
    assert_mentions(
        &cluster.doctor(),
        &["receiver moved", "redirects are not followed", "needs_approval of web.default"],
    );
    assert_mentions(&String::from_utf8(cluster.run(&["notify", "test", "moved"]).stdout).unwrap(), &["307"]);

    cluster.cli("notify remove silent");
    ["good", "busy", "finished"].into_iter().for_each(|name| await_empty_queue(&cluster, name));
    let revision = cluster.json("notify list")["revision"].clone();
    moved.await_requests(moved.requests().len() + 1);
    assert_eq!(cluster.json("notify list")["revision"], revision, "a retry writes nothing");
    assert!(elsewhere.requests().is_empty() && other.requests().is_empty());

    cluster.cli("notify test other");
    assert_mentions(other.requests()[0].body["text"].as_str().unwrap(), &["a test message"]);
    cluster.cli(&format!("snapshot save {}", cluster.path("backup").display()));
    let printed = ["notify list", "events", "audit"].map(|command| cluster.json(command).to_string());
    std::fs::write(cluster.path("printed"), printed.concat() + &cluster.doctor()).unwrap();
    assert_eq!(files_with(cluster.peers.path(), &["receiver moved added"]).len(), 1, "the search finds what is there");
    assert_eq!(files_with(cluster.peers.path(), &[SECRET_PATH, key.trim_start_matches("whsec_")]), [""; 0]);
}

#[test]
fn next_leader_repeats_an_unanswered_message_with_a_key_that_it_fetched_later() {
    let mut cluster = with_group(TracedCluster::on(Peers::secure(3), true));
    let leader = cluster.leader();
    let late = (leader + 1) % 3;
    cluster.peers.machines[late].kill();
    let (receiver, key) = add(&cluster, "ops", &["200 OK", SILENCE]);
    cluster.peers.start(late);
    let key_files = |cluster: &TracedCluster, index: usize| {
        let files = std::fs::read_dir(cluster.peers.machines[index].dir.join("tls")).unwrap().flatten();
        files.filter(|file| file.file_name().to_string_lossy().starts_with("sealing-")).count()
    };
    eventually("the late peer has the key", || (key_files(&cluster, late) == 1).then_some(()));
    cluster.cli("cluster rotate-ca");

    start_and_stop(&cluster);
    start_and_stop(&cluster);
    receiver.await_requests(2);
    let leader = cluster.leader();
    cluster.peers.machines[leader].kill();
    let got = receiver.await_requests(7);
    // A slow election adds a message about the quorum.
    let expected = ["needs_approval", "resolved", "resolved", "finished", "needs_approval", "resolved", "finished"];
    assert_eq!(kinds(&got)[..7], expected);
    assert_eq!((&got[1].id, &got[1].body), (&got[2].id, &got[2].body));
    let survivor = (leader + 1) % 3;
    cluster.peers.local(survivor, &["notify", "test", "ops"]);
    assert_eq!(files_with(cluster.peers.path(), &[SECRET_PATH, key.trim_start_matches("whsec_")]), [""; 0]);

    let [backup, restored] = ["backup", "restored"].map(|name| cluster.path(name).display().to_string());
    cluster.cli(&format!("snapshot save {backup}"));
    let printed = cluster.cli(&format!("snapshot restore {backup} --data-dir {restored} --advertise 127.0.0.1:1"));
    assert_mentions(&printed, &["add again", "rollcall notify add ops --format json"]);
    cluster.cli("notify remove ops");
    eventually("the key is deleted", || (key_files(&cluster, survivor) == 0).then_some(()));
}

#[test]
fn open_cluster_needs_the_same_key_file_on_every_peer() {
    let url = Receiver::answering(&[]).url;
    assert_refused(&try_add(&TracedCluster::new(), "ops", &url), &["notify_key_file", "openssl rand"]);
    let cluster = open_cluster(3, &[]);
    let set_key = |text: &str| write_private(&cluster.path("key-2"), &text.repeat(32)).unwrap();
    let warnings = crate::support::stderr(&try_add(&cluster, "dev --format slack --groups web,wbe.*", &url));
    assert!(warnings.contains("no group matches \"wbe.*\"") && !warnings.contains("\"web"), "{warnings}");
    cluster.cli("notify remove dev");
    set_key("x");
    assert_refused(&try_add(&cluster, "ops", &url), &["lacks the key"]);
    set_key("k");
    let arguments = "ops --format slack --request-id once";
    assert_eq!(
        done(&try_add(&cluster, arguments, &url)),
        done(&try_add(&cluster, arguments, &url)),
        "a retry is answered"
    );
    assert_refused(&try_add(&cluster, "ops", &url), &["receiver_exists"]);
    assert!(!cluster.doctor().contains("receiver_key_missing"));
    set_key("x");
    assert_mentions(&cluster.doctor(), &["receiver_key_missing", "nothing to ops"]);
    for wrong in
        [try_add(&cluster, &format!("dev {url}"), ""), try_add(&cluster, &url, ""), try_add(&cluster, "dev", &url[7..])]
    {
        assert!(!wrong.status.success() && !crate::support::stderr(&wrong).contains(SECRET_PATH), "{wrong:?}");
    }
    assert_mentions(&fails(&try_add(&cluster, "dev --kinds pause", &url), 1), &["needs_approval, paused"]);
}

#[test]
fn doctor_names_the_messages_that_the_history_has_dropped() {
    let cluster = open_cluster(1, &["--history-revisions", "1"]);
    // The receiver's own failure becomes a problem, whose message would stay in the queue.
    let (receiver, _) = add(&cluster, "ops --kinds needs_approval,finished", &["503 Service Unavailable"; 999]);
    start_and_stop(&cluster);
    let mut number = 0;
    while cluster.run(&["events", "--since", "20", "--limit", "1"]).status.success() {
        (number..number + 40).for_each(|number| drop(cluster.cli(&format!("channel create c{number}"))));
        number += 40;
    }
    await_empty_queue(&cluster, "ops");
    assert_mentions(
        &cluster.doctor(),
        &["receiver_missed", "finished of web.default at revision", "needs_approval of"],
    );
    receiver.recover();
    start_and_stop(&cluster);
    await_empty_queue(&cluster, "ops");
    assert_eq!(cluster.items("notify list")[0]["delivered_count"], 3);
}
