//! What commit 976141e added to the public API.
//!
//! LONG: `scripts/record-api` writes one file for each release.

use super::v1;

constants! { (rollcall_proto) => PEERS_HEADER: &str }
constants! { (v1::schedule_service_server) => SERVICE_NAME: &str }
constants! { (v1::upgrade_service_server) => SERVICE_NAME: &str }
fields! { (rollcall_ident::Hop) => from: String | is_one_way: bool | needs_finalize: bool | to: Vec<String> }
fields! { (rollcall_ident::Safeguards) => drains: bool | verification: rollcall_ident::Verification }
fields! { (v1::DeleteGroupRequest) => unassign: bool }
fields! { (v1::DiscoveredService) => links: Vec<String> | needed_units: Vec<String> | only_listed: bool
    | started_units: Vec<String> }
fields! { (v1::Discovery) => has_links: bool }
fields! { (v1::FreeSuspectsRequest) => options: Option<v1::WriteOptions> | packages: Vec<String>
    | rollout_id: String }
fields! { (v1::Hello) => follows_peers: bool | orders_revision: u64 }
fields! { (v1::Hop) => from: String | needs_finalize: bool | one_way: bool | to: Vec<String> }
fields! { (v1::KeepGoing) => suspects: Vec<v1::SuspectVersion> | takes_unlisted: bool }
fields! { (v1::ListQuarantineResponse) => suspects: Vec<v1::Suspects> }
fields! { (v1::ListSchedulesRequest) => name: String | options: Option<v1::ReadOptions> }
fields! { (v1::ListSchedulesResponse) => revision: u64 | schedules: Vec<v1::Schedule> }
fields! { (v1::MachineOutcome) => detail: String | rollout_id: String | status: String }
fields! { (v1::MachinePlan) => parallel_limits: Vec<String> | service_effects: Vec<String> }
fields! { (v1::MachineStep) => left_detail: String | left_reason: String }
fields! { (v1::MemberVersions) => installed: String | node_name: String | offered: Vec<String>
    | phased: String | platform: String | stale_units: Vec<String> }
fields! { (v1::Node) => lost_peer_id: u64 }
fields! { (v1::Occurrence) => by_request: bool | details: Vec<String>
    | ended_at: Option<prost_types::Timestamp> | groups: Vec<v1::ScheduledGroup> | left: Vec<v1::UnfinishedMachine>
    | left_count: u32 | machine_count: u32 | opens_at: Option<prost_types::Timestamp> | patched_count: u32
    | rollout_id: String | status: String | summary: String | until: Option<prost_types::Timestamp> }
fields! { (v1::Orders) => block_updaters: bool }
fields! { (v1::Overview) => schedules: Vec<v1::Schedule> }
fields! { (v1::PackagePlan) => held: Vec<String> }
fields! { (v1::PackageUpdate) => barred: String }
fields! { (v1::PatchPlan) => dead_sources: Vec<String> | new_config_files: Vec<String> }
fields! { (v1::PatchQuery) => keep_going: Option<v1::KeepGoing> }
fields! { (v1::PatchTerms) => keep_going: bool | until_ms: Option<u64> }
fields! { (v1::PendingUpdates) => has_dead_source: bool }
fields! { (v1::PlanUpgradeResponse) => kind: Option<v1::plan_upgrade_response::Kind> }
fields! { (v1::Policy) => scheduled_upgrades: Option<bool> }
fields! { (v1::PreviewScheduleResponse) => effects: Vec<String> | groups: Vec<String> | installs: String
    | machine_count: u32 | machines: Vec<String> | obstacles: Vec<String> | revision: u64
    | schedule: Option<v1::Schedule> }
