//! Clients of a secure cluster who write at every peer while an admin changes their rights.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rollcall_harness::secure::{ADMIN, Login, find_invitation};
use rollcall_proto::v1;
use rollcall_proto::v1::access_service_client::AccessServiceClient;
use rollcall_proto::v1::event_service_client::EventServiceClient;
use rollcall_proto::v1::group_service_client::GroupServiceClient;
use rollcall_tls::{Connector, InvitationKind, KeyId, Pinned};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::api::channel;
use crate::check::Verdict;
use crate::check::access::{Answer, Attempt, Caller, Request, Rights, check};
use crate::cluster::Cluster;
use crate::run_dir::RunDir;

/// The group that every client writes.
pub const GROUP: &str = "app.main";

/// The people. Both start as operators of [`GROUP`].
pub const PEOPLE: [&str; 2] = ["ann", "bob"];

/// The actor of a bearer key with the same rights.
pub const BEARER: &str = "key:ci";

/// Writes of each client at each peer in one round.
const WRITES: usize = 3;

/// BOUND: one attempt.
const CALL_WITHIN: Duration = Duration::from_secs(10);

/// BOUND: all attempts of an admin's call. It allows for several elections.
const DONE_WITHIN: Duration = Duration::from_secs(90);

const RETRY_PAUSE: Duration = Duration::from_millis(100);

struct Client {
    caller: Caller,
    channels: Vec<Channel>,
    bearer: Option<AsciiMetadataValue>,
}

/// The clients and their attempts.
pub struct AccessWorkload {
    admin: Client,
    writers: Vec<Arc<Client>>,
    attempts: Vec<Attempt>,
}

impl AccessWorkload {
    /// Creates the people, the bearer key, and a client without TLS.
    pub async fn set_up(run: &RunDir, cluster: &Cluster, admin: &Login) -> Result<Self> {
        let client = |actor, rights, key: KeyId, tls: Option<Connector>| {
            let channels = cluster.endpoints().iter().map(|peer| channel(peer, tls.as_ref())).collect::<Result<_>>()?;
            anyhow::Ok(Client {
                caller: Caller { actor, key_id: key.to_string()[..16].to_owned(), rights },
                channels,
                bearer: None,
            })
        };
        let person = |name, rights, login: &Login| {
            client(name, rights, login.credentials().key()?.id(), Some(login.connector()?))
        };
        let mut writers = vec![client("guest", Rights::Nothing, KeyId([0; 32]), None)?];
        for name in PEOPLE {
            let invitation =
                admin.invite(InvitationKind::User, &[name, "--role", "operator", "--groups", GROUP]).await?;
            let login = Login::accept(&cluster.binaries.cli()?, run.folder(name)?, &invitation).await?;
            writers.push(person(name, Rights::OperatorOf(GROUP), &login)?);
        }
        let printed = admin.run(&["key", "create", "ci", "--role", "operator", "--groups", GROUP]).await?;
        let key = find_invitation(&printed, InvitationKind::Key)?;
        let tls = Connector::new(Pinned { pin: key.pin, peer_time: None }, None)?;
        let bearer = Some(format!("Bearer {}", key.reveal()).parse()?);
        writers
            .push(Client { bearer, ..client(BEARER, Rights::OperatorOf(GROUP), KeyId(key.secret.hash()), Some(tls))? });
        let writers = writers.into_iter().map(Arc::new).collect();
        Ok(Self { admin: person(ADMIN, Rights::Admin, admin)?, writers, attempts: Vec::new() })
    }

    /// Changes the rights of `actor` while all clients write. Calls `fault` while the requests are in flight, and returns
    /// when the change is in effect.
    pub async fn round(
        &mut self,
        actor: &'static str,
        rights: Rights,
        fault: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let (round, peers, mut writes) = (self.attempts.len(), self.admin.channels.len(), JoinSet::new());
        for (client, peer) in self.writers.iter().flat_map(|client| (0..peers).map(|peer| (client.clone(), peer))) {
            writes.spawn(async move {
                let mut attempts = Vec::new();
                for number in 0..WRITES {
                    let tag = format!("{round}-{}-{peer}-{number}", client.caller.actor);
                    attempts.push(client.attempt(peer, Request::Write(GROUP), "", tag).await.0);
                }
                attempts
            });
        }
        // The client without a key finishes first, because its refusals need no log entry.
        let faulted = async { (writes.join_next().await, fault()) };
        let (changed, (first, faulted)) = tokio::join!(self.change(actor, rights), faulted);
        self.attempts.extend(first.transpose()?.into_iter().chain(writes.join_all().await).flatten());
        changed.and(faulted)
    }

