//! Nodes that take no tasks.

use super::machine::Setup;
use super::{GROUP, assert_refused, drain, patch, plan, start, succeed};
use crate::app_support::cluster::{Cluster, declare};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unmanaged_node_is_skipped_and_never_asked() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    let _current = Setup::new(1, GROUP).start(&addresses).await;
    let unmanaged = Setup { is_managed: false, ..Setup::new(2, GROUP) }.start(&addresses).await;
    let expected = ["", "unmanaged"];

    let plans = plan(peer, patch(&[])).await.unwrap();
    assert_eq!(Vec::from_iter(plans.values().map(|machine| &machine.skipped)), expected);
    let done = succeed(peer, patch(&[])).await;
    assert_eq!(Vec::from_iter(done.steps.iter().map(|step| &step.skipped)), expected);
    assert_refused(start(peer, patch(&["web-2"])).await, "not_planned", "none of the machines");
    assert_refused(start(peer, drain(&["web-2"])).await, "drain_needs_agent", "rollcall node out web-2");
    let diary = unmanaged.diary();
    assert!(diary.queries.is_empty() && diary.jobs.is_empty(), "{diary:?}");
}
