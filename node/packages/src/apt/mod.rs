//! apt and dpkg.

mod archives;
mod cache;
mod changelogs;
mod contents;
mod copies;
mod dead_sources;
mod installation;
pub(crate) mod kernels;
mod lists;
mod lock;
mod marks;
mod parse;
mod reboots;
mod rebuild;
mod refresh;
mod updates;
mod way_back;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use rollcall_ident::compare_dpkg_with_epochs;

use crate::changelog::Changelogs;
use crate::error::{ABOUT_A_REMOVAL, Error, Result};
use crate::manager::{ConfigFile, Installed, Lock, Manager, Offer, Scripts};
use crate::plan::{Change, Pin, Request, listed};
use crate::shelf::Shelf;
use crate::store::{entries_of, store_text, text_of};
use crate::tool::{Ended, read, read_match, run, tool};
use crate::updates::{Asker, NewerRelease, Updates};

pub(crate) use self::rebuild::has_checksum;

/// With these options apt knows only the installed packages and the files on its command line. It also starts faster.
const WITHOUT_SOURCES: [&str; 4] = [
    "-oDir::Etc::SourceList=/dev/null",
    "-oDir::Etc::SourceParts=/dev/null",
    "-oDir::Cache::pkgcache=",
    "-oDir::Cache::srcpkgcache=",
];

/// Makes apt read dpkg's database. Its cache misses a change that keeps the file's size within one second.
const FRESH_STATUS: &str = "-oDir::Cache::pkgcache=";

/// A pattern that matches no package. With only files on its command line, apt refuses a machine with unmet dependencies
/// before it looks whether those files would meet them.
const NO_PACKAGE: &str = "?false";

/// The commands that finish somebody else's installation. They ask nothing, so they work under `rollcall run`.
const FINISH_CONFIGURING: &str = "dpkg --configure -a --force-confdef --force-confold";
const FINISH_INSTALLING: &str = "apt-get --fix-broken install -y -o Dpkg::Options::=--force-confold";

const INSTALLED_FORMAT: &str =
    "${db:Status-Status} ${db:Status-Want} ${Package} ${Architecture} ${Version} ${source:Package}\n";

/// apt, with its configuration.
pub(crate) struct Apt {
    cache: PathBuf,
    archives: PathBuf,
    lists: PathBuf,
    /// dpkg's database.
    admin: PathBuf,
    architecture: String,
    /// The `PATH` of the packages' scripts.
    script_path: String,
}

impl Apt {
    pub fn new() -> Result<Self> {
        let keys = [
            "Dir::Cache/d",
            "Dir::Cache::Archives/d",
            "Dir::State::status/f",
            "APT::Architecture",
            "DPkg::Path",
            "Dir::State::lists/d",
        ];
        let names = ["cache", "archives", "status", "architecture", "path", "lists"];
        let text = read(tool("apt-config", ["shell"]).args(names.into_iter().zip(keys).flat_map(<[_; 2]>::from)))?;
        let assignments = shlex::split(&text).unwrap_or_default();
        let value = |name: &str| {
            assignments.iter().find_map(|it| it.strip_prefix(name)?.strip_prefix('=')).unwrap_or_default().to_owned()
        };
        let script_path = Some(value("path")).filter(|path| !path.is_empty());
        Ok(Self {
            cache: value("cache").into(),
            archives: value("archives").into(),
            lists: value("lists").into(),
            admin: PathBuf::from(value("status")).with_file_name(""),
            architecture: value("architecture"),
            script_path: script_path.unwrap_or_else(|| crate::tool::SYSTEM_PATH.to_owned()),
        })
    }

    /// `apt-get install` for this request. apt changes a held package only if the request names it.
    fn install_command(&self, request: &Request, shelf: &Shelf) -> Command {
        let mut command = tool("apt-get", ["-q", "-y", "--allow-downgrades", "--allow-change-held-packages"]);
        command.args([
            "--no-install-recommends",
            "--no-auto-remove",
            "-oAPT::Ignore-Hold=false",
            FRESH_STATUS,
            "install",
        ]);
        command.args(self.status_without_reinstall_marks());
        for pin in &request.install {
            command.arg(shelf.find(&self.file_names(pin)).unwrap_or_else(|| pin.to_string().into()));
        }
        command.args(request.remove.iter().map(|name| format!("{name}-")));
        command.args((!request.install.is_empty()).then_some(NO_PACKAGE));
        command
    }

