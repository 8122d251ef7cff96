//! Decides which mail goes to which recipients next, and what a server's reply means for each. It sends and logs nothing.
//!
//! | Reply | To | Result |
//! | --- | --- | --- |
//! | 4xx | one recipient | Its mails wait, for up to three days. The others go on. |
//! | 5xx | one recipient | It misses this mail if another has got it, and is tried again with the next. |
//! | 5xx | every recipient, the login or the sender, also after the text | All mail waits, and is tried hourly. |
//! | 5xx | the mail's text | Nobody else gets this mail. |
//!
//! The time for which all mail has waited does not count towards the three days.

use std::collections::BTreeMap;
use std::time::Duration;

use lettre::Address;
use rollcall_rollout::{MessageId, Recipients, SmtpRefusal};
use tokio::time::Instant;

use super::reaction::RETRY_FOR;
use super::sender::{FIRST_PAUSE, LONGEST_PAUSE, REFUSED_ROUTE_PAUSE};
use crate::duties::outbound::{Failed, MailFailure, Refusals};

/// The leader's copy of a receiver's [`Recipients`]. Below feature level 11 there is no other.
pub(super) struct Mailing {
    addresses: Vec<Address>,
    recipients: Recipients,
    /// For each address that waits after a refusal: its last pause, and the end of that.
    pauses: BTreeMap<String, (Duration, Instant)>,
    /// The last refusal of the route, or else the first attempt. A new leader and a changed receiver know of no earlier one.
    tried_since: Instant,
}

/// What to do about a queue.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// No recipient waits for its first mail.
    Remove,
    Send(MessageId, Vec<Address>),
    /// Only recipients with a pause have mail, and the first pause ends then.
    WaitUntil(Instant),
}

impl Mailing {
    pub fn new(addresses: Vec<Address>, recipients: Recipients, now: Instant) -> Self {
        Self { addresses, recipients, pauses: BTreeMap::new(), tried_since: now }
    }

    /// The server has refused the login, the sender or all recipients.
    pub fn note_refused_route(&mut self, now: Instant) {
        self.tried_since = now;
    }

    /// The part of a mail's age in which it could have been delivered. Only that counts towards giving it up.
    pub fn counted_age(&self, age: Duration, now: Instant) -> Duration {
        age.min(now.saturating_duration_since(self.tried_since))
    }

    /// `queue` is not empty.
    pub fn next(&self, queue: &[MessageId], now: Instant) -> Next {
        if self.is_settled(queue[0]) {
            return Next::Remove;
        }
        let pause_end = |address: &Address| self.pauses.get(&address.to_string()).map_or(now, |(_, end)| *end);
        let awaited = |address: &Address| queue.iter().copied().find(|message| self.awaits(address, *message));
        let due = || self.addresses.iter().filter(|address| pause_end(address) <= now);
        if let Some(message) = due().filter_map(awaited).min() {
            return Next::Send(message, due().filter(|address| awaited(address) == Some(message)).cloned().collect());
        }
        let waiting = self.addresses.iter().filter(|address| awaited(address).is_some());
        Next::WaitUntil(waiting.map(pause_end).min().expect("somebody waits for the first mail"))
    }

    /// Whether no recipient waits for the mail.
    pub fn is_settled(&self, message: MessageId) -> bool {
        !self.addresses.iter().any(|address| self.awaits(address, message))
    }

    fn awaits(&self, address: &Address, message: MessageId) -> bool {
        self.why_abandoned(message).is_none()
            && self.recipients.cursors.get(&address.to_string()).is_none_or(|cursor| *cursor < message)
    }

    pub fn why_abandoned(&self, message: MessageId) -> Option<&String> {
        self.recipients.abandoned.get(&message)
    }

    pub fn abandon(&mut self, message: MessageId, problem: String) {
        self.recipients.abandoned.insert(message, problem);
    }

    /// Notes an attempt at the mail `message` of this `age`, for the addresses `to`.
    ///
    /// # Errors
    /// No recipient has got this mail, so the fault is the receiver's as a whole.
    pub fn note(
        &mut self,
        message: MessageId,
        age: Duration,
        to: &[Address],
        refusals: &Refusals,
        now: Instant,
    ) -> Result<(), MailFailure> {
        let has_arrived =
            refusals.len() < to.len() || self.recipients.cursors.values().any(|cursor| *cursor >= message);
        for address in to.iter().map(ToString::to_string) {
            let refusal = refusals.get(&address);
            self.note_reply(&address, refusal);
            let last_pause = self.pauses.remove(&address).map(|(pause, _)| pause);
            let pause = match refusal.map(SmtpRefusal::is_permanent) {
                Some(true) if !has_arrived => REFUSED_ROUTE_PAUSE,
                Some(false) => last_pause.map_or(FIRST_PAUSE, |last| LONGEST_PAUSE.min(last * 2)),
                None | Some(true) => {
                    self.recipients.cursors.insert(address, message);
                    continue;
                }
            };
            if has_arrived && last_pause.is_some() && age > RETRY_FOR {
                self.abandon(message, refusal_of("a recipient", refusals).to_string());
            }
            self.pauses.insert(address, (pause, now + pause));
        }
        let refused = &self.recipients.refused;
        if has_arrived {
            Ok(())
        } else if refused.values().all(SmtpRefusal::is_permanent) {
            Err(MailFailure::RouteRefused(refusal_of("every recipient", refused)))
        } else {
            Err(MailFailure::Transient(refusal_of("every recipient", refused)))
        }
    }

