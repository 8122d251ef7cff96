//! What a call has tried, and how much time it has left.

use std::time::{Duration, Instant};

use rollcall_tls::TrustError;

use super::Client;
use super::status::AttemptError;
use crate::input::contexts::Context;
use crate::input::failure::Failure;
use crate::input::transport::Transport;

/// With less time left than this, the deadline counts as reached.
const DEADLINE_TOLERANCE: Duration = Duration::from_millis(20);
/// BOUND: how often a call gets its whole timeout again, because a transfer broke off after it had run for a while.
const MAX_BROKEN_TRANSFERS: usize = 4;

/// A call's deadline and its last error at each peer.
pub struct Attempts {
    deadline: Instant,
    last: Vec<Option<AttemptError>>,
    /// Whether an unanswered attempt may have taken effect.
    pub may_have_applied: bool,
    broken_transfer_count: usize,
}

impl Attempts {
    pub fn new(client: &Client) -> Self {
        let last = client.peers.iter().map(|_| None).collect();
        Self { deadline: Instant::now() + client.timeout, last, may_have_applied: false, broken_transfer_count: 0 }
    }

    /// Records why a peer did not answer. If the deadline cut the attempt short, the peer's earlier error is kept.
    pub fn note(&mut self, index: usize, error: AttemptError) {
        // The client may have learnt this peer during the call.
        self.last.resize_with(self.last.len().max(index + 1), || None);
        self.may_have_applied |= matches!(error, AttemptError::Silent | AttemptError::OutcomeUnknown(_));
        let is_cut_short = matches!(error, AttemptError::Silent) && self.remaining() < DEADLINE_TOLERANCE;
        if self.last[index].is_none() || !is_cut_short {
            self.last[index] = Some(error);
        }
    }

    pub fn restart_after_transfer(&mut self, timeout: Duration) {
        if self.broken_transfer_count < MAX_BROKEN_TRANSFERS {
            self.broken_transfer_count += 1;
            self.deadline = Instant::now() + timeout;
        }
    }

    /// Returns the refusal if every peer has said that it has no cluster.
    pub fn all_blank(&mut self) -> Option<Failure> {
        let is_blank = |error: &Option<AttemptError>| matches!(error, Some(AttemptError::Blank(_)));
        if !self.last.iter().all(is_blank) {
            return None;
        }
        self.last.drain(..).flatten().find_map(|error| match error {
            AttemptError::Blank(refusal) => Some(refusal),
            _ => None,
        })
    }

    pub fn remaining(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    pub fn has_tried(&self, index: usize) -> bool {
        self.last[index].is_some()
    }

    /// Whether each endpoint has failed in a way that makes another attempt pointless.
    pub fn are_all_final(&self, wait_for_peers: bool) -> bool {
        self.last.iter().all(|error| match error {
            Some(AttemptError::NotGrpc | AttemptError::Untrusted(_)) => true,
            Some(AttemptError::ConnectFailed(_)) => !wait_for_peers,
            _ => false,
        })
    }

    /// Explains why the call has failed, peer by peer.
    pub fn give_up(&self, client: &Client, request_id: Option<&str>) -> Failure {
        let mut text = "no peer answered".to_owned();
        if self.remaining() < DEADLINE_TOLERANCE {
            text.push_str(&format!(" within {}", crate::display::output::duration(client.timeout)));
        }
        for (peer, error) in client.peers.iter().zip(&self.last) {
            if let Some(error) = error {
                text.push_str(&format!("\n  {}: {error}", client.label(&peer.address)));
            }
        }
        if let Some(id) = request_id.filter(|_| self.may_have_applied) {
            text.push_str(&format!(
                "\n  it may have been done: for ten minutes, the same command with --request-id {id} tells you the outcome"
            ));
        }
        let has = |is: fn(&AttemptError) -> bool| self.last.iter().flatten().any(is);
        if has(|error| {
            matches!(error, AttemptError::Silent | AttemptError::OutcomeUnknown(_) | AttemptError::Unavailable(_))
        }) {
            return Failure::TimedOut(text);
        }
        if has(|error| matches!(error, AttemptError::Untrusted(_)))
            && !has(|error| matches!(error, AttemptError::NoLeader(_)))
        {
            if let Transport::Context(Context { name, .. }) = &client.transport
                && !has(|error| matches!(error, AttemptError::Untrusted(TrustError::Clock { .. })))
            {
                text.push_str(&format!(
                    "\n  if the cluster of context {name} is gone, run `rollcall context remove {name}`"
                ));
            }
            return Failure::Failed(text.replacen("no peer", "no trusted peer", 1));
        }
        text.push_str(if has(|error| matches!(error, AttemptError::NoLeader(_))) {
            "\n  a majority of the peers must run and see each other: `rollcall cluster status --stale` shows which do, \
             and so does `sudo rollcall cluster status --local` on a peer's machine"
        } else if matches!(client.transport, Transport::Local(_)) {
            "\n  run this on the machine of a running peer; --local=DATA_DIR names its data folder"
        } else if client.lacks_cluster {
            "\n  you are not logged in: run `rollcall login` with an invitation, which `sudo rollcall-coordinator init` prints \
             and an admin makes with `rollcall invite user NAME`\n  for an open cluster, set --endpoints or ROLLCALL_ENDPOINTS"
        } else {
            "\n  check --endpoints or ROLLCALL_ENDPOINTS; --wait-for-peers waits for peers that are starting"
        });
        Failure::Unreachable(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_without_a_login_or_an_endpoint_is_to_log_in() {
        let advice = |lacks_cluster| {
            let client = Client::with_endpoints(&["127.0.0.1:7400".parse().unwrap()], Duration::from_secs(10));
            let client = Client { lacks_cluster, ..client };
            Attempts::new(&client).give_up(&client, None).to_string()
        };
        assert_eq!([true, false].map(|lacks| advice(lacks).contains("run `rollcall login`")), [true, false]);
    }
}
