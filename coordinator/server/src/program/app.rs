//! The composition root: builds the parts of a peer, and starts and stops them in order.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{Stream, StreamExt as _, stream};
use rollcall_proto::v1::authority_service_server::AuthorityServiceServer;
use rollcall_proto::v1::{
    access_service_server::AccessServiceServer, agent_service_server::AgentServiceServer,
    alert_service_server::AlertServiceServer, assignment_service_server::AssignmentServiceServer,
    channel_service_server::ChannelServiceServer, cluster_service_server::ClusterServiceServer,
    enrolment_service_server::EnrolmentServiceServer, event_service_server::EventServiceServer,
    group_service_server::GroupServiceServer, log_service_server::LogServiceServer,
    node_service_server::NodeServiceServer, notification_service_server::NotificationServiceServer,
    package_service_server::PackageServiceServer, rollout_service_server::RolloutServiceServer,
    schedule_service_server::ScheduleServiceServer, store_service_server::StoreServiceServer,
    task_service_server::TaskServiceServer, token_service_server::TokenServiceServer,
    upgrade_service_server::UpgradeServiceServer, view_service_server::ViewServiceServer,
    window_service_server::WindowServiceServer,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::server::NamedService;
use tonic::transport::server::{Connected, Router};
use tower::layer::util::{Identity, Stack};

use rollcall_ident::{MachineId, NodeName};

use crate::api::access::{Guard, MAX_UNAUTHENTICATED_BYTES};
use crate::api::calls::{Api, MAX_ANSWER_BYTES, MAX_REQUEST_BYTES};
use crate::api::http::{self, Page, ViewClients};
use crate::api::listener::{self, LimitedListener, LocalSocket, Port};
use crate::api::services::{Scheduler, Services, report_health};
use crate::consensus::cluster_clock::ClusterClock;
use crate::consensus::raft::{Consensus, Peer, PeerConfig, StartError};
use crate::duties::announce::announce;
use crate::duties::doctor::Doctor;
use crate::duties::metrics::Metrics;
use crate::duties::sessions::{LeaderContact, Sessions};
use crate::duties::{ca, leader, outbound, releases};
use crate::host::open_files::{self, FileBudget};
use crate::host::task::spawn;
use crate::program::advertise::{self, AdvertiseError};
use crate::program::config::Config;

/// BOUND: calls and streams on one connection: a peer forwards the writes of all its sessions over one.
const STREAMS_PER_CONNECTION: u32 = 4_096;

/// BOUND: streams that the peer resets for a caller's protocol errors before it closes the connection. This is hyper's
/// default against RUSTSEC-2024-0003, which tonic turns off.
const ERROR_RESETS_PER_CONNECTION: usize = 1_024;

/// A dead connection is closed after the sum of these two.
const KEEPALIVE_EVERY: Duration = Duration::from_secs(10);
/// During a download a ping waits behind up to 2 MiB of data, which a slow client must read first.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(20);

/// BOUND: the time that open connections get to close during shutdown.
const LINGER: Duration = Duration::from_secs(1);

/// BOUND: a whole shutdown, including the leadership transfer.
const STOP_TIMEOUT: Duration = Duration::from_secs(12);

/// Why a peer failed to start, or stopped.
#[derive(Debug, thiserror::Error)]
pub enum AppError {
    /// Binding a port failed.
    #[error("can't listen at {address} for {what}; is another process there? `{option}` chooses another address")]
    Listen {
        /// The address.
        address: String,
        /// The protocol.
        what: &'static str,
        /// The option that sets the address.
        option: &'static str,
        /// The system's error.
        source: std::io::Error,
    },
    /// The peer has no address to advertise.
    #[error(transparent)]
    Advertise(#[from] AdvertiseError),
    /// Consensus or storage doesn't start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// Reflection can't be built: a defect of the build.
    #[error("the API's descriptors are damaged: {0}")]
    Descriptors(#[from] tonic_reflection::server::Error),
    /// Its disk or consensus has failed.
    #[error("this peer has stopped: {0}")]
    Stopped(String),
}

/// Runs a peer until `shutdown`.
///
/// # Errors
/// [`AppError`] names the cause and the remedy.
pub async fn run(config: Config, shutdown: impl Future<Output = ()>) -> Result<(), AppError> {
    let app = App::start(config).await?;
    rollcall_daemon::systemd::notify_ready();
    let failure = tokio::select! {
        () = shutdown => None,
        failure = app.failed() => Some(failure),
    };
    tracing::info!("stopping");
    exit_if_stop_hangs(failure.clone());
    app.stop().await;
    match failure {
        None => Ok(()),
        Some(failure) => Err(AppError::Stopped(failure)),
    }
}

/// Ends the process after [`STOP_TIMEOUT`]. Closing storage joins threads, which never end on a stalled disk.
fn exit_if_stop_hangs(failure: Option<String>) {
    std::thread::spawn(move || {
        std::thread::sleep(STOP_TIMEOUT);
        // CRASH: the same as a kill. Everything that was acknowledged is on disk.
        tracing::error!(failure, "the peer didn't stop within {STOP_TIMEOUT:?}; check its disk");
        std::process::exit(1);
    });
}

/// A running peer.
pub struct App {
    peer: Peer,
    grpc: SocketAddr,
    http: Option<SocketAddr>,
    /// Ends sessions, watches and the leader's work.
    stopping: CancellationToken,
    /// Ends the listeners.
    closing: CancellationToken,
    servers: Vec<JoinHandle<()>>,
}

impl App {
    /// Starts a peer. Binds the ports first, so that a port in use is reported before storage is opened.
    ///
    /// # Errors
    /// [`AppError`] names the cause and the remedy.
    pub fn start(config: Config) -> BoxFuture<'static, Result<Self, AppError>> {
        // Boxed for the same reason as `Peer::run_as`: the servers are compiled here, and not with each program.
        Box::pin(async move {
            let (grpc_listener, grpc) = listen(&config.grpc, "gRPC", "--grpc").await?;
            let (http_listener, http) = listen(&config.http, "HTTP", "--http").await?;
            let (peer, metrics) = start_peer(&config, grpc).await?;
            let (budget, security) = (FileBudget::of(open_files::limit()), peer.security());
            let remote = LimitedListener::new(grpc_listener, budget.grpc, Port::Grpc, security.clone()).into_stream();
            let local = LocalSocket::bind(&config.data_dir)
                .inspect_err(|error| tracing::warn!(%error, "this peer runs without its local socket"));
            let incoming = stream::select(remote, stream::iter(local.ok().map(LocalSocket::into_stream)).flatten());
            let http_listener = LimitedListener::new(http_listener, budget.http, Port::Http, security.clone());
            let (mut app, page) = Self::assemble(config, peer, metrics, grpc, incoming)?;
            app.servers.push(spawn(http::serve(http_listener, page, app.closing.clone())));
            app.http = Some(http);
            tracing::info!(%grpc, %http, advertise = app.peer.address(), "listening");
            Ok(app)
        })
    }

    /// Starts a peer on connections from a simulated network, without HTTP.
    ///
    /// # Errors
    /// See [`start`](Self::start).
    pub async fn start_on<IO: Incoming>(
        config: Config,
        grpc: SocketAddr,
        incoming: impl Stream<Item = std::io::Result<IO>> + Send + 'static,
    ) -> Result<Self, AppError> {
        let (peer, metrics) = start_peer(&config, grpc).await?;
        Ok(Self::assemble(config, peer, metrics, grpc, incoming)?.0)
    }

    /// Starts everything except the HTTP server, and returns that server's state.
    fn assemble<IO: Incoming>(
        config: Config,
        peer: Peer,
        metrics: Metrics,
        grpc: SocketAddr,
        incoming: impl Stream<Item = std::io::Result<IO>> + Send + 'static,
    ) -> Result<(Self, Page), AppError> {
        let (stopping, closing) = (CancellationToken::new(), CancellationToken::new());
        let clock = ClusterClock::default();
        let api = Api::new(peer.clone(), clock.clone(), stopping.clone());
        let contact = LeaderContact::default();
        let guard = Guard::start(peer.clone(), clock.clone(), contact.clone(), stopping.clone());
        let sessions = Sessions::start(peer.running(), contact, stopping.clone());
        let doctor = Doctor { clock: clock.clone(), refused_agents: sessions.refused_agents().clone() };
        let scheduler = Scheduler { api: api.clone(), sessions: sessions.clone() };
        spawn(once_running(
            peer.running(),
            config.machine_id,
            config.host_name,
            stopping.clone(),
            doctor.clone(),
            scheduler,
        ));
        let services = Arc::new(Services::new(api, sessions.clone(), guard.clone(), doctor));
        let router = router(&peer, &guard, &services)?;
        let closed = closing.clone().cancelled_owned();
        let grpc_server = spawn(async move {
            if let Err(error) = router.serve_with_incoming_shutdown(incoming, closed).await {
                tracing::error!(%error, "the gRPC listener has failed");
            }
        });
        let mut registry = metrics.registry(peer.clone(), sessions, clock);
        registry.register_collector(Box::new(guard.clone()));
        let page =
            Page { peer: peer.clone(), views: ViewClients::new(&guard, services), guard, metrics: Arc::new(registry) };
        Ok((Self { peer, grpc, http: None, stopping, closing, servers: vec![grpc_server] }, page))
    }

    /// The peer.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// Where it listens for gRPC.
    pub fn grpc(&self) -> SocketAddr {
        self.grpc
    }

    /// Where it listens for HTTP, if it does.
    pub fn http(&self) -> Option<SocketAddr> {
        self.http
    }

    /// Resolves with the reason when the peer fails.
    pub async fn failed(&self) -> String {
        let mut running = self.peer.running();
        let consensus = match running.wait_for(Option::is_some).await {
            Ok(running) => running.clone(),
            Err(_) => None,
        };
        match consensus {
            Some(consensus) => match consensus.stopped().await {
                Some(reason) => reason,
                // A requested shutdown is no failure.
                None => std::future::pending().await,
            },
            None => std::future::pending().await,
        }
    }

    /// Ends sessions and watches first, so that agents reconnect while this peer can still commit their hellos. Then
    /// transfers leadership and closes the listeners.
    pub async fn stop(self) {
        self.stopping.cancel();
        self.peer.shutdown().await;
        self.closing.cancel();
        for mut server in self.servers {
            if timeout(LINGER, &mut server).await.is_err() {
                server.abort();
            }
        }
    }
}

/// An accepted connection.
pub trait Incoming: AsyncRead + AsyncWrite + Connected + Unpin + Send + 'static {}

impl<T: AsyncRead + AsyncWrite + Connected + Unpin + Send + 'static> Incoming for T {}

/// Opens the data directory and, unless the peer is blank, starts consensus.
async fn start_peer(config: &Config, grpc: SocketAddr) -> Result<(Peer, Metrics), AppError> {
    let metrics = Metrics::default();
    let peer = Peer::start(PeerConfig {
        data_dir: config.data_dir.clone(),
        address: advertise::resolve(config.advertise.as_deref(), grpc, &config.data_dir)?,
        tuning: config.tuning,
        observers: metrics.observers(),
        security: config.security.clone(),
    })
    .await?;
    if config.advertise.as_deref() == Some(advertise::AUTO) {
        advertise::remember(peer.address(), &config.data_dir);
    }
    if let Some(consensus) = peer.consensus().filter(|_| !config.find_peers.is_empty()) {
        consensus.find_moved_peers(config.find_peers.iter().map(ToString::to_string).collect());
    }
    Ok((peer, metrics))
}

async fn listen(
    address: &str,
    what: &'static str,
    option: &'static str,
) -> Result<(TcpListener, SocketAddr), AppError> {
    let failed = |source| AppError::Listen { address: address.to_owned(), what, option, source };
    let listener = listener::bind(address).await.map_err(failed)?;
    let bound = listener.local_addr().map_err(failed)?;
    Ok((listener, bound))
}

/// Starts the tasks that need a cluster.
async fn once_running(
    mut running: watch::Receiver<Option<Consensus>>,
    machine: MachineId,
    host_name: Option<NodeName>,
    stopping: CancellationToken,
    doctor: Doctor,
    scheduler: Scheduler,
) {
    let Ok(running) = running.wait_for(Option::is_some).await.map(|running| running.clone()) else { return };
    if let Some(consensus) = running {
        spawn(stopping.clone().run_until_cancelled_owned(ca::keep_up(consensus.clone())));
        spawn(stopping.clone().run_until_cancelled_owned(releases::keep_up(consensus.clone())));
        spawn(stopping.clone().run_until_cancelled_owned(outbound::keep_keys(consensus.clone())));
        spawn(doctor.clock.clone().follow(consensus.clone()));
        spawn(announce(consensus.clone(), machine, host_name, stopping.clone()));
        leader::lead(consensus, doctor, move |consensus| Box::pin(scheduler.clone().run(consensus)), stopping).await;
    }
}

/// The services of the gRPC port.
fn router(peer: &Peer, guard: &Guard, services: &Arc<Services>) -> Result<Router<Stack<Guard, Identity>>, AppError> {
    macro_rules! limited {
        ($server:ident) => {
            $server::from_arc(services.clone())
                .max_decoding_message_size(MAX_REQUEST_BYTES)
                .max_encoding_message_size(MAX_ANSWER_BYTES)
        };
    }
    let reflection = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(rollcall_proto::DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
            // Refusals carry `google.rpc` details, which grpcurl decodes through reflection.
            .register_encoded_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
    };
    let enrolment = EnrolmentServiceServer::from_arc(services.clone());
    let (reporter, health) = tonic_health::server::health_reporter();
    spawn(report_health(reporter, names(), peer.running()));
    Ok(tonic::transport::Server::builder()
        .http2_keepalive_interval(Some(KEEPALIVE_EVERY))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
        .max_concurrent_streams(Some(STREAMS_PER_CONNECTION))
        .http2_max_local_error_reset_streams(Some(ERROR_RESETS_PER_CONNECTION))
        .layer(guard.clone())
        .add_service(peer.peer_service())
        .add_service(limited!(AgentServiceServer))
        .add_service(limited!(GroupServiceServer))
        .add_service(limited!(RolloutServiceServer))
        .add_service(limited!(TaskServiceServer))
        .add_service(limited!(UpgradeServiceServer))
        .add_service(limited!(ScheduleServiceServer))
        .add_service(limited!(NodeServiceServer))
        .add_service(limited!(LogServiceServer))
        .add_service(limited!(TokenServiceServer))
        .add_service(limited!(ChannelServiceServer))
        .add_service(limited!(PackageServiceServer))
        .add_service(limited!(StoreServiceServer))
        .add_service(limited!(AssignmentServiceServer))
        .add_service(limited!(WindowServiceServer))
        .add_service(limited!(EventServiceServer))
        .add_service(limited!(ClusterServiceServer))
        .add_service(limited!(AccessServiceServer))
        .add_service(limited!(NotificationServiceServer))
        .add_service(limited!(AlertServiceServer))
        .add_service(limited!(ViewServiceServer))
        .add_service(enrolment.max_decoding_message_size(MAX_UNAUTHENTICATED_BYTES))
        .add_service(health.max_decoding_message_size(MAX_UNAUTHENTICATED_BYTES))
        .add_service(limited!(AuthorityServiceServer))
        .add_service(reflection().build_v1()?)
        .add_service(reflection().build_v1alpha()?))
}

/// The services whose health is reported one by one.
fn names() -> Vec<&'static str> {
    vec![
        AccessServiceServer::<Services>::NAME,
        EnrolmentServiceServer::<Services>::NAME,
        AgentServiceServer::<Services>::NAME,
        AssignmentServiceServer::<Services>::NAME,
        GroupServiceServer::<Services>::NAME,
        PackageServiceServer::<Services>::NAME,
        StoreServiceServer::<Services>::NAME,
        RolloutServiceServer::<Services>::NAME,
        TaskServiceServer::<Services>::NAME,
        UpgradeServiceServer::<Services>::NAME,
        ScheduleServiceServer::<Services>::NAME,
        NodeServiceServer::<Services>::NAME,
        LogServiceServer::<Services>::NAME,
        TokenServiceServer::<Services>::NAME,
        ChannelServiceServer::<Services>::NAME,
        WindowServiceServer::<Services>::NAME,
        EventServiceServer::<Services>::NAME,
        ClusterServiceServer::<Services>::NAME,
        NotificationServiceServer::<Services>::NAME,
        AlertServiceServer::<Services>::NAME,
        ViewServiceServer::<Services>::NAME,
    ]
}