    fn simulate(&self, request: &Request, shelf: &Shelf, option: Option<&str>) -> Result<Ended> {
        run(self.install_command(request, shelf).arg("--simulate").args(option))
    }

    fn explain_refusal(
        &self,
        request: &Request,
        installed: &Installed,
        shelf: &Shelf,
        refusal: &Ended,
    ) -> Result<Error> {
        let ignoring_holds = self.simulate(request, shelf, Some("-oAPT::Ignore-Hold=true"))?;
        let changes = parse::simulation(&ignoring_holds.text, &self.architecture);
        Ok(held_in_the_way(&changes, request, installed).unwrap_or_else(|| {
            let cause = refusal.quote(&["E: ", "Depends:", "Breaks:", "Conflicts:"]);
            Error::Failed(format!("apt can't install {}: {cause}", listed(&request.install)))
        }))
    }

    /// Downloads into the shelf's scratch folder, and keeps what has arrived.
    fn fetch(&self, pins: &[Pin], shelf: &Shelf) -> Result<Ended> {
        let scratch = shelf.scratch()?;
        let ended =
            run(tool("apt-get", ["-q", "download"]).args(pins.iter().map(Pin::to_string)).current_dir(&scratch))?;
        // apt renames a file with a wrong checksum.
        let is_whole = |file: &&PathBuf| file.extension().is_some_and(|it| it == "deb") && self.is_intact(file);
        // apt reports success when a full disk has cut its copy from a `file:` source short.
        if ended.is_ok() && shelf.free_bytes() == 0 && !entries_of(&scratch)?.iter().all(|file| is_whole(&file)) {
            shelf.scratch()?;
            return Err(Error::Failed(format!("apt can't download {}: No space left on device", listed(pins))));
        }
        for file in entries_of(&scratch)?.iter().filter(|file| ended.is_ok() || is_whole(file)) {
            shelf.keep(file, &name_on_shelf(file)?)?;
        }
        shelf.scratch()?;
        Ok(ended)
    }

    fn is_interrupted(&self) -> Result<bool> {
        let is_entry =
            |file: &PathBuf| file.file_name().is_some_and(|it| it.as_encoded_bytes().iter().all(u8::is_ascii_digit));
        Ok(entries_of(self.admin.join("updates"))?.iter().any(is_entry))
    }
}

/// Tells dpkg that its caller holds the lock.
fn locked(mut command: Command) -> Command {
    command.env("DPKG_FRONTEND_LOCKED", "true");
    command
}

/// `NAME_VERSION`, as in apt's file names.
fn file_stem(pin: &Pin) -> String {
    format!("{}_{}", pin.name.split(':').next().unwrap_or_default(), pin.version.replace(':', "%3a"))
}

/// The name under which a package's file is kept. apt may give it another, such as that of a variant of the architecture.
fn name_on_shelf(file: &Path) -> Result<String> {
    let mut command = tool("dpkg-deb", ["--show", "--showformat", "${Package}_${Version}_${Architecture}.deb"]);
    Ok(read(command.arg(file))?.replace(':', "%3a"))
}

fn held_in_the_way(changes: &[Change], request: &Request, installed: &Installed) -> Option<Error> {
    let is_held = |name: &&String| !request.names(name) && installed.0.get(*name).is_some_and(|it| it.is_held);
    let held = listed(changes.iter().map(|change| &change.name).filter(is_held));
    let advice =
        format!("apt must also change a held package: run apt-mark unhold {held}, or pin it in extra_packages");
    (!held.is_empty()).then_some(Error::Failed(advice))
}

