//! The updates that wait for a patch.

use rollcall_proto::v1::*;

use super::{document, exits, task, texts};
use crate::fake::Fake;
use crate::{samples, stdout};

pub(super) fn three_hours_ago() -> Option<prost_types::Timestamp> {
    Some(prost_types::Timestamp { seconds: jiff::Timestamp::now().as_second() - 3 * 3600, nanos: 0 })
}

#[test]
fn nodes_show_what_is_pending_and_never_count_unknown_updates_as_zero() {
    let counted = |security, unclassified| PendingUpdates {
        updates: 12,
        security,
        unclassified,
        lists_refreshed_at: three_hours_ago(),
        ..Default::default()
    };
    let stale = PendingUpdates { stale_units: texts(&["ssh.service"]), more_stale_units: 2, ..counted(3, 0) };
    let new_kernel = PendingUpdates { reboot: "a new kernel".to_owned(), ..Default::default() };
    let blind = PendingUpdates { problem: "apt fails".to_owned(), ..Default::default() };
    for (pending, cells, said) in [
        (stale, "12 3 3 3h", "12 updates (3 security) a restart of ssh.service and 2 more"),
        (counted(0, 12), "12 ? 0 3h", "12 updates (12 unclassified) by the package lists"),
        (counted(3, 2), "12 3+? 0 3h", "(3 security, 2 unclassified)"),
        (new_kernel, "unknown unknown reboot never", "were never refreshed a reboot: a new kernel"),
        (PendingUpdates { lists_refreshed_at: None, ..counted(3, 0) }, "≥12 ≥3 0 never", "at least 12 updates"),
        (
            PendingUpdates { held: 2, left_out_security: 1, ..counted(0, 0) },
            "12+2not-updated 0+1not-updated",
            "2 held (1 security)",
        ),
        (blind, "? ? ? ?", "unknown: apt fails"),
    ] {
        let fake = Fake::start();
        fake.script().node = Node { pending: Some(pending.clone()), ..samples::node() };
        for (line, expected) in [("node list", cells), ("node get redis-3", said)] {
            let text = stdout(&exits(&fake, line, 0));
            assert!(text.split_whitespace().collect::<Vec<_>>().join(" ").contains(expected), "{text}");
        }
        let list = document(&exits(&fake, "node list -o json", 0));
        assert_eq!(list["items"][0]["pending"]["unclassified"], pending.unclassified);
    }
}

#[test]
fn status_shows_the_active_tasks_and_counts_the_machines_that_need_a_patch() {
    let summary =
        |rollout| GroupSummary { rollout: Some(rollout), steps_done: 1, steps_total: 6, ..Default::default() };
    let active = task(job::Kind::Run(RunJob::default()), RolloutStatus::Running, Vec::new());
    let ended = Rollout { rollout_id: "r7".to_owned(), ended_at: samples::ago(1_000), ..active.clone() };
    let patched = PendingTotals { reporting: 6, ..Default::default() };
    for (totals, said) in [
        (patched, "no update is pending on 6 machines"),
        (PendingTotals { unknown: 1, ..patched }, "of 6 machines: 1 with unknown updates;"),
        (
            PendingTotals { away: 1, with_updates: 2, ..patched },
            "of 7 machines: at least 2 with updates, 1 with unknown",
        ),
        (PendingTotals { with_updates: 4, with_reboot: 1, ..patched }, "4 with updates, 1 with a reboot due;"),
    ] {
        let tasks = vec![summary(active.clone()), summary(ended.clone())];
        let overview = Overview { tasks, active_tasks_total: 1, pending: Some(totals), ..Default::default() };
        let fake = Fake::start();
        fake.script().tasks.views =
            vec![View { current: true, content: Some(view::Content::Overview(overview)), ..Default::default() }];
        let text = stdout(&exits(&fake, "status", 0)).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            text.contains(said) && text.contains("run r42 running 1/6 fstrim -a") && !text.contains("r7"),
            "{text}"
        );
        let status = document(&exits(&fake, "status -o json", 0));
        assert_eq!(status["tasks"][0]["rollout_id"], "r42");
        assert_eq!(status["pending"]["with_updates"], totals.with_updates);
    }
}
