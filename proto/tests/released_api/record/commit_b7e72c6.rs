//! What commit b7e72c6 added to the public API.
//!
//! LONG: `scripts/record-api` writes one file for each release.

use super::v1;

constants! { (<rollcall_ident::UnitName>) => MAX_BYTES: usize }
constants! { (<rollcall_toml::ConfigTypes>) => FILE: &str }
constants! { (rollcall_ident) => FEATURE_LEVEL: u32 | MAX_SETS: usize | PACK_REVISION: u32 }
constants! { (v1::assignment_service_server) => SERVICE_NAME: &str }
constants! { (v1::notification_service_server) => SERVICE_NAME: &str }
constants! { (v1::store_service_server) => SERVICE_NAME: &str }
constants! { (v1::view_service_server) => SERVICE_NAME: &str }
fields! { (v1::AccessChanged) => revoked_key_ids: Vec<String> }
fields! { (v1::Action) => group: String | name: String | node: String | rollout_id: String | target: String }
fields! { (v1::AddReceiverRequest) => format: String | groups: Vec<String> | kinds: Vec<String>
    | name: String | options: Option<v1::WriteOptions> | signing_key: String | url: String }
fields! { (v1::Adoption) => node_id: String | release: String | unit: String }
fields! { (v1::ApproveAssignmentRequest) => group: String | options: Option<v1::WriteOptions> }
fields! { (v1::AssignRequest) => adopted: Vec<v1::Adoption> | driver: Option<String> | dry_run: bool
    | group: String | labels: Option<v1::Labels> | nodes: Option<v1::StringList>
    | options: Option<v1::WriteOptions> | unit: Option<String> }
fields! { (v1::AssignResponse) => group: Option<v1::Group> | nodes: Vec<String> | revision: u64 }
fields! { (v1::AssignedService) => adopt: String | group: String | unit: String }
fields! { (v1::Assignment) => adopted: Vec<v1::Adoption> | assigned_by: String | driver: String
    | labels: std::collections::HashMap<String, String> | nodes: Vec<String> | unit: String }
fields! { (v1::AssignmentOrders) => services: Vec<v1::AssignedService> }
fields! { (v1::BringNodeInRequest) => node: String | options: Option<v1::WriteOptions> }
fields! { (v1::Cause) => code: String | values: std::collections::HashMap<String, String> }
fields! { (v1::ChannelRelease) => groups: Vec<String> }
fields! { (v1::CheckUploadRequest) => offer: Option<v1::ReleaseOffer> }
fields! { (v1::CheckUploadResponse) => free_ident: String | revision: u64 | stored: Option<v1::StoredRelease> }
fields! { (v1::ConfirmPeerRequest) => node: String | options: Option<v1::WriteOptions> }
fields! { (v1::Count) => count: u32 | name: String }
fields! { (v1::Decision) => at: Option<v1::Moment> | by: String | node: String | reason: String
    | verb: String }
fields! { (v1::DownloadReport) => behind: String | group: String | received_bytes: u64 | rollout_id: String
    | total_bytes: Option<u64> }
fields! { (v1::DownloadRequest) => ident: String | offset: u64 }
fields! { (v1::DownloadResponse) => kind: Option<v1::download_response::Kind> }
fields! { (v1::Event) => causes: Vec<v1::Cause> }
fields! { (v1::ExportKeyResponse) => certificates: String }
fields! { (v1::FoundUnit) => group: String | name: String | state: String }
fields! { (v1::Group) => assignment: Option<v1::Assignment> | proposed_assignment: Option<v1::Assignment> }
fields! { (v1::GroupOrders) => prefetch_awaits_approval: bool | prefetch_rollout_id: String
    | progress_interval_ms: u64 }
fields! { (v1::GroupSummary) => actions: Vec<v1::Action> | chain: Vec<v1::Explanation> | drifted: u32
    | member_count: u32 | name: String | needs: String | other_versions: u32 | rollout: Option<v1::Rollout>
    | standings: Vec<v1::Count> | steps_done: u32 | steps_total: u32 | target: String | time_left_ms: Option<u64>
    | versions: Vec<v1::Count> }
fields! { (v1::HistoryQuery) => before_revision: u64 | group: String | kind: String | node: String
    | people_only: bool | rollout_id: String }
fields! { (v1::HistoryView) => events: Vec<v1::Event> | next_before_revision: u64
    | omitted: std::collections::HashMap<u64, u32> }
fields! { (v1::InspectRequest) => labels: std::collections::HashMap<String, String> | local_only: bool
    | nodes: Vec<String> | query: Option<v1::InventoryQuery> }
fields! { (v1::InspectResponse) => inventory: Option<v1::Inventory> | node_id: String | node_name: String }
fields! { (v1::InstalledPackage) => available: Vec<String> | name: String | offered: Vec<String>
    | version: String }
fields! { (v1::Inventory) => assignment_problem: String | managed: bool | number: u64 | own_service: bool
    | packages: Vec<v1::InstalledPackage> | problem: String | units: Vec<v1::FoundUnit> | warnings: Vec<String> }
fields! { (v1::InventoryQuery) => group: String | number: u64 | packages: Vec<String> | refresh: bool
    | units: Vec<String> }
fields! { (v1::Labels) => values: std::collections::HashMap<String, String> }
fields! { (v1::ListReceiversRequest) => options: Option<v1::ReadOptions> }
fields! { (v1::ListReceiversResponse) => receivers: Vec<v1::Receiver> | revision: u64 }
fields! { (v1::ListStoredRequest) => options: Option<v1::ReadOptions> | package: String | page_size: u32
    | page_token: String }
