//! The leader's task that works through the receivers' queues.
//!
//! CRASH: a message is sent before its delivery is logged. The next leader may send it again, with the same id.

use std::collections::BTreeMap;
use std::time::Duration;

use reqwest::header::CONTENT_TYPE;
use rollcall_ident::{Feature, Revision, UserName};
use rollcall_rollout::{
    Command, Event, MessageFormat, MessageId, NotifyCommand, Receiver, Refusal, State, Subscription,
};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::mailing::{Mailing, Next, in_words};
use super::reaction::Reaction;
use super::secrets::signature;
use super::{Payload, Secrets};
use crate::consensus::proposals::propose;
use crate::consensus::raft::{Consensus, View};
use crate::consensus::storage::HistoryError;
use crate::duties::outbound::{self, Destination, Failed, MailFailure, MailRoute, REQUEST_TIMEOUT};
use crate::host::environment::{random_id, wall_clock};

/// BOUND: the pause after a failed attempt. It doubles up to the second.
pub(super) const FIRST_PAUSE: Duration = Duration::from_millis(500);
pub(super) const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// The pause after a mail server has refused the login, the sender or all recipients. Many lock out a client that insists.
pub(super) const REFUSED_ROUTE_PAUSE: Duration = Duration::from_hours(1);

/// BOUND: the read that confirms this peer's leadership.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// A receiver's settings. When they change, its task starts again, which ends any pause.
type Settings = (Subscription, Revision);

fn has_settings(receiver: &Receiver, (subscription, changed_revision): &Settings) -> bool {
    receiver.subscription == *subscription && receiver.changed_revision == *changed_revision
}

/// Runs one task for each receiver.
pub async fn send_all(consensus: Consensus) {
    let mut applied = consensus.applied();
    let mut tasks = JoinSet::new();
    let mut running: BTreeMap<UserName, (Settings, AbortHandle)> = BTreeMap::new();
    loop {
        let is_running = |(name, receiver): (&UserName, &Receiver)| {
            running.get(name).is_some_and(|(settings, _)| has_settings(receiver, settings))
        };
        let has_changed =
            |state: &State| state.receivers().len() != running.len() || !state.receivers().iter().all(is_running);
        if !applied.wait_until(has_changed).await {
            return;
        }
        let view = applied.current();
        let is_gone = |name: &UserName, (settings, _): &mut (Settings, AbortHandle)| {
            view.state.receivers().get(name).is_none_or(|receiver| !has_settings(receiver, settings))
        };
        running.extract_if(.., is_gone).for_each(|(_, (_, task))| task.abort());
        while tasks.try_join_next().is_some() {}
        for (name, receiver) in view.state.receivers().iter() {
            running.entry(name.clone()).or_insert_with(|| {
                let sender = Sender { consensus: consensus.clone(), name: name.clone(), failures: None, mailing: None };
                ((receiver.subscription.clone(), receiver.changed_revision), tasks.spawn(sender.run()))
            });
        }
    }
}

/// Works through one receiver's queue.
struct Sender {
    consensus: Consensus,
    name: UserName,
    failures: Option<Failures>,
    /// For mail, from the first attempt on.
    mailing: Option<Mailing>,
}

/// This leader's failed attempts at one message.
struct Failures {
    message: MessageId,
    count: u32,
    last_problem: String,
}

impl Sender {
    async fn run(mut self) {
        let mut applied = self.consensus.applied();
        let mut pause = FIRST_PAUSE;
        while applied.wait_until(|state| next_message(state, &self.name).is_some()).await {
            match self.send_next().await {
                Ok(()) => pause = FIRST_PAUSE,
                Err(not_before) => {
                    sleep(with_jitter(pause)).await;
                    sleep_until(not_before).await;
                    pause = (pause * 2).min(LONGEST_PAUSE);
                }
            }
        }
    }

