//! `NodeService`.

use rollcall_ident::{GroupName, NodeId, NodeName};
use rollcall_proto::v1;
use rollcall_proto::v1::node_service_server::NodeService;
use rollcall_rollout::{AccessCommand, Command, redundancy_without};
use tonic::{Request, Response, Status};

use super::Services;
use super::effects::effects_of;
use crate::api::calls::{Caller, find_node, find_node_id};
use crate::messages::convert;

/// BOUND: default and maximum page size. A node takes about a kilobyte.
const PAGE: (usize, usize) = (200, 1_000);

type Verb = Result<Response<v1::NodeVerbResponse>, Status>;

#[tonic::async_trait]
impl NodeService for Services {
    async fn list(&self, request: Request<v1::ListNodesRequest>) -> Result<Response<v1::ListNodesResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::ListNodesRequest { group, options, page_size, page_token } = request.into_inner();
        let group = convert::optional::<GroupName>("group", &group)?;
        let size = convert::page_size(page_size, PAGE.0, PAGE.1);
        let after = convert::page_token::<NodeName>(&page_token)?;
        let view = self.api.read(&caller, options).await?;
        let behind = view
            .state
            .nodes_by_name(after.as_ref())
            .filter(|node| group.as_ref().is_none_or(|group| node.services.contains_key(group)));
        let (nodes, next_page_token) =
            convert::page(behind, size, |node| node.name.to_string(), |node| convert::node(&view.state, node));
        Ok(Response::new(v1::ListNodesResponse { revision: view.revision.0, nodes, next_page_token }))
    }

    async fn get(&self, request: Request<v1::GetNodeRequest>) -> Result<Response<v1::GetNodeResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::GetNodeRequest { node, options } = request.into_inner();
        let view = self.api.read(&caller, options).await?;
        let node = convert::node(&view.state, find_node(&view.state, &node)?);
        Ok(Response::new(v1::GetNodeResponse { revision: view.revision.0, node: Some(node) }))
    }

    async fn remove(
        &self,
        request: Request<v1::RemoveNodeRequest>,
    ) -> Result<Response<v1::RemoveNodeResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::RemoveNodeRequest { node, force, options } = request.into_inner();
        let view = self.api.read(&caller, None).await?;
        let node = match caller.removed_before(&view.state, options.as_ref())? {
            Some(node) => node,
            None => find_node_id(&view.state, &node)?,
        };
        let command = match view.state.access().nodes.get(&node).and_then(|enrolled| enrolled.key) {
            // A node that has enrolled and never connected has only its key. Revoking that frees its name.
            Some(key) if !view.state.nodes().contains_key(&node) => AccessCommand::RevokeKey(key).into(),
            _ => Command::RemoveNode { node, force },
        };
        let written = self.api.write(&caller, options, command).await?;
        let effects = effects_of(&self.api, &caller, &written).await;
        Ok(Response::new(v1::RemoveNodeResponse { revision: written.revision.0, effects }))
    }

    async fn replace(
        &self,
        request: Request<v1::ReplaceNodeRequest>,
    ) -> Result<Response<v1::ReplaceNodeResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::ReplaceNodeRequest { old, new, force, options } = request.into_inner();
        let view = self.api.read(&caller, None).await?;
        let old = match caller.removed_before(&view.state, options.as_ref())? {
            Some(node) => node,
            None => find_node(&view.state, &old)?.id,
        };
        // A node that has not joined yet can only be named by id.
        let new = match find_node(&view.state, &new) {
            Ok(node) => node.id,
            Err(unknown) => new.parse().map_err(|_| unknown)?,
        };
        let written = self.api.write(&caller, options, Command::ReplaceNode { old, new, force }).await?;
        let effects = effects_of(&self.api, &caller, &written).await;
        Ok(Response::new(v1::ReplaceNodeResponse { revision: written.revision.0, effects }))
    }

    async fn hold(&self, request: Request<v1::HoldNodeRequest>) -> Verb {
        let caller = Caller::of(&request);
        let v1::HoldNodeRequest { node, until, options } = request.into_inner();
        let until = convert::wall_time("until", until)?;
        self.write_for_node(&caller, &node, options, |node| Command::HoldNode { node, until }).await
    }

    async fn release(&self, request: Request<v1::ReleaseNodeRequest>) -> Verb {
        let caller = Caller::of(&request);
        let v1::ReleaseNodeRequest { node, options } = request.into_inner();
        self.write_for_node(&caller, &node, options, |node| Command::ReleaseNode { node }).await
    }

    async fn take_out(
        &self,
        request: Request<v1::TakeNodeOutRequest>,
    ) -> Result<Response<v1::TakeNodeOutResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::TakeNodeOutRequest { node, until, waive_majority, options } = request.into_inner();
        let until = convert::wall_time("until", until)?;
        let id = find_node(&self.api.read(&caller, None).await?.state, &node)?.id;
        let command = Command::TakeNodeOut { node: id, until, waives_majority: waive_majority };
        let written = self.api.write(&caller, options, command).await?;
        let effects = effects_of(&self.api, &caller, &written).await;
        let state = &written.view.state;
        let node = state.nodes().get(&id);
        let (remaining, more_sets) = node.map(|node| redundancy_without(state, node)).unwrap_or_default();
        Ok(Response::new(v1::TakeNodeOutResponse {
            revision: written.revision.0,
            node: node.map(|node| convert::node(state, node)),
            remaining: remaining.into_iter().map(convert::redundancy).collect(),
            more_sets: u32::try_from(more_sets).unwrap_or(u32::MAX),
            disruption_open: state.disruptions().contains_key(&id),
            effects,
        }))
    }

    async fn bring_in(&self, request: Request<v1::BringNodeInRequest>) -> Verb {
        let caller = Caller::of(&request);
        let v1::BringNodeInRequest { node, options, force } = request.into_inner();
        if force {
            return self.write_for_node(&caller, &node, options, |node| Command::ForceNodeIn { node }).await;
        }
        self.write_for_node(&caller, &node, options, |node| Command::BringNodeIn { node }).await
    }

    async fn let_node_go(&self, request: Request<v1::LetNodeGoRequest>) -> Verb {
        let caller = Caller::of(&request);
        let v1::LetNodeGoRequest { node, options } = request.into_inner();
        self.write_for_node(&caller, &node, options, |node| Command::LetNodeGo { node }).await
    }

    async fn set_health(&self, request: Request<v1::SetHealthRequest>) -> Verb {
        let caller = Caller::of(&request);
        let v1::SetHealthRequest { node, health, options } = request.into_inner();
        let is_healthy = match health.as_str() {
            "healthy" => Some(true),
            "unhealthy" => Some(false),
            "auto" => None,
            other => {
                let problem = format!("{other:?} is none of healthy, unhealthy, auto");
                return Err(convert::FieldError::new("health", problem).into());
            }
        };
        self.write_for_node(&caller, &node, options, |node| Command::SetHealth { node, is_healthy }).await
    }

    async fn confirm_peer(&self, request: Request<v1::ConfirmPeerRequest>) -> Verb {
        let caller = Caller::of(&request);
        let v1::ConfirmPeerRequest { node, options } = request.into_inner();
        self.write_for_node(&caller, &node, options, |node| Command::ConfirmPeerHost { node }).await
    }
}

impl Services {
    /// Writes a command for a node and returns the updated node.
    async fn write_for_node(
        &self,
        caller: &Caller,
        node: &str,
        options: Option<v1::WriteOptions>,
        command: impl FnOnce(NodeId) -> Command,
    ) -> Verb {
        let view = self.api.read(caller, None).await?;
        let id = find_node(&view.state, node)?.id;
        let written = self.api.write(caller, options, command(id)).await?;
        // If this is a retry, the node may have been removed since the first attempt.
        let node = written.view.state.nodes().get(&id).map(|node| convert::node(&written.view.state, node));
        let effects = effects_of(&self.api, caller, &written).await;
        Ok(Response::new(v1::NodeVerbResponse { revision: written.revision.0, node, effects }))
    }
}
