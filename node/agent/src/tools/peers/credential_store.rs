//! The node's credentials in `DATA/tls`, shared by the agent and `rollcall-node join`.

use std::fs::File;
use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::{Path, PathBuf};

use rollcall_ident::NodeName;
use rollcall_proto::v1::NodeApplicant;
use rollcall_proto::v1::enrol_request::Applicant;
use rollcall_tls::{CredentialFolder, Credentials, EnrolError, Enrolment, Error, Holder, Invitation};
use tonic::Code;

use crate::host::task::spawn_blocking;

/// The folder of credentials and its lock.
#[derive(Debug, Clone)]
pub struct CredentialStore {
    data_dir: PathBuf,
    pub(crate) folder: CredentialFolder,
    /// The configured endpoints. A join tries them before those of the invitation.
    endpoints: Vec<String>,
}

/// The result of a successful join.
#[derive(Debug)]
pub struct Joined {
    /// The node's cluster.
    pub cluster_id: String,
    /// `false` if the cluster still knows the stored key. The invitation was then not used.
    pub has_new_key: bool,
    /// The name under which the cluster knows the key that has stayed.
    pub known_name: Option<String>,
}

impl CredentialStore {
    /// Reads nothing yet.
    #[must_use]
    pub fn new(data_dir: &Path, name: &NodeName, endpoints: &[String]) -> Self {
        let remedy = format!("get an invitation with `rollcall node replace {name}` and run `rollcall-node join`");
        let folder = CredentialFolder::new(data_dir.join("tls"), remedy);
        Self { data_dir: data_dir.to_owned(), folder, endpoints: endpoints.to_vec() }
    }

    /// Whether the node has joined a secure cluster.
    #[must_use]
    pub fn has_certificate(&self) -> bool {
        self.folder.path().join("cert.pem").exists()
    }

    /// Waits until no other process changes the credentials. Dropping the file releases the lock.
    pub(crate) async fn lock(&self) -> Result<File, Error> {
        let path = self.data_dir.join("tls.lock");
        let lock = async {
            let no_follow = rustix::fs::OFlags::NOFOLLOW.bits().cast_signed();
            let file = File::options().create(true).append(true).mode(0o600).custom_flags(no_follow).open(&path)?;
            if file.metadata()?.uid() == 0 {
                fchown(&file, Some(self.data_dir.metadata()?.uid()), None)?;
            }
            spawn_blocking(move || file.lock().map(|()| file)).await?
        };
        lock.await.map_err(|error| Error::File { path, error })
    }

    /// Returns `None` only if the node has no pin.
    pub(crate) fn load(&self) -> Result<Option<Credentials>, Error> {
        // ORDER: a concurrent join renames the folder, so check for its traces after the read.
        let (credentials, path) = (self.folder.load()?, self.folder.path());
        if credentials.is_none() && (self.folder.is_half_replaced() || path.join("peer-time").exists()) {
            let error =
                io::Error::other("the certificates are missing; restore them, or run `rollcall-node join` again");
            return Err(Error::File { path: path.to_owned(), error });
        }
        Ok(credentials)
    }

    /// Enrols a new key. A key that the cluster still knows stays, unless the invitation takes this node over.
    ///
    /// # Errors
    /// [`EnrolError`]. The stored credentials are unchanged.
    pub async fn join(&self, invitation: Invitation, mut applicant: NodeApplicant) -> Result<Joined, EnrolError> {
        let _lock = self.lock().await?;
        let stored = match self.folder.load() {
            Err(error @ Error::Permissions { .. }) => return Err(error.into()),
            loaded => loaded.ok().flatten(),
        };
        // Only an unused single-use invitation can be meant to replace a working key.
        let may_replace = invitation.is_single_use && !self.folder.was_enrolled_with(&invitation.secret);
        let mut enrolment = Enrolment::from(invitation.clone()).through(self.endpoints.clone());
        let mut unchanged = None;
        if let Some(stored) = &stored
            && let Some(subject) = stored.chain.as_ref().and_then(|chain| chain.first().subject.as_ref())
        {
            enrolment.trust.peer_time = stored.trust.peer_time;
            if applicant.cluster_id.is_empty() {
                applicant.cluster_id.clone_from(&subject.cluster);
            }
            if subject.holder == Holder::Node(applicant.node_id.clone()) {
                unchanged = self.confirm_key(stored, &invitation).await?;
            }
        }
        if let Some(unchanged) = unchanged.take_if(|_| !may_replace) {
            return Ok(unchanged);
        }
        let staging = CredentialFolder::new(self.data_dir.join(".tls.new"), "delete its folder");
        let enrolled = match (staging.stage(&enrolment, Applicant::Node(applicant)).await, unchanged) {
            (Err(EnrolError::Refused(refusal)), Some(unchanged)) if refusal.code() == Code::AlreadyExists => {
                return Ok(unchanged);
            }
            (enrolled, _) => enrolled?,
        };
        staging.save_peer_time(enrolled.peer_time)?;
        self.folder.replace_with(&staging)?;
        Ok(Joined { cluster_id: enrolled.cluster_id, has_new_key: true, known_name: None })
    }

    /// Returns `None` unless the invitation's cluster knows the stored key. Then stores the peers that the invitation
    /// adds, because they may have moved.
    async fn confirm_key(&self, stored: &Credentials, invitation: &Invitation) -> Result<Option<Joined>, Error> {
        let mut peers = self.folder.endpoints().unwrap_or_default();
        // The peers that an old invitation names may be gone.
        let enrolment = Enrolment { endpoints: peers.clone(), trust: stored.trust, secret: None }
            .through(invitation.endpoints.clone())
            .through(self.endpoints.clone());
        let Some(known) = enrolment.identify(stored).await else { return Ok(None) };
        let is_same_cluster = known.ca_pin == invitation.pin.0
            || stored.chain.as_ref().is_some_and(|chain| chain.leads_to(invitation.pin))
            || self.folder.was_enrolled_with(&invitation.secret);
        if !is_same_cluster {
            return Ok(None);
        }
        for address in &invitation.endpoints {
            if !peers.contains(address) {
                peers.push(address.clone());
            }
        }
        self.folder.save_endpoints(&peers)?;
        Ok(Some(Joined { cluster_id: known.cluster_id, has_new_key: false, known_name: Some(known.name) }))
    }
}
