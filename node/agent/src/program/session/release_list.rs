//! Tells a peer which releases a service's source holds, for `rollcall package list`.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use rollcall_ident::{GroupName, PackageName, ReleaseIdent, StableSort as _};
use rollcall_proto::v1::agent_message::Kind;
use rollcall_proto::v1::store_service_client::StoreServiceClient;
use rollcall_proto::v1::{AgentMessage, ListReleases, ListStoredRequest, ReadOptions, ReleaseList};
use tokio::sync::{Mutex, mpsc};

use crate::duties::roster::Services;
use crate::host::task::{spawn, spawn_blocking};
use crate::tools::peers::PeerDialer;
use crate::tools::releases::Source;

/// BOUND: releases per answer, so that it fits into one message. The latest release stamps are kept.
const MAX_RELEASES: usize = 1_000;

/// BOUND: the peer has stopped waiting by then.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Lists one source at a time, so a hanging file system blocks only one of the agent's few threads.
#[derive(Debug, Clone, Default)]
pub(super) struct ReleaseLister(Arc<Mutex<()>>);

impl ReleaseLister {
    /// Answers in the background, so heartbeats and reports do not wait for the source.
    pub fn answer(&self, request: ListReleases, services: &Services, outgoing: mpsc::Sender<AgentMessage>) {
        let service = request.group.parse::<GroupName>().ok().and_then(|group| services.managed.get(&group));
        let context = service.map(|service| service.context());
        let source = context.map(|context| (context.source.clone(), context.node.downloader.peers()));
        let lister = self.clone();
        spawn(tokio::time::timeout(TIMEOUT, async move {
            let mut list = ReleaseList { number: request.number, ..ReleaseList::default() };
            match lister.list(source, &request.package).await {
                Ok(releases) => list.releases = releases,
                Err(error) => list.problem = error.to_string(),
            }
            // The session may have ended.
            let _ = outgoing.send(AgentMessage { kind: Some(Kind::ReleaseList(list)) }).await;
        }));
    }

    async fn list(self, source: Option<(Source, Option<PeerDialer>)>, package: &str) -> anyhow::Result<Vec<String>> {
        let (source, peers) = source.context("the agent's config does not name this group")?;
        let package: PackageName = package.parse()?;
        let mut releases = match peers.filter(|_| source == Source::Peers) {
            Some(peers) => list_stored(&peers, &package).await?,
            None => {
                let turn = self.0.lock_owned().await;
                let listing = spawn_blocking(move || {
                    let _turn = turn;
                    source.list(&package)
                });
                Vec::from_iter(listing.await??)
            }
        };
        releases.stable_sort_by(|a, b| b.release().cmp(a.release()));
        Ok(releases.iter().take(MAX_RELEASES).map(ToString::to_string).collect())
    }
}

/// Asks the peer of the session with the node's own key, so the answer is what the node may download.
async fn list_stored(peers: &PeerDialer, package: &PackageName) -> anyhow::Result<Vec<ReleaseIdent>> {
    let endpoint = peers.endpoints().first().context("the agent knows no peer")?;
    let mut client = StoreServiceClient::new(peers.connect(endpoint).await.map_err(anyhow::Error::msg)?);
    // That peer has just read the state for its own caller.
    let options = Some(ReadOptions { stale: true });
    let mut request = ListStoredRequest { package: package.to_string(), options, ..ListStoredRequest::default() };
    let mut releases = Vec::new();
    // BOUND: the caller's timeout.
    loop {
        let page = client.list(request.clone()).await.map_err(|status| anyhow!("{endpoint}: {}", status.message()))?;
        let page = page.into_inner();
        releases.extend(page.releases.iter().filter_map(|stored| stored.ident.parse::<ReleaseIdent>().ok()));
        if page.next_page_token.is_empty() {
            return Ok(releases);
        }
        request.page_token = page.next_page_token;
    }
}
