//! The fresh checks of the other members before a drain and before a stop.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::{cluster_of, set_hook};
use crate::traced_cluster::TracedCluster;

/// Two nodes that check their service only when they have a reason.
fn rarely_checked_pair() -> TracedCluster {
    cluster_of(2, &["db"], |cluster, services| {
        cluster.add_node_with(services, |config| config.service[0].health_check_interval = "1h".to_owned());
    })
}

#[test]
fn member_is_not_drained_beside_one_that_has_just_gone_silent() {
    let mut cluster = rarely_checked_pair();
    let silent = Pid::from_raw(cluster.agent(2).id().unwrap().cast_signed());
    // The restart begins only after both nodes have answered, and its first step then waits for this file.
    set_hook(&cluster, 1, "db", "ready-to-update", "[ -e $SHARED/go ] || exit 75");
    cluster.cli("rollout restart db.default");
    cluster.until_traced("node-1 db ready-to-update");
    kill(silent, Signal::SIGSTOP).unwrap();
    cluster.touch("go");
    cluster.until_explained("db.default", "node-2 not known healthy");
    let drains = cluster.trace("db drain");
    kill(silent, Signal::SIGCONT).unwrap();
    assert_eq!(drains, [""; 0]);
    cluster.until_status("db.default", "succeeded");
}

#[test]
fn member_is_not_stopped_beside_one_that_has_failed_during_its_drain() {
    let mut cluster = rarely_checked_pair();
    set_hook(&cluster, 2, "db", "health-check", "[ ! -e $SHARED/sick ] || exit 2");
    set_hook(&cluster, 1, "db", "drain", "touch $SHARED/sick");
    cluster.cli("rollout restart db.default");
    cluster.until_traced("node-1 db undrain");
    assert_eq!(cluster.trace("pre-stop"), [""; 0]);
    cluster.until_explained("node-2", "has not passed the check for another node's turn");

    // The agent repeats the check without waiting for its interval.
    set_hook(&cluster, 1, "db", "drain", "true");
    cluster.remove("sick");
    cluster.until_status("db.default", "succeeded");
}
