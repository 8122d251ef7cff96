//! Tests on Debian machines with systemd: the pages that install packages, and the scripts in `jepsen/tests/machines`.

mod cve;
mod earlier_release;
mod estate;
mod exclusive;
mod expectations;
mod first_run;
mod kernels;
mod nights;
mod observer;
mod patch_guard;
mod patches;
mod plans;
mod reader;
mod reboots;
mod redis;
mod remainders;
mod repositories;
mod risks;
mod rollbacks;
mod serving;
mod sites;
mod slow_table;
mod systemd_machines;
mod systems;
mod tasks;
mod transactions;
mod trials;
mod twins;
mod way_back;
mod week;

use rollcall_harness::machines::Suite;

use self::observer::Observer;
use self::systemd_machines::{SystemdMachines, addresses};
use crate::machine_pages::{INSTALL_PAGE, SYSTEMD_PAGE};
use crate::page::Page;

const PAGES_WITH_PACKAGED_PARTS: [&str; 3] =
    ["docs/reference/systems.md", "docs/guides/machines.md", "docs/guides/backup.md"];

#[test]
fn every_packaged_part_has_a_test() {
    // `readme_opens_with_commands_of_the_task_pages` covers the README's part, and `repositories` that of the install page.
    for page in Page::manual().into_iter().filter(|page| page.path != "README.md") {
        let has_test = PAGES_WITH_PACKAGED_PARTS.contains(&&*page.path) || page.path == INSTALL_PAGE;
        assert_eq!(!page.packaged_actions.is_empty(), has_test, "{}", page.path);
    }
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn install_page_makes_a_cluster_that_rolls_through_reboots_and_kills() {
    let machines = SystemdMachines::start();
    machines.run("boot_with_packages $ALL");
    reader::follow(&machines, &Page::load(INSTALL_PAGE));
    machines.run(". faults.sh; adopt_web");
    let services = Observer::start(addresses(6, 8080));
    let peers = Observer::start(addresses(3, 7400));
    machines.run(". faults.sh; roll_with_faults");
    assert_eq!(services.most_down_at_once(), 1);
    assert_eq!(peers.most_down_at_once(), 1);
    for page in PAGES_WITH_PACKAGED_PARTS {
        reader::follow_packaged_parts(&machines, &Page::load(page));
    }
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn systemd_page_adds_a_unit() {
    reader::follow(&SystemdMachines::start(), &Page::load(SYSTEMD_PAGE));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn systemd_driver_rolls_units_and_names_bad_ones() {
    SystemdMachines::start().run(". units.sh");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn unit_is_left_as_systemctl_restart_would_leave_it() {
    SystemdMachines::start().run(". companions.sh");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn node_refuses_a_deploy_that_its_unit_would_not_run() {
    SystemdMachines::start().run(". deploys.sh");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn unit_is_restarted_rebooted_and_locked() {
    SystemdMachines::start().run(". maintenance.sh");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn supervised_services_live_in_scopes_until_the_shutdown() {
    SystemdMachines::start().run(". scopes.sh");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn debs_install_upgrade_and_purge_without_touching_services() {
    SystemdMachines::start().run(". deb.sh");
}

/// Tests the packages' scripts. `earlier_release.rs` repeats it with older programs and their data.
#[test]
#[ignore = "needs root and machines with systemd"]
fn debs_replace_the_same_version_that_was_installed_by_hand() {
    SystemdMachines::start().run(r#". by-hand.sh "$PROGRAMS""#);
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn scripts_leave_the_servers_that_they_install_disabled() {
    SystemdMachines::start().run(". tools.sh");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn machine_reboots_although_a_command_of_the_test_is_stopped() {
    SystemdMachines::start().run(
        r#"boot m1
        earlier=$(boot_id m1)
        on m1 sh -c 'kill -STOP $$' &
        eventually on m1 pgrep --runstates T
        on m1 systemctl reboot || true
        eventually has_rebooted m1 "$earlier""#,
    );
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn rpms_have_their_files_scripts_and_dependencies() {
    SystemdMachines::start().run(". rpm.sh");
}

#[test]
#[ignore = "needs QEMU, which only --slow and --full install"]
fn oom_kill_of_the_agent_leaves_services_running() {
    SystemdMachines::offering(Suite::Debian12, &[]).run(". oom.sh");
}
