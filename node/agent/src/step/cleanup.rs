//! Removes releases that are no longer needed. The current and the previous release stay. Older ones are removed, as
//! are releases that were fetched but never installed.

use std::collections::BTreeSet;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{Event, Hook, ServiceState};
use tokio::task::spawn_blocking;

use super::engine::{Engine, lock};
use crate::disk::{Claims, JournalError};
use crate::driver::UnitRecord;
use crate::hooks::{Exit, HookReason};
use crate::service::{ServiceContext, new_token};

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

/// Removes a release that was fetched for an earlier rollout and never installed. Returns false if it is too early to tell.
pub(crate) async fn remove_abandoned(context: &ServiceContext, state: &ServiceState, release: &ReleaseIdent) -> bool {
    let _fetch_lock = context.node.fetching.lock().await;
    let claims = Claims::of_others(&context.layout.node(), &context.group);
    let Some(claims) = claims.ok().filter(|_| state.open_step().is_none()) else { return false };
    let lender = UnitRecord::load(&context.layout).hooks_from.and_then(|lender| lender.parse::<ReleaseIdent>().ok());
    if lender.is_some_and(|lender| lender.bare() == *release) {
        return false;
    }
    let has_run = [&state.current, &state.previous].into_iter().flatten().any(|own| own.bare() == *release);
    has_run || state.installed.contains(release) || claims.has(release) || remove_release(context, release).await
}

/// Runs a release's `uninstall` hook, then removes the release. Logs the cause and returns false if it stays.
pub(crate) async fn uninstall(context: &ServiceContext, release: &ReleaseIdent) -> bool {
    // A unit's releases share their system packages, so the hook would remove what is running.
    if context.unit.is_none()
        && let Ok(loaded) = context.load(release)
        && let Some(run) = context.hook_run(&loaded, Hook::Uninstall, HookReason::Start, None, new_token())
    {
        let end = run.run().await;
        if end.exit != Exit::Code(0) {
            tracing::warn!(group = %context.group, %release, exit = %end.exit, "uninstall failed");
        }
    }
    remove_release(context, release).await
}

/// Removes a release from the store. Logs the cause and returns false if it stays.
pub(crate) async fn remove_release(context: &ServiceContext, release: &ReleaseIdent) -> bool {
    let taken_out = match context.store.take_out(release) {
        Ok(taken_out) => taken_out,
        Err(error) => {
            tracing::warn!(group = %context.group, %release, %error, "cannot remove an old release");
            return false;
        }
    };
    // Delete on another thread, so the step's last report is not delayed. The next node waits for that report.
    // The task fails only when the runtime shuts down.
    let _ = spawn_blocking(move || taken_out.delete()).await;
    tracing::info!(group = %context.group, %release, "an old release was removed");
    true
}
