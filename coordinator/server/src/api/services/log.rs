//! `LogService`: checks the caller's rights, and joins the logs of the selected nodes.

use futures::{StreamExt as _, stream};
use rollcall_proto::v1;
use rollcall_proto::v1::log_service_server::LogService;
use rollcall_rollout::Node;
use tonic::{Request, Response, Status};

use super::inspection::until_stopping;
use super::log_subject::LogSubject;
use super::member_log::MemberLog;
use super::{ResponseStream, Services};
use crate::api::calls::Caller;
use crate::messages::convert::FieldError;

/// BOUND: the members that one call follows. Each may need a connection to another peer.
const MAX_FOLLOWED: usize = 64;

#[tonic::async_trait]
impl LogService for Services {
    type ReadStream = ResponseStream<v1::ReadLogsResponse>;

    async fn read(
        &self,
        request: Request<v1::ReadLogsRequest>,
    ) -> Result<Response<ResponseStream<v1::ReadLogsResponse>>, Status> {
        let caller = Caller::of(&request);
        let v1::ReadLogsRequest { selection, node, local_only } = request.into_inner();
        let selection = selection.ok_or_else(|| FieldError::new("selection", "is missing"))?;
        let subject = LogSubject::parse(&selection)?;
        let view = self.api.read(&caller, None).await?;
        subject.authorize(&caller, &view.state)?;
        let members = subject.nodes(&view.state, &node, selection.follow)?;
        if selection.follow && members.len() > MAX_FOLLOWED {
            let count = members.len();
            let whole = match &subject {
                LogSubject::Group(group) => format!("{group} has {count} members"),
                LogSubject::Task(id) => format!("{id} has {count} machines"),
            };
            return Err(
                FieldError::new("node", format!("{whole}, and one call follows {MAX_FOLLOWED}; name one")).into()
            );
        }
        let consensus = self.api.consensus()?;
        let log_of = |node: &Node| MemberLog {
            api: self.api.clone(),
            consensus: consensus.clone(),
            sessions: self.sessions.clone(),
            node: (node.id, node.name.clone()),
            subject: subject.clone(),
            selection: selection.clone(),
            is_relayed: local_only,
        };
        let logs: Vec<MemberLog> = members.into_iter().map(log_of).collect();
        let logs = logs.into_iter().map(MemberLog::read);
        let joined =
            if selection.follow { stream::select_all(logs).boxed() } else { stream::iter(logs).flatten().boxed() };
        // A call may outlast the caller's role.
        let checked = joined.map(move |response| subject.authorize(&caller, &consensus.state().state).and(response));
        Ok(Response::new(until_stopping(&self.api, checked)))
    }
}
