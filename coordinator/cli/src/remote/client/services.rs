//! Creates the service clients with a common size limit.

use rollcall_proto::v1::access_service_client::AccessServiceClient;
use rollcall_proto::v1::alert_service_client::AlertServiceClient;
use rollcall_proto::v1::assignment_service_client::AssignmentServiceClient;
use rollcall_proto::v1::authority_service_client::AuthorityServiceClient;
use rollcall_proto::v1::channel_service_client::ChannelServiceClient;
use rollcall_proto::v1::cluster_service_client::ClusterServiceClient;
use rollcall_proto::v1::event_service_client::EventServiceClient;
use rollcall_proto::v1::group_service_client::GroupServiceClient;
use rollcall_proto::v1::log_service_client::LogServiceClient;
use rollcall_proto::v1::node_service_client::NodeServiceClient;
use rollcall_proto::v1::notification_service_client::NotificationServiceClient;
use rollcall_proto::v1::package_service_client::PackageServiceClient;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;
use rollcall_proto::v1::schedule_service_client::ScheduleServiceClient;
use rollcall_proto::v1::store_service_client::StoreServiceClient;
use rollcall_proto::v1::task_service_client::TaskServiceClient;
use rollcall_proto::v1::token_service_client::TokenServiceClient;
use rollcall_proto::v1::upgrade_service_client::UpgradeServiceClient;
use rollcall_proto::v1::view_service_client::ViewServiceClient;
use rollcall_proto::v1::window_service_client::WindowServiceClient;
use tonic::transport::Channel;

/// BOUND: a rollout over thousands of nodes with its history is a few MiB.
pub(super) const LARGEST_ANSWER: usize = 64 << 20;

macro_rules! services {
    ($($(#[$doc:meta])* $function:ident: $client:ident),+ $(,)?) => {
        $($(#[$doc])*
        pub fn $function(channel: Channel) -> $client<Channel> {
            $client::new(channel).max_decoding_message_size(LARGEST_ANSWER)
        })+
    };
}

services! {
    /// Service groups.
    groups: GroupServiceClient,
    /// The nodes that groups assign.
    assignments: AssignmentServiceClient,
    /// Rollouts.
    rollouts: RolloutServiceClient,
    /// Patches, runs and drains.
    tasks: TaskServiceClient,
    /// Schedules.
    schedules: ScheduleServiceClient,
    /// Upgrades that a peer plans.
    upgrades: UpgradeServiceClient,
    /// Nodes.
    nodes: NodeServiceClient,
    /// The logs of services and hooks.
    logs: LogServiceClient,
    /// Tokens.
    tokens: TokenServiceClient,
    /// Channels and what is in them.
    channels: ChannelServiceClient,
    /// The releases that nodes can fetch.
    packages: PackageServiceClient,
    /// The releases that the peers store.
    stores: StoreServiceClient,
    /// Maintenance windows and change freezes.
    windows: WindowServiceClient,
    /// Events and the audit trail.
    events: EventServiceClient,
    /// People, keys and invitations.
    access: AccessServiceClient,
    /// The CA key.
    authority: AuthorityServiceClient,
    /// Receivers of notifications.
    notifications: NotificationServiceClient,
    /// Alertmanager.
    alerts: AlertServiceClient,
    /// Summaries for the page.
    views: ViewServiceClient,
    /// The peers.
    clusters: ClusterServiceClient,
}
