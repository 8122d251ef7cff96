//! Tells a peer which releases a service's source holds, for `rollcall package list`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use rollcall_ident::{GroupName, PackageName};
use rollcall_proto::v1::agent_message::Kind;
use rollcall_proto::v1::{AgentMessage, ListReleases, ReleaseList};
use tokio::sync::{Mutex, mpsc};

use crate::package::Source;

/// BOUND: releases per answer, so that it fits into one message. The latest release stamps are kept.
const MAX_RELEASES: usize = 1_000;

/// BOUND: the peer has stopped waiting by then.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The source of each service.
///
/// The lock allows one listing at a time, so a hanging file system blocks only one of the agent's few threads.
#[derive(Debug, Clone)]
pub(super) struct ReleaseLister(Arc<Mutex<BTreeMap<GroupName, Source>>>);

impl ReleaseLister {
    pub fn new(sources: BTreeMap<GroupName, Source>) -> Self {
        Self(Arc::new(Mutex::new(sources)))
    }

    /// Answers in the background, so heartbeats and reports do not wait for the source.
    pub fn answer(&self, request: ListReleases, outgoing: mpsc::Sender<AgentMessage>) {
        let lister = self.clone();
        tokio::spawn(tokio::time::timeout(TIMEOUT, async move {
            let mut list = ReleaseList { number: request.number, ..ReleaseList::default() };
            match lister.list(request).await {
                Ok(releases) => list.releases = releases,
                Err(error) => list.problem = error.to_string(),
            }
            // The session may have ended.
            let _ = outgoing.send(AgentMessage { kind: Some(Kind::ReleaseList(list)) }).await;
        }));
    }

    async fn list(self, request: ListReleases) -> anyhow::Result<Vec<String>> {
        let (group, package): (GroupName, PackageName) = (request.group.parse()?, request.package.parse()?);
        let sources = self.0.lock_owned().await;
        let listing = tokio::task::spawn_blocking(move || {
            let source = sources.get(&group).context("the agent's config does not name this group")?;
            let mut releases = Vec::from_iter(source.list(&package)?);
            releases.sort_by(|a, b| b.release().cmp(a.release()));
            Ok(releases.iter().take(MAX_RELEASES).map(ToString::to_string).collect())
        });
        listing.await?
    }
}
