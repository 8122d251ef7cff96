//! Each action, submitted as the page's own HTML says.

use std::io::Write as _;
use std::net::TcpStream;

use super::dashboard::{Dashboard, between};
use crate::support::{done, get};
use crate::traced_cluster::{TracedCluster, assert_mentions, ident};

const GROUP: &str = "rollout?group=web.default";

#[test]
fn each_action_appears_when_it_is_possible_and_does_what_its_command_does() {
    let mut cluster = TracedCluster::running(3, "", "", &[]);
    cluster.release("web", 2, "", &[("install", "[ $ROLLCALL_NODE != node-2 ] || exit 1")]);
    cluster.group("web", "approval_required = true\ncanary = 1\nauto_promote = false\nmax_unavailable = 2");
    let (ann, bob) = (Dashboard::of(&cluster, "ann"), Dashboard::of(&cluster, "bob"));
    let start = |cluster: &TracedCluster| {
        cluster.cli(&format!("rollout start web.default --to {} --actor ann", ident("web", 2))).trim().to_owned()
    };
    let denied = start(&cluster);
    assert_eq!([ann.actions(GROUP), bob.actions("")], [vec!["deny", "stop"], vec!["approve", "deny", "stop"]]);
    bob.act("", "deny");
    cluster.until_status(&denied, "denied");

    let id = start(&cluster);
    bob.act(GROUP, "approve");
    cluster.until_status(&id, "awaiting_promotion");
    assert_eq!(ann.actions(GROUP), ["pause", "promote", "promote_full", "rollback", "stop"]);
    let (old_pause, old_promote) = (ann.form(GROUP, "pause"), ann.form(GROUP, "promote"));
    bob.act(GROUP, "pause");
    bob.act(GROUP, "resume");
    assert_mentions(
        &ann.send("POST", "act", &old_promote),
        &[" 409 ", "Not done: rollcall rollout promote", "--reason because"],
    );
    assert_mentions(&ann.send("POST", "act", &old_pause), &[" 303 "]);
    ann.act(GROUP, "resume");
    ann.act(GROUP, "promote");
    cluster.until_status(&id, "paused");
    assert_eq!(ann.actions(GROUP), ["rollback", "retry", "skip", "stop"]);
    ann.act("node?name=node-2", "retry");
    cluster.until_status(&id, "paused");
    ann.act(GROUP, "skip");
    cluster.until_status(&id, "succeeded");
    assert_mentions(&ann.get(GROUP), &["<strong>bob</strong></td><td>approve</td>", "<td>skip <a", "because"]);

    for (action, offered) in
        [("hold", ["release", "out"]), ("out", ["release", "in"]), ("release", ["hold", "in"]), ("in", ["hold", "out"])]
    {
        ann.act("node?name=node-1", action);
        assert_eq!(ann.actions("node?name=node-1"), offered);
    }
    assert_eq!(
        (&cluster.events("node_taken_out")[0]["actor"], &cluster.events("node_held")[0]["reason"]),
        (&"ann".into(), &"because".into())
    );
    assert_eq!(ann.actions(&format!("rollout?id={denied}")), [""; 0]);
    assert_mentions(&ann.get(GROUP), &["rollcall rollback web.default"]);
    ann.act(GROUP, "undo");
    assert_eq!(cluster.status("web.default")["target"], ident("web", 1));
}

#[test]
fn repair_has_no_button_that_takes_back_the_update_before_it() {
    let mut cluster = TracedCluster::running(1, "", "", &[]);
    let ann = Dashboard::of(&cluster, "ann");
    cluster.release("web", 2, "", &[]);
    for offered in [&["rollback", "restart"][..], &["restart"]] {
        let id = cluster.start("web", 2);
        cluster.until_status(&id, "succeeded");
        assert_eq!(ann.actions(GROUP), offered);
    }
}

