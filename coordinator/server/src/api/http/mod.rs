//! The HTTP port: probes, metrics, and the page without its actions.

mod access;
mod page_api;
mod probes;

use std::sync::Arc;

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use prometheus_client::registry::Registry;
use tokio_util::sync::CancellationToken;

use crate::api::access::Guard;
use crate::api::listener::LimitedListener;
use crate::consensus::raft::Peer;
use crate::consensus::tls::ConnectionInfo;
pub use page_api::ViewClients;

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// What the pages show.
#[derive(Clone)]
pub struct Page {
    /// The peer.
    pub peer: Peer,
    /// Its access checks.
    pub guard: Guard,
    /// Its metrics.
    pub metrics: Arc<Registry>,
    /// The page's way to the API.
    pub views: ViewClients,
}

fn routes() -> Vec<(&'static str, MethodRouter<Page>)> {
    vec![("/healthz", get(probes::healthz)), ("/readyz", get(probes::readyz)), ("/metrics", get(metrics))]
}

/// Serves until `closing`.
pub async fn serve(listener: LimitedListener, page: Page, closing: CancellationToken) {
    let router = routes().into_iter().fold(Router::new(), |router, (path, handler)| router.route(path, handler));
    let routes = router
        .fallback(show_page)
        .layer(axum::middleware::from_fn_with_state(page.clone(), access::check))
        .with_state(page)
        .into_make_service_with_connect_info::<ConnectionInfo>();
    if let Err(error) = axum::serve(listener, routes).with_graceful_shutdown(closing.cancelled_owned()).await {
        tracing::error!(%error, "the HTTP listener has failed");
    }
}

async fn show_page(
    State(page): State<Page>,
    ConnectInfo(connection): ConnectInfo<ConnectionInfo>,
    request: Request,
) -> Response {
    let path = request.uri().path().to_owned();
    rollcall_page::Site::read_only(Arc::new(page.views.for_connection(connection))).respond(&path, request).await
}

async fn metrics(State(page): State<Page>) -> Response {
    let mut text = String::new();
    match prometheus_client::encoding::text::encode(&mut text, &page.metrics) {
        Ok(()) => ([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("metrics can't be written: {error}")).into_response(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_route_has_a_row() {
        for (path, _) in super::routes() {
            assert!(crate::api::access::http_rule(path).is_some(), "{path} has no row");
        }
    }
}
