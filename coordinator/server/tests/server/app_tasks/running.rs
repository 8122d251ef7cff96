//! Runs and drains are selected, read and steered like other rollouts.

use rollcall_proto::v1;
use rollcall_proto::v1::RolloutStatus::{AwaitingApproval, Paused, Succeeded};
use rollcall_proto::v1::job::Kind;
use rollcall_proto::v1::log_service_client::LogServiceClient;

use super::machine::Setup;
use super::{
    GROUP, assert_refused, await_status, drain, fstrim, lines, output_of, plan, request, run, start, succeed, verb,
    watch_until,
};
use crate::app_support::agent::R2;
use crate::app_support::cluster::{Cluster, declare, spec, start_rollout};
use crate::app_support::eventually;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_that_selects_nobody_or_has_no_sound_job_is_refused() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    assert_refused(start(peer, run(&[])).await, "no_machine", "no machine is selected");
    declare(peer, GROUP).await;
    let _member = Setup::new(1, GROUP).start(&addresses).await;
    let _stranger = Setup::new(2, "web.other").start(&addresses).await;
    let in_group = |nodes| request(Kind::Run(v1::RunJob { group: GROUP.to_owned(), ..fstrim() }), nodes);

    assert_refused(plan(peer, run(&["web-*", "wbe-2"])).await, "no_machine", "no node matches wbe-2");
    assert_refused(plan(peer, in_group(&["web-2"])).await, "no_machine", "no member of web.default matches web-2");
    let labelled = v1::TaskRequest { labels: [("env".to_owned(), "prod".to_owned())].into(), ..run(&[]) };
    assert_refused(start(peer, labelled).await, "no_machine", "no node has env=prod");
    assert_refused(plan(peer, drain(&[])).await, "invalid_argument", "must name the node");
    assert_refused(plan(peer, drain(&["web-*"])).await, "drain_of_several", "one node");
    for (job, field) in [
        (v1::RunJob::default(), "arguments"),
        (v1::RunJob { arguments: vec!["a\0b".to_owned()], ..fstrim() }, "arguments"),
        (v1::RunJob { script: vec![b'#'; (64 << 10) + 1], ..fstrim() }, "script"),
        (v1::RunJob { restart: true, ..fstrim() }, "restart"),
        (v1::RunJob { timeout_ms: u64::MAX, ..fstrim() }, "timeout_ms"),
    ] {
        assert_refused(start(peer, request(Kind::Run(job), &[])).await, "invalid_argument", field);
    }
    let restart_now = Kind::RunNow(v1::RunJob { group: GROUP.to_owned(), restart: true, ..fstrim() });
    assert_refused(start(peer, request(restart_now, &[])).await, "invalid_argument", "restart: needs a turn");
    assert!(peer.consensus().state().state.tasks().is_empty());
    assert_eq!(Vec::from_iter(plan(peer, in_group(&[])).await.unwrap().into_keys()), ["web-1"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn run_awaits_its_approval_pauses_at_a_failure_and_has_its_output_read_on_any_peer() {
    let cluster = Cluster::steady(2).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    let mut guarded = spec(GROUP);
    guarded.policy.as_mut().unwrap().approval_required = Some(true);
    peer.groups().await.apply(v1::ApplyGroupRequest { spec: Some(guarded), options: None }).await.unwrap();
    let failing = Setup { exit_code: 3, ..Setup::new(1, GROUP) }.start(&addresses[..1]).await;
    let _remote = Setup::new(2, GROUP).start(&addresses[1..]).await;
    let job = v1::RunJob { script: b"fstrim -a".to_vec(), script_name: "trim.sh".to_owned(), ..Default::default() };
    let trim = request(Kind::Run(job.clone()), &[]);
    let job = v1::Job { kind: Some(Kind::Run(job)) };
    let mut logs = LogServiceClient::new(peer.channel().await);

    assert_eq!(plan(peer, trim.clone()).await.unwrap()["web-1"].approvals, [GROUP]);
    let id = start(peer, trim).await.unwrap();
    assert_eq!(await_status(peer, &id, AwaitingApproval).await.awaited_approvals, [GROUP]);
    assert_eq!(peer.rollout(&id).await.task.unwrap().job.as_ref(), Some(&job));
    let followed = logs.read(output_of(&id, true)).await.unwrap().into_inner();
    let followed = tokio::spawn(lines(followed));
    let options = Some(v1::WriteOptions { actor: "bob".to_owned(), ..Default::default() });
    peer.rollouts().await.approve(v1::RolloutVerbRequest { options, ..verb(&id) }).await.unwrap();

    let paused = await_status(peer, &id, Paused).await;
    assert_eq!(paused.steps[0].machine.as_ref().unwrap().exit_code, Some(3));
    let explain = v1::ExplainRequest { subject: id.clone(), options: None };
    let chain = peer.rollouts().await.explain(explain).await.unwrap().into_inner().chain;
    assert!(format!("{chain:?}").contains(&format!("rollcall rollout retry {id}")), "{chain:?}");
    assert_eq!(lines(logs.read(output_of(&id, false)).await.unwrap().into_inner()).await, ["web-1: job 1"]);
    assert_refused(peer.rollouts().await.next(verb(&id)).await, "not_for_tasks", "is a run");

    peer.rollouts().await.retry(verb(&id)).await.unwrap();
    await_status(peer, &id, Succeeded).await;
    assert_eq!(Vec::from_iter(failing.diary().jobs.values()), [&job, &job]);
    let output = lines(logs.read(output_of(&id, false)).await.unwrap().into_inner()).await;
    assert_eq!(output, ["web-1: job 2", "web-2: job 1"]);
    assert!(followed.await.unwrap().contains(&"web-2: job 1".to_owned()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_are_listed_among_the_rollouts_and_have_their_events() {
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    declare(peer, GROUP).await;
    let _machine = Setup::new(1, GROUP).start(&cluster.addresses()).await;
    let earlier = succeed(peer, run(&[])).await.rollout_id;
    let update = start_rollout(peer, GROUP, R2).await.rollout_id;
    let later = succeed(peer, run(&[])).await.rollout_id;
    let list = async |group: &str, page_token| {
        let request = v1::ListRolloutsRequest { group: group.to_owned(), page_size: 2, page_token, options: None };
        let page = peer.rollouts().await.list(request).await.unwrap().into_inner();
        (Vec::from_iter(page.rollouts.into_iter().map(|rollout| rollout.rollout_id)), page.next_page_token)
    };

    let (first_page, token) = list("", String::new()).await;
    assert_eq!(first_page, [later.as_str(), update.as_str()]);
    assert_eq!(list("", token).await, (vec![earlier.clone()], String::new()));
    assert_eq!(list(GROUP, String::new()).await.0, [update.as_str()]);
    let not_a_task = LogServiceClient::new(peer.channel().await).read(output_of(&update, false)).await;
    assert_refused(not_a_task, "invalid_argument", "rollcall logs web.default");

    let events = peer.events().await.list(v1::ListEventsRequest::default()).await.unwrap().into_inner().events;
    let of_task: Vec<_> = events.iter().filter(|event| event.rollout_id == earlier).collect();
    assert!(of_task[0].message.ends_with("run on 1 machine: fstrim -a"), "{of_task:?}");
    assert!(of_task.iter().any(|event| event.kind == "step_succeeded" && event.node_name == "web-1"), "{of_task:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drained_node_is_out_until_it_is_brought_in_and_verified() {
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    declare(peer, GROUP).await;
    let _machine = Setup::new(1, GROUP).start(&cluster.addresses()).await;

    assert_eq!(plan(peer, drain(&["web-1"])).await.unwrap()["web-1"].drained_groups, [GROUP]);
    succeed(peer, drain(&["web-1"])).await;
    let node = peer.node("web-1").await;
    assert!(node.drained && node.out.is_some() && !node.disruption_open, "{node:?}");
    assert_eq!(plan(peer, run(&[])).await.unwrap()["web-1"].skipped, "out");

    let bring_in = v1::BringNodeInRequest { node: "web-1".to_owned(), ..Default::default() };
    let node = peer.nodes().await.bring_in(bring_in).await.unwrap().into_inner().node.unwrap();
    assert!(!node.drained && node.out.is_none(), "{node:?}");
    eventually("it is verified", || async { (!peer.node("web-1").await.disruption_open).then_some(()) }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn run_keeps_its_turn_and_its_request_id_through_a_change_of_leader() {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let mut addresses = cluster.addresses();
    addresses.rotate_left(leader);
    declare(&cluster.peers[leader], GROUP).await;
    let slow = Setup { is_slow: true, ..Setup::new(1, GROUP) }.start(&addresses).await;
    let second = Setup::new(2, GROUP).start(&addresses).await;
    let options = Some(v1::WriteOptions { request_id: "nightly-1".to_owned(), ..Default::default() });
    let nightly = v1::TaskRequest { options, ..run(&[]) };

    let peer = &cluster.peers[leader];
    let id = start(peer, nightly.clone()).await.unwrap();
    let fence = watch_until(peer, &id, |task| task.steps[0].phase() == v1::Phase::Installing).await.steps[0].fence;
    let tokens = peer.tokens().await.list(v1::ListTokensRequest::default()).await.unwrap().into_inner().tokens;
    assert_eq!(Vec::from_iter(tokens.iter().map(|token| (&token.rollout_id, token.fence))), [(&id, fence)]);
    cluster.peers[leader].kill();

    let peer = &cluster.peers[cluster.leader().await];
    // The retry would now select one more machine.
    let late = Setup::new(3, GROUP).start(std::slice::from_ref(&peer.address)).await;
    assert_eq!(start(peer, nightly.clone()).await.unwrap(), id);
    let other = start(peer, v1::TaskRequest { parallel: 2, ..nightly }).await.unwrap_err();
    assert!(other.message().contains("nightly-1"), "{other}");
    assert_eq!(await_status(peer, &id, Succeeded).await.steps[0].fence, fence);
    for machine in [slow, second] {
        assert_eq!(Vec::from_iter(machine.diary().jobs.keys()), [&(id.clone(), 0)]);
    }
    assert!(late.diary().jobs.is_empty());
}
