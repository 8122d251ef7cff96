//! Runs peers in one process, with real storage and gRPC on loopback. Each has its own runtime, so it can be killed.

#![allow(clippy::unwrap_used, reason = "a test that can't go on panics")]
// Each test binary uses only part of this module.
#![allow(dead_code)]

use std::future::Future;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rollcall_coordinator::init_bare_cluster;
use rollcall_coordinator::raft::{
    Consensus, Leadership, MemberStatus, Observers, Origin, Peer, PeerConfig, ProposeError, Tuning, WriteOutcome,
};
use rollcall_ident::{ChannelName, PeerId, RequestId};
use rollcall_rollout::{Actor, Command, Proposal};
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use tonic::transport::Server;

/// The timeout for every wait, long enough for a slow machine.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// Worker threads per peer.
const WORKERS: usize = 2;

/// Tuning with short elections.
pub fn quick() -> Tuning {
    Tuning {
        leader_timeout_ms: 1_000,
        election_min_ms: 500,
        election_max_ms: 1_000,
        heartbeat_ms: 100,
        ..Tuning::default()
    }
}

/// Tuning with timeouts so long that a busy machine causes no election.
pub fn steady() -> Tuning {
    Tuning { leader_timeout_ms: 60_000, election_min_ms: 60_000, election_max_ms: 90_000, ..quick() }
}

/// All peers take their snapshots at the same entries, however slow the machine is.
pub fn small_snapshots() -> Tuning {
    Tuning { snapshot_every: 20, longest_replay_ms: u64::MAX, keep_entries: 5, purge_batch: 1, ..quick() }
}

/// One peer with its own runtime.
pub struct TestPeer {
    runtime: Option<Runtime>,
    pub peer: Peer,
    pub address: String,
    pub dir: PathBuf,
    tuning: Tuning,
}

impl TestPeer {
    /// Starts a peer from `dir`, on `address` or else on a free port.
    pub async fn start(dir: &Path, address: Option<&str>, tuning: Tuning) -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(WORKERS).enable_all().build().unwrap();
        let (dir, bind) = (dir.to_owned(), address.unwrap_or("127.0.0.1:0").to_owned());
        let data_dir = dir.clone();
        let started = runtime.spawn(async move {
            let listener = bind_soon(&bind).await;
            let address = listener.local_addr().unwrap().to_string();
            let config = PeerConfig {
                data_dir,
                address: address.clone(),
                tuning,
                observers: Observers::default(),
                security: Default::default(),
            };
            let peer = Peer::start(config).await.unwrap();
            let service = peer.peer_service();
            let incoming = tonic::transport::server::TcpIncoming::from(listener).with_nodelay(Some(true));
            tokio::spawn(Server::builder().add_service(service).serve_with_incoming(incoming));
            (peer, address)
        });
        let (peer, address) = started.await.unwrap();
        Self { runtime: Some(runtime), peer, address, dir, tuning }
    }

    /// Stops all of the peer's tasks at once, like SIGKILL.
    pub async fn kill(mut self) -> Stopped {
        let runtime = self.runtime.take().unwrap();
        let stopped = Stopped { address: self.address.clone(), dir: self.dir.clone(), tuning: self.tuning };
        drop(self);
        tokio::task::spawn_blocking(move || runtime.shutdown_timeout(PATIENCE)).await.unwrap();
        stopped
    }

    /// Pauses the peer, like SIGSTOP, until the result is dropped. Its connections stay open.
    pub async fn freeze(&self) -> Vec<std::sync::mpsc::Sender<()>> {
        let mut frozen = Vec::new();
        for _ in 0..WORKERS {
            let (thaw, thawed) = std::sync::mpsc::channel::<()>();
            let (tell, stands) = tokio::sync::oneshot::channel();
            self.begin(async move {
                tell.send(()).unwrap();
                // Deliberately block the worker thread.
                let _ = thawed.recv();
            });
            stands.await.unwrap();
            frozen.push(thaw);
        }
        frozen
    }

    /// Shuts the peer down cleanly.
    pub async fn stop(self) -> Stopped {
        let peer = self.peer.clone();
        self.spawn(async move { peer.shutdown().await }).await;
        self.kill().await
    }

    pub fn consensus(&self) -> Consensus {
        self.peer.consensus().expect("the peer runs")
    }

    pub fn id(&self) -> PeerId {
        self.consensus().peer_id()
    }

    /// Runs on the peer's own runtime.
    pub async fn spawn<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> T {
        self.begin(work).await.unwrap()
    }

    /// As [`spawn`](Self::spawn), without waiting for it.
    pub fn begin<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.runtime.as_ref().unwrap().spawn(work)
    }

    pub async fn propose(&self, proposal: Proposal) -> Result<WriteOutcome, ProposeError> {
        let consensus = self.consensus();
        self.spawn(async move { consensus.propose_until(proposal, Instant::now() + PATIENCE).await }).await
    }

    /// Proposes without retrying.
    pub async fn propose_once(&self, proposal: Proposal) -> Result<WriteOutcome, ProposeError> {
        let consensus = self.consensus();
        self.spawn(async move { consensus.propose(proposal).await }).await
    }

    pub async fn read(&self) -> rollcall_coordinator::raft::View {
        let consensus = self.consensus();
        self.spawn(async move { consensus.read(Instant::now() + PATIENCE).await }).await.unwrap()
    }

    pub async fn members(&self) -> Vec<MemberStatus> {
        let consensus = self.consensus();
        self.spawn(async move { consensus.members().await }).await
    }

    pub fn leadership(&self) -> Option<Leadership> {
        *self.consensus().leadership().borrow()
    }
}

