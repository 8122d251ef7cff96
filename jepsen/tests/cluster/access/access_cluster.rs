//! A cluster with a CA, and callers with keys of their own.

use std::time::{Duration, Instant};

use prost::Message;
use rollcall_harness::binaries::Binaries;
use rollcall_harness::cluster::Cluster;
use rollcall_harness::run_dir::RunDir;
use rollcall_harness::secure::{Login, find_invitation, output_of};
use rollcall_proto::v1::enrol_request::Applicant;
use rollcall_proto::v1::{agent_message, peer_message};
use rollcall_proto::{GrowingCodec, v1};
use rollcall_tls::{Authority, Chain, Connector, Invitation, InvitationKind, Pinned, PrivateKey, UnixTime, unix_time};
use serde_json::Value;
use tokio::process::Command;
use tokio::sync::mpsc;
use tokio::time::{interval, timeout};
use tokio_stream::wrappers::{IntervalStream, ReceiverStream};
use tokio_stream::{Stream, StreamExt as _};
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status, Streaming};
use tonic_types::StatusExt as _;

use crate::support::PATIENCE;

pub struct AccessCluster {
    pub processes: Cluster,
    pub run: RunDir,
}

/// A key and its certificate.
#[derive(Debug, Clone)]
pub struct Holder {
    pub key: PrivateKey,
    pub chain: Chain,
}

impl Holder {
    pub fn self_signed(key: PrivateKey) -> Self {
        Self { chain: key.self_signed().unwrap(), key }
    }

    pub fn unknown() -> Self {
        Self::self_signed(PrivateKey::generate().unwrap())
    }

    /// The same key and subject in a certificate that `authority` signed `age` ago.
    pub fn reissued(&self, authority: &Authority, age: Duration) -> Self {
        let at = unix_time(UnixTime::now().as_secs() - age.as_secs());
        let chain = authority.issue(&self.key.public_key(), self.chain.first().subject.as_ref().unwrap(), &[], at);
        Self { key: self.key.clone(), chain: chain.unwrap() }
    }
}

impl AccessCluster {
    async fn blank(peers: usize) -> Self {
        let run = RunDir::create("rollcall-access-").unwrap();
        let mut processes = Cluster::create(&run, Binaries::find().unwrap(), peers).unwrap();
        processes.start_peers().await.unwrap();
        Self { processes, run }
    }

    pub async fn secure(peers: usize) -> Self {
        let this = Self::blank(peers).await;
        this.processes.init_secure(&this.run).await.unwrap();
        this
    }

    /// An open cluster that is ready for `cluster secure`.
    pub async fn open(peers: usize) -> Self {
        let this = Self::blank(peers).await;
        let request = v1::InitClusterRequest { peers: this.processes.endpoints()[1..].to_vec(), options: None };
        let answer: v1::InitClusterResponse = this.plain(0).call("Cluster/Init", request).await.unwrap();
        assert_eq!(answer.security_mode, "open");
        this
    }

    /// Runs the CLI through the first peer's local socket.
    pub async fn try_admin(&self, arguments: &str) -> anyhow::Result<String> {
        output_of(&mut self.admin_command(arguments), "").await
    }

    pub fn admin_command(&self, arguments: &str) -> Command {
        let mut command = Command::new(self.processes.binaries.cli().unwrap());
        command.env("XDG_CONFIG_HOME", self.run.path()).env_remove("ROLLCALL_ENDPOINTS");
        command.arg(format!("--local={}", self.processes.peers[0].folder().join("data").display()));
        command.args(arguments.split_whitespace());
        command
    }

    pub async fn admin(&self, arguments: &str) -> String {
        self.try_admin(arguments).await.unwrap()
    }

    /// The items of a list command.
    pub async fn items(&self, arguments: &str) -> Vec<Value> {
        let list: Value = serde_json::from_str(&self.admin(&format!("-o json {arguments}")).await).unwrap();
        list["items"].as_array().unwrap().clone()
    }

    pub async fn status(&self) -> v1::ClusterStatusResponse {
        self.local().call("Cluster/Status", ()).await.unwrap()
    }

    pub async fn security(&self) -> v1::SecurityStatus {
        self.local().call("Access/Status", ()).await.unwrap()
    }

    /// Creates an invitation or a bearer key.
    pub async fn secret(&self, kind: InvitationKind, arguments: &str) -> Invitation {
        let verb =
            if kind == InvitationKind::Key { "key create".to_owned() } else { format!("invite {}", kind.name()) };
        find_invitation(&self.admin(&format!("{verb} {arguments}")).await, kind).unwrap()
    }

