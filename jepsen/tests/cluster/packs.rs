//! Tests the packs against the real servers. The scenarios are shell functions in `packs/`, because they consist of
//! the servers' own commands. Needs root, and the tools that `scripts/test --system` installs.

use std::path::Path;
use std::process::{Command, Stdio};

use rollcall_jepsen::binaries::Binaries;

fn run(runner: &str, arguments: &[&str]) {
    let programs = Binaries::find().unwrap();
    let status = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/packs").join(runner))
        .args(arguments)
        .env_clear()
        .env("PATH", format!("{}:{}:/usr/sbin", programs.folder.display(), std::env::var("PATH").unwrap()))
        .stdin(Stdio::null())
        .status()
        .unwrap();
    assert!(status.success(), "{runner} {arguments:?}: {status}");
}

macro_rules! scenarios {
    ($($file:ident: $($function:ident),+;)+) => {
        $(mod $file {
            $(#[test] #[ignore = "needs root and database servers"]
            fn $function() { super::run("run", &[stringify!($file), stringify!($function)]); })+
        })+
    };
}

scenarios! {
    etcd: rolls_without_losing_a_write, checks_refuse;
    generic: checks_judge_the_service, commands_run_around_the_installation, configuration_reaches_no_command;
    patroni: rolls_without_losing_a_write, checks_refuse;
    postgresql: rolls_without_losing_a_write, checks_refuse;
    query: offers_what_apt_would_install, refresh_waits_for_the_lock_and_names_problems,
        a_broken_source_of_the_package_is_named, phased_updates_are_obeyed;
    redis: rolls_without_losing_a_write, checks_refuse, shards_work_side_by_side;
    redis_changes: handover_avoids_a_resharding, handovers_in_a_row_have_real_elections,
        leftover_of_an_older_pack_is_reported, locks_judge_the_real_replica;
    settings: every_setting_stays_text, agent_checks_the_types, root_opens_nothing_that_others_choose;
    transactions: kept_packages_need_no_repository, refusals_are_named, the_way_back_covers_the_dependencies,
        only_the_checked_plan_is_installed, power_cuts_leave_dpkg_whole, dropped_versions_are_rebuilt,
        damaged_files_leave_no_way_back, the_cache_has_the_way_back, a_file_repository_may_vanish,
        all_architectures_go_back, held_packages_stay_held;
}
