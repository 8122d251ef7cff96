//! Asks connected agents about their releases, packages, units and logs. Neither question nor answer enters the log.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rollcall_ident::{NodeId, SessionEpoch};
use rollcall_proto::v1;
use rollcall_proto::v1::agent_message::Kind as Answer;
use rollcall_proto::v1::peer_message::Kind as Query;
use rollcall_rollout::Group;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::timeout;

use super::session::message;
use super::{Sessions, ToAgent};
use crate::host::task::spawn;

/// BOUND: the wait for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Why an agent can't be asked.
pub const NOT_CONNECTED: &str = "its agent is not connected";

pub(super) type SessionKey = (NodeId, SessionEpoch);

/// The sessions that can be asked, and the unanswered queries.
#[derive(Default)]
pub(super) struct Queries {
    inner: Mutex<Inner>,
    has_new_session: Notify,
}

#[derive(Default)]
struct Inner {
    sessions: BTreeMap<SessionKey, mpsc::Sender<ToAgent>>,
    pending: BTreeMap<(SessionKey, u64), oneshot::Sender<Answer>>,
    last_number: u64,
}

impl Sessions {
    /// Returns the releases that the agent of a local session finds in its source for `group`.
    ///
    /// # Errors
    /// Tells the operator why there is no list.
    pub async fn list_releases(&self, session: SessionKey, group: &Group) -> Result<Vec<String>, String> {
        let (group, package) = (group.name.to_string(), group.package.to_string());
        let answer = self.ask(session, |number| Query::ListReleases(v1::ListReleases { number, group, package }));
        match timeout(ANSWER_TIMEOUT, answer.ok_or(NOT_CONNECTED)?).await {
            Ok(Ok(Answer::ReleaseList(list))) if list.problem.is_empty() => Ok(list.releases),
            Ok(Ok(Answer::ReleaseList(list))) => Err(list.problem),
            Ok(_) => Err(NOT_CONNECTED.to_owned()),
            Err(_) => Err("no answer in time: its source may be slow".to_owned()),
        }
    }

    /// Returns the answer of a local session's agent, or an inventory that says why there is none after `limit`.
    pub async fn inventory(&self, session: SessionKey, query: v1::InventoryQuery, limit: Duration) -> v1::Inventory {
        self.await_registration(session).await;
        let answer = self.ask(session, |number| Query::InventoryQuery(v1::InventoryQuery { number, ..query }));
        let problem = match timeout(limit, async { answer?.await.ok() }).await {
            Ok(Some(Answer::Inventory(inventory))) => return inventory,
            Ok(_) => NOT_CONNECTED.to_owned(),
            Err(_) => format!("its agent did not answer within {} s", limit.as_secs()),
        };
        v1::Inventory { problem, ..v1::Inventory::default() }
    }

    /// Waits briefly until a local session can be asked. The state has a session a moment earlier.
    pub(super) async fn await_registration(&self, session: SessionKey) {
        let Some(hub) = self.hub.borrow().clone() else { return };
        let registered = async {
            loop {
                let next_session = hub.queries.has_new_session.notified();
                if hub.queries.lock().sessions.contains_key(&session) {
                    return;
                }
                next_session.await;
            }
        };
        // It may have ended instead.
        let _ = timeout(ANSWER_TIMEOUT, registered).await;
    }

    pub(super) fn ask(
        &self,
        session: SessionKey,
        query: impl FnOnce(u64) -> Query,
    ) -> Option<oneshot::Receiver<Answer>> {
        self.hub.borrow().as_ref()?.queries.send(session, query)
    }

    /// Sends a message that has no answer. Unlike a query, it waits for room in the session's channel.
    pub(super) fn tell(&self, session: SessionKey, kind: Query) {
        let messages = self.hub.borrow().as_ref().and_then(|hub| hub.queries.lock().sessions.get(&session).cloned());
        if let Some(messages) = messages {
            spawn(async move { drop(messages.send(Ok(message(kind))).await) });
        }
    }
}

impl Queries {
    /// ORDER: call this after sending the welcome, which must be the first message.
    pub fn register(&self, session: SessionKey, messages: mpsc::Sender<ToAgent>) {
        self.lock().sessions.insert(session, messages);
        self.has_new_session.notify_waiters();
    }

    pub fn unregister(&self, session: SessionKey) {
        let mut inner = self.lock();
        inner.sessions.remove(&session);
        // Dropping the senders tells the callers.
        inner.pending.extract_if((session, 0)..=(session, u64::MAX), |_, _| true).for_each(drop);
    }

    /// Passes an answer to the caller, if it still waits.
    pub fn deliver(&self, session: SessionKey, number: u64, answer: Answer) {
        if let Some(caller) = self.lock().pending.remove(&(session, number)) {
            let _ = caller.send(answer);
        }
    }

    fn send(&self, session: SessionKey, query: impl FnOnce(u64) -> Query) -> Option<oneshot::Receiver<Answer>> {
        let mut inner = self.lock();
        inner.pending.retain(|_, caller| !caller.is_closed());
        inner.last_number += 1;
        let number = inner.last_number;
        inner.sessions.get(&session)?.try_send(Ok(message(query(number)))).ok()?;
        let (caller, answer) = oneshot::channel();
        inner.pending.insert((session, number), caller);
        Some(answer)
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
