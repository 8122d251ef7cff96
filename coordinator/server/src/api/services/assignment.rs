//! `AssignmentService`.

use rollcall_ident::{GroupName, Revision};
use rollcall_proto::v1;
use rollcall_proto::v1::assignment_service_server::AssignmentService;
use rollcall_rollout::{Command, Rejection, State, catch_up_from};
use tonic::{Request, Response, Status};

use super::{ResponseStream, Services, inspection};
use crate::api::calls::{Api, Caller};
use crate::messages::convert::{self, AnswerLimit};

#[tonic::async_trait]
impl AssignmentService for Services {
    async fn assign(&self, request: Request<v1::AssignRequest>) -> Result<Response<v1::AssignResponse>, Status> {
        let caller = Caller::of(&request);
        let limit = AnswerLimit::of(&request);
        let request = request.into_inner();
        let group: GroupName = convert::required("group", &request.group)?;
        let patch = Box::new(convert::assignment_patch(&request)?);
        let command = Command::Assign { group: group.clone(), patch };
        if request.dry_run {
            let view = self.api.read(&caller, None).await?;
            return answer(
                &Api::dry_run(&caller, &view, request.options, command).await?,
                view.revision,
                &group,
                &caller,
                limit,
            );
        }
        let written = self.api.write(&caller, request.options, command).await?;
        answer(&written.view.state, written.revision, &group, &caller, limit)
    }

    async fn approve(
        &self,
        request: Request<v1::ApproveAssignmentRequest>,
    ) -> Result<Response<v1::AssignResponse>, Status> {
        let caller = Caller::of(&request);
        let limit = AnswerLimit::of(&request);
        let v1::ApproveAssignmentRequest { group, options } = request.into_inner();
        let group: GroupName = convert::required("group", &group)?;
        let written = self.api.write(&caller, options, Command::ApproveAssignment { group: group.clone() }).await?;
        answer(&written.view.state, written.revision, &group, &caller, limit)
    }

    type InspectStream = ResponseStream<v1::InspectResponse>;

    async fn inspect(
        &self,
        request: Request<v1::InspectRequest>,
    ) -> Result<Response<ResponseStream<v1::InspectResponse>>, Status> {
        let caller = Caller::of(&request);
        let request = request.into_inner();
        let view = self.api.read(&caller, None).await?;
        inspection::start(&self.api, &self.sessions, &caller, &view.state, request).map(Response::new)
    }
}

fn answer(
    state: &State,
    revision: Revision,
    name: &GroupName,
    caller: &Caller,
    limit: AnswerLimit,
) -> Result<Response<v1::AssignResponse>, Status> {
    let group = state.groups().get(name).ok_or_else(|| convert::refused(&Rejection::UnknownGroup(name.clone())))?;
    let nodes = state.nodes().values().filter(|node| state.assigns(group, node));
    let catch_ups = group
        .adopted_releases()
        .filter_map(|release| Some((release.to_string(), catch_up_from(state, group, release)?.to_string())));
    let answer = v1::AssignResponse {
        revision: revision.0,
        group: None,
        nodes: nodes.map(|node| node.name.to_string()).collect(),
        catch_ups: catch_ups.collect(),
    };
    let group = Some(limit.beside(&answer).fit_group(super::group::show(state, group, caller)));
    Ok(Response::new(v1::AssignResponse { group, ..answer }))
}