    /// Makes one attempt, and logs the result. The error is the earliest time for the next attempt.
    async fn send_next(&mut self) -> Result<(), Instant> {
        // A deposed leader must not repeat a message after its successor has sent later ones.
        let view = self.consensus.read(Instant::now() + READ_TIMEOUT).await.map_err(|_| Instant::now())?;
        let Some((receiver, message)) = next_message(&view.state, &self.name) else { return Ok(()) };
        let name = self.name.clone();
        let payload = match read_payload(&self.consensus, &view.state, message).await {
            Ok(Some(payload)) => payload,
            Ok(None) => return self.log(NotifyCommand::NoteMissed { name, message }).await,
            Err(error) => return self.react(&view, receiver, message, &error.to_string().into(), Duration::ZERO).await,
        };
        let Subscription { format, key, sealed, .. } = &receiver.subscription;
        let sent = match Secrets::load(&self.consensus, name.as_str(), *key, sealed).await {
            Ok(Secrets::Web { destination, signing_key }) => {
                post(&destination, &signing_key, *format, &payload, REQUEST_TIMEOUT).await
            }
            Ok(Secrets::Mail(route)) => return Box::pin(self.mail_next(&view, receiver, &route, &payload)).await,
            Err(problem) => Err(problem.into()),
        };
        match sent {
            Ok(()) => self.log(NotifyCommand::NoteDelivered { name, message }).await,
            Err(failed) => self.react(&view, receiver, message, &failed, age_of(&payload)).await,
        }
    }

    /// `first` is the first mail of the queue. Some recipients may be at a later one.
    async fn mail_next(
        &mut self,
        view: &View,
        receiver: &Receiver,
        route: &MailRoute,
        first: &Payload,
    ) -> Result<(), Instant> {
        let queue = Vec::from_iter(receiver.queue.keys().copied());
        let mailing = self
            .mailing
            .get_or_insert_with(|| Mailing::new(route.addresses(), receiver.recipients.clone(), Instant::now()));
        mailing.forget_before(queue[0]);
        let (message, to) = match mailing.next(&queue, Instant::now()) {
            Next::Send(message, to) => (message, to),
            Next::Remove => return self.log_recipients(view, receiver, &queue).await,
            Next::WaitUntil(due) => {
                let queued_count = |state: &State| state.receivers().get(&self.name).map(|now| now.queued_count);
                let mut applied = self.consensus.applied();
                let new_mail = applied.wait_until(|state| queued_count(state) != Some(receiver.queued_count));
                drop(timeout_at(due, new_mail).await);
                return Ok(());
            }
        };
        let Ok(Some(payload)) = read_payload(&self.consensus, &view.state, message).await else {
            // The history drops the first mail first, so the next attempt finds out why.
            return Err(Instant::now());
        };
        let sent = route.send(&to, |mail| payload.complete_mail(mail, route.domain())).await;
        let noted = sent.and_then(|refusals| {
            if !refusals.is_empty() {
                tracing::warn!(receiver = %self.name, %message, problem = %in_words(&refusals), "a recipient is refused");
            }
            let now = Instant::now();
            mailing.note(message, mailing.counted_age(age_of(&payload), now), &to, &refusals, now)
        });
        match noted {
            Ok(()) => {}
            Err(MailFailure::BodyRefused(failed)) => mailing.abandon(message, failed.to_string()),
            Err(MailFailure::Transient(failed)) => {
                let age = mailing.counted_age(age_of(first), Instant::now());
                return self.react(view, receiver, queue[0], &failed, age).await;
            }
            Err(MailFailure::RouteRefused(failed)) => {
                mailing.note_refused_route(Instant::now());
                let failed = Failed { retry_after: REFUSED_ROUTE_PAUSE, ..failed };
                // The mail is kept, however old it is.
                return self.react(view, receiver, queue[0], &failed, Duration::ZERO).await;
            }
        }
        self.log_recipients(view, receiver, &queue).await
    }

    /// Logs how far the recipients have got, and removes the first mail if nobody waits for it.
    async fn log_recipients(&self, view: &View, receiver: &Receiver, queue: &[MessageId]) -> Result<(), Instant> {
        let mailing = self.mailing.as_ref().expect("the caller has made it");
        let message = queue[0];
        let is_settled = mailing.is_settled(message);
        let recipients = mailing.to_record(queue.get(usize::from(is_settled)).copied());
        let name = self.name.clone();
        let based_on = view.revision;
        let is_news = recipients != receiver.recipients || receiver.failure.is_some();
        if is_news && view.state.has(Feature::MailDelivery) {
            self.log(NotifyCommand::NoteRecipients { name: name.clone(), recipients, based_on }).await?;
        }
        match mailing.why_abandoned(message).cloned() {
            Some(problem) => {
                tracing::warn!(receiver = %name, %message, problem, "dropping a message that a receiver does not take");
                self.log(NotifyCommand::NoteDropped(Refusal { name, message, problem, based_on })).await
            }
            None if is_settled => self.log(NotifyCommand::NoteDelivered { name, message }).await,
            None => Ok(()),
        }
    }

