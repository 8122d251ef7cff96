//! Keeps the current release of a service running.

use std::sync::Arc;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::Target;

use crate::context::service::ServiceContext;
use crate::service::driver::Supervisor;
use crate::service::prefetch::fetch;
use crate::tools::hooks::HookReason;

/// Has the supervisor keep the current release running. Fetches the release first if it is missing.
pub async fn keep_up(
    context: &Arc<ServiceContext>,
    supervisor: &Supervisor,
    current: Option<&ReleaseIdent>,
    is_running: bool,
) {
    let Some(current) = current else { return };
    let release = match context.load(current) {
        Ok(release) => Ok(release),
        Err(_) => {
            let target = Target { release: current.clone(), digest: None, config: None };
            fetch(context, &target).await.and_then(|_| context.load(current))
        }
    };
    match release {
        Ok(release) => {
            // A release that was fetched again is closed to the service's user.
            context.share_private_files(&release).await;
            supervisor.keep_up(Arc::new(release), HookReason::Start).await;
        }
        Err(error) if is_running => tracing::error!(%error, "the service runs, but can't be started again"),
        Err(error) => tracing::error!(%error, "the service can't be started"),
    }
}
