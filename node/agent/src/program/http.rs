//! The agent's HTTP server: service health for load balancers, and metrics for Prometheus.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Json, Response};
use axum::routing::get;
use rollcall_daemon::browser;
use rollcall_ident::mask_secrets;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::context::node::NodeContext;
use crate::duties::roster::Services;
use crate::host::backoff::Backoff;
use rollcall_steps::{Health, ServiceStatus};

/// State shared by the handlers.
struct Shared {
    node: Arc<NodeContext>,
    services: watch::Receiver<Services>,
}

/// Serves until `shutdown` is cancelled. A failed bind is retried and does not stop the agent. `names` are the
/// further host names that browsers may use.
pub async fn serve(
    address: SocketAddr,
    names: Vec<String>,
    services: watch::Receiver<Services>,
    node: Arc<NodeContext>,
    shutdown: CancellationToken,
) {
    let Some(listener) = shutdown.run_until_cancelled(listen(address)).await else { return };
    let router = Router::new()
        .route("/services", get(list))
        .route("/services/{name}/{group}/health", get(health))
        .route("/metrics", get(metrics))
        .layer(from_fn_with_state(Arc::from(names), check_browser))
        .with_state(Arc::new(Shared { node, services }));
    let served = axum::serve(listener, router).with_graceful_shutdown(shutdown.cancelled_owned()).await;
    if let Err(error) = served {
        tracing::error!(%error, "the HTTP server has ended");
    }
}

/// Binds the address, retrying until that succeeds.
async fn listen(address: SocketAddr) -> TcpListener {
    let mut backoff = Backoff::standard();
    let mut last_failure = None;
    loop {
        let error = match TcpListener::bind(address).await {
            Ok(listener) => {
                let bound = listener.local_addr().unwrap_or(address);
                tracing::info!(http = %bound, "listening");
                return listener;
            }
            Err(error) => error,
        };
        // Log a repeated failure only once.
        if last_failure.replace(error.kind()) != Some(error.kind()) {
            tracing::error!(
                "can't listen on http = {address}: {error}. {}. Until then this agent serves no health or metrics; \
                 its services aren't affected, and it goes on trying",
                way_out(&error)
            );
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

fn way_out(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => "Stop the process that has the port, or set another `http` and restart the agent",
        io::ErrorKind::AddrNotAvailable => "Give this machine the address, or set another `http` and restart the agent",
        _ => "Set another `http`, or leave it out, and restart the agent",
    }
}

async fn check_browser(State(names): State<Arc<[String]>>, request: Request, next: Next) -> Response {
    let Err(refusal) = browser::check(request.headers(), |name| browser::is_listed(&names, name)) else {
        return next.run(request).await;
    };
    // Some load balancers send a browser's headers. They need only the status code.
    let is_probe = request.uri().path().ends_with("/health");
    let status = if is_probe { next.run(request).await.status() } else { StatusCode::FORBIDDEN };
    (status, refusal.text("`http_names` in the agent's config")).into_response()
}

async fn list(State(shared): State<Arc<Shared>>) -> Json<Value> {
    let services: Vec<Value> =
        shared.services.borrow().managed.values().map(|service| describe(&service.status())).collect();
    let node = &shared.node;
    Json(json!({ "node": node.name.as_str(), "node_id": node.node_id.to_string(), "services": services }))
}

async fn health(State(shared): State<Arc<Shared>>, Path((name, group)): Path<(String, String)>) -> Response {
    let group = format!("{name}.{group}").parse().ok();
    match group.and_then(|group| Some(shared.services.borrow().managed.get(&group)?.status())) {
        None => (StatusCode::NOT_FOUND, Json(json!({ "error": "no such service here" }))).into_response(),
        Some(status) => (code(status.health), Json(describe(&status))).into_response(),
    }
}

async fn metrics(State(shared): State<Arc<Shared>>) -> impl IntoResponse {
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    ([(header::CONTENT_TYPE, kind)], shared.node.metrics.text())
}

fn code(health: Option<Health>) -> StatusCode {
    match health {
        Some(Health::Healthy | Health::Warning) => StatusCode::OK,
        Some(Health::Critical) => StatusCode::SERVICE_UNAVAILABLE,
        Some(Health::Unknown) | None => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

fn describe(status: &ServiceStatus) -> Value {
    let health = match status.health {
        Some(Health::Healthy) => "healthy",
        Some(Health::Warning) => "warning",
        Some(Health::Critical) => "critical",
        Some(Health::Unknown) => "unknown",
        None => "unprovisioned",
    };
    json!({
        "group": status.group.as_str(),
        "release": status.release.as_ref().map(ToString::to_string),
        "pid": status.instance.as_ref().map(|instance| instance.pid),
        "health": health,
        "detail": mask_secrets(&status.detail),
        "primary": status.primary,
        "priority": status.priority,
        "prefetched": status.prefetched.as_ref().map(ToString::to_string),
    })
}
