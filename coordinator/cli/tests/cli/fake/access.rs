//! The caller of an open cluster, whose rights have no limit.

use rollcall_proto::v1::access_service_server::AccessService;
use rollcall_proto::v1::*;
use tonic::{Request, Response, Status};

use super::Service;

/// Takes the methods that no test calls.
macro_rules! access_service {
    ($($method:ident($request:ty) -> $response:ty;)+) => {
        #[tonic::async_trait]
        impl AccessService for Service {
            async fn who_am_i(&self, _: Request<WhoAmIRequest>) -> Result<Response<WhoAmIResponse>, Status> {
                Ok(Response::new(WhoAmIResponse::default()))
            }

            $(async fn $method(&self, _: Request<$request>) -> Result<Response<$response>, Status> {
                Err(Status::unimplemented(""))
            })+
        }
    };
}

access_service! {
    renew(RenewRequest) -> RenewResponse;
    invite(InviteRequest) -> SecretRegistered;
    list_invitations(ListAccessRequest) -> ListInvitationsResponse;
    revoke_invitation(RevokeRequest) -> AccessChanged;
    create_key(CreateKeyRequest) -> SecretRegistered;
    list_keys(ListAccessRequest) -> ListKeysResponse;
    revoke_key(RevokeRequest) -> AccessChanged;
    list_users(ListAccessRequest) -> ListUsersResponse;
    set_roles(SetRolesRequest) -> AccessChanged;
    remove_user(UserRequest) -> AccessChanged;
    confirm_user(UserRequest) -> AccessChanged;
    allow_clear(AllowClearRequest) -> AccessChanged;
    allow_operators(AllowOperatorsRequest) -> AccessChanged;
    status(SecurityStatusRequest) -> SecurityStatus;
    list_keyless_callers(ListKeylessCallersRequest) -> ListKeylessCallersResponse;
    finish_securing(FinishSecuringRequest) -> AccessChanged;
    status_page(StatusPageRequest) -> StatusPageResponse;
}
