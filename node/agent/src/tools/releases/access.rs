//! Opens and closes a stored release. The mode and the access control list of its top folder decide who can read it.
//!
//! A release arrives closed, and only a service that uses it opens it.

use std::fs::{File, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};

use rollcall_ident::ReleaseAccess;

use super::acl::{Reader, grant};
use super::{PackageStore, Release};
use crate::host::disk::DiskError;
use crate::host::process::Account;

/// The mode of a closed release's folder, before it has readers.
pub(super) const CLOSED: u32 = 0o700;

impl Release {
    /// What it says about its readers. A user that `install` has yet to create is not root.
    #[must_use]
    pub fn access(&self) -> ReleaseAccess {
        let service = &self.manifest.service;
        let is_root = |name: &String| Account::find(name).is_ok_and(|user| user.uid == 0);
        ReleaseAccess {
            // A release from before version 0.4 does not name its pack.
            is_from_pack: self.pack().is_some() || self.path.join("common/pack.sh").is_file(),
            names_readers: service.readers.is_some(),
            names_user: service.user.as_ref().is_some_and(|name| !is_root(name)),
        }
    }

    /// Whether every account can enter its folder.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.path.metadata().is_ok_and(|folder| folder.mode() & 0o005 == 0o005)
    }

    /// Lets every account read it, except its private files. Blocks.
    ///
    /// # Errors
    /// [`DiskError`]
    pub fn open_to_all(&self) -> Result<(), DiskError> {
        if self.is_open() {
            return Ok(());
        }
        let open =
            |folder: File| folder.set_permissions(Permissions::from_mode(0o755)).and_then(|()| folder.sync_all());
        File::open(&self.path).and_then(open).map_err(DiskError::new("open", &self.path))
    }

    /// Closes it to all but its earlier readers, the service's `users`, and the accounts that its manifest names. Blocks.
    ///
    /// # Errors
    /// [`DiskError`]. Its readers are unchanged.
    pub fn close_to_others(&self, users: &[Reader]) -> Result<(), DiskError> {
        let service = &self.manifest.service;
        let named = service.user.iter().chain(service.readers.iter().flatten()).filter_map(|name| Reader::find(name));
        let readers: Vec<Reader> = named.chain(users.iter().copied()).collect();
        let closed = File::open(&self.path).and_then(|folder| grant(&folder, CLOSED, &readers));
        closed.map_err(DiskError::new("share", &self.path))
    }
}

impl PackageStore {
    /// Closes the releases of `adopt` and `upgrade` that an earlier agent has left open, also those of no present service.
    pub(super) fn close_adopted_releases(&self) {
        let is_adopted = |release: &Release| {
            release.access().is_from_pack && (!release.manifest.packages.is_empty() || release.ident.is_unpackaged())
        };
        let stored = self.all_releases().into_iter().filter_map(|ident| self.load(&ident).ok());
        for release in stored.filter(Release::is_open).filter(is_adopted) {
            if let Err(error) = release.close_to_others(&[]) {
                tracing::warn!(%error, "other accounts can read this release");
            }
        }
    }
}