impl Manager for Apt {
    fn name(&self) -> &'static str {
        "apt"
    }

    fn shelves(&self) -> PathBuf {
        self.cache.join("rollcall")
    }

    fn lock(&self, held: Option<File>) -> Result<Lock> {
        lock::take(&self.admin.join("lock-frontend"), held).map(|file| Lock { file: Some(file) })
    }

    fn unlock(&self, lock: Lock) {
        lock.file.iter().for_each(lock::release);
    }

    fn refresh(&self) -> Result<Vec<String>> {
        let problems = self.refresh_lists()?;
        if problems.is_empty() {
            // Without the stamp, the lists only look older.
            let _ = store_text(&self.refresh_stamp(), "");
        }
        Ok(problems)
    }

    fn installed(&self) -> Result<Installed> {
        Ok(parse::installed(&read(&mut tool("dpkg-query", ["-W", "-f", INSTALLED_FORMAT]))?, &self.architecture))
    }

    fn offers(&self, names: &[String], problems: &[String]) -> Result<BTreeMap<String, Offer>> {
        lists::offers(names, problems, &self.architecture, &self.shelves())
    }

    fn updates(&self, installed: &Installed, _: Asker) -> Result<Updates> {
        updates::updates(installed, &self.architecture)
    }

    fn marks_security_updates(&self) -> Result<bool> {
        Ok(archives::Archives::read()?.has_security_archive())
    }

    fn has_source_for(&self, name: &str) -> Result<bool> {
        let packages = lists::policy_of([&name.to_owned()])?;
        Ok(packages.values().flat_map(|package| &package.versions).any(|version| !version.sources.is_empty()))
    }

    fn remember_sources(&self) -> Result<()> {
        dead_sources::remember(&self.installed()?, &self.shelves())
    }

    fn cut_off_versions(&self, updates: &Updates, problems: &[String]) -> Result<BTreeSet<Pin>> {
        dead_sources::cut_off_versions(updates, problems, &self.shelves())
    }

    fn upgradable(&self) -> Result<Option<BTreeSet<String>>> {
        updates::upgradable(&self.architecture).map(Some)
    }

    /// A successor in Debian comes as the dependency of a transitional package.
    fn successors(&self, _: Asker) -> Result<BTreeMap<String, Pin>> {
        Ok(BTreeMap::new())
    }

    fn platform_after(&self, update: &Pin, shelf: &Shelf) -> Result<Option<String>> {
        if update.name == "base-files" { self.platform_of(update, shelf) } else { Ok(None) }
    }

    fn newer_release(&self, _: &Installed) -> Result<Option<NewerRelease>> {
        Ok(None)
    }

    fn old_kernels(&self, installed: &Installed, _: &[Change], kept: &[String]) -> Result<Vec<Vec<String>>> {
        kernels::old_kernels(self, installed, kept)
    }

    fn dependents_of(&self, names: &[String]) -> Result<Vec<String>> {
        kernels::dependents_of(self, names)
    }

    fn refreshed_at(&self) -> Result<Option<SystemTime>> {
        self.last_refresh()
    }

    fn state_paths(&self) -> Result<Vec<PathBuf>> {
        let others = [reboots::REBOOT_FILE, "/etc/apt/preferences", "/etc/apt/preferences.d"].map(PathBuf::from);
        Ok([self.admin.join("status"), self.lists.clone()].into_iter().chain(others).collect())
    }

    fn changelogs(&self) -> &dyn Changelogs {
        self
    }

    fn reboot_signal(&self, changes: &[Change]) -> Result<Option<Vec<String>>> {
        reboots::reboot_signal(self, changes)
    }

    fn kernel_in(&self, pin: &Pin) -> Option<String> {
        kernels::kernel_in(&pin.name).map(str::to_owned)
    }

    fn hides_failed_scripts(&self) -> bool {
        false
    }

    fn files_of(&self, names: &[String]) -> Result<Vec<String>> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let qualified = names.iter().map(|name| self.qualified(name));
        let text = read(tool("dpkg-query", ["--listfiles", "--"]).args(qualified))?;
        Ok(text.lines().filter(|line| line.starts_with('/')).map(str::to_owned).collect())
    }

    fn owner_of(&self, file: &str) -> Result<Option<String>> {
        let short = crate::processes::without_usr(file);
        for path in [format!("/usr{short}"), short.to_owned()] {
            let owners = read_match(&mut tool("dpkg-query", ["--search", "--", &path]))?.unwrap_or_default();
            let line = owners.lines().find(|line| !line.starts_with("diversion") && !line.starts_with("dpkg-query:"));
            if let Some(owner) = line.and_then(|line| line.split([',', ' ']).next()) {
                return Ok(Some(parse::short_name(owner.trim_end_matches(':'), &self.architecture).to_owned()));
            }
        }
        Ok(None)
    }

    fn files_installed_since(&self, since: SystemTime) -> Result<Vec<(SystemTime, String)>> {
        self.files_written_after(since)
    }

    fn scripts_of(&self, changes: &[Change], shelf: &Shelf) -> Result<Vec<String>> {
        changes.iter().map(|change| self.scripts_for(change, shelf)).collect()
    }

    fn installed_scripts(&self, names: &[String]) -> Result<String> {
        let kinds = ["preinst", "postinst", "prerm", "postrm", "config", "conffiles"];
        names.iter().flat_map(|name| kinds.map(|kind| text_of(self.info_file(name, kind)))).collect()
    }

    fn installed_at(&self, name: &str) -> Result<Option<SystemTime>> {
        contents::modified_at(&self.info_file(name, "list"))
    }

    fn is_lower(&self, left: &str, right: &str) -> bool {
        compare_dpkg_with_epochs(left, right).is_lt()
    }

    fn normal_version(&self, _: &str, version: &str, _: &Installed) -> Result<String> {
        Ok(version.strip_prefix("0:").unwrap_or(version).to_owned())
    }

    fn file_names(&self, pin: &Pin) -> Vec<String> {
        let architecture = pin.name.split_once(':').map_or(self.architecture.as_str(), |(_, foreign)| foreign);
        [architecture, "all"].map(|architecture| format!("{}_{architecture}.deb", file_stem(pin))).into()
    }

    fn check_whole(&self, installed: &Installed, own: &[String], _: &Lock) -> Result<()> {
        let (ours, others): (Vec<&String>, Vec<&String>) =
            installed.0.iter().filter(|(_, it)| !it.is_complete).map(|(name, _)| name).partition(|it| own.contains(it));
        if self.is_interrupted()? && (ours.is_empty() || !others.is_empty()) {
            return Err(Error::Failed(format!("dpkg was interrupted: run {FINISH_CONFIGURING}")));
        }
        if !others.is_empty() {
            let names = listed(others);
            return Err(Error::Failed(format!("dpkg has not finished installing {names}: run {FINISH_INSTALLING}")));
        }
        self.settle_journal()?;
        marks::restore(self)
    }

    fn settle_journal(&self) -> Result<()> {
        if self.is_interrupted()? { read(&mut locked(tool("dpkg", ["--set-selections"]))).map(drop) } else { Ok(()) }
    }

    fn forget_removed(&self, names: &[String]) -> Result<()> {
        self.purge_without_scripts(names)
    }

    fn recorded_by_hooks(&self, pin: &Pin, shelf: &Shelf) -> Result<Vec<Change>> {
        let record = shelf.find(&[format!("{}.with", file_stem(pin))]).map(text_of).transpose()?;
        let change = |line: &str| {
            let (name, to) =
                line.split_once('=').map_or((line.trim_end_matches('-'), None), |(name, to)| (name, Some(to)));
            Change { name: name.to_owned(), from: None, to: to.map(str::to_owned) }
        };
        Ok(record.unwrap_or_default().split_whitespace().map(change).collect())
    }

    fn solve(&self, request: &Request, installed: &Installed, shelf: &Shelf) -> Result<Vec<Change>> {
        // apt would install a kept file again if it differs from the installed package of the same version.
        let (present, install): (Vec<Pin>, Vec<Pin>) =
            request.install.iter().cloned().partition(|it| installed.has(it));
        let pending = Request { install, remove: request.remove.clone() };
        let mut command = self.install_command(&pending, shelf);
        let ended = run(command.args(present.iter().map(Pin::to_string)).arg("--simulate"))?;
        // The simulation also complains about states between dpkg's steps, which do not change the result.
        if !ended.is_ok() && !ended.says("E: Conf Broken") {
            return Err(self.explain_refusal(request, installed, shelf, &ended)?);
        }
        let mut changes = parse::simulation(&ended.text, &self.architecture);
        changes.retain(|change| !installed.is_done(change));
        let removed =
            listed(changes.iter().filter(|it| it.to.is_none() && !request.names(&it.name)).map(|it| &it.name));
        if !removed.is_empty() {
            return Err(Error::Failed(format!("apt asks whether to remove {removed}: {ABOUT_A_REMOVAL}")));
        }
        held_in_the_way(&changes, request, installed).map_or(Ok(changes), Err)
    }

    fn simulate_upgrade(&self, pins: &[Pin], installed: &Installed, shelf: &Shelf) -> Result<Vec<Change>> {
        // apt must not leave a held dependency out of the answer.
        let request = Request { install: pins.to_vec(), remove: Vec::new() };
        let ended = self.simulate(&request, shelf, Some("-oAPT::Ignore-Hold=true"))?;
        if !ended.is_ok() && !ended.says("E: Conf Broken") {
            return Err(Error::Failed(ended.quote(&["Depends:", "Breaks:", "Conflicts:", "E: "])));
        }
        let mut changes = parse::simulation(&ended.text, &self.architecture);
        changes.retain(|change| !installed.is_done(change));
        Ok(changes)
    }

    fn download(&self, pins: &[Pin], _: &Request, shelf: &Shelf) -> Result<()> {
        let ended = self.fetch(pins, shelf)?;
        let names = listed(pins.iter().map(|pin| &pin.name));
        if ended.is_ok() {
            Ok(())
        } else if ended.says("authenticated") {
            Err(Error::Failed(format!("apt asks whether to trust {names}: add the repository's key")))
        } else {
            Err(Error::Failed(format!("apt is offline or can't download {}: {}", listed(pins), ended.quote(&["E: "]))))
        }
    }

    fn download_bytes(&self, pins: &[Pin]) -> Result<u64> {
        copies::download_bytes(pins)
    }

    fn keep_installed(
        &self,
        pins: &[Pin],
        installed: &Installed,
        shelf: &Shelf,
        reserve: u64,
    ) -> Result<Vec<(Pin, String)>> {
        self.keep_copies(pins, installed, shelf, reserve)
    }

    fn lasting_config_files(&self) -> Result<BTreeMap<String, ConfigFile>> {
        self.conffiles()
    }

    fn activators_of(&self, host: &str, candidates: &[String]) -> Result<Vec<String>> {
        self.activators_among(host, candidates)
    }

    fn can_rebuild(&self) -> bool {
        true
    }

    fn needing_a_source(&self, pins: &[Pin]) -> Result<Vec<Pin>> {
        self.with_changed_files(pins)
    }

    fn is_intact(&self, file: &Path) -> bool {
        let mut command = tool("dpkg-deb", ["--fsys-tarfile"]);
        file.is_file() && read(command.arg(file).stdout(std::process::Stdio::null())).is_ok()
    }

    fn install(&self, changes: &[Change], pins: &[Pin], shelf: &Shelf, scripts: &Scripts<'_>) -> Result<()> {
        self.settle_journal()?;
        let installed = self.installed()?;
        let request = Request::default().with(changes.iter().filter(|change| !installed.is_done(change)));
        marks::save(self, &request, pins, &installed)?;
        let outcome = self.run_installation(&request, None, shelf, scripts);
        // A lost file may be why a script has failed.
        match self.with_lost_files(changes, shelf) {
            Ok(lacking) if !lacking.is_empty() => self.reinstall(&lacking, shelf, scripts)?,
            checked => outcome.and(checked.map(drop))?,
        }
        // A full cache must not fail the installation.
        let _ = self.clean_for_blocked_updater();
        Ok(())
    }

    fn reinstall(&self, pins: &[Pin], shelf: &Shelf, scripts: &Scripts<'_>) -> Result<()> {
        let request = Request { install: pins.to_vec(), remove: Vec::new() };
        marks::save(self, &request, &[], &self.installed()?)?;
        self.run_installation(&request, Some("--reinstall"), shelf, scripts)
    }
}
