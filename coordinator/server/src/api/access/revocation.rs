//! Ends the connections and streams of callers whose key is revoked or has expired, and of callers without a key when the
//! cluster becomes secure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use rollcall_ident::KeyId;
use rollcall_rollout::Proof;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::Guard;
use super::credential::Credential;
use crate::host::mutex::lock;

/// BOUND: the time that a connection stays open to deliver the reason. It admits no further call.
const CLOSE_DELAY: Duration = Duration::from_secs(1);

/// BOUND: the longest wait for an expiry. Timers don't follow a wall clock that is set forward.
const MAX_WAIT: Duration = Duration::from_mins(10);

/// Closed connections are dropped from the list when it has doubled, but not below this length.
const MIN_PRUNED_LENGTH: usize = 256;

/// A caller that was admitted on a connection.
pub struct Admitted {
    pub(super) credential: Credential,
    reason: OnceLock<Status>,
    ended: CancellationToken,
}

impl Admitted {
    /// Resolves with the reason when the caller loses its access.
    pub(super) async fn ended(self: Arc<Self>) -> Status {
        self.ended.cancelled().await;
        self.reason.get().expect("the reason is set first").clone()
    }

    fn end(&self, reason: Status) {
        self.reason.get_or_init(|| reason);
        self.ended.cancel();
        self.credential.connection.close_after(CLOSE_DELAY);
    }
}

/// A key, if the caller has one, and a connection id.
type CallerId = (Option<KeyId>, u64);

/// All admitted callers of this peer.
#[derive(Default)]
pub struct AdmittedCallers {
    list: Mutex<List>,
    added: Notify,
}

#[derive(Default)]
struct List {
    callers: BTreeMap<CallerId, Arc<Admitted>>,
    /// Callers that [`enforce`] has not seen. Their key may have been revoked just after their check.
    unchecked: BTreeSet<CallerId>,
    prune_at: usize,
}

impl AdmittedCallers {
    /// Returns the entry of this caller on this connection, and adds it the first time.
    pub fn register(&self, credential: Credential) -> Arc<Admitted> {
        let key = if let Proof::Key(key) | Proof::Bearer(key) = credential.proof { Some(key) } else { None };
        let id = (key, credential.connection.id());
        let List { callers, unchecked, prune_at } = &mut *lock(&self.list);
        if let Some(known) = callers.get(&id) {
            return known.clone();
        }
        if callers.len() >= *prune_at {
            callers.retain(|_, caller| !caller.credential.connection.is_closed());
            unchecked.retain(|id| callers.contains_key(id));
            *prune_at = MIN_PRUNED_LENGTH.max(2 * callers.len());
        }
        unchecked.insert(id);
        self.added.notify_one();
        let caller = Admitted { credential, reason: OnceLock::new(), ended: CancellationToken::new() };
        callers.entry(id).or_insert(Arc::new(caller)).clone()
    }
}

/// Checks callers again whenever the answer may have changed. Returns when the peer stops.
pub async fn enforce(guard: Guard) -> Option<()> {
    let consensus = guard.0.peer.running().wait_for(Option::is_some).await.ok()?.clone()?;
    let (admitted, mut applied) = (&guard.0.admitted, consensus.applied());
    let mut before = applied.current();
    let mut next_expiry: Option<Instant> = None;
    loop {
        tokio::select! {
            changed = applied.changed() => drop(changed?),
            () = admitted.added.notified() => {}
            () = sleep_until(next_expiry.unwrap_or_else(Instant::now)), if next_expiry.is_some() => {}
        }
        let (view, due): (_, Vec<_>) = {
            let List { callers, unchecked, .. } = &mut *lock(&admitted.list);
            // ORDER: under the lock, so this state is at least as new as the one that admitted any listed caller.
            let view = applied.current();
            let (access, older) = (view.state.access(), before.state.access());
            let mut due = std::mem::take(unchecked);
            if next_expiry.take_if(|at| *at <= Instant::now()).is_some() || access.mode != older.mode {
                due.extend(callers.keys());
            }
            for key in access.revoked_since(older).map(Some) {
                due.extend(callers.range((key, 0)..=(key, u64::MAX)).map(|(id, _)| id));
            }
            (view, due.iter().filter_map(|id| callers.get(id).cloned()).collect())
        };
        for caller in due {
            match caller.credential.identify(&view.state, guard.now(&consensus, &view), consensus.security()) {
                Ok((_, valid_for)) => {
                    let expiry = valid_for.map(|time| Instant::now() + time.min(MAX_WAIT));
                    next_expiry = next_expiry.into_iter().chain(expiry).min();
                }
                Err(reason) => caller.end(reason),
            }
        }
        before = view;
    }
}
