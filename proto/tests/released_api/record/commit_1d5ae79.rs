//! What commit 1d5ae79 added to the public API.
//!
//! LONG: `scripts/record-api` writes one file for each release.

use super::v1;

constants! { (<rollcall_codec::Kind>) => TASK_JOURNAL: rollcall_codec::Kind }
constants! { (rollcall_proto) => ANSWER_LIMIT_HEADER: &str }
constants! { (v1::alert_service_server) => SERVICE_NAME: &str }
constants! { (v1::log_service_server) => SERVICE_NAME: &str }
constants! { (v1::task_service_server) => SERVICE_NAME: &str }
fields! { (rollcall_ident::SettingChange) => from: String | key: String | to: String }
fields! { (v1::AddReceiverRequest) => header: String }
fields! { (v1::Advice) => action: String | command: Vec<String> | duration_ms: Option<u64> | force: bool
    | freeze_id: String | gives_up: String | group: String | node: String | release: String | rollout_id: String
    | text: String | until: Option<prost_types::Timestamp> }
fields! { (v1::AlertmanagerSettings) => grace_ms: Option<u64> | machine_silences: Option<v1::StringList>
    | max_silence_ms: Option<u64> | min_uptime_ms: Option<u64> }
fields! { (v1::AlertmanagerTest) => problem: String | uptime_ms: u64 | url: String | version: String
    | warnings: Vec<String> }
fields! { (v1::AlertsChanged) => revision: u64 }
fields! { (v1::AssignRequest) => versions: std::collections::HashMap<String, v1::PackageVersion> }
fields! { (v1::AssignResponse) => catch_ups: std::collections::HashMap<String, String> }
fields! { (v1::ChangeReceiverRequest) => format: String | groups: Vec<String> | header: String
    | kinds: Vec<String> | name: String | options: Option<v1::WriteOptions> | remove_header: bool
    | signing_key: String | url: String }
fields! { (v1::ClusterStatusResponse) => cluster_name: String | joins_locally: bool | page_url: String }
fields! { (v1::Concern) => actions: Vec<v1::Action> | advice: Vec<v1::Advice> | cause: String | group: String
    | kind: String | node: String | rollout_id: String | severity: String | since: Option<v1::Moment>
    | subject: String | summary: String }
fields! { (v1::ConfigureAlertmanagerRequest) => options: Option<v1::WriteOptions>
    | settings: Option<v1::AlertmanagerSettings> }
fields! { (v1::ConnectAlertmanagerRequest) => authorization: String | ca: String
    | options: Option<v1::WriteOptions> | urls: Vec<String> }
fields! { (v1::DeployCheck) => release_path: String | runs_release: bool | unit: String
    | unit_problem: String }
fields! { (v1::DeployQuery) => unit: String }
fields! { (v1::DisconnectAlertmanagerRequest) => options: Option<v1::WriteOptions> }
fields! { (v1::DrainJob) => until_ms: Option<u64> | waive_majority: bool }
fields! { (v1::Explanation) => advice: Vec<v1::Advice> }
fields! { (v1::Finding) => advice_list: Vec<v1::Advice> }
fields! { (v1::GetAlertmanagerRequest) => options: Option<v1::ReadOptions> }
fields! { (v1::GetAlertmanagerResponse) => groups: Vec<v1::GroupAlerts> | has_credentials: bool
    | has_private_ca: bool | revision: u64 | settings: Option<v1::AlertmanagerSettings> | silence_problem: String
    | silences: Vec<String> | urls: Vec<String> }
fields! { (v1::GetGroupResponse) => trusted_groups: Vec<String> }
fields! { (v1::Group) => omitted_members: u32 }
fields! { (v1::GroupAlerts) => firing: Vec<String> | group: String | problem: String }
fields! { (v1::GroupOrders) => check_request: u64 }
fields! { (v1::GroupSummary) => concerns: Vec<v1::Concern> | healthy: Option<u32> | steps_after_waves: u32
    | updated: Option<u32> | waves: Vec<v1::Wave> }
fields! { (v1::InstalledPackage) => epochs: std::collections::HashMap<String, u32> | manager: String
    | phased: String | source_problem: String | successor: String | successor_version: String }
