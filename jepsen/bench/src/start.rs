//! Measures how long a peer that has applied many entries takes to restore its state.

use std::ffi::OsString;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rollcall_harness::api::Api;
use rollcall_harness::binaries::Binaries;
use rollcall_harness::peer::Peer;
use rollcall_harness::ports::free_port;
use rollcall_harness::run_dir::RunDir;

use crate::helper;
use crate::limit::Limit::AtMost;
use crate::report::Findings;
use crate::row::Figure;
use crate::times::Times;

/// BOUND: timeout of one start.
const STARTS_WITHIN: Duration = Duration::from_secs(120);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Runs the benchmark.
pub async fn measure(quick: bool) -> Result<Findings> {
    let (entries, starts) = if quick { (100_000, 5) } else { (1_000_000, 10) };
    let run = RunDir::create("rollcall-bench-")?;
    let binaries = Binaries::find()?;
    let folder = run.folder("peer")?;
    let mut peer = Peer::create("peer", folder.clone(), binaries.coordinator.clone(), free_port()?, free_port()?)?;
    let data = folder.join("data");
    let revision = fill(&binaries, &data, &peer.grpc, entries)?;
    let api = Api::new(std::slice::from_ref(&peer.grpc))?;
    let mut applied = Vec::new();
    for _ in 0..starts {
        let began = Instant::now();
        peer.start()?;
        until(began, &api, |status| status.revision >= revision).await?;
        applied.push(began.elapsed());
        peer.kill()?;
    }
    let what = format!("a peer with {revision} entries starts, and has its state");
    let row = Figure::new("P7.start", what, Times::new(applied).percentile_ms(100.0), "ms")
        .goal(AtMost(2_000.0))
        .note(format!("the slowest of {starts}"))
        .advise(AtMost(500.0));
    Ok(Findings { rows: vec![row] })
}

/// Writes the entries directly through the storage layer, which is far faster than the API. Returns the last revision.
fn fill(binaries: &Binaries, data: &Path, address: &str, entries: u64) -> Result<u64> {
    let arguments = [data.into(), address.into(), OsString::from(entries.to_string())];
    let output = helper::run(binaries, "rollcall-fill", arguments)?;
    output["revision"].as_u64().context("rollcall-fill printed no revision")
}

async fn until(
    began: Instant,
    api: &Api,
    condition: impl Fn(&rollcall_proto::v1::ClusterStatusResponse) -> bool,
) -> Result<()> {
    loop {
        if api.cluster_now().await.is_some_and(|status| condition(&status)) {
            return Ok(());
        }
        if began.elapsed() > STARTS_WITHIN {
            bail!("the peer did not start within {STARTS_WITHIN:?}");
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
