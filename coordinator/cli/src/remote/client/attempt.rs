//! One attempt of a call, at one peer.

use std::time::Duration;

use rollcall_proto::ANSWER_LIMIT_HEADER;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{Request, Status};

use super::Client;
use super::call::Call;
use super::request::ApiRequest;
use super::services::LARGEST_ANSWER;
use super::status::{AttemptError, AttemptFailure, classify};
use crate::input::transport::Transport;

/// BOUND: the wait for a silent peer before the next one is tried.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);

/// A connection on which one request may be sent.
pub struct Attempt<'a> {
    client: &'a Client,
    peer_index: usize,
    channel: Channel,
    /// The request's timeout, bearer key and limit for the answer.
    metadata: MetadataMap,
    time_limit: Duration,
}

impl<'a> Attempt<'a> {
    /// Connects to the client's peer at `index`.
    pub async fn connect(
        client: &'a Client,
        index: usize,
        remaining: Duration,
        request: &dyn ApiRequest,
    ) -> Result<Self, AttemptFailure> {
        let has_another = client.peers.len() > 1 && !request.is_slow();
        let time_limit = if has_another { ATTEMPT_TIMEOUT } else { client.timeout }.min(remaining);
        let channel = match client.peers[index].connect(&client.transport, time_limit).await {
            Ok(channel) => channel,
            Err(AttemptError::Fatal(failure)) => return Err(AttemptFailure::Final(failure)),
            Err(error) => return Err(AttemptFailure::Retry(error)),
        };
        let time_limit = if request.is_transfer() { Duration::MAX } else { time_limit };
        let mut headers = Request::new(());
        if time_limit < Duration::MAX {
            headers.set_timeout(time_limit);
        }
        if let Transport::Key(_, Some(bearer)) = &client.transport {
            headers.metadata_mut().insert("authorization", bearer.clone());
        }
        headers.metadata_mut().insert(ANSWER_LIMIT_HEADER, LARGEST_ANSWER.into());
        let (metadata, ..) = headers.into_parts();
        Ok(Self { client, peer_index: index, channel, metadata, time_limit })
    }

    /// Sends the request and waits for its response.
    pub async fn send(self, call: &mut dyn Call) -> Result<(), AttemptFailure> {
        let answer = tokio::time::timeout(self.time_limit, call.send(self.channel, self.metadata)).await;
        let answer = answer.map_err(|_| AttemptFailure::Retry(AttemptError::Silent))?;
        self.client.learn_peers(self.peer_index, answer.as_ref().unwrap_or_else(Status::metadata));
        answer.map(drop).map_err(classify)
    }
}
