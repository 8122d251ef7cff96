//! Asks agents for their inventory, and streams one answer for each node.
//!
//! Only the peer that hosts a session can ask its agent, so this peer relays the request to the others.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::{Stream, StreamExt as _, stream};
use rollcall_ident::{GroupName, PeerId};
use rollcall_proto::v1;
use rollcall_proto::v1::assignment_service_client::AssignmentServiceClient;
use rollcall_rollout::{Node, Rejection, Stamp, State};
use tokio::time::timeout;
use tonic::Status;
use tonic::transport::Channel;

use super::ResponseStream;
use super::api::{Api, Caller};
use crate::convert;
use crate::sessions::Sessions;

/// BOUND: the agents that one peer asks at a time. A refresh makes each of them call its repositories.
const MAX_ASKED_AT_ONCE: usize = 128;

/// BOUND: the wait for an agent's answer, without and with a refresh. The agent gives up earlier, and says why.
const QUERY_TIMEOUT: Duration = Duration::from_secs(70);
const REFRESH_TIMEOUT: Duration = Duration::from_secs(310);

/// BOUND: the wait for another peer to take the request, and its extra time for each answer.
const PEER_TIMEOUT: Duration = Duration::from_secs(10);

type Answers = ResponseStream<v1::InspectResponse>;

/// Checks the caller's rights, and begins to ask the nodes that the request selects.
pub(super) fn start(
    api: &Api,
    sessions: &Sessions,
    caller: &Caller,
    state: &State,
    request: v1::InspectRequest,
) -> Result<Answers, Status> {
    let query = request.query.clone().ok_or_else(|| convert::FieldError::new("query", "is missing"))?;
    convert::check_inventory_query(&query)?;
    let group: GroupName = convert::required("query.group", &query.group)?;
    let limit = if query.refresh { REFRESH_TIMEOUT } else { QUERY_TIMEOUT };
    let me = api.consensus()?.peer_id();
    let (mut unasked, mut local, mut remote) = (Vec::new(), Vec::new(), BTreeMap::<PeerId, Vec<_>>::new());
    for node in nodes_to_ask(caller, state, &request, &group)? {
        let answer =
            v1::InspectResponse { node_id: node.id.to_string(), node_name: node.name.to_string(), inventory: None };
        match (obstacle(state, node, &group), node.session()) {
            (None, Some(session)) if session.host == me => local.push((answer, (node.id, session.epoch))),
            _ if request.local_only => {}
            (None, Some(session)) => remote.entry(session.host).or_default().push(answer),
            (obstacle, _) => unasked.push(Ok(with_problem(answer, obstacle.unwrap_or("its agent is not connected")))),
        }
    }
    let sessions = sessions.clone();
    let of_agents =
        stream::iter(local).map(move |(answer, session)| {
            let (sessions, query) = (sessions.clone(), query.clone());
            async move {
                Ok(v1::InspectResponse { inventory: Some(sessions.inventory(session, query, limit).await), ..answer })
            }
        });
    let mut streams: Vec<Answers> =
        vec![stream::iter(unasked).boxed(), of_agents.buffer_unordered(MAX_ASKED_AT_ONCE).boxed()];
    for (peer, nodes) in remote {
        let channel = state.peers().get(&peer).and_then(|it| api.peer().security().channel(peer, &it.address).ok());
        streams.push(relay(peer, channel, v1::InspectRequest { local_only: true, ..request.clone() }, nodes, limit));
    }
    Ok(until_stopping(api, stream::select_all(streams)))
}

/// Ends the stream with an error when the peer stops, because answers may be missing.
pub(super) fn until_stopping<T: Send + 'static>(
    api: &Api,
    answers: impl Stream<Item = Result<T, Status>> + Send + 'static,
) -> ResponseStream<T> {
    let stopping = api.stopping().clone();
    let answers = answers.take_until(stopping.clone().cancelled_owned());
    let end = async_stream::stream! {
        if stopping.is_cancelled() {
            yield Err(convert::retry_later("stopping", "the peer is stopping; ask another"));
        }
    };
    answers.chain(end).boxed()
}

fn nodes_to_ask<'a>(
    caller: &Caller,
    state: &'a State,
    request: &v1::InspectRequest,
    name: &GroupName,
) -> Result<Vec<&'a Node>, Status> {
    let selector = convert::selector(request)?;
    let now = Stamp { wall_time: caller.wall_time(), ..state.now() };
    let authorized = state.authorize_inspection(caller.proof(), now, selector.is_empty().then_some(name));
    authorized.map_err(|rejection| convert::refused(&rejection))?;
    if !selector.is_empty() {
        return Ok(state.nodes().values().filter(|node| selector.matches(node)).collect());
    }
    let group = state.groups().get(name).ok_or_else(|| convert::refused(&Rejection::UnknownGroup(name.clone())))?;
    Ok(state.members(group).map(|(node, _)| node).collect())
}

fn obstacle(state: &State, node: &Node, group: &GroupName) -> Option<&'static str> {
    if !state.may_join(node.id, group) {
        return Some("its invitation does not allow this group");
    }
    node.has_old_agent().then_some("its agent is too old; upgrade rollcall-node there")
}

fn with_problem(answer: v1::InspectResponse, problem: &str) -> v1::InspectResponse {
    let inventory = v1::Inventory { problem: problem.to_owned(), ..v1::Inventory::default() };
    v1::InspectResponse { inventory: Some(inventory), ..answer }
}

/// Passes on a peer's answers for `nodes`, and answers for those that it leaves out.
fn relay(
    peer: PeerId,
    channel: Option<Channel>,
    request: v1::InspectRequest,
    nodes: Vec<v1::InspectResponse>,
    limit: Duration,
) -> Answers {
    let mut open: BTreeMap<String, _> = nodes.into_iter().map(|node| (node.node_id.clone(), node)).collect();
    Box::pin(async_stream::stream! {
        let opening = async { AssignmentServiceClient::new(channel?).inspect(request).await.ok() };
        if let Ok(Some(response)) = timeout(PEER_TIMEOUT, opening).await {
            let mut answers = response.into_inner();
            while let Ok(Ok(Some(answer))) = timeout(limit + PEER_TIMEOUT, answers.message()).await {
                if open.remove(&answer.node_id).is_some() {
                    yield Ok(answer);
                }
            }
        }
        for node in open.into_values() {
            yield Ok(with_problem(node, &format!("peer {peer}, to which it was connected, did not answer for it")));
        }
    })
}
