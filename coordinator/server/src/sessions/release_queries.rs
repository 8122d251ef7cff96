//! Asks connected agents which releases their sources hold. Neither question nor answer enters the log.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rollcall_ident::{NodeId, SessionEpoch};
use rollcall_proto::v1;
use rollcall_rollout::Group;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::session::message;
use super::{Sessions, ToAgent};

/// BOUND: the wait for an answer. Agents of version 0.1 never send one.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

const NOT_CONNECTED: &str = "its agent is not connected";

type SessionKey = (NodeId, SessionEpoch);

/// The sessions that can be asked, and the unanswered queries.
#[derive(Default)]
pub(super) struct ReleaseQueries(Mutex<Inner>);

#[derive(Default)]
struct Inner {
    sessions: BTreeMap<SessionKey, mpsc::Sender<ToAgent>>,
    pending: BTreeMap<(SessionKey, u64), oneshot::Sender<v1::ReleaseList>>,
    last_number: u64,
}

impl Sessions {
    /// Returns the releases that the agent of a local session finds in its source for `group`.
    ///
    /// # Errors
    /// Tells the operator why there is no list.
    pub async fn list_releases(&self, session: SessionKey, group: &Group) -> Result<Vec<String>, String> {
        let answer = self.hub.borrow().as_ref().and_then(|hub| hub.release_queries.send(session, group));
        match timeout(ANSWER_TIMEOUT, answer.ok_or(NOT_CONNECTED)?).await {
            Ok(Ok(list)) if list.problem.is_empty() => Ok(list.releases),
            Ok(Ok(list)) => Err(list.problem),
            Ok(Err(_)) => Err(NOT_CONNECTED.to_owned()),
            Err(_) => Err("no answer: its source is slow, or its agent is too old to list releases".to_owned()),
        }
    }
}

impl ReleaseQueries {
    /// ORDER: call this after sending the welcome, which must be the first message.
    pub fn register(&self, session: SessionKey, messages: mpsc::Sender<ToAgent>) {
        self.lock().sessions.insert(session, messages);
    }

    pub fn unregister(&self, session: SessionKey) {
        self.lock().sessions.remove(&session);
    }

    /// Passes an answer to the caller, if it still waits.
    pub fn deliver(&self, session: SessionKey, list: v1::ReleaseList) {
        if let Some(caller) = self.lock().pending.remove(&(session, list.number)) {
            let _ = caller.send(list);
        }
    }

    fn send(&self, session: SessionKey, group: &Group) -> Option<oneshot::Receiver<v1::ReleaseList>> {
        let mut inner = self.lock();
        inner.pending.retain(|_, caller| !caller.is_closed());
        inner.last_number += 1;
        let number = inner.last_number;
        let query = v1::ListReleases { number, group: group.name.to_string(), package: group.package.to_string() };
        inner.sessions.get(&session)?.try_send(Ok(message(v1::peer_message::Kind::ListReleases(query)))).ok()?;
        let (caller, answer) = oneshot::channel();
        inner.pending.insert((session, number), caller);
        Some(answer)
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