fields! { (v1::Inventory) => deploy: Option<v1::DeployCheck> | outdated_process: String
    | patch: Option<v1::PatchPlan> | plan: Option<v1::PackagePlan> | plan_problem: String | platform: String
    | stale_units: Vec<String> | unit_packages: Vec<v1::InstalledPackage> }
fields! { (v1::InventoryQuery) => deploy: Option<v1::DeployQuery> | patch: Option<v1::PatchQuery>
    | plan: Option<v1::PlanQuery> }
fields! { (v1::Job) => kind: Option<v1::job::Kind> }
fields! { (v1::LeftOutPackage) => detail: String | name: String | reason: String | version: String }
fields! { (v1::LetNodeGoRequest) => node: String | options: Option<v1::WriteOptions> }
fields! { (v1::ListStoredResponse) => downloads_restricted: bool }
fields! { (v1::LogChunk) => entries: Vec<v1::LogEntry> | number: u64 }
fields! { (v1::LogEntry) => at: Option<prost_types::Timestamp> | kind: Option<v1::log_entry::Kind>
    | source: String }
fields! { (v1::LogQuery) => action: Option<v1::log_query::Action> | number: u64 }
fields! { (v1::LogSelection) => follow: bool | group: String | lines: Option<u32>
    | since: Option<prost_types::Timestamp> | source: Option<v1::log_selection::Source> }
fields! { (v1::MachinePlan) => approvals: Vec<String> | drained_groups: Vec<String> | groups: Vec<String>
    | node_id: String | node_name: String | patch: Option<v1::PatchPlan> | problem: String | skipped: String }
fields! { (v1::MachineStep) => exit_code: Option<i32> | plan: Option<v1::PatchPlan> | unchanged: bool }
fields! { (v1::MemberRow) => canary: bool }
fields! { (v1::Node) => disruption_open: bool | drained: bool | pending: Option<v1::PendingUpdates> }
fields! { (v1::NodesView) => task_kinds: std::collections::HashMap<String, String> }
fields! { (v1::Orders) => feature_level: u32 | tasks: Vec<v1::TaskOrder> }
fields! { (v1::Overview) => active_tasks_total: u32 | concerns: Vec<v1::Concern> | concerns_total: u32
    | pending: Option<v1::PendingTotals> | tasks: Vec<v1::GroupSummary> }
fields! { (v1::OverviewQuery) => concerns_from: u32 | concerns_size: u32 | group: String }
fields! { (v1::PackageChange) => from: String | name: String | to: String }
fields! { (v1::PackagePin) => names: Vec<String> | platforms: std::collections::HashMap<String, String>
    | version: String }
fields! { (v1::PackagePlan) => affected_groups: Vec<String> | changes: Vec<v1::PackageChange>
    | more_changes: u32 | moved_groups: Vec<String> | restarted_units: Vec<String> | stale_units: Vec<String> }
fields! { (v1::PackageUpgrade) => named: bool | version: Option<v1::PackageVersion> }
fields! { (v1::PackageVersion) => manager: String | version: String }
fields! { (v1::PassAlertRequest) => alert: String | options: Option<v1::WriteOptions> | rollout_id: String }
fields! { (v1::PatchChange) => class: String | from: String | name: String | to: String }
fields! { (v1::PatchJob) => rules: Option<v1::PatchRules> | sets: Vec<v1::VersionSet> | timeout_ms: u64 }
fields! { (v1::PatchPlan) => changes: Vec<v1::PatchChange> | groups: Vec<String>
    | left_out: Vec<v1::LeftOutPackage> | listed_units: Vec<String> | more_changes: u32 | more_left_out: u32
    | platform: String | reboot: String | reboot_left_out: String | restarted_units: Vec<String> }
fields! { (v1::PatchQuery) => rules: Option<v1::PatchRules> | sets: Vec<v1::VersionSet> }
fields! { (v1::PatchRules) => exclude: Vec<String> | no_restart: Vec<String> | reboot: String
    | security: bool }
fields! { (v1::PendingTotals) => reporting: u32 | unknown: u32 | with_old_lists: u32 | with_reboot: u32
    | with_security: u32 | with_stale_units: u32 | with_unclassified: u32 | with_updates: u32 }
