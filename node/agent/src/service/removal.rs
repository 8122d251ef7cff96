//! Removes one release that a service no longer needs.

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{Hook, ServiceState};

use crate::context::service::{ServiceContext, new_token};
use crate::context::unit_record::UnitRecord;
use crate::host::disk::Claims;
use crate::host::process::Exit;
use crate::host::task::spawn_blocking;
use crate::tools::hooks::HookReason;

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
