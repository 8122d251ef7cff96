//! Pauses a rollout again and again while many simulated nodes download a release as fast as they can.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use rollcall_harness::binaries::Binaries;
use rollcall_harness::peer::Peer;
use rollcall_proto::v1;
use rollcall_proto::v1::download_response::Kind;
use rollcall_proto::v1::store_service_client::StoreServiceClient;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::transport::{Channel, Endpoint};

use super::MIB;
use super::delivery::Memory;
use super::payload::Payload;
use crate::fleet::PACKAGE;
use crate::limit::Limit::AtMost;
use crate::rollcall::{Mode, Rollcall};
use crate::row::{Figure, Row};
use crate::times::Times;

const GROUP: &str = "bench.crowd";

const PAUSE_COUNT: usize = 10;

/// The time between two pauses, so that the downloads run for longer than an election timeout.
const PAUSE_INTERVAL: Duration = Duration::from_millis(500);

/// BOUND: the wait until every download has begun.
const BEGIN_WITHIN: Duration = Duration::from_secs(120);

/// The counts of all downloads together.
#[derive(Default)]
struct Totals {
    received: AtomicU64,
    breaks: AtomicU64,
}

/// Runs the benchmark with `count` nodes. Also returns the largest peak memory of a peer, in bytes.
pub async fn measure(binaries: Binaries, payload: &Payload, count: usize) -> Result<(Vec<Row>, u64)> {
    let rollcall = Rollcall::start_with(binaries, Mode::Secure).await?;
    // The first step outlasts the benchmark, so the rollout can be paused at any time.
    let policy = v1::Policy { min_healthy_time_ms: Some(290_000), ..Default::default() };
    let package = Some(PACKAGE.to_owned());
    let spec = v1::GroupSpec { name: GROUP.to_owned(), package, policy: Some(policy), ..Default::default() };
    rollcall.api.apply_group(spec).await?;
    let (fleet, admin) = (rollcall.start_fleet(count, GROUP).await?, rollcall.admin()?);
    admin.run(&["package", "upload", payload.folder()?]).await?;
    let rollout = rollcall.api.start_rollout(GROUP, payload.ident, "bench-crowd").await?.rollout_id;

    let (before, peers) =
        (rollcall.api.cluster(false).await?, Memory::of(rollcall.cluster.peers.iter().map(Peer::id))?);
    let (totals, mut downloads) = (Arc::new(Totals::default()), JoinSet::new());
    let (has_begun, mut beginning) = mpsc::channel::<()>(1);
    for (connector, address) in fleet.connectors.iter().zip(rollcall.cluster.endpoints().iter().cycle()) {
        let channel = connector.channel(&Endpoint::from_shared(format!("http://{address}"))?);
        downloads.spawn(download_for_ever(channel, payload.ident, has_begun.clone(), Arc::clone(&totals)));
    }
    drop(has_begun);
    ensure!(timeout(BEGIN_WITHIN, beginning.recv()).await.is_ok(), "a download has not begun after {BEGIN_WITHIN:?}");

    let received = &totals.received;
    let (began, received_before, mut times) = (Instant::now(), received.load(Ordering::Relaxed), Vec::new());
    for _ in 0..PAUSE_COUNT {
        let asked_at = Instant::now();
        admin.run(&["rollout", "pause", &rollout]).await?;
        times.push(asked_at.elapsed());
        rollcall.api.resume_rollout(&rollout).await?;
        sleep(PAUSE_INTERVAL).await;
    }
    let rate = (received.load(Ordering::Relaxed) - received_before) as f64 / MIB as f64 / began.elapsed().as_secs_f64();
    if let Some(ended) = downloads.try_join_next() {
        let Err(error) = ended?;
        bail!("a download failed: {error:#}");
    }
    downloads.shutdown().await;
    let (events, _) = rollcall.events_since(before.revision).await?;
    let has_moved = rollcall.api.cluster(false).await?.leader_peer_id != before.leader_peer_id;
    let changes = events.iter().filter(|event| event.kind == "leader_changed").count().max(usize::from(has_moved));
    let what = |what: &str| format!("{what} while {count} simulated nodes download");
    let rows = vec![
        Figure::new("P9.pause", what("slowest `rollout pause`"), Times::new(times).percentile_ms(100.0), "ms")
            .goal(AtMost(1_000.0))
            .note(format!("{rate:.0} MiB/s in all"))
            .advise(AtMost(250.0)),
        Figure::new("P9.breaks", what("broken connections"), totals.breaks.load(Ordering::Relaxed) as f64, "")
            .require(AtMost(0.0)),
        Figure::new("P9.leader", what("leader changes"), changes as f64, "changes").require(AtMost(0.0)),
        Figure::new("P9.crowd.growth", what("growth of a peer"), peers.growth()? as f64 / MIB as f64, "MiB")
            .advise(AtMost(20.0)),
    ];
    Ok((rows, peers.peak()?))
}

/// Downloads a release over and over, and drops `has_begun` at its first bytes. Like an agent, it connects again after a
/// broken connection. It returns only a peer's refusal.
async fn download_for_ever(
    channel: Channel,
    ident: &str,
    has_begun: mpsc::Sender<()>,
    totals: Arc<Totals>,
) -> Result<std::convert::Infallible> {
    let (mut client, mut has_begun) = (StoreServiceClient::new(channel), Some(has_begun));
    loop {
        let download = async {
            let request = v1::DownloadRequest { ident: ident.to_owned(), offset: 0 };
            let mut stream = client.download(request).await?.into_inner();
            while let Some(message) = stream.message().await? {
                if let Some(Kind::Chunk(chunk)) = message.kind {
                    totals.received.fetch_add(chunk.len() as u64, Ordering::Relaxed);
                    has_begun.take();
                }
            }
            Ok::<(), tonic::Status>(())
        };
        match download.await {
            // Only an error of the transport has a source.
            Err(status) if std::error::Error::source(&status).is_some() => {
                if totals.breaks.fetch_add(1, Ordering::Relaxed) == 0 {
                    eprintln!("         a download broke: {status:?}");
                }
            }
            outcome => outcome?,
        }
    }
}
