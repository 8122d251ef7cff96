//! The properties of each request type that retries depend on.

use rollcall_proto::v1;

/// A request of the API.
pub trait ApiRequest: Send + Sync {
    /// Returns the id of a write that the cluster deduplicates.
    fn request_id(&mut self) -> Option<&mut String> {
        None
    }

    /// Whether the request may take long, so that a slow answer is no reason to try another peer.
    fn is_slow(&self) -> bool {
        false
    }

    /// Whether the request carries an archive. Its attempts have no time limit, so the sender must notice a stall.
    fn is_transfer(&self) -> bool {
        false
    }
}

/// An upload is safe to repeat without a request id.
impl ApiRequest for v1::UploadHeader {
    fn is_transfer(&self) -> bool {
        true
    }
}

/// A read that waits for agents, although other calls with its type of request don't.
#[derive(Clone)]
pub struct SlowRead<T>(pub T);

impl<T: Send + Sync> ApiRequest for SlowRead<T> {
    fn is_slow(&self) -> bool {
        true
    }
}

macro_rules! reads {
    ($($request:ident),+ $(,)?) => {
        $(impl ApiRequest for v1::$request {})+
    };
}

macro_rules! writes {
    ($($request:ident),+ $(,)?) => {
        $(impl ApiRequest for v1::$request {
            fn request_id(&mut self) -> Option<&mut String> {
                self.options.as_mut().map(|options| &mut options.request_id)
            }
        })+
    };
}

/// Changes of the peers or their CA have no request id. They are slow because they wait for other peers.
macro_rules! membership_changes {
    ($($request:ident),+ $(,)?) => {
        $(impl ApiRequest for v1::$request {
            fn is_slow(&self) -> bool {
                true
            }
        })+
    };
}

reads! {
    ListAccessRequest, SecurityStatusRequest, StatusPageRequest, WhoAmIRequest,
    InspectRequest, ReadLogsRequest,
    AuditRequest, ClusterStatusRequest, DoctorRequest, ExplainRequest, GetGroupRequest, GetNodeRequest,
    GetRolloutRequest, ListChannelsRequest, ListEventsRequest, ListFreezesRequest, ListGroupsRequest,
    ListNodesRequest, ListPackagesRequest, ListQuarantineRequest, ListRolloutsRequest, ListTokensRequest,
    ListWindowsRequest, PlanRolloutRequest, PreviewGroupRequest, SaveSnapshotRequest, WatchEventsRequest,
    WatchRolloutRequest,
}

reads! { ListDeploymentsRequest, PlanRollbackRequest }
writes! { RollBackRequest }

reads! { ListReceiversRequest, UpdatesRequest, ViewRequest }
writes! { AddReceiverRequest, ChangeReceiverRequest, RemoveReceiverRequest, SetProfileRequest }

/// The peer waits for the receiver's answer.
impl ApiRequest for v1::TestReceiverRequest {
    fn is_slow(&self) -> bool {
        true
    }
}

reads! { ListSchedulesRequest }
writes! { ScheduleRequest, SetScheduleRequest }

reads! { UpgradeRequest }

/// The peer asks the members again.
impl ApiRequest for v1::StartUpgradeRequest {
    fn request_id(&mut self) -> Option<&mut String> {
        self.options.as_mut().map(|options| &mut options.request_id)
    }

    fn is_slow(&self) -> bool {
        true
    }
}

reads! { GetAlertmanagerRequest }
writes! { ConfigureAlertmanagerRequest, ConnectAlertmanagerRequest, DisconnectAlertmanagerRequest, PassAlertRequest }

/// The peer waits for the Alertmanagers' answers.
impl ApiRequest for v1::TestAlertmanagerRequest {
    fn is_slow(&self) -> bool {
        true
    }
}

reads! { CheckUploadRequest, DownloadRequest, ListStoredRequest }
writes! { RemoveStoredRequest, RestrictDownloadsRequest, SetStoreLimitsRequest }

writes! {
    AllowClearRequest, AllowOperatorsRequest, CreateKeyRequest, FinishSecuringRequest, InviteRequest, RevokeRequest,
    ConfirmPeerRequest, FreeSuspectsRequest, SetRolesRequest, UserRequest,
    ApproveAssignmentRequest, AssignRequest, BringNodeInRequest, LetNodeGoRequest, TakeNodeOutRequest,
    AddWindowRequest, ApplyGroupRequest, CreateChannelRequest, CreateFreezeRequest, DeleteChannelRequest,
    DeleteGroupRequest, DemoteRequest, HoldNodeRequest, LiftFreezeRequest, PromoteRequest, QuarantineRequest,
    ReleaseNodeRequest, RemoveNodeRequest, RemoveWindowRequest, ReplaceNodeRequest, RevokeTokenRequest, RolloutVerbRequest,
    SetHealthRequest, GroupWorkRequest, RestartRolloutRequest, StartRolloutRequest, TaskRequest, UndoRolloutRequest,
}

membership_changes! {
    AddPeerRequest, AuthorityRequest, InitClusterRequest, JoinRequest, RemovePeerRequest, TransferLeaderRequest,
}
