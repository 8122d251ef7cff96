//! Connects a service with the files of its release: the unit's link, and what the service adds.

use std::fs;
use std::os::unix::fs::symlink;
use std::sync::Arc;

use rollcall_ident::ReleaseIdent;

use crate::context::service::ServiceContext;
use crate::host::disk::{Claims, DiskError, sync_dir};
use crate::host::task::spawn_blocking;
use crate::service::prefetch::has_run;
use crate::service::unit_link::UnitLink;

impl ServiceContext {
    /// Points the link through which a unit reaches its release at `current`. Leaves anything else of that name alone.
    ///
    /// CRASH: the link is replaced in one step, and synced, because systemd may start the unit before the agent.
    ///
    /// # Errors
    /// [`DiskError`]. The link is unchanged.
    pub fn link_release(&self, current: &ReleaseIdent) -> Result<(), DiskError> {
        if self.unit.is_none() || current.is_placeholder() {
            return Ok(());
        }
        let link = self.layout.release_link();
        let target = self.layout.node().packages().join(current.bare().to_string());
        let is_foreign = UnitLink::new(&self.group, &self.layout).check_own().is_err();
        if is_foreign || fs::read_link(&link).is_ok_and(|found| found == target) {
            return Ok(());
        }
        let new = link.with_extension("tmp");
        let _ = fs::remove_file(&new);
        symlink(&target, &new).and_then(|()| fs::rename(&new, &link)).map_err(DiskError::new("link", &link))?;
        sync_dir(self.layout.root())
    }

    /// Records that `release` has brought all that its folder holds, unless a service has run it.
    pub async fn note_first_installation(self: &Arc<Self>, release: &ReleaseIdent) {
        let claims = Claims::of_others(&self.layout.node(), &self.group);
        if has_run(self, release) || !claims.is_ok_and(|claims| !claims.installed.contains(&release.bare())) {
            return;
        }
        let context = Arc::clone(self);
        let release = release.clone();
        if let Ok(Err(error)) = spawn_blocking(move || context.store.note_installed(&release)).await {
            tracing::warn!(group = %self.group, %error, "the files that `install` added will outlast the release");
        }
    }
}
