//! What commit 8619b20 added to the public API.
//!
//! LONG: `scripts/record-api` writes one file for each release.

use super::v1;

constants! { (<rollcall_codec::Kind>) => HISTORY: rollcall_codec::Kind | JOURNAL: rollcall_codec::Kind
    | LOG_ENTRY: rollcall_codec::Kind | LOG_META: rollcall_codec::Kind | PEER_IDENTITY: rollcall_codec::Kind
    | PEER_MESSAGE: rollcall_codec::Kind | SNAPSHOT: rollcall_codec::Kind | VOTE: rollcall_codec::Kind }
constants! { (rollcall_codec) => HEADER_BYTES: usize | MAX_BODY_BYTES: usize }
constants! { (rollcall_proto) => DESCRIPTOR_SET: &[u8] }
constants! { (v1::agent_service_server) => SERVICE_NAME: &str }
constants! { (v1::channel_service_server) => SERVICE_NAME: &str }
constants! { (v1::cluster_service_server) => SERVICE_NAME: &str }
constants! { (v1::event_service_server) => SERVICE_NAME: &str }
constants! { (v1::group_service_server) => SERVICE_NAME: &str }
constants! { (v1::node_service_server) => SERVICE_NAME: &str }
constants! { (v1::rollout_service_server) => SERVICE_NAME: &str }
constants! { (v1::token_service_server) => SERVICE_NAME: &str }
constants! { (v1::window_service_server) => SERVICE_NAME: &str }
fields! { (rollcall_codec::Kind) => id: u8 | version: u16 }
fields! { (rollcall_ident::BootId) => 0: [u8; 16] }
fields! { (rollcall_ident::ClusterId) => 0: [u8; 16] }
fields! { (rollcall_ident::ClusterTime) => 0: u64 }
fields! { (rollcall_ident::ConfigId) => 0: u64 }
fields! { (rollcall_ident::Digest) => 0: [u8; 32] }
fields! { (rollcall_ident::Fence) => 0: u64 }
fields! { (rollcall_ident::FreezeId) => 0: u64 }
fields! { (rollcall_ident::Millis) => 0: u64 }
fields! { (rollcall_ident::NodeId) => 0: [u8; 16] }
fields! { (rollcall_ident::ParseError) => expected: &'static str | value: String | what: &'static str }
fields! { (rollcall_ident::PeerId) => 0: u64 }
fields! { (rollcall_ident::Revision) => 0: u64 }
fields! { (rollcall_ident::RolloutId) => 0: u64 }
fields! { (rollcall_ident::SessionEpoch) => 0: u64 }
fields! { (rollcall_ident::WallTime) => 0: u64 }
fields! { (rollcall_ident::WindowId) => 0: u64 }
fields! { (v1::AddPeerRequest) => address: String | options: Option<v1::WriteOptions> }
fields! { (v1::AddPeerResponse) => peer_id: u64 | peers: Vec<v1::Peer> }
fields! { (v1::AddWindowRequest) => group: String | options: Option<v1::WriteOptions>
    | window: Option<v1::Window> }
fields! { (v1::AddWindowResponse) => revision: u64 | window_id: String }
fields! { (v1::AgentMessage) => kind: Option<v1::agent_message::Kind> }
fields! { (v1::ApplyGroupRequest) => options: Option<v1::WriteOptions> | spec: Option<v1::GroupSpec> }
fields! { (v1::ApplyGroupResponse) => group: Option<v1::Group> | revision: u64 | started_rollout_id: String }
fields! { (v1::AuditHead) => hash: Vec<u8> | revision: u64 }
fields! { (v1::AuditRecord) => actor: String | at: Option<v1::Moment> | events: Vec<v1::Event>
    | hash: Vec<u8> | previous: Option<v1::AuditHead> | reason: String | record: Vec<u8> | revision: u64 }
fields! { (v1::AuditRequest) => limit: u32 | since_revision: u64 }
fields! { (v1::AuditResponse) => answering_peer_id: u64 | head: Option<v1::AuditHead> | more: bool
    | records: Vec<v1::AuditRecord> | revision: u64 }
fields! { (v1::Channel) => modified_revision: u64 | name: String | releases: Vec<v1::ChannelRelease> }
fields! { (v1::ChannelRelease) => digest: String | ident: String | promoted_at: Option<v1::Moment> }
fields! { (v1::ClusterStatusRequest) => options: Option<v1::ReadOptions> }
fields! { (v1::ClusterStatusResponse) => answering_peer_id: u64 | cluster_id: String | condition: String
    | feature_level: u32 | leader_peer_id: u64 | log_entries: u64 | now: Option<v1::Moment> | peers: Vec<v1::Peer>
    | quorum_margin: i32 | revision: u64 | snapshot_revision: u64 | version: String }
fields! { (v1::CreateChannelRequest) => name: String | options: Option<v1::WriteOptions> }
fields! { (v1::CreateChannelResponse) => revision: u64 }
fields! { (v1::CreateFreezeRequest) => from: Option<prost_types::Timestamp> | groups: Vec<String>
    | options: Option<v1::WriteOptions> | until: Option<prost_types::Timestamp> }
fields! { (v1::CreateFreezeResponse) => freeze_id: String | revision: u64 }
fields! { (v1::DeleteChannelRequest) => name: String | options: Option<v1::WriteOptions> }
fields! { (v1::DeleteChannelResponse) => revision: u64 }
fields! { (v1::DeleteGroupRequest) => name: String | options: Option<v1::WriteOptions> }
fields! { (v1::DeleteGroupResponse) => revision: u64 }
fields! { (v1::DemoteRequest) => channel: String | ident: String | more_idents: Vec<String>
    | options: Option<v1::WriteOptions> }
fields! { (v1::DemoteResponse) => revision: u64 | stopped_rollout_ids: Vec<String> }
fields! { (v1::DoctorRequest) => options: Option<v1::ReadOptions> }
fields! { (v1::DoctorResponse) => checks: u32 | findings: Vec<v1::Finding> | peers_asked: u32 | revision: u64 }
fields! { (v1::Event) => actor: String | at: Option<v1::Moment> | group: String | kind: String
    | message: String | node_id: String | node_name: String | output: String | reason: String | revision: u64
    | rollout_id: String }
fields! { (v1::ExplainRequest) => options: Option<v1::ReadOptions> | subject: String }
fields! { (v1::ExplainResponse) => chain: Vec<v1::Explanation> | now: Option<v1::Moment> | revision: u64 }
fields! { (v1::Explanation) => depth: u32 | reason: String | released_by: String | since: Option<v1::Moment>
    | subject: String | text: String }
fields! { (v1::Failed) => detail: String | output: String | phase: i32 | reason: String }
fields! { (v1::Finding) => advice: String | check: String | severity: String | subject: String | text: String }
fields! { (v1::Finished) => hooks_us: u64 | service_us: u64 | soak_us: u64 | total_us: u64 }
fields! { (v1::Freeze) => by: String | freeze_id: String | from: Option<prost_types::Timestamp>
    | groups: Vec<String> | reason: String | until: Option<prost_types::Timestamp> }
fields! { (v1::GetGroupRequest) => name: String | options: Option<v1::ReadOptions> }
fields! { (v1::GetGroupResponse) => group: Option<v1::Group> | revision: u64 }
fields! { (v1::GetNodeRequest) => node: String | options: Option<v1::ReadOptions> }
fields! { (v1::GetNodeResponse) => node: Option<v1::Node> | revision: u64 }
fields! { (v1::GetRolloutRequest) => group: String | options: Option<v1::ReadOptions> | rollout_id: String }
fields! { (v1::GetRolloutResponse) => now: Option<v1::Moment> | revision: u64 | rollout: Option<v1::Rollout> }
fields! { (v1::Group) => active_rollout_id: String | left_out_nodes: Vec<String> | members: Vec<v1::Member>
    | modified_revision: u64 | spec: Option<v1::GroupSpec> | target: String | typical_step_ms: Option<u64>
    | waiting_on: Option<v1::WaitingOn> }
fields! { (v1::GroupOrders) => failure_threshold: u32 | group: String | known: bool | on_warning: String
    | package: String | prefetch: String | prefetch_config: String | prefetch_digest: String
    | step: Option<v1::StepOrder> | success_threshold: u32 }
fields! { (v1::GroupSpec) => channel: Option<String> | config: Option<String> | name: String
    | package: Option<String> | policy: Option<v1::Policy> | update_condition: Option<String>
    | windows: Option<v1::WindowList> }
fields! { (v1::GroupWindows) => changes_at: Option<prost_types::Timestamp> | group: String | open: bool
    | windows: Vec<v1::Window> }
fields! { (v1::HealthOverride) => by: String | health: String | reason: String | since: Option<v1::Moment> }
fields! { (v1::Hello) => agent_version: String | boot_id: String | cluster_id: String | highest_fence: u64
    | hosts_peer: String | identity_locus: String | labels: std::collections::HashMap<String, String>
    | last_epoch: u64 | machine_id: String | node_id: String | node_name: String | services: Vec<v1::ServiceStatus> }
fields! { (v1::Hold) => by: String | reason: String | since: Option<v1::Moment>
    | until: Option<prost_types::Timestamp> }
fields! { (v1::HoldNodeRequest) => node: String | options: Option<v1::WriteOptions>
    | until: Option<prost_types::Timestamp> }
fields! { (v1::InitClusterRequest) => options: Option<v1::WriteOptions> | peers: Vec<String> }
fields! { (v1::InitClusterResponse) => cluster_id: String | peers: Vec<v1::Peer> }
fields! { (v1::Installed) => hook_ran: bool }
fields! { (v1::Instance) => boot_id: String | pid: u32 | release: String | start_time: u64 }
fields! { (v1::LiftFreezeRequest) => freeze_id: String | options: Option<v1::WriteOptions> }
fields! { (v1::LiftFreezeResponse) => revision: u64 }
fields! { (v1::ListChannelsRequest) => options: Option<v1::ReadOptions> }
fields! { (v1::ListChannelsResponse) => channels: Vec<v1::Channel> | revision: u64 }
fields! { (v1::ListEventsRequest) => group: String | limit: u32 | since_revision: u64 }
fields! { (v1::ListEventsResponse) => events: Vec<v1::Event> | revision: u64 }
fields! { (v1::ListFreezesRequest) => options: Option<v1::ReadOptions> }
fields! { (v1::ListFreezesResponse) => freezes: Vec<v1::Freeze> | revision: u64 }
fields! { (v1::ListGroupsRequest) => options: Option<v1::ReadOptions> | page_size: u32 | page_token: String }
fields! { (v1::ListGroupsResponse) => groups: Vec<v1::Group> | next_page_token: String | revision: u64 }
fields! { (v1::ListNodesRequest) => group: String | options: Option<v1::ReadOptions> | page_size: u32
    | page_token: String }
