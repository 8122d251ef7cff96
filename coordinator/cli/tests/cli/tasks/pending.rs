//! The updates that wait for a patch.

use rollcall_proto::v1::*;

use super::{document, exits, texts};
use crate::fake::Fake;
use crate::{samples, stdout};

fn three_hours_ago() -> Option<prost_types::Timestamp> {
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
        (new_kernel, "0 0 reboot never", "no updates a reboot: a new kernel"),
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
