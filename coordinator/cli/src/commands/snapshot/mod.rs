//! `rollcall snapshot`: saves, inspects and restores snapshots.

mod releases;
mod save;

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use clap::Subcommand;

use crate::display::output::View as _;
use crate::display::view::{RefoundedView, SnapshotView};
use crate::flows::local_peer;
use crate::flows::local_peer::RefoundArgs;
use crate::input::args::ReadArgs;
use crate::input::failure::{Exit, Outcome};
use crate::remote::app::App;

/// The `snapshot` subcommands.
#[derive(Debug, Subcommand)]
pub enum SnapshotCommand {
    /// Save a snapshot to a file while the cluster keeps running
    #[command(after_help = "\
Examples:
  rollcall snapshot save /backup/rollcall-$(date +%F).snap --releases /backup/releases
  rollcall --endpoints 10.0.0.3:7400 snapshot save --stale last.snap   what this peer has, without a leader")]
    Save {
        /// The file to create; it must not exist
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// Also save the stored releases in this folder; it keeps the files that it has, so backups can share it
        #[arg(long, value_name = "DIR")]
        releases: Option<PathBuf>,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Verify a snapshot file and show its contents; exit code 1 if its audit chain is broken
    #[command(after_help = "\
Example:
  rollcall snapshot inspect /var/lib/rollcall/snapshots/00000000000000005000-00000000000000000002.snap")]
    Inspect {
        /// The file
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    /// Create a one-peer cluster from a snapshot file, in an empty data folder on this machine
    #[command(after_help = "\
Example:
  rollcall snapshot restore /backup/rollcall.snap --data-dir /var/lib/rollcall --advertise 10.0.0.1:7400
  … then start rollcall-coordinator there, and `rollcall cluster add-peer` for the others

Without --ca-key, the cluster gets a new CA. Each person then needs a new invitation, and each node
must join within seven days with tls/nodes.invitation from the data folder. As root, the command
switches to the owner of the data folder, or of its parent.")]
    Restore {
        /// The file
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// The folder from `snapshot save --releases`, or a former peer's folder `releases`
        #[arg(long, value_name = "DIR")]
        releases: Option<PathBuf>,
        #[command(flatten)]
        refound: RefoundArgs,
    },
}

/// Runs a subcommand.
pub async fn run(command: SnapshotCommand, app: &App) -> Outcome {
    match command {
        SnapshotCommand::Save { file, releases, read } => save::run(&file, releases.as_deref(), &read, app).await,
        SnapshotCommand::Inspect { file } => {
            let view: SnapshotView =
                local_peer::ask(&[OsStr::new("snapshot"), OsStr::new("inspect"), file.as_os_str()]).await?;
            app.output.show(&view)?;
            Ok(if view.audit.verified { Exit::Done } else { Exit::ProblemFound })
        }
        SnapshotCommand::Restore { file, releases, refound } => {
            let refound = refound.into_arguments();
            let mut arguments = vec![OsStr::new("snapshot"), OsStr::new("restore"), file.as_os_str()];
            arguments.extend(releases.iter().flat_map(|folder| [OsStr::new("--releases"), folder.as_os_str()]));
            arguments.extend(refound.iter().map(OsString::as_os_str));
            let view: RefoundedView = local_peer::ask(&arguments).await?;
            app.output.show_change(&view, &view.to_table(app.output.page()))?;
            Ok(Exit::Done)
        }
    }
}