fields! { (v1::ListNodesResponse) => next_page_token: String | nodes: Vec<v1::Node> | revision: u64 }
fields! { (v1::ListQuarantineRequest) => options: Option<v1::ReadOptions> }
fields! { (v1::ListQuarantineResponse) => releases: Vec<v1::QuarantinedRelease> | revision: u64 }
fields! { (v1::ListRolloutsRequest) => group: String | options: Option<v1::ReadOptions> | page_size: u32
    | page_token: String }
fields! { (v1::ListRolloutsResponse) => next_page_token: String | revision: u64 | rollouts: Vec<v1::Rollout> }
fields! { (v1::ListTokensRequest) => options: Option<v1::ReadOptions> }
fields! { (v1::ListTokensResponse) => now: Option<v1::Moment> | revision: u64 | tokens: Vec<v1::Token> }
fields! { (v1::ListWindowsRequest) => group: String | options: Option<v1::ReadOptions> }
fields! { (v1::ListWindowsResponse) => groups: Vec<v1::GroupWindows> | revision: u64 }
fields! { (v1::Member) => health: i32 | health_detail: String | health_since: Option<v1::Moment>
    | instance: Option<v1::Instance> | node_id: String | node_name: String | presence: String | primary: bool
    | priority: Option<u64> | release: String }
fields! { (v1::Moment) => cluster_time_ms: u64 | wall_time: Option<prost_types::Timestamp> }
fields! { (v1::Node) => address: String | agent_version: String | boot_id: String
    | health_override: Option<v1::HealthOverride> | highest_fence: u64 | hold: Option<v1::Hold> | host_peer_id: u64
    | hosted_peer_ids: Vec<u64> | labels: std::collections::HashMap<String, String> | machine_id: String
    | name: String | node_id: String | presence: String | presence_since: Option<v1::Moment>
    | services: Vec<v1::NodeServiceState> | session_epoch: u64 }
fields! { (v1::NodeServiceState) => group: String | member: Option<v1::Member> }
fields! { (v1::NodeVerbResponse) => node: Option<v1::Node> | revision: u64 }
fields! { (v1::Orders) => groups: Vec<v1::GroupOrders> | highest_fence: u64 | revision: u64 }
fields! { (v1::Peer) => address: String | feature_level: u32 | last_heard_ms: Option<u64> | leader: bool
    | matched_revision: Option<u64> | peer_id: u64 | reachable: bool | version: String | voter: bool }
fields! { (v1::PeerMessage) => kind: Option<v1::peer_message::Kind> }
fields! { (v1::PhaseTime) => attempt: u32 | entered_at: Option<v1::Moment> | phase: i32 }
fields! { (v1::PlanRolloutRequest) => group: String | options: Option<v1::ReadOptions> | target: String }
fields! { (v1::PlanRolloutResponse) => blockers: Vec<v1::WaitingOn> | group: String | revision: u64
    | rounds: Vec<v1::PlannedRound> | takes_ms: Option<u64> | target: String | unchanged_nodes: Vec<String>
    | window: Option<v1::WindowFit> }
fields! { (v1::PlannedRound) => awaits_promotion: bool | batch: u32 | steps: Vec<v1::PlannedStep> }
fields! { (v1::PlannedStep) => from: String | node_name: String | placed_by: String | to: String }
fields! { (v1::Policy) => approval_required: Option<bool> | auto_promote: Option<bool>
    | auto_start: Option<bool> | batches: Option<v1::StringList> | canary: Option<u32> | catch_up: Option<String>
    | delay_ms: Option<u64> | drain_timeout_action: Option<String> | drain_timeout_ms: Option<u64>
    | failure_action: Option<String> | failure_threshold: Option<u32> | healthy_deadline_ms: Option<u64>
    | inventory: Option<v1::StringList> | lost_after_ms: Option<u64> | max_attempts: Option<u32>
    | max_failure_permille: Option<u32> | max_parallel: Option<String> | max_reboots: Option<u32>
    | max_unavailable: Option<String> | min_healthy_time_ms: Option<u64> | mode: Option<String>
    | offline_policy: Option<String> | on_demote: Option<String> | on_warning: Option<String>
    | order: Option<String> | primary_last: Option<bool> | progress_deadline_ms: Option<u64>
    | ready_timeout_action: Option<String> | ready_timeout_ms: Option<u64> | reboot_timeout_ms: Option<u64>
    | revision_history_limit: Option<u32> | stale_after_ms: Option<u64> | success_threshold: Option<u32> }
fields! { (v1::PrefetchReport) => detail: String | digest: String | failure: String | group: String
    | no_rollback: bool | release: String }
fields! { (v1::PromoteRequest) => channel: String | digest: String | ident: String | more_idents: Vec<String>
    | options: Option<v1::WriteOptions> }
fields! { (v1::PromoteResponse) => revision: u64 | started_rollout_ids: Vec<String> }
fields! { (v1::QuarantineRequest) => ident: String | options: Option<v1::WriteOptions> }
fields! { (v1::QuarantineResponse) => revision: u64 }
fields! { (v1::QuarantinedRelease) => by: String | ident: String | modified_revision: u64 | reason: String
    | since: Option<v1::Moment> }
fields! { (v1::ReadOptions) => stale: bool }
fields! { (v1::RebootBegun) => asked_for: bool | boot_id: String }
fields! { (v1::Refused) => message: String | reason: String | retry: bool | revision: u64 }
fields! { (v1::ReleaseNodeRequest) => node: String | options: Option<v1::WriteOptions> }
fields! { (v1::RemoveNodeRequest) => force: bool | node: String | options: Option<v1::WriteOptions> }
fields! { (v1::RemoveNodeResponse) => revision: u64 }
fields! { (v1::RemovePeerRequest) => options: Option<v1::WriteOptions> | peer_id: u64 }
fields! { (v1::RemovePeerResponse) => peers: Vec<v1::Peer> }
fields! { (v1::RemoveWindowRequest) => group: String | options: Option<v1::WriteOptions> | window_id: String }
fields! { (v1::RemoveWindowResponse) => revision: u64 }
fields! { (v1::ReplaceNodeRequest) => force: bool | new: String | old: String
    | options: Option<v1::WriteOptions> }
fields! { (v1::ReplaceNodeResponse) => revision: u64 }
fields! { (v1::Report) => kind: Option<v1::report::Kind> | number: u64 }
fields! { (v1::ReportAnswer) => message: String | number: u64 | refusal: String | revision: u64 }
fields! { (v1::RevokeTokenRequest) => force: bool | node: String | options: Option<v1::WriteOptions> }
fields! { (v1::RevokeTokenResponse) => revision: u64 | rollout_id: String }
fields! { (v1::Rollout) => approved_by: String | batch: u32 | ended_at: Option<v1::Moment>
    | going_back_since: Option<v1::Moment> | going_back_why: String | group: String | kind: String
    | modified_revision: u64 | one_way: bool | pause_causes: Vec<String>
    | pauses_at: Option<prost_types::Timestamp> | reason: String | resumes_at: Option<prost_types::Timestamp>
    | rollout_id: String | source: String | started_at: Option<v1::Moment> | started_by: String | status: i32
    | steps: Vec<v1::Step> | target: String | unchanged_nodes: Vec<String> | waiting_on: Option<v1::WaitingOn> }
fields! { (v1::RolloutVerbRequest) => full: bool | node: String | options: Option<v1::WriteOptions>
    | rollout_id: String | until: Option<prost_types::Timestamp> }
fields! { (v1::RolloutVerbResponse) => revision: u64 | rollout: Option<v1::Rollout> }
fields! { (v1::SaveSnapshotRequest) => options: Option<v1::ReadOptions> }
fields! { (v1::SaveSnapshotResponse) => part: Option<v1::save_snapshot_response::Part> }
fields! { (v1::ServiceStatus) => group: String | health: i32 | health_detail: String
    | instance: Option<v1::Instance> | prefetched: String | primary: bool | priority: Option<u64> | release: String }
fields! { (v1::SetHealthRequest) => health: String | node: String | options: Option<v1::WriteOptions> }
fields! { (v1::SnapshotEnd) => digest: Vec<u8> }
fields! { (v1::SnapshotHead) => answering_peer_id: u64 | bytes: u64 | cluster_id: String | revision: u64 }
fields! { (v1::StartRolloutRequest) => digest: String | group: String | options: Option<v1::WriteOptions>
    | target: String }
fields! { (v1::StartRolloutResponse) => revision: u64 | rollout: Option<v1::Rollout> }
fields! { (v1::Started) => instance: Option<v1::Instance> }
fields! { (v1::Step) => attempt: u32 | batch: Option<u32> | failure: Option<v1::StepFailure> | fence: u64
    | from: String | history: Vec<v1::PhaseTime> | holds_token: bool | member: Option<v1::Member> | node_id: String
    | node_name: String | phase: i32 | phase_since: Option<v1::Moment> | reboots: u32 | skipped: String
    | soak_needed_ms: u64 | soaked_ms: u64 | timings: Option<v1::StepTimings> | to: String | turning: String
    | waiting_on: Option<v1::WaitingOn> | way: String }
fields! { (v1::StepFailure) => detail: String | output: String | phase: i32 | reason: String }
fields! { (v1::StepOrder) => attempt: u32 | config: String | cut_drain: bool | digest: String | fence: u64
    | from: String | go: i32 | max_reboots: u32 | phase: i32 | reason: String | reboots: u32 | rollout_id: String
    | to: String }
fields! { (v1::StepReport) => attempt: u32 | event: Option<v1::step_report::Event> | fence: u64
    | group: String | rollout_id: String }
fields! { (v1::StepTimings) => hooks_us: u64 | service_us: u64 | soak_us: u64 | total_us: u64 }
fields! { (v1::Stopped) => killed: bool }
fields! { (v1::StringList) => values: Vec<String> }
fields! { (v1::Token) => fence: u64 | granted_at: Option<v1::Moment> | group: String | next_deadline: String
    | next_deadline_in_ms: u64 | node_id: String | node_name: String | phase: i32 | rollout_id: String }
fields! { (v1::TransferLeaderRequest) => peer_id: u64 }
fields! { (v1::TransferLeaderResponse) => leader_peer_id: u64 }
fields! { (v1::UndoRolloutRequest) => group: String | options: Option<v1::WriteOptions>
    | to_rollout_id: String }