fields! { (v1::PendingUpdates) => lists_refreshed_at: Option<prost_types::Timestamp> | more_stale_units: u32
    | other_updaters: Vec<String> | problem: String | reboot: String | security: u32 | stale_units: Vec<String>
    | unclassified: u32 | updates: u32 }
fields! { (v1::PlanQuery) => groups_going_back: Vec<String> | pins: Vec<v1::PackagePin> }
fields! { (v1::PlanRolloutRequest) => upgrade: Option<v1::PackageUpgrade> }
fields! { (v1::Policy) => alert_watch_time_ms: Option<u64> | fail_on_alerts: Option<v1::StringList>
    | hold_on_alerts: Option<v1::StringList> | silence_alerts: Option<v1::StringList> }
fields! { (v1::PrefetchReport) => plan: Option<v1::PackagePlan> }
fields! { (v1::ReadLogsRequest) => local_only: bool | node: String | selection: Option<v1::LogSelection> }
fields! { (v1::ReadLogsResponse) => entries: Vec<v1::LogEntry> | node_id: String | node_name: String }
fields! { (v1::Receiver) => disabled: bool | dropped_for: String | header_name: String }
fields! { (v1::ReleaseOffer) => settings: std::collections::HashMap<String, String> }
fields! { (v1::RestrictDownloadsRequest) => options: Option<v1::WriteOptions> | restricted: bool }
fields! { (v1::RestrictDownloadsResponse) => revision: u64 }
fields! { (v1::Rollout) => awaited_approvals: Vec<String> | notes: Vec<v1::PlanNote> | omitted_steps: u32
    | task: Option<v1::TaskDetails> }
fields! { (v1::RolloutView) => channel: String | machines: Vec<v1::Step> | policy: Option<v1::Policy> }
fields! { (v1::RunJob) => arguments: Vec<String> | group: String | restart: bool | script: Vec<u8>
    | script_name: String | timeout_ms: u64 }
fields! { (v1::ServiceFacts) => cannot_drain: String | log_tail: String | one_way: bool
    | stale_units: Vec<String> }
fields! { (v1::SetProfileRequest) => name: Option<String> | options: Option<v1::WriteOptions>
    | page_url: Option<String> }
fields! { (v1::SetProfileResponse) => revision: u64 }
fields! { (v1::StartRolloutRequest) => upgrade: Option<v1::PackageUpgrade> }
fields! { (v1::StartedRollout) => warnings: Vec<String> }
fields! { (v1::Step) => abridged: bool | machine: Option<v1::MachineStep> }
fields! { (v1::StoredRelease) => settings: std::collections::HashMap<String, String> }
fields! { (v1::TaskAccepted) => plan: Option<v1::PatchPlan> }
fields! { (v1::TaskDetails) => groups: Vec<String> | job: Option<v1::Job> | like: String | parallel: u32
    | summary: String }
fields! { (v1::TaskDone) => plan: Option<v1::PatchPlan> }
fields! { (v1::TaskFailure) => detail: String | exit_code: Option<i32> | output: String | reason: String }
fields! { (v1::TaskOrder) => accepted: bool | fence: u64 | groups: Vec<String> | job: Option<v1::Job>
    | rebooting: bool | retries: u32 | rollout_id: String | stage: i32 | wants_plan: bool | whole_machine: bool }
fields! { (v1::TaskReport) => event: Option<v1::task_report::Event> | fence: u64 | retries: u32
    | rollout_id: String }
fields! { (v1::TaskRequest) => job: Option<v1::Job> | labels: std::collections::HashMap<String, String>
    | like: String | min_age_ms: u64 | node_ids: Vec<String> | nodes: Vec<String>
    | options: Option<v1::WriteOptions> | parallel: u32 }
