//! Serves the page without its actions to a team, whose proxy does the login.
//!
//! # Deliberately absent
//! Authentication and TLS. Whoever reaches the port reads what the dashboard's key may read.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use rollcall_daemon::{browser, systemd};
use rollcall_page::{SECURITY_HEADERS, Site};

use super::cluster::Cluster;
use super::public_url::PublicUrl;
use super::{check_access, listen, until_interrupted};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::Client;

struct Service {
    site: Site,
    url: Option<PublicUrl>,
}

/// Runs until it is interrupted. It also starts while no peer answers, and the page then says so.
pub async fn run(address: SocketAddr, url: Option<PublicUrl>, app: &App) -> Outcome {
    match check_access(app).await {
        Err(refusal @ (Failure::Refused { .. } | Failure::Usage(_))) => return Err(refusal),
        Err(failure) => app.output.note(&format!("warning: {failure}")),
        Ok(()) => {}
    }
    let listener = listen(address).await?;
    let address = listener.local_addr()?;
    if !address.ip().is_loopback() {
        app.output.note(&format!("warning: the page has no login; let only your proxy reach {address}"));
    }
    let link = url.as_ref().map_or_else(|| format!("http://{address}/"), PublicUrl::base);
    app.output.show_change(&serde_json::json!({ "address": address, "url": link }), &link)?;
    let site = Site::read_only(Arc::new(Cluster::new(Client::new(&app.config))));
    let routes = Router::new().fallback(handle).with_state(Arc::new(Service { site, url }));
    systemd::notify_ready();
    until_interrupted(async { Ok(axum::serve(listener, routes).await.map(|()| Exit::Done)?) }).await
}

async fn handle(State(service): State<Arc<Service>>, request: Request) -> Response {
    let url = service.url.as_ref();
    if let Err(refusal) = browser::check(request.headers(), |name| url.is_some_and(|url| url.has_host(name))) {
        return (StatusCode::FORBIDDEN, SECURITY_HEADERS, refusal.text("`--url`")).into_response();
    }
    let uri = request.uri().clone();
    service.site.respond(url.map_or(uri.path(), |url| url.path_below(uri.path())), request).await
}
