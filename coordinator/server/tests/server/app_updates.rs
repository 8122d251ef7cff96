//! The names of pending updates, what is unknown about them, and the evidence of installations.

use std::collections::BTreeMap;
use std::time::Duration;

use rollcall_proto::v1;
use rollcall_proto::v1::event_service_client::EventServiceClient;
use rollcall_proto::v1::view_service_client::ViewServiceClient;
use rollcall_proto::v1::{agent_message, report};

use crate::app_inspection::next_query;
use crate::app_support::agent::{Identity, Session, to_peer};
use crate::app_support::cluster::Cluster;
use crate::app_support::{eventually, in_time};
use crate::app_task_views::{expect, members};
use crate::app_tasks::schedules;

fn patched() -> v1::PendingUpdates {
    v1::PendingUpdates { lists_refreshed_at: Some(in_time(Duration::ZERO)), ..Default::default() }
}

async fn answer(session: &mut Session, updates: Option<v1::UpdateList>) -> v1::InventoryQuery {
    let query = next_query(session).await;
    let problem = if updates.is_some() { "" } else { "apt has failed" }.to_owned();
    let inventory = v1::Inventory { number: query.number, updates, problem, ..Default::default() };
    session.send(to_peer(agent_message::Kind::Inventory(inventory))).await;
    query
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_machine_names_its_updates_or_the_reason_why_it_does_not() {
    let cluster = Cluster::steady(2).await;
    let (asked, host) = (&cluster.peers[0], &cluster.peers[1]);
    let mut sessions = members(host, 3).await;
    let unmanaged = Session::open(&host.address, Identity::new(4, "web.default").hello()).await.unwrap();
    unmanaged.beat();

    let query = Some(v1::UpdatesQuery { packages: vec!["openssl".to_owned()], security: true, ..Default::default() });
    let request = v1::UpdatesRequest { query: query.clone(), ..Default::default() };
    let mut stream = ViewServiceClient::new(asked.channel().await).updates(request).await.unwrap().into_inner();
    let packages = vec![v1::PackageUpdate { name: "libssl3".to_owned(), ..Default::default() }];
    let heard = answer(&mut sessions[0], Some(v1::UpdateList { packages, ..Default::default() })).await;
    assert_eq!((heard.updates, heard.refresh), (query, false));
    answer(&mut sessions[1], None).await;

    let mut answers = BTreeMap::new();
    while let Some(v1::NodeUpdates { node_name, answer, problem, list, .. }) = stream.message().await.unwrap() {
        answers.insert(node_name, format!("{answer} {} {problem}", list.unwrap().packages.len()));
    }
    let expected =
        ["named 1 ", "unanswered 0 apt has failed", "unanswered 0 its agent did not answer within 7 s", "silent 0 "];
    assert_eq!(answers.into_values().collect::<Vec<_>>(), expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn machine_without_a_source_for_its_distribution_is_unknown_everywhere() {
    let cluster = Cluster::of(1).await;
    let peer = &cluster.peers[0];
    let mut sessions = members(peer, 1).await;
    let sequence = Some(v1::SequenceReport { number: 1, agent_level: 8, ..Default::default() });
    sessions[0].report(report::Kind::Machine(v1::MachineReport { lock: None, sequence })).await;
    let package_groups = vec!["web.default".to_owned()];
    let bare = v1::PendingUpdates { unoffered_system_package: "base-files".to_owned(), package_groups, ..patched() };
    sessions[0].report(report::Kind::Pending(bare)).await;
    expect(peer, "/", &["security updates</dt><dd>unknown", "unknown updates</dt><dd>1 node"], &["1 up to date"]).await;
    for path in ["/nodes", "/updates"] {
        expect(peer, path, &["unknown, because no source offers"], &["no updates"]).await;
    }
    expect(peer, "/metrics", &["rollcall_node_updates_unknown{node=\"web-1\"} 1"], &[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn machine_that_the_last_night_could_not_scan_is_unknown_everywhere() {
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    let session = &mut members(peer, 1).await[0];
    let sequence =
        Some(v1::SequenceReport { number: 1, agent_level: rollcall_ident::FEATURE_LEVEL, ..Default::default() });
    session.report(report::Kind::Machine(v1::MachineReport { lock: None, sequence })).await;
    session.report(report::Kind::Pending(patched())).await;
    expect(peer, "/metrics", &["rollcall_node_updates_unknown{node=\"web-1\"} 0"], &[]).await;

    let plan_nothing_and_fail_scans = async {
        loop {
            let query = next_query(session).await;
            let problem = if query.updates.is_some() { "apt has failed" } else { "" }.to_owned();
            let patch = problem.is_empty().then(v1::PatchPlan::default);
            let inventory = v1::Inventory { number: query.number, patch, problem, ..Default::default() };
            session.send(to_peer(agent_message::Kind::Inventory(inventory))).await;
        }
    };
    schedules::set(peer).await;
    tokio::select! {
        _ = schedules::run_until(peer, "incomplete") => {}
        () = plan_nothing_and_fail_scans => {}
    }

    // `rollcall status` prints the same totals as the overview.
    expect(peer, "/", &["tell what is pending on 1 machine", "unknown updates</dt><dd>1 node"], &[]).await;
    for path in ["/nodes", "/updates"] {
        expect(peer, path, &["the last night could not tell"], &["no updates"]).await;
    }
    expect(peer, "/metrics", &["rollcall_node_updates_unknown{node=\"web-1\"} 1"], &[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_says_none_only_if_no_update_is_held_and_no_machine_is_away() {
    let cluster = Cluster::of(1).await;
    let peer = &cluster.peers[0];
    let mut sessions = members(peer, 1).await;
    let of_group = v1::PendingUpdates { package_groups: vec!["web.default".to_owned()], ..patched() };
    sessions[0].report(report::Kind::Pending(of_group.clone())).await;
    expect(peer, "/", &["security updates</dt><dd>unknown", "Too old to count held updates"], &[]).await;
    let sequence = Some(v1::SequenceReport { number: 1, agent_level: 8, ..Default::default() });
    sessions[0].report(report::Kind::Machine(v1::MachineReport { lock: None, sequence })).await;
    expect(peer, "/", &["security updates</dt><dd>none", "1 up to date"], &[]).await;
    expect(peer, "/nodes", &["no updates"], &[]).await;

    let groups_with_updates = of_group.package_groups.clone();
    let held = v1::PendingUpdates { held: 1, left_out_security: 1, groups_with_updates, ..of_group.clone() };
    sessions[0].report(report::Kind::Pending(held)).await;
    expect(peer, "/", &["condition=security\">1 node", "on 1 member"], &["1 up to date"]).await;
    expect(peer, "/metrics", &["rollcall_node_left_out_security_updates{node=\"web-1\"} 1"], &[]).await;
    for path in ["/updates", "/updates.csv"] {
        expect(peer, path, &["1 held (1 security)", "the names need the rights to patch it"], &[]).await;
    }

    sessions[0].report(report::Kind::Pending(v1::PendingUpdates { lists_refreshed_at: None, ..of_group })).await;
    expect(peer, "/", &["security updates</dt><dd>unknown", "unknown on 1 member"], &["1 up to date"]).await;

    let mut leaving = Session::open(&peer.address, Identity::new(2, "web.default").hello()).await.unwrap();
    leaving.report(report::Kind::Pending(patched())).await;
    drop(leaving);
    eventually("web-2 is away", || async { (peer.node("web-2").await.presence == "away").then_some(()) }).await;
    expect(peer, "/", &["Reporting</dt><dd>1 node", "Away</dt><dd>1 node"], &[]).await;
    expect(peer, "/nodes?name=web-2", &["unknown, because its agent is away"], &["no updates"]).await;
    let unknown =
        ["rollcall_node_updates_unknown{node=\"web-1\"} 0", "rollcall_node_updates_unknown{node=\"web-2\"} 1"];
    expect(peer, "/metrics", &unknown, &[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn installation_enters_the_history_once_and_does_not_make_its_machine_patched() {
    let cluster = Cluster::of(1).await;
    let peer = &cluster.peers[0];
    let mut sessions = members(peer, 1).await;
    let change = v1::PatchChange { name: "libssl3".into(), from: "1".into(), to: "2".into(), class: String::new() };
    let part = |id: u64, part| v1::Installation {
        id,
        part,
        rollout_id: format!("r{id}"),
        at: Some(prost_types::Timestamp { seconds: 1_000_000_000, nanos: 0 }),
        changes: vec![change.clone()],
        ..Default::default()
    };
    let failed = v1::Installation { failed: true, ..part(8, 0) };
    let upgrade = v1::Installation {
        group: "web.default".to_owned(),
        changes: vec![v1::PatchChange { class: "security".into(), ..change.clone() }],
        offered_since: [("libssl3".to_owned(), prost_types::Timestamp { seconds: 999_000_000, nanos: 0 })].into(),
        ..part(9, 0)
    };
    for installation in [part(7, 0), part(7, 1), part(7, 0), part(7, 1), part(7, 2), failed.clone(), upgrade.clone()] {
        assert_eq!(sessions[0].report(report::Kind::Installed(installation)).await.refusal, "");
    }
    let too_long = v1::Installation { changes: vec![change.clone(); 51], ..part(10, 0) };
    assert_ne!(sessions[0].report(report::Kind::Installed(too_long)).await.refusal, "");

    let listed = EventServiceClient::new(peer.channel().await).list(v1::ListEventsRequest::default()).await;
    let events = listed.unwrap().into_inner().events;
    assert!(events.iter().any(|event| event.message == "web-1 installed libssl3 1 → 2, and then failed"));
    assert!(events.iter().any(|event| event.feature_level == 8));
    let installed = events.into_iter().filter(|event| event.kind == "packages_installed");
    let recorded: Vec<_> = installed.filter_map(|event| event.installation).collect();
    assert_eq!(recorded, [part(7, 0), part(7, 1), part(7, 2), failed, upgrade]);
    assert_eq!(peer.node("web-1").await.last_patch, None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refresh_and_cve_reach_only_an_agent_that_knows_them() {
    let cluster = Cluster::steady(2).await;
    let mut sessions = members(&cluster.peers[1], 2).await;
    for (session, agent_level) in sessions.iter_mut().zip([rollcall_ident::FEATURE_LEVEL, 10]) {
        let sequence = Some(v1::SequenceReport { number: 1, agent_level, ..Default::default() });
        session.report(report::Kind::Machine(v1::MachineReport { lock: None, sequence })).await;
    }
    let mut views = ViewServiceClient::new(cluster.peers[0].channel().await);
    let of_cve = |id: &str| Some(v1::UpdatesQuery { cve: id.to_owned(), ..Default::default() });
    for (query, refresh) in [(of_cve(""), true), (of_cve("cve-2026-1234"), false)] {
        let request = v1::UpdatesRequest { query: query.clone(), refresh, ..Default::default() };
        let mut stream = views.updates(request).await.unwrap().into_inner();
        let heard = answer(&mut sessions[0], Some(v1::UpdateList::default())).await;
        assert_eq!((heard.updates, heard.refresh), (query, refresh));
        let mut answers = BTreeMap::new();
        while let Some(v1::NodeUpdates { node_name, answer, problem, .. }) = stream.message().await.unwrap() {
            answers.insert(node_name, format!("{answer} {problem}"));
        }
        assert_eq!(answers["web-1"], "named ");
        assert!(answers["web-2"].starts_with("unanswered its agent is older than version 0.8"), "{answers:?}");
    }
    let mistyped = views.updates(v1::UpdatesRequest { query: of_cve("CVE-26"), ..Default::default() }).await;
    assert_eq!(mistyped.unwrap_err().code(), tonic::Code::InvalidArgument);
}