    async fn react(
        &mut self,
        view: &View,
        receiver: &Receiver,
        message: MessageId,
        failed: &Failed,
        age: Duration,
    ) -> Result<(), Instant> {
        let name = self.name.clone();
        let problem = failed.to_string();
        let earlier = self.failures.take().filter(|failures| failures.message == message);
        let count = earlier.as_ref().map_or(1, |failures| failures.count + 1);
        let is_repeated = earlier.is_some_and(|failures| failures.last_problem == problem);
        self.failures = Some(Failures { message, count, last_problem: problem.clone() });

        let refusal = Refusal { name: name.clone(), message, problem: problem.clone(), based_on: view.revision };
        let wait = match Reaction::to(failed, receiver.subscription.format, count, age) {
            Reaction::Retry => failed.retry_after,
            Reaction::Drop => {
                tracing::warn!(receiver = %name, %message, problem, "dropping a message that a receiver does not take");
                self.log(NotifyCommand::NoteDropped(refusal)).await?;
                return if failed.retry_after.is_zero() { Ok(()) } else { Err(Instant::now() + failed.retry_after) };
            }
            Reaction::Disable => {
                tracing::warn!(receiver = %name, problem, "disabling a receiver that wants no more messages");
                return self.log(NotifyCommand::NoteDisabled(refusal)).await;
            }
        };
        let not_before = Instant::now() + wait;
        // An idle cluster with a dead receiver writes nothing. An answer's words may hold a request id, so new words
        // count only once they are repeated.
        let is_news = receiver
            .failure
            .as_ref()
            .is_none_or(|(_, known)| *known != problem && (is_repeated || !known.starts_with(&failed.cause)));
        if is_news {
            tracing::warn!(receiver = %name, problem, "a receiver takes no messages; retrying");
            self.log(NotifyCommand::NoteFailure { name, message, problem }).await.map_err(|_| not_before)?;
        }
        Err(not_before)
    }

    async fn log(&self, note: NotifyCommand) -> Result<(), Instant> {
        propose(&self.consensus, Command::Notify(Box::new(note))).await.map(drop).ok_or_else(Instant::now)
    }
}

fn next_message<'a>(state: &'a State, name: &UserName) -> Option<(&'a Receiver, MessageId)> {
    let receiver = state.receivers().get(name).filter(|receiver| !receiver.is_disabled)?;
    Some((receiver, *receiver.queue.first()?.0))
}

/// Up to a quarter shorter, so that the retries of several receivers on one server spread out.
fn with_jitter(pause: Duration) -> Duration {
    pause - pause * u32::from(random_id().as_bytes()[15]) / 1_024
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

fn age_of(payload: &Payload) -> Duration {
    Duration::from_millis(wall_clock().0.saturating_sub(payload.at.0))
}

/// Makes one attempt past the queue, for a caller who waits for up to `patience`.
///
/// # Errors
/// This peer can't decrypt the URL, or the receiver has not accepted the message for all its recipients.
pub async fn send_test(
    consensus: &Consensus,
    name: &UserName,
    Subscription { format, key, sealed, .. }: &Subscription,
    payload: &Payload,
    patience: Duration,
) -> Result<(), Failed> {
    let route = match Secrets::load(consensus, name.as_str(), *key, sealed).await? {
        Secrets::Web { destination, signing_key } => {
            return post(&destination, &signing_key, *format, payload, patience.min(REQUEST_TIMEOUT)).await;
        }
        Secrets::Mail(route) => route,
    };
    let to = route.addresses();
    let sent = timeout(patience, route.send(&to, |mail| payload.complete_mail(mail, route.domain()))).await;
    let late = |_| format!("it gives no answer within {:.0} s; a real mail waits longer", patience.as_secs_f32());
    let refusals = sent.map_err(late)?.map_err(MailFailure::into_cause)?;
    match to.len() - refusals.len() {
        _ if refusals.is_empty() => Ok(()),
        0 => Err(in_words(&refusals)),
        _ => Err(format!("{}; it has accepted the other recipients", in_words(&refusals)).into()),
    }
}

async fn post(
    destination: &Destination,
    signing_key: &[u8],
    format: MessageFormat,
    payload: &Payload,
    timeout: Duration,
) -> Result<(), Failed> {
    let body = payload.body(format);
    let unix_seconds = wall_clock().0 / 1_000;
    let sent = outbound::send(destination, timeout, |client, url| {
        let mut request = client.post(url).header(CONTENT_TYPE, "application/json").header("webhook-id", &payload.id);
        if let Some(signature) = signature(signing_key, &payload.id, unix_seconds, &body) {
            request = request.header("webhook-timestamp", unix_seconds).header("webhook-signature", signature);
        }
        request.body(body)
    });
    sent.await.map(drop)
}
