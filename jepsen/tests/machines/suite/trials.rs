//! Runs `scripts/trial` for every built-in pack, for a user's release, and for adoptions and releases that it must find unsafe.

use std::process::Command;

use rollcall_harness::binaries::Binaries;

use crate::tree;

/// Runs a line of shell that calls `scripts/trial`. Returns whether it has passed, and its output.
fn trial(line: &str) -> (bool, String) {
    // Programs that a later system has linked don't start on Debian 12.
    let portable = std::env::var_os("ROLLCALL_PORTABLE_BIN_DIR").filter(|_| line.contains("bookworm"));
    let programs = portable.map_or_else(|| Binaries::find().unwrap().folder, Into::into);
    let output = Command::new("bash")
        .args(["-c", &format!("{line} 2>&1")])
        .current_dir(tree::root())
        .env("PROGRAMS", programs.canonicalize().unwrap())
        // Other tests share the processors, so only a gap that means an outage counts. No trap relies on it.
        .env("TRIAL_MAX_GAP", "15")
        .output()
        .unwrap();
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
}

macro_rules! passes {
    ($($test:ident: $line:literal $(=> $note:literal)?,)+) => {$(
        #[test]
        #[ignore = "needs root and machines with systemd"]
        fn $test() {
            let (has_passed, output) = trial($line);
            assert!(has_passed, "{output}");
            $(assert!(output.contains($note), "{output}");)?
            println!("{output}");
        }
    )+};
}

