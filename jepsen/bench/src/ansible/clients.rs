//! The clients of the patched services, and what they see. They ask neither Rollcall nor Ansible.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use rollcall_harness::machines::address;
use rollcall_jepsen::availability::SharedAvailability;
use rollcall_jepsen::check::{Outcome, lost_writes};
use rollcall_jepsen::clock::Clock;
use rollcall_jepsen::redis::form::wait_until_healthy;
use rollcall_jepsen::redis::ledger::Ledger;
use rollcall_jepsen::redis::load::Load;
use rollcall_jepsen::redis::read_back::read_back;
use rollcall_jepsen::redis::sampler::{Member, Samplers};
use rollcall_jepsen::redis::scale::Scale;
use rollcall_jepsen::redis::shards::Shards;
use rollcall_jepsen::redis::topology::Topology;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

const SCALE: Scale =
    Scale { sample_every: Duration::from_millis(100), write_every: Duration::from_millis(50), ..Scale::DEMO };
const REQUEST_EVERY: Duration = Duration::from_millis(50);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// The clients during one patch.
pub struct Clients {
    members: Vec<Member>,
    shards: Shards,
    seen: SharedAvailability,
    down: SharedAvailability,
    topology: Topology,
    ledger: Ledger,
    load: Load,
    failed_web_requests: Arc<AtomicUsize>,
    _samplers: Samplers,
    _web_clients: JoinSet<()>,
}

/// What the clients saw.
pub struct Seen {
    pub most_down_in_a_shard: usize,
    pub acknowledged_writes: usize,
    pub failed_writes: usize,
    pub failed_web_requests: usize,
}

impl Clients {
    /// Waits until Redis is healthy, and starts the load.
    pub async fn start() -> Result<Self> {
        let member = |number| Member { name: format!("m{number}"), address: address(number, 6379) };
        let members: Vec<Member> = (1..=6).map(member).collect();
        let (clock, ledger) = (Clock::start(), Ledger::default());
        let (seen, down) = (SharedAvailability::default(), SharedAvailability::default());
        let samplers = Samplers::start(&members, &seen, &down, SCALE.sample_every, clock);
        wait_until_healthy(&seen, members.len()).await?;
        let topology = Topology::new(members.iter().map(|member| member.address).collect());
        let failed_web_requests = Arc::<AtomicUsize>::default();
        let web_client = |number| request_for_ever(address(number, 80), Arc::clone(&failed_web_requests));
        Ok(Self {
            shards: Shards::read(&members).await?,
            load: Load::start_at(SCALE, &topology, &ledger, clock).await?,
            _web_clients: (7..=9).map(web_client).collect(),
            _samplers: samplers,
            members,
            seen,
            down,
            topology,
            ledger,
            failed_web_requests,
        })
    }

    /// Fails if an acknowledged write is lost, or if the samplers missed a restart.
    pub async fn stop(self) -> Result<Seen> {
        self.load.stop().await;
        wait_until_healthy(&self.seen, self.members.len()).await?;
        let writes = self.ledger.writes();
        let verdict = lost_writes::check(&writes, &read_back(&self.topology, &writes).await?, &self.ledger.missed());
        ensure!(verdict.outcome == Outcome::Held, "reading the writes back: {}", verdict.evidence);
        let outages = self.down.snapshot().outages_since(Duration::ZERO);
        for Member { name, .. } in &self.members {
            ensure!(outages.iter().any(|it| it.member == *name), "the observer missed the restart of {name}");
        }
        Ok(Seen {
            most_down_in_a_shard: self.shards.widest(&outages).len(),
            acknowledged_writes: self.ledger.acknowledged_count(),
            failed_writes: writes.iter().filter(|write| write.accepted_by.is_none()).count(),
            failed_web_requests: self.failed_web_requests.load(Ordering::Relaxed),
        })
    }
}

async fn request_for_ever(server: SocketAddr, failures: Arc<AtomicUsize>) {
    let mut ticks = tokio::time::interval(REQUEST_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        if !matches!(tokio::time::timeout(REQUEST_TIMEOUT, is_served(server)).await, Ok(Ok(true))) {
            failures.fetch_add(1, Ordering::Relaxed);
        }
    }
}

async fn is_served(server: SocketAddr) -> std::io::Result<bool> {
    let (mut stream, mut answer) = (TcpStream::connect(server).await?, Vec::new());
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n").await?;
    stream.read_to_end(&mut answer).await?;
    Ok(answer.starts_with(b"HTTP/1.1 200"))
}
