//! Fills a single-peer data directory with applied entries for benchmarks.
//!
//! `rollcall-fill DIR HOST:PORT ENTRIES` initialises a cluster with one peer at that address, applies the entries and
//! shuts down cleanly.

use anyhow::Context as _;
use futures::StreamExt as _;
use rollcall_coordinator::raft::{Consensus, Observers, Origin, Peer, PeerConfig, Tuning};
use rollcall_rollout::{Actor, Command, Proposal};
use tokio::time::{Duration, Instant};

/// The same allocator as the coordinator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The limit on concurrent writes, which share syncs.
const AT_ONCE: usize = 2_000;

/// BOUND: channels created and deleted in each round, so that the state keeps a realistic size.
const CHANNELS: u64 = 1_000;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [dir, address, entries] = &arguments[..] else { anyhow::bail!("usage: rollcall-fill DIR HOST:PORT ENTRIES") };
    let entries: u64 = entries.parse().context("ENTRIES is not a number")?;
    let config = PeerConfig {
        data_dir: dir.into(),
        address: address.clone(),
        tuning: Tuning::default(),
        observers: Observers::default(),
        security: Default::default(),
    };
    let peer = Peer::start(config).await?;
    rollcall_coordinator::init_bare_cluster(&peer, &[], Origin::coordinator("a benchmark")).await?;
    let consensus = peer.consensus().context("the peer did not start")?;
    // Each round creates all channels before it deletes them.
    let mut left = entries;
    while left > 0 {
        for make in [true, false] {
            let count = left.min(CHANNELS);
            write_all(&consensus, (0..count).map(|number| channel(number, make))).await?;
            left -= count;
        }
    }
    let revision = consensus.state().revision.0;
    println!("{}", serde_json::json!({ "revision": revision }));
    drop(consensus);
    peer.shutdown().await;
    Ok(())
}

async fn write_all(consensus: &Consensus, commands: impl IntoIterator<Item = Command>) -> anyhow::Result<()> {
    let writes = futures::stream::iter(commands).map(|command| {
        let proposal = Proposal {
            actor: Actor("operator@bastion".to_owned()),
            reason: Some("as often as it takes".to_owned()),
            ..Proposal::internal(command)
        };
        async move { consensus.propose_until(proposal, Instant::now() + Duration::from_secs(60)).await }
    });
    let mut writes = writes.buffer_unordered(AT_ONCE);
    while let Some(written) = writes.next().await {
        let outcome = written?.outcome;
        outcome.map_err(|rejection| anyhow::anyhow!("refused: {rejection}"))?;
    }
    Ok(())
}

fn channel(number: u64, make: bool) -> Command {
    let channel = format!("channel-{number}").parse().expect("a well-formed name");
    if make { Command::CreateChannel { channel } } else { Command::DeleteChannel { channel } }
}
