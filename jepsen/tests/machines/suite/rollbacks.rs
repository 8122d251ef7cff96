//! Rollbacks of patches, and suspect versions. The cases are in `rollbacks.sh`.

use super::reader;
use super::systemd_machines::SystemdMachines;
use super::systems::DNF_4;
use super::tasks::machines_offering;
use crate::machine_pages::ROLLBACK_PAGE;
use crate::page::Page;
use crate::tree;

#[test]
#[ignore = "needs root and machines with systemd"]
fn person_takes_a_patch_back_with_apt() {
    SystemdMachines::start().run(". rollbacks.sh; run_cases apt 'm1 m2' $APT_ROLLBACK_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn person_takes_a_patch_back_with_dnf() {
    machines_offering(&DNF_4)
        .run(". rollbacks.sh; run_cases dnf 'm1 m2' $ROLLBACK_CASES missing_copy_is_named_and_blocks_nothing");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn schedule_takes_a_bad_update_back_with_apt() {
    SystemdMachines::start().run(". rollbacks.sh; run_cases apt 'm1 m2' $APT_AUTOMATIC_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn schedule_takes_a_bad_update_back_with_dnf() {
    machines_offering(&DNF_4).run(". rollbacks.sh; run_cases dnf 'm1 m2' $AUTOMATIC_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn only_the_bad_version_is_suspect_until_its_fix() {
    SystemdMachines::start().run(". rollbacks.sh; run_cases apt 'm1 m2' $SUSPECT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn rollback_repairs_what_a_downgrade_by_dpkg_leaves() {
    SystemdMachines::start().run(". rollbacks.sh; run_cases apt 'm1 m2' $DPKG_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn rollback_page_repairs_a_broken_machine() {
    let machines = SystemdMachines::start();
    let printed = machines.run(". rollbacks.sh; run_cases apt 'm1 m2' break_the_shop");
    let patch = printed.lines().last().unwrap();
    reader::follow(&machines, &Page::parse(ROLLBACK_PAGE, &tree::read(ROLLBACK_PAGE).replace("r65", patch)));
    machines.run("on m2 systemctl --quiet is-active shop");
}
