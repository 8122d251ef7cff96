//! `rollcall package`: makes, stores, lists, promotes and demotes releases.

mod init;
mod store;

use clap::{Args, Subcommand};
use rollcall_ident::{ChannelName, GroupName};
use rollcall_proto::v1;

use self::init::InitArgs;
use self::store::{DownloadArgs, LimitsArgs, RemoveArgs, UploadArgs};
use crate::display::output::View as _;
use crate::display::view::{At, FollowerView, PromotionView};
use crate::flows::similar_channel::warn_of_similar;
use crate::input::args::{DigestArgs, ListArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::channels;
use crate::remote::release_arg::ReleaseArg;
use crate::remote::releases::fetch;

/// The `package` subcommands.
#[derive(Debug, Subcommand)]
pub enum PackageCommand {
    /// List the releases that nodes can fetch, newest first
    #[command(after_help = "Examples:\n  rollcall package list redis.default\n  rollcall package list --stored")]
    List {
        /// Show only this group [default: all groups]
        #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
        group: Option<GroupName>,
        /// List the releases that the peers store, and what needs them
        #[arg(long)]
        stored: bool,
        #[command(flatten)]
        list: ListArgs,
    },
    Init(InitArgs),
    Upload(UploadArgs),
    Download(DownloadArgs),
    Remove(RemoveArgs),
    Limits(LimitsArgs),
    /// Add releases to a channel atomically; groups that follow it may start a rollout
    #[command(after_help = "\
Examples:
  rollcall package promote acme/redis/7.2.1/20261130101500 stable
  rollcall package promote acme/redis/7.2.1/20261130101500 acme/web/3.0.0/20261130101500 stable")]
    Promote {
        #[command(flatten)]
        releases: ReleasesArgs,
        #[command(flatten)]
        digest: DigestArgs,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Remove releases from a channel atomically; on_demote decides how a rollout to one of them ends
    #[command(after_help = "\
Example:
  rollcall package demote acme/redis/7.2.1/20261130101500 stable --reason 'leaks memory'")]
    Demote {
        #[command(flatten)]
        releases: ReleasesArgs,
        #[command(flatten)]
        write: WriteArgs,
    },
}

/// Which releases, and which channel.
#[derive(Debug, Args)]
pub struct ReleasesArgs {
    /// The releases: origin/name/version/release, or a unique short form like redis/7.2.1
    #[arg(value_name = "IDENT", required = true)]
    pub idents: Vec<ReleaseArg>,
    /// The channel
    #[arg(value_name = "CHANNEL", required = true)]
    pub channel: ChannelName,
}

impl ReleasesArgs {
    /// Returns the first release, the other releases and the channel.
    async fn resolve(self, app: &App) -> Result<(String, Vec<String>, String), Failure> {
        let mut idents = Vec::new();
        for ident in &self.idents {
            idents.push(ident.resolve(None, app).await?);
        }
        let first = idents.remove(0);
        Ok((first, idents, self.channel.to_string()))
    }
}

/// Runs a subcommand.
pub async fn run(command: PackageCommand, app: &App) -> Outcome {
    match command {
        PackageCommand::Init(args) => init::run(&args, app),
        PackageCommand::Upload(args) => store::upload(args, app).await,
        PackageCommand::Download(args) => store::download(args, app).await,
        PackageCommand::Remove(args) => store::remove(args, app).await,
        PackageCommand::Limits(args) => store::limits(args, app).await,
        PackageCommand::List { group, stored: true, list } => store::list(group.as_ref(), &list, app).await,
        PackageCommand::List { group, stored: false, list } => {
            let mut releases = fetch(group.as_ref(), &list.read, app).await?;
            releases.items.truncate(list.limit.unwrap_or(usize::MAX));
            app.output.show(&releases)?;
            Ok(Exit::Done)
        }
        PackageCommand::Promote { releases, digest, write } => promote(releases, digest, write, app).await,
        PackageCommand::Demote { releases, write } => demote(releases, write, app).await,
    }
}

async fn promote(releases: ReleasesArgs, digest: DigestArgs, write: WriteArgs, app: &App) -> Outcome {
    if releases.idents.len() > 1 && digest.digest.is_some() {
        return Err(Failure::Usage("--digest applies to one release: promote each release separately".to_owned()));
    }
    let (ident, more_idents, channel) = releases.resolve(app).await?;
    let request = v1::PromoteRequest {
        ident,
        channel,
        digest: digest.into_wire(),
        options: Some(write.into_wire()),
        more_idents,
    };
    show("promoted into", send_promotion(request, app).await?, app)
}

pub(super) async fn send_promotion(request: v1::PromoteRequest, app: &App) -> Result<At<PromotionView>, Failure> {
    let v1::PromoteRequest { ident, channel, more_idents, .. } = request.clone();
    let response = app.client.call(request, async |channel, request| channels(channel).promote(request).await).await;
    warn_of_similar(&channel, &response, app).await;
    let response = response?;
    let item = PromotionView {
        ident,
        more_idents,
        channel,
        started_rollout_ids: response.started_rollout_ids,
        stopped_rollout_ids: Vec::new(),
        followers: response.followers.into_iter().map(FollowerView::from).collect(),
    };
    Ok(At { revision: response.revision, item })
}

async fn demote(releases: ReleasesArgs, write: WriteArgs, app: &App) -> Outcome {
    let (ident, more_idents, channel) = releases.resolve(app).await?;
    let request = v1::DemoteRequest {
        ident: ident.clone(),
        channel: channel.clone(),
        options: Some(write.into_wire()),
        more_idents: more_idents.clone(),
    };
    let response = app.client.call(request, async |channel, request| channels(channel).demote(request).await).await;
    warn_of_similar(&channel, &response, app).await;
    let response = response?;
    let item = PromotionView {
        ident,
        more_idents,
        channel,
        started_rollout_ids: Vec::new(),
        stopped_rollout_ids: response.stopped_rollout_ids,
        followers: Vec::new(),
    };
    show("demoted out of", At { revision: response.revision, item }, app)
}

fn show(done: &str, view: At<PromotionView>, app: &App) -> Outcome {
    app.output.show_change(&view, &describe(done, &view, app))?;
    Ok(Exit::Done)
}

/// A line for each release, and one for each rollout that it touched.
pub(super) fn describe(done: &str, view: &At<PromotionView>, app: &App) -> String {
    let (channel, revision) = (&view.item.channel, view.revision);
    let idents = [&view.item.ident].into_iter().chain(&view.item.more_idents);
    let mut lines: Vec<_> = idents.map(|ident| format!("{ident} {done} {channel} at revision {revision}")).collect();
    lines.push(view.to_table(app.output.page()));
    lines.join("\n").trim_end().to_owned()
}
