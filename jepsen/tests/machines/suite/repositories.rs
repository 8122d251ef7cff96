//! Rollcall's own signed repositories, with apt and dnf. The steps are in `repositories.sh`.

use rollcall_harness::machines::Suite;

use super::observer::Observer;
use super::systemd_machines::{SystemdMachines, addresses};
use super::systems::{DNF_4, DNF_5};
use super::tasks::with_versions;
use super::{INSTALL_PAGE, reader};

fn install_and_keep_current(machines: &SystemdMachines) {
    let run = |steps: &str| machines.run(&format!(". repositories.sh; {steps}"));
    let url = run("serve_repositories >&2; echo $REPOSITORY_URL");
    let page = with_versions(INSTALL_PAGE, &[("https://packages.example.org", url.lines().next_back().unwrap())]);
    reader::follow_packaged_parts(machines, &page);
    run("form_cluster");
    let peers = Observer::start(addresses(3, 7400));
    run("patch_keeps_rollcall_current");
    assert_eq!(peers.most_down_at_once(), 1);
    run("programs_that_need_a_newer_glibc_are_refused; other_key_is_refused");
    run("rpm_removal_stops_the_programs_and_keeps_the_data");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn apt_and_dnf4_install_rollcall_and_a_patch_keeps_it_current() {
    install_and_keep_current(&SystemdMachines::offering(Suite::Default, &DNF_4));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn newest_apt_and_dnf5_install_rollcall_and_a_patch_keeps_it_current() {
    install_and_keep_current(&SystemdMachines::offering(Suite::Testing, &DNF_5));
}
