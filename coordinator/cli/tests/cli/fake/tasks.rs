//! The fake's tasks, their output, and the views that show them.

use std::collections::{BTreeMap, VecDeque};

use rollcall_proto::v1::log_service_server::LogService;
use rollcall_proto::v1::task_service_server::TaskService;
use rollcall_proto::v1::view_service_server::ViewService;
use rollcall_proto::v1::*;
use tokio_stream::StreamExt as _;
use tonic::{Request, Response, Status};

use super::{Answers, Service};
use crate::samples::REVISION;

/// The prepared answers and the recorded requests.
#[derive(Default)]
pub struct Tasks {
    /// The answer to every plan.
    pub machines: Vec<MachinePlan>,
    pub planned: Vec<TaskRequest>,
    pub started: Vec<TaskRequest>,
    /// By node id: the answer to each reading of its logs.
    pub logs: BTreeMap<String, VecDeque<Result<ReadLogsResponse, Status>>>,
    pub readings: Vec<ReadLogsRequest>,
    /// What a watch sends. `Get` answers with the first.
    pub views: Vec<View>,
    pub updates: Vec<NodeUpdates>,
    pub asked_for_updates: Vec<UpdatesRequest>,
}

#[tonic::async_trait]
impl TaskService for Service {
    type PlanStream = Answers<MachinePlan>;

    async fn plan(&self, request: Request<TaskRequest>) -> Result<Response<Self::PlanStream>, Status> {
        self.answer(|script| {
            script.tasks.planned.push(request.into_inner());
            Box::pin(tokio_stream::iter(script.tasks.machines.clone()).map(Ok)) as Self::PlanStream
        })
    }

    async fn start(&self, request: Request<TaskRequest>) -> Result<Response<StartRolloutResponse>, Status> {
        self.answer(|script| {
            script.tasks.started.push(request.into_inner());
            StartRolloutResponse { revision: REVISION, rollout: script.rollout.clone(), started: None, effects: None }
        })
    }
}

#[tonic::async_trait]
impl LogService for Service {
    type ReadStream = Answers<ReadLogsResponse>;

    async fn read(&self, request: Request<ReadLogsRequest>) -> Result<Response<Self::ReadStream>, Status> {
        let request = request.into_inner();
        let tasks = &mut self.0.lock().unwrap().tasks;
        if tasks.logs.is_empty() {
            return Err(Status::unimplemented(""));
        }
        let answer = tasks.logs.get_mut(&request.node).and_then(VecDeque::pop_front);
        tasks.readings.push(request);
        Ok(Response::new(Box::pin(tokio_stream::iter(answer.transpose()?).map(Ok))))
    }
}

#[tonic::async_trait]
impl ViewService for Service {
    type WatchStream = Answers<View>;
    type UpdatesStream = Answers<NodeUpdates>;

    async fn updates(&self, request: Request<UpdatesRequest>) -> Result<Response<Self::UpdatesStream>, Status> {
        self.answer(|script| {
            script.tasks.asked_for_updates.push(request.into_inner());
            Box::pin(tokio_stream::iter(script.tasks.updates.clone()).map(Ok)) as Self::UpdatesStream
        })
    }

    async fn get(&self, _: Request<ViewRequest>) -> Result<Response<View>, Status> {
        let view = self.0.lock().unwrap().tasks.views.first().cloned();
        let idle = || View { content: Some(view::Content::Overview(Overview::default())), ..View::default() };
        Ok(Response::new(view.unwrap_or_else(idle)))
    }

    async fn watch(&self, _: Request<ViewRequest>) -> Result<Response<Self::WatchStream>, Status> {
        self.answer(|script| {
            let views = tokio_stream::iter(script.tasks.views.clone()).map(Ok);
            Box::pin(views.chain(tokio_stream::pending())) as Self::WatchStream
        })
    }
}
