//! Replaces a folder of credentials with a newly enrolled key.
//!
//! The new key lives in a staging folder until the cluster has accepted it, so a failed attempt changes nothing. The
//! folder also records the peers (`endpoints`) and the hash of the invitation's secret (`invitation`).

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use rollcall_proto::v1::enrol_request::Applicant;

use crate::{CredentialFolder, EnrolError, Enrolled, Enrolment, Error, Secret, files};

const ENDPOINTS: &str = "endpoints";
const INVITATION: &str = "invitation";

impl CredentialFolder {
    /// Enrols the key of this staging folder and stores the result in it. If the outcome is unknown, the key stays for
    /// the next attempt.
    pub async fn stage(&self, enrolment: &Enrolment, applicant: Applicant) -> Result<Enrolled, EnrolError> {
        let is_retry = self.path().exists();
        let enrolled = enrolment.enrol(&self.key()?, applicant).await.inspect_err(|error| {
            if matches!(error, EnrolError::Refused(_)) || matches!(error, EnrolError::Untrusted(_)) && !is_retry {
                // A leftover key is harmless, and the caller needs the other error.
                let _ = fs::remove_dir_all(self.path());
            }
        })?;
        self.save_chain(&enrolled.chain)?;
        self.save_endpoints(if enrolled.endpoints.is_empty() { &enrolment.endpoints } else { &enrolled.endpoints })?;
        if let Some(secret) = &enrolment.secret {
            files::write_private(&self.path().join(INVITATION), &HEXLOWER.encode(&secret.hash()))?;
        }
        Ok(enrolled)
    }

    /// Moves `staging` to this folder's place and deletes the former credentials.
    pub fn replace_with(&self, staging: &Self) -> Result<(), Error> {
        let replace = || {
            if self.path().exists() {
                remove_if_present(&self.former())?;
                fs::rename(self.path(), self.former())?;
            }
            // CRASH: `is_half_replaced` detects this state, and repeating the enrolment completes it.
            fs::rename(staging.path(), self.path())?;
            File::open(self.path().join(".."))?.sync_all()?;
            remove_if_present(&self.former())
        };
        replace().map_err(|error| Error::File { path: self.path().to_owned(), error })
    }

    /// Whether a crash interrupted [`replace_with`](Self::replace_with).
    #[must_use]
    pub fn is_half_replaced(&self) -> bool {
        self.former().exists() && !self.path().exists()
    }

    /// Whether the stored key was enrolled with this invitation.
    #[must_use]
    pub fn was_enrolled_with(&self, secret: &Secret) -> bool {
        files::read(&self.path().join(INVITATION)).is_ok_and(|hash| hash == Some(HEXLOWER.encode(&secret.hash())))
    }

    /// The stored addresses of the peers.
    pub fn endpoints(&self) -> Result<Vec<String>, Error> {
        let text = files::read(&self.path().join(ENDPOINTS))?.unwrap_or_default();
        Ok(text.split_whitespace().map(str::to_owned).collect())
    }

    /// Stores the addresses of the peers, unless the list is empty or unchanged.
    pub fn save_endpoints(&self, endpoints: &[String]) -> Result<(), Error> {
        if endpoints.is_empty() || self.endpoints().is_ok_and(|stored| stored == endpoints) {
            return Ok(());
        }
        files::write_private(&self.path().join(ENDPOINTS), &(endpoints.join("\n") + "\n"))
    }

    fn former(&self) -> PathBuf {
        self.path().with_file_name(format!(".{}.old", self.path().file_name().unwrap_or_default().display()))
    }
}

fn remove_if_present(folder: &Path) -> io::Result<()> {
    if folder.exists() { fs::remove_dir_all(folder) } else { Ok(()) }
}
