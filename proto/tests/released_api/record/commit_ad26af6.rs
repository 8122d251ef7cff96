//! What commit ad26af6 added to the public API.
//!
//! LONG: `scripts/record-api` writes one file for each release.

use super::v1;

constants! { (<rollcall_ident::ReleaseIdent>) => PLACEHOLDER: &str }
constants! { (rollcall_ident) => PACK_REVISIONS: [(&str, u32); 11] | SHARED_FUNCTIONS: &str }
fields! { (v1::Action) => alert: String | is_rollback: bool }
fields! { (v1::AlertNames) => incomplete: bool | names: Vec<String> }
fields! { (v1::AlertmanagerSettings) => heartbeat: Option<String> }
fields! { (v1::AlertmanagerTest) => lacks_uptime: bool }
fields! { (v1::AlertsView) => holding: Vec<v1::HoldingAlert> | holding_total: u32
    | silences: Vec<v1::TurnSilence> | silences_total: u32 }
fields! { (v1::ApplyGroupResponse) => warnings: Vec<String> }
fields! { (v1::BringNodeInRequest) => force: bool }
fields! { (v1::ConnectAlertmanagerRequest) => client_certificate: String | client_key: String
    | headers: Vec<String> }
fields! { (v1::DiscoveredService) => cluster: String | group: String | pack: String | package: String
    | ports: Vec<u32> | problem: String | unit: String }
fields! { (v1::Discovery) => services: Vec<v1::DiscoveredService> }
fields! { (v1::Event) => feature_level: u32 | installation: Option<v1::Installation> }
fields! { (v1::ExplainResponse) => alerts: Option<v1::AlertNames> }
fields! { (v1::FoundUnit) => user: String }
fields! { (v1::GetAlertmanagerResponse) => expired_silences: Vec<String> }
fields! { (v1::Group) => finalized: String | outage_ended_at: Option<v1::Moment> | trouble: String
    | unfinalized: String }
fields! { (v1::GroupOrders) => hooks_config: String | hooks_digest: String | hooks_from: String
    | knows_swaps: bool | may_swap: bool | recheck_request: u64 | stays_drained: bool }
fields! { (v1::GroupSummary) => updates_unknown: u32 | with_updates: u32 }
fields! { (v1::GroupWorkRequest) => group: String | options: Option<v1::WriteOptions> }
fields! { (v1::HoldingAlert) => group: String | labels: String | link: String | name: String
    | pass: Option<v1::Action> | rollout_id: String }
fields! { (v1::Installation) => at: Option<prost_types::Timestamp> | changes: Vec<v1::PatchChange>
    | failed: bool | group: String | id: u64 | part: u32 | rollout_id: String }
fields! { (v1::Inventory) => discovery: Option<v1::Discovery> | lacks_user: bool
    | updates: Option<v1::UpdateList> }
fields! { (v1::InventoryQuery) => discover: bool | updates: Option<v1::UpdatesQuery> | user: String }
fields! { (v1::LastPatch) => at: Option<prost_types::Timestamp> | rollout_id: String }
fields! { (v1::LaterTask) => kind: String | rollout_id: String | summary: String }
fields! { (v1::MachinePlan) => warnings: Vec<String> }
fields! { (v1::MachineStep) => brought_in: bool | primary_of: Vec<String> | skips_hooks: bool
    | unit_problem: String }
fields! { (v1::Node) => drain_problem: String | last_patch: Option<v1::LastPatch> | returning: bool }
fields! { (v1::NodeUpdates) => answer: String | away: bool | last_patch: Option<v1::LastPatch>
    | list: Option<v1::UpdateList> | node_id: String | node_name: String | problem: String
    | records_installations: bool }
fields! { (v1::Overview) => alerts: Option<v1::AlertsView> }
fields! { (v1::PackageUpdate) => class: String | installed: String | name: String | offered: String
    | source: String | status: String | units: Vec<String> }
