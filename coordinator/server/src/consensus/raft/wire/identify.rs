//! Asks a peer for its identity, and waits for a peer that is still starting.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::client::{CallError, Lane, PeerClient};
use super::messages::{BodyV1, IdentityV1, RefusalV1, ReplyV1};

/// BOUND: one query.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// BOUND: the wait for a starting peer to listen. The CLI's default timeout is ten seconds.
const STARTUP_WAIT: Duration = Duration::from_secs(5);

/// The pause between connection attempts.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Returns the peer's identity, or a message for the operator.
pub async fn identify(client: &PeerClient) -> Result<IdentityV1, String> {
    let deadline = Instant::now() + STARTUP_WAIT;
    loop {
        match client.call(Lane::Control, BodyV1::Identify, QUERY_TIMEOUT).await {
            Ok(ReplyV1::Identity(identity)) => return Ok(identity),
            Ok(other) => return Err(client.unexpected(&other).to_string()),
            Err(error @ CallError::Refused { refusal: RefusalV1::NotAdmitted { .. }, .. }) => {
                return Err(error.to_string());
            }
            Err(error) if error.is_unsent() && Instant::now() + RETRY_PAUSE < deadline => sleep(RETRY_PAUSE).await,
            Err(error) => return Err(error.to_string()),
        }
    }
}
