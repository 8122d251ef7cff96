//! `rollcall dashboard`: serves the page on loopback, and calls the cluster with the person's key.

mod cluster;
mod login;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use clap::Args;
use rollcall_page::Site;
use rollcall_proto::v1;
use tokio::net::TcpListener;

use crate::app::App;
use crate::client::{Client, access, operator};
use crate::commands::access::secret_output::OutArgs;
use crate::failure::{Exit, Failure, Outcome};
use cluster::Cluster;
use login::Login;

/// Serve the web page on this machine, and print a link that opens it once
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rollcall dashboard")]
pub struct DashboardArgs {
    /// The port on 127.0.0.1 [default: a free one]
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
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
    pub async fn bind(port: u16, client: Client, actor: String) -> Result<Self, Failure> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
        let listener =
            listener.map_err(|error| Failure::Failed(format!("port {port}: {error}; choose another --port")))?;
        let site = Site::with_actions(Arc::new(Cluster::new(client)), actor);
        Ok(Self { address: listener.local_addr()?, listener, login: Arc::new(Login::new(site)) })
    }

    /// The link that admits one browser.
    pub fn link(&self) -> String {
        format!("http://{}/?{}", self.address, self.login.code)
    }

    /// Ends only with an error.
    pub async fn serve(self) -> Outcome {
        axum::serve(self.listener, Router::new().fallback(login::handle).with_state(self.login)).await?;
        Ok(Exit::Done)
    }
}

/// Runs until it is interrupted.
pub async fn run(args: DashboardArgs, app: &App) -> Outcome {
    let file = args.out.reserve(app)?;
    // Peers of every version answer this. It shows a wrong address or key before the link is printed.
    app.client
        .call(v1::StatusPageRequest {}, async |channel, request| access(channel).status_page(request).await)
        .await?;
    let actor = args.actor.filter(|actor| !actor.is_empty()).unwrap_or_else(operator);
    let dashboard = Dashboard::bind(args.port.unwrap_or(0), Client::new(&app.config), actor).await?;
    let (link, address) = (dashboard.link(), dashboard.address);
    let file = file.map(|file| file.write(&link)).transpose()?;
    app.output.note("The link works once. Ctrl-C stops the dashboard.");
    let line = file.as_ref().map_or(link, |file| format!("the link is in {file}"));
    app.output.show_change(&serde_json::json!({ "address": address, "file": file }), &line)?;
    tokio::select! {
        served = dashboard.serve() => served,
        interrupted = tokio::signal::ctrl_c() => Ok(interrupted.map(|()| Exit::Done)?),
    }
}
