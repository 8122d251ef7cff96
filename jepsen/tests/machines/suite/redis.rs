//! The pack `redis` outside its trial: discovery, a server alone, and groups that come from the generic pack.

use super::systemd_machines::SystemdMachines;

#[test]
#[ignore = "needs root and machines with systemd"]
fn replicas_are_found_together_and_lone_servers_say_what_they_forget() {
    SystemdMachines::start().run(". redis.sh; discover_servers");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn server_that_denies_the_login_gets_a_command_with_placeholders() {
    SystemdMachines::start().run(". redis.sh; discover_servers_that_deny_the_login");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn database_under_the_generic_pack_gets_its_own_without_a_restart() {
    SystemdMachines::start().run(". redis.sh; adopt_with_generic_pack; change_packs");
}
