//! The liveness and readiness probes.

use axum::extract::State;
use axum::http::StatusCode;

use super::Page;
use crate::consensus::serving::Condition;

/// Succeeds whenever the process answers.
pub async fn healthz() -> &'static str {
    "ok\n"
}

/// Succeeds if this peer can serve a linearizable read.
pub async fn readyz(State(page): State<Page>) -> (StatusCode, String) {
    let not_ready = |why: &str| (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n"));
    let Some(consensus) = page.peer.consensus() else {
        return not_ready("this peer belongs to no cluster yet");
    };
    match Condition::confirmed(&consensus).await {
        Condition::Serving => (StatusCode::OK, "ok\n".to_owned()),
        Condition::NoLeader => not_ready("no leader answers with a majority behind it, or this peer is behind"),
        Condition::Upgrading(too_low) => not_ready(&too_low.to_string()),
    }
}
