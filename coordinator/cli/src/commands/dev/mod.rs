//! `rollcall dev`: peers, agents and a sample service on this machine, in one process tree.
//!
//! The peers and agents are the real programs, with real data folders, on loopback.
//!
//! # How it ends cleanly
//! An agent leaves its services running when it exits. This process therefore becomes a *subreaper* and adopts every
//! orphan in its tree. After stopping the agents, it stops the orphans ([`orphans`]), the peers, and the processes that
//! the user restarted by hand ([`restarted`]).

mod bring_up;
mod children;
mod folder;
mod orphans;
mod report;
mod restarted;
mod sample;
mod secure;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::commands::dashboard::Dashboard;
use crate::commands::events;
use crate::flows::binaries::Binaries;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::transport::Transport;
use crate::input::write::operator;
use crate::remote::app::App;
use crate::remote::client::Client;
use children::Children;
use folder::Folder;

/// The time limit for one call. It allows for start-up and an election.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// How often to check for dead children and reap orphans.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Run peers, agents and a sample service on this machine until Ctrl-C
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall dev
  rollcall dev --nodes 5 --data-dir ./rollcall-dev    keep the data for the next start

The cluster is secure, and the printed `export` line names its admin's key. A DIR that holds an open
cluster stays open.")]
pub struct DevArgs {
    /// How many peers: 1, 3 or 5 [default: 3, or as many as DIR has]
    #[arg(long, value_name = "N", value_parser = parse_peer_count)]
    pub peers: Option<usize>,
    /// How many nodes, 1 to 50 [default: 3, or as many as DIR has]
    #[arg(long, value_name = "N", value_parser = parse_node_count)]
    pub nodes: Option<usize>,
    /// Folder to keep the data in [default: a temporary folder]
    #[arg(long, value_name = "DIR", env = "ROLLCALL_DEV_DATA_DIR", hide_env_values = true)]
    pub data_dir: Option<PathBuf>,
    /// Make an open cluster, in which every account on this machine can run commands as you
    #[arg(long)]
    pub open: bool,
}

fn parse_peer_count(text: &str) -> Result<usize, String> {
    text.parse().ok().filter(|count| matches!(count, 1 | 3 | 5)).ok_or_else(|| "expected 1, 3 or 5".to_owned())
}

fn parse_node_count(text: &str) -> Result<usize, String> {
    text.parse().ok().filter(|count| (1..=50).contains(count)).ok_or_else(|| "expected 1 to 50".to_owned())
}

/// Runs the command.
pub async fn run(args: DevArgs, app: &App) -> Outcome {
    let binaries = Binaries::find()?;
    let folder = Folder::open(args.data_dir.as_deref(), args.peers, args.nodes, args.open)?;
    orphans::adopt_all()?;
    let mut interrupts = Interrupts::listen()?;
    let mut children = Children::default();
    let worked = tokio::select! {
        outcome = start_and_follow(&folder, &binaries, &mut children, app) => outcome,
        () = interrupts.next() => Ok(Exit::Done),
    };
    app.output.note("ending the agents, the services and the peers; press Ctrl-C again to kill them");
    let end_all = async {
        children.end_all(&app.output).await;
        restarted::end_all(&folder, children::STOP_TIMEOUT).await;
    };
    tokio::select! {
        () = end_all => {}
        () = interrupts.next() => {
            children.kill_all();
            restarted::end_all(&folder, Duration::ZERO).await;
        }
    }
    folder.close(&app.output);
    worked
}

/// Starts everything and prints events. Fails if a child dies during start-up.
async fn start_and_follow(folder: &Folder, binaries: &Binaries, children: &mut Children, app: &App) -> Outcome {
    let plain_client = || Client::with_endpoints(&folder.endpoints(), CALL_TIMEOUT);
    app.output.note(&format!(
        "starting {} peers and {} nodes in {}",
        folder.peers.len(),
        folder.nodes.len(),
        folder.path().display()
    ));
    if !folder.is_secure {
        app.output.note(
            "warning: this cluster is open, so every account on this machine can run commands as you; for a secure one, \
             use a new folder without --open",
        );
    }
    for peer in &folder.peers {
        children.start(&peer.name, &binaries.coordinator, &peer.config, &peer.log)?;
    }
    let transport = if folder.is_secure {
        children.while_alive(secure::form_cluster(folder)).await?
    } else {
        children.while_alive(bring_up::form_open_cluster(folder, &plain_client())).await?;
        Transport::Plain
    };
    let dev = app.with_client(plain_client().through(transport.clone()));
    for node in &folder.nodes {
        children.start(&node.name, &binaries.node, &node.config, &node.log)?;
    }
    children.while_alive(bring_up::provide_service(folder, &dev)).await?;
    let dashboard = Dashboard::bind(0, None, plain_client().through(transport), operator()).await?;
    report::show(folder, dashboard.link(), &dev)?;
    if !app.client.is_plain() {
        dev.output.note("You are logged in elsewhere: commands reach this cluster only after the `export` line.");
    }
    let follow = events::follow(bring_up::revision(&dev).await?, events::Filter::default(), &dev);
    tokio::select! {
        outcome = follow => outcome,
        outcome = dashboard.serve() => outcome,
        () = children.report_deaths(&dev.output) => Ok(Exit::Done),
    }
}

/// The signals that stop this process.
struct Interrupts {
    signals: [Signal; 3],
}

impl Interrupts {
    fn listen() -> Result<Self, Failure> {
        let listen = |kind| signal(kind).map_err(Failure::failed);
        Ok(Self {
            signals: [
                listen(SignalKind::interrupt())?,
                listen(SignalKind::terminate())?,
                listen(SignalKind::hangup())?,
            ],
        })
    }

    async fn next(&mut self) {
        let [interrupt, terminate, hangup] = &mut self.signals;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    }
}
