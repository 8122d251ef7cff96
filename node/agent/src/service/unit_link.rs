//! The link `svc/GROUP/release`, and whether a unit would run a new release through it.
//!
//! The checks refuse only a release that nothing but the link can bring into use. Releases of hooks alone stay valid.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::PoisonError;

use rollcall_ident::{GroupName, Starter};
use rollcall_release::{MANIFEST, OWN_FILES};
use rollcall_steps::Hook;
use rollcall_toml::ConfigTypes;

use crate::context::service::ServiceContext;
use crate::host::disk::ServiceLayout;
use crate::host::systemd::{Bus, UnitCommand, UnitName};
use crate::service::driver::prepare_unit;
use crate::tools::releases::{Reader, Release, allow_traversal};

/// The entries of a release that are for Rollcall, and not for the service.
const METADATA: [&str; 3] = ["hooks", MANIFEST, ConfigTypes::FILE];

/// The link through which a unit reaches its group's current release.
pub struct UnitLink {
    /// Where it is.
    pub path: PathBuf,
    /// The data folder may have several names, so only the path below it counts in a unit.
    ending: String,
}

impl UnitLink {
    /// The link of `group`, whose folder is `layout`. It need not exist.
    #[must_use]
    pub fn new(group: &GroupName, layout: &ServiceLayout) -> Self {
        Self { path: layout.release_link(), ending: format!("/svc/{group}/release") }
    }

    /// Whether the command or its folder names the link, directly or through one other link.
    #[must_use]
    pub fn is_used_by(&self, command: &UnitCommand) -> bool {
        let leads_here = |path: &Path| path.is_absolute() && fs::read_link(path).is_ok_and(|to| self.is_named_in(&to));
        let mut paths = command.words.iter().chain([&command.folder]).map(Path::new);
        paths.any(|path| self.is_named_in(path) || path.ancestors().any(leads_here))
    }

    /// A word of a command may hold the path among other text, but `release-1` and `releases` are other names.
    fn is_named_in(&self, word: &Path) -> bool {
        let continues_name = |next: char| next.is_alphanumeric() || "-_.".contains(next);
        word.to_string_lossy().split(&self.ending).skip(1).any(|rest| !rest.starts_with(continues_name))
    }

    /// Checks that the agent may write the link: it is missing, or leads to a stored release.
    ///
    /// # Errors
    /// Somebody else has put something in its place. The text says what to do.
    pub fn check_own(&self) -> Result<(), String> {
        match fs::read_link(&self.path) {
            Ok(target) if target.iter().any(|name| name == "pkgs") => Ok(()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            _ => Err(format!(
                "{} is not the agent's link, so the unit would restart its old program; move it away",
                self.path.display()
            )),
        }
    }

    /// Checks that `unit` would run the files of `release`, which has nothing to install them.
    fn check_runs(&self, release: &Release, unit: &UnitName, command: &UnitCommand) -> Result<(), String> {
        let has_files = has_files_for_service(release);
        if !self.is_used_by(command) {
            // Without a `run` hook, the files may be helpers of the other hooks.
            if !has_files || release.hook(Hook::Run).is_none() {
                return Ok(());
            }
            return Err(format!(
                "{unit} does not use {}, so it would restart its old program; name that folder in its ExecStart= or \
                 WorkingDirectory=, or add a hooks/install that puts the files in place",
                self.path.display()
            ));
        }
        if let Err(problem) = self.check_own() {
            return if has_files { Err(problem) } else { Ok(()) };
        }
        match command.words.first().and_then(|program| program.split_once(&format!("{}/", self.ending))) {
            Some((_, program)) if !release.path.join(program.trim_start_matches('/')).exists() => {
                Err(format!("{unit} starts {program}, which the release lacks; correct the build or its ExecStart="))
            }
            Some((_, program)) => check_dynamic_user(release, unit, command, Some(program.trim_start_matches('/'))),
            None => check_dynamic_user(release, unit, command, None),
        }
    }
}

/// Checks that a unit with `DynamicUser=` could read the release, and its `program` in it. Only a group can admit that user.
fn check_dynamic_user(
    release: &Release,
    unit: &UnitName,
    command: &UnitCommand,
    program: Option<&str>,
) -> Result<(), String> {
    if command.starter() != Starter::DynamicUnit {
        return Ok(());
    }
    let is_private = |file: &&str| release.path.join(file).metadata().is_ok_and(|found| found.mode() & 0o004 == 0);
    if let Some(program) = program.filter(is_private) {
        return Err(format!(
            "{unit} has DynamicUser=, so it can't start the private file {program}; run `chmod a+rx` on it in the build"
        ));
    }
    let readers = release.manifest.service.readers.iter().flatten();
    let mut groups = readers.filter_map(|reader| reader.strip_prefix(Reader::GROUP_PREFIX));
    let is_admitted = groups.any(|group| command.groups.iter().any(|own| own == group));
    if is_admitted || release.access().exposure(Starter::DynamicUnit, true).is_some() {
        return Ok(());
    }
    Err(format!(
        "{unit} has DynamicUser=, so it could not read the release; give it a group with SupplementaryGroups=, and add \
         \"group:NAME\" to the manifest's `readers`"
    ))
}

impl ServiceContext {
    /// Checks that the service's unit, if it has one, would run `release`. The current and the previous release pass,
    /// so that a restart and the way back stay possible.
    ///
    /// # Errors
    /// Why it would not, and how to fix that.
    pub async fn check_unit_runs(&self, release: &Release) -> Result<(), String> {
        let Some(unit) = &self.unit else { return Ok(()) };
        if installs_itself(release) || self.is_current_or_previous(release) {
            return Ok(());
        }
        let state = prepare_unit(unit).await?;
        UnitLink::new(&self.group, &self.layout).check_runs(release, unit, &state.command)
    }

