//! Transfers that are damaged, break off, bring a login page or have to wait.

use std::fs;

use rollcall_node::tools::releases::DownloadProgress::{Idle, Queued, Receiving};
use rollcall_proto::v1::Report;
use rollcall_proto::v1::report::Kind;
use tokio::sync::watch;

use crate::downloads::{Scene, archive_path};
use crate::like_curl::agent_fetches;
use crate::support::{Agent, Coordinator, ident, within};

#[tokio::test]
async fn damaged_transfer_is_repeated_at_once() {
    let scene = Scene::new();
    scene.server.site().damage_count = 2;
    assert_eq!(agent_fetches(&scene, &[]).await.detail, "");
    assert_eq!(scene.server.site().sent, [scene.archive.len(); 3]);
}

#[tokio::test]
async fn network_that_damages_every_transfer_is_named() {
    let scene = Scene::new();
    let downloader = scene.downloader("");
    scene.server.site().damage_count = 4;
    scene.fails(&downloader, "depot_unavailable", "each transfer has different bytes").await;
    scene.succeeds(&downloader).await;
}

#[tokio::test]
async fn transfer_that_breaks_off_is_resumed_at_once() {
    let scene = Scene::new();
    scene.server.site().closes_after = Some(4000);
    assert_eq!(agent_fetches(&scene, &[]).await.detail, "");
    assert_eq!(scene.server.site().sent.iter().sum::<usize>(), scene.archive.len());
}

#[tokio::test]
async fn transfer_that_gets_no_further_fails() {
    let scene = Scene::new();
    scene.server.site().closes_after = Some(4000);
    scene.server.site().ignores_ranges = true;
    scene.fails(&scene.downloader(""), "depot_unavailable", "the connection failed").await;
    assert_eq!(scene.server.site().sent, [4000; 2]);
}

#[tokio::test]
async fn login_page_is_named() {
    let scene = Scene::new();
    let page = format!("\n<!DOCTYPE html><input name=token value={}>", "ab".repeat(32));
    scene.server.site().files.insert("/login?sesame".to_owned(), page.into_bytes());
    for path in [archive_path(), format!("/depot/{}.digest", ident(2))] {
        scene.server.site().redirects.insert(path, "/login?sesame".to_owned());
    }
    let report = agent_fetches(&scene, &[]).await;
    assert_eq!(report.failure, "login_page");
    assert!(report.detail.contains("login page") && !report.detail.contains("sesame"), "{}", report.detail);
    let downloader = scene.downloader("");
    assert_eq!(scene.fetch(&downloader, None).await.unwrap_err().name(), "login_page");

    // The part that has arrived before is kept.
    scene.server.site().ignores_ranges = true;
    fs::write(scene.partial(), &scene.archive[..100]).unwrap();
    scene.fails(&downloader, "login_page", "web page").await;
    assert_eq!(fs::read(scene.partial()).unwrap(), scene.archive[..100]);
    scene.server.site().redirects.clear();
    scene.succeeds(&downloader).await;
}

#[tokio::test]
async fn progress_follows_arriving_bytes_and_names_the_download_ahead() {
    let scene = Scene::new();
    scene.server.site().stalls_at = Some(5000);
    // Bytes arrive in steps of 500, and then the first download hangs for longer than any wait of this test.
    let downloader = scene.downloader("max_rate = '5kB/s'\nstall_timeout = '1h'");
    let source = scene.source.parse().unwrap();
    let [ahead, behind] = [2, 3].map(|version| ident(version).parse().unwrap());
    let [(first, mut first_seen), (second, mut second_seen)] = [Idle, Idle].map(watch::channel);
    let mut running = Box::pin(downloader.stage(&scene.store, &source, &ahead, Some(scene.digest), &first));
    let mut waiting = Box::pin(downloader.stage(&scene.store, &source, &behind, Some(scene.digest), &second));
    let watching = async {
        for _ in 0..3 {
            second_seen.changed().await.unwrap();
            assert_eq!(*second_seen.borrow_and_update(), Queued { behind: ahead.clone() });
        }
        let all = Receiving { received: 5000, total: Some(scene.archive.len() as u64) };
        first_seen.wait_for(|progress| *progress == all).await.unwrap();
    };
    tokio::select! {
        biased;
        ended = &mut running => panic!("{ended:?}"),
        ended = &mut waiting => panic!("{ended:?}"),
        () = within("the progress", watching) => {}
    }
    drop(running);
    assert_eq!(*first.borrow(), Idle);
    assert_eq!(within("the second download", waiting).await.unwrap_err().name(), "not_found");
    assert_eq!(*second.borrow(), Idle);
}

#[tokio::test]
async fn agent_reports_arriving_bytes() {
    let (scene, coordinator) = (Scene::new(), Coordinator::start().await);
    scene.server.site().stalls_at = Some(5000);
    let _agent = Agent::spawn(&mut scene.agent(&coordinator));
    coordinator.order(|orders| (orders.prefetch_rollout_id, orders.progress_interval_ms) = ("r7".to_owned(), 50));
    scene.order_fetch(&coordinator, 2);
    let expected = (5000, Some(scene.archive.len() as u64));
    let is_expected = |report: &Report| matches!(&report.kind, Some(Kind::Download(it)) if (it.received_bytes, it.total_bytes) == expected);
    coordinator.until("the report on the download", |said| said.reports.iter().any(is_expected)).await;
}