    async fn change(&mut self, actor: &'static str, rights: Rights) -> Result<()> {
        let changed = self.writers.iter().find(|client| client.caller.actor == actor).context("no such client")?;
        let deadline = Instant::now() + DONE_WITHIN;
        loop {
            let (number, request) = (self.attempts.len(), Request::Change(actor, rights));
            let peer = number % self.admin.channels.len();
            let (attempt, status) =
                self.admin.attempt(peer, request, &changed.caller.key_id, format!("{number}-admin")).await;
            self.attempts.push(attempt);
            if matches!(status.code(), Code::Ok | Code::AlreadyExists) {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "{request:?} keeps failing: {status}");
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Reads the audit trail and judges all attempts.
    pub async fn judge(&self) -> Result<[Verdict; 2]> {
        let (mut audit, mut since_revision, deadline) = (Vec::new(), 0, Instant::now() + DONE_WITHIN);
        for channel in self.admin.channels.iter().cycle() {
            match EventServiceClient::new(channel.clone()).audit(v1::AuditRequest { since_revision, limit: 0 }).await {
                Ok(page) => {
                    let page = page.into_inner();
                    audit.extend(page.records);
                    since_revision = page.revision;
                    if !page.more {
                        break;
                    }
                }
                Err(status) => {
                    ensure!(Instant::now() < deadline, "can't read the audit trail: {status}");
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
        let callers = self.writers.iter().map(|client| &client.caller).chain([&self.admin.caller]);
        Ok(check(&callers.cloned().collect::<Vec<_>>(), &self.attempts, &audit))
    }
}

impl Client {
    /// Sends a request once. `key_id` is the key that a revocation names.
    async fn attempt(&self, peer: usize, request: Request, key_id: &str, tag: String) -> (Attempt, Status) {
        let (answer, status) = match timeout(CALL_WITHIN, self.send(peer, request, key_id, &tag)).await {
            Ok(Ok(revision)) => (Answer::Accepted(revision), Status::ok("")),
            Ok(Err(status)) if matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated) => {
                (Answer::Refused, status)
            }
            Ok(Err(status)) => (Answer::Unknown, status),
            Err(_) => (Answer::Unknown, Status::deadline_exceeded("no answer")),
        };
        (Attempt { tag, sender: self.caller.actor, request, answer }, status)
    }

    async fn send(&self, peer: usize, request: Request, key_id: &str, tag: &str) -> Result<u64, Status> {
        let channel = self.channels[peer].clone();
        // Every client claims to be the admin.
        let options = Some(v1::WriteOptions { actor: ADMIN.to_owned(), reason: tag.to_owned(), ..Default::default() });
        let (name, role, groups) = match request {
            Request::Write(group) => {
                let spec =
                    v1::GroupSpec { name: group.to_owned(), package: Some("acme/app".into()), ..Default::default() };
                let mut request = tonic::Request::new(v1::ApplyGroupRequest { spec: Some(spec), options });
                if let Some(bearer) = &self.bearer {
                    request.metadata_mut().insert("authorization", bearer.clone());
                }
                return Ok(GroupServiceClient::new(channel).apply(request).await?.into_inner().revision);
            }
            Request::Change(_, Rights::Nothing) => {
                let request = v1::RevokeRequest { id: key_id.to_owned(), options };
                return Ok(AccessServiceClient::new(channel).revoke_key(request).await?.into_inner().revision);
            }
            Request::Change(name, Rights::Viewer) => (name, "viewer", Vec::new()),
            Request::Change(name, Rights::OperatorOf(group)) => (name, "operator", vec![group.to_owned()]),
            Request::Change(name, Rights::Admin) => (name, "admin", Vec::new()),
        };
        let grant = Some(v1::Grant { roles: vec![role.to_owned()], groups });
        let request = v1::SetRolesRequest { name: name.to_owned(), grant, options };
        Ok(AccessServiceClient::new(channel).set_roles(request).await?.into_inner().revision)
    }
}
