//! `rollout restart` and `rollout reboot`, observed through hooks, process ids and boot ids.

use std::collections::BTreeSet;
use std::fs;

use crate::reboots::shared_machines;
use crate::site::{Site, assert_mentions};

#[test]
fn restart_replaces_each_process_in_turn_without_the_depot() {
    let run = "echo pid $$ >> $SITE/trace; exec sleep 1000";
    let hooks = [("run", run), ("install", ""), ("init", "! rm $SITE/fail-once")];
    let mut site = Site::running(2, "failure_action = 'rollback'", "", &hooks);
    fs::remove_dir_all(site.path("depot")).unwrap();
    site.cli("rollout restart web.default");
    assert_eq!(site.until_status("web.default", "succeeded")["kind"], "restart");
    let step =
        |node| ["drain", "pre-stop", "init", "run", "undrain"].map(|hook| format!("{node} web {hook} 1 restart"));
    assert_eq!(site.trace("restart"), ["node-1", "node-2"].map(step).concat());
    assert_eq!(BTreeSet::from_iter(site.trace("pid")).len(), 4);

    site.touch("fail-once");
    site.cli("rollout restart web.default");
    site.until_status("web.default", "paused");
    site.cli("rollout abort web.default");
    site.until_status("web.default", "stopped");
    site.until_member(1, "web", 1, "healthy");
    assert!(site.items("quarantine list").is_empty());
    assert_eq!(site.trace("node-2 web pre-stop 1 restart").len(), 1);
}

#[test]
#[ignore = "needs root"]
fn reboot_waits_for_the_other_group_and_boots_each_machine_once() {
    let mut site = shared_machines();
    let boots = |site: &Site| [1, 2].map(|node| fs::read(site.path(&format!("node-{node}/boot_id"))).unwrap());
    let before = boots(&site);
    site.touch("sick-node-2");
    site.until_member(2, "db", 1, "critical");
    site.cli("rollout reboot web.default");
    assert_mentions(&site.explain("web.default"), &["machine_needed", "db.default", "node-2"]);
    assert!(site.trace("drain").is_empty());

    site.remove("sick-node-2");
    site.until_status("web.default", "succeeded");
    assert!(boots(&site).iter().all(|boot| !before.contains(boot)));
    assert_eq!(site.events("node_rebooted").len(), 2);
    assert_eq!(site.trace("db drain"), ["node-1 db drain 1 reboot", "node-2 db drain 1 reboot"]);
    site.until("db is undrained", |site| site.trace("db undrain").len() == 2);
}
