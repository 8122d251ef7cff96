//! A fake cluster that answers from [`samples`](crate::samples), fails on demand and records requests.

mod access;
mod assignments;
mod nodes;
mod rollouts;
pub mod store;
mod tasks;
mod upgrades;

use std::collections::{HashMap, VecDeque};
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use rollcall_proto::v1::access_service_server::AccessServiceServer;
use rollcall_proto::v1::assignment_service_server::AssignmentServiceServer;
use rollcall_proto::v1::channel_service_server::{ChannelService, ChannelServiceServer};
use rollcall_proto::v1::cluster_service_server::{ClusterService, ClusterServiceServer};
use rollcall_proto::v1::event_service_server::{EventService, EventServiceServer};
use rollcall_proto::v1::group_service_server::{GroupService, GroupServiceServer};
use rollcall_proto::v1::log_service_server::LogServiceServer;
use rollcall_proto::v1::node_service_server::NodeServiceServer;
use rollcall_proto::v1::rollout_service_server::RolloutServiceServer;
use rollcall_proto::v1::store_service_server::StoreServiceServer;
use rollcall_proto::v1::task_service_server::TaskServiceServer;
use rollcall_proto::v1::token_service_server::{TokenService, TokenServiceServer};
use rollcall_proto::v1::upgrade_service_server::UpgradeServiceServer;
use rollcall_proto::v1::view_service_server::ViewServiceServer;
use rollcall_proto::v1::window_service_server::{WindowService, WindowServiceServer};
use rollcall_proto::v1::*;
use tokio::runtime::Runtime;
use tokio_stream::Stream;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::Server;
use tonic::{Code, Request, Response, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

use crate::samples::{self, REVISION};

type Answers<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// The fake's prepared responses and recorded requests.
#[derive(Default)]
pub struct Script {
    /// Errors for the next calls, of any method.
    pub refusals: VecDeque<Status>,
    /// The messages of each watch. The last one may be an error.
    pub watches: VecDeque<Vec<Result<Rollout, Status>>>,
    /// The rollout that `Get` and `List` know.
    pub rollout: Option<Rollout>,
    /// How many nodes `List` returns, two per page.
    pub node_count: usize,
    /// The node that `Get` and `List` know.
    pub node: Node,
    pub condition: String,
    pub feature_level: u32,
    /// Why the rollout has ended.
    pub end: Option<String>,
    /// Options of all writes, in order.
    pub writes: Vec<WriteOptions>,
    pub specs: Vec<GroupSpec>,
    pub verbs: Vec<String>,
    /// The arguments of received writes.
    pub asked: Vec<String>,
    /// The digest of each promotion.
    pub digests: Vec<String>,
    pub findings: Vec<Finding>,
    pub init_peers: Vec<String>,
    pub page_tokens: Vec<String>,
    pub since: Vec<u64>,
    pub events: Vec<Event>,
    /// The audit trail, and an optional head that differs from its last record.
    pub audit: Vec<AuditRecord>,
    pub audit_head: Option<AuditHead>,
    /// The parts of each snapshot. The last one may be an error.
    pub snapshots: VecDeque<Vec<Result<SaveSnapshotResponse, Status>>>,
    pub is_plan_empty: bool,
    pub taken_out: TakeNodeOutResponse,
    pub preview: Option<PreviewGroupResponse>,
    /// Replaces the sample plan.
    pub plan: Option<PlanRolloutResponse>,
    /// Between two answers of a watch.
    pub pace: Duration,
    pub store: store::Store,
    pub tasks: tasks::Tasks,
    /// Replaces the sample group, under any name.
    pub group: Option<Group>,
    /// The answers of its members, and what they were asked.
    pub inventories: Vec<Inventory>,
    pub queries: Vec<InventoryQuery>,
}

/// A running fake; ends when it is dropped.
pub struct Fake {
    pub address: SocketAddr,
    script: Arc<Mutex<Script>>,
    _runtime: Runtime,
}

impl Fake {
    pub fn start() -> Self {
        let script = Arc::new(Mutex::new(Script {
            rollout: Some(samples::rollout()),
            node_count: 1,
            node: samples::node(),
            events: samples::events(),
            audit: samples::audit(),
            condition: "serving".to_owned(),
            feature_level: 1,
            ..Script::default()
        }));
        let runtime = Runtime::new().unwrap();
        let listener = runtime.block_on(tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).unwrap();
        let address = listener.local_addr().unwrap();
        let service = Service(Arc::clone(&script));
        let server = Server::builder()
            .add_service(AccessServiceServer::new(service.clone()))
            .add_service(GroupServiceServer::new(service.clone()))
            .add_service(AssignmentServiceServer::new(service.clone()))
            .add_service(RolloutServiceServer::new(service.clone()))
            .add_service(NodeServiceServer::new(service.clone()))
            .add_service(TokenServiceServer::new(service.clone()))
            .add_service(ChannelServiceServer::new(service.clone()))
            .add_service(WindowServiceServer::new(service.clone()))
            .add_service(EventServiceServer::new(service.clone()))
            .add_service(StoreServiceServer::new(service.clone()))
            .add_service(TaskServiceServer::new(service.clone()))
            .add_service(LogServiceServer::new(service.clone()))
            .add_service(UpgradeServiceServer::new(service.clone()))
            .add_service(ViewServiceServer::new(service.clone()))
            .add_service(ClusterServiceServer::new(service))
            .serve_with_incoming(TcpListenerStream::new(listener));
        runtime.spawn(server);
        Self { address, script, _runtime: runtime }
    }

    pub fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock().unwrap()
    }

    pub fn endpoint(&self) -> String {
        self.address.to_string()
    }
}

