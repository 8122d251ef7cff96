//! Makes the units of unattended-upgrades and dnf-automatic skip their work while the agent renews a lease.
//!
//! The lease is a link to the agent's program. A drop-in checks it before each start of such a unit, so the block ends without the
//! agent once the link is old or the program is gone. Nothing here stops a unit, or changes a timer or an updater's settings.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::error::{Error, Result};
use crate::store::{remove_file, store_text, text_of};

const LEASE: &str = "/var/lib/rollcall-exclusive";

/// It outlasts an outage over a weekend.
const LEASE_TIME: Duration = Duration::from_hours(72);

/// A younger lease stays, because each renewal causes a scan of the pending updates.
const RENEWAL_AGE: Duration = Duration::from_hours(5);

/// Each service, with the folder that shows its package manager. The updater itself may be installed later.
const SERVICES: [(&str, &str); 4] = [
    ("apt-daily-upgrade", "/etc/apt"),
    ("dnf-automatic", "/etc/dnf"),
    ("dnf-automatic-install", "/etc/dnf"),
    ("dnf5-automatic", "/etc/dnf"),
];

/// The drop-ins and the lease of this machine.
#[derive(Debug)]
pub struct UpdaterBlock;

impl UpdaterBlock {
    /// Writes the drop-ins. Returns whether systemd must reload before [`Self::renew`].
    ///
    /// # Errors
    /// A file can't be read or written.
    pub fn install() -> Result<bool> {
        for (service, manager_folder) in SERVICES {
            if Path::new(manager_folder).exists() && !has_drop_in(service)? {
                // CRASH: there is a lease only if systemd has read every drop-in.
                remove_file(Path::new(LEASE))?;
                store_text(&drop_in_of(service), &drop_in_text())?;
            }
        }
        Ok(!Path::new(LEASE).is_symlink())
    }

    /// Starts or extends the block. It lasts only while `program` exists.
    ///
    /// # Errors
    /// The lease can't be written.
    pub fn renew(program: &Path) -> Result<()> {
        let lease = Path::new(LEASE);
        if has_lease_younger_than(RENEWAL_AGE) && lease.read_link().is_ok_and(|target| target == program) {
            return Ok(());
        }
        let new = lease.with_added_extension("new");
        remove_file(&new)?;
        let folder = lease.parent().expect("a file has a folder");
        let linked = symlink(program, &new).and_then(|()| fs::rename(&new, lease));
        linked.and_then(|()| fs::File::open(folder)?.sync_all()).map_err(Error::at(lease))
    }

    /// Ends the block, and removes its files. Returns whether systemd must reload.
    ///
    /// # Errors
    /// A file can't be removed.
    pub fn uninstall() -> Result<bool> {
        if Path::new(LEASE).is_symlink() {
            remove_file(Path::new(LEASE))?;
        }
        let drop_ins = SERVICES.into_iter().map(|(service, _)| drop_in_of(service));
        let present: Vec<PathBuf> = drop_ins.filter(|drop_in| drop_in.exists()).collect();
        for drop_in in &present {
            remove_file(drop_in)?;
            // The folder stays if it has other drop-ins.
            let _ = fs::remove_dir(drop_in.parent().expect("a file has a folder"));
        }
        Ok(!present.is_empty())
    }

    /// Whether the service would skip its work now.
    pub(crate) fn holds_for(service: &str) -> Result<bool> {
        Ok(has_lease_younger_than(LEASE_TIME) && has_drop_in(service)?)
    }

    /// The files whose change may change [`Self::holds_for`].
    pub(super) fn files() -> impl Iterator<Item = PathBuf> {
        SERVICES.into_iter().map(|(service, _)| drop_in_of(service)).chain([LEASE.into()])
    }
}

fn drop_in_of(service: &str) -> PathBuf {
    format!("/etc/systemd/system/{service}.service.d/rollcall-exclusive.conf").into()
}

fn has_drop_in(service: &str) -> Result<bool> {
    Ok(text_of(drop_in_of(service))? == drop_in_text())
}

/// Its condition is the opposite of [`has_lease_younger_than`].
fn drop_in_text() -> String {
    let limit = LEASE_TIME.as_secs();
    let condition =
        format!("test -e {LEASE} || exit 0; age=$(($(date +%s) - $(stat -c %Y {LEASE}))); test ${{age#-}} -ge {limit}");
    format!(
        "# Written by rollcall-node. Skips this unit while an exclusive schedule can patch the machine.\n\
         [Service]\nExecCondition=/bin/sh -c '{}'\n",
        condition.replace('$', "$$").replace('%', "%%")
    )
}

/// A lease from the future has an age too, so that a wrong clock can't make it last for years.
fn has_lease_younger_than(limit: Duration) -> bool {
    let renewed_at = fs::symlink_metadata(LEASE).and_then(|link| link.modified());
    Path::new(LEASE).exists()
        && renewed_at.is_ok_and(|at| at.elapsed().unwrap_or_else(|ahead| ahead.duration()) < limit)
}