    /// Lets the user of a unit that uses the link pass through the data folder, `svc` and `svc/GROUP`, if a strict umask
    /// has closed them.
    pub async fn open_link_to_unit(&self) {
        let Some(unit) = &self.unit else { return };
        let link = UnitLink::new(&self.group, &self.layout);
        if Bus::default().peek(unit.as_str()).await.is_ok_and(|state| link.is_used_by(&state.command)) {
            link.path.ancestors().skip(1).take(3).for_each(allow_traversal);
        }
    }

    fn is_current_or_previous(&self, release: &Release) -> bool {
        let in_use = self.node.in_use.lock().unwrap_or_else(PoisonError::into_inner);
        in_use.get(&self.group).into_iter().flatten().any(|used| used.bare() == release.ident.bare())
    }
}

/// Whether it can put its files wherever a unit looks for them.
fn installs_itself(release: &Release) -> bool {
    !release.manifest.packages.is_empty()
        || [Hook::Install, Hook::Init].iter().any(|hook| release.hook(*hook).is_some())
}

fn has_files_for_service(release: &Release) -> bool {
    let mut entries = fs::read_dir(&release.path).into_iter().flatten().flatten();
    entries.any(|entry| !METADATA.iter().chain(&OWN_FILES).any(|name| entry.file_name() == *name))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use super::*;

    const ENDING: &str = "/svc/app.default/release";
    const LINK: &str = "/var/lib/rollcall-node/svc/app.default/release";

    fn link_at(path: impl Into<PathBuf>) -> UnitLink {
        UnitLink { path: path.into(), ending: ENDING.to_owned() }
    }

    fn command(line: &str, folder: &str) -> UnitCommand {
        let words = line.split(' ').map(str::to_owned).collect();
        UnitCommand { words, folder: folder.to_owned(), ..UnitCommand::default() }
    }

    fn uses(line: &str, folder: &str) -> bool {
        link_at(LINK).is_used_by(&command(line, folder))
    }

    /// The problem of a unit that runs `line` with a release of these files, or an empty text.
    fn problem(link: &UnitLink, line: &str, files: &[&str]) -> String {
        let ident = "acme/app/1/20260101000000";
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("hooks")).unwrap();
        fs::write(folder.path().join(MANIFEST), format!("ident = '{ident}'")).unwrap();
        for file in files.iter().chain(&OWN_FILES).map(|file| folder.path().join(file)) {
            fs::write(&file, "").unwrap();
            fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
        }
        let release = Release::load(folder.path(), &ident.parse().unwrap()).unwrap();
        link.check_runs(&release, &"app".parse().unwrap(), &command(line, "")).err().unwrap_or_default()
    }

    #[test]
    fn unit_uses_the_release_through_its_command_its_folder_or_a_link() {
        assert!(uses(&format!("{LINK}/server"), ""));
        assert!(uses(&format!("/usr/bin/node --script={LINK}/app.js"), ""));
        assert!(uses("/usr/bin/node app.js", LINK));
        let opt = tempfile::tempdir().unwrap();
        let through_link = format!("{}/app/server", opt.path().display());
        assert!(!uses(&through_link, "/srv"));
        symlink(LINK, opt.path().join("app")).unwrap();
        assert!(uses(&through_link, ""));
        assert!(!uses(&format!("{}/server", LINK.replace("app.", "web.")), ""));
    }

    #[test]
    fn longer_name_is_not_the_link() {
        for rest in ["s/1/server", ".old/server", "-1/server"] {
            assert!(!uses(&format!("{LINK}{rest}"), ""), "{rest}");
        }
    }

    #[test]
    fn unit_may_ignore_the_link_unless_the_release_brings_a_program() {
        let folder = tempfile::tempdir().unwrap();
        let link = link_at(folder.path().join("release"));
        assert!(problem(&link, "/opt/server", &["hooks/run", "server"]).contains("app.service does not use"));
        assert_eq!(problem(&link, "/opt/server", &["hooks/run"]), "");
        assert_eq!(problem(&link, "/opt/server", &["hooks/drain", "lib.sh"]), "");
    }

    #[test]
    fn folder_or_link_of_the_user_is_refused_unless_the_release_has_only_hooks() {
        let folder = tempfile::tempdir().unwrap();
        let line = format!("{LINK}/server");
        fs::create_dir(folder.path().join("folder")).unwrap();
        symlink("/opt/app", folder.path().join("link")).unwrap();
        symlink("/data/pkgs/acme/app/0/20250101000000", folder.path().join("agents")).unwrap();
        for link in ["folder", "link"].map(|name| link_at(folder.path().join(name))) {
            assert!(problem(&link, &line, &["server"]).contains("is not the agent's link"));
            assert_eq!(problem(&link, &line, &["hooks/drain"]), "");
        }
        for link in ["agents", "missing"].map(|name| link_at(folder.path().join(name))) {
            assert_eq!(problem(&link, &line, &["server"]), "");
            assert!(problem(&link, &line, &["other"]).contains("starts server, which the release lacks"));
        }
    }
}
