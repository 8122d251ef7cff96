//! Asks agents for their inventory, and streams one answer for each node.
//!
//! Only the peer that hosts a session can ask its agent, so this peer relays the request to the others.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::{Stream, StreamExt as _, stream};
use rollcall_ident::{Feature, GroupName, NodeId, PeerId};
use rollcall_proto::v1;
use rollcall_proto::v1::assignment_service_client::AssignmentServiceClient;
use rollcall_rollout::{JobKind, Node, Rejection, Selector, State};
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::ResponseStream;
use crate::api::calls::{Api, Caller};
use crate::consensus::raft::{Consensus, LevelTooLow};
use crate::duties::sessions::{NOT_CONNECTED, Sessions};
use crate::messages::convert;

/// BOUND: the agents that one peer asks at a time. A refresh makes each of them call its repositories.
const MAX_ASKED_AT_ONCE: usize = 128;

/// BOUND: the wait for an agent's answer, without and with a refresh. The agent gives up earlier, and says why.
const QUERY_TIMEOUT: Duration = Duration::from_secs(70);
const REFRESH_TIMEOUT: Duration = Duration::from_secs(310);

/// BOUND: the same two for the names of pending updates, which an agent knows already.
const MAX_ASKED_FOR_UPDATES: usize = 1_024;
const UPDATES_TIMEOUT: Duration = Duration::from_secs(7);

/// BOUND: the requests to one other peer, which share the agents that it asks at a time. A slow agent holds up only one.
const MAX_RELAYS_AT_ONCE: usize = 8;

/// BOUND: the wait for another peer to take the request, and its extra time for each answer.
const PEER_TIMEOUT: Duration = Duration::from_secs(10);

/// BOUND: the wait for agents to connect again. An agent opens a new session whenever it takes up a service.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(5);

const LEFT_OUT_BY_PEER: &str = "to which it was connected, did not answer for it";

const AGENT_TOO_OLD: &str = "its agent is older than version 0.8, and would ignore what was asked";

type Answers = ResponseStream<v1::InspectResponse>;

/// A checked request.
struct Inspection {
    api: Api,
    consensus: Consensus,
    sessions: Sessions,
    request: v1::InspectRequest,
    query: v1::InventoryQuery,
    group: Option<GroupName>,
}

/// Checks the caller's rights, and begins to ask the nodes that the request selects.
pub(super) fn start(
    api: &Api,
    sessions: &Sessions,
    caller: &Caller,
    state: &State,
    request: v1::InspectRequest,
) -> Result<Answers, Status> {
    let query = request.query.as_ref().ok_or_else(|| convert::FieldError::new("query", "is missing"))?;
    convert::check_inventory_query(query)?;
    let selector = convert::selector(&request.nodes, &request.labels)?;
    let is_patch = query.patch.is_some() || query.updates.is_some() || query.risks;
    let is_about_machines = (is_patch || query.discover) && query.group.is_empty() && !selector.is_empty();
    let group = (!is_about_machines).then(|| convert::required("query.group", &query.group)).transpose()?;
    if query.discover {
        caller.authorize_inspection(state, None)?;
    }
    let nodes = nodes_to_ask(caller, state, &selector, group.as_ref())?;
    if is_patch {
        caller.authorize_task(state, JobKind::Patch, nodes.iter().map(|node| &node.id))?;
    }
    ask(api, sessions, state, request, group, nodes)
}

/// Begins to ask `nodes`. Without a group, the query is about whole machines, and the request need not select them.
pub(super) fn ask(
    api: &Api,
    sessions: &Sessions,
    state: &State,
    request: v1::InspectRequest,
    group: Option<GroupName>,
    nodes: Vec<&Node>,
) -> Result<Answers, Status> {
    let query = request.query.clone().unwrap_or_default();
    if let Some(feature) = feature_of(&query) {
        // The request may pass another peer.
        LevelTooLow::check(state, feature.level())
            .map_err(|too_low| convert::problem(Code::FailedPrecondition, "level_too_low", too_low.to_string()))?;
    }
    let inspection =
        Inspection { api: api.clone(), consensus: api.consensus()?, sessions: sessions.clone(), request, query, group };
    let (mut first_answers, asked_in) = (inspection.ask(state, nodes), state.clone());
    let answers = async_stream::stream! {
        let mut unreached = Vec::new();
        while let Some(answer) = first_answers.next().await {
            match answer.as_ref().ok().and_then(unreached_node).filter(|_| !inspection.request.local_only) {
                Some(node) => unreached.push(node),
                None => yield answer,
            }
        }
        let state = inspection.await_new_sessions(&asked_in, &unreached).await;
        let nodes = unreached.iter().filter_map(|id| state.nodes().get(id)).collect();
        let mut second_answers = inspection.ask(&state, nodes);
        while let Some(answer) = second_answers.next().await {
            yield answer;
        }
    };
    Ok(until_stopping(api, answers))
}

/// The feature without which a peer or an agent would ignore a part of the query.
fn feature_of(query: &v1::InventoryQuery) -> Option<Feature> {
    let rules = query.patch.as_ref().and_then(|patch| patch.rules.as_ref());
    let is_urgent = rules.is_some_and(|rules| !rules.packages.is_empty())
        || query.updates.as_ref().is_some_and(|updates| query.refresh || !updates.cve.is_empty());
    is_urgent.then_some(Feature::UrgentFixes)
}

