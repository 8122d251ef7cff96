//! `rollcall pack new`: writes a small pack to begin with.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use rollcall_release::built_in_folder;
use rollcall_release::recipes::name_of_folder;
use serde::Serialize;

use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;

/// The template's folder, and the word in it that stands for the name.
const TEMPLATE: &str = "template";
const PLACEHOLDER: &str = "SERVICE";

/// Write a small pack for a service of your own into a new folder
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  rollcall pack new zookeeper
  rollcall adopt zk --nodes 'zk-*' --pack ./zookeeper")]
pub struct NewArgs {
    /// The new folder; its name is taken as that of the service's package and unit
    #[arg(value_name = "NAME")]
    folder: PathBuf,
}

#[derive(Serialize)]
struct NewPackView {
    path: String,
}

/// Runs the command.
pub fn run(args: &NewArgs, app: &App) -> Outcome {
    let name = name_of_folder(&args.folder).map_err(Failure::Usage)?;
    let path = Path::new(".").join(args.folder.strip_prefix(".").unwrap_or(&args.folder)).display().to_string();
    if args.folder.symlink_metadata().is_ok() {
        return Err(Failure::Failed(format!("{path} already exists")));
    }
    write(&args.folder, name).map_err(|error| Failure::Failed(format!("can't write {path}: {error}")))?;
    let text = format!("wrote {path}; edit its hooks, and run `rollcall adopt {name} --nodes PATTERN --pack {path}`");
    app.output.show_change(&NewPackView { path }, &text)?;
    Ok(Exit::Done)
}

fn write(folder: &Path, name: &str) -> io::Result<()> {
    fs::create_dir_all(folder.join("hooks"))?;
    for (path, text) in built_in_folder(TEMPLATE) {
        fs::write(folder.join(path), text.replace(PLACEHOLDER, name))?;
        if text.starts_with("#!") {
            fs::set_permissions(folder.join(path), Permissions::from_mode(0o755))?;
        }
    }
    Ok(())
}
