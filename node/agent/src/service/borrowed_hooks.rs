//! Gives a unit that was adopted without a release the hooks of one of its group.

use std::sync::Arc;
use std::time::Duration;

use rollcall_steps::{GroupOrders, Target};
use tokio::sync::watch;

use crate::context::placeholder::placeholder;
use crate::context::service::ServiceContext;
use crate::host::backoff::Backoff;
use crate::service::prefetch::{RETRY_LIMIT, fetch};
use crate::service::preflight::borrow_hooks;
use crate::tools::releases::FetchError;

/// Borrows the hooks that the orders name, and retries failures.
pub(crate) async fn borrow_ordered_hooks(
    context: Arc<ServiceContext>,
    mut orders: watch::Receiver<Option<GroupOrders>>,
) {
    let lender_of = |orders: &Option<GroupOrders>| orders.as_ref()?.hooks_from.clone();
    loop {
        let lender = lender_of(&orders.borrow_and_update());
        let work = async {
            let mut backoff = Backoff::new(Duration::from_secs(1), RETRY_LIMIT);
            while let Some(lender) = &lender
                && let Err(error) = fetch_and_borrow(&context, lender).await
            {
                tracing::error!(group = %context.group, release = %lender.release, %error, "can't borrow the hooks");
                tokio::time::sleep(backoff.next_delay()).await;
            }
            std::future::pending().await
        };
        tokio::select! {
            () = work => {}
            changed = orders.wait_for(|orders| lender_of(orders) != lender) => if changed.is_err() { return },
        }
    }
}

async fn fetch_and_borrow(context: &Arc<ServiceContext>, lender: &Target) -> Result<(), FetchError> {
    // The target of a rollout may have lent its hooks, before or during the fetch.
    let has_hooks = || context.load(&placeholder()).is_ok_and(|release| release.has_borrowed_hooks());
    if has_hooks() {
        return Ok(());
    }
    fetch(context, lender).await?;
    let release = context.load(&lender.release)?;
    if has_hooks() { Ok(()) } else { borrow_hooks(context, &release).await }
}
