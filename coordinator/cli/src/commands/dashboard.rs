//! `rollcall dashboard`: serves the status page on loopback, and fetches it with the person's key.
//!
//! The printed link holds a code that one browser exchanges for a cookie. Browsers send a host's cookies to all its
//! ports, so the cookie is limited to a random path that other local servers don't know.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, Uri, header};
use axum::response::{Html, IntoResponse as _, Redirect, Response};
use clap::Args;
use rollcall_proto::v1;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use uuid::Uuid;

use crate::app::App;
use crate::client::access;
use crate::commands::access::secret_output::OutArgs;
use crate::failure::{Exit, Failure, Outcome};

/// BOUND: requests that wait for the page.
const WAITING_REQUESTS: usize = 16;

const SECURITY_HEADERS: [(&str, &str); 4] = [
    ("content-security-policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'"),
    ("cache-control", "no-store"),
    ("referrer-policy", "no-referrer"),
    ("x-content-type-options", "nosniff"),
];

/// Serve the status page on this machine, and print a link that opens it once
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rollcall dashboard")]
pub struct DashboardArgs {
    /// The port on 127.0.0.1 [default: a free one]
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    #[command(flatten)]
    out: OutArgs,
}

struct Dashboard {
    /// The query of the link.
    code: String,
    is_code_used: AtomicBool,
    path: String,
    /// `name=value`
    cookie: String,
    page_requests: mpsc::Sender<oneshot::Sender<Result<String, Failure>>>,
}

/// Runs until it is interrupted.
pub async fn run(args: DashboardArgs, app: &App) -> Outcome {
    let file = args.out.reserve(app)?;
    fetch_page(app).await?;
    let port = args.port.unwrap_or(0);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
    let listener = listener.map_err(|error| Failure::Failed(format!("port {port}: {error}; choose another --port")))?;
    let address = listener.local_addr()?;
    let (page_requests, mut requests) = mpsc::channel(WAITING_REQUESTS);
    let [code, path, cookie] = ["code=", "/", "rollcall="].map(|prefix| format!("{prefix}{}", Uuid::new_v4().simple()));
    let link = format!("http://{address}/?{code}");
    let file = file.map(|file| file.write(&link)).transpose()?;
    app.output.note("The link works once. Ctrl-C stops the dashboard.");
    let line = file.as_ref().map_or(link, |file| format!("the link is in {file}"));
    app.output.show_change(&serde_json::json!({ "address": address, "file": file }), &line)?;

    let dashboard = Arc::new(Dashboard { code, is_code_used: AtomicBool::new(false), path, cookie, page_requests });
    let fetch_pages = async {
        while let Some(reply) = requests.recv().await {
            // The browser may have gone.
            drop(reply.send(fetch_page(app).await));
        }
    };
    tokio::select! {
        served = axum::serve(listener, Router::new().fallback(handle).with_state(dashboard)) => served?,
        interrupted = tokio::signal::ctrl_c() => interrupted?,
        () = fetch_pages => {}
    }
    Ok(Exit::Done)
}

async fn fetch_page(app: &App) -> Result<String, Failure> {
    let call =
        app.client.call(v1::StatusPageRequest {}, async |channel, request| access(channel).status_page(request).await);
    Ok(call.await?.html)
}

async fn handle(State(dashboard): State<Arc<Dashboard>>, method: Method, uri: Uri, headers: HeaderMap) -> Response {
    (SECURITY_HEADERS, dashboard.respond(&method, &uri, &headers).await).into_response()
}

impl Dashboard {
    async fn respond(&self, method: &Method, uri: &Uri, headers: &HeaderMap) -> Response {
        if !is_same_origin(headers) {
            return (
                StatusCode::FORBIDDEN,
                "Requests from other sites are refused. Paste the link into the address bar.\n",
            )
                .into_response();
        }
        if method != Method::GET {
            return StatusCode::METHOD_NOT_ALLOWED.into_response();
        }
        if uri.query().is_some_and(|query| is_equal(query, &self.code))
            && !self.is_code_used.swap(true, Ordering::SeqCst)
        {
            let cookie = format!("{}; Path={}; HttpOnly; SameSite=Strict", self.cookie, self.path);
            return ([(header::SET_COOKIE, cookie)], Redirect::to(&self.path)).into_response();
        }
        let cookies =
            headers.get(header::COOKIE).map(|value| String::from_utf8_lossy(value.as_bytes())).unwrap_or_default();
        if !cookies.split(';').any(|cookie| is_equal(cookie.trim(), &self.cookie)) {
            return (
                StatusCode::UNAUTHORIZED,
                "This link is wrong or was used. Run `rollcall dashboard` for a new one.\n",
            )
                .into_response();
        }
        let (reply, page) = oneshot::channel();
        // If the queue is full, `reply` is dropped and the last arm answers.
        drop(self.page_requests.try_send(reply));
        match page.await {
            Ok(Ok(html)) => Html(html).into_response(),
            Ok(Err(failure)) => {
                (StatusCode::BAD_GATEWAY, [(header::REFRESH, "5")], failure.to_string()).into_response()
            }
            Err(_) => StatusCode::TOO_MANY_REQUESTS.into_response(),
        }
    }
}

/// Refuses DNS rebinding and requests that another site caused. The port may differ, for an SSH tunnel.
fn is_same_origin(headers: &HeaderMap) -> bool {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    matches!(host.rsplit_once(':').map_or(host, |(name, _)| name), "127.0.0.1" | "localhost" | "[::1]")
        && headers.get(header::ORIGIN).is_none_or(|origin| *origin == format!("http://{host}"))
        && headers.get("sec-fetch-site").is_none_or(|site| site == "none" || site == "same-origin")
}

/// Compares in constant time.
fn is_equal(given: &str, secret: &str) -> bool {
    blake3::hash(given.as_bytes()) == blake3::hash(secret.as_bytes())
}
