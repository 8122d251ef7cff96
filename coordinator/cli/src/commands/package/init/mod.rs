//! `rollcall package init`: makes a folder with one's own program a release. It needs no cluster.

mod check;
mod command_line;

use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_release::MANIFEST;
use serde::Serialize;

use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::store::LocalRelease;

const RUN: &str = "hooks/run";
const HEALTH_CHECK: &str = "hooks/health-check";

/// Folders that are named after a build step and not after the program.
const BUILD_FOLDERS: [&str; 10] =
    ["build", "_build", "dist", "out", "output", "bin", "target", "release", "debug", "publish"];

/// Write the manifest and the hooks that make a folder with your own program a release
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall package init ./build --check http://localhost:8080/health
  rollcall package init ./build --name shop --run './server --port 8080' --check 8080")]
pub struct InitArgs {
    /// The folder that holds the program
    #[arg(value_name = "FOLDER", default_value = ".", value_hint = ValueHint::DirPath)]
    folder: PathBuf,
    /// The package: a name, or origin/name [default: local/ and the folder's name]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// The version; each upload adds a timestamp
    #[arg(long = "version", id = "package_version", value_name = "VERSION", default_value = "0.1.0")]
    version: String,
    /// The command that runs the service in the foreground, from the release's folder [default: the only program there]
    #[arg(long, value_name = "COMMAND")]
    run: Option<String>,
    /// What shows on the node that the service is healthy [default: its process runs]
    #[arg(long, value_name = "URL|PORT|COMMAND")]
    check: Option<String>,
    /// The user that runs the service; it must exist on the nodes [default: the agent's user]
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
}

#[derive(Debug, Serialize)]
struct InitView {
    /// origin/name/version
    ident: String,
    path: String,
    /// The files that did not exist before.
    written: Vec<&'static str>,
}

/// Runs the command. It writes all missing files or none, and changes no file that exists.
pub fn run(args: &InitArgs, app: &App) -> Outcome {
    let folder = args.folder.as_path();
    if !folder.is_dir() {
        return Err(Failure::Usage(format!("{} is not a folder; name the one with your program", folder.display())));
    }
    let ident = ident_of(args).map_err(Failure::Usage)?;
    let mut files = files_for(args, &ident).map_err(Failure::Usage)?;
    files.retain(|(name, text)| !fs::read(folder.join(name)).is_ok_and(|old| old == text.as_bytes()));
    let taken = files.iter().map(|(name, _)| folder.join(name)).filter(|path| path.symlink_metadata().is_ok());
    let taken: Vec<String> = taken.map(|path| path.display().to_string()).collect();
    if !taken.is_empty() {
        let (paths, (verb, them)) =
            (taken.join(" and "), if taken.len() == 1 { ("is", "it") } else { ("are", "them") });
        return Err(Failure::Usage(format!(
            "{paths} {verb} there already, so nothing was written: edit {them}, or remove {them}"
        )));
    }
    let had_hooks = folder.join("hooks").exists();
    let mut written = Vec::new();
    let checked = write_files(folder, &files, &mut written).and_then(|()| LocalRelease::open(folder));
    let release = checked.inspect_err(|_| {
        // Best effort: the error that matters is the first one.
        written.iter().for_each(|name| drop(fs::remove_file(folder.join(name))));
        if !had_hooks {
            drop(fs::remove_dir(folder.join("hooks")));
        }
    })?;
    let (package, path) = (release.ident().package(), folder.display().to_string());
    let ident = format!("{package}/{}", release.ident().version());
    let done = if written.is_empty() { "nothing to write".to_owned() } else { format!("wrote {}", written.join(", ")) };
    let quoted = shlex::try_quote(&path).unwrap_or_default();
    let text = format!("{path} is {ident}: {done}\nnext: rollcall deploy {} {quoted} --nodes PATTERN", package.name());
    app.output.show_change(&InitView { ident, path: path.clone(), written }, &text)?;
    Ok(Exit::Done)
}

/// Returns `origin/name/version`.
fn ident_of(args: &InitArgs) -> Result<String, String> {
    let name = match &args.name {
        Some(name) => name.trim().trim_end_matches('/').to_owned(),
        None => name_of(&args.folder).ok_or("the folder's name gives no package name; add --name NAME")?,
    };
    let package = if name.contains('/') { name.clone() } else { format!("local/{name}") };
    let is_valid = |version: &str| format!("{package}/{version}/20000101000000").parse::<ReleaseIdent>().is_ok();
    if !is_valid("1") {
        return Err(format!("--name: {name:?} is not NAME or ORIGIN/NAME; use lower-case letters, digits, - and _"));
    }
    let version = args.version.trim();
    if !is_valid(version) {
        return Err(format!("--version: {version:?} is not a version like 1.4.0; use letters, digits and . _ - + ~"));
    }
    Ok(format!("{package}/{version}"))
}

/// The name of the folder, or of the nearest parent that is not a build folder. It also suits a group.
fn name_of(folder: &Path) -> Option<String> {
    let folder = folder.canonicalize().ok()?;
    let mut names = folder.iter().rev().map(|name| name.to_string_lossy().to_lowercase());
    let name = names.find(|name| !BUILD_FOLDERS.contains(&name.as_str()))?;
    let words = name.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    format!("{name}.default").parse::<GroupName>().is_ok().then_some(name)
}

/// The files of the release. An existing file counts as the user's own, unless an option asks for its text.
fn files_for(args: &InitArgs, ident: &str) -> Result<Vec<(&'static str, String)>, String> {
    let folder = args.folder.as_path();
    let is_wanted = |name: &str, is_asked_for: bool| is_asked_for || !folder.join(name).exists();
    let mut manifest = format!("# Each upload of changed files adds a timestamp to this.\nident = \"{ident}\"\n");
    if let Some(user) = &args.user {
        manifest += &format!("\n[service]\nuser = {}\n", toml::Value::from(user.trim()));
    }
    let mut files = vec![(MANIFEST, manifest)];
    if is_wanted(RUN, args.run.is_some()) {
        let command = match &args.run {
            Some(command) => command_line::for_exec(command, folder).map_err(|problem| format!("--run: {problem}"))?,
            None => command_line::only_program(folder)?,
        };
        let head = "#!/bin/sh\n# Runs the service in the foreground. Keep its data in $ROLLCALL_DATA_DIR.\n";
        files.push((RUN, format!("{head}cd \"$ROLLCALL_PKG_PATH\" || exit 1\nexec {command}\n")));
    }
    if is_wanted(HEALTH_CHECK, args.check.is_some()) {
        let hook = check::hook(args.check.as_deref(), folder).map_err(|problem| format!("--check: {problem}"))?;
        files.push((HEALTH_CHECK, hook));
    }
    Ok(files)
}

fn write_files(
    folder: &Path,
    files: &[(&'static str, String)],
    written: &mut Vec<&'static str>,
) -> Result<(), Failure> {
    for (name, text) in files {
        let path = folder.join(name);
        let mut write = || -> io::Result<()> {
            fs::create_dir_all(path.parent().unwrap_or(folder))?;
            let mut file = File::create_new(&path)?;
            written.push(name);
            file.write_all(text.as_bytes())?;
            file.set_permissions(Permissions::from_mode(if *name == MANIFEST { 0o644 } else { 0o755 }))
        };
        write().map_err(|error| Failure::Failed(format!("can't write {}: {error}", path.display())))?;
    }
    Ok(())
}
