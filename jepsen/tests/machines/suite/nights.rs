//! A schedule through nights with noise, beside unattended-upgrades. `nights.sh` runs them.

use std::env;

use super::tasks::machines_offering;

/// `NIGHTS` replaces the test's nights, and `NIGHTS_SEED` its seed.
fn run_nights(nights: &str) {
    let seed: u32 = env::var("NIGHTS_SEED").map_or(1, |seed| seed.parse().expect("NIGHTS_SEED is a number"));
    let nights = env::var("NIGHTS").unwrap_or_else(|_| nights.to_owned());
    let machines = machines_offering(&["redis-server", "redis-sentinel", "unattended-upgrades", "libfaketime"]);
    println!("{}", machines.run(&format!(". nights.sh; run_nights {seed} {nights}")));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn schedule_keeps_up_with_unattended_upgrades_for_thirty_nights() {
    run_nights("");
}

/// Each of these nights ends by itself, so the host's speed decides nothing.
#[test]
#[ignore = "needs root and machines with systemd"]
fn schedule_keeps_up_with_unattended_upgrades_for_four_nights() {
    run_nights("redis:returning_leader :calm libvendor+libstore:dead_source kernel:new_machine");
}

/// `NIGHTS` replaces the test's nights.
#[test]
#[ignore = "needs root and machines with systemd"]
fn schedule_takes_five_kinds_of_bad_update_back_in_thirty_nights() {
    let fleet = ["redis-server", "redis-sentinel", "unattended-upgrades", "libfaketime"];
    let services = ["nginx", "php8.4-fpm", "php8.4-mbstring", "podman", "crun"];
    let nights = env::var("NIGHTS").unwrap_or_default();
    let machines = machines_offering(&[&fleet[..], &services].concat());
    println!("{}", machines.run(&format!(". nights/bad-updates.sh; run_bad_nights {nights}")));
}

/// `NIGHTS` replaces the test's episodes.
#[test]
#[ignore = "needs root and machines with systemd"]
fn production_follows_a_canary_for_thirty_nights() {
    let episodes = env::var("NIGHTS").unwrap_or_default();
    let machines = machines_offering(&["libfaketime"]);
    println!("{}", machines.run(&format!(". nights/canary.sh; run_canary_nights {episodes}")));
}
