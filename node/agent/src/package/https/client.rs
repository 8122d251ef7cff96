//! HTTPS requests to a depot: trusted CAs, the proxy, redirects and timeouts.

use ureq::config::RedirectAuthHeaders;
use ureq::http::{Response, StatusCode};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Agent, Body, Proxy};

use super::settings::{ProxyChoice, is_supported};
use super::{DepotAddress, DownloadProblem, DownloadSettings};

/// A client for one attempt. The next attempt reads the CA certificates again.
pub(super) struct Client<'a> {
    agent: Agent,
    depot: &'a DepotAddress,
}

impl<'a> Client<'a> {
    pub fn new(depot: &'a DepotAddress, settings: &DownloadSettings) -> Result<Self, DownloadProblem> {
        let tls = TlsConfig::builder()
            .unversioned_rustls_crypto_provider(rollcall_tls::provider())
            .root_certs(trusted_roots(settings)?);
        let stall = Some(settings.stall_timeout);
        let config = Agent::config_builder()
            .tls_config(tls.build())
            .proxy(proxy(settings)?)
            .https_only(true)
            .http_status_as_error(false)
            .redirect_auth_headers(RedirectAuthHeaders::SameHost)
            .user_agent(concat!("rollcall-node/", env!("CARGO_PKG_VERSION")))
            .accept_encoding("identity")
            .max_idle_connections(0)
            .timeout_resolve(stall)
            .timeout_connect(stall)
            .timeout_per_read(stall)
            .timeout_per_write(stall);
        Ok(Self { agent: config.build().new_agent(), depot })
    }

    /// Requests a file, or a `range` of its bytes. The answer has the status 200, 206 or 416.
    pub fn get(&self, path: &str, range: Option<&str>) -> Result<Response<Body>, DownloadProblem> {
        // Object stores read a `+` in a path as a space.
        let url = format!("{}/{}", self.depot, path.replace('+', "%2B"));
        let mut request = self.agent.get(&url);
        if let Some(credentials) = &self.depot.authorization {
            request = request.header("authorization", credentials);
        }
        if let Some(range) = range {
            request = request.header("range", format!("bytes={range}"));
        }
        let response = request.call().map_err(|error| self.name_proxy(&url, error.into()))?;
        match response.status() {
            StatusCode::OK => Ok(response),
            StatusCode::PARTIAL_CONTENT | StatusCode::RANGE_NOT_SATISFIABLE if range.is_some() => Ok(response),
            StatusCode::NOT_FOUND => Err(DownloadProblem::NotFound),
            status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => Err(DownloadProblem::Denied(status)),
            status => Err(DownloadProblem::Unavailable(format!("the server answers {status}"))),
        }
    }

    fn name_proxy(&self, url: &str, problem: DownloadProblem) -> DownloadProblem {
        let proxy = self.agent.config().proxy().filter(|proxy| url.parse().is_ok_and(|url| !proxy.is_no_proxy(&url)));
        match (problem, proxy) {
            (DownloadProblem::Unavailable(why), Some(proxy)) => {
                DownloadProblem::Unavailable(format!("{why} (through the proxy {}:{})", proxy.host(), proxy.port()))
            }
            (problem, _) => problem,
        }
    }
}

fn proxy(settings: &DownloadSettings) -> Result<Option<Proxy>, DownloadProblem> {
    match &settings.proxy {
        ProxyChoice::Direct => Ok(None),
        ProxyChoice::Given(proxy) => Ok(Some(proxy.clone())),
        ProxyChoice::Environment => match Proxy::try_from_env() {
            Some(proxy) if !is_supported(&proxy) => Err(DownloadProblem::Unavailable(
                "the proxy in the agent's environment is not an HTTP proxy; set `proxy` under [download]".to_owned(),
            )),
            proxy => Ok(proxy),
        },
    }
}

fn trusted_roots(settings: &DownloadSettings) -> Result<RootCerts, DownloadProblem> {
    let mut roots = rustls_native_certs::load_native_certs().certs;
    if let Some(path) = &settings.ca_file {
        let unusable = |why: String| DownloadProblem::Untrusted(format!("can't use {}: {why}", path.display()));
        let bytes = std::fs::read(path).map_err(|error| unusable(error.to_string()))?;
        let pem = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
        match rustls::pki_types::pem::PemObject::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>() {
            Ok(mut private) if !private.is_empty() => roots.append(&mut private),
            _ => return Err(unusable("it holds no valid PEM certificate".to_owned())),
        }
    }
    let roots: Vec<_> = roots.iter().map(|der| Certificate::from_der(der).to_owned()).collect();
    Ok(RootCerts::Specific(roots.into()))
}

/// The value of a header, or an empty string.
pub(super) fn header<'a>(response: &'a Response<Body>, name: &str) -> &'a str {
    response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}
