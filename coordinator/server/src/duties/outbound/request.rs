//! One HTTP request to a destination.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use reqwest::header::{HeaderMap, RETRY_AFTER};
use reqwest::redirect::Policy;
use reqwest::{Client, RequestBuilder, Response, StatusCode, Url};
use rustls::sign::SingleCertAndKey;

use super::Destination;
use super::failure::describe;
use super::quote::quote;
use crate::host::environment::run_blocking;

/// BOUND: one request. Standard Webhooks recommends 15 to 30 seconds.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// BOUND: a longer `Retry-After` is a mistake, and must not stop the requests for good.
const LONGEST_RETRY_AFTER: Duration = Duration::from_hours(24);

/// BOUND: what is read of a refusal's body.
const MAX_BODY_BYTES: usize = 4_096;

/// Why a request has failed. It contains no secret.
#[derive(Debug, Default)]
pub struct Failed {
    /// `None` if there was no answer.
    pub status: Option<StatusCode>,
    /// The status or the error, in words.
    pub cause: String,
    /// The start of the answer's body, in one line.
    pub words: String,
    /// How long the server wants no request.
    pub retry_after: Duration,
}

impl From<String> for Failed {
    fn from(cause: String) -> Self {
        Self { cause, ..Self::default() }
    }
}

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.words.is_empty() { f.write_str(&self.cause) } else { write!(f, "{}: {}", self.cause, self.words) }
    }
}

/// Sends the request that `build` makes for the destination's URL, with the secret headers. Follows no redirect.
///
/// # Errors
/// No answer with a status from 200 to 299 has arrived within `timeout`.
pub async fn send(
    to: &Destination,
    timeout: Duration,
    build: impl FnOnce(&Client, Url) -> RequestBuilder,
) -> Result<Response, Failed> {
    // The shorter limit tells a blocked port from a slow server.
    let connect_timeout = timeout * 2 / 3;
    let failed = |error| Failed::from(describe(&error, connect_timeout, timeout));
    let client = match to.client.get() {
        Some(client) => client,
        None => {
            let own = to.clone();
            let made =
                run_blocking(move || client_for(&own, connect_timeout)).await.map_err(|error| error.to_string())?;
            let made = made.map_err(failed)?;
            to.client.get_or_init(|| made)
        }
    };
    let secret: HeaderMap = to.headers().map(|header| (header.name.clone(), header.value.clone())).collect();
    let request = build(client, to.url.clone()).headers(secret).timeout(timeout);
    let answer = request.send().await.map_err(failed)?;
    if answer.status().is_success() { Ok(answer) } else { Err(refusal(answer, to).await) }
}

async fn refusal(answer: Response, to: &Destination) -> Failed {
    let status = answer.status();
    let redirect = if status.is_redirection() { ", and redirects are not followed" } else { "" };
    let asked =
        answer.headers().get(RETRY_AFTER).and_then(|value| retry_after(value.to_str().ok()?, SystemTime::now()));
    Failed {
        status: Some(status),
        cause: format!("it answers {status}{redirect}"),
        words: quote(&start_of_body(answer).await, &to.secrets()),
        retry_after: asked.unwrap_or_default(),
    }
}

/// The first bytes of an answer, as text. It may contain secrets.
pub async fn start_of_body(mut answer: Response) -> String {
    let mut body = Vec::new();
    while body.len() < MAX_BODY_BYTES {
        match answer.chunk().await {
            Ok(Some(chunk)) => body.extend(chunk.iter().take(MAX_BODY_BYTES - body.len())),
            Ok(None) => return String::from_utf8_lossy(&body).into_owned(),
            Err(_) => break,
        }
    }
    // The last word is incomplete, so it would not be recognised as a secret.
    String::from_utf8_lossy(&body).trim_end_matches(|c: char| c.is_ascii_alphanumeric()).to_owned()
}

/// Trusts the private CA or else the system's certificates, and uses the proxy of the environment. Blocks.
fn client_for(to: &Destination, connect_timeout: Duration) -> reqwest::Result<Client> {
    let url = &to.url;
    let tls = rollcall_tls::web_client_config(match &to.private_ca {
        Some(certificates) => certificates.clone(),
        None if url.scheme() == "https" => rustls_native_certs::load_native_certs().certs,
        None => Vec::new(),
    });
    let tls = match &to.credentials.certificate {
        Some(certificate) => {
            tls.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(certificate.signer.clone())))
        }
        None => tls.with_no_client_auth(),
    };
    let client = Client::builder()
        .tls_backend_preconfigured(tls)
        .user_agent(concat!("rollcall-coordinator/", env!("CARGO_PKG_VERSION")))
        .redirect(Policy::none())
        .connect_timeout(connect_timeout);
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if is_local { client.no_proxy() } else { client }.build()
}

/// The header has seconds or a date.
fn retry_after(header: &str, now: SystemTime) -> Option<Duration> {
    let by_date = || httpdate::parse_http_date(header.trim()).ok()?.duration_since(now).ok();
    header.trim().parse().ok().map(Duration::from_secs).or_else(by_date).map(|wait| wait.min(LONGEST_RETRY_AFTER))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_takes_seconds_or_a_date_up_to_a_day() {
        let now = httpdate::parse_http_date("Sat, 26 Dec 2026 03:00:00 GMT").unwrap();
        for (header, seconds) in [
            (" 7", Some(7)),
            ("Sat, 26 Dec 2026 03:02:00 GMT", Some(120)),
            ("99999999999", Some(86_400)),
            ("Sat, 26 Dec 2026 02:00:00 GMT", None),
            ("soon", None),
        ] {
            assert_eq!(retry_after(header, now), seconds.map(Duration::from_secs), "{header}");
        }
    }
}