fields! { (v1::WaitingOn) => detail: String | nodes: Vec<String> | reason: String | since: Option<v1::Moment> }
fields! { (v1::WatchEventsRequest) => group: String | since_revision: u64 }
fields! { (v1::WatchEventsResponse) => events: Vec<v1::Event> | revision: u64 }
fields! { (v1::WatchRolloutRequest) => group: String | rollout_id: String }
fields! { (v1::Welcome) => cluster_id: String | endpoints: Vec<String> | epoch: u64
    | former_cluster_ids: Vec<String> | heartbeat_interval_ms: u64 }
fields! { (v1::Window) => days: Vec<String> | length_ms: u64 | start_time: String | time_zone: String
    | window_id: String }
fields! { (v1::WindowFit) => closes_at: Option<prost_types::Timestamp> | fits: Option<bool>
    | opens_at: Option<prost_types::Timestamp> }
fields! { (v1::WindowList) => values: Vec<v1::Window> }
fields! { (v1::WriteOptions) => actor: String | expected_revision: u64 | reason: String | request_id: String }
fields! { ['a] (rollcall_codec::Envelope<'a>) => body: &'a [u8] | consumed: usize | version: u16 }
functions! { [T] (<v1::agent_service_client::AgentServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn session(this: &mut v1::agent_service_client::AgentServiceClient<T>, request: impl tonic::IntoStreamingRequest<Message = v1::AgentMessage>) -> Result<tonic::Response<tonic::codec::Streaming<v1::PeerMessage>>, tonic::Status>}
    | {fn accept_compressed(this: v1::agent_service_client::AgentServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::agent_service_client::AgentServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::agent_service_client::AgentServiceClient<T>, limit: usize) -> v1::agent_service_client::AgentServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::agent_service_client::AgentServiceClient<T>, limit: usize) -> v1::agent_service_client::AgentServiceClient<T>}
    | {fn new(inner: T) -> v1::agent_service_client::AgentServiceClient<T>}
    | {fn send_compressed(this: v1::agent_service_client::AgentServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::agent_service_client::AgentServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::agent_service_client::AgentServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::agent_service_client::AgentServiceClient<T>} }
functions! { [T] (<v1::agent_service_server::AgentServiceServer<T>>) => {fn accept_compressed(this: v1::agent_service_server::AgentServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::agent_service_server::AgentServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::agent_service_server::AgentServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::agent_service_server::AgentServiceServer<T>, limit: usize) -> v1::agent_service_server::AgentServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::agent_service_server::AgentServiceServer<T>, limit: usize) -> v1::agent_service_server::AgentServiceServer<T>}
    | {fn new(inner: T) -> v1::agent_service_server::AgentServiceServer<T>}
    | {fn send_compressed(this: v1::agent_service_server::AgentServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::agent_service_server::AgentServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::agent_service_server::AgentServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::channel_service_client::ChannelServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn add_quarantine(this: &mut v1::channel_service_client::ChannelServiceClient<T>, request: impl tonic::IntoRequest<v1::QuarantineRequest>) -> Result<tonic::Response<v1::QuarantineResponse>, tonic::Status>}
    | {async fn create(this: &mut v1::channel_service_client::ChannelServiceClient<T>, request: impl tonic::IntoRequest<v1::CreateChannelRequest>) -> Result<tonic::Response<v1::CreateChannelResponse>, tonic::Status>}
    | {async fn delete(this: &mut v1::channel_service_client::ChannelServiceClient<T>, request: impl tonic::IntoRequest<v1::DeleteChannelRequest>) -> Result<tonic::Response<v1::DeleteChannelResponse>, tonic::Status>}
    | {async fn demote(this: &mut v1::channel_service_client::ChannelServiceClient<T>, request: impl tonic::IntoRequest<v1::DemoteRequest>) -> Result<tonic::Response<v1::DemoteResponse>, tonic::Status>}
    | {async fn list(this: &mut v1::channel_service_client::ChannelServiceClient<T>, request: impl tonic::IntoRequest<v1::ListChannelsRequest>) -> Result<tonic::Response<v1::ListChannelsResponse>, tonic::Status>}
    | {async fn list_quarantine(this: &mut v1::channel_service_client::ChannelServiceClient<T>, request: impl tonic::IntoRequest<v1::ListQuarantineRequest>) -> Result<tonic::Response<v1::ListQuarantineResponse>, tonic::Status>}
    | {async fn promote(this: &mut v1::channel_service_client::ChannelServiceClient<T>, request: impl tonic::IntoRequest<v1::PromoteRequest>) -> Result<tonic::Response<v1::PromoteResponse>, tonic::Status>}
    | {async fn remove_quarantine(this: &mut v1::channel_service_client::ChannelServiceClient<T>, request: impl tonic::IntoRequest<v1::QuarantineRequest>) -> Result<tonic::Response<v1::QuarantineResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::channel_service_client::ChannelServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::channel_service_client::ChannelServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::channel_service_client::ChannelServiceClient<T>, limit: usize) -> v1::channel_service_client::ChannelServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::channel_service_client::ChannelServiceClient<T>, limit: usize) -> v1::channel_service_client::ChannelServiceClient<T>}
    | {fn new(inner: T) -> v1::channel_service_client::ChannelServiceClient<T>}
    | {fn send_compressed(this: v1::channel_service_client::ChannelServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::channel_service_client::ChannelServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::channel_service_client::ChannelServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::channel_service_client::ChannelServiceClient<T>} }
functions! { [T] (<v1::channel_service_server::ChannelServiceServer<T>>) => {fn accept_compressed(this: v1::channel_service_server::ChannelServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::channel_service_server::ChannelServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::channel_service_server::ChannelServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::channel_service_server::ChannelServiceServer<T>, limit: usize) -> v1::channel_service_server::ChannelServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::channel_service_server::ChannelServiceServer<T>, limit: usize) -> v1::channel_service_server::ChannelServiceServer<T>}
    | {fn new(inner: T) -> v1::channel_service_server::ChannelServiceServer<T>}
    | {fn send_compressed(this: v1::channel_service_server::ChannelServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::channel_service_server::ChannelServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::channel_service_server::ChannelServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::cluster_service_client::ClusterServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn add_peer(this: &mut v1::cluster_service_client::ClusterServiceClient<T>, request: impl tonic::IntoRequest<v1::AddPeerRequest>) -> Result<tonic::Response<v1::AddPeerResponse>, tonic::Status>}
    | {async fn doctor(this: &mut v1::cluster_service_client::ClusterServiceClient<T>, request: impl tonic::IntoRequest<v1::DoctorRequest>) -> Result<tonic::Response<v1::DoctorResponse>, tonic::Status>}
    | {async fn init(this: &mut v1::cluster_service_client::ClusterServiceClient<T>, request: impl tonic::IntoRequest<v1::InitClusterRequest>) -> Result<tonic::Response<v1::InitClusterResponse>, tonic::Status>}
    | {async fn remove_peer(this: &mut v1::cluster_service_client::ClusterServiceClient<T>, request: impl tonic::IntoRequest<v1::RemovePeerRequest>) -> Result<tonic::Response<v1::RemovePeerResponse>, tonic::Status>}
    | {async fn save_snapshot(this: &mut v1::cluster_service_client::ClusterServiceClient<T>, request: impl tonic::IntoRequest<v1::SaveSnapshotRequest>) -> Result<tonic::Response<tonic::codec::Streaming<v1::SaveSnapshotResponse>>, tonic::Status>}
    | {async fn status(this: &mut v1::cluster_service_client::ClusterServiceClient<T>, request: impl tonic::IntoRequest<v1::ClusterStatusRequest>) -> Result<tonic::Response<v1::ClusterStatusResponse>, tonic::Status>}
    | {async fn transfer_leader(this: &mut v1::cluster_service_client::ClusterServiceClient<T>, request: impl tonic::IntoRequest<v1::TransferLeaderRequest>) -> Result<tonic::Response<v1::TransferLeaderResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::cluster_service_client::ClusterServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::cluster_service_client::ClusterServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::cluster_service_client::ClusterServiceClient<T>, limit: usize) -> v1::cluster_service_client::ClusterServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::cluster_service_client::ClusterServiceClient<T>, limit: usize) -> v1::cluster_service_client::ClusterServiceClient<T>}
    | {fn new(inner: T) -> v1::cluster_service_client::ClusterServiceClient<T>}
    | {fn send_compressed(this: v1::cluster_service_client::ClusterServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::cluster_service_client::ClusterServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::cluster_service_client::ClusterServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::cluster_service_client::ClusterServiceClient<T>} }
functions! { [T] (<v1::cluster_service_server::ClusterServiceServer<T>>) => {fn accept_compressed(this: v1::cluster_service_server::ClusterServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::cluster_service_server::ClusterServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::cluster_service_server::ClusterServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::cluster_service_server::ClusterServiceServer<T>, limit: usize) -> v1::cluster_service_server::ClusterServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::cluster_service_server::ClusterServiceServer<T>, limit: usize) -> v1::cluster_service_server::ClusterServiceServer<T>}
    | {fn new(inner: T) -> v1::cluster_service_server::ClusterServiceServer<T>}
    | {fn send_compressed(this: v1::cluster_service_server::ClusterServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::cluster_service_server::ClusterServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::cluster_service_server::ClusterServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::event_service_client::EventServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn audit(this: &mut v1::event_service_client::EventServiceClient<T>, request: impl tonic::IntoRequest<v1::AuditRequest>) -> Result<tonic::Response<v1::AuditResponse>, tonic::Status>}
    | {async fn list(this: &mut v1::event_service_client::EventServiceClient<T>, request: impl tonic::IntoRequest<v1::ListEventsRequest>) -> Result<tonic::Response<v1::ListEventsResponse>, tonic::Status>}
    | {async fn watch(this: &mut v1::event_service_client::EventServiceClient<T>, request: impl tonic::IntoRequest<v1::WatchEventsRequest>) -> Result<tonic::Response<tonic::codec::Streaming<v1::WatchEventsResponse>>, tonic::Status>}
    | {fn accept_compressed(this: v1::event_service_client::EventServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::event_service_client::EventServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::event_service_client::EventServiceClient<T>, limit: usize) -> v1::event_service_client::EventServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::event_service_client::EventServiceClient<T>, limit: usize) -> v1::event_service_client::EventServiceClient<T>}
    | {fn new(inner: T) -> v1::event_service_client::EventServiceClient<T>}
    | {fn send_compressed(this: v1::event_service_client::EventServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::event_service_client::EventServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::event_service_client::EventServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::event_service_client::EventServiceClient<T>} }
