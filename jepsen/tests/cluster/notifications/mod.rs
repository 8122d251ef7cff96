//! Notifications from real peers. The browser test checks the signatures with the library of Standard Webhooks.

mod receiver;

use std::path::Path;
use std::process::Output;
use std::time::Duration;

use rollcall_tls::files::write_private;

use self::receiver::{Receiver, Request, SECRET_PATH, SILENCE};
use crate::site::{Site, assert_mentions};
use crate::support::secured::{assert_refused, run_with_input};
use crate::support::{Peers, done, eventually, fails};

fn try_add(site: &Site, arguments: &str, url: &str) -> Output {
    run_with_input(site.command().args(["notify", "add"]).args(arguments.split(' ')), &format!("\u{feff}{url}\r\n"))
}

/// Adds a receiver, and returns it with its signing key.
fn add(site: &Site, arguments: &str, answers: &[&str]) -> (Receiver, String) {
    let receiver = Receiver::answering(answers);
    let key = done(&try_add(site, arguments, &receiver.url)).trim().to_owned();
    (receiver, key)
}

/// An open cluster whose peers name the key files `key-0` and so on, with a group that needs approvals.
fn open_site(peer_count: usize, options: &[&str]) -> Site {
    let mut peers = Peers::blank(0);
    for index in 0..peer_count {
        let file = peers.path().join(format!("key-{index}"));
        write_private(&file, &"k".repeat(32)).unwrap();
        peers.machines.push(peers.new_machine());
        peers.machines[index]
            .start_with(&peers.programs, &[&["--notify-key-file", file.to_str().unwrap()], options].concat());
    }
    peers.init();
    with_group(Site::on(peers, false))
}

fn with_group(site: Site) -> Site {
    site.group("web", "approval_required = true");
    site
}

/// Causes two messages: `needs_approval` and `finished`.
fn start_and_stop(site: &Site) {
    site.cli(&format!("rollout stop {}", site.start("web", 1)));
}

fn kinds(requests: &[Request]) -> Vec<&str> {
    requests.iter().map(|request| request.body["type"].as_str().unwrap().trim_start_matches("rollcall.")).collect()
}

fn await_empty_queue(site: &Site, name: &str) {
    eventually("the queue is empty", || {
        site.items("notify list").iter().any(|it| it["name"] == name && it["pending_count"] == 0).then_some(())
    });
}

/// The files below `folder` that contain one of the secrets.
fn files_with(folder: &Path, secrets: &[&str]) -> Vec<String> {
    let mut grep = std::process::Command::new("grep");
    grep.args(["-rlF", "-D", "skip"]).args(secrets.iter().flat_map(|secret| ["-e", secret])).arg(folder);
    String::from_utf8(grep.output().unwrap().stdout).unwrap().lines().map(str::to_owned).collect()
}

#[test]
fn dead_receivers_delay_nothing_and_an_idle_cluster_writes_nothing() {
    let mut site = open_site(1, &["--log", "debug"]);
    let (elsewhere, (silent, _)) = (Receiver::answering(&[]), add(&site, "silent", &[SILENCE; 9]));
    let redirect = format!("307 Temporary Redirect\r\nlocation: {}", elsewhere.url);
    let (moved, _) = add(&site, "moved", &[redirect.as_str(); 99]);
    let (busy, _) = add(&site, "busy", &["429 Too Many Requests\r\nretry-after: 2"]);
    let (good, key) = add(&site, "good", &[]);
    let (other, _) = add(&site, "other --groups db.* --format slack", &[]);
    let (finished, _) = add(&site, "finished --kinds Finished,stuck-lock", &[]);
    site.release("web", 1, "", &[]);
    site.add_node(&["web"]);
    let id = site.start("web", 1);
    site.cli(&format!("rollout approve {id} --actor ben"));
    site.until_status(&id, "succeeded");

    let got = good.await_requests(2);
    assert_eq!(kinds(&got), ["needs_approval", "finished"]);
    assert_eq!(got[0].body["data"]["command"], format!("rollcall rollout approve {id}"));
    assert_eq!(kinds(&finished.await_requests(1)), ["finished"]);
    assert!(silent.await_requests(1).iter().all(|request| request.id == got[0].id), "it is still at the first");
    let retried = busy.await_requests(3);
    assert_eq!([&retried[0].id, &retried[1].id, &retried[2].id], [&got[0].id, &got[0].id, &got[1].id]);
    assert!(retried[1].at - retried[0].at >= Duration::from_secs(2), "Retry-After is honoured");
    assert_mentions(&site.doctor(), &["receiver moved", "redirects are not followed", "needs_approval of web.default"]);
    assert_mentions(&String::from_utf8(site.run(&["notify", "test", "moved"]).stdout).unwrap(), &["307"]);

    site.cli("notify remove silent");
    ["good", "busy", "finished"].into_iter().for_each(|name| await_empty_queue(&site, name));
    let revision = site.json("notify list")["revision"].clone();
    moved.await_requests(moved.requests().len() + 1);
    assert_eq!(site.json("notify list")["revision"], revision, "a retry writes nothing");
    assert!(elsewhere.requests().is_empty() && other.requests().is_empty());

    site.cli("notify test other");
    assert_mentions(other.requests()[0].body["text"].as_str().unwrap(), &["a test message"]);
    site.cli(&format!("snapshot save {}", site.path("backup").display()));
    let printed = ["notify list", "events", "audit"].map(|command| site.json(command).to_string());
    std::fs::write(site.path("printed"), printed.concat() + &site.doctor()).unwrap();
    assert_eq!(files_with(site.peers.path(), &["receiver moved added"]).len(), 1, "the search finds what is there");
    assert_eq!(files_with(site.peers.path(), &[SECRET_PATH, key.trim_start_matches("whsec_")]), [""; 0]);
}

