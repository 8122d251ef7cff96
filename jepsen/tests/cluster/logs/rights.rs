//! Who may read logs, and with whose rights the agent opens them.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};

use crate::support::secured::assert_refused;
use crate::support::{done, fails};
use crate::traced_cluster::{TracedCluster, assert_mentions};

#[test]
fn logs_need_an_operator_of_the_group() {
    let mut cluster = TracedCluster::secure();
    cluster.group("web", "");
    cluster.release("web", 1, "", &[("init", "echo prepared")]);
    cluster.add_node(&["web"]);
    cluster.roll("web", 1);
    let read_as = |name: &str, rights: &str| {
        let key = cluster.path(name).display().to_string();
        cluster.cli(&format!("key create {name} {rights} --out {key}"));
        cluster.run(&["--key", &key, "logs", "web", "--hook", "init"])
    };
    assert_mentions(&done(&read_as("web", "--role operator --groups web.*")), &["prepared"]);
    assert_refused(&read_as("db", "--role operator --groups db.*"), &["group_not_allowed"]);
    assert_refused(&read_as("viewer", "--role viewer"), &["role_missing"]);
}

#[test]
#[ignore = "needs root"]
fn named_file_is_opened_as_the_user_of_the_service() {
    let init = "echo status log_file=$SHARED/app.log";
    let mut cluster = TracedCluster::running(1, "", "[service]\nuser = 'nobody'", &[("init", init)]);
    let target = cluster.path("target");
    fs::write(&target, "words\n").unwrap();
    fs::set_permissions(&target, Permissions::from_mode(0o644)).unwrap();
    symlink(&target, cluster.path("app.log")).unwrap();
    assert_eq!(cluster.cli("logs web"), "node-1  app.log  words\n");

    fs::set_permissions(&target, Permissions::from_mode(0o640)).unwrap();
    let problem = |cluster: &TracedCluster| {
        let output = cluster.run(&["logs", "web"]);
        assert!(output.stdout.is_empty(), "{output:?}");
        fails(&output, 1)
    };
    assert_mentions(&problem(&cluster), &["as user nobody: Permission denied"]);

    // A release that runs as root lends no rights to the path that the earlier one has named.
    cluster.release("web", 2, "", &[]);
    cluster.roll("web", 2);
    assert_mentions(&problem(&cluster), &["as user nobody: Permission denied"]);

    cluster.release("web", 3, "", &[("init", init)]);
    cluster.roll("web", 3);
    assert_mentions(&problem(&cluster), &["root follows no link"]);
}
