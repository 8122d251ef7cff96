//! One HTTP request to a receiver.

use std::error::Error;
use std::io;
use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::redirect::Policy;
use reqwest::{Client, Url};
use rustls::{ClientConfig, RootCertStore};

use super::Destination;
use crate::environment::{run_blocking, wall_clock};

/// BOUND: one request. Standard Webhooks recommends 15 to 30 seconds.
const TIMEOUT: Duration = Duration::from_secs(15);

/// BOUND: a longer `Retry-After` is a mistake, and must not silence a receiver for good.
const LONGEST_RETRY_AFTER: Duration = Duration::from_hours(24);

/// Why a receiver has not accepted a message.
#[derive(Debug)]
pub struct Undelivered {
    /// It contains no part of the URL.
    pub problem: String,
    /// How long the receiver wants no request.
    pub retry_after: Duration,
}

impl From<String> for Undelivered {
    fn from(problem: String) -> Self {
        Self { problem, retry_after: Duration::ZERO }
    }
}

/// Succeeds if the answer has a status from 200 to 299. The answer's body is not read.
pub async fn post(to: &Destination, id: &str, body: String) -> Result<(), Undelivered> {
    let url = to.url.clone();
    let client = run_blocking(move || client_for(&url)).await.map_err(|error| error.to_string())?;
    let mut request = client.map_err(|error| describe(&error))?.post(to.url.clone());
    let unix_seconds = wall_clock().0 / 1_000;
    request = request.header(CONTENT_TYPE, "application/json").header("webhook-id", id);
    if let Some(signature) = to.signature(id, unix_seconds, &body) {
        request = request.header("webhook-timestamp", unix_seconds).header("webhook-signature", signature);
    }
    let answer = request.body(body).send().await.map_err(|error| describe(&error))?;
    let status = answer.status();
    if status.is_success() {
        return Ok(());
    }
    let redirect = if status.is_redirection() { ", and redirects are not followed" } else { "" };
    let asked =
        answer.headers().get(RETRY_AFTER).and_then(|value| retry_after(value.to_str().ok()?, SystemTime::now()));
    Err(Undelivered { problem: format!("it answers {status}{redirect}"), retry_after: asked.unwrap_or_default() })
}

/// Trusts the system's certificates, and uses the proxy of the environment. Blocks.
fn client_for(url: &Url) -> reqwest::Result<Client> {
    let mut roots = RootCertStore::empty();
    if url.scheme() == "https" {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    }
    let tls = ClientConfig::builder_with_provider(rollcall_tls::provider()).with_safe_default_protocol_versions();
    let tls =
        tls.expect("ring supports the default versions of TLS").with_root_certificates(roots).with_no_client_auth();
    let client = Client::builder()
        .tls_backend_preconfigured(tls)
        .user_agent(concat!("rollcall-coordinator/", env!("CARGO_PKG_VERSION")))
        .redirect(Policy::none())
        .timeout(TIMEOUT);
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if is_local { client.no_proxy() } else { client }.build()
}

/// The header has seconds or a date.
fn retry_after(header: &str, now: SystemTime) -> Option<Duration> {
    let by_date = || httpdate::parse_http_date(header.trim()).ok()?.duration_since(now).ok();
    header.trim().parse().ok().map(Duration::from_secs).or_else(by_date).map(|wait| wait.min(LONGEST_RETRY_AFTER))
}

/// Uses fixed texts, because those of the libraries can quote the URL or its host.
fn describe(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return format!("it gives no answer within {} s", TIMEOUT.as_secs());
    }
    let mut next: Option<&(dyn Error + 'static)> = Some(error);
    while let Some(cause) = next {
        let of_system = cause.downcast_ref::<io::Error>();
        match (cause.downcast_ref(), of_system.and_then(io::Error::raw_os_error)) {
            (Some(rustls::Error::InvalidCertificate(_)), _) => {
                return "the peer's system does not trust its certificate".to_owned();
            }
            (Some(_), _) => return "the TLS handshake fails".to_owned(),
            (_, Some(code)) => return format!("the connection fails: {}", io::Error::from_raw_os_error(code)),
            _ if cause.to_string() == "dns error" => return "its host name does not resolve".to_owned(),
            _ => {}
        }
        // `source` skips the error that an I/O error wraps.
        next = of_system.map_or_else(|| cause.source(), |error| error.get_ref().map(|inner| inner as _));
    }
    "the connection ends without an HTTP answer".to_owned()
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
