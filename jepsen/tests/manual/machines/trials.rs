//! Runs `scripts/trial` for every built-in pack, and for adoptions that it must find unsafe.

use std::process::Command;

use rollcall_harness::binaries::Binaries;

use crate::tree;

/// Runs a line of shell that calls `scripts/trial`. Returns whether it has passed, and its output.
fn trial(line: &str) -> (bool, String) {
    let output = Command::new("bash")
        .args(["-c", &format!("{line} 2>&1")])
        .current_dir(tree::root())
        .env("PROGRAMS", Binaries::find().unwrap().folder.canonicalize().unwrap())
        // Other tests share the processors, so only a gap that means an outage counts. No trap relies on it.
        .env("TRIAL_MAX_GAP", "15")
        .output()
        .unwrap();
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
}

macro_rules! passes {
    ($($test:ident: $line:literal,)+) => {$(
        #[test]
        #[ignore = "needs root and machines with systemd"]
        fn $test() {
            let (has_passed, output) = trial($line);
            assert!(has_passed, "{output}");
            println!("{output}");
        }
    )+};
}

passes! {
    etcd_passes: "scripts/trial etcd",
    galera_passes: "scripts/trial galera",
    generic_passes: "scripts/trial generic",
    haproxy_passes: "scripts/trial haproxy",
    nginx_passes: "scripts/trial nginx",
    patroni_passes: "scripts/trial patroni",
    postgresql_passes: "scripts/trial postgresql",
    rabbitmq_passes_planned_work: "scripts/trial rabbitmq upgrade rollback restart patch drain",
    rabbitmq_passes_faults: "scripts/trial rabbitmq dead silent failover queue_with_two_members",
    redis_cluster_passes: "scripts/trial redis-cluster",
    redis_sentinel_passes: "scripts/trial redis-sentinel upgrade rollback restart patch drain dead silent failover",
    sentinel_starts_no_second_primary_and_refuses_handovers_that_would_fail:
        "scripts/trial redis-sentinel rewrite run unwritable_file renamed_config failed_promotion every_replica_needed",
    sentinel_hands_over_with_host_names_and_an_acl_user: "TRIAL_NAMED=1 scripts/trial redis-sentinel return return restart",
    zookeeper_folder_passes: "scripts/trial jepsen/tests/machines/zookeeper",
    valkey_sentinel_passes_with_passwords_and_tls: "TRIAL_FLAVOR=valkey TRIAL_SECURE=1 scripts/trial redis-sentinel upgrade drain missing_masterauth",
    rabbitmq_goes_from_3_12_to_4: "folder=jepsen/tests/machines/rabbitmq-hops
        TRIAL_SERVERS=$(jepsen/tests/cluster/packs/servers $folder/trial.bash) scripts/trial $folder",
}

macro_rules! fails {
    ($($test:ident: $line:literal => $verdict:literal,)+) => {$(
        #[test]
        #[ignore = "needs root and machines with systemd"]
        fn $test() {
            const { assert!(!$verdict.is_empty(), "any error would match an empty verdict") };
            let (has_passed, output) = trial($line);
            assert!(!has_passed && output.contains(concat!("FAILED: ", $verdict)), "{output}");
        }
    )+};
}

fails! {
    sentinel_loses_writes_without_a_drain:
        "scripts/trial redis-sentinel restart -- --package redis-server --check 'redis-cli ping'"
        => "acknowledged writes are lost",
    sentinel_loses_writes_with_a_plain_failover:
        "scripts/trial redis-sentinel restart -- --package redis-server --check 'redis-cli role | grep -Ex \"master|connected\"' \
         --drain 'redis-cli role | grep -x slave || { redis-cli -p 26379 sentinel failover main; sleep 3; }'"
        => "acknowledged writes are lost",
    rabbitmq_loses_a_queue_without_its_pack:
        "scripts/trial rabbitmq queue_with_two_members -- --package rabbitmq-server --check 5672"
        => "a member has stopped while the queue needed it",
    galera_loses_its_quorum_without_its_pack:
        "scripts/trial galera silent -- --package mariadb-server --unit mariadb --check 'mariadb-admin ping'"
        => "the service has taken no writes",
}