    pub async fn enrol(&self, holder: &Holder, secret: &[u8], applicant: Applicant) -> Result<Holder, Status> {
        let request = v1::EnrolRequest { secret: secret.to_vec(), applicant: Some(applicant) };
        let answer: v1::EnrolResponse = self.tls(0, Some(holder)).await.call("Enrolment/Enrol", request).await?;
        Ok(Holder { key: holder.key.clone(), chain: Chain::from_der(answer.chain).unwrap() })
    }

    pub async fn person(&self, arguments: &str) -> Holder {
        let invitation = self.secret(InvitationKind::User, arguments).await;
        self.enrol(&Holder::unknown(), &invitation.secret.0, Applicant::User(v1::UserApplicant {})).await.unwrap()
    }

    pub async fn login(&self, folder: &str, arguments: &str) -> Login {
        let invitation = self.secret(InvitationKind::User, arguments).await;
        Login::accept(&self.processes.binaries.cli().unwrap(), self.run.folder(folder).unwrap(), &invitation)
            .await
            .unwrap()
    }

    pub async fn node(&self, number: u8) -> Holder {
        let invitation = self.secret(InvitationKind::Node, "").await;
        self.enrol(&Holder::unknown(), &invitation.secret.0, Applicant::Node(applicant(number))).await.unwrap()
    }

    async fn ca(&self) -> Chain {
        Chain::from_pem(&self.security().await.ca_certificate).unwrap()
    }

    pub async fn authority(&self) -> Authority {
        let exported: v1::ExportKeyResponse = self.local().call("Authority/ExportKey", ()).await.unwrap();
        Authority::new(PrivateKey::from_pem(&exported.key).unwrap(), self.ca().await).unwrap()
    }

    fn endpoint(&self, peer: usize) -> Endpoint {
        Endpoint::from_shared(format!("http://{}", self.processes.peers[peer].grpc)).unwrap()
    }

    pub fn local(&self) -> Client {
        Client::from(rollcall_tls::local_channel(self.processes.peers[0].folder().join("data/admin.sock")))
    }

    pub fn plain(&self, peer: usize) -> Client {
        Client::from(self.endpoint(peer).connect_lazy())
    }

    pub async fn connector(&self, holder: Option<&Holder>) -> Connector {
        let trust = Pinned { pin: self.ca().await.first().key_id, peer_time: None };
        Connector::new(trust, holder.map(|holder| (&holder.key, &holder.chain))).unwrap()
    }

    pub async fn tls(&self, peer: usize, holder: Option<&Holder>) -> Client {
        Client::from(self.connector(holder).await.channel(&self.endpoint(peer)))
    }

    /// Runs curl against a peer. Returns the status code and the body.
    pub async fn curl(&self, peer: usize, scheme: &str, path: &str, headers: &[&str]) -> (u16, String) {
        let mut command = Command::new("curl");
        command.current_dir(self.run.path()).args(["-sS", "--noproxy", "*", "-w", "%{http_code}"]);
        if scheme == "https" {
            command.args(["--cacert", "admin/rollcall/contexts/default/ca.pem"]);
        }
        command.args(headers.iter().flat_map(|header| ["-H", header]));
        command.arg(format!("{scheme}://{}{path}", self.processes.peers[peer].http));
        let mut body = output_of(&mut command, "").await.unwrap();
        (body.split_off(body.len() - 3).parse().unwrap(), body)
    }
}

impl Drop for AccessCluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.run.keep();
            eprintln!("all logs and data: {}", self.run.path().display());
        }
    }
}

/// Calls any method on one connection. `Group/List` is short for `/rollcall.v1.GroupService/List`.
pub struct Client {
    channel: Channel,
    bearer_key: Option<String>,
}

impl From<Channel> for Client {
    fn from(channel: Channel) -> Self {
        Self { channel, bearer_key: None }
    }
}

impl Client {
    pub fn with_key(self, text: &str) -> Self {
        Self { bearer_key: Some(text.to_owned()), ..self }
    }

    pub async fn stream<Q: Message + 'static, A: Message + Default + 'static>(
        &self,
        method: &str,
        messages: impl Stream<Item = Q> + Send + 'static,
    ) -> Result<Streaming<A>, Status> {
        let short = || format!("/rollcall.v1.{}", method.replace('/', "Service/"));
        let path = if method.starts_with('/') { method.to_owned() } else { short() };
        let mut request = Request::new(messages);
        if let Some(key) = &self.bearer_key {
            request.metadata_mut().insert("authorization", format!("Bearer {key}").parse().unwrap());
        }
        let mut grpc = tonic::client::Grpc::new(self.channel.clone());
        grpc.ready().await.unwrap();
        let answer = timeout(PATIENCE, grpc.streaming(request, path.parse().unwrap(), GrowingCodec::default())).await;
        Ok(answer.unwrap_or_else(|_| panic!("{method} doesn't answer"))?.into_inner())
    }