functions! { [T] (<v1::event_service_server::EventServiceServer<T>>) => {fn accept_compressed(this: v1::event_service_server::EventServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::event_service_server::EventServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::event_service_server::EventServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::event_service_server::EventServiceServer<T>, limit: usize) -> v1::event_service_server::EventServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::event_service_server::EventServiceServer<T>, limit: usize) -> v1::event_service_server::EventServiceServer<T>}
    | {fn new(inner: T) -> v1::event_service_server::EventServiceServer<T>}
    | {fn send_compressed(this: v1::event_service_server::EventServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::event_service_server::EventServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::event_service_server::EventServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::group_service_client::GroupServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn apply(this: &mut v1::group_service_client::GroupServiceClient<T>, request: impl tonic::IntoRequest<v1::ApplyGroupRequest>) -> Result<tonic::Response<v1::ApplyGroupResponse>, tonic::Status>}
    | {async fn delete(this: &mut v1::group_service_client::GroupServiceClient<T>, request: impl tonic::IntoRequest<v1::DeleteGroupRequest>) -> Result<tonic::Response<v1::DeleteGroupResponse>, tonic::Status>}
    | {async fn get(this: &mut v1::group_service_client::GroupServiceClient<T>, request: impl tonic::IntoRequest<v1::GetGroupRequest>) -> Result<tonic::Response<v1::GetGroupResponse>, tonic::Status>}
    | {async fn list(this: &mut v1::group_service_client::GroupServiceClient<T>, request: impl tonic::IntoRequest<v1::ListGroupsRequest>) -> Result<tonic::Response<v1::ListGroupsResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::group_service_client::GroupServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::group_service_client::GroupServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::group_service_client::GroupServiceClient<T>, limit: usize) -> v1::group_service_client::GroupServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::group_service_client::GroupServiceClient<T>, limit: usize) -> v1::group_service_client::GroupServiceClient<T>}
    | {fn new(inner: T) -> v1::group_service_client::GroupServiceClient<T>}
    | {fn send_compressed(this: v1::group_service_client::GroupServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::group_service_client::GroupServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::group_service_client::GroupServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::group_service_client::GroupServiceClient<T>} }