impl Drop for TestPeer {
    fn drop(&mut self) {
        // A blocking shutdown is not allowed inside another runtime.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// A stopped peer whose data directory still exists.
pub struct Stopped {
    pub address: String,
    pub dir: PathBuf,
    tuning: Tuning,
}

impl Stopped {
    pub async fn restart(self) -> TestPeer {
        TestPeer::start(&self.dir, Some(&self.address), self.tuning).await
    }

    /// Starts a peer from another data directory at this peer's address.
    pub async fn restart_with(self, dir: &Path) -> TestPeer {
        TestPeer::start(dir, Some(&self.address), self.tuning).await
    }
}

/// A set of peers and their data directories.
pub struct Cluster {
    pub peers: Vec<TestPeer>,
    pub disks: tempfile::TempDir,
    tuning: Tuning,
}

impl Cluster {
    /// A cluster of `count` peers.
    pub async fn new(count: usize, tuning: Tuning) -> Self {
        let mut cluster = Self::blank(count, tuning).await;
        let others: Vec<_> = cluster.peers[1..].iter().map(|peer| peer.address.clone()).collect();
        let first = cluster.peers[0].peer.clone();
        cluster.peers[0].spawn(async move { init_bare_cluster(&first, &others, origin()).await }).await.unwrap();
        cluster.await_leader().await;
        cluster
    }

    /// `count` peers without a cluster.
    pub async fn blank(count: usize, tuning: Tuning) -> Self {
        let mut cluster = Self { peers: Vec::new(), disks: tempfile::tempdir().unwrap(), tuning };
        for _ in 0..count {
            cluster.start_blank().await;
        }
        cluster
    }

    /// Starts another uninitialised peer and returns its address.
    pub async fn start_blank(&mut self) -> String {
        let dir = self.new_disk();
        let peer = TestPeer::start(&dir, None, self.tuning).await;
        let address = peer.address.clone();
        self.peers.push(peer);
        address
    }

    pub fn new_disk(&self) -> PathBuf {
        let used = std::fs::read_dir(self.disks.path()).unwrap().count();
        let dir = self.disks.path().join(format!("disk-{used}"));
        std::fs::create_dir(&dir).unwrap();
        dir
    }

    /// Waits until all running peers agree on a running leader. Returns its index in `peers`.
    pub async fn await_leader(&mut self) -> usize {
        let leader = eventually("all peers see the same leader", || {
            let seen: Vec<_> =
                self.peers.iter().map(|peer| peer.leadership().map(|now| (now.peer, now.term))).collect();
            let (leader, term) = seen[0]?;
            let place = self.peers.iter().position(|peer| peer.id() == leader)?;
            let ready = self.peers[place].leadership().is_some_and(|now| now.is_me);
            (ready && seen.iter().all(|other| *other == Some((leader, term)))).then_some(place)
        });
        leader.await
    }

    pub async fn add(&self, via: usize, address: &str) -> Result<PeerId, rollcall_coordinator::raft::MembershipError> {
        let (consensus, address) = (self.peers[via].consensus(), address.to_owned());
        self.peers[via].spawn(async move { consensus.add_peer(&address, origin()).await }).await
    }

    pub async fn remove(&self, via: usize, peer: PeerId) -> Result<(), rollcall_coordinator::raft::MembershipError> {
        let consensus = self.peers[via].consensus();
        self.peers[via].spawn(async move { consensus.remove_peer(peer, origin()).await }).await
    }
}

pub fn origin() -> Origin {
    Origin {
        actor: Actor(String::from("test")),
        reason: Some(String::from("a test")),
        proof: rollcall_rollout::Proof::Claimed,
    }
}

/// An observable write that creates a channel.
pub fn write(name: &str) -> Proposal {
    let channel: ChannelName = name.parse().unwrap();
    Proposal { actor: origin().actor, reason: None, ..Proposal::internal(Command::CreateChannel { channel }) }
}

pub fn write_with_id(name: &str, id: &str) -> Proposal {
    Proposal { request_id: Some(id.parse::<RequestId>().unwrap()), ..write(name) }
}

pub fn has_channel(view: &rollcall_coordinator::raft::View, name: &str) -> bool {
    view.state.channels().contains_key(&name.parse::<ChannelName>().unwrap())
}

/// Polls until `look` returns a value.
pub async fn eventually<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(seen) = look() {
            return seen;
        }
        assert!(Instant::now() < deadline, "not within {PATIENCE:?}: {what}");
        sleep(Duration::from_millis(5)).await;
    }
}

/// Like [`eventually`], with an async check.
pub async fn eventually_async<T, F: Future<Output = Option<T>>>(what: &str, mut ask: impl FnMut() -> F) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(seen) = ask().await {
            return seen;
        }
        assert!(Instant::now() < deadline, "not within {PATIENCE:?}: {what}");
        sleep(Duration::from_millis(5)).await;
    }
}

/// An address that refuses connections. Its port stays bound, so no other test can get it.
pub fn unused_address() -> String {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((std::net::Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    Box::leak(Box::new(socket)).local_addr().unwrap().to_string()
}

/// Binds with retries, because a killed peer's port may briefly stay in use.
async fn bind_soon(address: &str) -> TcpListener {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match TcpListener::bind(address).await {
            Ok(listener) => return listener,
            Err(error) if Instant::now() > deadline => panic!("can't bind {address}: {error}"),
            Err(_) => sleep(Duration::from_millis(5)).await,
        }
    }
}

/// Prints the peers' logs as selected by `RUST_LOG`.
pub fn logs() {
    let filter = tracing_subscriber::EnvFilter::from_default_env();
    let _ = tracing_subscriber::fmt().with_env_filter(filter).with_test_writer().try_init();
}