/// A refusal as the API describes it.
pub fn refusal(code: Code, reason: &str, message: &str) -> Status {
    Status::with_error_details(code, message, ErrorDetails::with_error_info(reason, "rollcall", HashMap::new()))
}

/// Returns a new address on which nothing listens. Ports this low are never ephemeral.
pub fn dead_endpoint() -> String {
    static NEXT: AtomicU16 = AtomicU16::new(1);
    format!("127.0.0.1:{}", NEXT.fetch_add(1, Ordering::Relaxed))
}

#[derive(Clone)]
struct Service(Arc<Mutex<Script>>);

impl Service {
    /// Answers as the script says; `note` sees the script first.
    fn answer<T>(&self, note: impl FnOnce(&mut Script) -> T) -> Result<Response<T>, Status> {
        let mut script = self.0.lock().unwrap();
        let answer = note(&mut script);
        match script.refusals.pop_front() {
            Some(status) => Err(status),
            None => Ok(Response::new(answer)),
        }
    }

    fn write<T>(&self, options: Option<WriteOptions>, answer: T) -> Result<Response<T>, Status> {
        self.answer(|script| {
            script.writes.push(options.expect("a write carries its options"));
            answer
        })
    }
}

#[tonic::async_trait]
impl GroupService for Service {
    async fn apply(&self, request: Request<ApplyGroupRequest>) -> Result<Response<ApplyGroupResponse>, Status> {
        let request = request.into_inner();
        self.0.lock().unwrap().specs.extend(request.spec);
        self.write(
            request.options,
            ApplyGroupResponse { revision: REVISION, group: Some(samples::group()), ..Default::default() },
        )
    }

    async fn replace(&self, _: Request<ApplyGroupRequest>) -> Result<Response<ApplyGroupResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn preview(&self, _: Request<PreviewGroupRequest>) -> Result<Response<PreviewGroupResponse>, Status> {
        self.0.lock().unwrap().preview.clone().map(Response::new).ok_or_else(|| Status::unimplemented(""))
    }

    async fn get(&self, request: Request<GetGroupRequest>) -> Result<Response<GetGroupResponse>, Status> {
        self.answer(|script| {
            let mut group = script.group.clone();
            group
                .iter_mut()
                .flat_map(|group| &mut group.spec)
                .for_each(|spec| spec.name = request.get_ref().name.clone());
            GetGroupResponse {
                revision: REVISION,
                group: group.or_else(|| Some(samples::group())),
                ..Default::default()
            }
        })
    }

    async fn list(&self, _: Request<ListGroupsRequest>) -> Result<Response<ListGroupsResponse>, Status> {
        let groups = vec![samples::group()];
        self.answer(|_| ListGroupsResponse { revision: REVISION, groups, next_page_token: String::new() })
    }

    async fn delete(&self, request: Request<DeleteGroupRequest>) -> Result<Response<DeleteGroupResponse>, Status> {
        self.write(request.into_inner().options, DeleteGroupResponse { revision: REVISION })
    }
}

#[tonic::async_trait]
impl TokenService for Service {
    async fn list(&self, _: Request<ListTokensRequest>) -> Result<Response<ListTokensResponse>, Status> {
        let tokens = vec![samples::token()];
        self.answer(|_| ListTokensResponse { revision: REVISION, now: samples::ago(0), tokens, locks: Vec::new() })
    }

    async fn revoke(&self, request: Request<RevokeTokenRequest>) -> Result<Response<RevokeTokenResponse>, Status> {
        let request = request.into_inner();
        self.0.lock().unwrap().asked.push(format!("revoke {} {}", request.node, request.force));
        self.write(request.options, RevokeTokenResponse { revision: REVISION, rollout_id: "r1000".to_owned() })
    }
}

#[tonic::async_trait]
impl ChannelService for Service {
    async fn list(&self, _: Request<ListChannelsRequest>) -> Result<Response<ListChannelsResponse>, Status> {
        self.answer(|_| ListChannelsResponse { revision: REVISION, channels: vec![samples::channel()] })
    }

