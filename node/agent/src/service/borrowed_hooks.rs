//! Gives a unit that was adopted without a release the hooks of one of its group.

use std::sync::Arc;
use std::time::Duration;

use rollcall_steps::{GroupOrders, Target};
use tokio::sync::watch;

use crate::context::placeholder::placeholder;
use crate::context::service::ServiceContext;
use crate::context::unit_record::UnitRecord;
use crate::host::backoff::Backoff;
use crate::service::prefetch::{RETRY_LIMIT, fetch};
use crate::tools::releases::{FetchError, Release};

/// BOUND: the wait for the first sample with borrowed hooks.
const SAMPLE_LIMIT: Duration = Duration::from_secs(60);

/// Lets the placeholder run the hooks of `lender`, and waits until the first sample with them is in the outbox.
pub(super) async fn borrow_hooks(context: &ServiceContext, lender: &Release) -> Result<(), FetchError> {
    context.hand_over(lender);
    UnitRecord::update(&context.layout, |record| record.hooks_from = Some(lender.ident.to_string()))?;
    let sampled = tokio::time::timeout(SAMPLE_LIMIT, context.fresh_checks.take_with_new_hooks()).await;
    sampled.map_err(|_| FetchError::Unit("the first health check has not ended yet".to_owned()))
}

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
    context.share_private_files(&release).await;
    if has_hooks() { Ok(()) } else { borrow_hooks(context, &release).await }
}
