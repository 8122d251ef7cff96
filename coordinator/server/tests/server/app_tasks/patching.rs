//! Which machines a patch asks, and which versions it fixes.

use rollcall_proto::v1;
use rollcall_proto::v1::job::Kind;
use rollcall_proto::v1::report;

use super::machine::{DEBIAN, Machine, PACKAGE, Setup};
use super::{GROUP, assert_refused, await_status, keep_going, patch, plan, request, run, start, succeed, verb};
use crate::app_support::agent::{Identity, Session};
use crate::app_support::cluster::{Cluster, declare};
use crate::app_support::eventually;

const ROCKY: &str = "rocky-9/x86_64";

/// The platform and the version in the order for each job that the machine has begun.
fn installed(machine: &Machine) -> Vec<(String, String)> {
    let sets_of =
        |job: &v1::Job| if let Some(Kind::Patch(patch)) = &job.kind { patch.sets.clone() } else { Vec::new() };
    machine.diary().jobs.values().flat_map(sets_of).map(|set| (set.platform, set.versions[PACKAGE].clone())).collect()
}

fn version(platform: &str, version: &str) -> (String, String) {
    (platform.to_owned(), version.to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn patch_asks_only_its_machines_on_any_peer_and_installs_the_highest_version_of_each_platform() {
    let cluster = Cluster::steady(2).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    let behind = Setup { offer: "3.0.9", ..Setup::new(1, GROUP) }.start(&addresses[..1]).await;
    let ahead = Setup { offer: "3.0.10", ..Setup::new(2, GROUP) }.start(&addresses[1..]).await;
    let rocky = Setup { platform: ROCKY, offer: "3.2-1", ..Setup::new(3, GROUP) }.start(&addresses[1..]).await;
    let unselected = Setup::new(4, GROUP).start(&addresses[1..]).await;

    let plans = plan(peer, patch(&["web-[1-3]"])).await.unwrap();
    let offers: Vec<_> = plans.values().map(|machine| &machine.patch.as_ref().unwrap().changes[0].to).collect();
    assert_eq!(offers, ["3.0.9", "3.0.10", "3.2-1"]);
    assert_eq!(plans["web-2"].drained_groups, [GROUP]);
    assert!(ahead.diary().queries[0].refresh);
    assert!(peer.consensus().state().state.tasks().is_empty());

    let done = succeed(peer, patch(&["web-[1-3]"])).await;
    assert_eq!(installed(&behind), [version(DEBIAN, "3.0.10")]);
    assert_eq!(installed(&ahead), [version(DEBIAN, "3.0.10")]);
    assert_eq!(installed(&rocky), [version(ROCKY, "3.2-1")]);
    assert_eq!(unselected.diary().queries, []);
    assert_eq!((done.kind.as_str(), done.group.as_str()), ("patch", ""));
    assert_eq!(done.task.unwrap().groups, [GROUP]);
    assert_eq!(done.steps[0].machine.as_ref().unwrap().plan.as_ref().unwrap().changes[0].to, "3.0.10");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn patch_like_another_needs_its_success_its_age_its_platform_and_its_health() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    let _staging = Setup { offer: "3.0.9", ..Setup::new(1, GROUP) }.start(&addresses).await;
    let production = Setup { offer: "3.0.10", ..Setup::new(2, GROUP) }.start(&addresses).await;
    let _rocky = Setup { platform: ROCKY, exit_code: 1, ..Setup::new(3, GROUP) }.start(&addresses).await;
    let like = |id: &str, node| v1::TaskRequest { like: id.to_owned(), ..patch(&[node]) };

    let first = start(peer, patch(&["web-1", "web-3"])).await.unwrap();
    await_status(peer, &first, v1::RolloutStatus::Paused).await;
    assert_refused(start(peer, like(&first, "web-2")).await, "like_untried", "has not succeeded");
    peer.rollouts().await.skip(v1::RolloutVerbRequest { node: "web-3".to_owned(), ..verb(&first) }).await.unwrap();
    await_status(peer, &first, v1::RolloutStatus::Succeeded).await;

    let day_old = v1::TaskRequest { min_age_ms: 86_400_000, ..like(&first, "web-2") };
    assert_refused(plan(peer, day_old).await, "like_too_young", "try again in");
    assert_refused(plan(peer, like(&first, "web-3")).await, "like_untried", ROCKY);
    assert_refused(plan(peer, like("r1", "web-2")).await, "unknown_rollout", "r1");
    let command = succeed(peer, run(&["web-1"])).await.rollout_id;
    assert_refused(plan(peer, like(&command, "web-2")).await, "invalid_argument", "is not a patch");
    assert_eq!(production.diary().queries, []);

    let plans = plan(peer, like(&first, "web-2")).await.unwrap();
    assert_eq!(plans["web-2"].patch.as_ref().unwrap().changes[0].to, "3.0.9");
    let second = succeed(peer, like(&first, "web-2")).await;
    assert_eq!(second.task.unwrap().like, first);
    assert_eq!(installed(&production), [version(DEBIAN, "3.0.9")]);

    let sick = v1::SetHealthRequest { node: "web-1".into(), health: "unhealthy".into(), options: None };
    peer.nodes().await.set_health(sick).await.unwrap();
    assert_refused(plan(peer, like(&first, "web-2")).await, "like_unhealthy", "is critical on web-1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn patch_like_another_refuses_a_version_that_was_downgraded_since() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    let setup = |number| Setup { offer: "3.0.9", reports_updates: true, ..Setup::new(number, GROUP) };
    let staging = Setup { scan: Some(v1::UpdateList::default()), ..setup(1) }.start(&addresses).await;
    let old_agent = setup(2).start(&addresses).await;
    let production = setup(3).start(&addresses).await;
    let first = succeed(peer, patch(&["web-1", "web-2"])).await.rollout_id;
    let like = v1::TaskRequest { like: first, ..patch(&["web-3"]) };
    let strict = v1::TaskRequest { strict: true, ..like.clone() };

    assert_refused(plan(peer, like.clone()).await, "like_unhealthy", "web-1 has not named its versions");
    staging.diary().installed = Some("3.0.1");
    let downgrade = "libssl3 was downgraded from 3.0.9 to 3.0.1 on web-1";
    assert_refused(plan(peer, like.clone()).await, "like_untried", downgrade);
    assert_refused(start(peer, strict).await, "like_untried", downgrade);
    assert_refused(start(peer, like.clone()).await, "like_untried", downgrade);
    assert_eq!(production.diary().queries, []);

    for same_or_newer in ["3.0.9", "3.0.10"] {
        staging.diary().installed = Some(same_or_newer);
        let plans = plan(peer, like.clone()).await.unwrap();
        assert_eq!(plans["web-3"].patch.as_ref().unwrap().changes[0].to, "3.0.9");
    }
    assert!(old_agent.diary().queries.iter().all(|query| query.updates.is_none()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn versions_that_failed_on_a_skipped_machine_are_not_repeated() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    let _good = Setup::new(1, GROUP).start(&addresses).await;
    let _broken = Setup { exit_code: 1, ..Setup::new(2, GROUP) }.start(&addresses).await;
    let first = start(peer, patch(&["web-1", "web-2"])).await.unwrap();
    await_status(peer, &first, v1::RolloutStatus::Paused).await;
    peer.rollouts().await.skip(v1::RolloutVerbRequest { node: "web-2".to_owned(), ..verb(&first) }).await.unwrap();
    await_status(peer, &first, v1::RolloutStatus::Succeeded).await;
    let again = v1::TaskRequest { like: first, ..patch(&["web-2"]) };
    assert_refused(plan(peer, again).await, "like_untried", "one that had failed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn machine_that_cannot_plan_keeps_a_patch_from_starting() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    let _sound = Setup::new(1, GROUP).start(&addresses).await;
    let _broken = Setup { problem: "the mirror is down", ..Setup::new(2, GROUP) }.start(&addresses).await;

    assert_eq!(plan(peer, patch(&[])).await.unwrap()["web-2"].problem, "the mirror is down");
    assert_refused(start(peer, patch(&[])).await, "not_planned", "web-2 can't plan the patch: the mirror is down");
    assert!(peer.consensus().state().state.tasks().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn machine_that_stays_away_is_planned_as_offline() {
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    drop(Session::open(&peer.address, Identity::new(1, GROUP).hello()).await.unwrap());

    let machine = &plan(peer, patch(&[])).await.unwrap()["web-1"];
    assert_eq!((machine.skipped.as_str(), machine.problem.as_str()), ("offline", ""));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_shows_its_pending_updates_within_their_bounds() {
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    let mut session = Session::open(&peer.address, Identity::new(1, GROUP).hello()).await.unwrap();
    assert_eq!(peer.node("web-1").await.pending, None);

    let units: Vec<String> = (10..35).map(|number| format!("unit-{number}.service")).collect();
    let sent = v1::PendingUpdates {
        updates: 7,
        security: 2,
        stale_units: units.clone(),
        more_stale_units: 1,
        reboot: "a new kernel".to_owned(),
        lists_refreshed_at: Some(prost_types::Timestamp { seconds: 1_780_000_000, nanos: 0 }),
        ..Default::default()
    };
    assert_eq!(session.report(report::Kind::Pending(sent.clone())).await.refusal, "");
    let kept =
        v1::PendingUpdates { stale_units: units[..20].to_vec(), more_stale_units: 6, omits_left_out: true, ..sent };
    assert_eq!(peer.node("web-1").await.pending, Some(kept));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn patch_that_keeps_going_starts_without_every_plan_and_names_the_machine_that_it_leaves() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    let policy =
        Some(v1::Policy { healthy_deadline_ms: Some(2_000), progress_deadline_ms: Some(3_000), ..Default::default() });
    let spec = Some(v1::GroupSpec { name: GROUP.to_owned(), policy, ..Default::default() });
    peer.groups().await.apply(v1::ApplyGroupRequest { spec, options: None }).await.unwrap();
    let _broken = Setup { problem: "the mirror is down", ..Setup::new(1, GROUP) }.start(&addresses).await;
    peer.nodes().await.hold(v1::HoldNodeRequest { node: "web-1".to_owned(), ..Default::default() }).await.unwrap();

    let both = v1::TaskRequest { job: patch(&[]).job, ..keep_going(&[]) };
    assert_refused(start(peer, both).await, "invalid_argument", "give only one");
    let done = succeed(peer, keep_going(&[])).await;
    assert_eq!((done.task.unwrap().left_count, done.steps[0].skipped.as_str()), (1, "left_for_later"));
    assert_ne!(done.steps[0].machine.as_ref().unwrap().left_detail, "");
    assert_refused(
        plan(peer, v1::TaskRequest { like: done.rollout_id, ..patch(&[]) }).await,
        "like_untried",
        "skipped all",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn suspect_version_is_listed_warned_of_and_barred_until_it_is_freed() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    let _broken = Setup { exit_code: 1, ..Setup::new(1, GROUP) }.start(&addresses).await;
    let other = Setup::new(2, GROUP).start(&addresses).await;
    let rollout_id = start(peer, patch(&["web-1"])).await.unwrap();
    await_status(peer, &rollout_id, v1::RolloutStatus::Paused).await;

    let mut channels = v1::channel_service_client::ChannelServiceClient::new(peer.channel().await);
    let listed = channels.list_quarantine(v1::ListQuarantineRequest::default()).await.unwrap().into_inner();
    let versions = [v1::SuspectVersion { name: PACKAGE.to_owned(), version: "3.0.2".to_owned() }];
    assert_eq!(listed.suspects[0].versions, versions);
    plan(peer, keep_going(&["web-2"])).await.unwrap();
    assert_eq!(other.diary().queries[0].patch.clone().unwrap().keep_going.unwrap().suspects, versions);
    let warns =
        async || plan(peer, patch(&["web-2"])).await.unwrap()["web-2"].warnings.concat().contains("web-1 broke");
    assert!(warns().await);
    channels.free_suspects(v1::FreeSuspectsRequest { rollout_id, ..Default::default() }).await.unwrap();
    assert!(!warns().await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn patch_run_and_restart_warn_of_a_machine_without_systemd_or_with_an_old_agent() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    // These agents name no feature level, so they count as old.
    let _old = Setup::new(1, GROUP).start(&addresses).await;
    let _bare = Setup { lacks_systemd: true, ..Setup::new(2, GROUP) }.start(&addresses).await;
    for request in [patch(&["web-1", "web-2"]), run(&["web-1", "web-2"])] {
        let plans = plan(peer, request).await.unwrap();
        assert!(plans["web-1"].warnings.concat().contains("the agent of web-1 is older than the peers"), "{plans:?}");
        assert!(plans["web-2"].warnings.concat().contains("web-2 has no systemd"), "{plans:?}");
    }
    let mut rollouts = v1::rollout_service_client::RolloutServiceClient::new(peer.channel().await);
    let request = v1::RestartRolloutRequest { group: GROUP.to_owned(), ..Default::default() };
    let started = rollouts.restart(request).await.unwrap().into_inner().started.unwrap();
    assert_eq!(
        started.warnings,
        [
            "checks no risks and compares less on web-1, whose agent is older than the peers",
            "checks no risks and only the groups' health on web-2, where systemd does not run"
        ]
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn patch_of_named_packages_needs_a_match_and_reaches_no_older_agent() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    let new = Setup { scan: Some(v1::UpdateList::default()), ..Setup::new(1, GROUP) }.start(&addresses).await;
    let old = Setup::new(2, GROUP).start(&addresses).await;
    let only = |pattern: &str| {
        let rules = Some(v1::PatchRules { packages: vec![pattern.to_owned()], ..Default::default() });
        request(Kind::Patch(v1::PatchJob { rules, ..Default::default() }), &[])
    };
    let plans = eventually("web-1 has told its level", || async {
        plan(peer, only(PACKAGE)).await.ok().filter(|plans| plans["web-1"].skipped.is_empty())
    });
    assert_eq!(plans.await["web-2"].skipped, "agent_too_old");
    assert_refused(start(peer, only("libsls3")).await, "no_such_package", "libsls3");

    let done = succeed(peer, only(PACKAGE)).await;
    assert_eq!(done.task.unwrap().summary, "updates of libssl3");
    let job = new.diary().jobs.values().next().unwrap().kind.clone();
    assert!(matches!(job, Some(Kind::Patch(patch)) if patch.rules.as_ref().unwrap().packages == [PACKAGE]));
    assert_eq!(old.diary().queries, []);
    assert!(old.diary().jobs.is_empty());
    let like = v1::TaskRequest { like: done.rollout_id, ..only(PACKAGE) };
    assert_refused(plan(peer, like).await, "invalid_argument", "`packages`");
}
