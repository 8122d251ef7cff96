//! The checks in front of every HTTP route.

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use rollcall_daemon::browser;
use rollcall_rollout::SecurityMode;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use super::Page;
use crate::api::access::{Audience, CallerKind, http_rule};
use crate::consensus::tls::{ConnectionInfo, Transport};

const USE_DASHBOARD: &str = "this cluster is secure; run `rollcall dashboard` to see the status page\n";
const USE_BEARER_KEY: &str = "this cluster is secure; create a key with `rollcall key create NAME --role viewer`, and send \
                              it by HTTPS as `Authorization: Bearer KEY`";

/// For answers without a policy of their own.
const CONTENT_POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";

/// Serves `request` if the table allows it.
pub async fn check(
    State(page): State<Page>,
    ConnectInfo(connection): ConnectInfo<ConnectionInfo>,
    request: Request,
    next: Next,
) -> Response {
    let Some(rule) = http_rule(request.uri().path()) else { return StatusCode::NOT_FOUND.into_response() };
    if rule.audience == Audience::Anyone {
        connection.mark_active();
        return next.run(request).await;
    }
    // Over TLS, the browser has checked the name against the certificate.
    let is_tls = matches!(connection.transport(), Transport::Tls(_));
    let is_allowed = |name: &str| is_tls || browser::is_listed(page.peer.security().hosts(), name);
    if let Err(refusal) = browser::check(request.headers(), is_allowed) {
        return (StatusCode::FORBIDDEN, refusal.text("`--san NAME`, or `san` in the peer's config")).into_response();
    }
    if rule.audience == Audience::Local && page.guard.mode() == SecurityMode::Secure {
        return (StatusCode::FORBIDDEN, USE_DASHBOARD).into_response();
    }
    let caller = match page.guard.admit(CallerKind::Scraper, rule, &connection, request.headers()).await {
        Ok(caller) => caller,
        Err(refusal) => {
            page.guard.count_refusal(&refusal);
            return refused(&refusal);
        }
    };
    let mut response = next.run(request).await;
    if rule.audience == Audience::Viewer && response.status().is_success() {
        page.guard.note_read(CallerKind::Scraper, &caller);
    }
    response.headers_mut().entry(header::CONTENT_SECURITY_POLICY).or_insert(HeaderValue::from_static(CONTENT_POLICY));
    response
}

fn refused(refusal: &Status) -> Response {
    let has_no_key = refusal.get_details_error_info().is_some_and(|info| info.reason == "unauthenticated");
    let text = format!("{}\n", if has_no_key { USE_BEARER_KEY } else { refusal.message() });
    match refusal.code() {
        Code::Unauthenticated => {
            (StatusCode::UNAUTHORIZED, [(header::WWW_AUTHENTICATE, "Bearer")], text).into_response()
        }
        Code::PermissionDenied => (StatusCode::FORBIDDEN, text).into_response(),
        _ => (StatusCode::SERVICE_UNAVAILABLE, text).into_response(),
    }
}
