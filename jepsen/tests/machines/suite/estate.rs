//! `discover` on machines with the usual services.

use super::tasks::machines_offering;

const USUAL_PACKAGES: &[&str] =
    &["nginx", "memcached", "postfix", "prometheus-node-exporter", "bird2", "libpam-systemd", "keepalived"];

#[test]
#[ignore = "needs root and machines with systemd"]
fn discover_groups_partners_and_leaves_daemons_to_patch() {
    machines_offering(USUAL_PACKAGES).run(". grouping.sh; run_grouping_cases");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn pacemaker_templates_needed_units_and_moved_groups_are_guarded() {
    machines_offering(&["keepalived"]).run(". neighbours.sh; run_cases apt 'm1 m2' $NEIGHBOUR_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn discovery_and_a_schedule_keep_an_estate_patched() {
    let packages = [USUAL_PACKAGES, &["php-fpm", "libssl3t64", "mariadb-server", "haproxy"]].concat();
    machines_offering(&packages).run(". estate.sh; run_estate");
}
