//! Keeps the current release of a service running.

use std::sync::Arc;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::Target;

use crate::context::service::ServiceContext;
use crate::service::driver::Supervisor;
use crate::service::prefetch::fetch;
use crate::tools::hooks::HookReason;
use crate::tools::releases::{FetchError, Release};

/// Has the supervisor keep the current release running. Fetches the release first if it is missing.
pub async fn keep_up(
    context: &Arc<ServiceContext>,
    supervisor: &Supervisor,
    current: Option<&ReleaseIdent>,
    is_running: bool,
) {
    let Some(current) = current else { return };
    match load_or_fetch(context, current).await {
        Ok(release) => {
            context.set_readers(&release).await;
            supervisor.keep_up(Arc::new(release), HookReason::Start).await;
        }
        Err(error) if is_running => tracing::error!(%error, "the service runs, but can't be started again"),
        Err(error) => tracing::error!(%error, "the service can't be started"),
    }
}

/// Loads a release that the service has run. Fetches it again if it is missing or damaged.
///
/// # Errors
/// [`FetchError`]
pub async fn load_or_fetch(context: &Arc<ServiceContext>, ident: &ReleaseIdent) -> Result<Release, FetchError> {
    if let Ok(release) = context.load(ident) {
        return Ok(release);
    }
    fetch(context, &Target { release: ident.clone(), digest: None, config: None }).await?;
    context.load(ident)
}