fields! { (v1::ListStoredResponse) => limits: Option<v1::StoreLimits> | next_page_token: String
    | releases: Vec<v1::StoredRelease> | revision: u64 | used_bytes: u64 }
fields! { (v1::LockOrder) => blocked: bool | uncovered: bool }
fields! { (v1::MachineOrders) => sequence: Option<v1::SequenceOrder> }
fields! { (v1::MachineReport) => sequence: Option<v1::SequenceReport> }
fields! { (v1::Member) => facts: Option<v1::ServiceFacts> }
fields! { (v1::MemberRow) => member: Option<v1::Member> | phase: i32 | standing: String | unit: String }
fields! { (v1::Node) => out: Option<v1::Out> }
fields! { (v1::NodeQuery) => node: String }
fields! { (v1::NodeServiceState) => discounted: bool }
fields! { (v1::NodeView) => actions: Vec<v1::Action> | chain: Vec<v1::Explanation>
    | history: Option<v1::HistoryView> | node: Option<v1::Node> | rollouts: Vec<v1::Rollout> }
fields! { (v1::NodesQuery) => condition: String | from: u32 | group: String | name: String }
fields! { (v1::NodesView) => nodes: Vec<v1::Node> | phases: std::collections::HashMap<String, i32>
    | range: Option<v1::Range> }
fields! { (v1::Orders) => assignments: Option<v1::AssignmentOrders> }
fields! { (v1::Out) => by: String | majority_waived: bool | reason: String | since: Option<v1::Moment>
    | until: Option<prost_types::Timestamp> }
fields! { (v1::Overview) => doctor: Option<v1::DoctorResponse> | groups: Vec<v1::GroupSummary>
    | needing: Vec<v1::GroupSummary> | needing_total: u32 | node_count: u32 | peers: Vec<v1::Peer>
    | range: Option<v1::Range> | restrictions: Vec<v1::Restriction> | restrictions_total: u32 }
fields! { (v1::OverviewQuery) => from: u32 | name: String }
fields! { (v1::PlanNote) => kind: String | more_nodes: u32 | nodes: Vec<String> | text: String }
fields! { (v1::PlanRolloutResponse) => active_rollout_id: String | notes: Vec<v1::PlanNote> }
fields! { (v1::PlannedStep) => domain: String | sets: Option<v1::SetList> }
fields! { (v1::Policy) => batch_per_domain: Option<bool> | failure_domain: Option<String>
    | max_unavailable_per_set: Option<String> | set_label: Option<String> }
fields! { (v1::PrefetchReport) => before_approval: bool | contents: String | no_way_back: String
    | rollout_id: String }
fields! { (v1::QuarantinedRelease) => groups: Vec<String> }
fields! { (v1::Range) => from: u32 | size: u32 | total: u32 }
fields! { (v1::Receiver) => added_at: Option<v1::Moment> | added_by: String | delivered: u64
    | failing_since: Option<v1::Moment> | format: String | groups: Vec<String> | kinds: Vec<String> | missed: u64
    | name: String | pending: u64 | problem: String }
fields! { (v1::ReceiverChanged) => revision: u64 | unmatched_groups: Vec<String> }
fields! { (v1::Redundancy) => group: String | kind: String | members: u32 | needed: u32 | set: String
    | up: u32 }
fields! { (v1::ReleaseOffer) => any_timestamp: bool | contents: String | digest: String | format: String
    | ident: String | size_bytes: u64 }
fields! { (v1::RemovePeerRequest) => abandon_releases: bool }
fields! { (v1::RemovePeerResponse) => rotates_ca: bool }
fields! { (v1::RemoveReceiverRequest) => name: String | options: Option<v1::WriteOptions> }
fields! { (v1::RemoveStoredRequest) => ident: String | options: Option<v1::WriteOptions> }
fields! { (v1::RemoveStoredResponse) => revision: u64 }
fields! { (v1::ReplacedRollout) => not_rebooted: Vec<String> }
fields! { (v1::Restriction) => by: String | kind: String | reason: String | subject: String }
fields! { (v1::RolloutQuery) => by: String | from: u32 | group: String | name: String | rollout_id: String
    | standing: String }
fields! { (v1::RolloutView) => by: String | decisions: Vec<v1::Decision> | failures: Vec<v1::Step>
    | group: Option<v1::GroupSummary> | members: Vec<v1::MemberRow> | range: Option<v1::Range>
    | rollouts: Vec<v1::Rollout> | timeline: Vec<v1::Step> }
fields! { (v1::SecretRegistered) => revoked_key_ids: Vec<String> }
fields! { (v1::SequenceOrder) => fence: u64 | services: Vec<v1::ServiceOrder> }
fields! { (v1::SequenceReport) => fence: u64 | number: u64 | pending_reboot: u64
    | services: Vec<v1::ServiceProgress> | skip_drain: bool }
fields! { (v1::ServiceFacts) => dependent_groups: Vec<String> | dependents: Vec<String> | drift: String
    | pack_revision: Option<u32> | sets: Option<v1::SetList> | sole_primary_of: String | version: String
    | voters: Option<u32> }
fields! { (v1::ServiceOrder) => confirm: u64 | group: String | skip_hook: bool | stage: i32 }
fields! { (v1::ServiceProgress) => done: bool | failure: String | group: String | says: String | stage: i32 }
fields! { (v1::ServiceStatus) => facts: Option<v1::ServiceFacts> }
fields! { (v1::SetList) => more: u32 | names: Vec<String> | problem: String }
fields! { (v1::SetStoreLimitsRequest) => limits: Option<v1::StoreLimits> | options: Option<v1::WriteOptions> }
fields! { (v1::SetStoreLimitsResponse) => limits: Option<v1::StoreLimits> | revision: u64 }
fields! { (v1::StoreLimits) => keep_count: Option<u32> | max_release_bytes: Option<u64>
    | quota_bytes: Option<u64> }
