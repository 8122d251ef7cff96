//! `rollcall dashboard`: serves the page to one person with that person's key, or read-only to a team.

mod cluster;
mod login;
mod public_url;
mod read_only;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use clap::Args;
use rollcall_page::Site;
use rollcall_proto::v1;
use tokio::net::TcpListener;

use crate::commands::access::secret_output::OutArgs;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::write::operator;
use crate::remote::app::App;
use crate::remote::client::{Client, access};
use cluster::Cluster;
use login::Login;
pub use public_url::PublicUrl;

/// The port of a read-only page. A proxy needs one that stays the same.
const READ_ONLY_PORT: u16 = 7490;

/// Serve the web page on this machine, and print a link that opens it once
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall dashboard
  rollcall dashboard --read-only --key page.key

Without --read-only, it listens on 127.0.0.1 only, and its link admits one browser. Behind a proxy,
pass --url if the page has actions, or if the proxy passes the browser's Host header or the path on.
A proxy that replaces the Host header must check the name itself.")]
pub struct DashboardArgs {
    /// Serve a page without actions and without a login, for a team behind its own proxy
    #[arg(long, conflicts_with = "out")]
    read_only: bool,
    /// The port on 127.0.0.1 [default: a free one, or 7490 with --read-only]
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// With --read-only: the address to listen on, in place of 127.0.0.1
    #[arg(long, value_name = "IP:PORT", requires = "read_only", conflicts_with = "port")]
    listen: Option<SocketAddr>,
    /// The address under which a reverse proxy serves the page
    #[arg(long, value_name = "URL")]
    url: Option<PublicUrl>,
    /// Your name in an open cluster, for the audit trail and approvals (default: user@host)
    #[arg(long, env = "ROLLCALL_ACTOR", hide_env_values = true, value_name = "NAME")]
    actor: Option<String>,
    #[command(flatten)]
    out: OutArgs,
}

/// A page that listens, and is not served yet.
pub struct Dashboard {
    listener: TcpListener,
    address: SocketAddr,
    login: Arc<Login>,
}

impl Dashboard {
    /// Listens on a port of 127.0.0.1, or with 0 on a free one.
    pub async fn bind(port: u16, url: Option<PublicUrl>, client: Client, actor: String) -> Result<Self, Failure> {
        let listener = listen((Ipv4Addr::LOCALHOST, port).into()).await?;
        let site = Site::with_actions(Arc::new(Cluster::new(client)), actor);
        Ok(Self { address: listener.local_addr()?, listener, login: Arc::new(Login::new(site, url)) })
    }

    /// The link that admits one browser.
    pub fn link(&self) -> String {
        let base = self.login.url.as_ref().map_or_else(|| format!("http://{}/", self.address), PublicUrl::base);
        format!("{base}?{}", self.login.code)
    }

    /// Ends only with an error.
    pub async fn serve(self) -> Outcome {
        axum::serve(self.listener, Router::new().fallback(login::handle).with_state(self.login)).await?;
        Ok(Exit::Done)
    }
}

/// Runs until it is interrupted.
pub async fn run(args: DashboardArgs, app: &App) -> Outcome {
    if args.read_only {
        let on_loopback = (Ipv4Addr::LOCALHOST, args.port.unwrap_or(READ_ONLY_PORT)).into();
        return read_only::run(args.listen.unwrap_or(on_loopback), args.url, app).await;
    }
    let file = args.out.reserve(app)?;
    check_access(app).await?;
    let actor = args.actor.filter(|actor| !actor.is_empty()).unwrap_or_else(operator);
    let dashboard = Dashboard::bind(args.port.unwrap_or(0), args.url, Client::new(&app.config), actor).await?;
    let (link, address) = (dashboard.link(), dashboard.address);
    let file = file.map(|file| file.write(&link)).transpose()?;
    app.output.note("The link works once. Ctrl-C stops the dashboard.");
    let line = file.as_ref().map_or(link, |file| format!("the link is in {file}"));
    app.output.show_change(&serde_json::json!({ "address": address, "file": file }), &line)?;
    until_interrupted(dashboard.serve()).await
}

/// Shows a wrong address or key before the link is printed.
async fn check_access(app: &App) -> Result<(), Failure> {
    let call = async |channel, request| access(channel).status_page(request).await;
    app.client.call(v1::StatusPageRequest {}, call).await.map(drop)
}

async fn listen(address: SocketAddr) -> Result<TcpListener, Failure> {
    let listener = TcpListener::bind(address).await;
    listener.map_err(|error| Failure::Failed(format!("can't listen on {address}: {error}; choose another port")))
}

async fn until_interrupted(serving: impl Future<Output = Outcome>) -> Outcome {
    tokio::select! {
        served = serving => served,
        interrupted = tokio::signal::ctrl_c() => Ok(interrupted.map(|()| Exit::Done)?),
    }
}
