//! `rollcall package`: makes, stores, lists, promotes and demotes releases.

mod follow;
mod init;
mod promotion;
mod sources;
mod store;

use clap::{Args, Subcommand};
use rollcall_ident::{ChannelName, GroupName};

use self::init::InitArgs;
use self::store::{DownloadArgs, LimitsArgs, RemoveArgs, UploadArgs};
use crate::input::args::{DigestArgs, ListArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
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
  rollcall package promote acme/redis/7.2.1/20261130101500 acme/web/3.0.0/20261130101500 stable --watch

With --watch, the command follows the rollout of each group, also while that waits for an approval
or a window. It exits with 1 if a group does not get the release, or if a rollout pauses or is
blocked. You can repeat it: it then starts nothing, and follows or judges the same rollouts.")]
    Promote {
        #[command(flatten)]
        releases: ReleasesArgs,
        #[command(flatten)]
        digest: DigestArgs,
        /// Follow the rollouts; exit code 0 only if the groups get the release, 4 after --timeout
        #[arg(long, short)]
        watch: bool,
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
        PackageCommand::Promote { releases, digest, watch, write } => {
            promotion::promote(releases, digest, watch, write, app).await
        }
        PackageCommand::Demote { releases, write } => promotion::demote(releases, write, app).await,
    }
}
