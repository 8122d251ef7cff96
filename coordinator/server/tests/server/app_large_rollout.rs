//! A gRPC client with default limits steers a rollout of 10,000 steps.

use std::process::Command as Process;

use futures::StreamExt as _;
use prost::Message as _;
use rollcall_ident::{NodeId, ReleaseIdent};
use rollcall_proto::{ANSWER_LIMIT_HEADER, WatchedRollout, v1};
use rollcall_rollout::{Command, Health, Hello, Instance, Proposal, ServiceStatus};

use crate::app_support::agent::R2;
use crate::app_support::cluster::{Cluster, TestPeer, declare, spec, start_rollout};

const GROUP: &str = "web.default";
const NODE_COUNT: usize = 10_000;
const DEFAULT_LIMIT: usize = 4 << 20;

/// Set in the process that has no linter.
const IS_CHILD: &str = "ROLLCALL_TEST_ALONE";

/// The linter would read all nodes after each entry. It can only be turned off for a whole process.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn default_client_steers_a_rollout_of_ten_thousand_steps() {
    if std::env::var_os(IS_CHILD).is_none() {
        let name = "app_large_rollout::default_client_steers_a_rollout_of_ten_thousand_steps";
        let child = Process::new(std::env::current_exe().unwrap()).args([name, "--exact"]).env(IS_CHILD, "1").output();
        let printed = String::from_utf8(child.unwrap().stdout).unwrap();
        return assert!(printed.contains(" 1 passed"), "{printed}");
    }
    rollcall_rollout::disable_linter();
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    declare(peer, GROUP).await;
    add_members(peer).await;
    let rollout_id = start_rollout(peer, GROUP, R2).await.rollout_id;
    let verb = v1::RolloutVerbRequest { rollout_id: rollout_id.clone(), ..Default::default() };
    let mut rollouts = peer.rollouts().await;

    let paused = rollouts.pause(verb.clone()).await.unwrap().into_inner().rollout.unwrap();
    assert_eq!((paused.status(), paused.steps.len()), (v1::RolloutStatus::Paused, NODE_COUNT));
    assert!(!paused.steps[0].abridged && paused.steps[NODE_COUNT - 1].abridged);
    assert_eq!(peer.rollout(&rollout_id).await.steps.len(), NODE_COUNT);
    let listed = rollouts.list(v1::ListRolloutsRequest::default()).await.unwrap().into_inner().rollouts;
    assert_eq!(listed[0].steps.len() + listed[0].omitted_steps as usize, NODE_COUNT);
    let watch = v1::WatchRolloutRequest { rollout_id: rollout_id.clone(), changes_only: true, ..Default::default() };
    let mut watch = rollouts.watch(watch).await.unwrap().into_inner();
    let mut watched = WatchedRollout::default();
    watched.complete(watch.next().await.unwrap().unwrap()).unwrap();

    let mut whole = tonic::Request::new(v1::GetRolloutRequest { rollout_id, ..Default::default() });
    whole.metadata_mut().insert(ANSWER_LIMIT_HEADER, usize::MAX.into());
    let whole = rollouts.clone().max_decoding_message_size(usize::MAX).get(whole).await.unwrap().into_inner();
    assert!(whole.encoded_len() > DEFAULT_LIMIT);
    assert!(whole.rollout.unwrap().steps.iter().all(|step| !step.abridged));

    let mut groups = peer.groups().await;
    let applied = groups.apply(v1::ApplyGroupRequest { spec: Some(spec(GROUP)), options: None }).await.unwrap();
    let listed = groups.list(v1::ListGroupsRequest::default()).await.unwrap().into_inner().groups;
    for group in [&applied.into_inner().group.unwrap(), &peer.group(GROUP).await, &listed[0]] {
        assert!(group.omitted_members > 0);
        assert_eq!(group.members.len() + group.omitted_members as usize, NODE_COUNT);
    }

    rollouts.resume(verb.clone()).await.unwrap();
    let stopped = rollouts.stop(verb).await.unwrap().into_inner().rollout.unwrap();
    assert_eq!(stopped.status(), v1::RolloutStatus::Stopped);
    let messages = watch.map(|message| watched.complete(message.unwrap()).unwrap().rollout.unwrap());
    let states: Vec<_> = messages.map(|rollout| (rollout.status(), rollout.steps.len())).collect().await;
    assert_eq!(states.last(), Some(&(v1::RolloutStatus::Stopped, NODE_COUNT)));
}

/// Registers members that have no agent, so that no step begins. A long name and a long version make each large.
async fn add_members(peer: &TestPeer) {
    let consensus = peer.consensus();
    let release: ReleaseIdent = format!("acme/web/1.0.0-{}/20260101000000", "x".repeat(90)).parse().unwrap();
    let instance = Instance { pid: 1, start_time: 1, boot_id: Default::default(), release: release.clone() };
    let join = async |number: usize| {
        let service = ServiceStatus {
            group: GROUP.parse().unwrap(),
            release: Some(release.clone()),
            instance: Some(instance.clone()),
            health: Health::Healthy,
            health_detail: String::new(),
            primary: false,
            priority: None,
        };
        let hello = Hello {
            node: NodeId((number as u128).to_be_bytes()),
            name: format!("web-{number:090}").parse().unwrap(),
            identity_locus: String::new(),
            machine_id: String::new(),
            hosts_peer: None,
            boot_id: Default::default(),
            agent_version: String::new(),
            address: String::new(),
            labels: Default::default(),
            services: vec![service],
            highest_fence: Default::default(),
        };
        let command = Command::OpenSession { host: consensus.peer_id(), hello };
        consensus.propose(Proposal::internal(command)).await.unwrap().outcome.unwrap();
    };
    futures::stream::iter(1..=NODE_COUNT).for_each_concurrent(200, join).await;
}