fields! { (v1::PatchPlan) => removed: Vec<v1::PatchChange> | warnings: Vec<String> }
fields! { (v1::PatchQuery) => leaves_out_phased: bool }
fields! { (v1::PatchRules) => remove_old_kernels: bool }
fields! { (v1::Peer) => host: String }
fields! { (v1::PendingTotals) => away: u32 | not_reporting: u32 | with_left_out: u32 | with_old_agent: u32 }
fields! { (v1::PendingUpdates) => blocked: u32 | groups_with_updates: Vec<String> | held: u32
    | left_out_security: u32 | left_out_unclassified: u32 | omits_left_out: bool | package_groups: Vec<String>
    | phased: u32 }
fields! { (v1::PlanRollbackRequest) => group: String | options: Option<v1::ReadOptions>
    | to_rollout_id: String }
fields! { (v1::PlanRollbackResponse) => aborts: bool | continues: bool | later_tasks: Vec<v1::LaterTask>
    | moves: Vec<v1::RollbackMove> | replaced_rollout_ids: Vec<String> | revision: u64 | rollout_id: String }
fields! { (v1::Policy) => finalize_after_ms: Option<u64> | needed_units: Option<v1::StringList>
    | upgrade_from: Option<String> | upgrade_min_age_ms: Option<u64> }
fields! { (v1::PrefetchReport) => swaps_hooks: bool }
fields! { (v1::PreviewGroupResponse) => warnings: Vec<String> }
fields! { (v1::RollBackRequest) => group: String | options: Option<v1::WriteOptions> | rollout_id: String }
fields! { (v1::RollbackMove) => from: String | more_nodes: u32 | node_names: Vec<String> | to: String }
fields! { (v1::Rollout) => is_repair: bool }
fields! { (v1::RolloutView) => alerts: Option<v1::AlertsView> }
fields! { (v1::RunJob) => reload: bool }
fields! { (v1::SequenceOrder) => restored_at: u64 }
fields! { (v1::SequenceReport) => agent_level: u32 | unrecorded_drain: u64 }
fields! { (v1::ServiceFacts) => borrowed_hooks: bool | can_finalize: bool | failed_recheck: bool
    | outage: String | pack: String | progress: String | switches_in_place: bool }
fields! { (v1::ServiceOrder) => drained_under: u64 | serves_again: bool }
fields! { (v1::TaskDetails) => title: String }
fields! { (v1::TaskOrder) => checks_units: bool | leaves_out_phased: bool | unit_request: u64 }
fields! { (v1::TaskReport) => killed_groups: Vec<String> }
fields! { (v1::TestAlertmanagerResponse) => warnings: Vec<String> }
fields! { (v1::TurnSilence) => comment: String | expired: bool | grace_left_ms: Option<u64> | node: String
    | rollout_id: String }
fields! { (v1::UnitsChecked) => failure: Option<v1::TaskFailure> | request: u64 }
fields! { (v1::UpdateList) => counts: Option<v1::PendingUpdates> | matched_patterns: Vec<String>
    | more_packages: u32 | packages: Vec<v1::PackageUpdate> }
fields! { (v1::UpdatesQuery) => packages: Vec<String> | security: bool }
fields! { (v1::UpdatesRequest) => counts_only: bool | labels: std::collections::HashMap<String, String>
    | nodes: Vec<String> | query: Option<v1::UpdatesQuery> }