functions! { [T] (<v1::group_service_server::GroupServiceServer<T>>) => {fn accept_compressed(this: v1::group_service_server::GroupServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::group_service_server::GroupServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::group_service_server::GroupServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::group_service_server::GroupServiceServer<T>, limit: usize) -> v1::group_service_server::GroupServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::group_service_server::GroupServiceServer<T>, limit: usize) -> v1::group_service_server::GroupServiceServer<T>}
    | {fn new(inner: T) -> v1::group_service_server::GroupServiceServer<T>}
    | {fn send_compressed(this: v1::group_service_server::GroupServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::group_service_server::GroupServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::group_service_server::GroupServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::node_service_client::NodeServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn get(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::GetNodeRequest>) -> Result<tonic::Response<v1::GetNodeResponse>, tonic::Status>}
    | {async fn hold(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::HoldNodeRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>}
    | {async fn list(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::ListNodesRequest>) -> Result<tonic::Response<v1::ListNodesResponse>, tonic::Status>}
    | {async fn release(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::ReleaseNodeRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>}
    | {async fn remove(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::RemoveNodeRequest>) -> Result<tonic::Response<v1::RemoveNodeResponse>, tonic::Status>}
    | {async fn replace(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::ReplaceNodeRequest>) -> Result<tonic::Response<v1::ReplaceNodeResponse>, tonic::Status>}
    | {async fn set_health(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::SetHealthRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::node_service_client::NodeServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::node_service_client::NodeServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::node_service_client::NodeServiceClient<T>, limit: usize) -> v1::node_service_client::NodeServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::node_service_client::NodeServiceClient<T>, limit: usize) -> v1::node_service_client::NodeServiceClient<T>}
    | {fn new(inner: T) -> v1::node_service_client::NodeServiceClient<T>}
    | {fn send_compressed(this: v1::node_service_client::NodeServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::node_service_client::NodeServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::node_service_client::NodeServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::node_service_client::NodeServiceClient<T>} }
functions! { [T] (<v1::node_service_server::NodeServiceServer<T>>) => {fn accept_compressed(this: v1::node_service_server::NodeServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::node_service_server::NodeServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::node_service_server::NodeServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::node_service_server::NodeServiceServer<T>, limit: usize) -> v1::node_service_server::NodeServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::node_service_server::NodeServiceServer<T>, limit: usize) -> v1::node_service_server::NodeServiceServer<T>}
    | {fn new(inner: T) -> v1::node_service_server::NodeServiceServer<T>}
    | {fn send_compressed(this: v1::node_service_server::NodeServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::node_service_server::NodeServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::node_service_server::NodeServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::rollout_service_client::RolloutServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn abort(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn approve(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn deny(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn explain(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::ExplainRequest>) -> Result<tonic::Response<v1::ExplainResponse>, tonic::Status>}
    | {async fn get(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::GetRolloutRequest>) -> Result<tonic::Response<v1::GetRolloutResponse>, tonic::Status>}
    | {async fn list(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::ListRolloutsRequest>) -> Result<tonic::Response<v1::ListRolloutsResponse>, tonic::Status>}
    | {async fn next(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn pause(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn plan(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::PlanRolloutRequest>) -> Result<tonic::Response<v1::PlanRolloutResponse>, tonic::Status>}
    | {async fn promote(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn resume(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn retry(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn skip(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn start(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::StartRolloutRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>}
    | {async fn stop(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn undo(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::UndoRolloutRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>}
    | {async fn watch(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::WatchRolloutRequest>) -> Result<tonic::Response<tonic::codec::Streaming<v1::GetRolloutResponse>>, tonic::Status>}
    | {fn accept_compressed(this: v1::rollout_service_client::RolloutServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::rollout_service_client::RolloutServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::rollout_service_client::RolloutServiceClient<T>, limit: usize) -> v1::rollout_service_client::RolloutServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::rollout_service_client::RolloutServiceClient<T>, limit: usize) -> v1::rollout_service_client::RolloutServiceClient<T>}
    | {fn new(inner: T) -> v1::rollout_service_client::RolloutServiceClient<T>}
    | {fn send_compressed(this: v1::rollout_service_client::RolloutServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::rollout_service_client::RolloutServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::rollout_service_client::RolloutServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::rollout_service_client::RolloutServiceClient<T>} }
functions! { [T] (<v1::rollout_service_server::RolloutServiceServer<T>>) => {fn accept_compressed(this: v1::rollout_service_server::RolloutServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::rollout_service_server::RolloutServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::rollout_service_server::RolloutServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::rollout_service_server::RolloutServiceServer<T>, limit: usize) -> v1::rollout_service_server::RolloutServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::rollout_service_server::RolloutServiceServer<T>, limit: usize) -> v1::rollout_service_server::RolloutServiceServer<T>}
    | {fn new(inner: T) -> v1::rollout_service_server::RolloutServiceServer<T>}
    | {fn send_compressed(this: v1::rollout_service_server::RolloutServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::rollout_service_server::RolloutServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::rollout_service_server::RolloutServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::token_service_client::TokenServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn list(this: &mut v1::token_service_client::TokenServiceClient<T>, request: impl tonic::IntoRequest<v1::ListTokensRequest>) -> Result<tonic::Response<v1::ListTokensResponse>, tonic::Status>}
    | {async fn revoke(this: &mut v1::token_service_client::TokenServiceClient<T>, request: impl tonic::IntoRequest<v1::RevokeTokenRequest>) -> Result<tonic::Response<v1::RevokeTokenResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::token_service_client::TokenServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::token_service_client::TokenServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::token_service_client::TokenServiceClient<T>, limit: usize) -> v1::token_service_client::TokenServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::token_service_client::TokenServiceClient<T>, limit: usize) -> v1::token_service_client::TokenServiceClient<T>}
    | {fn new(inner: T) -> v1::token_service_client::TokenServiceClient<T>}
    | {fn send_compressed(this: v1::token_service_client::TokenServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::token_service_client::TokenServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::token_service_client::TokenServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::token_service_client::TokenServiceClient<T>} }
functions! { [T] (<v1::token_service_server::TokenServiceServer<T>>) => {fn accept_compressed(this: v1::token_service_server::TokenServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::token_service_server::TokenServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::token_service_server::TokenServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::token_service_server::TokenServiceServer<T>, limit: usize) -> v1::token_service_server::TokenServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::token_service_server::TokenServiceServer<T>, limit: usize) -> v1::token_service_server::TokenServiceServer<T>}
    | {fn new(inner: T) -> v1::token_service_server::TokenServiceServer<T>}
    | {fn send_compressed(this: v1::token_service_server::TokenServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::token_service_server::TokenServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::token_service_server::TokenServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::window_service_client::WindowServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn add(this: &mut v1::window_service_client::WindowServiceClient<T>, request: impl tonic::IntoRequest<v1::AddWindowRequest>) -> Result<tonic::Response<v1::AddWindowResponse>, tonic::Status>}
    | {async fn create_freeze(this: &mut v1::window_service_client::WindowServiceClient<T>, request: impl tonic::IntoRequest<v1::CreateFreezeRequest>) -> Result<tonic::Response<v1::CreateFreezeResponse>, tonic::Status>}
    | {async fn lift_freeze(this: &mut v1::window_service_client::WindowServiceClient<T>, request: impl tonic::IntoRequest<v1::LiftFreezeRequest>) -> Result<tonic::Response<v1::LiftFreezeResponse>, tonic::Status>}
    | {async fn list(this: &mut v1::window_service_client::WindowServiceClient<T>, request: impl tonic::IntoRequest<v1::ListWindowsRequest>) -> Result<tonic::Response<v1::ListWindowsResponse>, tonic::Status>}
    | {async fn list_freezes(this: &mut v1::window_service_client::WindowServiceClient<T>, request: impl tonic::IntoRequest<v1::ListFreezesRequest>) -> Result<tonic::Response<v1::ListFreezesResponse>, tonic::Status>}
    | {async fn remove(this: &mut v1::window_service_client::WindowServiceClient<T>, request: impl tonic::IntoRequest<v1::RemoveWindowRequest>) -> Result<tonic::Response<v1::RemoveWindowResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::window_service_client::WindowServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::window_service_client::WindowServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::window_service_client::WindowServiceClient<T>, limit: usize) -> v1::window_service_client::WindowServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::window_service_client::WindowServiceClient<T>, limit: usize) -> v1::window_service_client::WindowServiceClient<T>}
    | {fn new(inner: T) -> v1::window_service_client::WindowServiceClient<T>}
    | {fn send_compressed(this: v1::window_service_client::WindowServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::window_service_client::WindowServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::window_service_client::WindowServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::window_service_client::WindowServiceClient<T>} }
functions! { [T] (<v1::window_service_server::WindowServiceServer<T>>) => {fn accept_compressed(this: v1::window_service_server::WindowServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::window_service_server::WindowServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::window_service_server::WindowServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::window_service_server::WindowServiceServer<T>, limit: usize) -> v1::window_service_server::WindowServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::window_service_server::WindowServiceServer<T>, limit: usize) -> v1::window_service_server::WindowServiceServer<T>}
    | {fn new(inner: T) -> v1::window_service_server::WindowServiceServer<T>}
    | {fn send_compressed(this: v1::window_service_server::WindowServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::window_service_server::WindowServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::window_service_server::WindowServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [This] (<This>) where [This: rollcall_proto::ShortName] => {fn short_name(this: &This) -> String} }
functions! { [This] (<This>) where [This: v1::agent_service_server::AgentService] => {async fn session(this: &This, request: tonic::Request<tonic::codec::Streaming<v1::AgentMessage>>) -> Result<tonic::Response<This::SessionStream>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::channel_service_server::ChannelService] => {async fn add_quarantine(this: &This, request: tonic::Request<v1::QuarantineRequest>) -> Result<tonic::Response<v1::QuarantineResponse>, tonic::Status>}
    | {async fn create(this: &This, request: tonic::Request<v1::CreateChannelRequest>) -> Result<tonic::Response<v1::CreateChannelResponse>, tonic::Status>}
    | {async fn delete(this: &This, request: tonic::Request<v1::DeleteChannelRequest>) -> Result<tonic::Response<v1::DeleteChannelResponse>, tonic::Status>}
    | {async fn demote(this: &This, request: tonic::Request<v1::DemoteRequest>) -> Result<tonic::Response<v1::DemoteResponse>, tonic::Status>}
    | {async fn list(this: &This, request: tonic::Request<v1::ListChannelsRequest>) -> Result<tonic::Response<v1::ListChannelsResponse>, tonic::Status>}
    | {async fn list_quarantine(this: &This, request: tonic::Request<v1::ListQuarantineRequest>) -> Result<tonic::Response<v1::ListQuarantineResponse>, tonic::Status>}
    | {async fn promote(this: &This, request: tonic::Request<v1::PromoteRequest>) -> Result<tonic::Response<v1::PromoteResponse>, tonic::Status>}
    | {async fn remove_quarantine(this: &This, request: tonic::Request<v1::QuarantineRequest>) -> Result<tonic::Response<v1::QuarantineResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::cluster_service_server::ClusterService] => {async fn add_peer(this: &This, request: tonic::Request<v1::AddPeerRequest>) -> Result<tonic::Response<v1::AddPeerResponse>, tonic::Status>}
    | {async fn doctor(this: &This, request: tonic::Request<v1::DoctorRequest>) -> Result<tonic::Response<v1::DoctorResponse>, tonic::Status>}
    | {async fn init(this: &This, request: tonic::Request<v1::InitClusterRequest>) -> Result<tonic::Response<v1::InitClusterResponse>, tonic::Status>}
    | {async fn remove_peer(this: &This, request: tonic::Request<v1::RemovePeerRequest>) -> Result<tonic::Response<v1::RemovePeerResponse>, tonic::Status>}
    | {async fn save_snapshot(this: &This, request: tonic::Request<v1::SaveSnapshotRequest>) -> Result<tonic::Response<This::SaveSnapshotStream>, tonic::Status>}
    | {async fn status(this: &This, request: tonic::Request<v1::ClusterStatusRequest>) -> Result<tonic::Response<v1::ClusterStatusResponse>, tonic::Status>}
    | {async fn transfer_leader(this: &This, request: tonic::Request<v1::TransferLeaderRequest>) -> Result<tonic::Response<v1::TransferLeaderResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::event_service_server::EventService] => {async fn audit(this: &This, request: tonic::Request<v1::AuditRequest>) -> Result<tonic::Response<v1::AuditResponse>, tonic::Status>}
    | {async fn list(this: &This, request: tonic::Request<v1::ListEventsRequest>) -> Result<tonic::Response<v1::ListEventsResponse>, tonic::Status>}
    | {async fn watch(this: &This, request: tonic::Request<v1::WatchEventsRequest>) -> Result<tonic::Response<This::WatchStream>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::group_service_server::GroupService] => {async fn apply(this: &This, request: tonic::Request<v1::ApplyGroupRequest>) -> Result<tonic::Response<v1::ApplyGroupResponse>, tonic::Status>}
    | {async fn delete(this: &This, request: tonic::Request<v1::DeleteGroupRequest>) -> Result<tonic::Response<v1::DeleteGroupResponse>, tonic::Status>}
    | {async fn get(this: &This, request: tonic::Request<v1::GetGroupRequest>) -> Result<tonic::Response<v1::GetGroupResponse>, tonic::Status>}
    | {async fn list(this: &This, request: tonic::Request<v1::ListGroupsRequest>) -> Result<tonic::Response<v1::ListGroupsResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::node_service_server::NodeService] => {async fn get(this: &This, request: tonic::Request<v1::GetNodeRequest>) -> Result<tonic::Response<v1::GetNodeResponse>, tonic::Status>}
    | {async fn hold(this: &This, request: tonic::Request<v1::HoldNodeRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>}
    | {async fn list(this: &This, request: tonic::Request<v1::ListNodesRequest>) -> Result<tonic::Response<v1::ListNodesResponse>, tonic::Status>}
    | {async fn release(this: &This, request: tonic::Request<v1::ReleaseNodeRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>}
    | {async fn remove(this: &This, request: tonic::Request<v1::RemoveNodeRequest>) -> Result<tonic::Response<v1::RemoveNodeResponse>, tonic::Status>}
    | {async fn replace(this: &This, request: tonic::Request<v1::ReplaceNodeRequest>) -> Result<tonic::Response<v1::ReplaceNodeResponse>, tonic::Status>}
    | {async fn set_health(this: &This, request: tonic::Request<v1::SetHealthRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::rollout_service_server::RolloutService] => {async fn abort(this: &This, request: tonic::Request<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn approve(this: &This, request: tonic::Request<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn deny(this: &This, request: tonic::Request<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn explain(this: &This, request: tonic::Request<v1::ExplainRequest>) -> Result<tonic::Response<v1::ExplainResponse>, tonic::Status>}
    | {async fn get(this: &This, request: tonic::Request<v1::GetRolloutRequest>) -> Result<tonic::Response<v1::GetRolloutResponse>, tonic::Status>}
    | {async fn list(this: &This, request: tonic::Request<v1::ListRolloutsRequest>) -> Result<tonic::Response<v1::ListRolloutsResponse>, tonic::Status>}
    | {async fn next(this: &This, request: tonic::Request<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn pause(this: &This, request: tonic::Request<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn plan(this: &This, request: tonic::Request<v1::PlanRolloutRequest>) -> Result<tonic::Response<v1::PlanRolloutResponse>, tonic::Status>}
    | {async fn promote(this: &This, request: tonic::Request<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn resume(this: &This, request: tonic::Request<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn retry(this: &This, request: tonic::Request<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn skip(this: &This, request: tonic::Request<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn start(this: &This, request: tonic::Request<v1::StartRolloutRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>}
    | {async fn stop(this: &This, request: tonic::Request<v1::RolloutVerbRequest>) -> Result<tonic::Response<v1::RolloutVerbResponse>, tonic::Status>}
    | {async fn undo(this: &This, request: tonic::Request<v1::UndoRolloutRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>}
    | {async fn watch(this: &This, request: tonic::Request<v1::WatchRolloutRequest>) -> Result<tonic::Response<This::WatchStream>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::token_service_server::TokenService] => {async fn list(this: &This, request: tonic::Request<v1::ListTokensRequest>) -> Result<tonic::Response<v1::ListTokensResponse>, tonic::Status>}
    | {async fn revoke(this: &This, request: tonic::Request<v1::RevokeTokenRequest>) -> Result<tonic::Response<v1::RevokeTokenResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::window_service_server::WindowService] => {async fn add(this: &This, request: tonic::Request<v1::AddWindowRequest>) -> Result<tonic::Response<v1::AddWindowResponse>, tonic::Status>}
    | {async fn create_freeze(this: &This, request: tonic::Request<v1::CreateFreezeRequest>) -> Result<tonic::Response<v1::CreateFreezeResponse>, tonic::Status>}
    | {async fn lift_freeze(this: &This, request: tonic::Request<v1::LiftFreezeRequest>) -> Result<tonic::Response<v1::LiftFreezeResponse>, tonic::Status>}
    | {async fn list(this: &This, request: tonic::Request<v1::ListWindowsRequest>) -> Result<tonic::Response<v1::ListWindowsResponse>, tonic::Status>}
    | {async fn list_freezes(this: &This, request: tonic::Request<v1::ListFreezesRequest>) -> Result<tonic::Response<v1::ListFreezesResponse>, tonic::Status>}
    | {async fn remove(this: &This, request: tonic::Request<v1::RemoveWindowRequest>) -> Result<tonic::Response<v1::RemoveWindowResponse>, tonic::Status>} }
functions! { [] (<rollcall_ident::ChannelName>) => {fn as_str['this](this: &'this rollcall_ident::ChannelName) -> &'this str} }
functions! { [] (<rollcall_ident::ClusterTime>) => {fn since(this: rollcall_ident::ClusterTime, earlier: rollcall_ident::ClusterTime) -> rollcall_ident::Millis} }
functions! { [] (<rollcall_ident::GroupName>) => {fn as_str['this](this: &'this rollcall_ident::GroupName) -> &'this str}
    | {fn group['this](this: &'this rollcall_ident::GroupName) -> &'this str}
    | {fn service['this](this: &'this rollcall_ident::GroupName) -> &'this str} }
functions! { [] (<rollcall_ident::Millis>) => {const fn from_secs(secs: u64) -> rollcall_ident::Millis} }
functions! { [] (<rollcall_ident::NodeName>) => {fn as_str['this](this: &'this rollcall_ident::NodeName) -> &'this str} }
functions! { [] (<rollcall_ident::PackageName>) => {fn name['this](this: &'this rollcall_ident::PackageName) -> &'this str}
    | {fn origin['this](this: &'this rollcall_ident::PackageName) -> &'this str} }
functions! { [] (<rollcall_ident::ReleaseIdent>) => {fn bare(this: &rollcall_ident::ReleaseIdent) -> rollcall_ident::ReleaseIdent}
    | {fn config(this: &rollcall_ident::ReleaseIdent) -> Option<rollcall_ident::ConfigId>}
    | {fn package['this](this: &'this rollcall_ident::ReleaseIdent) -> &'this rollcall_ident::PackageName}
    | {fn release['this](this: &'this rollcall_ident::ReleaseIdent) -> &'this str}
    | {fn version['this](this: &'this rollcall_ident::ReleaseIdent) -> &'this str}
    | {fn with_config(this: &rollcall_ident::ReleaseIdent, config: Option<rollcall_ident::ConfigId>) -> rollcall_ident::ReleaseIdent} }
functions! { [] (<rollcall_ident::RequestId>) => {fn as_str['this](this: &'this rollcall_ident::RequestId) -> &'this str} }
functions! { [] (<v1::Failed>) => {fn phase(this: &v1::Failed) -> v1::Phase}
    | {fn set_phase(this: &mut v1::Failed, value: v1::Phase) -> ()} }
functions! { [] (<v1::Go>) => {const fn is_valid(value: i32) -> bool}
    | {fn as_str_name(this: &v1::Go) -> &'static str} | {fn from_i32(value: i32) -> Option<v1::Go>}
    | {fn from_str_name(value: &str) -> Option<v1::Go>} }
functions! { [] (<v1::Group>) => {fn typical_step_ms(this: &v1::Group) -> u64} }
functions! { [] (<v1::GroupSpec>) => {fn channel['this](this: &'this v1::GroupSpec) -> &'this str}
    | {fn config['this](this: &'this v1::GroupSpec) -> &'this str}
    | {fn package['this](this: &'this v1::GroupSpec) -> &'this str}
    | {fn update_condition['this](this: &'this v1::GroupSpec) -> &'this str} }
functions! { [] (<v1::Health>) => {const fn is_valid(value: i32) -> bool}
    | {fn as_str_name(this: &v1::Health) -> &'static str} | {fn from_i32(value: i32) -> Option<v1::Health>}
    | {fn from_str_name(value: &str) -> Option<v1::Health>} }
functions! { [] (<v1::Member>) => {fn health(this: &v1::Member) -> v1::Health}
    | {fn priority(this: &v1::Member) -> u64} | {fn set_health(this: &mut v1::Member, value: v1::Health) -> ()} }
functions! { [] (<v1::Peer>) => {fn last_heard_ms(this: &v1::Peer) -> u64}
    | {fn matched_revision(this: &v1::Peer) -> u64} }
functions! { [] (<v1::Phase>) => {const fn is_valid(value: i32) -> bool}
    | {fn as_str_name(this: &v1::Phase) -> &'static str} | {fn from_i32(value: i32) -> Option<v1::Phase>}
    | {fn from_str_name(value: &str) -> Option<v1::Phase>} }
functions! { [] (<v1::PhaseTime>) => {fn phase(this: &v1::PhaseTime) -> v1::Phase}
    | {fn set_phase(this: &mut v1::PhaseTime, value: v1::Phase) -> ()} }
functions! { [] (<v1::PlanRolloutResponse>) => {fn takes_ms(this: &v1::PlanRolloutResponse) -> u64} }
functions! { [] (<v1::Policy>) => {fn approval_required(this: &v1::Policy) -> bool}
    | {fn auto_promote(this: &v1::Policy) -> bool} | {fn auto_start(this: &v1::Policy) -> bool}
    | {fn canary(this: &v1::Policy) -> u32} | {fn catch_up['this](this: &'this v1::Policy) -> &'this str}
    | {fn delay_ms(this: &v1::Policy) -> u64}
    | {fn drain_timeout_action['this](this: &'this v1::Policy) -> &'this str}
    | {fn drain_timeout_ms(this: &v1::Policy) -> u64}
    | {fn failure_action['this](this: &'this v1::Policy) -> &'this str}
    | {fn failure_threshold(this: &v1::Policy) -> u32} | {fn healthy_deadline_ms(this: &v1::Policy) -> u64}
    | {fn lost_after_ms(this: &v1::Policy) -> u64} | {fn max_attempts(this: &v1::Policy) -> u32}
    | {fn max_failure_permille(this: &v1::Policy) -> u32}
    | {fn max_parallel['this](this: &'this v1::Policy) -> &'this str} | {fn max_reboots(this: &v1::Policy) -> u32}
    | {fn max_unavailable['this](this: &'this v1::Policy) -> &'this str}
    | {fn min_healthy_time_ms(this: &v1::Policy) -> u64} | {fn mode['this](this: &'this v1::Policy) -> &'this str}
    | {fn offline_policy['this](this: &'this v1::Policy) -> &'this str}
    | {fn on_demote['this](this: &'this v1::Policy) -> &'this str}
    | {fn on_warning['this](this: &'this v1::Policy) -> &'this str}
    | {fn order['this](this: &'this v1::Policy) -> &'this str} | {fn primary_last(this: &v1::Policy) -> bool}
    | {fn progress_deadline_ms(this: &v1::Policy) -> u64}
    | {fn ready_timeout_action['this](this: &'this v1::Policy) -> &'this str}
    | {fn ready_timeout_ms(this: &v1::Policy) -> u64} | {fn reboot_timeout_ms(this: &v1::Policy) -> u64}
    | {fn revision_history_limit(this: &v1::Policy) -> u32} | {fn stale_after_ms(this: &v1::Policy) -> u64}
    | {fn success_threshold(this: &v1::Policy) -> u32} }
functions! { [] (<v1::Rollout>) => {fn set_status(this: &mut v1::Rollout, value: v1::RolloutStatus) -> ()}
    | {fn status(this: &v1::Rollout) -> v1::RolloutStatus} }
functions! { [] (<v1::RolloutStatus>) => {const fn is_valid(value: i32) -> bool}
    | {fn as_str_name(this: &v1::RolloutStatus) -> &'static str}
    | {fn from_i32(value: i32) -> Option<v1::RolloutStatus>}
    | {fn from_str_name(value: &str) -> Option<v1::RolloutStatus>} }
functions! { [] (<v1::ServiceStatus>) => {fn health(this: &v1::ServiceStatus) -> v1::Health}
    | {fn priority(this: &v1::ServiceStatus) -> u64}
    | {fn set_health(this: &mut v1::ServiceStatus, value: v1::Health) -> ()} }
functions! { [] (<v1::Step>) => {fn batch(this: &v1::Step) -> u32} | {fn phase(this: &v1::Step) -> v1::Phase}
    | {fn set_phase(this: &mut v1::Step, value: v1::Phase) -> ()} }
functions! { [] (<v1::StepFailure>) => {fn phase(this: &v1::StepFailure) -> v1::Phase}
    | {fn set_phase(this: &mut v1::StepFailure, value: v1::Phase) -> ()} }
functions! { [] (<v1::StepOrder>) => {fn go(this: &v1::StepOrder) -> v1::Go}
    | {fn phase(this: &v1::StepOrder) -> v1::Phase} | {fn set_go(this: &mut v1::StepOrder, value: v1::Go) -> ()}
    | {fn set_phase(this: &mut v1::StepOrder, value: v1::Phase) -> ()} }
functions! { [] (<v1::Token>) => {fn phase(this: &v1::Token) -> v1::Phase}
    | {fn set_phase(this: &mut v1::Token, value: v1::Phase) -> ()} }
functions! { [] (<v1::WindowFit>) => {fn fits(this: &v1::WindowFit) -> bool} }
functions! { [] (<v1::agent_message::Kind>) => {fn encode(this: &v1::agent_message::Kind, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::agent_message::Kind) -> usize}
    | {fn merge(field: &mut Option<v1::agent_message::Kind>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::agent_service_client::AgentServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::agent_service_client::AgentServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::channel_service_client::ChannelServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::channel_service_client::ChannelServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::cluster_service_client::ClusterServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::cluster_service_client::ClusterServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::event_service_client::EventServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::event_service_client::EventServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::group_service_client::GroupServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::group_service_client::GroupServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::node_service_client::NodeServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::node_service_client::NodeServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::peer_message::Kind>) => {fn encode(this: &v1::peer_message::Kind, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::peer_message::Kind) -> usize}
    | {fn merge(field: &mut Option<v1::peer_message::Kind>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::report::Kind>) => {fn encode(this: &v1::report::Kind, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::report::Kind) -> usize}
    | {fn merge(field: &mut Option<v1::report::Kind>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::rollout_service_client::RolloutServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::rollout_service_client::RolloutServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::save_snapshot_response::Part>) => {fn encode(this: &v1::save_snapshot_response::Part, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::save_snapshot_response::Part) -> usize}
    | {fn merge(field: &mut Option<v1::save_snapshot_response::Part>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::step_report::Event>) => {fn encode(this: &v1::step_report::Event, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::step_report::Event) -> usize}
    | {fn merge(field: &mut Option<v1::step_report::Event>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::token_service_client::TokenServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::token_service_client::TokenServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::window_service_client::WindowServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::window_service_client::WindowServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (rollcall_codec) => {fn decode_envelope(kind: rollcall_codec::Kind, bytes: &[u8]) -> Result<rollcall_codec::Envelope<'_>, rollcall_codec::CodecError>}
    | {fn encode_envelope(kind: rollcall_codec::Kind, body: &[u8]) -> Vec<u8>}
    | {fn open[T](kind: rollcall_codec::Kind, bytes: &[u8]) -> Result<T, rollcall_codec::CodecError> where [T: rollcall_codec::Decode<()>]}
    | {fn open_beginning[T](kind: rollcall_codec::Kind, bytes: &[u8]) -> Result<T, rollcall_codec::CodecError> where [T: rollcall_codec::Decode<()>]}
    | {fn open_next[T](kind: rollcall_codec::Kind, bytes: &mut &[u8]) -> Result<T, rollcall_codec::CodecError> where [T: rollcall_codec::Decode<()>]}
    | {fn seal[T](kind: rollcall_codec::Kind, value: &T) -> Vec<u8> where [T: rollcall_codec::Encode]}
    | {fn sealed_len[T](value: &T) -> usize where [T: rollcall_codec::Encode]} }
generic_impls! { ['__de __Context] rollcall_ident::BootId => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::ChannelName => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::ClusterId => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::ClusterTime => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::ConfigId => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::Digest => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::Fence => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::FreezeId => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::GroupName => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::Millis => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::NodeId => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::NodeName => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::PackageName => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::PeerId => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::RequestId => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::Revision => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::RolloutId => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::SessionEpoch => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::WallTime => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::WindowId => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['a] rollcall_codec::Envelope<'a> => {Clone} | {Copy} | {Eq} | {PartialEq} | {Send} | {Sync}
    | {Unpin} | {std::fmt::Debug} | {std::panic::RefUnwindSafe} | {std::panic::UnwindSafe} }
generic_impls! { ['de C] rollcall_ident::ReleaseIdent => {rollcall_codec::BorrowDecode<'de, C>} }
generic_impls! { [C] rollcall_ident::ReleaseIdent => {rollcall_codec::Decode<C>} }
generic_impls! { [T B] v1::agent_service_server::AgentServiceServer<T> where [T: v1::agent_service_server::AgentService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::agent_service_server::AgentServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::agent_service_server::AgentServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::channel_service_server::ChannelServiceServer<T> where [T: v1::channel_service_server::ChannelService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::channel_service_server::ChannelServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::channel_service_server::ChannelServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::cluster_service_server::ClusterServiceServer<T> where [T: v1::cluster_service_server::ClusterService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::cluster_service_server::ClusterServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::cluster_service_server::ClusterServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::event_service_server::EventServiceServer<T> where [T: v1::event_service_server::EventService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::event_service_server::EventServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::event_service_server::EventServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::group_service_server::GroupServiceServer<T> where [T: v1::group_service_server::GroupService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::group_service_server::GroupServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::group_service_server::GroupServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::node_service_server::NodeServiceServer<T> where [T: v1::node_service_server::NodeService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::node_service_server::NodeServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::node_service_server::NodeServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::rollout_service_server::RolloutServiceServer<T> where [T: v1::rollout_service_server::RolloutService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::rollout_service_server::RolloutServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::rollout_service_server::RolloutServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::token_service_server::TokenServiceServer<T> where [T: v1::token_service_server::TokenService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::token_service_server::TokenServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::token_service_server::TokenServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::window_service_server::WindowServiceServer<T> where [T: v1::window_service_server::WindowService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::window_service_server::WindowServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::window_service_server::WindowServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T U] rollcall_proto::GrowingCodec<T, U> => {Default} }
generic_impls! { [T U] rollcall_proto::GrowingCodec<T, U> where [T: Clone, U: Clone] => {Clone} }
generic_impls! { [T U] rollcall_proto::GrowingCodec<T, U> where [T: Send, U: Send] => {Send} }
generic_impls! { [T U] rollcall_proto::GrowingCodec<T, U> where [T: Sync, U: Sync] => {Sync} }
generic_impls! { [T U] rollcall_proto::GrowingCodec<T, U> where [T: Unpin, U: Unpin] => {Unpin} }
generic_impls! { [T U] rollcall_proto::GrowingCodec<T, U> where [T: prost::Message + Send + 'static, U: prost::Message + Default + Send + 'static] => {tonic::codec::Codec<Encode = T, Decode = U, Encoder = tonic_prost::ProstEncoder<T>, Decoder = tonic_prost::ProstDecoder<U>>} }
generic_impls! { [T U] rollcall_proto::GrowingCodec<T, U> where [T: std::fmt::Debug, U: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T U] rollcall_proto::GrowingCodec<T, U> where [T: std::panic::RefUnwindSafe, U: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T U] rollcall_proto::GrowingCodec<T, U> where [T: std::panic::UnwindSafe, U: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::agent_service_client::AgentServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::agent_service_client::AgentServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::agent_service_client::AgentServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::agent_service_client::AgentServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::agent_service_client::AgentServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::agent_service_client::AgentServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::agent_service_client::AgentServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::agent_service_server::AgentServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::agent_service_server::AgentServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::agent_service_server::AgentServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::agent_service_server::AgentServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::channel_service_client::ChannelServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::channel_service_client::ChannelServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::channel_service_client::ChannelServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::channel_service_client::ChannelServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::channel_service_client::ChannelServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::channel_service_client::ChannelServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::channel_service_client::ChannelServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::channel_service_server::ChannelServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::channel_service_server::ChannelServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::channel_service_server::ChannelServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::channel_service_server::ChannelServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::cluster_service_client::ClusterServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::cluster_service_client::ClusterServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::cluster_service_client::ClusterServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::cluster_service_client::ClusterServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::cluster_service_client::ClusterServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::cluster_service_client::ClusterServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::cluster_service_client::ClusterServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::cluster_service_server::ClusterServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::cluster_service_server::ClusterServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::cluster_service_server::ClusterServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::cluster_service_server::ClusterServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::event_service_client::EventServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::event_service_client::EventServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::event_service_client::EventServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::event_service_client::EventServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::event_service_client::EventServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::event_service_client::EventServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::event_service_client::EventServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::event_service_server::EventServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::event_service_server::EventServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::event_service_server::EventServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::event_service_server::EventServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::group_service_client::GroupServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::group_service_client::GroupServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::group_service_client::GroupServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::group_service_client::GroupServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::group_service_client::GroupServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::group_service_client::GroupServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::group_service_client::GroupServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::group_service_server::GroupServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::group_service_server::GroupServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::group_service_server::GroupServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::group_service_server::GroupServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::node_service_client::NodeServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::node_service_client::NodeServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::node_service_client::NodeServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::node_service_client::NodeServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::node_service_client::NodeServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::node_service_client::NodeServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::node_service_client::NodeServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::node_service_server::NodeServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::node_service_server::NodeServiceServer<T> where [T: Sync + Send] => {Send} | {Sync} }
generic_impls! { [T] v1::node_service_server::NodeServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::node_service_server::NodeServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::rollout_service_client::RolloutServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::rollout_service_client::RolloutServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::rollout_service_client::RolloutServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::rollout_service_client::RolloutServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::rollout_service_client::RolloutServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::rollout_service_client::RolloutServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::rollout_service_client::RolloutServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::rollout_service_server::RolloutServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::rollout_service_server::RolloutServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::rollout_service_server::RolloutServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::rollout_service_server::RolloutServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::token_service_client::TokenServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::token_service_client::TokenServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::token_service_client::TokenServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::token_service_client::TokenServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::token_service_client::TokenServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::token_service_client::TokenServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::token_service_client::TokenServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::token_service_server::TokenServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::token_service_server::TokenServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::token_service_server::TokenServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::token_service_server::TokenServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::window_service_client::WindowServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::window_service_client::WindowServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::window_service_client::WindowServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::window_service_client::WindowServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::window_service_client::WindowServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::window_service_client::WindowServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::window_service_client::WindowServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::window_service_server::WindowServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::window_service_server::WindowServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::window_service_server::WindowServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::window_service_server::WindowServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [This] This where [This: v1::agent_service_server::AgentService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::channel_service_server::ChannelService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::cluster_service_server::ClusterService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::event_service_server::EventService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::group_service_server::GroupService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::node_service_server::NodeService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::rollout_service_server::RolloutService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::token_service_server::TokenService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::window_service_server::WindowService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [__Context] rollcall_ident::BootId => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::ChannelName => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::ClusterId => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::ClusterTime => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::ConfigId => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::Digest => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::Fence => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::FreezeId => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::GroupName => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::Millis => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::NodeId => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::NodeName => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::PackageName => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::PeerId => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::RequestId => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::Revision => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::RolloutId => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::SessionEpoch => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::WallTime => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::WindowId => {rollcall_codec::Decode<__Context>} }
implementable! { rollcall_proto::ShortName => fn short_name(self: &Self) -> String; }
impls! { {Clone} {Copy} {Default} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {TryFrom<i32, Error = prost::UnknownEnumValue>} {Unpin} {rollcall_proto::ShortName} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::Go
    | v1::Health | v1::Phase | v1::RolloutStatus }
impls! { {Clone} {Copy} {Default} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::fmt::Display} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::Fence
    | rollcall_ident::PeerId | rollcall_ident::Revision | rollcall_ident::SessionEpoch }
impls! { {Clone} {Copy} {Default} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::fmt::Display} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} {std::str::FromStr<Err = rollcall_ident::ParseError>} => rollcall_ident::BootId
    | rollcall_ident::ClusterId | rollcall_ident::ConfigId | rollcall_ident::FreezeId | rollcall_ident::Millis
    | rollcall_ident::NodeId | rollcall_ident::RolloutId | rollcall_ident::WindowId }
impls! { {Clone} {Copy} {Default} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::hash::Hash} {std::ops::Add<rollcall_ident::Millis, Output = rollcall_ident::ClusterTime>} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::ClusterTime }
impls! { {Clone} {Copy} {Default} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::WallTime }
impls! { {Clone} {Copy} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::Accepted
    | v1::AuditRequest | v1::ClusterStatusRequest | v1::CreateChannelResponse | v1::DeleteChannelResponse
    | v1::DeleteGroupResponse | v1::DoctorRequest | v1::Drained | v1::Finished | v1::Heartbeat | v1::Installed
    | v1::LiftFreezeResponse | v1::ListChannelsRequest | v1::ListFreezesRequest | v1::ListQuarantineRequest
    | v1::ListTokensRequest | v1::Moment | v1::PhaseTime | v1::Prepared | v1::QuarantineResponse | v1::ReadOptions
    | v1::RemoveNodeResponse | v1::RemoveWindowResponse | v1::ReplaceNodeResponse | v1::SaveSnapshotRequest
    | v1::StepTimings | v1::Stopped | v1::TransferLeaderRequest | v1::TransferLeaderResponse | v1::TurnedBack
    | v1::WindowFit }
impls! { {Clone} {Copy} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::fmt::Display} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} {std::str::FromStr<Err = rollcall_ident::ParseError>} => rollcall_ident::Digest }
impls! { {Clone} {Copy} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_codec::Kind }
impls! { {Clone} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::AddPeerRequest
    | v1::AddWindowRequest | v1::AddWindowResponse | v1::AuditHead | v1::ChannelRelease | v1::CreateChannelRequest
    | v1::CreateFreezeRequest | v1::CreateFreezeResponse | v1::DeleteChannelRequest | v1::DeleteGroupRequest
    | v1::DemoteRequest | v1::DemoteResponse | v1::Event | v1::ExplainRequest | v1::Explanation | v1::Failed
    | v1::Finding | v1::Freeze | v1::GetGroupRequest | v1::GetNodeRequest | v1::GetRolloutRequest | v1::GroupOrders
    | v1::HealthOverride | v1::Hold | v1::HoldNodeRequest | v1::InitClusterRequest | v1::Instance
    | v1::LiftFreezeRequest | v1::ListEventsRequest | v1::ListGroupsRequest | v1::ListNodesRequest
    | v1::ListRolloutsRequest | v1::ListWindowsRequest | v1::Member | v1::NodeServiceState | v1::Peer
    | v1::PlanRolloutRequest | v1::PlannedStep | v1::Policy | v1::PrefetchReport | v1::PromoteRequest
    | v1::PromoteResponse | v1::QuarantineRequest | v1::QuarantinedRelease | v1::RebootBegun | v1::Refused
    | v1::ReleaseNodeRequest | v1::RemoveNodeRequest | v1::RemovePeerRequest | v1::RemoveWindowRequest
    | v1::ReplaceNodeRequest | v1::Report | v1::ReportAnswer | v1::RevokeTokenRequest | v1::RevokeTokenResponse
    | v1::RolloutVerbRequest | v1::SaveSnapshotResponse | v1::ServiceStatus | v1::SetHealthRequest
    | v1::SnapshotEnd | v1::SnapshotHead | v1::StartRolloutRequest | v1::Started | v1::StepFailure | v1::StepOrder
    | v1::StepReport | v1::StringList | v1::Token | v1::UndoRolloutRequest | v1::WaitingOn | v1::WatchEventsRequest
    | v1::WatchRolloutRequest | v1::Welcome | v1::Window | v1::WriteOptions }
impls! { {Clone} {Default} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::AddPeerResponse
    | v1::AgentMessage | v1::ApplyGroupRequest | v1::ApplyGroupResponse | v1::AuditRecord | v1::AuditResponse
    | v1::Channel | v1::ClusterStatusResponse | v1::DoctorResponse | v1::ExplainResponse | v1::GetGroupResponse
    | v1::GetNodeResponse | v1::GetRolloutResponse | v1::Group | v1::GroupSpec | v1::GroupWindows | v1::Hello
    | v1::InitClusterResponse | v1::ListChannelsResponse | v1::ListEventsResponse | v1::ListFreezesResponse
    | v1::ListGroupsResponse | v1::ListNodesResponse | v1::ListQuarantineResponse | v1::ListRolloutsResponse
    | v1::ListTokensResponse | v1::ListWindowsResponse | v1::Node | v1::NodeVerbResponse | v1::Orders
    | v1::PeerMessage | v1::PlanRolloutResponse | v1::PlannedRound | v1::RemovePeerResponse | v1::Rollout
    | v1::RolloutVerbResponse | v1::StartRolloutResponse | v1::Step | v1::WatchEventsResponse | v1::WindowList }
impls! { {Clone} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::fmt::Display} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} {std::str::FromStr<Err = rollcall_ident::ParseError>} => rollcall_ident::ChannelName
    | rollcall_ident::GroupName | rollcall_ident::NodeName | rollcall_ident::PackageName
    | rollcall_ident::ReleaseIdent | rollcall_ident::RequestId }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::error::Error} {std::fmt::Debug} {std::fmt::Display} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_codec::CodecError
    | rollcall_ident::ParseError }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::report::Kind
    | v1::save_snapshot_response::Part | v1::step_report::Event }
impls! { {Clone} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::agent_message::Kind
    | v1::peer_message::Kind }
impls! { {From<v1::Go>} {From<v1::Health>} {From<v1::Phase>} {From<v1::RolloutStatus>} => i32 }
literals! { struct => rollcall_codec::Envelope | rollcall_codec::Kind | rollcall_ident::BootId
    | rollcall_ident::ClusterId | rollcall_ident::ClusterTime | rollcall_ident::ConfigId | rollcall_ident::Digest
    | rollcall_ident::Fence | rollcall_ident::FreezeId | rollcall_ident::Millis | rollcall_ident::NodeId
    | rollcall_ident::ParseError | rollcall_ident::PeerId | rollcall_ident::Revision | rollcall_ident::RolloutId
    | rollcall_ident::SessionEpoch | rollcall_ident::WallTime | rollcall_ident::WindowId | v1::Accepted
    | v1::AddPeerRequest | v1::AddPeerResponse | v1::AddWindowRequest | v1::AddWindowResponse | v1::AgentMessage
    | v1::ApplyGroupRequest | v1::ApplyGroupResponse | v1::AuditHead | v1::AuditRecord | v1::AuditRequest
    | v1::AuditResponse | v1::Channel | v1::ChannelRelease | v1::ClusterStatusRequest | v1::ClusterStatusResponse
    | v1::CreateChannelRequest | v1::CreateChannelResponse | v1::CreateFreezeRequest | v1::CreateFreezeResponse
    | v1::DeleteChannelRequest | v1::DeleteChannelResponse | v1::DeleteGroupRequest | v1::DeleteGroupResponse
    | v1::DemoteRequest | v1::DemoteResponse | v1::DoctorRequest | v1::DoctorResponse | v1::Drained | v1::Event
    | v1::ExplainRequest | v1::ExplainResponse | v1::Explanation | v1::Failed | v1::Finding | v1::Finished
    | v1::Freeze | v1::GetGroupRequest | v1::GetGroupResponse | v1::GetNodeRequest | v1::GetNodeResponse
    | v1::GetRolloutRequest | v1::GetRolloutResponse | v1::Group | v1::GroupOrders | v1::GroupSpec
    | v1::GroupWindows | v1::HealthOverride | v1::Heartbeat | v1::Hello | v1::Hold | v1::HoldNodeRequest
    | v1::InitClusterRequest | v1::InitClusterResponse | v1::Installed | v1::Instance | v1::LiftFreezeRequest
    | v1::LiftFreezeResponse | v1::ListChannelsRequest | v1::ListChannelsResponse | v1::ListEventsRequest
    | v1::ListEventsResponse | v1::ListFreezesRequest | v1::ListFreezesResponse | v1::ListGroupsRequest
    | v1::ListGroupsResponse | v1::ListNodesRequest | v1::ListNodesResponse | v1::ListQuarantineRequest
    | v1::ListQuarantineResponse | v1::ListRolloutsRequest | v1::ListRolloutsResponse | v1::ListTokensRequest
    | v1::ListTokensResponse | v1::ListWindowsRequest | v1::ListWindowsResponse | v1::Member | v1::Moment
    | v1::Node | v1::NodeServiceState | v1::NodeVerbResponse | v1::Orders | v1::Peer | v1::PeerMessage
    | v1::PhaseTime | v1::PlanRolloutRequest | v1::PlanRolloutResponse | v1::PlannedRound | v1::PlannedStep
    | v1::Policy | v1::PrefetchReport | v1::Prepared | v1::PromoteRequest | v1::PromoteResponse
    | v1::QuarantineRequest | v1::QuarantineResponse | v1::QuarantinedRelease | v1::ReadOptions | v1::RebootBegun
    | v1::Refused | v1::ReleaseNodeRequest | v1::RemoveNodeRequest | v1::RemoveNodeResponse | v1::RemovePeerRequest
    | v1::RemovePeerResponse | v1::RemoveWindowRequest | v1::RemoveWindowResponse | v1::ReplaceNodeRequest
    | v1::ReplaceNodeResponse | v1::Report | v1::ReportAnswer | v1::RevokeTokenRequest | v1::RevokeTokenResponse
    | v1::Rollout | v1::RolloutVerbRequest | v1::RolloutVerbResponse | v1::SaveSnapshotRequest
    | v1::SaveSnapshotResponse | v1::ServiceStatus | v1::SetHealthRequest | v1::SnapshotEnd | v1::SnapshotHead
    | v1::StartRolloutRequest | v1::StartRolloutResponse | v1::Started | v1::Step | v1::StepFailure | v1::StepOrder
    | v1::StepReport | v1::StepTimings | v1::Stopped | v1::StringList | v1::Token | v1::TransferLeaderRequest
    | v1::TransferLeaderResponse | v1::TurnedBack | v1::UndoRolloutRequest | v1::WaitingOn | v1::WatchEventsRequest
    | v1::WatchEventsResponse | v1::WatchRolloutRequest | v1::Welcome | v1::Window | v1::WindowFit | v1::WindowList
    | v1::WriteOptions }
variants! { rollcall_codec::CodecError => Checksum { expected: u32, found: u32 }
    | Kind { expected: u8, found: u8 } | Magic { found: u8 } | Malformed(String) | TooLarge { bytes: usize }
    | Truncated { have: usize, need: usize } | Version { kind: u8, found: u16, supported: u16 } }
variants! { v1::Go => Drain = 2 | Finish = 4 | Prepare = 1 | Replace = 3 | TurnBack = 5 | Unspecified = 0 }
variants! { v1::Health => Critical = 3 | Healthy = 1 | Unknown = 4 | Unprovisioned = 5 | Unspecified = 0
    | Warning = 2 }
variants! { v1::Phase => Draining = 4 | Failed = 11 | Granted = 2 | Installing = 6 | Preparing = 3
    | Queued = 1 | Rebooting = 7 | Skipped = 12 | Starting = 8 | Stopping = 5 | Succeeded = 10 | Unspecified = 0
    | Verifying = 9 }
variants! { v1::RolloutStatus => AwaitingApproval = 1 | AwaitingPromotion = 3 | Denied = 10 | Paused = 4
    | RolledBack = 8 | RollingBack = 5 | Running = 2 | Stopped = 7 | Succeeded = 6 | Superseded = 9
    | Unspecified = 0 }
variants! { v1::agent_message::Kind => Heartbeat(v1::Heartbeat) | Hello(v1::Hello) | Report(v1::Report) }
variants! { v1::peer_message::Kind => Answer(v1::ReportAnswer) | Orders(v1::Orders) | Refused(v1::Refused)
    | Welcome(v1::Welcome) }
variants! { v1::report::Kind => Prefetch(v1::PrefetchReport) | Status(v1::ServiceStatus)
    | Step(v1::StepReport) }
variants! { v1::save_snapshot_response::Part => Chunk(Vec<u8>) | End(v1::SnapshotEnd)
    | Head(v1::SnapshotHead) }
variants! { v1::step_report::Event => Accepted(v1::Accepted) | Drained(v1::Drained) | Failed(v1::Failed)
    | Finished(v1::Finished) | Installed(v1::Installed) | Prepared(v1::Prepared) | RebootBegun(v1::RebootBegun)
    | Started(v1::Started) | Stopped(v1::Stopped) | TurnedBack(v1::TurnedBack) }
