//! A client of the public gRPC API that skips peers which do not answer.

use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use rollcall_proto::v1;
use rollcall_proto::v1::cluster_service_client::ClusterServiceClient;
use rollcall_proto::v1::group_service_client::GroupServiceClient;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;
use rollcall_proto::v1::token_service_client::TokenServiceClient;
use rollcall_tls::Connector;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

/// BOUND: one attempt at one peer. A call may have to wait for an election.
const CALL_WITHIN: Duration = Duration::from_secs(5);

/// BOUND: an answer with all steps of a rollout. With gRPC's default of 4 MiB, the peer abridges those of 10,000 members.
const WHOLE_ROLLOUT_BYTES: usize = 64 << 20;

/// BOUND: all attempts of one call. A leader change can take several seconds.
const TRIES_WITHIN: Duration = Duration::from_secs(30);

/// BOUND: unread states. The watch task blocks when the queue is full.
const WATCH_QUEUE: usize = 64;

/// A lazy channel to one peer, by TLS if there is a connector.
pub fn channel(address: &str, tls: Option<&Connector>) -> Result<Channel> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .with_context(|| format!("{address} is no address"))?
        .connect_timeout(Duration::from_secs(if tls.is_some() { 5 } else { 1 }))
        .http2_keep_alive_interval(Duration::from_secs(2))
        .keep_alive_timeout(Duration::from_secs(2));
    Ok(tls.map_or_else(|| endpoint.connect_lazy(), |tls| tls.channel(&endpoint)))
}

/// A client of all peers.
#[derive(Debug, Clone)]
pub struct Api {
    channels: Vec<Channel>,
}

impl Api {
    /// A client of an open cluster. It connects lazily, so the first call discovers unreachable peers.
    pub fn new(endpoints: &[String]) -> Result<Self> {
        Self::with_tls(endpoints, None)
    }

    /// Like [`Self::new`], by TLS if there is a connector.
    pub fn with_tls(endpoints: &[String], tls: Option<&Connector>) -> Result<Self> {
        Ok(Self { channels: endpoints.iter().map(|address| channel(address, tls)).collect::<Result<_>>()? })
    }

    /// A client that uses existing channels, one for each peer.
    pub fn with_channels(channels: Vec<Channel>) -> Self {
        Self { channels }
    }

    /// The group's active or else latest rollout, or the one with this id.
    pub async fn rollout(&self, group: &str, rollout_id: &str) -> Result<v1::GetRolloutResponse> {
        let request = v1::GetRolloutRequest {
            rollout_id: rollout_id.to_owned(),
            group: if rollout_id.is_empty() { group.to_owned() } else { String::new() },
            options: None,
        };
        self.call(async |channel| {
            let mut request = within(request.clone());
            request.metadata_mut().insert(rollcall_proto::ANSWER_LIMIT_HEADER, WHOLE_ROLLOUT_BYTES.into());
            RolloutServiceClient::new(channel).max_decoding_message_size(WHOLE_ROLLOUT_BYTES).get(request).await
        })
        .await
    }

    /// What `explain` says about a group, a rollout or a node, one cause a line.
    pub async fn explain(&self, subject: &str) -> Result<String> {
        let request = v1::ExplainRequest { subject: subject.to_owned(), options: None };
        let chain = self
            .call(async |channel| RolloutServiceClient::new(channel).explain(within(request.clone())).await)
            .await?
            .chain;
        Ok(chain.iter().map(|cause| format!("{}: {} ({})\n", cause.subject, cause.text, cause.reason)).collect())
    }

    /// Makes a cluster of the first peer and `others`.
    pub async fn init_cluster(&self, others: &[String]) -> Result<()> {
        let request = v1::InitClusterRequest { peers: others.to_vec(), options: None };
        let first = self.channels.first().context("there is no peer")?.clone();
        ClusterServiceClient::new(first).init(request).await?;
        Ok(())
    }

    /// Declares a group.
    pub async fn apply_group(&self, spec: v1::GroupSpec) -> Result<()> {
        let request = v1::ApplyGroupRequest { spec: Some(spec), options: None };
        let _: v1::ApplyGroupResponse =
            self.call(async |channel| GroupServiceClient::new(channel).apply(within(request.clone())).await).await?;
        Ok(())
    }

    /// A group with its members.
    pub async fn group(&self, name: &str) -> Result<v1::Group> {
        let request = v1::GetGroupRequest { name: name.to_owned(), options: None };
        let answer: v1::GetGroupResponse =
            self.call(async |channel| GroupServiceClient::new(channel).get(within(request.clone())).await).await?;
        answer.group.context("the answer has no group")
    }

    /// Starts a rollout; safe to repeat, because every try carries the same request id.
    pub async fn start_rollout(&self, group: &str, target: &str, request_id: &str) -> Result<v1::Rollout> {
        let request = v1::StartRolloutRequest {
            group: group.to_owned(),
            target: target.to_owned(),
            options: Some(v1::WriteOptions { request_id: request_id.to_owned(), ..Default::default() }),
            ..Default::default()
        };
        let answer: v1::StartRolloutResponse =
            self.call(async |channel| RolloutServiceClient::new(channel).start(within(request.clone())).await).await?;
        answer.rollout.context("the answer to a start has no rollout")
    }

