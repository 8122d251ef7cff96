//! Rollcall's own packages refuse a patch that would put them beside programs that are too old.

use rollcall_harness::machines::Suite;

use super::systemd_machines::SystemdMachines;
use super::systems::DNF_4;

#[test]
#[ignore = "needs root and machines with systemd"]
fn debs_refuse_a_patch_beside_older_programs_but_never_a_person() {
    SystemdMachines::start().run(". patch-guard.sh; guard_patches apt");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn rpms_refuse_a_patch_beside_older_programs_but_never_a_person() {
    SystemdMachines::offering(Suite::Default, &DNF_4).run(". patch-guard.sh; guard_patches dnf");
}
