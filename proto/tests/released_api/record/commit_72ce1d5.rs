//! What commit 72ce1d5 added to the public API.
//!
//! LONG: `scripts/record-api` writes one file for each release.

use super::v1;

constants! { (<rollcall_codec::Kind>) => PEER_ROSTER: rollcall_codec::Kind }
constants! { (<rollcall_ident::RequestId>) => RETENTION: rollcall_ident::Millis }
constants! { (rollcall_tls) => CA_LIFETIME: std::time::Duration | CERTIFICATE_LIFETIME: std::time::Duration
    | SERVER_NAME: &str }
constants! { (v1::access_service_server) => SERVICE_NAME: &str }
constants! { (v1::authority_service_server) => SERVICE_NAME: &str }
constants! { (v1::enrolment_service_server) => SERVICE_NAME: &str }
constants! { (v1::package_service_server) => SERVICE_NAME: &str }
fields! { (rollcall_ident::KeyId) => 0: [u8; 32] }
fields! { (rollcall_ident::SecretHash) => 0: [u8; 32] }
fields! { (rollcall_tls::Certificate) => der: rustls::pki_types::CertificateDer<'static>
    | key_id: rollcall_tls::KeyId | not_after: rustls::pki_types::UnixTime
    | not_before: rustls::pki_types::UnixTime | public_key: Vec<u8> | subject: Option<rollcall_tls::Subject> }
fields! { (rollcall_tls::Credentials) => chain: Option<rollcall_tls::Chain> | key: rollcall_tls::PrivateKey
    | trust: rollcall_tls::Pinned }
fields! { (rollcall_tls::Enrolled) => chain: rollcall_tls::Chain | cluster_id: String
    | endpoints: Vec<String> | peer_time: rustls::pki_types::UnixTime }
fields! { (rollcall_tls::Enrolment) => endpoints: Vec<String> | secret: Option<rollcall_tls::Secret>
    | trust: rollcall_tls::Pinned }
fields! { (rollcall_tls::Invitation) => endpoints: Vec<String> | is_single_use: bool
    | kind: rollcall_tls::InvitationKind | pin: rollcall_tls::KeyId | secret: rollcall_tls::Secret }
fields! { (rollcall_tls::KeyId) => 0: [u8; 32] }
fields! { (rollcall_tls::Pinned) => peer_time: Option<rustls::pki_types::UnixTime> | pin: rollcall_tls::KeyId }
fields! { (rollcall_tls::Secret) => 0: [u8; 16] }
fields! { (rollcall_tls::Subject) => cluster: String | holder: rollcall_tls::Holder }
fields! { (v1::AccessChanged) => revision: u64 }
fields! { (v1::AllowClearRequest) => node: String | options: Option<v1::WriteOptions> }
fields! { (v1::AllowOperatorsRequest) => allow: bool | group: String | options: Option<v1::WriteOptions> }
fields! { (v1::ApplyGroupResponse) => started: Option<v1::StartedRollout> }
fields! { (v1::AuditRecord) => proof: String }
fields! { (v1::AuthorityRequest) => options: Option<v1::WriteOptions> }
fields! { (v1::AuthorityResponse) => ca_pin: Vec<u8> | cluster_id: String | peer_id: u64 }
fields! { (v1::AvailableRelease) => channels: Vec<String> | fetchable_by: Vec<String> | ident: String
    | quarantined: bool | running_count: u32 }
fields! { (v1::ChainStored) => ca_pin: Vec<u8> }
fields! { (v1::ClusterStatusResponse) => security_mode: String }
fields! { (v1::CreateKeyRequest) => grant: Option<v1::Grant> | name: String
    | options: Option<v1::WriteOptions> | secret_hash: Vec<u8> | ttl_ms: u64 }
fields! { (v1::EnrolRequest) => applicant: Option<v1::enrol_request::Applicant> | secret: Vec<u8> }
fields! { (v1::EnrolResponse) => chain: Vec<Vec<u8>> | cluster_id: String | endpoints: Vec<String>
    | unix_time: u64 }
fields! { (v1::ExportKeyResponse) => key: String }
fields! { (v1::FinishSecuringRequest) => force: bool | options: Option<v1::WriteOptions> }
fields! { (v1::Follower) => detail: String | group: String | reason: String
    | started: Option<v1::StartedRollout> }
fields! { (v1::Grant) => groups: Vec<String> | roles: Vec<String> }
fields! { (v1::GroupReleases) => answered_nodes: Vec<String> | group: String
    | problems: std::collections::HashMap<String, String> | releases: Vec<v1::AvailableRelease> }
fields! { (v1::Hello) => left_behind: Vec<String> }
fields! { (v1::InitClusterResponse) => security_mode: String }
fields! { (v1::Invitation) => expires_at: Option<prost_types::Timestamp> | grant: Option<v1::Grant>
    | id: String | invited_by: String | kind: String | subject: String | uses_left: u32 }
fields! { (v1::InviteRequest) => grant: Option<v1::Grant> | kind: String | names: Vec<String>
    | options: Option<v1::WriteOptions> | replaces: String | secret_hash: Vec<u8> | ttl_ms: u64 | user: String
    | uses: u32 }
fields! { (v1::JoinRequest) => invitation: String }
fields! { (v1::Key) => created_at: Option<prost_types::Timestamp>
    | expires_at: Option<prost_types::Timestamp> | grant: Option<v1::Grant> | id: String | invited_by: String
    | kind: String | name: String }
fields! { (v1::ListAccessRequest) => options: Option<v1::ReadOptions> | page_size: u32 | page_token: String }
fields! { (v1::ListInvitationsResponse) => invitations: Vec<v1::Invitation> | next_page_token: String
    | revision: u64 }
fields! { (v1::ListKeylessCallersResponse) => calls: Vec<v1::RecentCall> }
fields! { (v1::ListKeysResponse) => keys: Vec<v1::Key> | next_page_token: String | revision: u64 }
fields! { (v1::ListPackagesRequest) => group: String | local_only: bool | options: Option<v1::ReadOptions> }
fields! { (v1::ListPackagesResponse) => groups: Vec<v1::GroupReleases> | revision: u64 }
fields! { (v1::ListReleases) => group: String | number: u64 | package: String }
fields! { (v1::ListTokensResponse) => locks: Vec<v1::Lock> }
fields! { (v1::ListUsersResponse) => next_page_token: String | revision: u64 | users: Vec<v1::User> }
fields! { (v1::Lock) => fence: u64 | granted_at: Option<v1::Moment> | groups: Vec<String> | node_id: String
    | node_name: String | overdue: bool | phase: String | purpose: String | requested_at: Option<v1::Moment>
    | waiting_on: String }
fields! { (v1::LockClaim) => detail: String | id: u64 | progress: i32 | purpose: String }
fields! { (v1::LockOrder) => confirm: u64 | fence: u64 | id: u64 | overdue: bool | phase: i32
    | waiting_on: String }
