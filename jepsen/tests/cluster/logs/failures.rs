//! With the CLI alone, a person finds the causes of four failures.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use crate::support::done;
use crate::traced_cluster::{TracedCluster, assert_mentions, ident, steps};

const MASKED_URL: &str = "postgres://app:***@db/shop";

/// No interface has the address, so the server fails at once. It says why only in its own log file.
fn pack_redis_with_a_wrong_address(cluster: &TracedCluster) {
    let depot = cluster.path("depot");
    let port = format!("port={}", rollcall_jepsen::ports::free_port().unwrap());
    let logs = cluster.path("redis-logs");
    fs::create_dir(&logs).unwrap();
    fs::set_permissions(&logs, Permissions::from_mode(0o777)).unwrap();
    let options = &format!("options=bind 192.0.2.1\nlogfile {}/redis.log", logs.display());
    let pack = ["pack", "redis-cluster", &ident("redis", 1), "--depot", depot.to_str().unwrap()];
    done(&cluster.run(&[&pack[..], &["--set", "host=127.0.0.1", "--set", &port, "--set", options]].concat()));
}

#[test]
#[ignore = "needs root and database servers"]
fn status_and_logs_explain_four_failures() {
    let mut cluster = TracedCluster::new();
    pack_redis_with_a_wrong_address(&cluster);
    cluster.release("crash", 1, "", &[("run", "echo 'panic: no such table' >&2; exit 3"), ("health-check", "exit 2")]);
    let run = "echo 'cannot reach postgres://app:sesame@db/shop'; exec sleep 1000";
    let check = "until [ -s logs/run.log ]; do sleep 0.01; done; echo 'curl: (22) 503'; exit 2";
    cluster.release("sick", 1, "", &[("run", run), ("health-check", check)]);
    let install = "echo migrating; echo 'postgres://app:sesame@db/shop has no column price'; exit 1";
    cluster.release("broken", 1, "[hooks.install]\nretries = 0", &[("install", install)]);
    let failures = [
        ("sick", "healthy_deadline", "", format!("cannot reach {MASKED_URL}"), "run.log cannot reach"),
        ("redis", "crash_loop", "", "Failed listening on port".to_owned(), "Cannot assign requested address"),
        ("crash", "crash_loop", "", "panic: no such table".to_owned(), "run.log panic"),
        ("broken", "hook_failed", " --hook install", format!("{MASKED_URL} has no column"), "install.log migrating"),
    ];
    for (service, ..) in &failures {
        cluster.group(service, if *service == "sick" { "healthy_deadline = '10s'" } else { "" });
        cluster.add_node(&[service]);
        cluster.start(service, 1);
    }

    for (index, (service, reason, options, last_line, in_log)) in failures.iter().enumerate() {
        let rollout = cluster.until_status(&format!("{service}.default"), "paused");
        let failure = &steps(&rollout, "failure")[0];
        assert_eq!(failure["reason"], *reason, "{failure}");
        assert_mentions(failure["output"].as_str().unwrap().lines().last().unwrap_or_default(), &[last_line]);
        let status = cluster.run(&["status", service]);
        assert_eq!(status.status.code(), Some(1));
        let screen = String::from_utf8(status.stdout).unwrap().split_whitespace().collect::<Vec<_>>().join(" ");
        let logs = format!("logs {service}.default node-{}{options}", index + 1);
        assert_mentions(&screen, &["1 concern", last_line, &format!("`rollcall {logs}`")]);
        assert_mentions(&cluster.cli(&logs), &[last_line, in_log]);
    }
    let events = cluster.json("events --limit 1000").to_string();
    assert!(events.contains(MASKED_URL) && !events.contains("sesame"), "{events}");
}