fields! { (v1::TaskSupport) => managed: bool | platform: String }
fields! { (v1::TestAlertmanagerResponse) => peer_id: u64 | results: Vec<v1::AlertmanagerTest> }
fields! { (v1::TestReceiverResponse) => disabled: bool }
fields! { (v1::VersionSet) => platform: String | versions: std::collections::HashMap<String, String> }
fields! { (v1::View) => cluster_name: String | page_url: String }
fields! { (v1::Wave) => awaits_promotion: bool | canary: bool | more_nodes: u32 | nodes: Vec<String> }
functions! { [T] (<v1::alert_service_client::AlertServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn configure(this: &mut v1::alert_service_client::AlertServiceClient<T>, request: impl tonic::IntoRequest<v1::ConfigureAlertmanagerRequest>) -> Result<tonic::Response<v1::AlertsChanged>, tonic::Status>}
    | {async fn disconnect(this: &mut v1::alert_service_client::AlertServiceClient<T>, request: impl tonic::IntoRequest<v1::DisconnectAlertmanagerRequest>) -> Result<tonic::Response<v1::AlertsChanged>, tonic::Status>}
    | {async fn get(this: &mut v1::alert_service_client::AlertServiceClient<T>, request: impl tonic::IntoRequest<v1::GetAlertmanagerRequest>) -> Result<tonic::Response<v1::GetAlertmanagerResponse>, tonic::Status>}
    | {async fn pass(this: &mut v1::alert_service_client::AlertServiceClient<T>, request: impl tonic::IntoRequest<v1::PassAlertRequest>) -> Result<tonic::Response<v1::AlertsChanged>, tonic::Status>}
    | {async fn set_connection(this: &mut v1::alert_service_client::AlertServiceClient<T>, request: impl tonic::IntoRequest<v1::ConnectAlertmanagerRequest>) -> Result<tonic::Response<v1::AlertsChanged>, tonic::Status>}
    | {async fn test(this: &mut v1::alert_service_client::AlertServiceClient<T>, request: impl tonic::IntoRequest<v1::TestAlertmanagerRequest>) -> Result<tonic::Response<v1::TestAlertmanagerResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::alert_service_client::AlertServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::alert_service_client::AlertServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::alert_service_client::AlertServiceClient<T>, limit: usize) -> v1::alert_service_client::AlertServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::alert_service_client::AlertServiceClient<T>, limit: usize) -> v1::alert_service_client::AlertServiceClient<T>}
    | {fn new(inner: T) -> v1::alert_service_client::AlertServiceClient<T>}
    | {fn send_compressed(this: v1::alert_service_client::AlertServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::alert_service_client::AlertServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::alert_service_client::AlertServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::alert_service_client::AlertServiceClient<T>} }
functions! { [T] (<v1::alert_service_server::AlertServiceServer<T>>) => {fn accept_compressed(this: v1::alert_service_server::AlertServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::alert_service_server::AlertServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::alert_service_server::AlertServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::alert_service_server::AlertServiceServer<T>, limit: usize) -> v1::alert_service_server::AlertServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::alert_service_server::AlertServiceServer<T>, limit: usize) -> v1::alert_service_server::AlertServiceServer<T>}
    | {fn new(inner: T) -> v1::alert_service_server::AlertServiceServer<T>}
    | {fn send_compressed(this: v1::alert_service_server::AlertServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::alert_service_server::AlertServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::alert_service_server::AlertServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::cluster_service_client::ClusterServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn set_profile(this: &mut v1::cluster_service_client::ClusterServiceClient<T>, request: impl tonic::IntoRequest<v1::SetProfileRequest>) -> Result<tonic::Response<v1::SetProfileResponse>, tonic::Status>} }
functions! { [T] (<v1::log_service_client::LogServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn read(this: &mut v1::log_service_client::LogServiceClient<T>, request: impl tonic::IntoRequest<v1::ReadLogsRequest>) -> Result<tonic::Response<tonic::codec::Streaming<v1::ReadLogsResponse>>, tonic::Status>}
    | {fn accept_compressed(this: v1::log_service_client::LogServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::log_service_client::LogServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::log_service_client::LogServiceClient<T>, limit: usize) -> v1::log_service_client::LogServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::log_service_client::LogServiceClient<T>, limit: usize) -> v1::log_service_client::LogServiceClient<T>}
    | {fn new(inner: T) -> v1::log_service_client::LogServiceClient<T>}
    | {fn send_compressed(this: v1::log_service_client::LogServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::log_service_client::LogServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::log_service_client::LogServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::log_service_client::LogServiceClient<T>} }