fields! { (v1::MachineOrders) => lock: Option<v1::LockOrder> }
fields! { (v1::MachineReport) => lock: Option<v1::LockClaim> }
fields! { (v1::NodeApplicant) => cluster_id: String | last_epoch: u64 | node_id: String | node_name: String }
fields! { (v1::NodeServiceState) => group_unknown: bool | service_killed: bool | similar_group: String }
fields! { (v1::Orders) => machine: Option<v1::MachineOrders> }
fields! { (v1::PeerApplicant) => address: String | peer_id: u64 }
fields! { (v1::PendingCaller) => advice: String | kind: String | name: String }
fields! { (v1::Policy) => kill_action: Option<String> }
fields! { (v1::PrefetchReport) => reboots: bool }
fields! { (v1::PreviewGroupRequest) => options: Option<v1::WriteOptions> | replace: bool
    | spec: Option<v1::GroupSpec> }
fields! { (v1::PreviewGroupResponse) => current: Option<v1::GroupSpec> | group: Option<v1::Group>
    | revision: u64 | started: Option<v1::StartedRollout> }
fields! { (v1::PromoteResponse) => followers: Vec<v1::Follower> }
fields! { (v1::RebootBegun) => waits: bool }
fields! { (v1::RecentCall) => address: String | age_ms: u64 | had_key: bool | kind: String }
fields! { (v1::ReleaseList) => number: u64 | problem: String | releases: Vec<String> }
fields! { (v1::RenewResponse) => chain: Vec<Vec<u8>> | endpoints: Vec<String> | unix_time: u64 }
fields! { (v1::ReplacedRollout) => rollout_id: String | steps_done: u32 | steps_total: u32 | target: String }
fields! { (v1::RestartRolloutRequest) => group: String | options: Option<v1::WriteOptions> | reboot: bool }
fields! { (v1::RevokeRequest) => id: String | options: Option<v1::WriteOptions> }
fields! { (v1::Rollout) => ended_by: String | ended_why: String | pause_reason: String
    | paused_at: Option<v1::Moment> | paused_by: String }
fields! { (v1::RolloutVerbRequest) => kill: bool | skip_drain: bool }
fields! { (v1::SecretRegistered) => ca_pin: Vec<u8> | endpoints: Vec<String>
    | expires_at: Option<prost_types::Timestamp> | id: String | revision: u64 }
fields! { (v1::SecurityStatus) => ca_certificate: String | ca_expires_at: Option<prost_types::Timestamp>
    | mode: String | on_old_ca: Vec<v1::PendingCaller> | on_old_ca_total: u32 | without_key: Vec<v1::PendingCaller>
    | without_key_total: u32 }
fields! { (v1::SecurityStatusRequest) => options: Option<v1::ReadOptions> }
fields! { (v1::ServiceStatus) => confirmed: Option<u64> | hook_says: String }
fields! { (v1::SessionSecurity) => ca_certificate: Vec<u8> | chain: Vec<Vec<u8>> | unix_time: u64 }
fields! { (v1::SetRolesRequest) => grant: Option<v1::Grant> | name: String
    | options: Option<v1::WriteOptions> }
fields! { (v1::StartRolloutResponse) => started: Option<v1::StartedRollout> }
fields! { (v1::StartedRollout) => replaces: Option<v1::ReplacedRollout> | rollout_id: String | target: String
    | waits_for: Vec<v1::WaitingOn> }
fields! { (v1::StatusPageResponse) => html: String }
fields! { (v1::Step) => hook_says: String | service_killed: bool }
fields! { (v1::StepOrder) => confirm: u64 | kill: bool | reboot: i32 | skip_hooks: bool }
fields! { (v1::User) => grant: Option<v1::Grant> | keys: u32 | name: String | suspended: bool }
fields! { (v1::UserRequest) => name: String | options: Option<v1::WriteOptions> }
fields! { (v1::Welcome) => security: Option<v1::SessionSecurity> }
fields! { (v1::WhoAmIResponse) => ca_pin: Vec<u8> | cluster_id: String
    | expires_at: Option<prost_types::Timestamp> | grant: Option<v1::Grant> | key_id: String | kind: String
    | name: String }
