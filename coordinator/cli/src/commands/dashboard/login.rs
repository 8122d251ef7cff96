//! Admits one browser to the dashboard, and no other site or local user.
//!
//! The printed link holds a code that one browser exchanges for a cookie. Browsers send a host's cookies to all its
//! ports, so the cookie is limited to a random path that other local servers don't know.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::extract::{Request, State};
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use rollcall_page::{SECURITY_HEADERS, Site};
use uuid::Uuid;

use super::public_url::{PublicUrl, without_port};

const OTHER_SITE: &str = "Requests from other sites are refused. Paste the link into the address bar.\n\
                          Behind a proxy, give its address to `rollcall dashboard --url`.\n";
const NOT_ADMITTED: &str = "This link is wrong or was used. Run `rollcall dashboard` for a new one.\n\
                            If this browser has used it, the page is in the browser's history.\n";

pub struct Login {
    /// The query of the link.
    pub code: String,
    pub url: Option<PublicUrl>,
    is_code_used: AtomicBool,
    path: String,
    /// `name=value`
    cookie: String,
    site: Site,
}

impl Login {
    pub fn new(site: Site, url: Option<PublicUrl>) -> Self {
        let [code, path, cookie] =
            ["code=", "/", "rollcall="].map(|prefix| format!("{prefix}{}", Uuid::new_v4().simple()));
        Self { code, url, is_code_used: AtomicBool::new(false), path, cookie, site }
    }

    fn has_cookie(&self, headers: &HeaderMap) -> bool {
        let cookies =
            headers.get(header::COOKIE).map(|value| String::from_utf8_lossy(value.as_bytes())).unwrap_or_default();
        cookies.split(';').any(|cookie| is_equal(cookie.trim(), &self.cookie))
    }
}

pub async fn handle(State(login): State<Arc<Login>>, request: Request) -> Response {
    let uri = request.uri().clone();
    let url = login.url.as_ref();
    let path = url.map_or(uri.path(), |url| url.path_below(uri.path()));
    let base = format!("{}{}", url.map_or("", PublicUrl::prefix), login.path);
    let home = format!("{base}/");
    if !is_same_origin(request.headers(), url) {
        return answer((StatusCode::FORBIDDEN, OTHER_SITE));
    }
    if path == "/" && request.method() != Method::GET {
        return answer(StatusCode::METHOD_NOT_ALLOWED);
    }
    if uri.query().is_some_and(|query| is_equal(query, &login.code)) && !login.is_code_used.swap(true, Ordering::SeqCst)
    {
        let secure = if url.is_some_and(PublicUrl::is_https) { "; Secure" } else { "" };
        let cookie = format!("{}; Path={base}; HttpOnly; SameSite=Strict{secure}", login.cookie);
        return answer(([(header::SET_COOKIE, cookie)], Redirect::to(&home)));
    }
    if !login.has_cookie(request.headers()) {
        return answer((StatusCode::UNAUTHORIZED, NOT_ADMITTED));
    }
    match path.strip_prefix(&login.path).filter(|path| path.starts_with('/')) {
        Some(path) => login.site.respond(path, request).await,
        None => answer(Redirect::to(&home)),
    }
}

fn answer(response: impl IntoResponse) -> Response {
    (SECURITY_HEADERS, response).into_response()
}

/// Refuses DNS rebinding and requests that another site caused. The port may differ, for an SSH tunnel.
///
/// A proxy may replace `Host` with its upstream's, so only `url` can say which `Origin` is the page's own.
fn is_same_origin(headers: &HeaderMap, url: Option<&PublicUrl>) -> bool {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let is_loopback = matches!(without_port(host), "127.0.0.1" | "localhost" | "[::1]");
    let own_origin = url.map_or_else(|| format!("http://{host}"), PublicUrl::origin);
    (is_loopback || url.is_some_and(|url| url.has_host(host)))
        && headers.get(header::ORIGIN).is_none_or(|origin| *origin == own_origin)
        && headers.get("sec-fetch-site").is_none_or(|site| site == "none" || site == "same-origin")
}

/// Compares in constant time.
fn is_equal(given: &str, secret: &str) -> bool {
    blake3::hash(given.as_bytes()) == blake3::hash(secret.as_bytes())
}
