//! One upload into a new cluster, from the start of the command until every peer and agent has the release.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rollcall_harness::agent::{Agent, AgentConfig, ServiceConfig};
use rollcall_harness::binaries::Binaries;
use rollcall_harness::peer::Peer;
use rollcall_harness::procfs::{peak_memory, resident_memory};
use rollcall_proto::v1;
use tokio::time::sleep;

use super::payload::Payload;
use crate::fleet::PACKAGE;
use crate::rollcall::{Mode, Rollcall};

const GROUP: &str = "bench.store";

/// BOUND: one delivery.
const ENDS_WITHIN: Duration = Duration::from_secs(300);

/// The time between two looks at the CLI's memory or at the disks.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// What one delivery took. Growths and peaks of memory are in bytes, and the largest of each kind of process.
#[derive(Clone, Copy)]
pub struct Delivery {
    pub took: Duration,
    pub upload_took: Duration,
    pub cli_growth: u64,
    pub peer_growth: u64,
    pub agent_growth: u64,
    pub cli_peak: u64,
    pub peer_peak: u64,
    pub agent_peak: u64,
}

/// Delivers `payload` to agents that run an empty release.
pub async fn measure(binaries: Binaries, payload: &Payload, agent_count: usize) -> Result<Delivery> {
    let mut rollcall = Rollcall::start_with(binaries, Mode::Secure).await?;
    let all = Some("100%".to_owned());
    let policy = v1::Policy {
        max_parallel: all.clone(),
        max_unavailable: all,
        min_healthy_time_ms: Some(1),
        ..Default::default()
    };
    let (package, channel) = (Some(PACKAGE.to_owned()), Some("stable".to_owned()));
    let spec = v1::GroupSpec { name: GROUP.to_owned(), package, channel, policy: Some(policy), ..Default::default() };
    rollcall.api.apply_group(spec).await?;
    rollcall.add_agents((1..=agent_count).map(agent_config)).await?;
    let empty = Payload::empty()?;
    let (_, cli_before) = upload(&rollcall, &empty).await?;
    rollcall.admin()?.run(&["rollout", "status", GROUP, "--watch"]).await?;

    let peers = Memory::of(rollcall.cluster.peers.iter().map(Peer::id))?;
    let agents = Memory::of(rollcall.cluster.agents.iter().map(Agent::id))?;
    let began = Instant::now();
    let (digest, cli_peak) = upload(&rollcall, payload).await?;
    let upload_took = began.elapsed();
    // Each of these gets its name only after it was verified and synced.
    let of_peers = rollcall.cluster.peers.iter().map(|peer| peer.folder().join("data/releases").join(&digest));
    let of_agents =
        rollcall.cluster.agents.iter().map(|it| it.folder().join("data/pkgs").join(payload.ident).join("data"));
    let copies: Vec<_> = of_peers.chain(of_agents).collect();
    for copy in copies {
        while !copy.metadata().is_ok_and(|file| file.len() >= payload.bytes) {
            ensure!(
                began.elapsed() < ENDS_WITHIN,
                "{} is missing: {}",
                copy.display(),
                rollcall.api.explain(GROUP).await?
            );
            rollcall.cluster.ensure_alive()?;
            sleep(SAMPLE_INTERVAL).await;
        }
    }
    let (took, cli_growth) = (began.elapsed(), cli_peak.saturating_sub(cli_before));
    rollcall.admin()?.run(&["rollout", "status", GROUP, "--watch"]).await?;
    Ok(Delivery {
        took,
        upload_took,
        cli_growth,
        peer_growth: peers.growth()?,
        agent_growth: agents.growth()?,
        cli_peak,
        peer_peak: peers.peak()?,
        agent_peak: agents.peak()?,
    })
}

fn agent_config(number: usize) -> AgentConfig {
    let (group, health_check_interval) = (GROUP.to_owned(), "1s".to_owned());
    AgentConfig {
        name: format!("node-{number}"),
        machine_id: Some(format!("machine-{number}")),
        download: BTreeMap::from([("max_rate".to_owned(), "1000GB/s".to_owned())]),
        service: vec![ServiceConfig { group, source: String::new(), health_check_interval, config: BTreeMap::new() }],
        ..AgentConfig::default()
    }
}

/// Uploads and promotes a release. Returns its digest, and the most memory that the CLI was seen to have.
async fn upload(rollcall: &Rollcall, payload: &Payload) -> Result<(String, u64)> {
    let mut command = rollcall.admin()?.command();
    command.args(["package", "upload", payload.folder()?, "--channel", "stable", "-o", "json"]);
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
    let (pid, mut peak) = (child.id().context("the CLI has no process id")?, 0);
    let mut ended = std::pin::pin!(child.wait_with_output());
    let output = loop {
        tokio::select! {
            output = &mut ended => break output?,
            () = sleep(SAMPLE_INTERVAL) => peak = peak.max(peak_memory(pid).unwrap_or_default()),
        }
    };
    ensure!(output.status.success(), "the upload failed: {}", String::from_utf8_lossy(&output.stderr));
    let uploaded: serde_json::Value = serde_json::from_slice(&output.stdout)?;
    Ok((uploaded["digest"].as_str().context("the upload printed no digest")?.to_owned(), peak))
}

/// The resident size of some processes at one time.
pub struct Memory(Vec<(u32, u64)>);

impl Memory {
    pub fn of(pids: impl Iterator<Item = Option<u32>>) -> Result<Self> {
        let sizes: Option<_> = pids.map(|pid| Some((pid?, resident_memory(pid?)?))).collect();
        sizes.map(Self).context("a process has ended")
    }

    /// The largest size that any of the processes has had.
    pub fn peak(&self) -> Result<u64> {
        self.0
            .iter()
            .try_fold(0, |most: u64, (pid, _)| Some(most.max(peak_memory(*pid)?)))
            .context("a process has ended")
    }

    /// The most by which the peak of a process is above that size.
    pub fn growth(&self) -> Result<u64> {
        let grow = |most: u64, (pid, before): &(u32, u64)| Some(most.max(peak_memory(*pid)?.saturating_sub(*before)));
        self.0.iter().try_fold(0, grow).context("a process has ended")
    }
}