functions! { [T] (<v1::access_service_client::AccessServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn allow_clear(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::AllowClearRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn allow_operators(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::AllowOperatorsRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn confirm_user(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::UserRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn create_key(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::CreateKeyRequest>) -> Result<tonic::Response<v1::SecretRegistered>, tonic::Status>}
    | {async fn finish_securing(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::FinishSecuringRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn invite(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::InviteRequest>) -> Result<tonic::Response<v1::SecretRegistered>, tonic::Status>}
    | {async fn list_invitations(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::ListAccessRequest>) -> Result<tonic::Response<v1::ListInvitationsResponse>, tonic::Status>}
    | {async fn list_keyless_callers(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::ListKeylessCallersRequest>) -> Result<tonic::Response<v1::ListKeylessCallersResponse>, tonic::Status>}
    | {async fn list_keys(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::ListAccessRequest>) -> Result<tonic::Response<v1::ListKeysResponse>, tonic::Status>}
    | {async fn list_users(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::ListAccessRequest>) -> Result<tonic::Response<v1::ListUsersResponse>, tonic::Status>}
    | {async fn remove_user(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::UserRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn renew(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::RenewRequest>) -> Result<tonic::Response<v1::RenewResponse>, tonic::Status>}
    | {async fn revoke_invitation(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::RevokeRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn revoke_key(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::RevokeRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn set_roles(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::SetRolesRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn status(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::SecurityStatusRequest>) -> Result<tonic::Response<v1::SecurityStatus>, tonic::Status>}
    | {async fn status_page(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::StatusPageRequest>) -> Result<tonic::Response<v1::StatusPageResponse>, tonic::Status>}
    | {async fn who_am_i(this: &mut v1::access_service_client::AccessServiceClient<T>, request: impl tonic::IntoRequest<v1::WhoAmIRequest>) -> Result<tonic::Response<v1::WhoAmIResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::access_service_client::AccessServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::access_service_client::AccessServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::access_service_client::AccessServiceClient<T>, limit: usize) -> v1::access_service_client::AccessServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::access_service_client::AccessServiceClient<T>, limit: usize) -> v1::access_service_client::AccessServiceClient<T>}
    | {fn new(inner: T) -> v1::access_service_client::AccessServiceClient<T>}
    | {fn send_compressed(this: v1::access_service_client::AccessServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::access_service_client::AccessServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::access_service_client::AccessServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::access_service_client::AccessServiceClient<T>} }
functions! { [T] (<v1::access_service_server::AccessServiceServer<T>>) => {fn accept_compressed(this: v1::access_service_server::AccessServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::access_service_server::AccessServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::access_service_server::AccessServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::access_service_server::AccessServiceServer<T>, limit: usize) -> v1::access_service_server::AccessServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::access_service_server::AccessServiceServer<T>, limit: usize) -> v1::access_service_server::AccessServiceServer<T>}
    | {fn new(inner: T) -> v1::access_service_server::AccessServiceServer<T>}
    | {fn send_compressed(this: v1::access_service_server::AccessServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::access_service_server::AccessServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::access_service_server::AccessServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::authority_service_client::AuthorityServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn export_key(this: &mut v1::authority_service_client::AuthorityServiceClient<T>, request: impl tonic::IntoRequest<v1::AuthorityRequest>) -> Result<tonic::Response<v1::ExportKeyResponse>, tonic::Status>}
    | {async fn init(this: &mut v1::authority_service_client::AuthorityServiceClient<T>, request: impl tonic::IntoRequest<v1::AuthorityRequest>) -> Result<tonic::Response<v1::AuthorityResponse>, tonic::Status>}
    | {async fn join(this: &mut v1::authority_service_client::AuthorityServiceClient<T>, request: impl tonic::IntoRequest<v1::JoinRequest>) -> Result<tonic::Response<v1::AuthorityResponse>, tonic::Status>}
    | {async fn rotate(this: &mut v1::authority_service_client::AuthorityServiceClient<T>, request: impl tonic::IntoRequest<v1::AuthorityRequest>) -> Result<tonic::Response<v1::AuthorityResponse>, tonic::Status>}
    | {async fn secure(this: &mut v1::authority_service_client::AuthorityServiceClient<T>, request: impl tonic::IntoRequest<v1::AuthorityRequest>) -> Result<tonic::Response<v1::AuthorityResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::authority_service_client::AuthorityServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::authority_service_client::AuthorityServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::authority_service_client::AuthorityServiceClient<T>, limit: usize) -> v1::authority_service_client::AuthorityServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::authority_service_client::AuthorityServiceClient<T>, limit: usize) -> v1::authority_service_client::AuthorityServiceClient<T>}
    | {fn new(inner: T) -> v1::authority_service_client::AuthorityServiceClient<T>}
    | {fn send_compressed(this: v1::authority_service_client::AuthorityServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::authority_service_client::AuthorityServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::authority_service_client::AuthorityServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::authority_service_client::AuthorityServiceClient<T>} }
functions! { [T] (<v1::authority_service_server::AuthorityServiceServer<T>>) => {fn accept_compressed(this: v1::authority_service_server::AuthorityServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::authority_service_server::AuthorityServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::authority_service_server::AuthorityServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::authority_service_server::AuthorityServiceServer<T>, limit: usize) -> v1::authority_service_server::AuthorityServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::authority_service_server::AuthorityServiceServer<T>, limit: usize) -> v1::authority_service_server::AuthorityServiceServer<T>}
    | {fn new(inner: T) -> v1::authority_service_server::AuthorityServiceServer<T>}
    | {fn send_compressed(this: v1::authority_service_server::AuthorityServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::authority_service_server::AuthorityServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::authority_service_server::AuthorityServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::enrolment_service_client::EnrolmentServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn enrol(this: &mut v1::enrolment_service_client::EnrolmentServiceClient<T>, request: impl tonic::IntoRequest<v1::EnrolRequest>) -> Result<tonic::Response<v1::EnrolResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::enrolment_service_client::EnrolmentServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::enrolment_service_client::EnrolmentServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::enrolment_service_client::EnrolmentServiceClient<T>, limit: usize) -> v1::enrolment_service_client::EnrolmentServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::enrolment_service_client::EnrolmentServiceClient<T>, limit: usize) -> v1::enrolment_service_client::EnrolmentServiceClient<T>}
    | {fn new(inner: T) -> v1::enrolment_service_client::EnrolmentServiceClient<T>}
    | {fn send_compressed(this: v1::enrolment_service_client::EnrolmentServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::enrolment_service_client::EnrolmentServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::enrolment_service_client::EnrolmentServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::enrolment_service_client::EnrolmentServiceClient<T>} }
functions! { [T] (<v1::enrolment_service_server::EnrolmentServiceServer<T>>) => {fn accept_compressed(this: v1::enrolment_service_server::EnrolmentServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::enrolment_service_server::EnrolmentServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::enrolment_service_server::EnrolmentServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::enrolment_service_server::EnrolmentServiceServer<T>, limit: usize) -> v1::enrolment_service_server::EnrolmentServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::enrolment_service_server::EnrolmentServiceServer<T>, limit: usize) -> v1::enrolment_service_server::EnrolmentServiceServer<T>}
    | {fn new(inner: T) -> v1::enrolment_service_server::EnrolmentServiceServer<T>}
    | {fn send_compressed(this: v1::enrolment_service_server::EnrolmentServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::enrolment_service_server::EnrolmentServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::enrolment_service_server::EnrolmentServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::group_service_client::GroupServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn preview(this: &mut v1::group_service_client::GroupServiceClient<T>, request: impl tonic::IntoRequest<v1::PreviewGroupRequest>) -> Result<tonic::Response<v1::PreviewGroupResponse>, tonic::Status>}
    | {async fn replace(this: &mut v1::group_service_client::GroupServiceClient<T>, request: impl tonic::IntoRequest<v1::ApplyGroupRequest>) -> Result<tonic::Response<v1::ApplyGroupResponse>, tonic::Status>} }
functions! { [T] (<v1::package_service_client::PackageServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn list(this: &mut v1::package_service_client::PackageServiceClient<T>, request: impl tonic::IntoRequest<v1::ListPackagesRequest>) -> Result<tonic::Response<v1::ListPackagesResponse>, tonic::Status>}
    | {fn accept_compressed(this: v1::package_service_client::PackageServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::package_service_client::PackageServiceClient<T>}
    | {fn max_decoding_message_size(this: v1::package_service_client::PackageServiceClient<T>, limit: usize) -> v1::package_service_client::PackageServiceClient<T>}
    | {fn max_encoding_message_size(this: v1::package_service_client::PackageServiceClient<T>, limit: usize) -> v1::package_service_client::PackageServiceClient<T>}
    | {fn new(inner: T) -> v1::package_service_client::PackageServiceClient<T>}
    | {fn send_compressed(this: v1::package_service_client::PackageServiceClient<T>, encoding: tonic::codec::CompressionEncoding) -> v1::package_service_client::PackageServiceClient<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> v1::package_service_client::PackageServiceClient<tonic::codegen::InterceptedService<T, F>> where [F: tonic::service::Interceptor, T::ResponseBody: Default, T: tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>, Response = tonic::codegen::http::Response<<T as tonic::client::GrpcService<tonic::body::Body>>::ResponseBody>>, <T as tonic::codegen::Service<tonic::codegen::http::Request<tonic::body::Body>>>::Error: Into<tonic::codegen::StdError> + Send + Sync]}
    | {fn with_origin(inner: T, origin: tonic::codegen::http::Uri) -> v1::package_service_client::PackageServiceClient<T>} }
functions! { [T] (<v1::package_service_server::PackageServiceServer<T>>) => {fn accept_compressed(this: v1::package_service_server::PackageServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::package_service_server::PackageServiceServer<T>}
    | {fn from_arc(inner: std::sync::Arc<T>) -> v1::package_service_server::PackageServiceServer<T>}
    | {fn max_decoding_message_size(this: v1::package_service_server::PackageServiceServer<T>, limit: usize) -> v1::package_service_server::PackageServiceServer<T>}
    | {fn max_encoding_message_size(this: v1::package_service_server::PackageServiceServer<T>, limit: usize) -> v1::package_service_server::PackageServiceServer<T>}
    | {fn new(inner: T) -> v1::package_service_server::PackageServiceServer<T>}
    | {fn send_compressed(this: v1::package_service_server::PackageServiceServer<T>, encoding: tonic::codec::CompressionEncoding) -> v1::package_service_server::PackageServiceServer<T>}
    | {fn with_interceptor[F](inner: T, interceptor: F) -> tonic::codegen::InterceptedService<v1::package_service_server::PackageServiceServer<T>, F> where [F: tonic::service::Interceptor]} }
functions! { [T] (<v1::rollout_service_client::RolloutServiceClient<T>>) where [T: tonic::client::GrpcService<tonic::body::Body>, T::Error: Into<tonic::codegen::StdError>, T::ResponseBody: tonic::codegen::Body<Data = prost::bytes::Bytes> + Send + 'static, <T::ResponseBody as tonic::codegen::Body>::Error: Into<tonic::codegen::StdError> + Send] => {async fn restart(this: &mut v1::rollout_service_client::RolloutServiceClient<T>, request: impl tonic::IntoRequest<v1::RestartRolloutRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: rollcall_tls::PeerTrust] => {fn check(this: &This, chain: &rollcall_tls::Chain, now: rustls::pki_types::UnixTime) -> Result<(), rollcall_tls::TrustError>} }
functions! { [This] (<This>) where [This: v1::access_service_server::AccessService] => {async fn allow_clear(this: &This, request: tonic::Request<v1::AllowClearRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn allow_operators(this: &This, request: tonic::Request<v1::AllowOperatorsRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn confirm_user(this: &This, request: tonic::Request<v1::UserRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn create_key(this: &This, request: tonic::Request<v1::CreateKeyRequest>) -> Result<tonic::Response<v1::SecretRegistered>, tonic::Status>}
    | {async fn finish_securing(this: &This, request: tonic::Request<v1::FinishSecuringRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn invite(this: &This, request: tonic::Request<v1::InviteRequest>) -> Result<tonic::Response<v1::SecretRegistered>, tonic::Status>}
    | {async fn list_invitations(this: &This, request: tonic::Request<v1::ListAccessRequest>) -> Result<tonic::Response<v1::ListInvitationsResponse>, tonic::Status>}
    | {async fn list_keyless_callers(this: &This, request: tonic::Request<v1::ListKeylessCallersRequest>) -> Result<tonic::Response<v1::ListKeylessCallersResponse>, tonic::Status>}
    | {async fn list_keys(this: &This, request: tonic::Request<v1::ListAccessRequest>) -> Result<tonic::Response<v1::ListKeysResponse>, tonic::Status>}
    | {async fn list_users(this: &This, request: tonic::Request<v1::ListAccessRequest>) -> Result<tonic::Response<v1::ListUsersResponse>, tonic::Status>}
    | {async fn remove_user(this: &This, request: tonic::Request<v1::UserRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn renew(this: &This, request: tonic::Request<v1::RenewRequest>) -> Result<tonic::Response<v1::RenewResponse>, tonic::Status>}
    | {async fn revoke_invitation(this: &This, request: tonic::Request<v1::RevokeRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn revoke_key(this: &This, request: tonic::Request<v1::RevokeRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn set_roles(this: &This, request: tonic::Request<v1::SetRolesRequest>) -> Result<tonic::Response<v1::AccessChanged>, tonic::Status>}
    | {async fn status(this: &This, request: tonic::Request<v1::SecurityStatusRequest>) -> Result<tonic::Response<v1::SecurityStatus>, tonic::Status>}
    | {async fn status_page(this: &This, request: tonic::Request<v1::StatusPageRequest>) -> Result<tonic::Response<v1::StatusPageResponse>, tonic::Status>}
    | {async fn who_am_i(this: &This, request: tonic::Request<v1::WhoAmIRequest>) -> Result<tonic::Response<v1::WhoAmIResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::authority_service_server::AuthorityService] => {async fn export_key(this: &This, request: tonic::Request<v1::AuthorityRequest>) -> Result<tonic::Response<v1::ExportKeyResponse>, tonic::Status>}
    | {async fn init(this: &This, request: tonic::Request<v1::AuthorityRequest>) -> Result<tonic::Response<v1::AuthorityResponse>, tonic::Status>}
    | {async fn join(this: &This, request: tonic::Request<v1::JoinRequest>) -> Result<tonic::Response<v1::AuthorityResponse>, tonic::Status>}
    | {async fn rotate(this: &This, request: tonic::Request<v1::AuthorityRequest>) -> Result<tonic::Response<v1::AuthorityResponse>, tonic::Status>}
    | {async fn secure(this: &This, request: tonic::Request<v1::AuthorityRequest>) -> Result<tonic::Response<v1::AuthorityResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::enrolment_service_server::EnrolmentService] => {async fn enrol(this: &This, request: tonic::Request<v1::EnrolRequest>) -> Result<tonic::Response<v1::EnrolResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::group_service_server::GroupService] => {async fn preview(this: &This, request: tonic::Request<v1::PreviewGroupRequest>) -> Result<tonic::Response<v1::PreviewGroupResponse>, tonic::Status>}
    | {async fn replace(this: &This, request: tonic::Request<v1::ApplyGroupRequest>) -> Result<tonic::Response<v1::ApplyGroupResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::package_service_server::PackageService] => {async fn list(this: &This, request: tonic::Request<v1::ListPackagesRequest>) -> Result<tonic::Response<v1::ListPackagesResponse>, tonic::Status>} }
functions! { [This] (<This>) where [This: v1::rollout_service_server::RolloutService] => {async fn restart(this: &This, request: tonic::Request<v1::RestartRolloutRequest>) -> Result<tonic::Response<v1::StartRolloutResponse>, tonic::Status>} }
functions! { [] (<rollcall_daemon::help::HelpCommand>) => {fn run(this: &rollcall_daemon::help::HelpCommand, program: clap::Command) -> std::io::Result<()>} }
functions! { [] (<rollcall_ident::Endpoint>) => {fn as_str['this](this: &'this rollcall_ident::Endpoint) -> &'this str}
    | {fn parse_list(lists: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Vec<rollcall_ident::Endpoint>, rollcall_ident::EndpointError>}
    | {fn parse_listen(text: &str) -> Result<rollcall_ident::Endpoint, rollcall_ident::EndpointError>} }
functions! { [] (<rollcall_ident::KeyId>) => {fn has_prefix(this: &rollcall_ident::KeyId, digits: &str) -> bool} }
functions! { [] (<rollcall_ident::MachineId>) => {fn as_str['this](this: &'this rollcall_ident::MachineId) -> &'this str}
    | {fn told_at(this: &rollcall_ident::MachineId, feature_level: u32) -> String} }
functions! { [] (<rollcall_ident::Pattern>) => {fn matches(this: &rollcall_ident::Pattern, name: &str) -> bool} }
functions! { [] (<rollcall_ident::ReleaseIdent>) => {fn cmp_by_version(this: &rollcall_ident::ReleaseIdent, other: &rollcall_ident::ReleaseIdent) -> std::cmp::Ordering} }
functions! { [] (<rollcall_ident::RequestId>) => {fn made_at(this: &rollcall_ident::RequestId) -> Option<rollcall_ident::WallTime>}
    | {fn timed(made_at: rollcall_ident::WallTime, random: u128) -> rollcall_ident::RequestId} }
functions! { [] (<rollcall_ident::SecretHash>) => {fn has_prefix(this: &rollcall_ident::SecretHash, digits: &str) -> bool} }
functions! { [] (<rollcall_ident::UserName>) => {fn as_str['this](this: &'this rollcall_ident::UserName) -> &'this str} }
functions! { [] (<rollcall_tls::Authority>) => {fn certificates['this](this: &'this rollcall_tls::Authority) -> &'this rollcall_tls::Chain}
    | {fn generate(now: rustls::pki_types::UnixTime) -> Result<rollcall_tls::Authority, rollcall_tls::Error>}
    | {fn issue(this: &rollcall_tls::Authority, public_key: &[u8], subject: &rollcall_tls::Subject, hosts: &[String], now: rustls::pki_types::UnixTime) -> Result<rollcall_tls::Chain, rollcall_tls::Error>}
    | {fn issue_between(this: &rollcall_tls::Authority, public_key: &[u8], subject: &rollcall_tls::Subject, hosts: &[String], now: std::ops::RangeInclusive<rustls::pki_types::UnixTime>) -> Result<rollcall_tls::Chain, rollcall_tls::Error>}
    | {fn key['this](this: &'this rollcall_tls::Authority) -> &'this rollcall_tls::PrivateKey}
    | {fn new(key: rollcall_tls::PrivateKey, certificates: rollcall_tls::Chain) -> Result<rollcall_tls::Authority, rollcall_tls::Error>}
    | {fn pin(this: &rollcall_tls::Authority) -> rollcall_tls::KeyId}
    | {fn rotate(this: &rollcall_tls::Authority, now: rustls::pki_types::UnixTime) -> Result<rollcall_tls::Authority, rollcall_tls::Error>} }
functions! { [] (<rollcall_tls::Certificate>) => {fn from_der(der: &[u8]) -> Result<rollcall_tls::Certificate, rollcall_tls::Error>}
    | {fn is_signed_by(this: &rollcall_tls::Certificate, issuer: &rollcall_tls::Certificate) -> bool}
    | {fn renew_at(this: &rollcall_tls::Certificate) -> rustls::pki_types::UnixTime}
    | {fn to_pem(this: &rollcall_tls::Certificate) -> String} }
functions! { [] (<rollcall_tls::Chain>) => {fn first['this](this: &'this rollcall_tls::Chain) -> &'this rollcall_tls::Certificate}
    | {fn from_der(certificates: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Result<rollcall_tls::Chain, rollcall_tls::Error>}
    | {fn from_pem(pem: &str) -> Result<rollcall_tls::Chain, rollcall_tls::Error>}
    | {fn issuers['this](this: &'this rollcall_tls::Chain) -> &'this [rollcall_tls::Certificate]}
    | {fn leads_to(this: &rollcall_tls::Chain, pin: rollcall_tls::KeyId) -> bool}
    | {fn to_der[T](this: &rollcall_tls::Chain) -> Vec<T> where [T: From<Vec<u8>>]}
    | {fn to_pem(this: &rollcall_tls::Chain) -> String} }
functions! { [] (<rollcall_tls::Connector>) => {async fn connect(this: &rollcall_tls::Connector, address: &str) -> std::io::Result<tokio_rustls::client::TlsStream<tokio::net::TcpStream>>}
    | {async fn handshake[IO](this: &rollcall_tls::Connector, stream: IO) -> std::io::Result<tokio_rustls::client::TlsStream<IO>> where [IO: tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin]}
    | {async fn open(this: &rollcall_tls::Connector, endpoint: &tonic::transport::Endpoint, tcp_limit: std::time::Duration) -> Result<tonic::transport::Channel, tonic::transport::Error>}
    | {fn channel(this: &rollcall_tls::Connector, endpoint: &tonic::transport::Endpoint) -> tonic::transport::Channel}
    | {fn new(trust: impl rollcall_tls::PeerTrust, identity: Option<(&rollcall_tls::PrivateKey, &rollcall_tls::Chain)>) -> Result<rollcall_tls::Connector, rollcall_tls::Error>} }
functions! { [] (<rollcall_tls::CredentialFolder>) => {async fn stage(this: &rollcall_tls::CredentialFolder, enrolment: &rollcall_tls::Enrolment, applicant: v1::enrol_request::Applicant) -> Result<rollcall_tls::Enrolled, rollcall_tls::EnrolError>}
    | {fn endpoints(this: &rollcall_tls::CredentialFolder) -> Result<Vec<String>, rollcall_tls::Error>}
    | {fn is_half_replaced(this: &rollcall_tls::CredentialFolder) -> bool}
    | {fn key(this: &rollcall_tls::CredentialFolder) -> Result<rollcall_tls::PrivateKey, rollcall_tls::Error>}
    | {fn load(this: &rollcall_tls::CredentialFolder) -> Result<Option<rollcall_tls::Credentials>, rollcall_tls::Error>}
    | {fn new(path: impl Into<std::path::PathBuf>, remedy: impl Into<String>) -> rollcall_tls::CredentialFolder}
    | {fn path['this](this: &'this rollcall_tls::CredentialFolder) -> &'this std::path::Path}
    | {fn replace_with(this: &rollcall_tls::CredentialFolder, staging: &rollcall_tls::CredentialFolder) -> Result<(), rollcall_tls::Error>}
    | {fn save_chain(this: &rollcall_tls::CredentialFolder, chain: &rollcall_tls::Chain) -> Result<(), rollcall_tls::Error>}
    | {fn save_endpoints(this: &rollcall_tls::CredentialFolder, endpoints: &[String]) -> Result<(), rollcall_tls::Error>}
    | {fn save_peer_time(this: &rollcall_tls::CredentialFolder, time: rustls::pki_types::UnixTime) -> Result<(), rollcall_tls::Error>}
    | {fn save_pin(this: &rollcall_tls::CredentialFolder, authority: &rollcall_tls::Certificate) -> Result<(), rollcall_tls::Error>}
    | {fn was_enrolled_with(this: &rollcall_tls::CredentialFolder, secret: &rollcall_tls::Secret) -> bool} }
functions! { [] (<rollcall_tls::Credentials>) => {fn connector(this: &rollcall_tls::Credentials) -> Result<rollcall_tls::Connector, rollcall_tls::Error>} }
functions! { [] (<rollcall_tls::Enrolment>) => {async fn enrol(this: &rollcall_tls::Enrolment, key: &rollcall_tls::PrivateKey, applicant: v1::enrol_request::Applicant) -> Result<rollcall_tls::Enrolled, rollcall_tls::EnrolError>}
    | {async fn identify(this: &rollcall_tls::Enrolment, credentials: &rollcall_tls::Credentials) -> Option<v1::WhoAmIResponse>} }
functions! { [] (<rollcall_tls::Invitation>) => {fn new(kind: rollcall_tls::InvitationKind, uses: u32, secret: rollcall_tls::Secret, answer: &v1::SecretRegistered) -> Option<rollcall_tls::Invitation>}
    | {fn parse_as(wanted: rollcall_tls::InvitationKind, text: &str) -> Result<rollcall_tls::Invitation, rollcall_tls::InvitationError>}
    | {fn reveal(this: &rollcall_tls::Invitation) -> String} }
functions! { [] (<rollcall_tls::InvitationKind>) => {fn create_command(this: rollcall_tls::InvitationKind) -> &'static str}
    | {fn name(this: rollcall_tls::InvitationKind) -> &'static str} }
functions! { [] (<rollcall_tls::PrivateKey>) => {fn from_pem(pem: &str) -> Result<rollcall_tls::PrivateKey, rollcall_tls::Error>}
    | {fn generate() -> Result<rollcall_tls::PrivateKey, rollcall_tls::Error>}
    | {fn id(this: &rollcall_tls::PrivateKey) -> rollcall_tls::KeyId}
    | {fn public_key(this: &rollcall_tls::PrivateKey) -> Vec<u8>}
    | {fn self_signed(this: &rollcall_tls::PrivateKey) -> Result<rollcall_tls::Chain, rollcall_tls::Error>}
    | {fn to_der(this: &rollcall_tls::PrivateKey) -> rustls::pki_types::PrivateKeyDer<'static>}
    | {fn to_pem(this: &rollcall_tls::PrivateKey) -> String} }
functions! { [] (<rollcall_tls::Secret>) => {fn generate() -> rollcall_tls::Secret}
    | {fn hash(this: &rollcall_tls::Secret) -> [u8; 32]} }
functions! { [] (<rollcall_tls::TrustError>) => {fn find['a](error: &'a (dyn std::error::Error + 'static)) -> Option<&'a rollcall_tls::TrustError>} }
functions! { [] (<v1::LockClaim>) => {fn progress(this: &v1::LockClaim) -> v1::LockProgress}
    | {fn set_progress(this: &mut v1::LockClaim, value: v1::LockProgress) -> ()} }
functions! { [] (<v1::LockOrder>) => {fn phase(this: &v1::LockOrder) -> v1::LockPhase}
    | {fn set_phase(this: &mut v1::LockOrder, value: v1::LockPhase) -> ()} }
functions! { [] (<v1::LockPhase>) => {const fn is_valid(value: i32) -> bool}
    | {fn as_str_name(this: &v1::LockPhase) -> &'static str} | {fn from_i32(value: i32) -> Option<v1::LockPhase>}
    | {fn from_str_name(value: &str) -> Option<v1::LockPhase>} }
functions! { [] (<v1::LockProgress>) => {const fn is_valid(value: i32) -> bool}
    | {fn as_str_name(this: &v1::LockProgress) -> &'static str}
    | {fn from_i32(value: i32) -> Option<v1::LockProgress>}
    | {fn from_str_name(value: &str) -> Option<v1::LockProgress>} }
functions! { [] (<v1::Policy>) => {fn kill_action['this](this: &'this v1::Policy) -> &'this str} }
functions! { [] (<v1::RebootLeave>) => {const fn is_valid(value: i32) -> bool}
    | {fn as_str_name(this: &v1::RebootLeave) -> &'static str}
    | {fn from_i32(value: i32) -> Option<v1::RebootLeave>}
    | {fn from_str_name(value: &str) -> Option<v1::RebootLeave>} }
functions! { [] (<v1::ServiceStatus>) => {fn confirmed(this: &v1::ServiceStatus) -> u64} }
functions! { [] (<v1::StepOrder>) => {fn reboot(this: &v1::StepOrder) -> v1::RebootLeave}
    | {fn set_reboot(this: &mut v1::StepOrder, value: v1::RebootLeave) -> ()} }
functions! { [] (<v1::access_service_client::AccessServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::access_service_client::AccessServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::authority_service_client::AuthorityServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::authority_service_client::AuthorityServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::enrol_request::Applicant>) => {fn encode(this: &v1::enrol_request::Applicant, buf: &mut impl prost::bytes::BufMut) -> ()}
    | {fn encoded_len(this: &v1::enrol_request::Applicant) -> usize}
    | {fn merge(field: &mut Option<v1::enrol_request::Applicant>, tag: u32, wire_type: prost::encoding::WireType, buf: &mut impl prost::bytes::Buf, ctx: prost::encoding::DecodeContext) -> Result<(), prost::DecodeError>} }
functions! { [] (<v1::enrolment_service_client::EnrolmentServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::enrolment_service_client::EnrolmentServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (<v1::package_service_client::PackageServiceClient<tonic::transport::Channel>>) => {async fn connect[D](dst: D) -> Result<v1::package_service_client::PackageServiceClient<tonic::transport::Channel>, tonic::transport::Error> where [D: std::convert::TryInto<tonic::transport::Endpoint>, D::Error: Into<tonic::codegen::StdError>]} }
functions! { [] (rollcall_daemon::log) => {fn init(filter: tracing_subscriber::EnvFilter, format: rollcall_daemon::log::Format) -> std::io::Result<()>}
    | {fn print_fatal(message: &str) -> ()} }
functions! { [] (rollcall_daemon::systemd) => {fn notify_ready() -> ()} }
functions! { [] (rollcall_ident) => {fn escape_controls(text: &str) -> std::borrow::Cow<'_, str>}
    | {fn is_same_machine(one: &str, other: &str) -> bool} | {fn natural_key(text: &str) -> String}
    | {fn normalize_log_filter(filter: &str, default: &str) -> Result<String, String>}
    | {fn public_machine_id(secret: &str) -> Option<String>}
    | {fn refuse_shell_words(path: &std::path::Path, home: Option<&std::path::Path>) -> Result<(), String>} }
functions! { [] (rollcall_tls) => {fn local_channel(socket: std::path::PathBuf) -> tonic::transport::Channel}
    | {fn provider() -> std::sync::Arc<rustls::crypto::CryptoProvider>}
    | {fn server_config(key: &rollcall_tls::PrivateKey, chain: &rollcall_tls::Chain) -> Result<std::sync::Arc<rustls::ServerConfig>, rollcall_tls::Error>}
    | {fn unix_time(seconds: u64) -> rustls::pki_types::UnixTime} }
functions! { [] (rollcall_tls::files) => {fn check_private(path: &std::path::Path) -> Result<(), rollcall_tls::Error>}
    | {fn create_private_folder(path: &std::path::Path) -> Result<(), rollcall_tls::Error>}
    | {fn local_socket(data_dir: &std::path::Path) -> std::path::PathBuf}
    | {fn read(path: &std::path::Path) -> Result<Option<String>, rollcall_tls::Error>}
    | {fn read_private(path: &std::path::Path) -> Result<Option<String>, rollcall_tls::Error>}
    | {fn write_private(path: &std::path::Path, text: &str) -> Result<(), rollcall_tls::Error>} }
functions! { [] (rollcall_tls::secret_input) => {fn read_invitation(kind: rollcall_tls::InvitationKind, argument: Option<&str>, file: Option<&std::path::Path>) -> Result<rollcall_tls::Invitation, rollcall_tls::secret_input::InputError>}
    | {fn redact(text: &str) -> String} | {fn wipe_from_process() -> ()} }
generic_impls! { ['__de __Context] rollcall_ident::KeyId => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::Pattern => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::SecretHash => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { ['__de __Context] rollcall_ident::UserName => {rollcall_codec::BorrowDecode<'__de, __Context>} }
generic_impls! { [T B] v1::access_service_server::AccessServiceServer<T> where [T: v1::access_service_server::AccessService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::access_service_server::AccessServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::access_service_server::AccessServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::authority_service_server::AuthorityServiceServer<T> where [T: v1::authority_service_server::AuthorityService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::authority_service_server::AuthorityServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::authority_service_server::AuthorityServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::enrolment_service_server::EnrolmentServiceServer<T> where [T: v1::enrolment_service_server::EnrolmentService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::enrolment_service_server::EnrolmentServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::enrolment_service_server::EnrolmentServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T B] v1::package_service_server::PackageServiceServer<T> where [T: v1::package_service_server::PackageService, B: tonic::codegen::Body + Send + 'static, B::Error: Into<tonic::codegen::StdError> + Send + 'static] => {tonic::codegen::Service<tonic::codegen::http::Request<B>, Response = tonic::codegen::http::Response<tonic::body::Body>, Error = std::convert::Infallible, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<v1::package_service_server::PackageServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Response, <v1::package_service_server::PackageServiceServer<T> as tonic::codegen::Service<tonic::codegen::http::Request<B>>>::Error>> + Send>>>} }
generic_impls! { [T] v1::access_service_client::AccessServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::access_service_client::AccessServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::access_service_client::AccessServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::access_service_client::AccessServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::access_service_client::AccessServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::access_service_client::AccessServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::access_service_client::AccessServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::access_service_server::AccessServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::access_service_server::AccessServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::access_service_server::AccessServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::access_service_server::AccessServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::authority_service_client::AuthorityServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::authority_service_client::AuthorityServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::authority_service_client::AuthorityServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::authority_service_client::AuthorityServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::authority_service_client::AuthorityServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::authority_service_client::AuthorityServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::authority_service_client::AuthorityServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::authority_service_server::AuthorityServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::authority_service_server::AuthorityServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::authority_service_server::AuthorityServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::authority_service_server::AuthorityServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::enrolment_service_client::EnrolmentServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::enrolment_service_client::EnrolmentServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::enrolment_service_client::EnrolmentServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::enrolment_service_client::EnrolmentServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::enrolment_service_client::EnrolmentServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::enrolment_service_client::EnrolmentServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::enrolment_service_client::EnrolmentServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::enrolment_service_server::EnrolmentServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::enrolment_service_server::EnrolmentServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::enrolment_service_server::EnrolmentServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::enrolment_service_server::EnrolmentServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [T] v1::package_service_client::PackageServiceClient<T> where [T: Clone] => {Clone} }
generic_impls! { [T] v1::package_service_client::PackageServiceClient<T> where [T: Send] => {Send} }
generic_impls! { [T] v1::package_service_client::PackageServiceClient<T> where [T: Sync] => {Sync} }
generic_impls! { [T] v1::package_service_client::PackageServiceClient<T> where [T: Unpin] => {Unpin} }
generic_impls! { [T] v1::package_service_client::PackageServiceClient<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::package_service_client::PackageServiceClient<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe} }
generic_impls! { [T] v1::package_service_client::PackageServiceClient<T> where [T: std::panic::UnwindSafe] => {std::panic::UnwindSafe} }
generic_impls! { [T] v1::package_service_server::PackageServiceServer<T> => {Clone} | {Unpin}
    | {tonic::server::NamedService} }
generic_impls! { [T] v1::package_service_server::PackageServiceServer<T> where [T: Sync + Send] => {Send}
    | {Sync} }
generic_impls! { [T] v1::package_service_server::PackageServiceServer<T> where [T: std::fmt::Debug] => {std::fmt::Debug} }
generic_impls! { [T] v1::package_service_server::PackageServiceServer<T> where [T: std::panic::RefUnwindSafe] => {std::panic::RefUnwindSafe}
    | {std::panic::UnwindSafe} }
generic_impls! { [This] This where [This: rollcall_tls::PeerTrust] => {'static} | {Send} | {Sync}
    | {std::fmt::Debug} }
generic_impls! { [This] This where [This: v1::access_service_server::AccessService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [This] This where [This: v1::authority_service_server::AuthorityService] => {'static}
    | {Send} | {Sync} }
generic_impls! { [This] This where [This: v1::enrolment_service_server::EnrolmentService] => {'static}
    | {Send} | {Sync} }
generic_impls! { [This] This where [This: v1::package_service_server::PackageService] => {'static} | {Send}
    | {Sync} }
generic_impls! { [__Context] rollcall_ident::KeyId => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::Pattern => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::SecretHash => {rollcall_codec::Decode<__Context>} }
generic_impls! { [__Context] rollcall_ident::UserName => {rollcall_codec::Decode<__Context>} }
implementable! { rollcall_tls::PeerTrust => fn check(self: &Self, chain: &rollcall_tls::Chain, now: rustls::pki_types::UnixTime) -> Result<(), rollcall_tls::TrustError>; }
impls! { {Clone} {Copy} {Default} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {TryFrom<i32, Error = prost::UnknownEnumValue>} {Unpin} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::LockPhase
    | v1::LockProgress | v1::RebootLeave }
impls! { {Clone} {Copy} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::ListKeylessCallersRequest
    | v1::RenewRequest | v1::SecurityStatusRequest | v1::StatusPageRequest | v1::UserApplicant | v1::WhoAmIRequest }
impls! { {Clone} {Copy} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::fmt::Display} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::KeyId
    | rollcall_ident::SecretHash }
impls! { {Clone} {Copy} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::fmt::Display} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_tls::KeyId }
impls! { {Clone} {Copy} {Eq} {PartialEq} {Send} {Sync} {Unpin} {rollcall_tls::PeerTrust} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_tls::Pinned }
impls! { {Clone} {Copy} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_tls::InvitationKind }
impls! { {Clone} {Copy} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_daemon::log::Format }
impls! { {Clone} {Default} {Eq} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::AccessChanged
    | v1::AllowClearRequest | v1::AllowOperatorsRequest | v1::AuthorityRequest | v1::AuthorityResponse
    | v1::AvailableRelease | v1::ChainStored | v1::CreateKeyRequest | v1::EnrolRequest | v1::EnrolResponse
    | v1::ExportKeyResponse | v1::FinishSecuringRequest | v1::Grant | v1::Invitation | v1::InviteRequest
    | v1::JoinRequest | v1::Key | v1::ListAccessRequest | v1::ListPackagesRequest | v1::ListReleases | v1::Lock
    | v1::LockClaim | v1::LockOrder | v1::MachineOrders | v1::MachineReport | v1::NodeApplicant | v1::PeerApplicant
    | v1::PendingCaller | v1::RecentCall | v1::ReleaseList | v1::RenewResponse | v1::ReplacedRollout
    | v1::RestartRolloutRequest | v1::RevokeRequest | v1::SecretRegistered | v1::SessionSecurity
    | v1::SetRolesRequest | v1::StatusPageResponse | v1::User | v1::UserRequest | v1::WhoAmIResponse }
impls! { {Clone} {Default} {PartialEq} {Send} {Sync} {Unpin} {prost::Message} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::Follower
    | v1::GroupReleases | v1::ListInvitationsResponse | v1::ListKeylessCallersResponse | v1::ListKeysResponse
    | v1::ListPackagesResponse | v1::ListUsersResponse | v1::PreviewGroupRequest | v1::PreviewGroupResponse
    | v1::SecurityStatus | v1::StartedRollout }
impls! { {Clone} {Eq} {From<std::net::SocketAddr>} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::fmt::Display} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} {std::str::FromStr<Err = rollcall_ident::EndpointError>} => rollcall_ident::Endpoint }
impls! { {Clone} {Eq} {Ord} {PartialEq} {PartialOrd} {Send} {Sync} {Unpin} {rollcall_codec::Encode} {std::fmt::Debug} {std::fmt::Display} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} {std::str::FromStr<Err = rollcall_ident::ParseError>} => rollcall_ident::Pattern
    | rollcall_ident::UserName }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::error::Error} {std::fmt::Debug} {std::fmt::Display} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::EndpointError
    | rollcall_tls::InvitationError | rollcall_tls::TrustError }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::fmt::Display} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_tls::Holder }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::hash::Hash} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => v1::enrol_request::Applicant }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_ident::MachineId
    | rollcall_tls::Certificate | rollcall_tls::Chain | rollcall_tls::Secret | rollcall_tls::Subject }
impls! { {Clone} {Eq} {PartialEq} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} {std::str::FromStr<Err = rollcall_tls::InvitationError>} => rollcall_tls::Invitation }
impls! { {Clone} {From<rollcall_tls::Invitation>} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_tls::Enrolment }
impls! { {Clone} {Send} {Sync} {Unpin} {std::fmt::Debug} => rollcall_tls::Authority
    | rollcall_tls::Credentials | rollcall_tls::PrivateKey }
impls! { {Clone} {Send} {Sync} {Unpin} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_tls::CredentialFolder
    | rollcall_tls::Enrolled }
impls! { {Clone} {Send} {Sync} {Unpin} {std::fmt::Debug} {tonic::codegen::Service<tonic::codegen::http::Uri, Response = hyper_util::rt::TokioIo<tokio_rustls::client::TlsStream<tokio::net::TcpStream>>, Error = std::io::Error, Future = std::pin::Pin<Box<dyn std::future::Future<Output = Result<<rollcall_tls::Connector as tonic::codegen::Service<tonic::codegen::http::Uri>>::Response, std::io::Error>> + Send>>>} => rollcall_tls::Connector }
impls! { {From<rcgen::Error>} {From<rustls::Error>} {Send} {Sync} {Unpin} {std::error::Error} {std::fmt::Debug} {std::fmt::Display} => rollcall_tls::Error }
impls! { {From<rollcall_tls::Error>} {Send} {Sync} {Unpin} {std::error::Error} {std::fmt::Debug} {std::fmt::Display} => rollcall_tls::EnrolError }
impls! { {From<rollcall_tls::InvitationError>} {Send} {Sync} {Unpin} {std::error::Error} {std::fmt::Debug} {std::fmt::Display} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_tls::secret_input::InputError }
impls! { {From<v1::LockPhase>} {From<v1::LockProgress>} {From<v1::RebootLeave>} => i32 }
impls! { {Send} {Sync} {Unpin} {clap::FromArgMatches} {clap::Subcommand} {std::fmt::Debug} {std::panic::RefUnwindSafe} {std::panic::UnwindSafe} => rollcall_daemon::help::HelpCommand }
literals! { struct => rollcall_ident::KeyId | rollcall_ident::SecretHash | rollcall_tls::Credentials
    | rollcall_tls::Enrolled | rollcall_tls::Enrolment | rollcall_tls::Invitation | rollcall_tls::KeyId
    | rollcall_tls::Pinned | rollcall_tls::Secret | rollcall_tls::Subject | v1::AccessChanged
    | v1::AllowClearRequest | v1::AllowOperatorsRequest | v1::AuthorityRequest | v1::AuthorityResponse
    | v1::AvailableRelease | v1::ChainStored | v1::CreateKeyRequest | v1::EnrolRequest | v1::EnrolResponse
    | v1::ExportKeyResponse | v1::FinishSecuringRequest | v1::Follower | v1::Grant | v1::GroupReleases
    | v1::Invitation | v1::InviteRequest | v1::JoinRequest | v1::Key | v1::ListAccessRequest
    | v1::ListInvitationsResponse | v1::ListKeylessCallersRequest | v1::ListKeylessCallersResponse
    | v1::ListKeysResponse | v1::ListPackagesRequest | v1::ListPackagesResponse | v1::ListReleases
    | v1::ListUsersResponse | v1::Lock | v1::LockClaim | v1::LockOrder | v1::MachineOrders | v1::MachineReport
    | v1::NodeApplicant | v1::PeerApplicant | v1::PendingCaller | v1::PreviewGroupRequest
    | v1::PreviewGroupResponse | v1::RecentCall | v1::ReleaseList | v1::RenewRequest | v1::RenewResponse
    | v1::ReplacedRollout | v1::RestartRolloutRequest | v1::RevokeRequest | v1::SecretRegistered
    | v1::SecurityStatus | v1::SecurityStatusRequest | v1::SessionSecurity | v1::SetRolesRequest
    | v1::StartedRollout | v1::StatusPageRequest | v1::StatusPageResponse | v1::User | v1::UserApplicant
    | v1::UserRequest | v1::WhoAmIRequest | v1::WhoAmIResponse }
names! { rollcall_ident => policy_fields }
names! { rollcall_tls => UnixTime }
variants! { rollcall_daemon::help::HelpCommand => Completions { shell: clap_complete::Shell }
    | Man { dir: Option<std::path::PathBuf> } }
variants! { rollcall_daemon::log::Format => Json { flatten: bool } | Text }
variants! { rollcall_ident::MachineId => Given(String) | System(String) }
variants! { rollcall_tls::EnrolError => Certificate(rollcall_tls::Error) | Refused(Box<tonic::Status>)
    | Unreachable(Vec<String>) | Untrusted(Vec<String>) }
variants! { rollcall_tls::Error => Config(String)
    | Credentials { path: std::path::PathBuf, problem: String, remedy: String }
    | File { path: std::path::PathBuf, error: std::io::Error } | KeyMismatch | MalformedCertificate | MalformedKey
    | Permissions { path: std::path::PathBuf, found: u32, wanted: u32 } | Signing(String) }
variants! { rollcall_tls::Holder => Node(String) | Peer(u64) | User(String) }
variants! { rollcall_tls::InvitationError => CutOff(rollcall_tls::InvitationKind)
    | Mistyped(rollcall_tls::InvitationKind) | Newer(rollcall_tls::InvitationKind) | Unrecognised
    | WrongKind { found: rollcall_tls::InvitationKind, wanted: rollcall_tls::InvitationKind } }
variants! { rollcall_tls::InvitationKind => Key | Node | Peer | User }
variants! { rollcall_tls::TrustError => Clock { now: rustls::pki_types::UnixTime, not_before: rustls::pki_types::UnixTime, not_after: rustls::pki_types::UnixTime }
    | NoTls | NotAPeer | OtherAuthority { cluster: String } }
variants! { rollcall_tls::secret_input::InputError => Invalid(rollcall_tls::InvitationError)
    | ReusableArgument | Unreadable(String) }
variants! { v1::LockPhase => Draining = 3 | Finishing = 6 | Preparing = 2 | Revoked = 8 | Running = 4
    | TurningBack = 7 | Unspecified = 0 | Verifying = 5 | Waiting = 1 }
variants! { v1::LockProgress => Drained = 3 | Ended = 4 | Prepared = 2 | Requested = 1 | Unspecified = 0 }
variants! { v1::RebootLeave => Awaited = 1 | Granted = 2 | Refused = 3 | Unspecified = 0 }
variants! { v1::agent_message::Kind => ChainStored(v1::ChainStored) | ReleaseList(v1::ReleaseList) }
variants! { v1::enrol_request::Applicant => Node(v1::NodeApplicant) | Peer(v1::PeerApplicant)
    | User(v1::UserApplicant) }
variants! { v1::peer_message::Kind => ListReleases(v1::ListReleases) | Security(v1::SessionSecurity) }
variants! { v1::report::Kind => Machine(v1::MachineReport) }