    /// A reply's words may hold a request id, so only a new code is news. An idle cluster then writes nothing.
    fn note_reply(&mut self, address: &str, refusal: Option<&SmtpRefusal>) {
        let refused = &mut self.recipients.refused;
        match refusal {
            None => drop(refused.remove(address)),
            Some(refusal) if refused.get(address).is_some_and(|known| known.code == refusal.code) => {}
            Some(refusal) => drop(refused.insert(address.to_owned(), refusal.clone())),
        }
    }

    /// What the next leader must know once the queue begins with `first`.
    pub fn to_record(&self, first: Option<MessageId>) -> Recipients {
        let is_queued = |message: &MessageId| first.is_some_and(|first| first <= *message);
        let mut record = self.recipients.clone();
        record.cursors.retain(|_, cursor| is_queued(cursor));
        record.abandoned.retain(|message, _| is_queued(message));
        record
    }

    /// Forgets the mails that have left the queue.
    pub fn forget_before(&mut self, first: MessageId) {
        self.recipients = self.to_record(Some(first));
    }
}

/// Names each refused recipient, for an admin or the peer's log.
pub(super) fn in_words(refusals: &Refusals) -> Failed {
    refusal_of(&Vec::from_iter(refusals.keys().map(String::as_str)).join(", "), refusals)
}

/// Has the reply to the first. Viewers read what the cluster stores, so that names nobody as `whom`.
fn refusal_of(whom: &str, refusals: &Refusals) -> Failed {
    let words = refusals.values().next().map(ToString::to_string).unwrap_or_default();
    Failed { cause: format!("it refuses {whom}"), words, ..Failed::default() }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::Revision;
    use rollcall_rollout::MessageFormat;

    use super::super::reaction::Reaction;
    use super::*;

    const QUEUE: [MessageId; 2] =
        [MessageId { revision: Revision(1), index: 0 }, MessageId { revision: Revision(2), index: 0 }];

    fn mailing() -> Mailing {
        Mailing::new(
            vec!["ann@example.org".parse().unwrap(), "bob@example.org".parse().unwrap()],
            Recipients::default(),
            Instant::now(),
        )
    }

    /// Makes the next attempt. Ann and Bob would get these replies.
    fn attempt(mailing: &mut Mailing, codes: [u16; 2], hours: u64, now: Instant) -> Result<(), MailFailure> {
        let Next::Send(message, to) = mailing.next(&QUEUE, now) else { panic!("nothing is due") };
        let replies =
            mailing.addresses.iter().zip(codes).filter(|(address, code)| to.contains(address) && *code >= 400);
        let refusals = replies.map(|(address, code)| (address.to_string(), SmtpRefusal { code, words: String::new() }));
        mailing.note(message, Duration::from_hours(hours), &to, &refusals.collect(), now)
    }

    #[test]
    fn deferred_recipient_is_given_up_after_three_days() {
        let mut mailing = mailing();
        let now = Instant::now();
        attempt(&mut mailing, [250, 452], 96, now).unwrap();
        attempt(&mut mailing, [250, 452], 0, now).unwrap();
        assert_eq!(mailing.next(&QUEUE, now), Next::WaitUntil(now + FIRST_PAUSE));
        attempt(&mut mailing, [250, 452], 71, now + LONGEST_PAUSE).unwrap();
        assert!(!mailing.is_settled(QUEUE[0]));
        attempt(&mut mailing, [250, 452], 73, now + LONGEST_PAUSE * 2).unwrap();
        assert_eq!(mailing.why_abandoned(QUEUE[0]).unwrap(), "it refuses a recipient: 452");
        assert!(mailing.is_settled(QUEUE[0]) && !mailing.is_settled(QUEUE[1]));
    }

    #[test]
    fn mail_that_has_waited_for_its_route_gets_three_more_days() {
        let mut mailing = mailing();
        let began_at = Instant::now();
        // The mail is four days old at the first attempt.
        let reaction_after = |mailing: &Mailing, hours| {
            let passed = Duration::from_hours(hours);
            let age = mailing.counted_age(Duration::from_hours(96) + passed, began_at + passed);
            Reaction::to(&Failed::default(), MessageFormat::Json, 100, age)
        };
        assert_eq!(reaction_after(&mailing, 1), Reaction::Retry);
        mailing.note_refused_route(began_at + Duration::from_hours(100));
        assert_eq!(reaction_after(&mailing, 171), Reaction::Retry);
        assert_eq!(reaction_after(&mailing, 173), Reaction::Drop);
        assert_eq!(mailing.counted_age(FIRST_PAUSE, began_at + Duration::from_hours(173)), FIRST_PAUSE);
    }

    #[test]
    fn mail_that_nobody_has_got_is_kept_whatever_its_age() {
        let mut mailing = mailing();
        let now = Instant::now();
        assert!(matches!(attempt(&mut mailing, [550, 550], 96, now), Err(MailFailure::RouteRefused(_))));
        let later = now + REFUSED_ROUTE_PAUSE;
        assert_eq!(mailing.next(&QUEUE, now), Next::WaitUntil(later));
        assert_eq!(mailing.next(&QUEUE, later), Next::Send(QUEUE[0], mailing.addresses.clone()));

        // Only Bob's 4xx is repeated soon, and its end does not make Ann's 5xx the receiver's fault.
        assert!(matches!(attempt(&mut mailing, [550, 450], 0, later), Err(MailFailure::Transient(_))));
        assert_eq!(mailing.next(&QUEUE, later + LONGEST_PAUSE), Next::Send(QUEUE[0], mailing.addresses[1..].to_vec()));
        attempt(&mut mailing, [550, 250], 0, later + LONGEST_PAUSE).unwrap();
        attempt(&mut mailing, [550, 250], 0, later + REFUSED_ROUTE_PAUSE).unwrap();
        assert!(mailing.is_settled(QUEUE[0]));
    }
}
