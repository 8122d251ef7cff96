//! Runs the simulator's program on campaigns and on single seeds.

use std::process::Command;

/// `scripts/test` asks for a sample when its simulator is not optimised.
fn is_sample() -> bool {
    std::env::var_os("ROLLCALL_SAMPLE").is_some_and(|value| value == "1")
}

#[test]
fn same_seed_gives_the_same_trace_in_every_process() {
    let size = if is_sample() { "quick" } else { "full" };
    let line = |seed: &str| {
        let output = Command::new(env!("CARGO_BIN_EXE_rollcall-sim")).args(["--size", size, "--seed", seed]).output();
        String::from_utf8(output.expect("our own program runs").stdout).expect("it prints text")
    };
    let digests = ["4", "15"].map(|seed| {
        let both = std::thread::scope(|scope| {
            let runs = [scope.spawn(|| line(seed)), scope.spawn(|| line(seed))];
            runs.map(|run| run.join().expect("it doesn't panic"))
        });
        assert!(both[0].trim_end().ends_with("; ok"), "{}", both[0]);
        assert_eq!(both[0], both[1]);
        both[0].split(", ").find(|part| part.starts_with("trace ")).expect("the summary has a digest").to_owned()
    });
    assert_ne!(digests[0], digests[1]);
}

/// Runs a sample of seeds. `rollcall-sim --iterations` runs more.
#[test]
fn seeds_violate_nothing() {
    let counts = if is_sample() { ["1", "3"] } else { ["3", "12"] };
    for (size, count) in ["full", "quick"].into_iter().zip(counts) {
        simulate(&["--size", size, "--iterations", count]);
    }
}

fn simulate_wide(arguments: &[&str]) -> String {
    simulate(&[&["--size", "wide"], arguments].concat())
}

/// Runs seeds, which must violate nothing. Returns the simulator's output.
fn simulate(arguments: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rollcall-sim"));
    let output = command.args(arguments).output().expect("our own program runs");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{text}");
    text
}

#[test]
fn wide_seeds_with_rare_timing_violate_nothing() {
    // One service of this seed is broken before the faults begin.
    simulate_wide(&["--seed", "306"]);
    // A member names no sets while it is critical, reconnects in good health, and its step ends before its next status.
    simulate_wide(&["--seed", "6207"]);
    // A service starts after its lock's ready stage, and begins to drain just before commit point B is answered.
    simulate_wide(&["--seed", "5638"]);
    // A step's packages break the other service just after its rollout has begun to roll back.
    simulate_wide(&["--seed", "819"]);
}

/// The campaign's counters must show that these seeds reach each rule for sets, domains and nodes that are out.
#[test]
#[ignore = "needs an optimised simulator"]
fn wide_seeds_violate_nothing_and_reach_each_budget() {
    let campaign = simulate_wide(&["--iterations", "12"]);
    let sums = campaign.lines().find(|line| line.starts_with("in all: ")).expect("a campaign prints its sums");
    for what in [
        "steps that overlapped",
        "grants past a blocked set",
        "grants past a discounted member",
        "replicas moved",
        "waits for a domain",
        "catch-ups after out",
        "plans compared",
    ] {
        assert!(sums.contains(what), "{what}: {sums}");
    }
    assert!(campaign.contains(&simulate_wide(&["--seed", "3"])), "a seed runs differently in a shared process");
}

#[test]
#[ignore = "needs an optimised simulator"]
fn nights_violate_nothing_and_reach_their_noise() {
    let campaign = simulate_wide(&["--faults", "nights", "--iterations", "20"]);
    let sums = campaign.lines().find(|line| line.starts_with("in all: ")).expect("a campaign prints its sums");
    for what in ["steps set back", "machines left for later", "versions suspected", "services restarted on request"] {
        assert!(sums.contains(what), "{what}: {sums}");
    }
}

#[test]
#[ignore = "needs an optimised simulator"]
fn scheduled_upgrades_violate_nothing_and_reach_their_noise() {
    let campaign = simulate_wide(&["--faults", "scheduled-upgrades", "--iterations", "5"]);
    let sums = campaign.lines().find(|line| line.starts_with("in all: ")).expect("a campaign prints its sums");
    for what in
        ["groups upgraded", "upgrades that leave members", "starts of a bad release", "idle times after a night"]
    {
        assert!(sums.contains(what), "{what}: {sums}");
    }
}

