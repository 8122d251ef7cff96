//! Follows the pages about an operator's recurring jobs. Their situations and checks are in `week.sh`.

use super::observer::Observer;
use super::systemd_machines::{SystemdMachines, addresses};
use super::tasks::{machines_offering, with_debian_versions, without_lost_writes};
use super::{INSTALL_PAGE, reader};
use crate::machine_pages::{CHANNELS_PAGE, CONFIG_PAGE, HAPROXY_PAGE, REPAIR_PAGE, STAGING_PAGE, UNINSTALL_PAGE};
use crate::page::Page;

/// One peer on m1, and nginx with an agent on m4 to m6.
fn web_servers(other_packages: &[&str]) -> SystemdMachines {
    let machines = machines_offering(&[&["nginx"], other_packages].concat());
    machines.run(". week.sh; start_web_servers");
    machines
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn config_page_restarts_once_for_a_change_and_stops_at_a_bad_one() {
    let machines = web_servers(&["ansible-core", "openssh-server", "jq"]);
    let servers = Observer::start(addresses(6, 80).split_off(3));
    reader::follow(&machines, &Page::load(CONFIG_PAGE));
    assert!(servers.most_down_at_once() <= 1);
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn staging_page_gives_production_the_versions_of_staging() {
    let machines = web_servers(&["libssl3t64", "jq"]);
    // The test can't wait for a day. The page's hidden steps check that a day's age is demanded.
    let page = with_debian_versions(&machines, "m4", STAGING_PAGE, &[("--min-age 24h", "--min-age 1s")]);
    reader::follow(&machines, &page);
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn channels_page_waits_for_health_readiness_and_a_reboot() {
    reader::follow(&web_servers(&[]), &Page::load(CHANNELS_PAGE));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn haproxy_page_fails_no_request_in_a_restart_an_upgrade_or_a_patch() {
    reader::follow(&web_servers(&["libssl3t64", "haproxy"]), &Page::load(HAPROXY_PAGE));
}

/// One test, because the pages share the machines.
#[test]
#[ignore = "needs root and machines with systemd"]
fn repair_page_loses_no_write_and_uninstall_page_leaves_the_services_running() {
    let machines = SystemdMachines::start();
    machines.run("boot_with_packages $ALL; start_redis_cluster");
    reader::follow(&machines, &Page::load(INSTALL_PAGE));
    machines.run("rollcall adopt redis --nodes 'm[1-6]' --pack redis-cluster --yes");
    let servers = Observer::start(addresses(6, 6379));
    without_lost_writes(|| reader::follow(&machines, &Page::load(REPAIR_PAGE)));
    assert_eq!(servers.most_down_at_once(), 1);
    reader::follow(&machines, &Page::load(UNINSTALL_PAGE));
}
