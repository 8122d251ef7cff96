//! `rollout restart` and `rollout reboot`, observed through hooks, process ids and boot ids.

use std::collections::BTreeSet;
use std::fs;

use crate::reboots::shared_machines;
use crate::traced_cluster::{TracedCluster, assert_mentions};

#[test]
fn restart_replaces_each_process_in_turn_without_the_depot() {
    let run = "echo pid $$ >> $SHARED/trace; exec sleep 1000";
    let check = "grep -qx \"pid $ROLLCALL_PID\" $SHARED/trace || exit 2";
    let hooks = [("run", run), ("health-check", check), ("install", ""), ("init", "! rm $SHARED/fail-once")];
    let mut cluster = TracedCluster::running(2, "failure_action = 'rollback'", "", &hooks);
    fs::remove_dir_all(cluster.path("depot")).unwrap();
    cluster.cli("rollout restart web.default");
    assert_eq!(cluster.until_status("web.default", "succeeded")["kind"], "restart");
    let step =
        |node| ["drain", "pre-stop", "init", "run", "undrain"].map(|hook| format!("{node} web {hook} 1 restart"));
    assert_eq!(cluster.trace("restart"), ["node-1", "node-2"].map(step).concat());
    assert_eq!(BTreeSet::from_iter(cluster.trace("pid")).len(), 4);

    cluster.touch("fail-once");
    cluster.cli("rollout restart web.default");
    cluster.until_status("web.default", "paused");
    cluster.cli("rollout abort web.default");
    cluster.until_status("web.default", "stopped");
    cluster.until_member(1, "web", 1, "healthy");
    assert!(cluster.items("quarantine list").is_empty());
    assert_eq!(cluster.trace("node-2 web pre-stop 1 restart").len(), 1);
}

#[test]
#[ignore = "needs root"]
fn reboot_waits_for_the_other_group_and_boots_each_machine_once() {
    let mut cluster = shared_machines();
    let boots =
        |cluster: &TracedCluster| [1, 2].map(|node| fs::read(cluster.path(&format!("node-{node}/boot_id"))).unwrap());
    let before = boots(&cluster);
    cluster.touch("sick-node-2");
    cluster.until_member(2, "db", 1, "critical");
    cluster.cli("rollout reboot web.default");
    assert_mentions(&cluster.explain("web.default"), &["machine_needed", "db.default", "node-2"]);
    assert!(cluster.trace("drain").is_empty());

    cluster.remove("sick-node-2");
    cluster.until_status("web.default", "succeeded");
    assert!(boots(&cluster).iter().all(|boot| !before.contains(boot)));
    assert_eq!(cluster.events("node_rebooted").len(), 2);
    assert_eq!(cluster.trace("db drain"), ["node-1 db drain 1 reboot", "node-2 db drain 1 reboot"]);
    cluster.until("db is undrained", |cluster| cluster.trace("db undrain").len() == 2);
}
