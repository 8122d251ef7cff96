//! HTTPS requests to a depot: credentials, the proxy, redirects and timeouts.

use reqwest::redirect::Policy;
use reqwest::{Proxy, Response, StatusCode, Url};
use rustls::ClientConfig;
use tokio::time::timeout;

use super::trust::tls_config;
use super::{DepotAddress, DownloadProblem, DownloadSettings};

/// BOUND: the redirects of one request.
const MAX_REDIRECTS: usize = 10;

/// A client for one attempt. The next attempt reads the CA certificates again.
pub(super) struct Client<'a> {
    pub depot: &'a DepotAddress,
    settings: &'a DownloadSettings,
    tls: ClientConfig,
}

impl<'a> Client<'a> {
    pub fn new(depot: &'a DepotAddress, settings: &'a DownloadSettings) -> Result<Self, DownloadProblem> {
        Ok(Self { depot, settings, tls: tls_config(settings.ca_file.as_deref())? })
    }

    /// Requests a file, or a `range` of its bytes. The answer has the status 200, 206 or 416.
    pub async fn get(&self, path: &str, range: Option<&str>) -> Result<Response, DownloadProblem> {
        let response = self.follow_redirects(self.depot.url_of(path), range).await?;
        match response.status() {
            StatusCode::OK => Ok(response),
            StatusCode::PARTIAL_CONTENT | StatusCode::RANGE_NOT_SATISFIABLE if range.is_some() => Ok(response),
            StatusCode::NOT_FOUND => Err(DownloadProblem::NotFound),
            StatusCode::UNAUTHORIZED if !self.depot.serves(response.url()) => {
                Err(DownloadProblem::DeniedElsewhere(server_of(response.url())))
            }
            status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => Err(DownloadProblem::Denied(status)),
            StatusCode::NETWORK_AUTHENTICATION_REQUIRED => Err(web_page(&response)),
            status => Err(DownloadProblem::Unavailable(format!("the server answers {status}"))),
        }
    }

    /// Chooses the proxy and the credentials anew for each address.
    async fn follow_redirects(&self, mut url: Url, range: Option<&str>) -> Result<Response, DownloadProblem> {
        for _ in 0..=MAX_REDIRECTS {
            let response = self.send(&url, range).await?;
            let location = response.headers().get("location").filter(|_| response.status().is_redirection());
            let Some(location) = location else { return Ok(response) };
            // The error does not quote the address, which can hold a signature.
            let invalid = |_| DownloadProblem::Unavailable("the server redirects to an invalid address".to_owned());
            url = url.join(&String::from_utf8_lossy(location.as_bytes())).map_err(invalid)?;
            if url.scheme() != "https" {
                return Err(DownloadProblem::InsecureRedirect);
            }
        }
        Err(DownloadProblem::Unavailable(format!("the server redirects more than {MAX_REDIRECTS} times")))
    }

    async fn send(&self, url: &Url, range: Option<&str>) -> Result<Response, DownloadProblem> {
        let proxy = self.settings.proxy.for_url(url)?;
        let mut client = reqwest::Client::builder()
            .tls_backend_preconfigured(self.tls.clone())
            .user_agent(concat!("rollcall-node/", env!("CARGO_PKG_VERSION")))
            .redirect(Policy::none())
            .no_proxy();
        if let Some(proxy) = &proxy {
            client = client.proxy(Proxy::all(proxy.clone())?);
        }
        let mut request = client.build()?.get(url.clone()).header("accept-encoding", "identity");
        if let Some(credentials) = self.depot.authorization_for(url) {
            request = request.header("authorization", credentials);
        }
        if let Some(range) = range {
            request = request.header("range", format!("bytes={range}"));
        }
        self.unless_stalled(request.send()).await.map_err(|problem| match &proxy {
            Some(proxy) => problem.through_proxy(&server_of(proxy)),
            None => problem,
        })
    }

    /// The next bytes of a body, or `None` at its end.
    pub async fn read(&self, response: &mut Response) -> Result<Option<Vec<u8>>, DownloadProblem> {
        Ok(self.unless_stalled(response.chunk()).await?.map(Vec::from))
    }

    async fn unless_stalled<T>(&self, work: impl Future<Output = reqwest::Result<T>>) -> Result<T, DownloadProblem> {
        let stalled = |_| DownloadProblem::Unavailable("no data arrived within `stall_timeout`".to_owned());
        Ok(timeout(self.settings.stall_timeout, work).await.map_err(stalled)??)
    }
}

/// Refuses a body that begins like HTML. Its type proves nothing, because some servers send every file as `text/html`.
pub(super) fn refuse_web_page(response: &Response, start: &[u8]) -> Result<(), DownloadProblem> {
    let (text, ..) = encoding_rs::UTF_8.decode(start);
    if text.trim_ascii_start().starts_with('<') { Err(web_page(response)) } else { Ok(()) }
}

fn web_page(response: &Response) -> DownloadProblem {
    DownloadProblem::LoginPage(server_of(response.url()))
}

/// Host and port. The other parts of an address can hold secrets.
fn server_of(url: &Url) -> String {
    format!("{}:{}", url.host_str().unwrap_or_default(), url.port_or_known_default().unwrap_or_default())
}

/// The value of a header, or an empty string.
pub(super) fn header<'a>(response: &'a Response, name: &str) -> &'a str {
    response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}
