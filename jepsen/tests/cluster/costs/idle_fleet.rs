//! One peer of an open cluster, with sessions of members that do nothing.

use std::process::Stdio;
use std::time::Duration;

use rollcall_harness::api::{Api, channel};
use rollcall_proto::v1;
use rollcall_proto::v1::agent_message::Kind;
use rollcall_proto::v1::agent_service_client::AgentServiceClient;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;
use tokio::process::Command;
use tokio::task::JoinSet;
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::IntervalStream;
use tonic::transport::Channel;

use super::meter::Meter;
use crate::support::Peers;

pub const GROUP: &str = "web.default";

pub struct IdleFleet {
    sessions: JoinSet<()>,
    pub api: Api,
    pub channel: Channel,
    peers: Peers,
}

impl IdleFleet {
    /// Its members are `web-1` and so on.
    pub async fn start(member_count: usize) -> Self {
        let peers = Peers::of(1);
        let api = Api::new(&[peers.endpoints()]).unwrap();
        let channel = channel(&peers.endpoints(), None).unwrap();
        let mut fleet = Self { sessions: JoinSet::new(), api, channel, peers };
        fleet.declare(GROUP).await;
        for number in 1..=member_count {
            fleet.join(number).await;
        }
        fleet
    }

    pub async fn declare(&self, group: &str) {
        let spec = v1::GroupSpec { name: group.to_owned(), package: Some("acme/web".to_owned()), ..Default::default() };
        self.api.apply_group(spec).await.unwrap();
    }

    async fn join(&mut self, number: usize) {
        let release = "acme/web/1.0.0/20260101000000".to_owned();
        let boot_id = "00000000-0000-4000-8000-0000000000b0".to_owned();
        let instance = v1::Instance { pid: 2, start_time: 1, boot_id: boot_id.clone(), release: release.clone() };
        let service = v1::ServiceStatus {
            group: GROUP.to_owned(),
            release,
            instance: Some(instance),
            health: v1::Health::Healthy.into(),
            ..Default::default()
        };
        let hello = v1::Hello {
            node_id: format!("00000000-0000-4000-8000-{number:012x}"),
            node_name: format!("web-{number}"),
            machine_id: format!("machine-{number}"),
            identity_locus: format!("disk-{number}"),
            boot_id,
            agent_version: "test".to_owned(),
            services: vec![service],
            ..Default::default()
        };
        let heartbeats = IntervalStream::new(tokio::time::interval(Duration::from_secs(1)));
        let kinds = tokio_stream::once(Kind::Hello(hello)).chain(heartbeats.map(|_| Kind::Heartbeat(v1::Heartbeat {})));
        let mut client = AgentServiceClient::new(channel(&self.peers.endpoints(), None).unwrap());
        let session = client.session(kinds.map(|kind| v1::AgentMessage { kind: Some(kind) })).await;
        let mut answers = session.unwrap().into_inner();
        let first = answers.message().await.unwrap().unwrap().kind;
        assert!(matches!(first, Some(v1::peer_message::Kind::Welcome(_))), "{first:?}");
        self.sessions.spawn(async move { while let Ok(Some(_)) = answers.message().await {} });
    }

    /// Starts a rollout whose steps stay queued, and returns its id.
    pub async fn start_rollout(&self) -> String {
        self.api.start_rollout(GROUP, "acme/web/2.0.0/20260201000000", "start").await.unwrap().rollout_id
    }

    pub fn rollouts(&self) -> RolloutServiceClient<Channel> {
        RolloutServiceClient::new(self.channel.clone())
    }

    /// The CLI with JSON output, behind a meter of its own.
    pub async fn metered(&self, line: &str) -> (Command, Meter) {
        let meter = Meter::before(&self.peers.endpoints()).await;
        let mut command = Command::new(self.peers.programs.cli().unwrap());
        command.env_clear().env("XDG_CONFIG_HOME", self.peers.path());
        command.args(["--endpoints", &meter.address, "-o", "json"]).args(line.split(' '));
        command.stdout(Stdio::piped()).kill_on_drop(true);
        (command, meter)
    }

    /// Runs the CLI, and returns what it has printed and what it has cost.
    pub async fn ask(&self, line: &str) -> (serde_json::Value, Meter) {
        let (mut command, meter) = self.metered(line).await;
        (serde_json::from_str(&crate::support::done(&command.output().await.unwrap())).unwrap(), meter)
    }
}
