//! `rollcall rollback` goes to a good release, and only once.

use std::io::Write as _;
use std::process::{Command, Output, Stdio};

use crate::support::fails;
use crate::traced_cluster::{TracedCluster, assert_mentions, ident};

/// Two members that run version 1 of three.
fn cluster() -> TracedCluster {
    let mut cluster = TracedCluster::new();
    cluster.group("web", "");
    (1..=3).for_each(|version| cluster.release("web", version, "", &[]));
    (0..2).for_each(|_| cluster.add_node_with(&["web"], |config| config.managed = true));
    cluster.roll("web", 1);
    cluster
}

fn assert_all_run_1(cluster: &TracedCluster) {
    let group = cluster.json("group get web");
    assert_eq!(group["target"], ident("web", 1));
    assert!(group["members"].as_array().unwrap().iter().all(|it| it["release"] == ident("web", 1)), "{group}");
}

/// Runs `rollback web --watch` on a terminal, and types the answer.
fn roll_back_on_a_terminal(cluster: &TracedCluster, answer: &str) -> Output {
    let rollcall = cluster.command();
    let words = std::iter::once(rollcall.get_program()).chain(rollcall.get_args());
    let line: String = words.map(|word| format!("'{}' ", word.display())).collect();
    let mut script = Command::new("script");
    script.envs(rollcall.get_envs().filter_map(|(key, value)| Some((key, value?))));
    script.args(["--quiet", "--return", "--command", &format!("{line} rollback web --watch"), "/dev/null"]);
    let mut child = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut keyboard = child.stdin.take().unwrap();
    writeln!(keyboard, "{answer}").unwrap();
    child.wait_with_output().unwrap()
}

#[test]
fn rollback_asks_on_a_terminal_and_a_restart_allows_no_second_one() {
    let mut cluster = cluster();
    cluster.roll("web", 2);
    cluster.cli("run --now --yes -- true");
    let change = format!("{} → {}", ident("web", 2), ident("web", 1));
    assert_mentions(
        &cluster.cli("rollback web --dry-run"),
        &[&change, "no data", "the later run", "can't be taken back"],
    );
    let declined = roll_back_on_a_terminal(&cluster, "n");
    assert_mentions(&String::from_utf8_lossy(&declined.stdout), &["[y/N]", "nothing was changed"]);
    assert_eq!((declined.status.code(), cluster.items("rollout history web").len()), (Some(1), 2));

    assert!(roll_back_on_a_terminal(&cluster, "y").status.success());
    cluster.cli("restart web --watch");
    assert_mentions(&fails(&cluster.run(&["rollback", "web"]), 1), &["already_so", "has taken web.default back"]);
    assert_all_run_1(&cluster);
}

#[test]
fn rollback_also_takes_back_the_unfinished_update_that_the_latest_one_has_replaced() {
    let mut cluster = cluster();
    cluster.group("web", "canary = 1");
    for version in 2..=3 {
        let id = cluster.start("web", version);
        cluster.until_status(&id, "awaiting_promotion");
    }
    cluster.cli("rollback web --watch");
    assert_all_run_1(&cluster);
}