    async fn create(&self, request: Request<CreateChannelRequest>) -> Result<Response<CreateChannelResponse>, Status> {
        self.write(request.into_inner().options, CreateChannelResponse { revision: REVISION })
    }

    async fn delete(&self, request: Request<DeleteChannelRequest>) -> Result<Response<DeleteChannelResponse>, Status> {
        self.write(request.into_inner().options, DeleteChannelResponse { revision: REVISION })
    }

    async fn promote(&self, request: Request<PromoteRequest>) -> Result<Response<PromoteResponse>, Status> {
        let started_rollout_ids = vec!["r1043".to_owned()];
        let request = request.into_inner();
        self.0.lock().unwrap().asked.push(format!("promote {} {:?}", request.ident, request.more_idents));
        self.0.lock().unwrap().digests.push(request.digest);
        self.write(
            request.options,
            PromoteResponse { revision: REVISION, started_rollout_ids, followers: Vec::new(), effects: None },
        )
    }

    async fn demote(&self, request: Request<DemoteRequest>) -> Result<Response<DemoteResponse>, Status> {
        let stopped_rollout_ids = vec!["r1000".to_owned()];
        let request = request.into_inner();
        self.0.lock().unwrap().asked.push(format!("demote {} {:?}", request.ident, request.more_idents));
        self.write(request.options, DemoteResponse { revision: REVISION, stopped_rollout_ids, effects: None })
    }

    /// Answers as a peer of the previous release does.
    async fn list_deployments(
        &self,
        _: Request<ListDeploymentsRequest>,
    ) -> Result<Response<ListDeploymentsResponse>, Status> {
        Err(Status::unimplemented("this peer has no such method; it may be older"))
    }

    async fn list_quarantine(
        &self,
        _: Request<ListQuarantineRequest>,
    ) -> Result<Response<ListQuarantineResponse>, Status> {
        self.answer(|_| ListQuarantineResponse {
            revision: REVISION,
            releases: samples::quarantine(),
            suspects: Vec::new(),
        })
    }

    async fn add_quarantine(
        &self,
        request: Request<QuarantineRequest>,
    ) -> Result<Response<QuarantineResponse>, Status> {
        self.write(request.into_inner().options, QuarantineResponse { revision: REVISION, effects: None })
    }

    async fn free_suspects(
        &self,
        request: Request<FreeSuspectsRequest>,
    ) -> Result<Response<QuarantineResponse>, Status> {
        self.write(request.into_inner().options, QuarantineResponse { revision: REVISION, effects: None })
    }

    async fn remove_quarantine(
        &self,
        request: Request<QuarantineRequest>,
    ) -> Result<Response<QuarantineResponse>, Status> {
        self.write(request.into_inner().options, QuarantineResponse { revision: REVISION, effects: None })
    }
}

#[tonic::async_trait]
impl WindowService for Service {
    async fn list(&self, _: Request<ListWindowsRequest>) -> Result<Response<ListWindowsResponse>, Status> {
        self.answer(|_| ListWindowsResponse { revision: REVISION, groups: samples::group_windows() })
    }

    async fn add(&self, request: Request<AddWindowRequest>) -> Result<Response<AddWindowResponse>, Status> {
        let request = request.into_inner();
        let window = request.window.unwrap();
        let words = (window.days.join(","), window.start_time, window.length_ms, window.time_zone);
        self.0.lock().unwrap().asked.push(format!("window {} {words:?}", request.group));
        self.write(request.options, AddWindowResponse { revision: REVISION, window_id: "w3".to_owned() })
    }

    async fn remove(&self, request: Request<RemoveWindowRequest>) -> Result<Response<RemoveWindowResponse>, Status> {
        self.write(request.into_inner().options, RemoveWindowResponse { revision: REVISION })
    }

    async fn list_freezes(&self, _: Request<ListFreezesRequest>) -> Result<Response<ListFreezesResponse>, Status> {
        self.answer(|_| ListFreezesResponse { revision: REVISION, freezes: samples::freezes() })
    }

    async fn create_freeze(
        &self,
        request: Request<CreateFreezeRequest>,
    ) -> Result<Response<CreateFreezeResponse>, Status> {
        let request = request.into_inner();
        let seconds = |time: Option<prost_types::Timestamp>| time.map(|time| time.seconds);
        let words = (request.groups, seconds(request.from), seconds(request.until));
        self.0.lock().unwrap().asked.push(format!("freeze {words:?}"));
        self.write(request.options, CreateFreezeResponse { revision: REVISION, freeze_id: "f1042".to_owned() })
    }

    async fn lift_freeze(&self, request: Request<LiftFreezeRequest>) -> Result<Response<LiftFreezeResponse>, Status> {
        self.write(request.into_inner().options, LiftFreezeResponse { revision: REVISION })
    }
}