#[test]
fn page_shows_changed_keys_a_blocking_node_and_a_clean_abort() {
    let mut cluster = TracedCluster::running(3, "", "", &[]);
    let ann = Dashboard::of(&cluster, "ann");
    ann.act(GROUP, "restart");
    assert_eq!(cluster.until_status("web.default", "succeeded")["kind"], "restart");

    cluster.group("web", "approval_required = true\n[config]\npassword = 'hunter2'");
    let bob = Dashboard::of(&cluster, "bob");
    for text in [bob.get(""), bob.get(GROUP), cluster.cli("rollout status web.default")] {
        assert!(text.contains("password (new)") && !text.contains("hunter2"), "{text}");
    }
    bob.act(GROUP, "deny");

    // The second step never becomes healthy, so the abort cancels it.
    cluster.group("web", "approval_required = false\nmax_unavailable = 2");
    cluster.release("web", 2, "", &[("health-check", "[ $ROLLCALL_NODE != node-2 ] || exit 2")]);
    let id = cluster.start("web", 2);
    cluster.until_explained(&id, "node-2 to become healthy");
    cluster.cli(&format!("rollout abort {id}"));
    cluster.until_status(&id, "rolled_back");
    let page = ann.get(GROUP);
    assert!(page.contains("1.2 → 1.1") && !page.contains("Failures"), "{page}");

    cluster.release("web", 3, "", &[]);
    cluster.cli("node hold node-3");
    let id = cluster.start("web", 3);
    cluster.until_explained(&id, "it waits on node-3, which");
    let page = ann.get(GROUP);
    let tiles: Vec<&str> = page.split("<li class=\"member").filter(|tile| tile.contains("waits for it.")).collect();
    assert!(tiles.len() == 1 && between(tiles[0], "<a ", "</a>").ends_with("node-3"), "{page}");
    cluster.cli(&format!("rollout pause {id}"));
    cluster.cli(&format!("rollout abort {id}"));
    assert_mentions(&ann.get(GROUP), &["0 of 2 back"]);
    assert_mentions(&cluster.cli("rollout status web.default"), &["0 of 2 back"]);
}

