//! Who may start a task, steer it and read its output.

use rollcall_proto::v1;
use rollcall_proto::v1::access_service_client::AccessServiceClient;
use rollcall_proto::v1::assignment_service_client::AssignmentServiceClient;
use rollcall_proto::v1::authority_service_client::AuthorityServiceClient;
use rollcall_proto::v1::log_service_client::LogServiceClient;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;
use rollcall_proto::v1::task_service_client::TaskServiceClient;
use rollcall_proto::v1::view_service_client::ViewServiceClient;
use rollcall_tls::{Connector, Invitation, InvitationKind, Pinned, Secret, files, local_channel};
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

use super::machine::{Machine, Setup};
use super::{GROUP, assert_refused, await_status, drain, lines, output_of, patch, run, start, verb};
use crate::app_support::cluster::{Cluster, TestPeer, declare};

const OTHER_GROUP: &str = "web.other";

pub fn admin(peer: &TestPeer) -> AccessServiceClient<Channel> {
    AccessServiceClient::new(local_channel(files::local_socket(&peer.dir)))
}

/// Gives the cluster a CA. It still admits agents without a key.
pub async fn secure(peer: &TestPeer) {
    let mut authority = AuthorityServiceClient::new(local_channel(files::local_socket(&peer.dir)));
    authority.secure(v1::AuthorityRequest::default()).await.unwrap();
}

/// A caller with a bearer key that is limited to [`GROUP`].
struct Key {
    channel: Channel,
    text: String,
}

impl Key {
    async fn create(peer: &TestPeer, roles: &[&str]) -> Self {
        let secret = Secret::generate();
        let grant =
            v1::Grant { roles: roles.iter().map(ToString::to_string).collect(), groups: vec![GROUP.to_owned()] };
        let request = v1::CreateKeyRequest {
            name: roles.join("-"),
            secret_hash: secret.hash().to_vec(),
            grant: Some(grant),
            ..Default::default()
        };
        let registered = admin(peer).create_key(request).await.unwrap().into_inner();
        let key = Invitation::new(InvitationKind::Key, 0, secret, &registered).unwrap();
        let connector = Connector::new(Pinned { pin: key.pin, peer_time: None }, None).unwrap();
        let channel = connector.channel(&Endpoint::from_shared(format!("http://{}", peer.address)).unwrap());
        Self { channel, text: key.reveal() }
    }

    fn signed<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.metadata_mut().insert("authorization", format!("Bearer {}", self.text).parse().unwrap());
        request
    }

    async fn start(&self, request: v1::TaskRequest) -> Result<String, Status> {
        let answer = TaskServiceClient::new(self.channel.clone()).start(self.signed(request)).await?;
        Ok(answer.into_inner().rollout.unwrap().rollout_id)
    }

    async fn is_refused(&self, request: v1::TaskRequest, reason: &str, words: &str) {
        let plan = TaskServiceClient::new(self.channel.clone()).plan(self.signed(request.clone())).await;
        assert_refused(plan, reason, words);
        assert_refused(self.start(request).await, reason, words);
    }
}

/// `web-1` is in [`GROUP`], and fails its first command. `web-2` is in another group, and `web-3` in none.
async fn secured() -> (Cluster, [Machine; 3]) {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    declare(peer, OTHER_GROUP).await;
    let mut without_group = Setup::new(3, GROUP);
    without_group.hello.services.clear();
    let machines = [
        Setup { exit_code: 1, ..Setup::new(1, GROUP) }.start(&addresses).await,
        Setup::new(2, OTHER_GROUP).start(&addresses).await,
        without_group.start(&addresses).await,
    ];
    secure(peer).await;
    (cluster, machines)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_agent_is_asked_for_a_caller_without_the_rights_for_every_machine() {
    let (cluster, machines) = secured().await;
    let peer = &cluster.peers[0];
    let publisher = Key::create(peer, &["publisher"]).await;
    let operator = Key::create(peer, &["operator"]).await;
    let timer = Key::create(peer, &["operator", "publisher", "patcher"]).await;

    assert_eq!(start(peer, patch(&["web-1"])).await.unwrap_err().code(), tonic::Code::Unauthenticated);
    publisher.is_refused(run(&["web-1"]), "role_missing", "operator").await;
    operator.is_refused(patch(&["web-1", "web-2"]), "group_not_allowed", OTHER_GROUP).await;
    operator.is_refused(drain(&["web-2"]), "group_not_allowed", OTHER_GROUP).await;
    operator.is_refused(run(&["web-1"]), "role_missing", "publisher").await;
    operator.is_refused(patch(&["web-3"]), "machine_needs_admin", "patcher").await;
    timer.is_refused(patch(&[]), "group_not_allowed", OTHER_GROUP).await;
    timer.is_refused(run(&["web-3"]), "machine_needs_admin", "web-3").await;
    timer.is_refused(drain(&["web-3"]), "machine_needs_admin", "web-3").await;
    let query = Some(v1::InventoryQuery { patch: Some(v1::PatchQuery::default()), ..Default::default() });
    let inspection =
        operator.signed(v1::InspectRequest { nodes: vec!["web-2".to_owned()], query, ..Default::default() });
    let inspected = AssignmentServiceClient::new(operator.channel.clone()).inspect(inspection).await;
    assert_refused(inspected, "role_missing", "admin");
    let refresh =
        operator.signed(v1::UpdatesRequest { refresh: true, nodes: vec!["web-2".to_owned()], ..Default::default() });
    assert_refused(
        ViewServiceClient::new(operator.channel.clone()).updates(refresh).await,
        "group_not_allowed",
        OTHER_GROUP,
    );
    assert!(machines.iter().all(|machine| machine.diary().queries.is_empty()));

    let id = timer.start(patch(&["web-3"])).await.unwrap();
    await_status(peer, &id, v1::RolloutStatus::Succeeded).await;
    assert_eq!(machines[2].diary().jobs.len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn output_and_retry_of_a_run_need_the_rights_of_starting_it() {
    let (cluster, _machines) = secured().await;
    let peer = &cluster.peers[0];
    let operator = Key::create(peer, &["operator"]).await;
    let starter = Key::create(peer, &["operator", "publisher"]).await;
    let id = starter.start(run(&["web-1"])).await.unwrap();
    await_status(peer, &id, v1::RolloutStatus::Paused).await;
    let read =
        async |key: &Key| LogServiceClient::new(key.channel.clone()).read(key.signed(output_of(&id, false))).await;
    let retry = async |key: &Key| RolloutServiceClient::new(key.channel.clone()).retry(key.signed(verb(&id))).await;

    assert_refused(read(&operator).await, "role_missing", "publisher");
    assert_refused(retry(&operator).await, "role_missing", "publisher");
    assert_eq!(lines(read(&starter).await.unwrap().into_inner()).await, ["web-1: job 1"]);
    retry(&starter).await.unwrap();
    await_status(peer, &id, v1::RolloutStatus::Succeeded).await;
}
