//! The reminder of patched machines outside all schedules.

use rollcall_rollout::{Command, Job, PatchJob, PendingUpdates, Report, StartTask};

use super::super::UPGRADE;
use super::super::fleet::Fleet;

const EXAMINE: &str = "examine; clock 20s; examine";
const REMINDS: &str = "? doctor => unpatched_without_schedule";
const IS_SILENT: &str = "? doctor => not unpatched_without_schedule";

/// Rollcall has patched all machines but `d`.
fn patched(mut fleet: Fleet) -> Fleet {
    fleet.expect(&format!("{UPGRADE}; needs abcd redis.default; task patch abc; settle"));
    fleet
}

fn report(fleet: &mut Fleet, name: &str, pending: PendingUpdates) {
    fleet.world.report(name, Report::Pending(pending.into())).unwrap();
}

fn security_update() -> PendingUpdates {
    PendingUpdates { security_count: 1, ..PendingUpdates::default() }
}

fn refresh_lists(fleet: &mut Fleet, name: &str) {
    let lists_refreshed_at = Some(fleet.world.wall_time());
    report(fleet, name, PendingUpdates { lists_refreshed_at, ..PendingUpdates::default() });
}

#[test]
fn reminder_is_one_decision_after_14_days_and_is_told_once() {
    let fleet = &mut patched(Fleet::new());
    report(fleet, "a", security_update());
    report(fleet, "b", PendingUpdates { held_count: 1, left_out_security_count: 1, ..PendingUpdates::default() });
    refresh_lists(fleet, "c");
    report(fleet, "d", security_update());
    fleet.expect(&format!("receiver ops; clock 13d; {IS_SILENT}; clock 1d; {EXAMINE}"));
    fleet.expect(
        "? concerns => [decision problem]; ? concern => pending on a for 14d; ? concern => lists of c have not",
    );
    fleet.expect(&format!("clock 1d; {EXAMINE}; ? queue ops => [problem]"));
    report(fleet, "a", PendingUpdates::default());
    refresh_lists(fleet, "c");
    fleet.expect("examine; ? concerns => []; ? message ops => has ended");
}

#[test]
fn machine_that_is_held_out_unmanaged_or_scheduled_gets_no_reminder() {
    for exception in ["hold a", "node-out a", "unmanaged a", "schedule set daily 03:00 3h nodes=a"] {
        let fleet = &mut patched(Fleet::new());
        report(fleet, "a", security_update());
        fleet.expect(&format!("clock 14d; schedule set daily 03:00 3h nodes=b; {REMINDS}; {exception}; {IS_SILENT}"));
    }
}

#[test]
fn patch_that_excludes_packages_puts_the_reminder_off() {
    let fleet = &mut patched(Fleet::new());
    report(fleet, "a", security_update());
    fleet.expect(&format!("clock 14d; {REMINDS}"));
    let mut job = PatchJob { sets: [("debian-12/amd64".to_owned(), [].into())].into(), ..PatchJob::default() };
    job.rules.excluded.push("linux-*".to_owned());
    let patch = StartTask::new(Job::Patch(job), [fleet.world.id("a")].into());
    fleet.world.propose(Command::StartTask(patch.into())).outcome.unwrap();
    fleet.expect(&format!("needs a redis.default; settle; {IS_SILENT}; clock 14d; {REMINDS}"));
}
