//! Chooses the peer for each attempt of a call, and decides when the call gives up.

use std::time::{Duration, Instant};

use tracing::debug;

use super::Client;
use super::attempt::Attempt;
use super::attempts::Attempts;
use super::request::ApiRequest;
use super::status::{AttemptError, AttemptFailure};
use crate::input::failure::Failure;
use crate::input::write::new_request_id;

const FIRST_BACKOFF: Duration = Duration::from_millis(50);
pub const LONGEST_BACKOFF: Duration = Duration::from_secs(1);

/// The progress of one call. Each round tries every peer once, and begins with the preferred one.
pub struct Retries<'a> {
    client: &'a Client,
    attempts: Attempts,
    /// The peer of the current attempt.
    peer_index: usize,
    /// The peer with which this round began.
    first_index: usize,
    attempt_started_at: Instant,
    may_renew_id: bool,
    /// The pause after this round.
    backoff: Duration,
}

impl<'a> Retries<'a> {
    pub fn new(client: &'a Client) -> Self {
        let first_index = client.preferred();
        Self {
            client,
            attempts: Attempts::new(client),
            peer_index: first_index,
            first_index,
            attempt_started_at: Instant::now(),
            may_renew_id: !client.has_request_id,
            backoff: FIRST_BACKOFF,
        }
    }

    /// Connects to the next peer that accepts a connection.
    pub async fn connect(&mut self, request: &mut dyn ApiRequest) -> Result<Attempt<'a>, Failure> {
        loop {
            self.attempt_started_at = Instant::now();
            match Attempt::connect(self.client, self.peer_index, self.attempts.remaining(), request).await {
                Ok(attempt) => return Ok(attempt),
                Err(failed_attempt) => self.go_on_after(failed_attempt, request).await?,
            }
        }
    }

    /// Makes the client's next call start with the peer of the current attempt.
    pub fn prefer_this_peer(&self) {
        self.client.prefer(self.peer_index);
    }

    /// Moves to the next peer, after a pause if the round is over. Returns an error if the call ends here.
    pub async fn go_on_after(
        &mut self,
        failed_attempt: AttemptFailure,
        request: &mut dyn ApiRequest,
    ) -> Result<(), Failure> {
        self.note(failed_attempt, request)?;
        if self.attempts.remaining().is_zero() {
            return Err(self.give_up(request));
        }
        self.peer_index = (self.peer_index + 1) % self.client.peers.len();
        if self.peer_index != self.first_index {
            return Ok(());
        }
        if self.attempts.are_all_final(self.client.wait_for_peers) {
            return Err(self.give_up(request));
        }
        if let Some(refusal) = self.attempts.all_blank() {
            return Err(refusal);
        }
        tokio::time::sleep(self.backoff.min(self.attempts.remaining())).await;
        self.backoff = (self.backoff * 2).min(LONGEST_BACKOFF);
        self.first_index = self.client.preferred();
        self.peer_index = self.first_index;
        Ok(())
    }

    fn note(&mut self, failed_attempt: AttemptFailure, request: &mut dyn ApiRequest) -> Result<(), Failure> {
        match failed_attempt {
            AttemptFailure::Final(failure) => {
                self.prefer_this_peer();
                return Err(failure);
            }
            // This machine's clock is behind. A new id is safe only if no earlier attempt can have been applied.
            AttemptFailure::IdTooOld(leader_time, refusal) => match request.request_id() {
                Some(id) if self.may_renew_id && !self.attempts.may_have_applied => {
                    *id = new_request_id(leader_time);
                    self.may_renew_id = false;
                }
                _ => return Err(refusal),
            },
            AttemptFailure::Retry(error) => {
                debug!(peer = %self.client.peers[self.peer_index].address, ?error, "no answer");
                let was_sending = request.is_transfer() && self.attempt_started_at.elapsed() > LONGEST_BACKOFF;
                if was_sending && !matches!(error, AttemptError::Unreachable(_)) {
                    self.attempts.restart_after_transfer(self.client.timeout);
                }
                self.attempts.note(self.peer_index, error);
            }
        }
        Ok(())
    }

    fn give_up(&self, request: &mut dyn ApiRequest) -> Failure {
        self.attempts.give_up(self.client, request.request_id().map(|id| id.as_str()))
    }
}