fields! { (v1::StoredRelease) => contents: String | digest: String | format: String | ident: String
    | needed_by: Vec<String> | size_bytes: u64 | uploaded_at: Option<v1::Moment> | uploader: String }
fields! { (v1::TakeNodeOutRequest) => node: String | options: Option<v1::WriteOptions>
    | until: Option<prost_types::Timestamp> | waive_majority: bool }
fields! { (v1::TakeNodeOutResponse) => disruption_open: bool | more_sets: u32 | node: Option<v1::Node>
    | remaining: Vec<v1::Redundancy> | revision: u64 }
fields! { (v1::TestReceiverRequest) => name: String }
fields! { (v1::TestReceiverResponse) => peer_id: u64 | problem: String }
fields! { (v1::UploadHeader) => offer: Option<v1::ReleaseOffer> | options: Option<v1::WriteOptions> }
fields! { (v1::UploadRequest) => kind: Option<v1::upload_request::Kind> }
fields! { (v1::UploadResponse) => created: bool | revision: u64 | stored: Option<v1::StoredRelease> }
fields! { (v1::UserRequest) => keep_keys: Vec<String> }
fields! { (v1::View) => answering_peer_id: u64 | caller: String | cluster_id: String
    | content: Option<v1::view::Content> | current: bool | now: Option<v1::Moment> | revision: u64
    | security_mode: String }