functions! { [T] (<v1::rollout_service_client::RolloutServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn finalize(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::GroupWorkRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>}
    | {async fn plan_rollback(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::PlanRollbackRequest>) -> Result<tonic::Response<v1::PlanRollbackResponse>, tonic::Status>}
    | {async fn reload(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::GroupWorkRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>}
    | {async fn roll_back(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RollBackRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>} }
functions! { [T] (<v1::view_service_client::ViewServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn updates(this: &mut v1::view_service_client::ViewServiceClient<T>, request: impl tonic::IntoRequest<v1::UpdatesRequest>) -> Result<tonic::Response<tonic::codec::Streaming<v1::NodeUpdates>>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::rollout_service_server::RolloutService] => {async fn finalize(this: &This, request: tonic::Request<v1::GroupWorkRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>}
    | {async fn plan_rollback(this: &This, request: tonic::Request<v1::PlanRollbackRequest>) -> Result<tonic::Response<v1::PlanRollbackResponse>, tonic::Status>}
    | {async fn reload(this: &This, request: tonic::Request<v1::GroupWorkRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>}
    | {async fn roll_back(this: &This, request: tonic::Request<v1::RollBackRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::view_service_server::ViewService] => {async fn updates(this: &This, request: tonic::Request<v1::UpdatesRequest>) -> Result<tonic::Response<This::UpdatesStream>, tonic::Status>} }
functions! { [] (<rollcall_ident::ReleaseIdent>) => {fn is_placeholder(this: &rollcall_ident::ReleaseIdent) -> bool}
    | {fn is_same_release(this: &rollcall_ident::ReleaseIdent, other: &rollcall_ident::ReleaseIdent) -> bool} }
functions! { [] (<v1::AlertmanagerSettings>) => {fn heartbeat['this](this: &'this v1::AlertmanagerSettings) -> &'this str} }
functions! { [] (<v1::Policy>) => {fn finalize_after_ms(this: &v1::Policy) -> u64}
    | {fn upgrade_from['this](this: &'this v1::Policy) -> &'this str}
    | {fn upgrade_min_age_ms(this: &v1::Policy) -> u64} }
functions! { [] (<v1::TurnSilence>) => {fn grace_left_ms(this: &v1::TurnSilence) -> u64} }
functions! { [] (rollcall_ident) => {fn pack_revision(pack: &str) -> u32} }
functions! { [] (rollcall_proto) => {fn phase_word['a](kind: &str, phase: &'a str) -> &'a str} }
impls! { {Clone} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::AlertNames
    | v1::DiscoveredService | v1::GroupWorkRequest | v1::HoldingAlert | v1::Installation | v1::LastPatch
    | v1::LaterTask | v1::PackageUpdate | v1::PlanRollbackRequest | v1::RollBackRequest | v1::RollbackMove
    | v1::TurnSilence | v1::UnitsChecked | v1::UpdatesQuery }
impls! { {Clone} {Default} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::AlertsView
    | v1::Discovery | v1::NodeUpdates | v1::PlanRollbackResponse | v1::UpdateList | v1::UpdatesRequest }
impls! { {Eq} {std::hash::Hash} => v1::Cause | v1::Follower | v1::PackagePin | v1::PackagePlan
    | v1::PatchPlan | v1::PatchQuery | v1::PlanQuery | v1::SequenceOrder | v1::SequenceReport | v1::StartedRollout
    | v1::TaskAccepted | v1::TaskDone | v1::TaskReport | v1::VersionSet | v1::task_report::Event }
literals! { struct => v1::AlertNames | v1::AlertsView | v1::DiscoveredService | v1::Discovery
    | v1::GroupWorkRequest | v1::HoldingAlert | v1::Installation | v1::LastPatch | v1::LaterTask | v1::NodeUpdates
    | v1::PackageUpdate | v1::PlanRollbackRequest | v1::PlanRollbackResponse | v1::RollBackRequest
    | v1::RollbackMove | v1::TurnSilence | v1::UnitsChecked | v1::UpdateList | v1::UpdatesQuery
    | v1::UpdatesRequest }
variants! { rollcall_ident::Feature => AlertSources | DrainFacts | Finalization | FollowedGroups | HookSwaps
    | OneTurn | PackFacts | PatchRemovals | PeerNames | Rechecks | RecoveryProgress | Reloads
    | ReplacementMemberships | RunNow | TaskConsent | TitlesWithoutHashes | UnitChecks | UnnamedSetsBesideOut
    | UpdateEvidence | Vigilance | WayBack }
variants! { v1::job::Kind => RunNow(v1::RunJob) }
variants! { v1::report::Kind => Installed(v1::Installation) }
variants! { v1::task_report::Event => UnitsChecked(v1::UnitsChecked) }