passes! {
    etcd_passes: "scripts/trial etcd",
    etcd_passes_with_a_yaml_file: "TRIAL_YAML=1 scripts/trial etcd upgrade drain",
    galera_passes: "scripts/trial galera upgrade rollback restart patch drain dead silent failover",
    galera_passes_the_common_cases_and_its_traps: "scripts/trial galera run return twice rewrite long \
        full_stop_waits_for_a_person new_cluster_by_a_command returns_alone series_with_another_package",
    galera_keeps_its_last_synced_server: "TRIAL_ARBITRATOR=1 scripts/trial galera backup_locks_the_other_server dead_arbitrator",
    generic_passes: "scripts/trial generic",
    haproxy_passes: "scripts/trial haproxy",
    keepalived_passes: "scripts/trial keepalived upgrade rollback reload restart patch drain dead silent failover",
    keepalived_passes_the_common_cases: "scripts/trial keepalived run return twice rewrite long drained_through_a_reboot discovered",
    keepalived_passes_without_preemption: "TRIAL_NOPREEMPT=1 scripts/trial keepalived upgrade rollback reload restart patch drain \
        dead silent failover run return twice rewrite long",
    keepalived_holder_stays_up_without_a_fit_standby: "scripts/trial keepalived stopped_standby faulty_standby \
        agent_dies_in_the_drain invalid_configuration without_vrrp",
    keepalived_calls_two_holders_critical: "scripts/trial keepalived two_holders",
    keepalived_does_not_repeat_a_failed_handover: "scripts/trial keepalived group_of_one untracked_proxy",
    keepalived_keeps_a_bad_php_from_the_second_machine: "TRIAL_PHP=1 scripts/trial keepalived \
        bad_php_behind_the_floating_address bad_php_on_the_holder bad_php_behind_a_started_proxy discovered",
    keepalived_starts_its_proxy_and_keeps_a_bad_update_from_the_holder: "TRIAL_NOPREEMPT=1 TRIAL_NOTIFY=1 scripts/trial keepalived \
        drained_through_a_reboot proxy_patch proxy_that_is_invalid proxy_that_does_not_start discovered",
    keepalived_hands_over_several_instances: "TRIAL_SEVERAL=1 scripts/trial keepalived restart drained_through_a_reboot",
    keepalived_hands_over_several_instances_without_preemption: "TRIAL_SEVERAL=1 TRIAL_NOPREEMPT=1 scripts/trial keepalived return return",
    mariadb_passes: "scripts/trial mariadb upgrade rollback restart patch drain dead silent run return twice rewrite long",
    mariadb_passes_its_traps: "scripts/trial mariadb replica_goes_first_and_returns stopped_replica unreachable_source \
        repair_after_a_failed_start delayed_replica rows_in_memory read_only_at_next_start galera_appears",
    nginx_passes: "scripts/trial nginx",
    patroni_passes: "scripts/trial patroni",
    postgresql_passes: "scripts/trial postgresql",
    rabbitmq_passes_planned_work: "scripts/trial rabbitmq upgrade rollback restart patch drain",
    rabbitmq_passes_faults: "scripts/trial rabbitmq dead silent failover queue_with_two_members",
    rabbitmq_passes_turns_without_a_restart_and_guards_its_queues: "scripts/trial rabbitmq busy_queue run return classic_queue returns_alone",
    rabbitmq_passes_with_long_connections_and_a_rewritten_file: "scripts/trial rabbitmq twice rewrite long",
    rabbitmq_pair_names_its_outage_and_keeps_its_queue: "TRIAL_PAIR=1 scripts/trial rabbitmq pause_minority restart drain",
    mariadb_keeps_a_replica_read_only_and_names_a_semi_synchronous_one:
        "scripts/trial mariadb writable_at_next_start semi_synchronous_replica",
    mariadb_waits_for_a_replicated_temporary_table: "scripts/trial mariadb temporary_table",
    mariadb_waits_for_a_dump_and_tests_its_options: "scripts/trial mariadb running_dump bad_options",
    haproxy_keeps_maintenance_without_a_state_file: "scripts/trial haproxy maintenance",
    redis_starts_no_crashed_primary_that_would_empty_its_replicas: "scripts/trial redis crashed_primary",
    redis_restarts_neither_of_two_primaries: "scripts/trial redis two_primaries",
    redis_keeps_its_users_and_a_busy_primary_alarms_nobody: "scripts/trial redis unsaved_user busy_primary",
    sentinel_keeps_its_users_and_a_busy_primary_alarms_nobody: "scripts/trial redis-sentinel unsaved_user busy_primary",
    redis_passes: "scripts/trial redis upgrade rollback restart patch drain dead silent run return twice rewrite long",
    redis_primary_that_saves_nothing_stays_up_unless_it_is_a_cache: "scripts/trial redis saves_nothing night_leaves_the_primary cache",
    redis_checks_its_next_start_and_awaits_its_replicas:
        "scripts/trial redis next_start file_replaced_by_a_command slow_primary replicas_locked_out cluster_mode_appears \
         replica_connected_twice sentinel_appears",
    valkey_passes_with_passwords_and_tls: "TRIAL_FLAVOR=valkey TRIAL_SECURE=1 scripts/trial redis upgrade drain",
    redis_cluster_passes: "scripts/trial redis-cluster",
    redis_sentinel_passes: "scripts/trial redis-sentinel upgrade rollback restart patch drain dead silent failover return twice long",
    sentinel_starts_no_second_primary_and_refuses_handovers_that_would_fail:
        "scripts/trial redis-sentinel rewrite run unwritable_file denied_replicaof renamed_config failed_promotion silent_sentinel every_replica_needed",
    dead_sentinel_is_a_decision: "scripts/trial redis-sentinel dead_sentinel",
    sentinel_hands_over_with_host_names_and_an_acl_user: "TRIAL_NAMED=1 scripts/trial redis-sentinel return return restart no_replica",
    zookeeper_folder_passes: "scripts/trial jepsen/tests/machines/zookeeper",
    valkey_sentinel_passes_with_passwords_and_tls: "TRIAL_FLAVOR=valkey TRIAL_SECURE=1 scripts/trial redis-sentinel upgrade drain missing_masterauth replaced_file",
    rabbitmq_goes_from_3_12_to_4: "folder=jepsen/tests/machines/rabbitmq-hops
        TRIAL_SERVERS=$(jepsen/tests/cluster/packs/servers $folder/trial.bash) scripts/trial $folder",
    rabbitmq_refuses_4_with_khepri_or_mirrors: "folder=jepsen/tests/machines/rabbitmq-hops
        TRIAL_FIRST=3.13.7 TRIAL_SERVERS=$(jepsen/tests/cluster/packs/servers $folder/trial.bash) scripts/trial $folder",
}