    /// Resumes a paused rollout and returns the revision of the resume.
    pub async fn resume_rollout(&self, rollout_id: &str) -> Result<u64> {
        let request = v1::RolloutVerbRequest { rollout_id: rollout_id.to_owned(), ..Default::default() };
        let answer: v1::RolloutVerbResponse =
            self.call(async |channel| RolloutServiceClient::new(channel).resume(within(request.clone())).await).await?;
        Ok(answer.revision)
    }

    /// The cluster status. With `stale`, the first reachable peer answers from its local state.
    pub async fn cluster(&self, stale: bool) -> Result<v1::ClusterStatusResponse> {
        let request = v1::ClusterStatusRequest { options: Some(v1::ReadOptions { stale }) };
        self.call(async |channel| ClusterServiceClient::new(channel).status(within(request)).await).await
    }

    /// The first peer's local view of the cluster, without retries.
    pub async fn cluster_now(&self) -> Option<v1::ClusterStatusResponse> {
        let request = v1::ClusterStatusRequest { options: Some(v1::ReadOptions { stale: true }) };
        let channel = self.channels.first()?.clone();
        Some(ClusterServiceClient::new(channel).status(within(request)).await.ok()?.into_inner())
    }

    /// The leader's address.
    pub async fn leader_address(&self) -> Result<String> {
        let status = self.cluster(false).await?;
        let leader = status.peers.iter().find(|peer| peer.leader || peer.peer_id == status.leader_peer_id);
        Ok(leader.context("no peer is said to lead")?.address.clone())
    }

    /// The tokens that nodes currently hold.
    pub async fn tokens(&self) -> Result<Vec<v1::Token>> {
        Ok(self.tokens_and_locks().await?.tokens)
    }

    /// The tokens that nodes hold, and the locks that they hold or wait for.
    pub async fn tokens_and_locks(&self) -> Result<v1::ListTokensResponse> {
        let request = v1::ListTokensRequest { options: None };
        self.call(async |channel| TokenServiceClient::new(channel).list(within(request)).await).await
    }

    /// Streams the rollout's current state and each change until it ends. Switches to another peer on failure.
    pub fn watch(&self, rollout_id: &str) -> Watch {
        let (sender, receiver) = mpsc::channel(WATCH_QUEUE);
        let task = tokio::spawn(follow(self.clone(), rollout_id.to_owned(), sender));
        Watch { receiver, task }
    }

    /// Tries the peers in turn until one returns a result or a permanent error.
    async fn call<T>(&self, ask: impl AsyncFn(Channel) -> Result<tonic::Response<T>, Status>) -> Result<T> {
        let deadline = tokio::time::Instant::now() + TRIES_WITHIN;
        let mut latest = None;
        while tokio::time::Instant::now() < deadline {
            for channel in &self.channels {
                match ask(channel.clone()).await {
                    Ok(answer) => return Ok(answer.into_inner()),
                    Err(status) if may_try_again(&status) => latest = Some(status),
                    Err(status) => return Err(anyhow!("{:?}: {}", status.code(), status.message())),
                }
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let latest = latest.map(|status| format!("{:?}: {}", status.code(), status.message())).unwrap_or_default();
        Err(anyhow!("no peer answers within {TRIES_WITHIN:?}; the last said: {latest}"))
    }
}

/// A running watch. Dropping it ends it.
#[derive(Debug)]
pub struct Watch {
    receiver: mpsc::Receiver<v1::GetRolloutResponse>,
    task: JoinHandle<()>,
}

impl Watch {
    /// The next state; `None` after the rollout's end.
    pub async fn next(&mut self) -> Option<v1::GetRolloutResponse> {
        self.receiver.recv().await
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn follow(api: Api, rollout_id: String, sender: mpsc::Sender<v1::GetRolloutResponse>) {
    let mut revision = 0;
    for channel in api.channels.iter().cycle() {
        let request =
            v1::WatchRolloutRequest { rollout_id: rollout_id.clone(), group: String::new(), changes_only: true };
        let opened = RolloutServiceClient::new(channel.clone()).watch(request).await;
        if let Ok(stream) = opened {
            let mut stream = stream.into_inner();
            let mut watched = rollcall_proto::WatchedRollout::default();
            while let Ok(Some(state)) = stream.message().await {
                let state = watched.complete(state).expect("a peer refers only to the steps that it has sent");
                let ended = state.rollout.as_ref().is_some_and(|rollout| rollout.ended_at.is_some());
                // Another peer may start with an older state.
                if state.revision < revision {
                    continue;
                }
                revision = state.revision;
                if sender.send(state).await.is_err() || ended {
                    return;
                }
            }
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

fn within<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(CALL_WITHIN);
    request
}

fn may_try_again(status: &Status) -> bool {
    matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown)
}
