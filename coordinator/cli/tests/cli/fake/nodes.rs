//! The fake's nodes.

use rollcall_proto::v1::node_service_server::NodeService;
use rollcall_proto::v1::*;
use tonic::{Request, Response, Status};

use super::Service;
use crate::samples::{self, REVISION};

#[tonic::async_trait]
impl NodeService for Service {
    async fn list(&self, request: Request<ListNodesRequest>) -> Result<Response<ListNodesResponse>, Status> {
        let request = request.into_inner();
        self.answer(|script| {
            script.page_tokens.push(request.page_token.clone());
            let from: usize = request.page_token.parse().unwrap_or(0);
            // Smaller pages than were asked for, as a server may give them.
            let until = (from + 2.min(request.page_size as usize)).min(script.node_count);
            let next_page_token = if until < script.node_count { until.to_string() } else { String::new() };
            let nodes = (from..until)
                .map(|index| Node { name: format!("redis-{}", script.node_count + 2 - index), ..script.node.clone() })
                .collect();
            ListNodesResponse { revision: REVISION, nodes, next_page_token }
        })
    }

    async fn get(&self, _: Request<GetNodeRequest>) -> Result<Response<GetNodeResponse>, Status> {
        self.answer(|script| GetNodeResponse { revision: REVISION, node: Some(script.node.clone()) })
    }

    async fn remove(&self, request: Request<RemoveNodeRequest>) -> Result<Response<RemoveNodeResponse>, Status> {
        self.write(request.into_inner().options, RemoveNodeResponse { revision: REVISION, effects: None })
    }

    async fn replace(&self, request: Request<ReplaceNodeRequest>) -> Result<Response<ReplaceNodeResponse>, Status> {
        self.write(request.into_inner().options, ReplaceNodeResponse { revision: REVISION, effects: None })
    }

    async fn hold(&self, request: Request<HoldNodeRequest>) -> Result<Response<NodeVerbResponse>, Status> {
        let request = request.into_inner();
        let until = request.until.map(|until| until.seconds);
        self.0.lock().unwrap().asked.push(format!("hold {} {until:?}", request.node));
        self.write(request.options, NodeVerbResponse { revision: REVISION, node: Some(samples::node()), effects: None })
    }

    async fn release(&self, request: Request<ReleaseNodeRequest>) -> Result<Response<NodeVerbResponse>, Status> {
        let answer = NodeVerbResponse { revision: REVISION, node: Some(samples::node()), effects: None };
        self.write(request.into_inner().options, answer)
    }

    async fn take_out(&self, request: Request<TakeNodeOutRequest>) -> Result<Response<TakeNodeOutResponse>, Status> {
        let TakeNodeOutRequest { node, until, waive_majority, options } = request.into_inner();
        let until = until.map(|until| until.seconds);
        self.0.lock().unwrap().asked.push(format!("out {node} {until:?} {waive_majority}"));
        let answer = self.0.lock().unwrap().taken_out.clone();
        self.write(options, answer)
    }

    async fn bring_in(&self, request: Request<BringNodeInRequest>) -> Result<Response<NodeVerbResponse>, Status> {
        self.write(
            request.into_inner().options,
            NodeVerbResponse { revision: REVISION, node: Some(samples::node()), effects: None },
        )
    }

    async fn let_node_go(&self, request: Request<LetNodeGoRequest>) -> Result<Response<NodeVerbResponse>, Status> {
        self.write(
            request.into_inner().options,
            NodeVerbResponse { revision: REVISION, node: Some(samples::node()), effects: None },
        )
    }

    async fn confirm_peer(&self, request: Request<ConfirmPeerRequest>) -> Result<Response<NodeVerbResponse>, Status> {
        self.write(
            request.into_inner().options,
            NodeVerbResponse { revision: REVISION, node: Some(samples::node()), effects: None },
        )
    }

    async fn set_health(&self, request: Request<SetHealthRequest>) -> Result<Response<NodeVerbResponse>, Status> {
        let request = request.into_inner();
        self.0.lock().unwrap().asked.push(format!("set-health {} {}", request.node, request.health));
        self.write(request.options, NodeVerbResponse { revision: REVISION, node: Some(samples::node()), effects: None })
    }
}