#[test]
#[ignore = "needs an optimised simulator"]
fn rollbacks_violate_nothing_and_reach_each_repair() {
    let campaign = simulate_wide(&["--faults", "rollbacks", "--iterations", "10"]);
    let sums = campaign.lines().find(|line| line.starts_with("in all: ")).expect("a campaign prints its sums");
    for what in [
        "rollbacks of the rest",
        "rollbacks by a person",
        "deaths in a rollback",
        "machines taken back",
        "machines repaired by a fix",
    ] {
        assert!(sums.contains(what), "{what}: {sums}");
    }
}

#[test]
#[ignore = "needs an optimised simulator"]
fn kernels_violate_nothing_and_fall_back() {
    let campaign =
        simulate(&["--size", "quick", "--faults", "patches,kernels,keep-going,node-power", "--iterations", "6"]);
    assert!(campaign.contains("kernels that fall back"), "{campaign}");
}

/// In the first seed, a patched machine breaks while it waits for its reboot, and then loses that turn. In the second, a
/// person takes a failed installation back, and the package that has failed has no copy.
#[test]
#[ignore = "needs an optimised simulator"]
fn nights_with_rare_timing_violate_nothing() {
    for (faults, seed) in [("scheduled-upgrades", "23"), ("rollbacks", "39")] {
        simulate(&["--faults", faults, "--seed", seed]);
    }
}

/// In the first seed, the night after a rolled-back upgrade leaves the group as it is. In the second, a night waits for an
/// unhealthy member for longer than `progress_deadline`.
#[test]
#[ignore = "needs an optimised simulator"]
fn nights_that_wait_violate_nothing() {
    for (faults, seed) in [("scheduled-upgrades", "200650"), ("rollbacks", "200685")] {
        simulate(&["--size", "quick", "--faults", faults, "--seed", seed]);
    }
}

/// A patch goes on without its suspect versions after a person has skipped the broken machine.
#[test]
#[ignore = "needs an optimised simulator"]
fn patch_that_leaves_its_own_suspect_versions_out_violates_nothing() {
    simulate_wide(&["--seed", "201251"]);
}

/// The planner writes real files and archives.
#[test]
#[ignore = "needs an optimised simulator"]
fn scheduled_upgrades_give_the_same_trace_in_every_process() {
    let summary = || simulate_wide(&["--faults", "scheduled-upgrades", "--seed", "1"]);
    assert_eq!(summary(), summary());
}

/// In the first seed, an aborted step leaves a member that had the target before. In the second, an operator revokes the
/// token of a node that then finishes its stop.
#[test]
fn judge_accepts_a_member_without_a_way_back_and_a_stop_after_a_revocation() {
    for seed in ["9442", "9880"] {
        simulate(&["--size", "quick", "--seed", seed]);
    }
}

/// In these seeds a step of n1 is retried while its reboot is still pending. The trace must show that.
#[test]
fn other_service_stays_drained_through_a_retry_until_the_late_reboot() {
    for seed in ["1", "10"] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rollcall-sim"));
        command.args(["--size", "quick", "--faults", "late-reboots,reboots", "--reproduce", seed]);
        let output = command.output().expect("our own program runs");
        let trace = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{trace}");
        let (_, after_failure) = trace.split_once("n1 failed while rebooting").expect("a reboot outlasts its step");
        let (before_reboot, _) = after_failure.split_once("n1   reboots").expect("the machine reboots later");
        assert!(before_reboot.contains("n1 granted"), "{before_reboot}");
    }
}

/// A machine loses power during `install` while the peer is down. After its late report, the hook asks for a reboot.
#[test]
fn reboot_after_a_late_report_of_an_earlier_one_still_needs_leave() {
    expect_seed_with_tasks_to_pass("quick", "1014");
}

/// After a power cut during `install`, another group's member serves but is not healthy yet. The hook asks for a reboot.
#[test]
fn reboot_after_a_power_cut_waits_for_members_that_are_worse_off() {
    expect_seed_with_tasks_to_pass("quick", "2014");
    expect_seed_with_tasks_to_pass("quick", "2370");
}

/// A drained machine runs again and is healthy, and a set's majority needs it.
#[test]
fn rollout_that_waits_for_a_drained_machine_advises_bringing_it_in() {
    expect_seed_with_tasks_to_pass("wide", "558");
}

/// A machine is drained before its service has ever run, so each rollout skips it.
#[test]
fn drained_machine_without_a_release_starts_no_catch_up() {
    expect_seed_with_tasks_to_pass("quick", "1956");
}

fn expect_seed_with_tasks_to_pass(size: &str, seed: &str) {
    simulate(&["--size", size, "--faults", "drawn,patches,runs,drains", "--seed", seed]);
}
