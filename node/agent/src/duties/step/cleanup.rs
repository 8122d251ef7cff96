//! Removes releases that are no longer needed. The current and the previous release stay. Older ones are removed, as
//! are releases that were fetched but never installed.

use std::collections::BTreeSet;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{Event, ServiceState};

use super::engine::{Engine, lock};
use crate::host::disk::{Claims, JournalError};
use crate::service::removal::{remove_release, uninstall};

impl Engine {
    /// Uninstalls and removes every release that is no longer needed.
    pub(super) async fn remove_old_releases(&mut self) -> Result<(), JournalError> {
        let claims = match Claims::of_others(&self.context.layout.node(), &self.context.group) {
            Ok(claims) => claims,
            Err(error) => {
                tracing::warn!(group = %self.context.group, %error, "old releases stay: another service may need them");
                return Ok(());
            }
        };
        for release in self.old_releases(&claims) {
            if uninstall(&self.context, &release).await {
                self.append(&[Event::ReleaseRemoved { release }]).await?;
            }
        }
        self.remove_unused_releases(&claims).await;
        Ok(())
    }

    /// The unneeded releases that this service installed. Other services on the node may share the store.
    fn old_releases(&self, claims: &Claims) -> Vec<ReleaseIdent> {
        let state = lock(&self.journal).state().clone();
        let kept = self.kept_releases(&state);
        let in_use = self.context.node.in_use_elsewhere(&self.context.group);
        let is_old = |release: &ReleaseIdent| {
            !kept.contains(release) && !in_use.contains(release) && !claims.in_use.contains(release)
        };
        state.installed.into_iter().filter(is_old).collect()
    }

    /// The releases to keep, without their configuration ids.
    fn kept_releases(&self, state: &ServiceState) -> BTreeSet<ReleaseIdent> {
        let orders = self.orders.borrow().clone().unwrap_or_default();
        let prefetch = orders.prefetch.map(|target| target.release);
        let target = orders.step.map(|step| step.opened.to);
        let kept = [state.current.clone(), state.previous.clone(), prefetch, target];
        kept.into_iter().flatten().map(|release| release.bare()).collect()
    }

    /// Removes releases of this service's package that were fetched but never installed. If another service prefetched
    /// one of them, it fetches the release again when its step begins.
    async fn remove_unused_releases(&self, claims: &Claims) {
        let state = lock(&self.journal).state().clone();
        let Some(current) = &state.current else { return };
        // A running fetch stores its release before anything refers to it. Leave the cleanup to the next step.
        let Ok(_fetch_lock) = self.context.node.fetching.try_lock() else { return };
        let kept = self.kept_releases(&state);
        for release in self.context.store.releases_of(current) {
            if !kept.contains(&release) && !state.installed.contains(&release) && !claims.has(&release) {
                remove_release(&self.context, &release).await;
            }
        }
    }
}
