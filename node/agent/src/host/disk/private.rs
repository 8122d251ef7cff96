//! Keeps other users out of the files that hold a service's configuration or output: its configs, logs and journals.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rollcall_steps::Hook;

use super::layout::is_config_file;
use super::{DiskError, Layout, ServiceLayout};

/// Read and write access for the owner only.
pub(super) const OWNER_ONLY: u32 = 0o600;

/// Opens a file for appending. Only its owner can read a new one.
///
/// # Errors
/// The file can't be opened.
pub fn append_private(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).mode(OWNER_ONLY).open(path)
}

/// Closes the files that earlier versions have left readable, also those of services that are not in the config.
///
/// # Errors
/// [`DiskError`] if the folder of services can't be read.
pub fn protect_service_files(layout: &Layout) -> Result<(), DiskError> {
    for group in layout.groups()? {
        private_files(&layout.service(&group)).for_each(|path| protect(&path));
    }
    Ok(())
}

/// Takes all access from the group and from others. Leaves a symbolic link's target, which may be shared.
pub fn protect(path: &Path) {
    let Ok(found) = path.symlink_metadata() else { return };
    let mode = found.permissions().mode();
    if !found.is_symlink()
        && mode & 0o077 != 0
        && let Err(error) = fs::set_permissions(path, Permissions::from_mode(mode & !0o077))
    {
        tracing::warn!(path = %path.display(), %error, "other users can read this; close it with `chmod go=`");
    }
}

fn private_files(service: &ServiceLayout) -> impl Iterator<Item = PathBuf> {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let configs = entries(service.root()).filter(|path| is_config_file(path));
    let journals = ["", "damaged", "torn"].map(|extension| service.journal().with_extension(extension));
    let logs = Hook::ALL.map(|hook| service.log(hook.name()));
    let logs = logs.into_iter().flat_map(|log| [log.with_extension("log.1"), log]);
    let in_logs = [service.named_log(), ServiceLayout::log_start(service), service.logs()];
    configs.chain(entries(&service.root().join("configs"))).chain(journals).chain(logs).chain(in_logs)
}
