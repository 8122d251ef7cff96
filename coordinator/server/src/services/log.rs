//! `LogService`: checks the caller's rights, and joins the logs of the selected members.

use futures::{StreamExt as _, stream};
use rollcall_ident::{GroupName, natural_key};
use rollcall_proto::v1;
use rollcall_proto::v1::log_service_server::LogService;
use rollcall_rollout::{Node, Rejection, Stamp, State};
use tonic::{Request, Response, Status};

use super::ResponseStream;
use super::api::{Api, Caller, find_node};
use super::inspection::until_stopping;
use super::member_log::MemberLog;
use crate::convert::{self, FieldError};
use crate::sessions::Sessions;

/// BOUND: the members that one call follows. Each may need a connection to another peer.
const MAX_FOLLOWED: usize = 64;

/// BOUND: the name of a hook, which goes to the agent.
const MAX_HOOK_BYTES: usize = 64;

/// Implements `LogService`.
pub struct Logs {
    /// Access to the state.
    pub api: Api,
    /// The agents that are connected to this peer.
    pub sessions: Sessions,
}

#[tonic::async_trait]
impl LogService for Logs {
    type ReadStream = ResponseStream<v1::ReadLogsResponse>;

    async fn read(&self, request: Request<v1::ReadLogsRequest>) -> Result<Response<Self::ReadStream>, Status> {
        let caller = Caller::of(&request);
        let v1::ReadLogsRequest { selection, node, local_only } = request.into_inner();
        let selection = selection.ok_or_else(|| FieldError::new("selection", "is missing"))?;
        let group: GroupName = convert::required("selection.group", &selection.group)?;
        check_source(&selection)?;
        let view = self.api.read(&caller, None).await?;
        authorize(&caller, &view.state, &group)?;
        let members = members(&view.state, &group, &node)?;
        if selection.follow && members.len() > MAX_FOLLOWED {
            let problem =
                format!("{group} has {} members, and one call follows {MAX_FOLLOWED}; name one", members.len());
            return Err(FieldError::new("node", problem).into());
        }
        let consensus = self.api.consensus()?;
        let log_of = |node: &Node| MemberLog {
            api: self.api.clone(),
            consensus: consensus.clone(),
            sessions: self.sessions.clone(),
            node: (node.id, node.name.clone()),
            selection: selection.clone(),
            is_relayed: local_only,
        };
        let logs: Vec<MemberLog> = members.into_iter().map(log_of).collect();
        let logs = logs.into_iter().map(MemberLog::read);
        let joined =
            if selection.follow { stream::select_all(logs).boxed() } else { stream::iter(logs).flatten().boxed() };
        // A call may outlast the caller's role.
        let checked = joined.map(move |response| authorize(&caller, &consensus.state().state, &group).and(response));
        Ok(Response::new(until_stopping(&self.api, checked)))
    }
}

fn check_source(selection: &v1::LogSelection) -> Result<(), FieldError> {
    match &selection.source {
        None => Err(FieldError::new("selection.source", "is missing, or of a newer version")),
        Some(v1::log_selection::Source::Hook(name)) if name.len() > MAX_HOOK_BYTES => {
            Err(FieldError::new("selection.hook", "is too long for the name of a hook"))
        }
        Some(_) => Ok(()),
    }
}

fn authorize(caller: &Caller, state: &State, group: &GroupName) -> Result<(), Status> {
    let now = Stamp { wall_time: caller.wall_time(), ..state.now() };
    state.authorize_inspection(caller.proof(), now, Some(group)).map_err(|rejection| convert::refused(&rejection))
}

/// The member that `subject` names, or else all in the order of their names.
fn members<'a>(state: &'a State, name: &GroupName, subject: &str) -> Result<Vec<&'a Node>, Status> {
    let group = state.groups().get(name).ok_or_else(|| convert::refused(&Rejection::UnknownGroup(name.clone())))?;
    if subject.is_empty() {
        let mut members: Vec<&Node> = state.members(group).map(|(node, _)| node).collect();
        members.sort_by_cached_key(|node| natural_key(node.name.as_str()));
        return Ok(members);
    }
    let node = find_node(state, subject)?;
    if !node.services.contains_key(name) {
        return Err(convert::refused(&Rejection::NotAMember { node: node.id, group: name.clone() }));
    }
    Ok(vec![node])
}