#[test]
fn next_leader_repeats_an_unanswered_message_with_a_key_that_it_fetched_later() {
    let mut site = with_group(Site::on(Peers::secure(3), true));
    let leader = site.leader();
    let late = (leader + 1) % 3;
    site.peers.machines[late].kill();
    let (receiver, key) = add(&site, "ops", &["200 OK", SILENCE]);
    site.peers.start(late);
    let key_files = |site: &Site, index: usize| {
        let files = std::fs::read_dir(site.peers.machines[index].dir.join("tls")).unwrap().flatten();
        files.filter(|file| file.file_name().to_string_lossy().starts_with("sealing-")).count()
    };
    eventually("the late peer has the key", || (key_files(&site, late) == 1).then_some(()));
    site.cli("cluster rotate-ca");

    start_and_stop(&site);
    start_and_stop(&site);
    receiver.await_requests(2);
    let leader = site.leader();
    site.peers.machines[leader].kill();
    let got = receiver.await_requests(5);
    assert_eq!(kinds(&got), ["needs_approval", "finished", "finished", "needs_approval", "finished"]);
    assert_eq!((&got[1].id, &got[1].body), (&got[2].id, &got[2].body));
    let survivor = (leader + 1) % 3;
    site.peers.local(survivor, &["notify", "test", "ops"]);
    assert_eq!(files_with(site.peers.path(), &[SECRET_PATH, key.trim_start_matches("whsec_")]), [""; 0]);

    let [backup, restored] = ["backup", "restored"].map(|name| site.path(name).display().to_string());
    site.cli(&format!("snapshot save {backup}"));
    let printed = site.cli(&format!("snapshot restore {backup} --data-dir {restored} --advertise 127.0.0.1:1"));
    assert_mentions(&printed, &["add again", "rollcall notify add ops --format json"]);
    site.cli("notify remove ops");
    eventually("the key is deleted", || (key_files(&site, survivor) == 0).then_some(()));
}

#[test]
fn open_cluster_needs_the_same_key_file_on_every_peer() {
    let url = Receiver::answering(&[]).url;
    assert_refused(&try_add(&Site::new(), "ops", &url), &["notify_key_file", "openssl rand"]);
    let site = open_site(3, &[]);
    let set_key = |text: &str| write_private(&site.path("key-2"), &text.repeat(32)).unwrap();
    let warnings = crate::support::stderr(&try_add(&site, "dev --format slack --groups web,wbe.*", &url));
    assert!(warnings.contains("no group matches \"wbe.*\"") && !warnings.contains("\"web"), "{warnings}");
    site.cli("notify remove dev");
    set_key("x");
    assert_refused(&try_add(&site, "ops", &url), &["lacks the key"]);
    set_key("k");
    let arguments = "ops --format slack --request-id once";
    assert_eq!(done(&try_add(&site, arguments, &url)), done(&try_add(&site, arguments, &url)), "a retry is answered");
    assert_refused(&try_add(&site, "ops", &url), &["receiver_exists"]);
    assert!(!site.doctor().contains("receiver_key_missing"));
    set_key("x");
    assert_mentions(&site.doctor(), &["receiver_key_missing", "nothing to ops"]);
    for wrong in [try_add(&site, &format!("dev {url}"), ""), try_add(&site, &url, ""), try_add(&site, "dev", &url[7..])]
    {
        assert!(!wrong.status.success() && !crate::support::stderr(&wrong).contains(SECRET_PATH), "{wrong:?}");
    }
    assert_mentions(&fails(&try_add(&site, "dev --kinds pause", &url), 1), &["needs_approval, paused"]);
}

#[test]
fn doctor_names_the_messages_that_the_history_has_dropped() {
    let site = open_site(1, &["--history-revisions", "1"]);
    let (receiver, _) = add(&site, "ops", &["503 Service Unavailable"; 999]);
    start_and_stop(&site);
    let mut number = 0;
    while site.run(&["events", "--since", "20", "--limit", "1"]).status.success() {
        (number..number + 40).for_each(|number| drop(site.cli(&format!("channel create c{number}"))));
        number += 40;
    }
    await_empty_queue(&site, "ops");
    assert_mentions(&site.doctor(), &["receiver_missed", "finished of web.default at revision", "needs_approval of"]);
    receiver.recover();
    start_and_stop(&site);
    await_empty_queue(&site, "ops");
    assert_eq!(site.items("notify list")[0]["delivered_count"], 2);
}
