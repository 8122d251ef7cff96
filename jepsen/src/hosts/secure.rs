//! The admin of a secure cluster, who lets peers, nodes and people in.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::task::{self, Poll};
use std::time::Duration;

use anyhow::{Context, Result};
use rollcall_harness::secure::{ADMIN, Login, form_cluster, output_of};
use rollcall_tls::{Connector, InvitationKind};
use tokio::process::Command;
use tonic::codegen::Service;
use tonic::transport::Uri;

use crate::hosts::care;
use crate::hosts::door::Door;
use crate::hosts::host::{Host, command_inside};

/// BOUND: one attempt to add a peer while faults are active.
const JOINS_WITHIN: Duration = Duration::from_secs(15);

/// Opens each connection with the certificate and the CA that a person's CLI has stored last. Each removal of a peer
/// rotates the CA, and a long run has more rotations than a client may miss.
#[derive(Debug, Clone)]
pub struct LatestCredentials(Login);

impl Service<Uri> for LatestCredentials {
    type Response = <Connector as Service<Uri>>::Response;
    type Error = io::Error;
    type Future = <Connector as Service<Uri>>::Future;

    fn poll_ready(&mut self, _: &mut task::Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        match self.0.connector() {
            Ok(mut connector) => connector.call(uri),
            Err(error) => Box::pin(std::future::ready(Err(io::Error::other(error)))),
        }
    }
}

/// The first admin.
#[derive(Debug)]
pub struct Admin {
    login: Login,
    cli: PathBuf,
    /// Holds one config folder for each person.
    people: PathBuf,
    operators: Mutex<Vec<Login>>,
}

impl Admin {
    /// Forms a secure cluster from running, blank peers. People's keys go into the run's `folder`.
    pub async fn form_cluster(peers: &[Host], cli: PathBuf, folder: &Path) -> Result<Self> {
        let (first, others) = peers.split_first().context("there is no peer")?;
        let (others, people) = (others.iter().map(coordinator).collect(), folder.join("people"));
        let login = form_cluster(coordinator(first), others, &cli, people.join(ADMIN)).await?;
        Ok(Self { login, cli, people, operators: Mutex::default() })
    }

    /// Connects to peers as the admin.
    pub fn credentials(&self) -> LatestCredentials {
        LatestCredentials(self.login.clone())
    }

    /// Invites a person as an operator of the groups that match `groups`, and logs them in.
    pub async fn add_operator(&self, name: &str, groups: &str) -> Result<LatestCredentials> {
        let arguments = [name, "--role", "operator", "--groups", groups];
        let invitation = self.login.invite(InvitationKind::User, &arguments).await?;
        let login = Login::accept(&self.cli, self.people.join(name), &invitation).await?;
        self.operators.lock().expect("no holder panics").push(login.clone());
        Ok(LatestCredentials(login))
    }

    /// Enrols a node whose machine has just started.
    pub async fn join_node(&self, node: &Host) -> Result<()> {
        let invitation = self.login.invite(InvitationKind::Node, &[]).await?;
        node.await_process().await?;
        let mut command = command_inside(node.machine.first().context("the node has no power")?);
        command.arg(node.program()).arg("--config").arg(node.machine.folder().join("agent.toml")).arg("join");
        output_of(&mut command, &invitation.reveal()).await.map(drop)
    }

    /// Adds a blank peer, and returns its id according to the peer behind `door`.
    pub async fn join_peer(&self, peer: &Host, door: &Door) -> Result<u64> {
        let join = async {
            let invitation = self.login.invite(InvitationKind::Peer, &[]).await?;
            output_of(coordinator(peer).arg("join"), &invitation.reveal()).await
        };
        tokio::time::timeout(JOINS_WITHIN, join).await.context("the join takes too long")??;
        // Any command renews a person's certificate and CA. If a fault prevents that, the next join tries again.
        for operator in self.operators.lock().expect("no holder panics").clone() {
            tokio::spawn(async move { operator.run(&["whoami"]).await });
        }
        let status = care::status(door, false).await?;
        let known = status.peers.iter().find(|known| known.address == peer.grpc() && known.voter);
        Ok(known.context("it doesn't vote yet")?.peer_id)
    }
}

/// The peer's program, for a subcommand. It reaches the peer through the socket in its data folder.
fn coordinator(peer: &Host) -> Command {
    let mut command = Command::new(peer.program());
    command.arg("--data-dir").arg(peer.data());
    command
}
