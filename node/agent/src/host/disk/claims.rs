//! Finds the releases that this node's services need, from their journals. Services may share a release. A service that
//! was removed from the config counts too, because it may still run.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, ReleaseIdent};

use super::{JournalError, Layout, read_state};

/// Releases that other services need. The idents have no configuration suffix.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Claims {
    /// Their current and previous releases, and the targets of their open steps.
    pub in_use: BTreeSet<ReleaseIdent>,
    /// Releases that they installed. The service that installed a release removes it and runs its `uninstall` hook.
    pub installed: BTreeSet<ReleaseIdent>,
}

impl Claims {
    /// Collects the claims of all services except `group`. Only reads, because an agent may be appending.
    ///
    /// # Errors
    /// [`JournalError`]. The claims are then unknown, so the caller must not remove any release.
    pub fn of_others(layout: &Layout, group: &GroupName) -> Result<Self, JournalError> {
        let mut claims = Self::default();
        for other in layout.groups()?.into_iter().filter(|other| other != group) {
            let state = read_state(&layout.service(&other))?;
            let target = state.open_step().map(|step| step.opened.to.clone());
            claims.in_use.extend([state.current, state.previous, target].into_iter().flatten().map(|it| it.bare()));
            claims.installed.extend(state.installed);
        }
        Ok(claims)
    }

    /// Whether another service uses this release or is responsible for removing it.
    #[must_use]
    pub fn has(&self, release: &ReleaseIdent) -> bool {
        self.in_use.contains(release) || self.installed.contains(release)
    }
}