fields! { (v1::ViewRequest) => actor: String | query: Option<v1::view_request::Query> | with_actions: bool }
fields! { (v1::WaitingOn) => blocked: bool }
functions! { ['a] (<rollcall_toml::TomlSource<'a>>) => {fn error_at(this: &rollcall_toml::TomlSource<'a>, span: &std::ops::Range<usize>, message: &str) -> rollcall_toml::Mistake}
    | {fn new(path: &'a std::path::Path, text: &'a str) -> rollcall_toml::TomlSource<'a>}
    | {fn parse[T](this: &rollcall_toml::TomlSource<'a>) -> Result<T, rollcall_toml::Mistake> where [T: serde::de::DeserializeOwned]} }
functions! { [T] (<v1::assignment_service_client::AssignmentServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn approve(this: &mut v1::assignment_service_client::AssignmentServiceClient<T>, request: impl tonic::IntoRequest<v1::ApproveAssignmentRequest>) -> Result<tonic::Response<v1::AssignResponse>, tonic::Status>}
    | {async fn assign(this: &mut v1::assignment_service_client::AssignmentServiceClient<T>, request: impl tonic::IntoRequest<v1::AssignRequest>) -> Result<tonic::Response<v1::AssignResponse>, tonic::Status>}
    | {async fn inspect(this: &mut v1::assignment_service_client::AssignmentServiceClient<T>, request: impl tonic::IntoRequest<v1::InspectRequest>) -> Result<tonic::Response<tonic::codec::Streaming<v1::InspectResponse>>, tonic::Status>}
    | {fn accept_compressed(this: v1::assignment_service_client::AssignmentServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::assignment_service_client::AssignmentServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::assignment_service_client::AssignmentServiceClient<T>, limit: usize) -> v1::assignment_service_client::AssignmentServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::assignment_service_client::AssignmentServiceClient<T>, limit: usize) -> v1::assignment_service_client::AssignmentServiceClient<T>}
    | {fn new(inner: T) -> v1::assignment_service_client::AssignmentServiceClient<T>}
    | {fn send_compressed(this: v1::assignment_service_client::AssignmentServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::assignment_service_client::AssignmentServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::assignment_service_client::AssignmentServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::assignment_service_client::AssignmentServiceClient<T>} }
functions! { [T] (<v1::assignment_service_server::AssignmentServiceServer<T>>) => {fn accept_compressed(this: v1::assignment_service_server::AssignmentServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::assignment_service_server::AssignmentServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::assignment_service_server::AssignmentServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::assignment_service_server::AssignmentServiceServer<T>, limit: usize) -> v1::assignment_service_server::AssignmentServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::assignment_service_server::AssignmentServiceServer<T>, limit: usize) -> v1::assignment_service_server::AssignmentServiceServer<T>}
    | {fn new(inner: T) -> v1::assignment_service_server::AssignmentServiceServer<T>}
    | {fn send_compressed(this: v1::assignment_service_server::AssignmentServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::assignment_service_server::AssignmentServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::assignment_service_server::AssignmentServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::node_service_client::NodeServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn bring_in(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::BringNodeInRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>}
    | {async fn confirm_peer(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::ConfirmPeerRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>}
    | {async fn take_out(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::TakeNodeOutRequest>) -> Result<tonic::Response<v1::TakeNodeOutResponse>, tonic::Status>} }
functions! { [T] (<v1::notification_service_client::NotificationServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn add(this: &mut v1::notification_service_client::NotificationServiceClient<T>, request: impl tonic::IntoRequest<v1::AddReceiverRequest>) -> Result<tonic::Response<v1::ReceiverChanged>, tonic::Status>}
    | {async fn list(this: &mut v1::notification_service_client::NotificationServiceClient<T>, request: impl tonic::IntoRequest<v1::ListReceiversRequest>) -> Result<tonic::Response<v1::ListReceiversResponse>, tonic::Status>}
    | {async fn remove(this: &mut v1::notification_service_client::NotificationServiceClient<T>, request: impl tonic::IntoRequest<v1::RemoveReceiverRequest>) -> Result<tonic::Response<v1::ReceiverChanged>, tonic::Status>}
    | {async fn test(this: &mut v1::notification_service_client::NotificationServiceClient<T>, request: impl tonic::IntoRequest<v1::TestReceiverRequest>) -> Result<tonic::Response<v1::TestReceiverResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::notification_service_client::NotificationServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::notification_service_client::NotificationServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::notification_service_client::NotificationServiceClient<T>, limit: usize) -> v1::notification_service_client::NotificationServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::notification_service_client::NotificationServiceClient<T>, limit: usize) -> v1::notification_service_client::NotificationServiceClient<T>}
    | {fn new(inner: T) -> v1::notification_service_client::NotificationServiceClient<T>}
    | {fn send_compressed(this: v1::notification_service_client::NotificationServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::notification_service_client::NotificationServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::notification_service_client::NotificationServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::notification_service_client::NotificationServiceClient<T>} }
functions! { [T] (<v1::notification_service_server::NotificationServiceServer<T>>) => {fn accept_compressed(this: v1::notification_service_server::NotificationServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::notification_service_server::NotificationServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::notification_service_server::NotificationServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::notification_service_server::NotificationServiceServer<T>, limit: usize) -> v1::notification_service_server::NotificationServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::notification_service_server::NotificationServiceServer<T>, limit: usize) -> v1::notification_service_server::NotificationServiceServer<T>}
    | {fn new(inner: T) -> v1::notification_service_server::NotificationServiceServer<T>}
    | {fn send_compressed(this: v1::notification_service_server::NotificationServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::notification_service_server::NotificationServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::notification_service_server::NotificationServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::store_service_client::StoreServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn check_upload(this: &mut v1::store_service_client::StoreServiceClient<T>, request: impl tonic::IntoRequest<v1::CheckUploadRequest>) -> Result<tonic::Response<v1::CheckUploadResponse>, tonic::Status>}
    | {async fn download(this: &mut v1::store_service_client::StoreServiceClient<T>, request: impl tonic::IntoRequest<v1::DownloadRequest>) -> Result<tonic::Response<tonic::codec::Streaming<v1::DownloadResponse>>, tonic::Status>}
    | {async fn list(this: &mut v1::store_service_client::StoreServiceClient<T>, request: impl tonic::IntoRequest<v1::ListStoredRequest>) -> Result<tonic::Response<v1::ListStoredResponse>, tonic::Status>}
    | {async fn remove(this: &mut v1::store_service_client::StoreServiceClient<T>, request: impl tonic::IntoRequest<v1::RemoveStoredRequest>) -> Result<tonic::Response<v1::RemoveStoredResponse>, tonic::Status>}
    | {async fn set_limits(this: &mut v1::store_service_client::StoreServiceClient<T>, request: impl tonic::IntoRequest<v1::SetStoreLimitsRequest>) -> Result<tonic::Response<v1::SetStoreLimitsResponse>, tonic::Status>}
    | {async fn upload(this: &mut v1::store_service_client::StoreServiceClient<T>, request: impl tonic::IntoStreamingRequest<Message = v1::UploadRequest>) -> Result<tonic::Response<v1::UploadResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::store_service_client::StoreServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::store_service_client::StoreServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::store_service_client::StoreServiceClient<T>, limit: usize) -> v1::store_service_client::StoreServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::store_service_client::StoreServiceClient<T>, limit: usize) -> v1::store_service_client::StoreServiceClient<T>}
    | {fn new(inner: T) -> v1::store_service_client::StoreServiceClient<T>}
    | {fn send_compressed(this: v1::store_service_client::StoreServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::store_service_client::StoreServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::store_service_client::StoreServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::store_service_client::StoreServiceClient<T>} }
functions! { [T] (<v1::store_service_server::StoreServiceServer<T>>) => {fn accept_compressed(this: v1::store_service_server::StoreServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::store_service_server::StoreServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::store_service_server::StoreServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::store_service_server::StoreServiceServer<T>, limit: usize) -> v1::store_service_server::StoreServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::store_service_server::StoreServiceServer<T>, limit: usize) -> v1::store_service_server::StoreServiceServer<T>}
    | {fn new(inner: T) -> v1::store_service_server::StoreServiceServer<T>}
    | {fn send_compressed(this: v1::store_service_server::StoreServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::store_service_server::StoreServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::store_service_server::StoreServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::view_service_client::ViewServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn get(this: &mut v1::view_service_client::ViewServiceClient<T>, request: impl tonic::IntoRequest<v1::ViewRequest>) -> Result<tonic::Response<v1::View>, tonic::Status>}
    | {async fn watch(this: &mut v1::view_service_client::ViewServiceClient<T>, request: impl tonic::IntoRequest<v1::ViewRequest>) -> Result<tonic::Response<tonic::codec::Streaming<v1::View>>, tonic::Status>}
    | {fn accept_compressed(this: v1::view_service_client::ViewServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::view_service_client::ViewServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::view_service_client::ViewServiceClient<T>, limit: usize) -> v1::view_service_client::ViewServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::view_service_client::ViewServiceClient<T>, limit: usize) -> v1::view_service_client::ViewServiceClient<T>}
    | {fn new(inner: T) -> v1::view_service_client::ViewServiceClient<T>}
    | {fn send_compressed(this: v1::view_service_client::ViewServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::view_service_client::ViewServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::view_service_client::ViewServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::view_service_client::ViewServiceClient<T>} }
functions! { [T] (<v1::view_service_server::ViewServiceServer<T>>) => {fn accept_compressed(this: v1::view_service_server::ViewServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::view_service_server::ViewServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::view_service_server::ViewServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::view_service_server::ViewServiceServer<T>, limit: usize) -> v1::view_service_server::ViewServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::view_service_server::ViewServiceServer<T>, limit: usize) -> v1::view_service_server::ViewServiceServer<T>}
    | {fn new(inner: T) -> v1::view_service_server::ViewServiceServer<T>}
    | {fn send_compressed(this: v1::view_service_server::ViewServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::view_service_server::ViewServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::view_service_server::ViewServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [This] (<This>) where [This: v1::assignment_service_server::AssignmentService] => {async fn approve(this: &This, request: tonic::Request<v1::ApproveAssignmentRequest>) -> Result<tonic::Response<v1::AssignResponse>, tonic::Status>}
    | {async fn assign(this: &This, request: tonic::Request<v1::AssignRequest>) -> Result<tonic::Response<v1::AssignResponse>, tonic::Status>}
    | {async fn inspect(this: &This, request: tonic::Request<v1::InspectRequest>) -> Result<tonic::Response<This::InspectStream>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::node_service_server::NodeService] => {async fn bring_in(this: &This, request: tonic::Request<v1::BringNodeInRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>}
    | {async fn confirm_peer(this: &This, request: tonic::Request<v1::ConfirmPeerRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>}
    | {async fn take_out(this: &This, request: tonic::Request<v1::TakeNodeOutRequest>) -> Result<tonic::Response<v1::TakeNodeOutResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::notification_service_server::NotificationService] => {async fn add(this: &This, request: tonic::Request<v1::AddReceiverRequest>) -> Result<tonic::Response<v1::ReceiverChanged>, tonic::Status>}
    | {async fn list(this: &This, request: tonic::Request<v1::ListReceiversRequest>) -> Result<tonic::Response<v1::ListReceiversResponse>, tonic::Status>}
    | {async fn remove(this: &This, request: tonic::Request<v1::RemoveReceiverRequest>) -> Result<tonic::Response<v1::ReceiverChanged>, tonic::Status>}
    | {async fn test(this: &This, request: tonic::Request<v1::TestReceiverRequest>) -> Result<tonic::Response<v1::TestReceiverResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::store_service_server::StoreService] => {async fn check_upload(this: &This, request: tonic::Request<v1::CheckUploadRequest>) -> Result<tonic::Response<v1::CheckUploadResponse>, tonic::Status>}
    | {async fn download(this: &This, request: tonic::Request<v1::DownloadRequest>) -> Result<tonic::Response<This::DownloadStream>, tonic::Status>}
    | {async fn list(this: &This, request: tonic::Request<v1::ListStoredRequest>) -> Result<tonic::Response<v1::ListStoredResponse>, tonic::Status>}
    | {async fn remove(this: &This, request: tonic::Request<v1::RemoveStoredRequest>) -> Result<tonic::Response<v1::RemoveStoredResponse>, tonic::Status>}
    | {async fn set_limits(this: &This, request: tonic::Request<v1::SetStoreLimitsRequest>) -> Result<tonic::Response<v1::SetStoreLimitsResponse>, tonic::Status>}
    | {async fn upload(this: &This, request: tonic::Request<tonic::codec::Streaming<v1::UploadRequest>>) -> Result<tonic::Response<v1::UploadResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::view_service_server::ViewService] => {async fn get(this: &This, request: tonic::Request<v1::ViewRequest>) -> Result<tonic::Response<v1::View>, tonic::Status>}
    | {async fn watch(this: &This, request: tonic::Request<v1::ViewRequest>) -> Result<tonic::Response<This::WatchStream>, tonic::Status>} }
functions! { [] (<rollcall_daemon::browser::Refusal>) => {fn text(this: rollcall_daemon::browser::Refusal, setting: &str) -> String} }
functions! { [] (<rollcall_ident::Feature>) => {const fn is_in(this: rollcall_ident::Feature, level: u32) -> bool}
    | {const fn level(this: rollcall_ident::Feature) -> u32} }
functions! { [] (<rollcall_ident::NodePattern>) => {fn matches(this: &rollcall_ident::NodePattern, name: &str) -> bool}
    | {fn parse_list(text: &str) -> Result<Vec<rollcall_ident::NodePattern>, rollcall_ident::ParseError>} }
functions! { [] (<rollcall_ident::SetNames>) => {fn as_slice['this](this: &'this rollcall_ident::SetNames) -> &'this [String]}
    | {fn contains(this: &rollcall_ident::SetNames, name: &str) -> bool}
    | {fn from_list(text: &str) -> Result<rollcall_ident::SetNames, rollcall_ident::SetNamesError>}
    | {fn new(names: impl IntoIterator<Item = impl AsRef<str>>) -> Result<rollcall_ident::SetNames, rollcall_ident::SetNamesError>}
    | {fn union(this: &rollcall_ident::SetNames, other: &rollcall_ident::SetNames) -> Result<rollcall_ident::SetNames, rollcall_ident::SetNamesError>}
    | {fn without['a](this: &'a rollcall_ident::SetNames, other: &'a rollcall_ident::SetNames) -> impl Iterator<Item = &'a String>} }
functions! { [] (<rollcall_ident::UnitName>) => {fn as_str['this](this: &'this rollcall_ident::UnitName) -> &'this str} }
functions! { [] (<rollcall_tls::Authority>) => {fn find_in(key: rollcall_tls::PrivateKey, chain: &rollcall_tls::Chain) -> Result<rollcall_tls::Authority, rollcall_tls::Error>}
    | {fn root['this](this: &'this rollcall_tls::Authority) -> &'this rollcall_tls::Certificate} }
functions! { [] (<rollcall_tls::Chain>) => {fn portable(this: &rollcall_tls::Chain) -> rollcall_tls::Chain} }
functions! { [] (<rollcall_tls::Enrolment>) => {fn through(this: rollcall_tls::Enrolment, endpoints: impl IntoIterator<Item = String>) -> rollcall_tls::Enrolment} }
functions! { [] (<rollcall_toml::ConfigTypes>) => {fn of(this: &rollcall_toml::ConfigTypes, key: &str) -> Option<rollcall_toml::ValueType>}
    | {fn parse(text: &str) -> Result<rollcall_toml::ConfigTypes, rollcall_toml::Mistake>}
    | {fn variables_for(this: &rollcall_toml::ConfigTypes, config: &toml::Table) -> Result<std::collections::BTreeMap<String, String>, rollcall_toml::ConfigTypeError>} }
functions! { [] (<rollcall_toml::Mistake>) => {fn hiding(this: rollcall_toml::Mistake, hide: impl Fn(&str) -> String) -> rollcall_toml::Mistake}
    | {fn to_line(this: &rollcall_toml::Mistake) -> String} }
functions! { [] (<rollcall_toml::ValueType>) => {fn text_of(this: rollcall_toml::ValueType, value: &toml::Value) -> Option<String>} }
functions! { [] (<v1::AssignRequest>) => {fn driver['this](this: &'this v1::AssignRequest) -> &'this str}
    | {fn unit['this](this: &'this v1::AssignRequest) -> &'this str} }
functions! { [] (<v1::DownloadReport>) => {fn total_bytes(this: &v1::DownloadReport) -> u64} }
functions! { [] (<v1::GroupSummary>) => {fn time_left_ms(this: &v1::GroupSummary) -> u64} }
functions! { [] (<v1::MemberRow>) => {fn phase(this: &v1::MemberRow) -> v1::Phase}
    | {fn set_phase(this: &mut v1::MemberRow, value: v1::Phase) -> ()} }
functions! { [] (<v1::NodesView>) => {fn get_phases(this: &v1::NodesView, key: &str) -> Option<v1::Phase>}
    | {fn insert_phases(this: &mut v1::NodesView, key: String, value: v1::Phase) -> Option<v1::Phase>} }
functions! { [] (<v1::Policy>) => {fn batch_per_domain(this: &v1::Policy) -> bool}
    | {fn failure_domain['this](this: &'this v1::Policy) -> &'this str}
    | {fn max_unavailable_per_set['this](this: &'this v1::Policy) -> &'this str}
    | {fn set_label['this](this: &'this v1::Policy) -> &'this str} }
functions! { [] (<v1::ServiceFacts>) => {fn pack_revision(this: &v1::ServiceFacts) -> u32}
    | {fn voters(this: &v1::ServiceFacts) -> u32} }
functions! { [] (<v1::ServiceOrder>) => {fn set_stage(this: &mut v1::ServiceOrder, value: v1::Stage) -> ()}
    | {fn stage(this: &v1::ServiceOrder) -> v1::Stage} }
functions! { [] (<v1::ServiceProgress>) => {fn set_stage(this: &mut v1::ServiceProgress, value: v1::Stage) -> ()}
    | {fn stage(this: &v1::ServiceProgress) -> v1::Stage} }
functions! { [] (<v1::Stage>) => {const fn is_valid(value: i32) -> bool}
    | {fn as_str_name(this: &v1::Stage) -> &'static str} | {fn from_i32(value: i32) -> Option<v1::Stage>}
    | {fn from_str_name(value: &str) -> Option<v1::Stage>} }
functions! { [] (<v1::StoreLimits>) => {fn keep_count(this: &v1::StoreLimits) -> u32}
    | {fn max_release_bytes(this: &v1::StoreLimits) -> u64} | {fn quota_bytes(this: &v1::StoreLimits) -> u64} }
functions! { [] (<v1::assignment_service_client::AssignmentServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::assignment_service_client::AssignmentServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::download_response::Kind>) => {fn encode(this: &v1::download_response::Kind, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::download_response::Kind) -> usize}
    | {fn merge(field: &mut Option<v1::download_response::Kind>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::notification_service_client::NotificationServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::notification_service_client::NotificationServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::store_service_client::StoreServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::store_service_client::StoreServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::upload_request::Kind>) => {fn encode(this: &v1::upload_request::Kind, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::upload_request::Kind) -> usize}
    | {fn merge(field: &mut Option<v1::upload_request::Kind>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::view::Content>) => {fn encode(this: &v1::view::Content, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::view::Content) -> usize}
    | {fn merge(field: &mut Option<v1::view::Content>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::view_request::Query>) => {fn encode(this: &v1::view_request::Query, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::view_request::Query) -> usize}
    | {fn merge(field: &mut Option<v1::view_request::Query>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::view_service_client::ViewServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::view_service_client::ViewServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (rollcall_daemon::browser) => {fn check(headers: &tonic::codegen::http::HeaderMap, is_allowed: impl Fn(&str) -> bool) -> Result<(), rollcall_daemon::browser::Refusal>}
    | {fn is_listed(names: &[String], name: &str) -> bool} }
functions! { [] (rollcall_ident) => {fn version_text() -> &'static str} }
functions! { [] (rollcall_tls::files) => {fn create_folder_for_caller(path: &std::path::Path) -> Result<(), rollcall_tls::Error>}
    | {fn give_to_caller(file: &std::fs::File, path: &std::path::Path) -> std::io::Result<()>}
    | {fn sudo_user() -> Option<u32>}
    | {fn write_for_caller(path: &std::path::Path, text: &str) -> Result<(), rollcall_tls::Error>} }
functions! { [] (rollcall_tls::secret_input) => {fn read_secret(what: &str, file: Option<&std::path::Path>) -> std::io::Result<String>}
    | {fn secret_variables() -> Vec<(std::ffi::OsString, std::ffi::OsString)>} }
generic_impls! { ['__de __Context] rollcall_ident::NodePattern => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::SetNames => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['a] rollcall_toml::TomlSource<'a> => {Send} | {Sync} | {Unpin}
    | {std::panic::RefUnwindSafe} | {std::panic::UnwindSafe} }
generic_impls! { ['de] rollcall_toml::ConfigTypes => {serde::de::Deserialize<'de>} }
generic_impls! { ['de] rollcall_toml::ValueType => {serde::de::Deserialize<'de>} }
generic_impls! { [T B] v1::assignment_service_server::AssignmentServiceServer<T> where [T: v1::assignment_service_server::AssignmentService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::assignment_service_server::AssignmentServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::assignment_service_server::AssignmentServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::notification_service_server::NotificationServiceServer<T> where [T: v1::notification_service_server::NotificationService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::notification_service_server::NotificationServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::notification_service_server::NotificationServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::store_service_server::StoreServiceServer<T> where [T: v1::store_service_server::StoreService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::store_service_server::StoreServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::store_service_server::StoreServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::view_service_server::ViewServiceServer<T> where [T: v1::view_service_server::ViewService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::view_service_server::ViewServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::view_service_server::ViewServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T] v1::assignment_service_client::AssignmentServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::assignment_service_client::AssignmentServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::assignment_service_client::AssignmentServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::assignment_service_client::AssignmentServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::assignment_service_client::AssignmentServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::assignment_service_client::AssignmentServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::assignment_service_client::AssignmentServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::assignment_service_server::AssignmentServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::assignment_service_server::AssignmentServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::assignment_service_server::AssignmentServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::assignment_service_server::AssignmentServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::notification_service_client::NotificationServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::notification_service_client::NotificationServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::notification_service_client::NotificationServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::notification_service_client::NotificationServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::notification_service_client::NotificationServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::notification_service_client::NotificationServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::notification_service_client::NotificationServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::notification_service_server::NotificationServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::notification_service_server::NotificationServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::notification_service_server::NotificationServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::notification_service_server::NotificationServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::store_service_client::StoreServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::store_service_client::StoreServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::store_service_client::StoreServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::store_service_client::StoreServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::store_service_client::StoreServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::store_service_client::StoreServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::store_service_client::StoreServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::store_service_server::StoreServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::store_service_server::StoreServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::store_service_server::StoreServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::store_service_server::StoreServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::view_service_client::ViewServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::view_service_client::ViewServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::view_service_client::ViewServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::view_service_client::ViewServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::view_service_client::ViewServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::view_service_client::ViewServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::view_service_client::ViewServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::view_service_server::ViewServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::view_service_server::ViewServiceServer<T> where [T: Sync + Send] => {Send} | {Sync} }
generic_impls! { [T] v1::view_service_server::ViewServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::view_service_server::ViewServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [This] This where [This: v1::assignment_service_server::AssignmentService] => {'static}
    | {Send} | {Sync} }
generic_impls! { [This] This where [This: v1::notification_service_server::NotificationService] => {'static}
    | {Send} | {Sync} }
generic_impls! { [This] This where [This: v1::store_service_server::StoreService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::view_service_server::ViewService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [__Context] rollcall_ident::NodePattern => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::SetNames => {rollcall_codec::Decode<__Context>} }
impls! { {Clone} {Copy} {Default} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {TryFrom<i32, Error = prost::UnknownEnumValue>} {Unpin} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::Stage }
impls! { {Clone} {Copy} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {clap::ValueEnum} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_daemon::output::Output }
impls! { {Clone} {Copy} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::ListReceiversRequest
    | v1::Range | v1::RemoveStoredResponse | v1::SetStoreLimitsResponse | v1::StoreLimits }
impls! { {Clone} {Copy} {Eq} {PartialEq} {Send} {Sync} {TryFrom<String, Error = String>} {Unpin} {std::fmt::Debug} {std::fmt::Display} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} {std::str::FromStr<Err = String>} => rollcall_toml::ValueType }
impls! { {Clone} {Copy} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_daemon::browser::Refusal
    | rollcall_ident::Feature }
impls! { {Clone} {Default} {Eq} {PartialEq} {Send} {Sync} {TryFrom<std::collections::BTreeMap<String, rollcall_toml::ValueType>, Error = String>} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_toml::ConfigTypes }
impls! { {Clone} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::Action
    | v1::AddReceiverRequest | v1::Adoption | v1::ApproveAssignmentRequest | v1::AssignedService
    | v1::BringNodeInRequest | v1::CheckUploadRequest | v1::CheckUploadResponse | v1::ConfirmPeerRequest
    | v1::Count | v1::Decision | v1::DownloadReport | v1::DownloadRequest | v1::DownloadResponse | v1::FoundUnit
    | v1::HistoryQuery | v1::InstalledPackage | v1::InventoryQuery | v1::ListStoredRequest | v1::MemberRow
    | v1::NodeQuery | v1::NodesQuery | v1::Out | v1::OverviewQuery | v1::PlanNote | v1::Receiver
    | v1::ReceiverChanged | v1::Redundancy | v1::ReleaseOffer | v1::RemoveReceiverRequest | v1::RemoveStoredRequest
    | v1::Restriction | v1::RolloutQuery | v1::ServiceFacts | v1::ServiceOrder | v1::ServiceProgress | v1::SetList
    | v1::SetStoreLimitsRequest | v1::StoredRelease | v1::TakeNodeOutRequest | v1::TestReceiverRequest
    | v1::TestReceiverResponse | v1::UploadHeader | v1::UploadRequest | v1::UploadResponse | v1::ViewRequest }
impls! { {Clone} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::SetNames }
impls! { {Clone} {Default} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::AssignRequest
    | v1::AssignResponse | v1::Assignment | v1::AssignmentOrders | v1::Cause | v1::GroupSummary | v1::HistoryView
    | v1::InspectRequest | v1::InspectResponse | v1::Inventory | v1::Labels | v1::ListReceiversResponse
    | v1::ListStoredResponse | v1::NodeView | v1::NodesView | v1::Overview | v1::RolloutView | v1::SequenceOrder
    | v1::SequenceReport | v1::TakeNodeOutResponse | v1::View }
impls! { {Clone} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::fmt::Display} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} {std::str::FromStr<Err = rollcall_ident::ParseError>} => rollcall_ident::NodePattern }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::error::Error} {std::fmt::Debug} {std::fmt::Display} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::SetNamesError
    | rollcall_toml::ConfigTypeError | rollcall_toml::Mistake }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::fmt::Display} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} {std::str::FromStr<Err = String>} => rollcall_ident::UnitName }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::download_response::Kind
    | v1::upload_request::Kind | v1::view_request::Query }
impls! { {Clone} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::view::Content }
impls! { {From<v1::Stage>} => i32 }
literals! { struct => v1::Action | v1::AddReceiverRequest | v1::Adoption | v1::ApproveAssignmentRequest
    | v1::AssignRequest | v1::AssignResponse | v1::AssignedService | v1::Assignment | v1::AssignmentOrders
    | v1::BringNodeInRequest | v1::Cause | v1::CheckUploadRequest | v1::CheckUploadResponse
    | v1::ConfirmPeerRequest | v1::Count | v1::Decision | v1::DownloadReport | v1::DownloadRequest
    | v1::DownloadResponse | v1::FoundUnit | v1::GroupSummary | v1::HistoryQuery | v1::HistoryView
    | v1::InspectRequest | v1::InspectResponse | v1::InstalledPackage | v1::Inventory | v1::InventoryQuery
    | v1::Labels | v1::ListReceiversRequest | v1::ListReceiversResponse | v1::ListStoredRequest
    | v1::ListStoredResponse | v1::MemberRow | v1::NodeQuery | v1::NodeView | v1::NodesQuery | v1::NodesView
    | v1::Out | v1::Overview | v1::OverviewQuery | v1::PlanNote | v1::Range | v1::Receiver | v1::ReceiverChanged
    | v1::Redundancy | v1::ReleaseOffer | v1::RemoveReceiverRequest | v1::RemoveStoredRequest
    | v1::RemoveStoredResponse | v1::Restriction | v1::RolloutQuery | v1::RolloutView | v1::SequenceOrder
    | v1::SequenceReport | v1::ServiceFacts | v1::ServiceOrder | v1::ServiceProgress | v1::SetList
    | v1::SetStoreLimitsRequest | v1::SetStoreLimitsResponse | v1::StoreLimits | v1::StoredRelease
    | v1::TakeNodeOutRequest | v1::TakeNodeOutResponse | v1::TestReceiverRequest | v1::TestReceiverResponse
    | v1::UploadHeader | v1::UploadRequest | v1::UploadResponse | v1::View | v1::ViewRequest }
names! { rollcall_codec => record }
variants! { rollcall_daemon::browser::Refusal => CrossSite | UnknownHost }
variants! { rollcall_daemon::output::Output => Json | Text }
variants! { rollcall_ident::Feature => Access | AgentEndsRebootLoop | Assignments | BatchedTrimming
    | CloneDetection | ConfirmedHosts | ConfirmedSoak | Decisions | Disruptions | ExactRevisions | Facts
    | GroupIsolation | HashedMachineIds | InheritedDigests | KillAction | LapsingCredentials | LastingSkips
    | LeftBehindServices | Locks | NaturalOrder | NodesOut | Notifications | PeerCapacity | PinnedDigests
    | Placement | QuarantineOnlyStarted | ReasonCodes | RecordedOperators | ReleaseStore | ReplacementNames
    | Restarts | RetryPastHooks | SharedReboots | StepIndexes | StepsBeforeDeparted | TaggedRecords | TimedOutcomes
    | UndoToAdopted | UrgentCommands }
variants! { rollcall_ident::SetNamesError => NameTooLong(usize) | TooLong(usize) | TooMany(usize)
    | Unprintable }
variants! { v1::Stage => Act = 3 | Drain = 2 | Ready = 1 | Undrain = 5 | Unspecified = 0 | Verify = 4 }
variants! { v1::agent_message::Kind => Inventory(v1::Inventory) }
variants! { v1::download_response::Kind => Chunk(Vec<u8>) | Stored(v1::StoredRelease) }
variants! { v1::peer_message::Kind => InventoryQuery(v1::InventoryQuery) }
variants! { v1::report::Kind => Download(v1::DownloadReport) }
variants! { v1::upload_request::Kind => Chunk(Vec<u8>) | Header(v1::UploadHeader) }
variants! { v1::view::Content => History(v1::HistoryView) | Node(v1::NodeView) | Nodes(v1::NodesView)
    | Overview(v1::Overview) | Rollout(v1::RolloutView) }
variants! { v1::view_request::Query => History(v1::HistoryQuery) | Node(v1::NodeQuery)
    | Nodes(v1::NodesQuery) | Overview(v1::OverviewQuery) | Rollout(v1::RolloutQuery) }
