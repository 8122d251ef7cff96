//! Secures the cluster. Simulated peers sign no certificates, so this proposes the entries that enrolment would.

use std::sync::Arc;

use rollcall_coordinator::raft::Consensus;
use rollcall_coordinator::security::{self, Presented, Transport};
use rollcall_ident::{Millis, PeerId, SecretHash, WallTime};
use rollcall_rollout::{AccessCommand, Applicant, CaCertificates, Command, Enrolment, Invitee, Proof, Proposal, State};
use tokio::sync::watch;

use super::{GUEST, first_roles, key_of, user_at};

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    #[default]
    Open,
    Requested,
    Enrolled,
    Finished,
}

/// The progress of securing, shared by all hosts.
#[derive(Clone, Default)]
pub struct Securing(Arc<watch::Sender<Progress>>);

impl Securing {
    /// Asks the first peer to secure the cluster, and waits until it has.
    pub async fn request(&self) {
        self.0.send_replace(Progress::Requested);
        self.reach(Progress::Finished).await;
    }

    async fn reach(&self, wanted: Progress) {
        self.0.subscribe().wait_for(|progress| *progress >= wanted).await.expect("`self` holds the sender");
    }

    /// How a new connection from `host` arrives.
    #[must_use]
    pub fn transport_of(&self, host: &str) -> Transport {
        if *self.0.borrow() < Progress::Enrolled || host == GUEST {
            return Transport::Plain;
        }
        Transport::Tls(Some(Presented { key: security::KeyId(key_of(host).0), chain: None }))
    }
}

/// Runs on the first peer, and secures the cluster when the operator asks. No fault is active then, so each entry must succeed.
pub async fn secure_cluster(mut running: watch::Receiver<Option<Consensus>>, securing: Securing) -> Option<()> {
    let consensus = running.wait_for(Option::is_some).await.ok()?.clone()?;
    securing.reach(Progress::Requested).await;
    if *securing.0.borrow() == Progress::Finished {
        // The peer has restarted.
        return None;
    }
    let mut applied = consensus.applied();
    while !applied.current().state.is_at_serving_level() {
        applied.changed().await?;
    }
    for command in enrolments(&consensus.state().state) {
        propose(&consensus, command).await;
    }
    securing.0.send_replace(Progress::Enrolled);
    // This closes the agents' sessions. They reconnect with their keys.
    propose(&consensus, AccessCommand::FinishSecuring { force: true }).await;
    securing.0.send_replace(Progress::Finished);
    Some(())
}

async fn propose(consensus: &Consensus, command: AccessCommand) {
    let proof = if matches!(command, AccessCommand::Enrol(_)) { Proof::Claimed } else { Proof::Local };
    let applied = consensus.propose(Proposal::internal(Command::from(command).proved(proof))).await;
    applied.expect("the cluster has a leader").outcome.expect("the command is valid");
}

fn enrolments(state: &State) -> Vec<AccessCommand> {
    let ca = CaCertificates { pin: key_of("ca"), chain: Vec::new(), expires_at: WallTime(u64::MAX) };
    let mut commands = vec![AccessCommand::Secure { ca, peer: PeerId(1), peer_key: key_of("p1"), at_once: false }];
    let mut enrol = |host: &str, invitee: Option<Invitee>, applicant| {
        let (key, secret, ttl) = (key_of(host), SecretHash(key_of(host).0), Millis::from_secs(60));
        let enrolment = Enrolment { key, secret: invitee.is_some().then_some(secret), applicant };
        commands.extend(invitee.map(|invitee| AccessCommand::Invite { secret, invitee, uses: 1, ttl }));
        commands.push(AccessCommand::Enrol(enrolment));
    };
    for peer in state.peers().values().skip(1) {
        let host = peer.address.split(':').next().unwrap_or_default();
        enrol(host, Some(Invitee::Peer), Applicant::Peer { id: Some(peer.id), address: peer.address.clone() });
    }
    for node in state.nodes().values() {
        let last_epoch = node.session().map(|session| session.epoch).unwrap_or_default();
        enrol(node.name.as_str(), None, Applicant::Node { id: node.id, name: node.name.clone(), last_epoch });
    }
    for (host, role) in first_roles() {
        let name = user_at(host).parse().expect("the name is well-formed");
        enrol(host, Some(Invitee::User { name, grant: Some(role.into()) }), Applicant::User);
    }
    commands
}
