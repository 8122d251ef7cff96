//! A `rollcall dashboard` process, and an HTTP client that has logged in to it.

use std::fs::{self, File};
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use reqwest::header::{COOKIE, HeaderName, LOCATION, SET_COOKIE};
use reqwest::redirect::Policy;
use reqwest::{Client, Response, StatusCode, Url};
use tokio::process::Child;
use tokio::time::sleep;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::rollcall::Rollcall;

pub const DASHBOARD_COUNT: usize = 4;

/// BOUND: the wait for the link.
const STARTS_WITHIN: Duration = Duration::from_secs(30);

/// BOUND: the wait for the next bytes of an answer. A stream sends a beat every two seconds.
const LONGEST_SILENCE: Duration = Duration::from_secs(15);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A running dashboard. Dropping it kills the process.
pub struct Dashboard {
    client: Client,
    base: Url,
    cookie: String,
    _process: Child,
}

impl Dashboard {
    /// Starts all dashboards. Each prefers the next peer.
    pub async fn start_all(rollcall: &Rollcall) -> Result<Vec<Self>> {
        let (mut endpoints, mut dashboards) = (rollcall.cluster.endpoints(), Vec::new());
        for _ in 0..DASHBOARD_COUNT {
            dashboards.push(Self::start(rollcall, &endpoints).await?);
            endpoints.rotate_left(1);
        }
        Ok(dashboards)
    }

    async fn start(rollcall: &Rollcall, endpoints: &[String]) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("dashboard-").tempdir_in(rollcall.run.path())?.keep();
        let (link_file, log_file) = (folder.join("link"), folder.join("log"));
        let log = File::create(&log_file)?;
        let mut command = rollcall.admin()?.command();
        command.args(["dashboard", "--endpoints", &endpoints.join(","), "--out"]).arg(&link_file);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        let mut process = command.spawn().context("can't start the dashboard")?;
        let link = await_link(&mut process, &link_file).await.with_context(|| {
            format!("the dashboard printed: {}", fs::read_to_string(&log_file).unwrap_or_default().trim())
        })?;

        let client = http_client()?;
        let answer = client.get(link.clone()).send().await?;
        ensure!(answer.status() == StatusCode::SEE_OTHER, "the dashboard's link answers {}", answer.status());
        let base = link.join(header(&answer, LOCATION)?)?;
        ensure!(base.origin() == link.origin(), "the dashboard's link redirects to another server");
        let cookie = header(&answer, SET_COOKIE)?.split(';').next().unwrap_or_default().to_owned();
        Ok(Self { client, base, cookie, _process: process })
    }

    /// Requests a path below the base. Fails unless the status is 200.
    pub async fn get(&self, path: &str) -> Result<Response> {
        let answer = self.client.get(self.base.join(path)?).header(COOKIE, &self.cookie).send().await?;
        ensure!(answer.status() == StatusCode::OK, "/{path} answers {}", answer.status());
        Ok(answer)
    }
}

async fn await_link(process: &mut Child, file: &Path) -> Result<Url> {
    let deadline = Instant::now() + STARTS_WITHIN;
    loop {
        if let Some(link) = fs::read_to_string(file).ok().and_then(|text| Url::parse(text.trim()).ok()) {
            ensure!(link.host_str() == Some("127.0.0.1"), "the link is not on loopback");
            return Ok(link);
        }
        if let Some(status) = process.try_wait()? {
            bail!("it ended with {status}");
        }
        ensure!(Instant::now() < deadline, "there is no link after {STARTS_WITHIN:?}");
        sleep(POLL_INTERVAL).await;
    }
}

/// A client for plain HTTP. reqwest needs a TLS config even for that.
fn http_client() -> Result<Client> {
    let tls = ClientConfig::builder_with_provider(rollcall_tls::provider())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(RootCertStore::empty())
        .with_no_client_auth();
    let builder = Client::builder().tls_backend_preconfigured(tls).no_proxy().redirect(Policy::none());
    Ok(builder.read_timeout(LONGEST_SILENCE).build()?)
}

fn header(answer: &Response, name: HeaderName) -> Result<&str> {
    Ok(answer.headers().get(&name).with_context(|| format!("the answer has no {name} header"))?.to_str()?)
}
