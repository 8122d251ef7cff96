//! What a night says about the machines, and who hears it. The cases are in `remainders.sh`.

use super::systemd_machines::SystemdMachines;
use super::systems::DNF_4;
use super::tasks::machines_offering;

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_names_what_machines_with_apt_lack() {
    SystemdMachines::start().run(". remainders.sh; run_cases apt 'm1 m2' $REMAINDER_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_names_what_machines_with_dnf_lack() {
    machines_offering(&DNF_4).run(". remainders.sh; run_cases dnf 'm1 m2' $RPM_REMAINDER_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_reaches_a_mail_server_and_a_ping() {
    machines_offering(&["opensmtpd", "ca-certificates"]).run(". remainders.sh; run_cases apt 'm1 m2' $LISTENER_CASES");
}