functions! { [T] (<v1::log_service_server::LogServiceServer<T>>) => {fn accept_compressed(this: v1::log_service_server::LogServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::log_service_server::LogServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::log_service_server::LogServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::log_service_server::LogServiceServer<T>, limit: usize) -> v1::log_service_server::LogServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::log_service_server::LogServiceServer<T>, limit: usize) -> v1::log_service_server::LogServiceServer<T>}
    | {fn new(inner: T) -> v1::log_service_server::LogServiceServer<T>}
    | {fn send_compressed(this: v1::log_service_server::LogServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::log_service_server::LogServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::log_service_server::LogServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::node_service_client::NodeServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn let_node_go(this: &mut v1::node_service_client::NodeServiceClient<T>, request: impl tonic::IntoRequest<v1::LetNodeGoRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>} }
functions! { [T] (<v1::notification_service_client::NotificationServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn change(this: &mut v1::notification_service_client::NotificationServiceClient<T>, request: impl tonic::IntoRequest<v1::ChangeReceiverRequest>) -> Result<tonic::Response<v1::ReceiverChanged>, tonic::Status>} }
functions! { [T] (<v1::store_service_client::StoreServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn restrict_downloads(this: &mut v1::store_service_client::StoreServiceClient<T>, request: impl tonic::IntoRequest<v1::RestrictDownloadsRequest>) -> Result<tonic::Response<v1::RestrictDownloadsResponse>, tonic::Status>} }
functions! { [T] (<v1::task_service_client::TaskServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn plan(this: &mut v1::task_service_client::TaskServiceClient<T>, request: impl tonic::IntoRequest<v1::TaskRequest>) -> Result<tonic::Response<tonic::codec::Streaming<v1::MachinePlan>>, tonic::Status>}
    | {async fn start(this: &mut v1::task_service_client::TaskServiceClient<T>, request: impl tonic::IntoRequest<v1::TaskRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::task_service_client::TaskServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::task_service_client::TaskServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::task_service_client::TaskServiceClient<T>, limit: usize) -> v1::task_service_client::TaskServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::task_service_client::TaskServiceClient<T>, limit: usize) -> v1::task_service_client::TaskServiceClient<T>}
    | {fn new(inner: T) -> v1::task_service_client::TaskServiceClient<T>}
    | {fn send_compressed(this: v1::task_service_client::TaskServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::task_service_client::TaskServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::task_service_client::TaskServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::task_service_client::TaskServiceClient<T>} }
functions! { [T] (<v1::task_service_server::TaskServiceServer<T>>) => {fn accept_compressed(this: v1::task_service_server::TaskServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::task_service_server::TaskServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::task_service_server::TaskServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::task_service_server::TaskServiceServer<T>, limit: usize) -> v1::task_service_server::TaskServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::task_service_server::TaskServiceServer<T>, limit: usize) -> v1::task_service_server::TaskServiceServer<T>}
    | {fn new(inner: T) -> v1::task_service_server::TaskServiceServer<T>}
    | {fn send_compressed(this: v1::task_service_server::TaskServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::task_service_server::TaskServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::task_service_server::TaskServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [This] (<This>) where [This: v1::alert_service_server::AlertService] => {async fn configure(this: &This, request: tonic::Request<v1::ConfigureAlertmanagerRequest>) -> Result<tonic::Response<v1::AlertsChanged>, tonic::Status>}
    | {async fn disconnect(this: &This, request: tonic::Request<v1::DisconnectAlertmanagerRequest>) -> Result<tonic::Response<v1::AlertsChanged>, tonic::Status>}
    | {async fn get(this: &This, request: tonic::Request<v1::GetAlertmanagerRequest>) -> Result<tonic::Response<v1::GetAlertmanagerResponse>, tonic::Status>}
    | {async fn pass(this: &This, request: tonic::Request<v1::PassAlertRequest>) -> Result<tonic::Response<v1::AlertsChanged>, tonic::Status>}
    | {async fn set_connection(this: &This, request: tonic::Request<v1::ConnectAlertmanagerRequest>) -> Result<tonic::Response<v1::AlertsChanged>, tonic::Status>}
    | {async fn test(this: &This, request: tonic::Request<v1::TestAlertmanagerRequest>) -> Result<tonic::Response<v1::TestAlertmanagerResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::cluster_service_server::ClusterService] => {async fn set_profile(this: &This, request: tonic::Request<v1::SetProfileRequest>) -> Result<tonic::Response<v1::SetProfileResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::log_service_server::LogService] => {async fn read(this: &This, request: tonic::Request<v1::ReadLogsRequest>) -> Result<tonic::Response<This::ReadStream>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::node_service_server::NodeService] => {async fn let_node_go(this: &This, request: tonic::Request<v1::LetNodeGoRequest>) -> Result<tonic::Response<v1::NodeVerbResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::notification_service_server::NotificationService] => {async fn change(this: &This, request: tonic::Request<v1::ChangeReceiverRequest>) -> Result<tonic::Response<v1::ReceiverChanged>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::store_service_server::StoreService] => {async fn restrict_downloads(this: &This, request: tonic::Request<v1::RestrictDownloadsRequest>) -> Result<tonic::Response<v1::RestrictDownloadsResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::task_service_server::TaskService] => {async fn plan(this: &This, request: tonic::Request<v1::TaskRequest>) -> Result<tonic::Response<This::PlanStream>, tonic::Status>}
    | {async fn start(this: &This, request: tonic::Request<v1::TaskRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>} }
functions! { [] (<rollcall_ident::SettingChange>) => {fn between(old: &std::collections::BTreeMap<String, String>, new: &std::collections::BTreeMap<String, String>) -> Vec<rollcall_ident::SettingChange>} }
functions! { [] (<rollcall_toml::ValueType>) => {fn value_of(this: rollcall_toml::ValueType, text: &str) -> Option<toml::Value>} }
functions! { [] (<v1::Advice>) => {fn duration_ms(this: &v1::Advice) -> u64} }
functions! { [] (<v1::AlertmanagerSettings>) => {fn grace_ms(this: &v1::AlertmanagerSettings) -> u64}
    | {fn max_silence_ms(this: &v1::AlertmanagerSettings) -> u64}
    | {fn min_uptime_ms(this: &v1::AlertmanagerSettings) -> u64} }
functions! { [] (<v1::DrainJob>) => {fn until_ms(this: &v1::DrainJob) -> u64} }
functions! { [] (<v1::GroupSummary>) => {fn healthy(this: &v1::GroupSummary) -> u32}
    | {fn updated(this: &v1::GroupSummary) -> u32} }
functions! { [] (<v1::LogSelection>) => {fn lines(this: &v1::LogSelection) -> u32} }
functions! { [] (<v1::MachineStep>) => {fn exit_code(this: &v1::MachineStep) -> i32} }
functions! { [] (<v1::Policy>) => {fn alert_watch_time_ms(this: &v1::Policy) -> u64} }
functions! { [] (<v1::SetProfileRequest>) => {fn name['this](this: &'this v1::SetProfileRequest) -> &'this str}
    | {fn page_url['this](this: &'this v1::SetProfileRequest) -> &'this str} }
functions! { [] (<v1::TaskFailure>) => {fn exit_code(this: &v1::TaskFailure) -> i32} }
functions! { [] (<v1::TaskOrder>) => {fn set_stage(this: &mut v1::TaskOrder, value: v1::Stage) -> ()}
    | {fn stage(this: &v1::TaskOrder) -> v1::Stage} }
functions! { [] (<v1::alert_service_client::AlertServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::alert_service_client::AlertServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::job::Kind>) => {fn encode(this: &v1::job::Kind, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::job::Kind) -> usize}
    | {fn merge(field: &mut Option<v1::job::Kind>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::log_entry::Kind>) => {fn encode(this: &v1::log_entry::Kind, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::log_entry::Kind) -> usize}
    | {fn merge(field: &mut Option<v1::log_entry::Kind>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::log_query::Action>) => {fn encode(this: &v1::log_query::Action, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::log_query::Action) -> usize}
    | {fn merge(field: &mut Option<v1::log_query::Action>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::log_selection::Source>) => {fn encode(this: &v1::log_selection::Source, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::log_selection::Source) -> usize}
    | {fn merge(field: &mut Option<v1::log_selection::Source>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::log_service_client::LogServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::log_service_client::LogServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::task_report::Event>) => {fn encode(this: &v1::task_report::Event, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::task_report::Event) -> usize}
    | {fn merge(field: &mut Option<v1::task_report::Event>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::task_service_client::TaskServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::task_service_client::TaskServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (rollcall_ident) => {fn compare_dpkg_versions(left: &str, right: &str) -> std::cmp::Ordering}
    | {fn compare_rpm_versions(left: &str, right: &str) -> std::cmp::Ordering}
    | {fn mask_secrets(text: &str) -> String} }
functions! { [] (rollcall_proto) => {fn is_cancellation(reason: &str) -> bool} }
functions! { [] (rollcall_toml) => {fn variable_for(key: &str) -> String} }
generic_impls! { [T B] v1::alert_service_server::AlertServiceServer<T> where [T: v1::alert_service_server::AlertService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::alert_service_server::AlertServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::alert_service_server::AlertServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::log_service_server::LogServiceServer<T> where [T: v1::log_service_server::LogService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::log_service_server::LogServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::log_service_server::LogServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::task_service_server::TaskServiceServer<T> where [T: v1::task_service_server::TaskService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::task_service_server::TaskServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::task_service_server::TaskServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T] v1::alert_service_client::AlertServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::alert_service_client::AlertServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::alert_service_client::AlertServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::alert_service_client::AlertServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::alert_service_client::AlertServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::alert_service_client::AlertServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::alert_service_client::AlertServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::alert_service_server::AlertServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::alert_service_server::AlertServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::alert_service_server::AlertServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::alert_service_server::AlertServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::log_service_client::LogServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::log_service_client::LogServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::log_service_client::LogServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::log_service_client::LogServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::log_service_client::LogServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::log_service_client::LogServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::log_service_client::LogServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::log_service_server::LogServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::log_service_server::LogServiceServer<T> where [T: Sync + Send] => {Send} | {Sync} }
generic_impls! { [T] v1::log_service_server::LogServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::log_service_server::LogServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::task_service_client::TaskServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::task_service_client::TaskServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::task_service_client::TaskServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::task_service_client::TaskServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::task_service_client::TaskServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::task_service_client::TaskServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::task_service_client::TaskServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::task_service_server::TaskServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::task_service_server::TaskServiceServer<T> where [T: Sync + Send] => {Send} | {Sync} }
generic_impls! { [T] v1::task_service_server::TaskServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::task_service_server::TaskServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [This] This where [This: v1::alert_service_server::AlertService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::log_service_server::LogService] => {'static} | {Send} | {Sync} }
generic_impls! { [This] This where [This: v1::task_service_server::TaskService] => {'static} | {Send}
    | {Sync} }
impls! { {Clone} {Copy} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::AlertsChanged
    | v1::DrainJob | v1::GetAlertmanagerRequest | v1::PendingTotals | v1::RestrictDownloadsResponse
    | v1::ServiceLog | v1::SetProfileResponse | v1::TaskRebooting | v1::TestAlertmanagerRequest }
impls! { {Clone} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::Advice
    | v1::AlertmanagerSettings | v1::AlertmanagerTest | v1::ChangeReceiverRequest
    | v1::ConfigureAlertmanagerRequest | v1::ConnectAlertmanagerRequest | v1::DeployCheck | v1::DeployQuery
    | v1::DisconnectAlertmanagerRequest | v1::GroupAlerts | v1::LeftOutPackage | v1::LetNodeGoRequest
    | v1::LogEntry | v1::LogQuery | v1::LogSelection | v1::PackageChange | v1::PackageUpgrade | v1::PackageVersion
    | v1::PassAlertRequest | v1::PatchChange | v1::PatchRules | v1::PendingUpdates | v1::ReadLogsRequest
    | v1::RestrictDownloadsRequest | v1::RunJob | v1::SetProfileRequest | v1::TaskFailure | v1::TaskSupport
    | v1::Wave }
impls! { {Clone} {Default} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::Concern
    | v1::GetAlertmanagerResponse | v1::Job | v1::LogChunk | v1::MachinePlan | v1::MachineStep | v1::PackagePin
    | v1::PackagePlan | v1::PatchJob | v1::PatchPlan | v1::PatchQuery | v1::PlanQuery | v1::ReadLogsResponse
    | v1::TaskAccepted | v1::TaskDetails | v1::TaskDone | v1::TaskOrder | v1::TaskReport | v1::TaskRequest
    | v1::TestAlertmanagerResponse | v1::VersionSet }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::fmt::Display} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::SettingChange }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::log_entry::Kind
    | v1::log_query::Action | v1::log_selection::Source }
impls! { {Clone} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::job::Kind
    | v1::task_report::Event }
literals! { struct => rollcall_ident::SettingChange | v1::Advice | v1::AlertmanagerSettings
    | v1::AlertmanagerTest | v1::AlertsChanged | v1::ChangeReceiverRequest | v1::Concern
    | v1::ConfigureAlertmanagerRequest | v1::ConnectAlertmanagerRequest | v1::DeployCheck | v1::DeployQuery
    | v1::DisconnectAlertmanagerRequest | v1::DrainJob | v1::GetAlertmanagerRequest | v1::GetAlertmanagerResponse
    | v1::GroupAlerts | v1::Job | v1::LeftOutPackage | v1::LetNodeGoRequest | v1::LogChunk | v1::LogEntry
    | v1::LogQuery | v1::LogSelection | v1::MachinePlan | v1::MachineStep | v1::PackageChange | v1::PackagePin
    | v1::PackagePlan | v1::PackageUpgrade | v1::PackageVersion | v1::PassAlertRequest | v1::PatchChange
    | v1::PatchJob | v1::PatchPlan | v1::PatchQuery | v1::PatchRules | v1::PendingTotals | v1::PendingUpdates
    | v1::PlanQuery | v1::ReadLogsRequest | v1::ReadLogsResponse | v1::RestrictDownloadsRequest
    | v1::RestrictDownloadsResponse | v1::RunJob | v1::ServiceLog | v1::SetProfileRequest | v1::SetProfileResponse
    | v1::TaskAccepted | v1::TaskDetails | v1::TaskDone | v1::TaskFailure | v1::TaskOrder | v1::TaskRebooting
    | v1::TaskReport | v1::TaskRequest | v1::TaskSupport | v1::TestAlertmanagerRequest
    | v1::TestAlertmanagerResponse | v1::VersionSet | v1::Wave }
variants! { rollcall_ident::Feature => Alerts | ChecksPastHooks | ClusterProfile | Concerns | DowngradeGuard
    | FreshCheck | KeptPlacement | LogTails | NeighbourChecks | OneQueue | OrderedHealth | OtherGroupsLanes
    | PackagePlans | PendingUpdates | PromotedAfterDrain | PublicSettings | ReceiverChanges | RestrictedDownloads
    | Tasks | UndoAfterEarlyStop | UndrainableMembers | UnreadableSetsBesideOut | UpdatedWhileOut }
variants! { v1::agent_message::Kind => LogChunk(v1::LogChunk) }
variants! { v1::job::Kind => Drain(v1::DrainJob) | Patch(v1::PatchJob) | Run(v1::RunJob) }
variants! { v1::log_entry::Kind => Line(String) | Note(String) | Problem(String) }
variants! { v1::log_query::Action => Close(u64) | Next(u64) | Open(v1::LogSelection) }
variants! { v1::log_selection::Source => Hook(String) | Service(v1::ServiceLog) | Task(String) }
variants! { v1::peer_message::Kind => LogQuery(v1::LogQuery) }
variants! { v1::report::Kind => Pending(v1::PendingUpdates) | Task(v1::TaskReport)
    | TaskSupport(v1::TaskSupport) }
variants! { v1::task_report::Event => Accepted(v1::TaskAccepted) | Done(v1::TaskDone)
    | Failed(v1::TaskFailure) | NeedsTurn(v1::PatchPlan) | Planned(v1::PatchPlan) | Rebooting(v1::TaskRebooting) }