/// The node of an answer that its agent could give in another session.
fn unreached_node(answer: &v1::InspectResponse) -> Option<NodeId> {
    let problem = &answer.inventory.as_ref()?.problem;
    answer.node_id.parse().ok().filter(|_| problem == NOT_CONNECTED || problem.ends_with(LEFT_OUT_BY_PEER))
}

impl Inspection {
    fn ask(&self, state: &State, nodes: Vec<&Node>) -> Answers {
        let downloads = self.query.updates.as_ref().is_some_and(|updates| !updates.cve.is_empty());
        let (limit, at_once) = match &self.query {
            query if query.refresh || downloads => (REFRESH_TIMEOUT, MAX_ASKED_AT_ONCE),
            query if query.updates.is_some() => (UPDATES_TIMEOUT, MAX_ASKED_FOR_UPDATES),
            query if query.risks && self.group.is_none() => (QUERY_TIMEOUT, MAX_ASKED_FOR_UPDATES),
            _ => (QUERY_TIMEOUT, MAX_ASKED_AT_ONCE),
        };
        let me = self.consensus.peer_id();
        let (mut unasked, mut local, mut remote) = (Vec::new(), Vec::new(), BTreeMap::<PeerId, Vec<_>>::new());
        for node in nodes {
            let answer =
                v1::InspectResponse { node_id: node.id.to_string(), node_name: node.name.to_string(), inventory: None };
            let is_too_old = feature_of(&self.query).is_some_and(|feature| !node.knows(feature));
            let obstacle = obstacle(state, node, self.group.as_ref()).or(is_too_old.then_some(AGENT_TOO_OLD));
            match (obstacle, node.session()) {
                (None, Some(session)) if session.host == me => local.push((answer, (node.id, session.epoch))),
                _ if self.request.local_only => {}
                (None, Some(session)) => remote.entry(session.host).or_default().push(answer),
                (obstacle, _) => unasked.push(Ok(with_problem(answer, obstacle.unwrap_or(NOT_CONNECTED)))),
            }
        }
        let (sessions, query) = (self.sessions.clone(), self.query.clone());
        let of_agents = stream::iter(local).map(move |(answer, session)| {
            let (sessions, query) = (sessions.clone(), query.clone());
            async move {
                Ok(v1::InspectResponse { inventory: Some(sessions.inventory(session, query, limit).await), ..answer })
            }
        });
        let mut streams: Vec<Answers> =
            vec![stream::iter(unasked).boxed(), of_agents.buffer_unordered(at_once).boxed()];
        let security = self.api.peer().security();
        for (peer, nodes) in remote {
            let channel = state.peers().get(&peer).and_then(|it| security.channel(peer, &it.address).ok());
            let request = v1::InspectRequest { local_only: true, ..self.request.clone() };
            streams.push(match self.group {
                Some(_) => relay(peer, channel, request, nodes, limit),
                None => relay_by_name(peer, channel, &request, &nodes, limit, at_once),
            });
        }
        stream::select_all(streams).boxed()
    }

    /// Returns the state once each of `nodes` has another session than in `before`, or has had time to open one.
    async fn await_new_sessions(&self, before: &State, nodes: &[NodeId]) -> State {
        let is_settled = |state: &State, id: &NodeId| {
            state.nodes().get(id).is_none_or(|node| {
                node.is_departed() || node.session().is_some_and(|now| Some(now) != before.nodes()[id].session())
            })
        };
        let mut applied = self.consensus.applied();
        let all_settled = applied.wait_until(|state| nodes.iter().all(|id| is_settled(state, id)));
        let _ = timeout(RECONNECT_TIMEOUT, all_settled).await;
        State::clone(&applied.current().state)
    }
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
    selector: &Selector,
    group: Option<&GroupName>,
) -> Result<Vec<&'a Node>, Status> {
    let members_of = group.filter(|_| selector.is_empty());
    caller.authorize_inspection(state, members_of)?;
    let Some(name) = members_of else {
        return Ok(state.nodes().values().filter(|node| selector.matches(node)).collect());
    };
    let group = state.groups().get(name).ok_or_else(|| convert::refused(&Rejection::UnknownGroup(name.clone())))?;
    Ok(state.members(group).map(|(node, _)| node).collect())
}

fn obstacle(state: &State, node: &Node, group: Option<&GroupName>) -> Option<&'static str> {
    group.filter(|group| !state.may_join(node.id, group)).map(|_| "its invitation does not allow this group")
}

fn with_problem(answer: v1::InspectResponse, problem: &str) -> v1::InspectResponse {
    let inventory = v1::Inventory { problem: problem.to_owned(), ..v1::Inventory::default() };
    v1::InspectResponse { inventory: Some(inventory), ..answer }
}

/// Names the nodes in each request, so that the peer asks no others.
fn relay_by_name(
    peer: PeerId,
    channel: Option<Channel>,
    request: &v1::InspectRequest,
    nodes: &[v1::InspectResponse],
    limit: Duration,
    at_once: usize,
) -> Answers {
    let relay_of = |part: &[v1::InspectResponse]| {
        let names = part.iter().map(|node| node.node_name.clone()).collect();
        relay(peer, channel.clone(), v1::InspectRequest { nodes: names, ..request.clone() }, part.to_vec(), limit)
    };
    let parts: Vec<Answers> = nodes.chunks(at_once / MAX_RELAYS_AT_ONCE).map(relay_of).collect();
    stream::iter(parts).flatten_unordered(MAX_RELAYS_AT_ONCE).boxed()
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
            yield Ok(with_problem(node, &format!("peer {peer}, {LEFT_OUT_BY_PEER}")));
        }
    })
}