    pub async fn call<Q: Message + 'static, A: Message + Default + 'static>(
        &self,
        method: &str,
        request: Q,
    ) -> Result<A, Status> {
        let mut answers = self.stream(method, tokio_stream::once(request)).await?;
        let answer = answers.message().await?.unwrap();
        answers.trailers().await.map(|_| answer)
    }

    /// `ok`, or the reason of the refusal.
    pub async fn outcome(&self, method: &str, request: impl Message + 'static) -> String {
        outcome(self.call::<_, ()>(method, request).await)
    }

    pub async fn watch(&self) -> Result<Streaming<()>, Status> {
        self.stream("Event/Watch", tokio_stream::once(())).await
    }

    /// Opens a session that sends heartbeats until it is dropped, or returns the reason of the refusal.
    pub async fn session(&self, node: u8) -> Result<Session, String> {
        self.session_in(node, &[]).await
    }

    /// Like [`Self::session`], as a member of these groups.
    pub async fn session_in(&self, node: u8, groups: &[&str]) -> Result<Session, String> {
        let v1::NodeApplicant { node_id, node_name, .. } = applicant(node);
        let (boot_id, identity_locus) = (node_id.clone(), node_name.clone());
        let service = |group: &&str| v1::ServiceStatus {
            group: (*group).to_owned(),
            health: v1::Health::Unprovisioned.into(),
            ..Default::default()
        };
        let services = groups.iter().map(service).collect();
        let mut hello = v1::Hello { node_id, node_name, boot_id, identity_locus, services, ..Default::default() };
        loop {
            let (outgoing, queued) = mpsc::channel(1);
            let session = outgoing.downgrade();
            let heartbeats = IntervalStream::new(interval(Duration::from_secs(1)))
                .take_while(move |_| session.strong_count() > 0)
                .map(|_| agent_message::Kind::Heartbeat(v1::Heartbeat {}));
            let messages = tokio_stream::once(agent_message::Kind::Hello(hello.clone()))
                .chain(heartbeats.merge(ReceiverStream::new(queued)))
                .map(|kind| v1::AgentMessage { kind: Some(kind) });
            let mut incoming: Streaming<v1::PeerMessage> =
                self.stream("Agent/Session", messages).await.map_err(reason)?;
            match incoming.message().await.map_err(reason)?.unwrap().kind.unwrap() {
                peer_message::Kind::Welcome(welcome) => return Ok(Session { welcome, incoming, outgoing }),
                peer_message::Kind::Refused(refused) if refused.revision > 0 => hello.last_epoch = refused.revision,
                peer_message::Kind::Refused(refused) => return Err(refused.reason),
                other => panic!("a session began with {other:?}"),
            }
        }
    }
}

#[derive(Debug)]
pub struct Session {
    pub welcome: v1::Welcome,
    pub incoming: Streaming<v1::PeerMessage>,
    pub outgoing: mpsc::Sender<agent_message::Kind>,
}

impl Session {
    /// Waits for a certificate or a CA to pin, in the welcome or later.
    pub async fn next_certificate(&mut self) -> v1::SessionSecurity {
        let mut next = self.welcome.security.take().unwrap_or_default();
        while next.chain.is_empty() && next.ca_certificate.is_empty() {
            let message = timeout(PATIENCE, self.incoming.message()).await.expect("no certificate arrives");
            if let Some(peer_message::Kind::Security(security)) = message.unwrap().unwrap().kind {
                next = security;
            }
        }
        next
    }
}

pub fn applicant(number: u8) -> v1::NodeApplicant {
    let node_id = format!("00000000-0000-4000-8000-{number:012}");
    v1::NodeApplicant { node_id, node_name: format!("node-{number}"), ..Default::default() }
}

pub fn reason(status: Status) -> String {
    status.get_details_error_info().map_or_else(|| status.to_string(), |info| info.reason)
}

/// `ok`, or the reason of the refusal.
pub fn outcome<T>(result: Result<T, Status>) -> String {
    result.map_or_else(reason, |_| "ok".to_owned())
}

/// Reads a stream to its end, and returns the reason.
pub async fn end_of<T>(mut stream: Streaming<T>) -> String {
    outcome(timeout(PATIENCE, stream.trailers()).await.expect("the stream stays open"))
}

pub async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds().await {
        assert!(Instant::now() < deadline, "not within {PATIENCE:?}: {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