fields! { (v1::ReleaseOffer) => hops: Vec<v1::Hop> }
fields! { (v1::Rollout) => changed_nothing: bool | left_count: u32 | paused_for: Vec<String> }
fields! { (v1::RolloutQuery) => node: String }
fields! { (v1::RolloutView) => step: Option<v1::Step> }
fields! { (v1::Schedule) => halted: String | machine_count: u32 | machines: Vec<v1::ScheduledMachine>
    | modified_revision: u64 | name: String | next_at: Option<prost_types::Timestamp>
    | occurrences: Vec<v1::Occurrence> | set_by: String | spec: Option<v1::ScheduleSpec> }
fields! { (v1::ScheduleQuery) => from: u32 | name: String | node: String }
fields! { (v1::ScheduleRequest) => name: String | options: Option<v1::WriteOptions> }
fields! { (v1::ScheduleResponse) => revision: u64 | schedule: Option<v1::Schedule> }
fields! { (v1::ScheduleSpec) => exclusive: bool | labels: std::collections::HashMap<String, String>
    | nodes: Vec<String> | overdue_after_ms: u64 | parallel: u32 | patch: Option<v1::PatchJob>
    | window: Option<v1::Window> }
fields! { (v1::ScheduleView) => range: Option<v1::Range> | schedule: Option<v1::Schedule> }
fields! { (v1::ScheduledGroup) => detail: String | group: String | rollout_id: String | status: String }
fields! { (v1::ScheduledMachine) => node: String | outcomes: Vec<v1::MachineOutcome> }
fields! { (v1::ServiceFacts) => cannot_serve: String | degraded: String | drains: bool | forgets: String
    | planned_stop_pid: Option<u32> | verification: String }
fields! { (v1::SetScheduleRequest) => name: String | options: Option<v1::WriteOptions>
    | spec: Option<v1::ScheduleSpec> }
fields! { (v1::SettingChange) => from: String | key: String | to: String }
fields! { (v1::SharedPackagePlan) => nodes: Vec<String> | plan: Option<v1::PackagePlan> }
fields! { (v1::StartUpgradeRequest) => options: Option<v1::WriteOptions> | plan_id: String
    | upgrade: Option<v1::UpgradeRequest> }
fields! { (v1::StoredRelease) => hops: Vec<v1::Hop> }
fields! { (v1::SuspectVersion) => name: String | version: String }
fields! { (v1::Suspects) => groups: Vec<String> | modified_revision: u64 | node_name: String | reason: String
    | rollout_id: String | since: Option<v1::Moment> | versions: Vec<v1::SuspectVersion> }
fields! { (v1::TaskDetails) => left_count: u32 | terms: Option<v1::PatchTerms> }
fields! { (v1::TaskOrder) => keep_going: Option<v1::KeepGoing> }
fields! { (v1::TaskReport) => waits_for: Option<String> }
fields! { (v1::TaskRequest) => strict: bool | unattended_patch: Option<v1::UnattendedPatch> }
fields! { (v1::UnattendedPatch) => patch: Option<v1::PatchJob> | terms: Option<v1::PatchTerms>
    | unplanned_node_ids: Vec<String> }
fields! { (v1::UnfinishedMachine) => detail: String | node: String | reason: String }
fields! { (v1::UpgradeMembers) => values: Vec<v1::MemberVersions> }
fields! { (v1::UpgradePlan) => away_nodes: Vec<String> | can_finalize: bool | from_group: String
    | group: String | members: Option<v1::UpgradeMembers> | next: String | one_way: bool | out_nodes: Vec<String>
    | package_plans: Vec<v1::SharedPackagePlan> | pins: Vec<v1::PackagePin> | plan_id: String | revision: u64
    | rollout: Option<v1::PlanRolloutResponse> | routine: bool | setting_changes: Vec<v1::SettingChange>
    | skipped_nodes: Vec<String> | summary: String | target: String | verdict: i32 }
fields! { (v1::UpgradeRequest) => allow_one_way: bool | from_group: String | group: String
    | min_age_ms: Option<u64> | to: Option<String> }