#[test]
fn filters_are_in_the_url_and_a_peer_takes_no_action() {
    let cluster = TracedCluster::running(2, "", "", &[]);
    cluster.cli("node hold node-2 --actor ann --reason fan");
    (0..120).for_each(|number| drop(cluster.cli(&format!("channel create c{number}"))));
    let page = |path: &str| get(&cluster.peers.machines[0], path);
    for (path, shown, hidden) in [
        ("/nodes?condition=HELD", ">node-2<", ">node-1<"),
        ("/nodes?name=+NODE-1&group=web.default&from=99", ">node-1<", ">node-2<"),
        ("/nodes?name=N*-1&group=Web", ">node-1<", ">node-2<"),
        ("/rollout?group=web.default&standing=held", "name=node-2\">node-2</a><span", "name=node-1\">node-1</a><span"),
        ("/history?node=node-2&people=yes", "node held", "joined"),
        ("/history?kind=channel+created", "c119 created", "c19 created"),
        ("/node?name=node-2", "is held", "<form method"),
        ("/node?name=%3Cb%3E", " 404 ", "<b>"),
        ("/nodes?condition=odd", "none of away, unhealthy", "node-1"),
    ] {
        let html = page(path);
        assert!(html.contains(shown) && !html.contains(hidden), "{path}: {html}");
        assert_mentions(&html, &["content-security-policy: default-src 'none'; script-src 'self'"]);
    }
    let newest = page("/history?kind=channel_created");
    let older = page(&format!("/history?{}", between(&newest, "href=\"./history?", "\">Older").replace("&amp;", "&")));
    assert_eq!([newest, older].map(|html| html.matches(" created</td>").count()), [100, 20]);

    let mut connection = TcpStream::connect(&cluster.peers.machines[0].http).unwrap();
    let body = "action=release&node=node-2&revision=999";
    write!(connection, "POST /act HTTP/1.0\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
    assert_mentions(&std::io::read_to_string(connection).unwrap(), &[" 403 ", "read-only"]);
}

#[test]
fn run_is_approved_where_its_command_stands_and_offers_only_the_verbs_of_a_task() {
    let mut cluster = TracedCluster::new();
    cluster.group("web", "");
    cluster.release("web", 1, "", &[]);
    (0..2).for_each(|_| cluster.add_node_with(&["web"], |config| config.managed = true));
    cluster.roll("web", 1);
    cluster.group("web", "approval_required = true");
    let (ann, bob) = (Dashboard::of(&cluster, "ann"), Dashboard::of(&cluster, "bob"));
    let (go, result) = (cluster.path("go"), "echo hidden-$((6 * 7)); [ $ROLLCALL_NODE = node-2 ]");
    let body = format!("until [ -e {} ]; do sleep 0.05; done; {result}", go.display());
    done(&cluster.run(&["run", "--yes", "--no-watch", "--actor", "ann", "--", "sh", "-c", &body]));
    let id = cluster.items("rollout list")[0]["rollout_id"].as_str().unwrap().to_owned();
    let view = format!("rollout?id={id}");
    assert_eq!([ann.actions(&view), bob.actions("")], [["pause", "deny", "stop"]; 2]);
    assert!(!bob.actions(GROUP).contains(&"approve".to_owned()));
    assert_mentions(&bob.get(&view), &[result]);
    bob.act(&view, "approve");

    cluster.until_explained(&id, "is running");
    assert_eq!(ann.actions(&view), ["pause", "stop"]);
    assert_mentions(&ann.get(GROUP), &["1 updating"]);
    assert_mentions(&ann.get("nodes"), &["</span>running</span>"]);
    let metrics = get(&cluster.peers.machines[0], "/metrics");
    assert_mentions(&metrics, &["rollcall_token_held_seconds{group=\"web.default\",node=\"node-1\"}"]);
    cluster.touch("go");
    cluster.until_status(&id, "paused");
    assert_eq!(ann.actions(&view), ["retry", "skip", "stop"]);
    ann.act("node?name=node-1", "retry");
    cluster.until_status(&id, "paused");
    ann.act(&view, "skip");
    cluster.until_status(&id, "succeeded");
    let page = ann.get(&view);
    assert_mentions(&page, &["while running: <strong>the command failed", "exit code 0", "class=\"timeline\""]);
    assert!(!page.contains("hidden-42") && !page.contains("installing"), "{page}");
}

#[test]
fn mistyped_filter_keeps_its_form() {
    let cluster = TracedCluster::running(1, "", "", &[]);
    for (path, typed) in [
        ("/nodes?group=a+b", "a b"),
        ("/nodes?name=node&condition=odd", "node"),
        ("/history?rollout=seven", "seven"),
        ("/updates?label=zone", "zone"),
        ("/updates?node=nod-1", "nod-1"),
    ] {
        assert_mentions(&get(&cluster.peers.machines[0], path), &["role=\"search\"", &format!("value=\"{typed}\"")]);
    }
}

#[test]
fn read_only_page_names_the_filters_that_it_cannot_apply() {
    let cluster = TracedCluster::running(1, "", "", &[]);
    let page = |path: &str| get(&cluster.peers.machines[0], path);
    assert_mentions(
        &page("/updates?package=openssl&kind=security"),
        &["Not applied: “Packages”, “Class”.", "read-only"],
    );
    assert!(!page("/updates?node=node-1&by=machine").contains("Not applied"));
}

#[test]
fn two_builds_of_one_version_can_be_told_apart() {
    let mut cluster = TracedCluster::running(2, "max_unavailable = 2", "", &[]);
    let page = |cluster: &TracedCluster, path: &str| get(&cluster.peers.machines[0], path);
    assert!(!page(&cluster, "/nodes").contains("build"));
    cluster.release("web", 2, "", &[]);
    let second = "acme/web/1.1/20260202000000";
    let folder = cluster.path("depot").join(second);
    std::fs::rename(cluster.path("depot").join(ident("web", 2)), &folder).unwrap();
    std::fs::write(folder.join("rollcall.toml"), format!("ident = '{second}'")).unwrap();
    cluster.cli("node hold node-2");
    let id = cluster.cli(&format!("rollout start web --to {second}")).trim().to_owned();
    cluster.until_explained(&id, "it waits on node-2, which");

    let [old, new] = ["1.1 (build 20260101000000)", "1.1 (build 20260202000000)"];
    assert_mentions(&page(&cluster, "/nodes"), &[old, new]);
    assert_mentions(&page(&cluster, "/"), &[old, &format!("update to {new}")]);
    let phrases = [format!("old: {old}"), format!("{old} → {new}"), format!("update to {old}")];
    assert_mentions(&page(&cluster, &format!("/{GROUP}&name=node-2")), &phrases.each_ref().map(String::as_str));
}