#[tonic::async_trait]
impl EventService for Service {
    type WatchStream = Answers<WatchEventsResponse>;

    async fn list(&self, request: Request<ListEventsRequest>) -> Result<Response<ListEventsResponse>, Status> {
        let since = request.into_inner().since_revision;
        self.answer(|script| {
            script.since.push(since);
            let events =
                script.events.iter().filter(|event| event.revision > since).take(2).cloned().collect::<Vec<_>>();
            let revision = events.last().map_or(since, |event| event.revision);
            ListEventsResponse { revision, events, since_revision: None }
        })
    }

    async fn audit(&self, request: Request<AuditRequest>) -> Result<Response<AuditResponse>, Status> {
        let since = request.into_inner().since_revision;
        self.answer(|script| {
            script.since.push(since);
            let all = script.audit.clone();
            let head = all.last().map(|last| AuditHead { revision: last.revision, hash: last.hash.clone() });
            let rest: Vec<_> = all.into_iter().filter(|record| record.revision > since).collect();
            let more = rest.len() > 2;
            let records: Vec<_> = rest.into_iter().take(2).collect();
            AuditResponse {
                revision: records.last().map_or(since, |record| record.revision),
                records,
                head: script.audit_head.clone().or(head),
                answering_peer_id: 2,
                more,
            }
        })
    }

    async fn watch(&self, request: Request<WatchEventsRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let since = request.into_inner().since_revision;
        self.answer(|script| {
            script.since.push(since);
            let rest: Vec<_> = samples::events().into_iter().filter(|event| event.revision > since).collect();
            let next = rest.first().cloned();
            let answer = next.map(|event| Ok(WatchEventsResponse { revision: event.revision, events: vec![event] }));
            // Break the stream after each event, so the client must reconnect.
            let end =
                if rest.len() > 1 { Status::unavailable("going away") } else { Status::out_of_range("compacted") };
            let stream: Answers<_> = Box::pin(tokio_stream::iter(answer.into_iter().chain([Err(end)])));
            stream
        })
    }
}

#[tonic::async_trait]
impl ClusterService for Service {
    async fn init(&self, request: Request<InitClusterRequest>) -> Result<Response<InitClusterResponse>, Status> {
        self.answer(|script| {
            script.init_peers = request.into_inner().peers;
            InitClusterResponse {
                security_mode: "open".to_owned(),
                cluster_id: "c1000000-0000-4000-8000-000000000001".to_owned(),
                peers: samples::peers(),
            }
        })
    }

    async fn status(&self, _: Request<ClusterStatusRequest>) -> Result<Response<ClusterStatusResponse>, Status> {
        self.answer(|script| ClusterStatusResponse {
            condition: script.condition.clone(),
            cluster_id: "c1000000-0000-4000-8000-000000000001".to_owned(),
            revision: REVISION,
            now: samples::ago(0),
            feature_level: script.feature_level,
            leader_peer_id: 1,
            answering_peer_id: 2,
            peers: samples::peers(),
            quorum_margin: 0,
            version: "0.1.0".to_owned(),
            snapshot_revision: 1000,
            log_entries: 43,
            security_mode: "open".to_owned(),
            ..ClusterStatusResponse::default()
        })
    }

    async fn set_profile(&self, _: Request<SetProfileRequest>) -> Result<Response<SetProfileResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn add_peer(&self, request: Request<AddPeerRequest>) -> Result<Response<AddPeerResponse>, Status> {
        self.write(request.into_inner().options, AddPeerResponse { peer_id: 4, peers: samples::peers() })
    }

    async fn remove_peer(&self, request: Request<RemovePeerRequest>) -> Result<Response<RemovePeerResponse>, Status> {
        self.write(request.into_inner().options, RemovePeerResponse { peers: samples::peers(), rotates_ca: false })
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferLeaderRequest>,
    ) -> Result<Response<TransferLeaderResponse>, Status> {
        self.answer(|_| TransferLeaderResponse { leader_peer_id: request.into_inner().peer_id })
    }

    type SaveSnapshotStream = Answers<SaveSnapshotResponse>;

    async fn save_snapshot(
        &self,
        _: Request<SaveSnapshotRequest>,
    ) -> Result<Response<Self::SaveSnapshotStream>, Status> {
        let parts = self.0.lock().unwrap().snapshots.pop_front().expect("asked for more snapshots than there are");
        self.answer(|_| Box::pin(tokio_stream::iter(parts)) as Self::SaveSnapshotStream)
    }

    async fn doctor(&self, _: Request<DoctorRequest>) -> Result<Response<DoctorResponse>, Status> {
        self.answer(|script| DoctorResponse {
            revision: REVISION,
            findings: script.findings.clone(),
            checks: 14,
            peers_asked: 3,
        })
    }
}
