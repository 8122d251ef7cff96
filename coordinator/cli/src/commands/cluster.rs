//! `rollcall cluster`: manages the peers.

use std::ffi::{OsStr, OsString};

use clap::Subcommand;
use rollcall_ident::Endpoint;
use rollcall_proto::v1;

use crate::commands::access::authority;
use crate::display::output::{View as _, wrap};
use crate::display::table::security_text;
use crate::display::view::{At, Changed, ClusterView, PeerView, PeersView, RefoundedView, RemovedPeerView};
use crate::flows::local_peer;
use crate::flows::local_peer::RefoundArgs;
use crate::input::args::{ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::clusters;
use crate::remote::peers::fetch_status;

/// The `cluster` subcommands.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Form an open cluster, without TLS or keys, from the first endpoint and the given blank peers, or from all endpoints
    #[command(after_help = "\
Example:
  rollcall --endpoints 10.0.0.1:7400 cluster init 10.0.0.2:7400 10.0.0.3:7400

For a secure cluster, run `sudo rollcall-coordinator init` on the first peer instead.")]
    Init {
        /// The other peers; they must be blank
        #[arg(value_name = "PEER")]
        peers: Vec<String>,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Show the peers; exit code 3 without a leader, 1 without a cluster or while an upgrade keeps it from serving
    #[command(aliases = ["info", "members", "peers"], after_help = "Example:\n  rollcall cluster status")]
    Status {
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Set the cluster's name and the URL of its page, which messages and the page show
    #[command(
        after_help = "Example:\n  rollcall cluster set --name production --page-url https://ops.example.com/rollcall/"
    )]
    #[command(group = clap::ArgGroup::new("settings").required(true).multiple(true))]
    Set {
        /// The name; '' removes it
        #[arg(long, value_name = "NAME", group = "settings")]
        name: Option<String>,
        /// Where people open the web page; '' removes it
        #[arg(long, value_name = "URL", group = "settings")]
        page_url: Option<String>,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Add a blank peer; it becomes a voter once it has caught up
    #[command(after_help = "Example:\n  rollcall cluster add-peer 10.0.0.4:7400 --timeout 2m")]
    AddPeer {
        /// Its address
        #[arg(value_name = "PEER")]
        address: Endpoint,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Remove a peer permanently; in a secure cluster, this also rotates the CA
    #[command(after_help = "\
Example:
  rollcall cluster remove-peer 3 --reason 'disk lost'

It first verifies the stored releases on the remaining voters. A store of many GiB needs a longer
--timeout.

If it can't copy a release to them, it changes nothing, unless you pass --abandon-releases. In a
secure cluster, it rotates the CA, and revokes the invitations that this peer knew.")]
    RemovePeer {
        /// Its id, as `cluster status` shows it
        #[arg(value_name = "PEER-ID")]
        peer_id: u64,
        /// Remove it even if stored releases can't be copied to a majority of the remaining voters
        #[arg(long)]
        abandon_releases: bool,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Recover from the permanent loss of a majority, using one stopped peer's data on this machine
    #[command(after_help = "\
Example:
  rollcall cluster recover --data-dir /var/lib/rollcall            preview the recovery
  rollcall cluster recover --data-dir /var/lib/rollcall --force
  … then start rollcall-coordinator there, and `cluster add-peer` for the others

Without --force it changes nothing, and shows the peer's term and revision. It moves the previous
files to a folder former-… in the data folder. If it is interrupted, either the old data stays, or
the peer finishes at its next start.")]
    Recover {
        #[command(flatten)]
        refound: RefoundArgs,
        /// Perform the recovery; the other peers' data can no longer be used
        #[arg(long)]
        force: bool,
    },
    /// Hand leadership to another peer
    #[command(after_help = "Example:\n  rollcall cluster transfer-leader 2")]
    TransferLeader {
        /// Its id, as `cluster status` shows it
        #[arg(value_name = "PEER-ID")]
        peer_id: u64,
    },
    #[command(flatten)]
    Authority(authority::AuthorityCommand),
}

/// Runs a subcommand.
pub async fn run(command: ClusterCommand, app: &App) -> Outcome {
    match command {
        ClusterCommand::Init { peers, write } => init(&peers, write, app).await,
        ClusterCommand::Authority(command) => authority::run(command, app).await,
        ClusterCommand::Status { read } => status(&read, app).await,
        ClusterCommand::Set { name, page_url, write } => set(name, page_url, write, app).await,
        ClusterCommand::AddPeer { address, write } => add_peer(&address, write, app).await,
        ClusterCommand::RemovePeer { peer_id, abandon_releases, write } => {
            remove_peer(peer_id, abandon_releases, write, app).await
        }
        ClusterCommand::Recover { refound, force } => recover(refound, force, app).await,
        ClusterCommand::TransferLeader { peer_id } => transfer_leader(peer_id, app).await,
    }
}

async fn init(named: &[String], write: WriteArgs, app: &App) -> Outcome {
    let named = Endpoint::parse_list(named).map_err(|error| Failure::Usage(error.to_string()))?;
    let mut endpoints = app.client.addresses();
    let first = endpoints.next();
    let others: Vec<_> = if named.is_empty() { endpoints.collect() } else { named.iter().collect() };
    let peers = others.into_iter().filter(|peer| Some(*peer) != first).map(ToString::to_string).collect();
    let request = v1::InitClusterRequest { peers, options: Some(write.into_wire()) };
    let response =
        app.client.call_first(request, async |channel, request| clusters(channel).init(request).await).await?;
    let peers: Vec<_> = response.peers.into_iter().map(PeerView::from).collect();
    let mut line = format!("cluster {} made of {} peers", response.cluster_id, peers.len());
    let security_mode = Some(response.security_mode).filter(|mode| !mode.is_empty());
    if let Some(mode) = &security_mode {
        let text = wrap(&format!("It is {}", security_text(mode)), app.output.page().width);
        line = format!("{line}\n{}", text.join("\n"));
    }
    let view = PeersView { cluster_id: Some(response.cluster_id), peer_id: None, security_mode, peers };
    show(&view, &line, app)
}

/// Like [`fetch_status`], but prefers a peer that has a leader and is not `leaving`. The next call goes to the peer that has answered.
/// A peer that was removed or is cut off can't tell how the others are.
pub async fn status_of_serving_peer(
    read: &ReadArgs,
    leaving: Option<u64>,
    app: &App,
) -> Result<v1::ClusterStatusResponse, Failure> {
    let is_usable = |status: &v1::ClusterStatusResponse| {
        status.condition != "no_leader" && Some(status.answering_peer_id) != leaving
    };
    let first = fetch_status(read, app).await?;
    if is_usable(&first) || read.stale {
        return Ok(first);
    }
    for _ in 1..app.client.addresses().count() {
        app.client.prefer_another();
        match fetch_status(read, app).await {
            Ok(other) if is_usable(&other) && other.cluster_id == first.cluster_id => return Ok(other),
            Ok(other) if other.answering_peer_id != first.answering_peer_id => {}
            Ok(_) | Err(_) => break,
        }
    }
    Ok(first)
}

async fn status(read: &ReadArgs, app: &App) -> Outcome {
    let status = status_of_serving_peer(read, None, app).await?;
    let joins_locally = status.joins_locally;
    let mut view = At { revision: status.revision, item: ClusterView::from(status) };
    if view.item.condition == "serving" && view.item.security_mode.as_ref().is_some_and(|mode| mode != "open") {
        let warn = |failure: &Failure| app.output.note(&format!("can't list the callers without a key: {failure}"));
        view.item.security = authority::fetch_status(read, app).await.inspect_err(warn).ok();
    }
    app.output.show(&view)?;
    Ok(match view.item.condition.as_str() {
        "no_leader" => {
            app.output.note("no leader: a majority of the peers must run and see each other");
            Exit::NoLeader
        }
        "upgrading" => {
            app.output.note(&format!(
                "the cluster is at feature level {}, and serves nobody until every peer runs version {}: upgrade and start \
                 the others, or remove a dead one with `rollcall cluster remove-peer`. Services keep running",
                view.item.feature_level, view.item.version
            ));
            Exit::ProblemFound
        }
        "uninitialized" if joins_locally => {
            app.output.note("no cluster yet: on this peer's machine, `sudo rollcall-coordinator init` creates one, and `sudo rollcall-coordinator join` joins one");
            Exit::ProblemFound
        }
        "uninitialized" => {
            app.output
                .note("no cluster yet: `sudo rollcall-coordinator init` on this peer creates a secure one, `rollcall cluster init PEER…` an open one");
            Exit::ProblemFound
        }
        _ => Exit::Done,
    })
}

async fn set(name: Option<String>, page_url: Option<String>, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::SetProfileRequest { name, page_url, options: Some(write.into_wire()) };
    let call = app.client.call(request, async |channel, request| clusters(channel).set_profile(request).await);
    let revision = call.await?.revision;
    app.output.show_change(&Changed { revision }, &format!("cluster changed at revision {revision}"))?;
    Ok(Exit::Done)
}

async fn add_peer(address: &Endpoint, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::AddPeerRequest { address: address.to_string(), options: Some(write.into_wire()) };
    let response = app.client.call(request, async |channel, request| clusters(channel).add_peer(request).await).await?;
    let line = format!("peer {} at {address} added", response.peer_id);
    let peers = response.peers.into_iter().map(PeerView::from).collect();
    show(
        &PeersView { cluster_id: None, security_mode: None, peer_id: Some(response.peer_id.to_string()), peers },
        &line,
        app,
    )
}

/// What an operator must do after a peer's removal from a secure cluster.
pub const ROTATION_NOTE: &str = "The peer had the CA key, so the cluster rotates the CA. Your saved CA key is outdated: \
                                 save the new one with `rollcall cluster export-ca-key FILE`.";

/// Removes a peer, and renews the login for the new CA.
pub async fn request_removal(
    peer_id: u64,
    abandon_releases: bool,
    write: WriteArgs,
    app: &App,
) -> Result<v1::RemovePeerResponse, Failure> {
    if app.client.addresses().count() > 1 {
        status_of_serving_peer(&ReadArgs::default(), Some(peer_id), app).await?;
    }
    let request = v1::RemovePeerRequest { peer_id, abandon_releases, options: Some(write.into_wire()) };
    let response =
        app.client.call(request, async |channel, request| clusters(channel).remove_peer(request).await).await?;
    app.client.renew().await;
    Ok(response)
}

async fn remove_peer(peer_id: u64, abandon_releases: bool, write: WriteArgs, app: &App) -> Outcome {
    let response = request_removal(peer_id, abandon_releases, write, app).await?;
    let peers = response.peers.into_iter().map(PeerView::from).collect();
    let view = PeersView { cluster_id: None, security_mode: None, peer_id: Some(peer_id.to_string()), peers };
    let mut text = format!("peer {peer_id} removed\n\n{}", view.to_table(app.output.page()));
    if response.rotates_ca {
        text = format!("{text}\n\n{}", wrap(ROTATION_NOTE, app.output.page().width).join("\n"));
    }
    app.output.show_change(&RemovedPeerView { peers: view, rotates_ca: response.rotates_ca }, &text)?;
    Ok(Exit::Done)
}

async fn recover(refound: RefoundArgs, force: bool, app: &App) -> Outcome {
    let mut given = refound.into_arguments();
    if force {
        given.push("--force".into());
    }
    let mut arguments = vec![OsStr::new("cluster"), OsStr::new("recover")];
    arguments.extend(given.iter().map(OsString::as_os_str));
    let view: RefoundedView = local_peer::ask(&arguments).await?;
    app.output.show_change(&view, &view.to_table(app.output.page()))?;
    Ok(Exit::Done)
}

async fn transfer_leader(peer_id: u64, app: &App) -> Outcome {
    let request = v1::TransferLeaderRequest { peer_id };
    let response =
        app.client.call(request, async |channel, request| clusters(channel).transfer_leader(request).await).await?;
    let leader = response.leader_peer_id.to_string();
    let line = format!("peer {leader} leads");
    let view = PeersView { cluster_id: None, security_mode: None, peer_id: Some(leader), peers: Vec::new() };
    app.output.show_change(&view, &line)?;
    Ok(Exit::Done)
}

fn show(view: &PeersView, line: &str, app: &App) -> Outcome {
    app.output.show_change(view, &format!("{line}\n\n{}", view.to_table(app.output.page())))?;
    Ok(Exit::Done)
}