fields! { ['a] (rollcall_ident::HopRules<'a>) => 0: &'a [rollcall_ident::Hop] }
functions! { ['a] (<rollcall_ident::HopRules<'a>>) => {fn ban(this: rollcall_ident::HopRules<'a>, from: &str, to: &str, is_finalized: bool) -> Option<rollcall_ident::HopBan>}
    | {fn followers_of(this: rollcall_ident::HopRules<'a>, version: &str) -> String}
    | {fn is_hop(this: rollcall_ident::HopRules<'a>, from: &str, to: &str) -> bool}
    | {fn is_one_way(this: rollcall_ident::HopRules<'a>, from: &str, to: &str) -> bool}
    | {fn rule_for(this: rollcall_ident::HopRules<'a>, from: &str, to: &str) -> Option<&'a rollcall_ident::Hop>} }
functions! { [T] (<v1::channel_service_client::ChannelServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn free_suspects(this: &mut v1::channel_service_client::ChannelServiceClient<T>, request: impl tonic::IntoRequest<v1::FreeSuspectsRequest>) -> Result<tonic::Response<v1::QuarantineResponse>, tonic::Status>} }
functions! { [T] (<v1::schedule_service_client::ScheduleServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn list(this: &mut v1::schedule_service_client::ScheduleServiceClient<T>, request: impl tonic::IntoRequest<v1::ListSchedulesRequest>) -> Result<tonic::Response<v1::ListSchedulesResponse>, tonic::Status>}
    | {async fn preview(this: &mut v1::schedule_service_client::ScheduleServiceClient<T>, request: impl tonic::IntoRequest<v1::SetScheduleRequest>) -> Result<tonic::Response<v1::PreviewScheduleResponse>, tonic::Status>}
    | {async fn remove(this: &mut v1::schedule_service_client::ScheduleServiceClient<T>, request: impl tonic::IntoRequest<v1::ScheduleRequest>) -> Result<tonic::Response<v1::ScheduleResponse>, tonic::Status>}
    | {async fn set(this: &mut v1::schedule_service_client::ScheduleServiceClient<T>, request: impl tonic::IntoRequest<v1::SetScheduleRequest>) -> Result<tonic::Response<v1::ScheduleResponse>, tonic::Status>}
    | {async fn start(this: &mut v1::schedule_service_client::ScheduleServiceClient<T>, request: impl tonic::IntoRequest<v1::ScheduleRequest>) -> Result<tonic::Response<v1::ScheduleResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::schedule_service_client::ScheduleServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::schedule_service_client::ScheduleServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::schedule_service_client::ScheduleServiceClient<T>, limit: usize) -> v1::schedule_service_client::ScheduleServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::schedule_service_client::ScheduleServiceClient<T>, limit: usize) -> v1::schedule_service_client::ScheduleServiceClient<T>}
    | {fn new(inner: T) -> v1::schedule_service_client::ScheduleServiceClient<T>}
    | {fn send_compressed(this: v1::schedule_service_client::ScheduleServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::schedule_service_client::ScheduleServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::schedule_service_client::ScheduleServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::schedule_service_client::ScheduleServiceClient<T>} }
functions! { [T] (<v1::schedule_service_server::ScheduleServiceServer<T>>) => {fn accept_compressed(this: v1::schedule_service_server::ScheduleServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::schedule_service_server::ScheduleServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::schedule_service_server::ScheduleServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::schedule_service_server::ScheduleServiceServer<T>, limit: usize) -> v1::schedule_service_server::ScheduleServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::schedule_service_server::ScheduleServiceServer<T>, limit: usize) -> v1::schedule_service_server::ScheduleServiceServer<T>}
    | {fn new(inner: T) -> v1::schedule_service_server::ScheduleServiceServer<T>}
    | {fn send_compressed(this: v1::schedule_service_server::ScheduleServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::schedule_service_server::ScheduleServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::schedule_service_server::ScheduleServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::upgrade_service_client::UpgradeServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn plan(this: &mut v1::upgrade_service_client::UpgradeServiceClient<T>, request: impl tonic::IntoRequest<v1::UpgradeRequest>) -> Result<tonic::Response<tonic::codec::Streaming<v1::PlanUpgradeResponse>>, tonic::Status>}
    | {async fn start(this: &mut v1::upgrade_service_client::UpgradeServiceClient<T>, request: impl tonic::IntoRequest<v1::StartUpgradeRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::upgrade_service_client::UpgradeServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::upgrade_service_client::UpgradeServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::upgrade_service_client::UpgradeServiceClient<T>, limit: usize) -> v1::upgrade_service_client::UpgradeServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::upgrade_service_client::UpgradeServiceClient<T>, limit: usize) -> v1::upgrade_service_client::UpgradeServiceClient<T>}
    | {fn new(inner: T) -> v1::upgrade_service_client::UpgradeServiceClient<T>}
    | {fn send_compressed(this: v1::upgrade_service_client::UpgradeServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::upgrade_service_client::UpgradeServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::upgrade_service_client::UpgradeServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::upgrade_service_client::UpgradeServiceClient<T>} }
functions! { [T] (<v1::upgrade_service_server::UpgradeServiceServer<T>>) => {fn accept_compressed(this: v1::upgrade_service_server::UpgradeServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::upgrade_service_server::UpgradeServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::upgrade_service_server::UpgradeServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::upgrade_service_server::UpgradeServiceServer<T>, limit: usize) -> v1::upgrade_service_server::UpgradeServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::upgrade_service_server::UpgradeServiceServer<T>, limit: usize) -> v1::upgrade_service_server::UpgradeServiceServer<T>}
    | {fn new(inner: T) -> v1::upgrade_service_server::UpgradeServiceServer<T>}
    | {fn send_compressed(this: v1::upgrade_service_server::UpgradeServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::upgrade_service_server::UpgradeServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::upgrade_service_server::UpgradeServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [This] (<This>) where [This: v1::channel_service_server::ChannelService] => {async fn free_suspects(this: &This, request: tonic::Request<v1::FreeSuspectsRequest>) -> Result<tonic::Response<v1::QuarantineResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::schedule_service_server::ScheduleService] => {async fn list(this: &This, request: tonic::Request<v1::ListSchedulesRequest>) -> Result<tonic::Response<v1::ListSchedulesResponse>, tonic::Status>}
    | {async fn preview(this: &This, request: tonic::Request<v1::SetScheduleRequest>) -> Result<tonic::Response<v1::PreviewScheduleResponse>, tonic::Status>}
    | {async fn remove(this: &This, request: tonic::Request<v1::ScheduleRequest>) -> Result<tonic::Response<v1::ScheduleResponse>, tonic::Status>}
    | {async fn set(this: &This, request: tonic::Request<v1::SetScheduleRequest>) -> Result<tonic::Response<v1::ScheduleResponse>, tonic::Status>}
    | {async fn start(this: &This, request: tonic::Request<v1::ScheduleRequest>) -> Result<tonic::Response<v1::ScheduleResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::upgrade_service_server::UpgradeService] => {async fn plan(this: &This, request: tonic::Request<v1::UpgradeRequest>) -> Result<tonic::Response<This::PlanStream>, tonic::Status>}
    | {async fn start(this: &This, request: tonic::Request<v1::StartUpgradeRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>} }
functions! { [] (<rollcall_ident::Verification>) => {fn name(this: rollcall_ident::Verification) -> &'static str}
    | {fn named(name: &str) -> Option<rollcall_ident::Verification>} }
functions! { [] (<v1::PatchTerms>) => {fn until_ms(this: &v1::PatchTerms) -> u64} }
functions! { [] (<v1::Policy>) => {fn scheduled_upgrades(this: &v1::Policy) -> bool} }
functions! { [] (<v1::ServiceFacts>) => {fn planned_stop_pid(this: &v1::ServiceFacts) -> u32} }
functions! { [] (<v1::TaskReport>) => {fn waits_for['this](this: &'this v1::TaskReport) -> &'this str} }
functions! { [] (<v1::UpgradePlan>) => {fn set_verdict(this: &mut v1::UpgradePlan, value: v1::UpgradeVerdict) -> ()}
    | {fn verdict(this: &v1::UpgradePlan) -> v1::UpgradeVerdict} }
functions! { [] (<v1::UpgradeRequest>) => {fn min_age_ms(this: &v1::UpgradeRequest) -> u64}
    | {fn to['this](this: &'this v1::UpgradeRequest) -> &'this str} }
functions! { [] (<v1::UpgradeVerdict>) => {const fn is_valid(value: i32) -> bool}
    | {fn as_str_name(this: &v1::UpgradeVerdict) -> &'static str}
    | {fn from_i32(value: i32) -> Option<v1::UpgradeVerdict>}
    | {fn from_str_name(value: &str) -> Option<v1::UpgradeVerdict>} }
functions! { [] (<v1::plan_upgrade_response::Kind>) => {fn encode(this: &v1::plan_upgrade_response::Kind, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::plan_upgrade_response::Kind) -> usize}
    | {fn merge(field: &mut Option<v1::plan_upgrade_response::Kind>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::schedule_service_client::ScheduleServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::schedule_service_client::ScheduleServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::upgrade_service_client::UpgradeServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::upgrade_service_client::UpgradeServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (rollcall_ident) => {fn ident_version(version: &str) -> String}
    | {fn is_database(unit: &str) -> bool} | {fn is_login_session(unit: &str) -> bool}
    | {fn is_machine_daemon(unit: &str) -> bool} | {fn is_named(version: &str, wanted: &str) -> bool}
    | {fn is_only_listed(unit: &str) -> bool} | {fn pack_revisions() -> impl Iterator<Item = (&'static str, u32)>}
    | {fn series_of(version: &str) -> String} }
functions! { [] (rollcall_tls) => {fn web_client_config(trusted: Vec<rustls::pki_types::CertificateDer<'static>>) -> rustls::ConfigBuilder<rustls::ClientConfig, rustls::client::WantsClientCert>} }
generic_impls! { ['__de __Context] rollcall_ident::Hop => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::Safeguards => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::Verification => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['a] rollcall_ident::HopRules<'a> => {Clone} | {Copy} | {Send} | {Sync} | {Unpin}
    | {std::fmt::Debug} | {std::panic::RefUnwindSafe} | {std::panic::UnwindSafe} }
generic_impls! { [T B] v1::schedule_service_server::ScheduleServiceServer<T> where [T: v1::schedule_service_server::ScheduleService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::schedule_service_server::ScheduleServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::schedule_service_server::ScheduleServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::upgrade_service_server::UpgradeServiceServer<T> where [T: v1::upgrade_service_server::UpgradeService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::upgrade_service_server::UpgradeServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::upgrade_service_server::UpgradeServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T] v1::schedule_service_client::ScheduleServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::schedule_service_client::ScheduleServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::schedule_service_client::ScheduleServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::schedule_service_client::ScheduleServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::schedule_service_client::ScheduleServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::schedule_service_client::ScheduleServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::schedule_service_client::ScheduleServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::schedule_service_server::ScheduleServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::schedule_service_server::ScheduleServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::schedule_service_server::ScheduleServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::schedule_service_server::ScheduleServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::upgrade_service_client::UpgradeServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::upgrade_service_client::UpgradeServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::upgrade_service_client::UpgradeServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::upgrade_service_client::UpgradeServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::upgrade_service_client::UpgradeServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::upgrade_service_client::UpgradeServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::upgrade_service_client::UpgradeServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::upgrade_service_server::UpgradeServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::upgrade_service_server::UpgradeServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::upgrade_service_server::UpgradeServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::upgrade_service_server::UpgradeServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [This] This where [This: v1::schedule_service_server::ScheduleService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::upgrade_service_server::UpgradeService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [__Context] rollcall_ident::Hop => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::Safeguards => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::Verification => {rollcall_codec::Decode<__Context>} }
impls! { {Clone} {Copy} {Default} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {TryFrom<i32, Error = prost::UnknownEnumValue>} {Unpin} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::UpgradeVerdict }
impls! { {Clone} {Copy} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::PatchTerms }
impls! { {Clone} {Copy} {Eq} {PartialEq} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::Safeguards
    | rollcall_ident::Verification }
impls! { {Clone} {Copy} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::HopBan }
impls! { {Clone} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::FreeSuspectsRequest
    | v1::Hop | v1::KeepGoing | v1::ListSchedulesRequest | v1::MachineOutcome | v1::MemberVersions
    | v1::ScheduleQuery | v1::ScheduleRequest | v1::ScheduledGroup | v1::SettingChange | v1::StartUpgradeRequest
    | v1::SuspectVersion | v1::UnfinishedMachine | v1::UpgradeRequest }
impls! { {Clone} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::Hop }
impls! { {Clone} {Default} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::ListSchedulesResponse
    | v1::Occurrence | v1::PlanUpgradeResponse | v1::PreviewScheduleResponse | v1::Schedule | v1::ScheduleResponse
    | v1::ScheduleSpec | v1::ScheduleView | v1::ScheduledMachine | v1::SetScheduleRequest | v1::SharedPackagePlan
    | v1::Suspects | v1::UnattendedPatch | v1::UpgradeMembers | v1::UpgradePlan }
impls! { {Clone} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::plan_upgrade_response::Kind }
impls! { {From<v1::UpgradeVerdict>} => i32 }
literals! { struct => rollcall_ident::Hop | rollcall_ident::HopRules | rollcall_ident::Safeguards
    | v1::FreeSuspectsRequest | v1::Hop | v1::KeepGoing | v1::ListSchedulesRequest | v1::ListSchedulesResponse
    | v1::MachineOutcome | v1::MemberVersions | v1::Occurrence | v1::PatchTerms | v1::PlanUpgradeResponse
    | v1::PreviewScheduleResponse | v1::Schedule | v1::ScheduleQuery | v1::ScheduleRequest | v1::ScheduleResponse
    | v1::ScheduleSpec | v1::ScheduleView | v1::ScheduledGroup | v1::ScheduledMachine | v1::SetScheduleRequest
    | v1::SettingChange | v1::SharedPackagePlan | v1::StartUpgradeRequest | v1::SuspectVersion | v1::Suspects
    | v1::UnattendedPatch | v1::UnfinishedMachine | v1::UpgradeMembers | v1::UpgradePlan | v1::UpgradeRequest }
variants! { rollcall_ident::Feature => DelayAuthors | KeepGoing | LoggedHops | LostPeers | NodeCopies
    | PatchRemarks | PauseOrigins | PlannedStops | PlannedUpgrades | ProvenUndrains | RevertedLog | Schedules
    | ServingFacts | UnmatchedHosts }
variants! { rollcall_ident::HopBan => NoRule | NotFinalized }
variants! { rollcall_ident::Verification => Connection | Listening | Process | Service | Sites }
variants! { v1::UpgradeVerdict => Ready = 2 | UnderWay = 3 | Unspecified = 0 | UpToDate = 1 | Waiting = 4 }
variants! { v1::plan_upgrade_response::Kind => Members(v1::UpgradeMembers) | Note(String)
    | Plan(v1::UpgradePlan) }
variants! { v1::view::Content => Schedule(v1::ScheduleView) }
variants! { v1::view_request::Query => Schedule(v1::ScheduleQuery) }
