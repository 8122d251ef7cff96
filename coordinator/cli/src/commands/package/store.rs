//! `rollcall package upload`, `download`, `remove`, `limits` and `list --stored`: the releases that the peers store.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use rollcall_ident::{ChannelName, GroupName, PackageName, ReleaseIdent, StableSort as _};
use rollcall_proto::v1;
use rollcall_release::{ArchiveFormat, Found, format_size, parse_size};

use super::follow::{Promoted, show_unwatched};
use super::promotion::{ALREADY_PROMOTED, already_in, describe_promotion, send_promotion};
use crate::display::view::{Changed, DownloadView, List, StoreLimitsView, StoredView, UploadView};
use crate::input::args::{ListArgs, ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{channels, groups, read_options, stores};
use crate::remote::release_arg::ReleaseArg;
use crate::remote::store::{self, LocalRelease, Uploaded};

/// Check a release and store it on the peers; unchanged contents are not sent again
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall package upload ./build
  rollcall package upload app-1.4.0.tar.gz --channel stable --watch

It succeeds once a majority of the peers has the archive, and you can safely repeat it. It adds a
timestamp to an ident that has none. An ident always names the same archive, even after `package
remove`. `package promote --help` describes --watch.")]
pub struct UploadArgs {
    /// A folder with a rollcall.toml, or a .tar.zst or .tar.gz of one
    #[arg(value_name = "FOLDER|ARCHIVE", value_hint = ValueHint::AnyPath)]
    path: PathBuf,
    /// Also promote the release into this channel; groups that follow it may start a rollout
    #[arg(long, value_name = "CHANNEL")]
    channel: Option<ChannelName>,
    /// With --channel: follow the rollouts; exit code 0 only if the groups get the release, 4 after --timeout
    #[arg(long, short, requires = "channel", conflicts_with = "dry_run")]
    watch: bool,
    /// Check the release and the store's limits, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    write: WriteArgs,
}

/// Save the archive of a stored release
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall package download app/1.4.0
  rollcall package download app/1.4.0 ./app --unpack")]
pub struct DownloadArgs {
    /// The release: origin/name/version/release, or a unique short form like app/1.4.0
    #[arg(value_name = "STORED-IDENT")]
    ident: ReleaseArg,
    /// A new file, or a folder to put it in [default: the current folder]
    #[arg(value_name = "PATH", value_hint = ValueHint::AnyPath)]
    path: Option<PathBuf>,
    /// Unpack the release into PATH, a new or empty folder
    #[arg(long, requires = "path")]
    unpack: bool,
}

/// Remove a stored release that no channel, target or way back needs
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rollcall package remove acme/app/1.4.0/20261130101500")]
pub struct RemoveArgs {
    /// The release: origin/name/version/release, or a unique short form like app/1.4.0
    #[arg(value_name = "STORED-IDENT")]
    ident: ReleaseArg,
    #[command(flatten)]
    write: WriteArgs,
}

/// Show or change the limits of the release store
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall package limits
  rollcall package limits --max-release 2GiB --quota 20GiB

By default, a release may have 1 GiB, all together 10 GiB, and each package keeps 10 releases that
nothing needs. A release is needed while it is one of a channel's three highest, is quarantined in a
channel, is a group's target, runs on a member, or is what a rollback would install.

With `--downloads groups`, only the operators, publishers and approvers of a group that runs a
package may download its releases. With `viewers`, everyone with a role may.")]
pub struct LimitsArgs {
    /// The largest archive, like 500MB or 2GiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    max_release: Option<u64>,
    /// The most that all archives together may take on each peer
    #[arg(long, value_name = "SIZE", value_parser = size)]
    quota: Option<u64>,
    /// How many releases of each package stay although nothing needs them
    #[arg(long, value_name = "N")]
    keep: Option<u32>,
    /// Who may download a release
    #[arg(long, value_name = "WHO", ignore_case = true)]
    downloads: Option<Downloaders>,
    #[command(flatten)]
    write: WriteArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Downloaders {
    /// The operators, publishers and approvers of a group that runs its package
    Groups,
    /// Everyone with a role
    Viewers,
}

fn size(text: &str) -> Result<u64, &'static str> {
    parse_size(text).ok_or("expected a size of at least 1kB with its unit, like 500MB or 2GiB")
}

/// Runs `package upload`.
pub async fn upload(args: UploadArgs, app: &App) -> Outcome {
    let release = LocalRelease::open(&args.path)?;
    if !release.has_run_hook() {
        app.output.note("note: the release has no hooks/run, so it needs the systemd driver");
    }
    let in_channel = match &args.channel {
        Some(channel) => releases_in(channel, app).await?,
        None => Vec::new(),
    };
    let Uploaded { ident, digest, size_bytes, is_new, revision } =
        store::upload(app, &release, args.dry_run, &args.write).await?;
    let (ident, dry_run) = (ident.to_string(), args.dry_run);
    let text = match (is_new, dry_run) {
        (true, true) => format!("{ident} would be uploaded ({})", format_size(size_bytes)),
        (true, false) => format!("{ident} uploaded ({}) at revision {revision}", format_size(size_bytes)),
        (false, _) => format!("{ident} is already stored"),
    };
    let mut view = UploadView { revision, ident, digest, size_bytes, created: is_new, dry_run, promotion: None };
    let Some(channel) = args.channel.map(|channel| channel.to_string()) else {
        return show_unwatched(&view, &text, app);
    };
    let promoted = Promoted::new([&view.ident], &channel)?;
    if args.watch {
        promoted.list_deployments(app).await.inspect_err(|_| app.output.note(&text))?;
    }
    let earlier = in_channel.iter().find(|release| release.ident == view.ident);
    // A promotion under another key's limit may leave out the caller's groups, so the peers decide about that one.
    let line = if earlier.is_some_and(|release| release.groups.is_empty() || dry_run) {
        already_in(&view.ident, &channel)
    } else if dry_run {
        format!("{} would be promoted into {channel}", view.ident)
    } else {
        let request = v1::PromoteRequest {
            ident: view.ident.clone(),
            channel: channel.clone(),
            digest: view.digest.clone(),
            options: Some(args.write.into_wire()),
            more_idents: Vec::new(),
        };
        match send_promotion(request, app).await {
            Ok(promotion) => {
                let line = describe_promotion(&promotion, args.watch);
                (view.revision, view.promotion) = (promotion.revision, Some(promotion.item));
                line
            }
            Err(refusal) if refusal.is_refusal(ALREADY_PROMOTED) => already_in(&view.ident, &channel),
            Err(failure) => {
                app.output.note(&text);
                return Err(failure);
            }
        }
    };
    promoted.show(&view, &format!("{text}\n{line}"), args.watch, app).await
}

/// The releases in a channel. A channel that does not exist is refused here, before the transfer.
async fn releases_in(name: &ChannelName, app: &App) -> Result<Vec<v1::ChannelRelease>, Failure> {
    let request = v1::ListChannelsRequest { options: read_options(&ReadArgs::default()) };
    let listed = app.client.call(request, async |channel, request| channels(channel).list(request).await).await?;
    let names: Vec<_> = listed.channels.iter().map(|channel| channel.name.as_str()).collect();
    let others = if names.is_empty() { String::new() } else { format!(", or choose one of {}", names.join(", ")) };
    let channel = listed.channels.into_iter().find(|channel| channel.name == name.as_str());
    let channel = channel.ok_or_else(|| Failure::Refused {
        reason: "unknown_channel".to_owned(),
        message: format!("there is no channel {name}; nothing was uploaded"),
        hint: Some(format!("run `rollcall channel create {name}`{others}")),
    })?;
    Ok(channel.releases)
}

/// Runs `package list --stored`.
pub async fn list(group: Option<&GroupName>, list: &ListArgs, app: &App) -> Outcome {
    let package = match group {
        Some(group) => Some(package_of(group, &list.read, app).await?),
        None => None,
    };
    let List { revision, items } = store::list_with(app, package.as_ref(), &list.read).await?;
    let mut items: Vec<_> = items.into_iter().rev().map(StoredView::from).collect();
    // By package, and newest first within each.
    items.stable_sort_by_key(|release| release.ident.parse::<ReleaseIdent>().ok().map(|it| it.package().clone()));
    items.truncate(list.limit.unwrap_or(usize::MAX));
    app.output.show(&List { revision, items })?;
    Ok(Exit::Done)
}

async fn package_of(group: &GroupName, read: &ReadArgs, app: &App) -> Result<PackageName, Failure> {
    let request = v1::GetGroupRequest { name: group.to_string(), options: read_options(read) };
    let response = app.client.call(request, async |channel, request| groups(channel).get(request).await).await?;
    let package = response.group.and_then(|group| group.spec?.package?.parse().ok());
    package
        .ok_or_else(|| Failure::Failed(format!("{group} has no package yet; declare it with `rollcall group apply`")))
}

/// Runs `package download`. The file or folder appears only when it is complete, and replaces nothing.
pub async fn download(args: DownloadArgs, app: &App) -> Outcome {
    let path = args.path.unwrap_or_else(|| PathBuf::from("."));
    let is_folder = path.is_dir() || path.as_os_str().as_encoded_bytes().ends_with(b"/");
    let is_taken = match args.unpack {
        true => path.read_dir().map_or(path.exists(), |mut entries| entries.next().is_some()),
        false => !is_folder && path.symlink_metadata().is_ok(),
    };
    if is_taken {
        return Err(exists(&path));
    }
    let ident = args.ident.resolve_stored(app).await?;
    let path = if args.unpack {
        let was_there = path.exists();
        store::download_unpacked(app, &ident, &path).await.inspect_err(|_| {
            if !was_there {
                // Best effort: the error that matters is the one of the download.
                let _ = fs::remove_dir_all(&path);
            }
        })?;
        path
    } else {
        save_archive(&ident, &path, is_folder, app).await?
    };
    let view = DownloadView { ident: ident.to_string(), path: path.display().to_string() };
    app.output.show_change(&view, &format!("{ident} saved as {}", view.path))?;
    Ok(Exit::Done)
}

async fn save_archive(ident: &ReleaseIdent, path: &Path, is_folder: bool, app: &App) -> Result<PathBuf, Failure> {
    if path == Path::new("-") {
        return Err(Failure::Usage(
            "a download is verified before it is kept, so it needs a file; name one".to_owned(),
        ));
    }
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let folder = if is_folder { path } else { parent };
    if !folder.is_dir() {
        return Err(Failure::Usage(format!("can't write in {}: there is no such folder", folder.display())));
    }
    let cant_write = |error| format!("can't write in {}: {error}", folder.display());
    let mut builder = tempfile::Builder::new();
    // The archive may hold private files.
    let unfinished = builder.suffix(".unfinished").permissions(Permissions::from_mode(0o600)).tempfile_in(folder);
    let unfinished = unfinished.map_err(|error| Failure::Usage(cant_write(error.kind().into())))?;
    let stored = store::download(app, ident, unfinished.as_file()).await?;
    let format =
        ArchiveFormat::from_name(&stored.format).ok_or_else(|| Failure::incomplete_answer("a known format"))?;
    let name = format!("{}-{}-{}.{}", ident.package().name(), ident.version(), ident.release(), format.name());
    let file = if is_folder { path.join(name) } else { path.to_owned() };
    unfinished.as_file().sync_all().map_err(|error| Failure::Failed(cant_write(error)))?;
    unfinished.persist_noclobber(&file).map_err(|error| match error.error.kind() {
        std::io::ErrorKind::AlreadyExists => exists(&file),
        _ => Failure::Failed(cant_write(error.error)),
    })?;
    if Found::at(&file).ok() != Some(format.at(&file)) {
        app.output.note(&format!(
            "warning: {} is a .{} archive, whatever its name says",
            file.display(),
            format.name()
        ));
    }
    Ok(file)
}

fn exists(path: &Path) -> Failure {
    Failure::Usage(format!("{} is there already: choose another name, or move it away", path.display()))
}

/// Runs `package remove`.
pub async fn remove(args: RemoveArgs, app: &App) -> Outcome {
    let ident = args.ident.resolve_stored(app).await?;
    let request = v1::RemoveStoredRequest { ident: ident.to_string(), options: Some(args.write.into_wire()) };
    let response = app.client.call(request, async |channel, request| stores(channel).remove(request).await).await?;
    let revision = response.revision;
    app.output.show_change(&Changed { revision }, &format!("{ident} removed at revision {revision}"))?;
    Ok(Exit::Done)
}

/// Runs `package limits`.
pub async fn limits(args: LimitsArgs, app: &App) -> Outcome {
    let limits =
        v1::StoreLimits { max_release_bytes: args.max_release, quota_bytes: args.quota, keep_count: args.keep };
    let mut write = args.write;
    if limits != v1::StoreLimits::default() {
        let follow_up = write.for_follow_up();
        let options = Some(std::mem::replace(&mut write, follow_up).into_wire());
        let request = v1::SetStoreLimitsRequest { limits: Some(limits), options };
        app.client.call(request, async |channel, request| stores(channel).set_limits(request).await).await?;
    }
    if let Some(downloaders) = args.downloads {
        let restricted = downloaders == Downloaders::Groups;
        let request = v1::RestrictDownloadsRequest { restricted, options: Some(write.into_wire()) };
        let call = app.client.call(request, async |channel, request| stores(channel).restrict_downloads(request).await);
        call.await?;
    }
    app.output.show(&StoreLimitsView::from(store::read_usage(app, &ReadArgs::default()).await?))?;
    Ok(Exit::Done)
}
