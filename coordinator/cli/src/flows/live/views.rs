//! Follows a view of the cluster, and goes on at another peer if a stream breaks.

use std::ops::ControlFlow;

use rollcall_proto::v1;
use tokio_stream::StreamExt as _;

use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{RECONNECT_AFTER, refusal_of_stream, views};

/// Passes each view to `each`, and `None` for a lost connection, until `each` breaks.
pub async fn follow_view<T>(
    request: &v1::ViewRequest,
    app: &App,
    mut each: impl AsyncFnMut(Option<v1::View>) -> Result<ControlFlow<T>, Failure>,
) -> Result<T, Failure> {
    let mut has_answered = false;
    loop {
        match follow_one_peer(request, app, &mut has_answered, &mut each).await {
            Ok(ControlFlow::Break(end)) => return Ok(end),
            Ok(ControlFlow::Continue(())) => {}
            Err(Failure::Unreachable(_) | Failure::TimedOut(_)) if has_answered => {}
            Err(failure) => return Err(failure),
        }
        if let ControlFlow::Break(end) = each(None).await? {
            return Ok(end);
        }
        app.client.prefer_another();
        tokio::time::sleep(RECONNECT_AFTER).await;
    }
}

async fn follow_one_peer<T>(
    request: &v1::ViewRequest,
    app: &App,
    has_answered: &mut bool,
    each: &mut impl AsyncFnMut(Option<v1::View>) -> Result<ControlFlow<T>, Failure>,
) -> Result<ControlFlow<T>, Failure> {
    let opening = app.client.call(request.clone(), async |channel, request| views(channel).watch(request).await);
    let mut stream = opening.await?;
    while let Some(message) = stream.next().await {
        let flow = match message {
            Ok(view) => each(Some(view)).await?,
            Err(status) => return refusal_of_stream(status).map(ControlFlow::Continue),
        };
        *has_answered = true;
        if flow.is_break() {
            return Ok(flow);
        }
    }
    Ok(ControlFlow::Continue(()))
}