// The other series that each pack's page and its `tried_series` name.
passes! {
    etcd_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial etcd upgrade drain",
    galera_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial galera upgrade drain",
    generic_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial generic upgrade drain",
    haproxy_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial haproxy upgrade drain",
    keepalived_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial keepalived upgrade drain",
    mariadb_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial mariadb upgrade drain",
    nginx_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial nginx upgrade drain",
    patroni_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial patroni upgrade drain",
    postgresql_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial postgresql upgrade drain",
    rabbitmq_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial rabbitmq upgrade drain classic_queue mirrored_queue busy_queue",
    redis_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial redis upgrade drain",
    redis_cluster_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial redis-cluster upgrade drain",
    redis_sentinel_passes_on_debian_12: "ROLLCALL_SUITE=bookworm scripts/trial redis-sentinel upgrade drain",
    etcd_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial etcd upgrade drain",
    galera_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial galera upgrade drain",
    generic_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial generic upgrade drain",
    haproxy_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial haproxy upgrade drain",
    keepalived_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial keepalived upgrade drain",
    mariadb_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial mariadb upgrade drain",
    nginx_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial nginx upgrade drain",
    patroni_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial patroni upgrade drain",
    postgresql_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial postgresql upgrade drain",
    rabbitmq_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial rabbitmq upgrade drain busy_queue",
    redis_passes_on_the_next_debian: "ROLLCALL_SUITE=forky TRIAL_FLAVOR=valkey scripts/trial redis upgrade drain",
    redis_cluster_passes_on_the_next_debian: "ROLLCALL_SUITE=forky scripts/trial redis-cluster upgrade drain",
    redis_sentinel_passes_on_the_next_debian: "ROLLCALL_SUITE=forky TRIAL_FLAVOR=valkey scripts/trial redis-sentinel upgrade drain",
}

passes! {
    release_passes: "jepsen/tests/machines/own-release.sh good",
    release_passes_a_fault_in_each_hook: "jepsen/tests/machines/own-release.sh all-hooks agent power" => "power-uninstall",
    release_with_a_slow_post_run_passes_two_at_once: "jepsen/tests/machines/own-release.sh two-at-once power",
    release_of_a_unit_without_a_way_back_is_restarted: "jepsen/tests/machines/own-release.sh unit power" => "power, restart",
    release_whose_install_must_not_repeat_pauses: "jepsen/tests/machines/own-release.sh migration power-install"
        => "paused after the power cut in install",
    release_that_schedules_a_reboot_keeps_the_budget: "jepsen/tests/machines/own-release.sh scheduled-reboot upgrade"
        => "Without a trial.bash, the trial judges only the hooks and the budget",
    release_that_calls_reboot_installs_once: "jepsen/tests/machines/own-release.sh reboot upgrade",
    release_that_calls_reboot_passes_faults: "jepsen/tests/machines/own-release.sh repeatable-reboot agent power-install",
}

#[test]
fn wrong_folder_or_case_is_refused_with_its_reason() {
    let refusals = [
        ("build", "a folder's path needs a slash, like ./build"),
        ("./missing", "./missing is no folder"),
        ("./docs", "./docs is neither a release nor a pack with a trial"),
        ("etcd --from ./docs", "--from is only for a release"),
        ("jepsen/tests/machines/own-release --from ./docs", "--from needs the folder of a release"),
        ("jepsen/tests/machines/own-release power-drain", "a release has no case power-drain"),
    ];
    for (arguments, reason) in refusals {
        let (has_passed, output) = trial(&format!("scripts/trial {arguments}"));
        assert!(!has_passed && output.contains(reason), "{arguments}: {output}");
    }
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
    redis_that_saves_nothing_loses_its_keys_without_its_pack:
        "scripts/trial redis saves_nothing -- --package redis-server --check 6379"
        => "acknowledged writes are lost",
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
    release_with_an_unrepeatable_install_fails:
        "jepsen/tests/machines/own-release.sh unrepeatable power-install"
        => "the hook install ran twice on m1, and failed with exit code 1",
    release_with_a_stale_lock_fails:
        "jepsen/tests/machines/own-release.sh stale-lock power-run"
        => "the hook run ran",
    release_that_waits_for_its_own_reboot_fails:
        "jepsen/tests/machines/own-release.sh reboot-and-sleep upgrade"
        => "the hook install ran 4 times on m1, and never finished",
    release_that_reboots_after_its_turn_breaks_the_budget:
        "jepsen/tests/machines/own-release.sh late-reboot upgrade"
        => "3 members were down at once, and the budget is 1",
    release_fails_a_case_whose_fault_never_hits:
        "jepsen/tests/machines/own-release.sh idle-probe power-probe"
        => "no fault has hit",
    release_that_forgets_loses_writes:
        "jepsen/tests/machines/own-release.sh forgetful upgrade"
        => "acknowledged writes are lost",
}
