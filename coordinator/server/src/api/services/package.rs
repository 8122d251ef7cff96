//! `PackageService`: lists the releases that nodes can fetch.
//!
//! Only an agent can read its source, and only the peer that hosts its session can ask it. The peer that takes the
//! request therefore asks its own agents and the other peers, and merges the answers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use rollcall_ident::{GroupName, PeerId};
use rollcall_proto::v1;
use rollcall_proto::v1::package_service_client::PackageServiceClient;
use rollcall_proto::v1::package_service_server::PackageService;
use rollcall_rollout::{Group, Node, Rejection, Session, State};
use tonic::{Request, Response, Status};

use super::Services;
use crate::api::calls::{Caller, MAX_ANSWER_BYTES};
use crate::consensus::tls::Security;
use crate::messages::convert;

/// BOUND: members asked per group. Members usually share one source.
const MAX_ASKED: usize = 16;

/// BOUND: the wait for another peer, which itself waits up to two seconds for its agents.
const PEER_TIMEOUT: Duration = Duration::from_secs(3);

#[tonic::async_trait]
impl PackageService for Services {
    async fn list(
        &self,
        request: Request<v1::ListPackagesRequest>,
    ) -> Result<Response<v1::ListPackagesResponse>, Status> {
        let caller = Caller::of(&request);
        let request = request.into_inner();
        let name = convert::optional::<GroupName>("group", &request.group)?;
        let view = self.api.read(&caller, request.options).await?;
        let state = &view.state;
        let groups: Vec<&Group> = match name {
            Some(name) => {
                vec![state.groups().get(&name).ok_or_else(|| convert::refused(&Rejection::UnknownGroup(name)))?]
            }
            None => state.groups().values().collect(),
        };
        let me = self.api.consensus()?.peer_id();
        let (local, mut remote): (Vec<_>, Vec<_>) =
            members_to_ask(state, &groups).into_iter().partition(|(.., session)| session.host == me);
        if request.local_only {
            remote.clear();
        }
        let hosts: BTreeSet<PeerId> = remote.iter().map(|(.., session)| session.host).collect();
        let (of_agents, of_peers) = tokio::join!(
            join_all(
                local.iter().map(|(group, node, session)| self.sessions.list_releases((node.id, session.epoch), group))
            ),
            join_all(hosts.iter().map(|host| ask_peer(self.api.peer().security(), state, *host, &request))),
        );
        let of_peers: BTreeMap<_, _> = hosts.into_iter().zip(of_peers).collect();
        let relayed =
            remote.iter().map(|(group, node, session)| listing_of(of_peers[&session.host].as_ref()?, group, node));
        let mut listings: BTreeMap<&GroupName, Vec<_>> = BTreeMap::new();
        for ((group, node, _), listing) in local.iter().zip(of_agents).chain(remote.iter().zip(relayed)) {
            listings.entry(&group.name).or_default().push((node.name.to_string(), listing));
        }
        let groups = groups
            .iter()
            .map(|group| convert::group_releases(state, group, listings.remove(&group.name).unwrap_or_default()));
        Ok(Response::new(v1::ListPackagesResponse { revision: view.revision.0, groups: groups.collect() }))
    }
}

/// Picks the first connected members of each group. Every peer picks the same ones from the same state.
fn members_to_ask<'a>(state: &'a State, groups: &[&'a Group]) -> Vec<(&'a Group, &'a Node, &'a Session)> {
    let connected = |group| state.members(group).filter_map(move |(node, _)| Some((group, node, node.session()?)));
    groups.iter().flat_map(|group| connected(*group).take(MAX_ASKED)).collect()
}

async fn ask_peer(
    security: &Security,
    state: &State,
    id: PeerId,
    request: &v1::ListPackagesRequest,
) -> Result<v1::ListPackagesResponse, String> {
    let unreachable = || format!("it is connected to peer {id}, which does not answer");
    let address = &state.peers().get(&id).ok_or_else(unreachable)?.address;
    let call = async {
        let client = PackageServiceClient::new(security.channel(id, address).map_err(|_| unreachable())?);
        let request = v1::ListPackagesRequest { local_only: true, ..request.clone() };
        match client.max_decoding_message_size(MAX_ANSWER_BYTES).list(request).await {
            Ok(response) => Ok(response.into_inner()),
            // Only an error of the transport has a source.
            Err(status) if std::error::Error::source(&status).is_some() => Err(unreachable()),
            Err(status) => Err(format!("it is connected to peer {id}: {}", status.message())),
        }
    };
    tokio::time::timeout(PEER_TIMEOUT, call).await.map_err(|_| unreachable())?
}

/// Extracts one node's releases from the answer of its peer.
fn listing_of(answer: &v1::ListPackagesResponse, group: &Group, node: &Node) -> Result<Vec<String>, String> {
    let name = node.name.to_string();
    match answer.groups.iter().find(|listed| listed.group == group.name.as_str()) {
        Some(listed) if listed.answered_nodes.contains(&name) => {
            let releases = listed.releases.iter().filter(|release| release.fetchable_by.contains(&name));
            Ok(releases.map(|release| release.ident.clone()).collect())
        }
        listed => {
            let problem = listed.and_then(|listed| listed.problems.get(&name).cloned());
            Err(problem.unwrap_or_else(|| "its agent is reconnecting".to_owned()))
        }
    }
}
