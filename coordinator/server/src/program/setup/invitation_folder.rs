//! The folder of `init --out`: one file for each invitation, and the id of the cluster that they are for.

use std::path::{Path, PathBuf};

use rollcall_tls::{InvitationKind, files};
use serde_json::Value;

use super::{Invitations, SetupError};

/// This file alone says that the folder is filled, so used invitations may be deleted.
const CLUSTER_ID: &str = "cluster-id";

pub(super) struct InvitationFolder {
    path: PathBuf,
    cluster_id: Option<String>,
}

impl InvitationFolder {
    /// Creates the folder if it is missing.
    pub fn open(path: &Path) -> Result<Self, SetupError> {
        files::create_folder_for_caller(path)?;
        Ok(Self { path: path.to_owned(), cluster_id: files::read(&path.join(CLUSTER_ID))? })
    }

    pub fn is_filled(&self) -> bool {
        self.cluster_id.is_some()
    }

    /// Refuses a folder that was filled for another cluster.
    pub fn is_filled_for(&self, cluster_id: &str) -> Result<bool, SetupError> {
        match &self.cluster_id {
            Some(found) if found.trim() != cluster_id => Err(SetupError::OtherCluster(self.path.clone())),
            found => Ok(found.is_some()),
        }
    }

    pub fn fill(&self, cluster_id: &str, invitations: &Invitations) -> Result<(), SetupError> {
        for invitation in [&invitations.peer, &invitations.node, &invitations.user] {
            files::write_for_caller(&self.file(invitation.kind), &format!("{}\n", invitation.reveal()))?;
        }
        // CRASH: without this file, the next `init` replaces all three invitations.
        Ok(files::write_for_caller(&self.path.join(CLUSTER_ID), &format!("{cluster_id}\n"))?)
    }

    /// The path of each kind's file.
    pub fn to_json(&self) -> Value {
        let kinds = [InvitationKind::Peer, InvitationKind::Node, InvitationKind::User];
        kinds.into_iter().map(|kind| (kind.name(), self.file(kind).display().to_string())).collect()
    }

    fn file(&self, kind: InvitationKind) -> PathBuf {
        self.path.join(format!("{}.invitation", kind.name()))
    }
}
