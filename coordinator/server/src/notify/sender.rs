//! The leader's task that works through the receivers' queues.
//!
//! CRASH: a message is sent before its delivery is logged. The next leader may send it again, with the same id.

use std::collections::BTreeMap;
use std::time::Duration;

use rollcall_ident::UserName;
use rollcall_rollout::{Command, Event, MessageId, NotifyCommand, State, Subscription};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, sleep_until};

use super::post::{Undelivered, post};
use super::{Destination, Payload, keys};
use crate::leader::propose;
use crate::raft::Consensus;
use crate::storage::HistoryError;

/// BOUND: the pause after a failed attempt. It doubles up to the second.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// BOUND: the read that confirms this peer's leadership.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs one task for each receiver.
pub async fn send_all(consensus: Consensus) {
    let (mut applied, mut tasks) = (consensus.applied(), JoinSet::new());
    let mut running: BTreeMap<UserName, (Subscription, AbortHandle)> = BTreeMap::new();
    loop {
        let is_running = |name: &UserName, subscription: &Subscription| {
            running.get(name).is_some_and(|(known, _)| known == subscription)
        };
        let has_changed = |state: &State| {
            let receivers = state.receivers();
            receivers.len() != running.len() || receivers.iter().any(|(name, it)| !is_running(name, &it.subscription))
        };
        if !applied.wait_until(has_changed).await {
            return;
        }
        let view = applied.current();
        let is_gone = |name: &UserName, (known, _): &mut (Subscription, AbortHandle)| {
            view.state.receivers().get(name).is_none_or(|receiver| receiver.subscription != *known)
        };
        running.extract_if(.., is_gone).for_each(|(_, (_, task))| task.abort());
        while tasks.try_join_next().is_some() {}
        for (name, receiver) in view.state.receivers().iter() {
            let start = || (receiver.subscription.clone(), tasks.spawn(send_queue(consensus.clone(), name.clone())));
            running.entry(name.clone()).or_insert_with(start);
        }
    }
}

async fn send_queue(consensus: Consensus, name: UserName) {
    let (mut applied, mut pause) = (consensus.applied(), FIRST_PAUSE);
    while applied.wait_until(|state| state.receivers().get(&name).is_some_and(|it| !it.queue.is_empty())).await {
        match send_first(&consensus, &name).await {
            Ok(()) => pause = FIRST_PAUSE,
            Err(not_before) => {
                sleep(pause).await;
                sleep_until(not_before).await;
                pause = (pause * 2).min(LONGEST_PAUSE);
            }
        }
    }
}

/// Sends the first message of the queue, and logs the result. The error is the earliest time for the next attempt.
async fn send_first(consensus: &Consensus, name: &UserName) -> Result<(), Instant> {
    // A deposed leader must not repeat a message after its successor has sent later ones.
    let view = consensus.read(Instant::now() + READ_TIMEOUT).await.map_err(|_| Instant::now())?;
    let Some(receiver) = view.state.receivers().get(name) else { return Ok(()) };
    let Some((&message, _)) = receiver.queue.first() else { return Ok(()) };
    let log = async |note| propose(consensus, Command::Notify(Box::new(note))).await.map(drop).ok_or_else(Instant::now);
    let sent = match read_payload(consensus, &view.state, message).await {
        Ok(Some(payload)) => deliver(consensus, name, &receiver.subscription, &payload).await,
        Ok(None) => return log(NotifyCommand::NoteMissed { name: name.clone(), message }).await,
        Err(error) => Err(error.to_string().into()),
    };
    let Err(Undelivered { problem, retry_after }) = sent else {
        return log(NotifyCommand::NoteDelivered { name: name.clone(), message }).await;
    };
    let not_before = Instant::now() + retry_after;
    // Only the first failure is logged, so that an idle cluster with a dead receiver writes nothing.
    if receiver.failure.is_none() {
        tracing::warn!(receiver = %name, problem, "a receiver takes no messages; retrying");
        log(NotifyCommand::NoteFailure { name: name.clone(), message, problem }).await.map_err(|_| not_before)?;
    }
    Err(not_before)
}

/// `None` if the history no longer has the notice.
async fn read_payload(consensus: &Consensus, state: &State, id: MessageId) -> Result<Option<Payload>, HistoryError> {
    let history = consensus.history();
    // The history lags slightly behind the state.
    let _ = history.subscribe().wait_for(|bounds| bounds.applied >= id.revision).await.is_ok();
    let page = match history.read(id.revision, 1).await {
        Err(HistoryError::Compacted { .. }) => return Ok(None),
        page => page?,
    };
    let record = page.records.first().map(|chained| &chained.record).filter(|record| record.revision == id.revision);
    Ok(record.and_then(|record| {
        let notice = record.events.iter().filter_map(Event::notice).nth(id.index as usize)?;
        Some(Payload::of(consensus.cluster_id(), id, record, notice, state))
    }))
}

/// Makes one attempt.
///
/// # Errors
/// This peer can't decrypt the URL, or the receiver has not accepted the message.
pub async fn deliver(
    consensus: &Consensus,
    name: &UserName,
    subscription: &Subscription,
    payload: &Payload,
) -> Result<(), Undelivered> {
    let key = keys::load(consensus, subscription.key).await.map_err(|error| error.to_string())?;
    let destination = key.and_then(|key| Destination::open(&key, name, &subscription.sealed));
    let lacks_key = || format!("peer {} lacks the key that decrypts its URL", consensus.peer_id());
    post(&destination.ok_or_else(lacks_key)?, &payload.id, payload.body(subscription.format)).await
}
