//! A cluster of three etcd processes with mutual TLS on both ports, and otherwise default settings.

mod api;
mod identity;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use prost::Message as _;
use rollcall_harness::ports::free_port;
use rollcall_harness::process::Process;
use rollcall_harness::run_dir::RunDir;
use rollcall_tls::{Authority, Connector, Holder, UnixTime};

use crate::client::{Client, GROUP, promotion};
use crate::connection::Connection;
use crate::drive::Acknowledged;
use crate::system::{MEMBERS, System, put_first};
use identity::{client_of, identity};

pub use api::{EtcdClient, key};

/// BOUND: the wait for all members to respond and agree on a leader.
const READY_WITHIN: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// BOUND: keys per response.
const PAGE: i64 = 2_000;

/// A running etcd cluster. Dropping it stops the members and removes their folder.
pub struct Etcd {
    members: Vec<Member>,
    addresses: Vec<String>,
    tls: Connector,
    _run: RunDir,
}

struct Member {
    address: String,
    arguments: Vec<String>,
    log: PathBuf,
    process: Option<Process>,
}

impl Etcd {
    /// Starts three members of a new cluster, and waits until they have a leader.
    pub async fn start() -> Result<Self> {
        Self::start_with(&[]).await
    }

    /// Like [`Self::start`], with further flags and their values.
    pub async fn start_with(settings: &[(&str, &str)]) -> Result<Self> {
        let run = RunDir::create("rollcall-bench-etcd-")?;
        let authority = Authority::generate(UnixTime::now())?;
        let (key, chain) = identity(&authority, Holder::Peer(1))?;
        let write = |name: &str, pem: String| {
            std::fs::write(run.path().join(name), pem).map(|()| run.path().join(name).display().to_string())
        };
        let (key, certificate) = (write("key.pem", key.to_pem())?, write("cert.pem", chain.to_pem())?);
        let ca = write("ca.pem", authority.certificates().to_pem())?;
        let mut places = Vec::new();
        for number in 1..=MEMBERS {
            places.push((format!("etcd-{number}"), free_port()?, free_port()?));
        }
        let peers: Vec<_> = places.iter().map(|(name, _, peer)| format!("{name}=https://127.0.0.1:{peer}")).collect();
        let mut members = Vec::new();
        for (name, client, peer) in &places {
            let folder = run.folder(name)?;
            let data = folder.join("data");
            let (client_url, peer_url) = (format!("https://127.0.0.1:{client}"), format!("https://127.0.0.1:{peer}"));
            let arguments = [
                ("--name", name.as_str()),
                ("--data-dir", data.to_str().context("the run's path isn't UTF-8")?),
                ("--listen-client-urls", &client_url),
                ("--advertise-client-urls", &client_url),
                ("--listen-peer-urls", &peer_url),
                ("--initial-advertise-peer-urls", &peer_url),
                ("--initial-cluster", &peers.join(",")),
                ("--initial-cluster-state", "new"),
                ("--log-level", "error"),
                // With HTTP on the same TLS port, etcd serves gRPC through Go's much slower HTTP server.
                ("--listen-client-http-urls", &format!("https://127.0.0.1:{}", free_port()?)),
                ("--key-file", &key),
                ("--cert-file", &certificate),
                ("--trusted-ca-file", &ca),
                ("--client-cert-auth", "true"),
                ("--peer-key-file", &key),
                ("--peer-cert-file", &certificate),
                ("--peer-trusted-ca-file", &ca),
                ("--peer-client-cert-auth", "true"),
            ];
            let arguments = arguments.iter().chain(settings).map(|(flag, value)| format!("{flag}={value}")).collect();
            let address = format!("127.0.0.1:{client}");
            members.push(Member { address, arguments, log: folder.join("log"), process: None });
        }
        let addresses = members.iter().map(|member| member.address.clone()).collect();
        let mut cluster = Self { members, addresses, tls: client_of(&authority)?, _run: run };
        for address in cluster.addresses.clone() {
            cluster.start_member(&address)?;
        }
        cluster.await_ready().await?;
        Ok(cluster)
    }

    /// Stores the value for the read benchmark.
    pub async fn store_group(&self, value: Vec<u8>) -> Result<()> {
        EtcdClient::new(self.connect(&self.addresses[0]).await?).put(GROUP, value).await?;
        Ok(())
    }

    fn member_at(&mut self, address: &str) -> Result<&mut Member> {
        self.members
            .iter_mut()
            .find(|member| member.address == address)
            .with_context(|| format!("no etcd at {address}"))
    }

    /// The address of the leader that all members agree on.
    async fn check_ready(&self) -> Result<String> {
        let mut found = None;
        for address in &self.addresses {
            let (own, leader) = EtcdClient::new(self.connect(address).await?).status().await?;
            if leader == 0 {
                bail!("{address} knows no leader");
            }
            let (agreed, leads_at) = found.get_or_insert((leader, None));
            if *agreed != leader {
                bail!("the members disagree about the leader");
            }
            if own == leader {
                *leads_at = Some(address.clone());
            }
        }
        found.and_then(|(_, leads_at)| leads_at).context("there is no leader")
    }
}

impl System for Etcd {
    const NAME: &'static str = "etcd";

    fn addresses(&self) -> &[String] {
        &self.addresses
    }

    async fn connect(&self, address: &str) -> Result<Connection> {
        Connection::open(address, Some(&self.tls)).await
    }

    fn client(&self, connection: Connection) -> Client {
        Client::Etcd(EtcdClient::new(connection))
    }

    async fn await_ready(&mut self) -> Result<String> {
        let deadline = Instant::now() + READY_WITHIN;
        loop {
            for member in &mut self.members {
                if let Some(how) = member.process.as_mut().and_then(Process::ended) {
                    bail!("etcd at {} ended by itself ({how}); its log: {}", member.address, member.log.display());
                }
            }
            match self.check_ready().await {
                Ok(leader) => {
                    put_first(&mut self.addresses, &leader);
                    return Ok(leader);
                }
                Err(error) if Instant::now() > deadline => return Err(error.context("etcd did not become ready")),
                Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    fn kill(&mut self, address: &str) -> Result<()> {
        let member = self.member_at(address)?;
        member.process.take().with_context(|| format!("etcd at {address} doesn't run"))?.kill()
    }

    fn start_member(&mut self, address: &str) -> Result<()> {
        let member = self.member_at(address)?;
        let arguments: Vec<&str> = member.arguments.iter().map(String::as_str).collect();
        member.process = Some(Process::start("etcd".as_ref(), &arguments, &member.log)?);
        Ok(())
    }

    async fn read_back(&self, run: &str, acknowledged: &[Acknowledged]) -> Result<()> {
        let mut client = EtcdClient::new(self.connect(&self.addresses[0]).await?);
        let mut stored = std::collections::HashMap::new();
        let (mut from, end) = (format!("{run}/"), format!("{run}0"));
        loop {
            let page = client.range(&from, Some(&end), PAGE).await?;
            let Some((last, _)) = page.last() else { break };
            from = format!("{last}\0");
            stored.extend(page);
        }
        for write in acknowledged {
            let key = key(run, write.client, write.number);
            match stored.get(&key) {
                Some(value) if *value == promotion(run, write.client, write.number).encode_to_vec() => {}
                Some(_) => bail!("etcd acknowledged {key} but stores a different value"),
                None => bail!("etcd acknowledged {key} but lost it"),
            }
        }
        Ok(())
    }
}
