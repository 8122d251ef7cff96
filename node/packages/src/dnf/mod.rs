//! dnf and rpm. An installed rpm can't be rebuilt, so the way back needs it in a repository or a cache.

mod architecture;
mod changelogs;
mod contents;
mod copies;
mod dead_sources;
mod generation;
mod installation;
mod lists;
mod locks;
mod parse;
mod release_lock;
mod script_failures;
mod side_by_side;
mod turn;
mod updates;

pub(crate) use architecture::split_name;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use rollcall_ident::compare_rpm_with_epochs;

pub(crate) use self::generation::Generation;
pub(crate) use self::generation::find_dnf;
use self::installation::run_with_scripts;
use self::release_lock::{RELEASE_PACKAGE, ReleaseLock};
pub(crate) use self::script_failures::passed_script_failures;
use crate::changelog::Changelogs;
use crate::error::{ABOUT_A_REMOVAL, Error, Result};
use crate::manager::{Installed, Lock, Manager, Offer, Scripts};
use crate::patch::Urgency;
use crate::plan::{Change, Pin, Request, listed};
use crate::shelf::Shelf;
use crate::store::{entries_of, text_of};
use crate::tool::{Ended, read, run, tool};
use crate::updates::{Asker, Newer, NewerRelease, Standing, Updates};

const FILE_NAME_FORMAT: &str = "%{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}.rpm";

/// The lines in which dnf says why it can't make a transaction have one of these.
const SOLVER_PHRASES: [&str; 5] = ["Error", "Problem", " - ", "No match", "Argument "];

pub(crate) struct Dnf {
    architecture: String,
}

/// A dnf command that waits for no lock, and goes on without a source that is down.
fn dnf<S: AsRef<OsStr>>(arguments: impl IntoIterator<Item = S>) -> Command {
    let options = ["--setopt=color=never", "--setopt=exit_on_lock=True", "--setopt=install_weak_deps=False"];
    let mut command = tool(Generation::installed().program(), options);
    command.arg("--setopt=*.skip_if_unavailable=True").args(arguments);
    command
}

fn run_dnf(command: &mut Command) -> Result<Ended> {
    let _turn = turn::take();
    // dnf5 ignores `exit_on_lock`.
    if Generation::installed() == Generation::Five {
        locks::expect_free(false)?;
    }
    let ended = run(command)?;
    if !ended.is_ok() && ended.says("already locked") {
        return Err(Error::Busy(format!("dnf is locked: {}", ended.quote(&["already locked"]))));
    }
    Ok(ended)
}

fn lacks_plugin(ended: &Ended) -> bool {
    ended.says("No such command") || ended.says("Unknown argument")
}

/// The pin as dnf and rpm take it.
fn specification(pin: &Pin) -> String {
    match split_name(&pin.name) {
        (name, Some(architecture)) => format!("{name}-{}.{architecture}", pin.version),
        (name, None) => format!("{name}-{}", pin.version),
    }
}

fn refusal(request: &Request, ended: &Ended) -> Error {
    let wanted = listed(&request.install);
    let says_any = |phrases: &[&str]| phrases.iter().any(|phrase| ended.says(phrase));
    Error::Failed(if says_any(&["GPG check FAILED", "Signature verification failed"]) {
        let cause = ended.quote(&["has failed:", "not signed", "Public key for", "Failing package"]);
        format!("dnf refuses the signature of a package for {wanted}: {cause}")
    } else if says_any(&["Failed to download", "Error downloading", "Curl error"]) {
        format!("dnf is offline or can't download {wanted}: {}", ended.quote(&["Error", "Failed"]))
    } else if says_any(&["exclude filtering", "by versionlock", "only excluded packages"]) {
        format!(
            "dnf's versionlock or exclude forbids {wanted}: remove it; {}",
            ended.quote(&["filtered", "versionlock", "excluded"])
        )
    } else {
        format!("dnf can't install {wanted}: {}", ended.quote(&SOLVER_PHRASES))
    })
}

impl Dnf {
    pub fn new() -> Result<Self> {
        let printed = read(&mut tool("rpm", ["--eval", "%{_arch}"]))?;
        Ok(Self { architecture: architecture::without_level(printed.trim()).to_owned() })
    }

    /// `dnf install`, which also downgrades. The repositories stay enabled, because modular packages need their metadata.
    fn install_command(&self, request: &Request, shelf: &Shelf) -> Command {
        // With a limit, a new kernel would remove the oldest.
        let mut command = dnf(["--setopt=installonly_limit=0", "install"]);
        // The way back from a successor installs the obsolete package in its place.
        command.args(["--allowerasing", "--setopt=obsoletes=False"].into_iter().filter(|_| !request.remove.is_empty()));
        for pin in &request.install {
            command.arg(shelf.find(&self.file_names(pin)).unwrap_or_else(|| specification(pin).into()));
        }
        command
    }

    /// Lets a command only download, and keeps what has arrived.
    fn fetch(&self, mut command: Command, shelf: &Shelf) -> Result<Ended> {
        let scratch = shelf.scratch()?;
        let mut folder = OsString::from(Generation::installed().folder_option());
        folder.push(&scratch);
        let ended = run_dnf(command.arg("-y").args(Generation::installed().download_options()).arg(folder))?;
        let is_package = |file: &&PathBuf| ended.is_ok() && file.extension().is_some_and(|it| it == "rpm");
        for file in entries_of(&scratch)?.iter().filter(is_package) {
            shelf.keep(file, &read(tool("rpm", ["-qp", "--nosignature", "--qf", FILE_NAME_FORMAT]).arg(file))?)?;
        }
        shelf.scratch()?;
        Ok(ended)
    }

    /// dnf 4 ignores its version locks for a file. Without the plugin, the command fails.
    fn check_version_locks(&self, changes: &[Change]) -> Result<()> {
        if Generation::installed() == Generation::Five {
            return Ok(());
        }
        let locks = run_dnf(&mut dnf(["-q", "--cacheonly", "--disablerepo=*", "versionlock", "list"]))?;
        if !locks.is_ok() && !lacks_plugin(&locks) {
            return Err(Error::Failed(format!("dnf can't list its version locks: {}", locks.quote(&[]))));
        }
        let is_locked = |pin: &Pin| {
            // A lock reads NAME-EPOCH:VERSION-RELEASE.*
            let versions =
                locks.text.lines().filter_map(|line| line.strip_prefix(&pin.name)?.strip_prefix('-')?.split_once(':'));
            let mut versions = versions.filter(|(epoch, _)| epoch.parse::<u32>().is_ok()).peekable();
            versions.peek().is_some() && !versions.any(|(_, version)| version.trim_end_matches(".*") == pin.version)
        };
        let locked = listed(changes.iter().filter_map(Change::new_pin).filter(is_locked).map(|pin| pin.name));
        if locked.is_empty() {
            return Ok(());
        }
        Err(Error::Failed(format!("dnf's versionlock holds another version: run dnf versionlock delete {locked}")))
    }
}

impl Manager for Dnf {
    fn name(&self) -> &'static str {
        "dnf"
    }

    fn shelves(&self) -> PathBuf {
        "/var/cache/rollcall-rpms".into()
    }

    fn lock(&self, _: Option<File>) -> Result<Lock> {
        // An installation takes its turn after the agent's own query.
        locks::expect_free(turn::is_taken()).map(|()| Lock::default())
    }

    fn unlock(&self, _: Lock) {}

    fn refresh(&self) -> Result<Vec<String>> {
        let problems = lists::refresh()?;
        ReleaseLock::find(&self.shelves())?.map_or(Ok(()), |lock| lock.refresh())?;
        Ok(problems)
    }

    fn installed(&self) -> Result<Installed> {
        let format = "%{NAME} %{ARCH} %{VERSION}-%{RELEASE} %{SOURCERPM}/%{VERSION}\n";
        let table = read(&mut tool("rpm", ["-qa", "--nodigest", "--nosignature", "--qf", format]))?;
        let mut installed = parse::installed(&table, &self.architecture);
        side_by_side::settle(&mut installed, &table, &self.architecture)?;
        Ok(installed)
    }

    fn offers(&self, names: &[String], problems: &[String]) -> Result<BTreeMap<String, Offer>> {
        lists::offers(names, problems, &self.architecture, &self.shelves())
    }

    fn updates(&self, installed: &Installed, asker: Asker) -> Result<Updates> {
        let mut updates = updates::updates(&self.architecture, asker)?;
        if let Some(NewerRelease::Known(version)) = self.newer_release(installed)? {
            let newer = Newer { version, urgency: Urgency::Unclassified, standing: Standing::Held };
            updates.entry(RELEASE_PACKAGE.to_owned()).or_default().insert(0, newer);
        }
        Ok(updates)
    }

    fn marks_security_updates(&self) -> Result<bool> {
        Ok(!updates::repositories_with_advisories()?.is_empty())
    }

    fn has_source_for(&self, name: &str) -> Result<bool> {
        updates::has_source_for(name)
    }

    fn remember_sources(&self) -> Result<()> {
        Ok(())
    }

    fn cut_off_versions(&self, updates: &Updates, problems: &[String]) -> Result<BTreeSet<Pin>> {
        dead_sources::cut_off_versions(updates, problems, &self.architecture)
    }

    fn upgradable(&self) -> Result<Option<BTreeSet<String>>> {
        Ok(None)
    }

    fn successors(&self, asker: Asker) -> Result<BTreeMap<String, Pin>> {
        updates::successors(&self.architecture, asker)
    }

    /// dnf takes its release from the machine, and not from its sources.
    fn platform_after(&self, _: &Pin, _: &Shelf) -> Result<Option<String>> {
        Ok(None)
    }

    fn newer_release(&self, installed: &Installed) -> Result<Option<NewerRelease>> {
        ReleaseLock::find(&self.shelves())?.map_or(Ok(None), |lock| lock.newer(installed))
    }

    fn old_kernels(&self, installed: &Installed, changes: &[Change], kept: &[String]) -> Result<Vec<Vec<String>>> {
        let mut by_version = BTreeMap::<_, Vec<String>>::new();
        for name in side_by_side::beyond_limit(installed, changes, kept, side_by_side::limit()?) {
            by_version.entry(installed.version_of(&name)).or_default().push(name);
        }
        Ok(by_version.into_values().collect())
    }

    fn dependents_of(&self, names: &[String]) -> Result<Vec<String>> {
        let test = run(tool("rpm", ["--erase", "--test", "--"]).args(names))?;
        if !test.is_ok() && !test.says("is needed by") {
            return Err(Error::Failed(format!("rpm can't tell what needs {}: {}", listed(names), test.quote(&[]))));
        }
        let users = test.text.lines().filter_map(|line| line.split("is needed by (installed) ").nth(1));
        // rpm writes NAME-[EPOCH:]VERSION-RELEASE.ARCHITECTURE.
        let names: BTreeSet<&str> = users.map(|user| user.rsplitn(3, '-').nth(2).unwrap_or(user)).collect();
        Ok(names.into_iter().map(str::to_owned).collect())
    }

    fn refreshed_at(&self) -> Result<Option<SystemTime>> {
        let lists = updates::last_refresh()?;
        // Fresh lists of a locked release say nothing about updates.
        ReleaseLock::find(&self.shelves())?.map_or(Ok(lists), |lock| Ok(lists.min(lock.refreshed_at()?)))
    }

    /// A query changes the other files in the folder of rpm's database.
    fn state_paths(&self) -> Result<Vec<PathBuf>> {
        let database = PathBuf::from(read(&mut tool("rpm", ["--eval", "%{_dbpath}"]))?.trim());
        let files = ["rpmdb.sqlite", "Packages"].map(|file| database.join(file));
        let settings =
            ["/etc/dnf/dnf.conf", "/etc/dnf/plugins", "/etc/dnf/versionlock.toml", release_lock::VARIABLE_FILE];
        let others = settings.into_iter().chain([Generation::installed().cache()]).map(PathBuf::from);
        let files = files.into_iter().filter(|file| file.is_absolute());
        Ok(files
            .chain(others)
            .chain(updates::list_folders()?)
            .chain([release_lock::note_in(&self.shelves())])
            .collect())
    }

    fn changelogs(&self) -> &dyn Changelogs {
        self
    }

    fn reboot_signal(&self, changes: &[Change]) -> Result<Option<Vec<String>>> {
        updates::reboot_signal(changes)
    }

    fn kernel_in(&self, pin: &Pin) -> Option<String> {
        let system = rustix::system::uname();
        let running = system.release().to_string_lossy();
        let name = side_by_side::plain_name(&pin.name, &pin.version);
        updates::kernel_in(name, &pin.version, architecture::of_kernels(&running, &self.architecture))
    }

    fn hides_failed_scripts(&self) -> bool {
        true
    }

    fn files_of(&self, names: &[String]) -> Result<Vec<String>> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let text = read(tool("rpm", ["-q", "--list", "--"]).args(names))?;
        Ok(text.lines().filter(|line| line.starts_with('/')).map(str::to_owned).collect())
    }

    fn owner_of(&self, file: &str) -> Result<Option<String>> {
        contents::owner_of(file)
    }

    fn files_installed_since(&self, since: SystemTime) -> Result<Vec<(SystemTime, String)>> {
        contents::files_installed_since(since)
    }

    fn scripts_of(&self, changes: &[Change], shelf: &Shelf) -> Result<Vec<String>> {
        let new_file = |change: &Change| shelf.find(&self.file_names(&change.new_pin()?));
        changes.iter().map(|change| contents::scripts_of(change, new_file(change))).collect()
    }

    fn installed_scripts(&self, names: &[String]) -> Result<String> {
        if names.is_empty() { Ok(String::new()) } else { read(tool("rpm", ["-q", "--scripts", "--"]).args(names)) }
    }

    fn installed_at(&self, name: &str) -> Result<Option<SystemTime>> {
        contents::installed_at(name)
    }

    fn is_lower(&self, left: &str, right: &str) -> bool {
        compare_rpm_with_epochs(left, right).is_lt()
    }

    /// A version may have an epoch, or lack its release.
    fn normal_version(&self, name: &str, version: &str, installed: &Installed) -> Result<String> {
        let version = version.split_once(':').map_or(version, |(_, rest)| rest);
        if version.contains('-') {
            return Ok(version.to_owned());
        }
        let offer = self.offers(&[name.to_owned()], &[])?.remove(name).unwrap_or_default();
        let mut known = installed.version_of(name).into_iter().chain(offer.versions());
        Ok(known.find(|full| full.split('-').next() == Some(version)).map_or(version, String::as_str).to_owned())
    }

    fn file_names(&self, pin: &Pin) -> Vec<String> {
        let (name, foreign) = split_name(&pin.name);
        let architectures = architecture::of_files(foreign, &self.architecture);
        architectures.iter().map(|architecture| format!("{name}-{}.{architecture}.rpm", pin.version)).collect()
    }

    /// rpm finishes no other package's installation.
    fn check_whole(&self, _: &Installed, _: &[String], _: &Lock) -> Result<()> {
        Ok(())
    }

    fn recorded_by_hooks(&self, pin: &Pin, shelf: &Shelf) -> Result<Vec<Change>> {
        let names: Vec<String> = self.file_names(pin).iter().map(|name| name.replace(".rpm", ".with")).collect();
        let record = shelf.find(&names).map(text_of).transpose()?.unwrap_or_default();
        // Each line is NAME-VERSION-RELEASE.ARCHITECTURE.
        let change = |line: &str| {
            let (build, architecture) = line.rsplit_once('.')?;
            let (name, version) = build.split_at(build.rmatch_indices('-').nth(1)?.0);
            let name = parse::short_name(name, architecture, &self.architecture);
            Some(Change { name, from: None, to: Some(version[1..].to_owned()) })
        };
        Ok(record.lines().filter_map(change).collect())
    }

    fn solve(&self, request: &Request, installed: &Installed, shelf: &Shelf) -> Result<Vec<Change>> {
        let mut table = parse::Transaction::default();
        if !request.install.is_empty() {
            let ended = run_dnf(self.install_command(request, shelf).args(["--cacheonly", "--assumeno"]))?;
            if !ended.is_ok() && !ended.says("Operation aborted") {
                return Err(refusal(request, &ended));
            }
            table = parse::transaction(&ended.text, &self.architecture);
        }
        let unasked = listed(table.removals.iter().filter(|name| !request.names(name)));
        if !unasked.is_empty() {
            return Err(Error::Failed(format!("dnf asks whether to remove {unasked}: {ABOUT_A_REMOVAL}")));
        }
        let change = |name: &String, to: Option<&String>| Change {
            name: name.clone(),
            from: installed.version_of(name).cloned(),
            to: to.cloned(),
        };
        let mut changes: Vec<Change> = table.installs.iter().map(|pin| change(&pin.name, Some(&pin.version))).collect();
        for name in table.replaced.iter().chain(&table.removals).chain(&request.remove) {
            if !changes.iter().any(|known| known.name == *name) {
                changes.push(change(name, None));
            }
        }
        let removed: Vec<String> =
            request.remove.iter().filter(|name| !table.removals.contains(name)).cloned().collect();
        let is_changed = |user: &String| changes.iter().any(|change| split_name(&change.name).0 == user);
        if !removed.is_empty() && !self.dependents_of(&removed)?.iter().all(is_changed) {
            return Err(Error::Failed(format!("another package needs {}", listed(removed))));
        }
        self.check_version_locks(&changes)?;
        Ok(changes)
    }

    fn simulate_upgrade(&self, pins: &[Pin], installed: &Installed, shelf: &Shelf) -> Result<Vec<Change>> {
        if pins.is_empty() {
            return Ok(Vec::new());
        }
        let request = Request { install: pins.to_vec(), remove: Vec::new() };
        let mut command = self.install_command(&request, shelf);
        let ended = run_dnf(command.args(["--allowerasing", "--cacheonly", "--assumeno"]))?;
        if !ended.is_ok() && !ended.says("Operation aborted") {
            return Err(Error::Failed(ended.quote(&SOLVER_PHRASES)));
        }
        let table = parse::transaction(&ended.text, &self.architecture);
        let change = |name: &String, to| Change { name: name.clone(), from: installed.version_of(name).cloned(), to };
        let is_gone = |name: &&String| !table.installs.iter().any(|pin| pin.name == **name);
        let removals = table.replaced.iter().chain(&table.removals).filter(is_gone).map(|name| change(name, None));
        Ok(table.installs.iter().map(|pin| change(&pin.name, Some(pin.version.clone()))).chain(removals).collect())
    }

    fn download(&self, _: &[Pin], request: &Request, shelf: &Shelf) -> Result<()> {
        let ended = self.fetch(self.install_command(request, shelf), shelf)?;
        if ended.is_ok() { Ok(()) } else { Err(refusal(request, &ended)) }
    }

    fn download_bytes(&self, pins: &[Pin]) -> Result<u64> {
        copies::download_bytes(pins)
    }

    fn keep_installed(&self, pins: &[Pin], _: &Installed, shelf: &Shelf, _: u64) -> Result<Vec<(Pin, String)>> {
        self.keep_copies(pins, shelf)
    }

    fn can_rebuild(&self) -> bool {
        false
    }

    fn needing_a_source(&self, pins: &[Pin]) -> Result<Vec<Pin>> {
        Ok(pins.to_vec())
    }

    fn is_intact(&self, file: &Path) -> bool {
        file.is_file() && read(tool("rpm", ["--checksig", "--nosignature", "--quiet"]).arg(file)).is_ok()
    }

    fn install(&self, changes: &[Change], pins: &[Pin], shelf: &Shelf, scripts: &Scripts<'_>) -> Result<()> {
        let before = self.installed()?;
        let open = changes.iter().filter(|change| !before.is_done(change));
        let (old_kernels, others): (Vec<&Change>, Vec<&Change>) = open.partition(|it| side_by_side::is_removal(it));
        let request = Request::default().with(others);
        let change = |command: Command| run_with_scripts(command, &listed(changes), scripts);
        // ORDER: the new kernel may need their room.
        if !old_kernels.is_empty() {
            change(tool("rpm", ["--erase", "--"].into_iter().chain(old_kernels.iter().map(|it| it.name.as_str()))))?;
        }
        let is_interrupted =
            changes.iter().any(|it| before.0.get(&it.name).is_some_and(|package| !package.is_complete));
        if is_interrupted {
            // dnf takes either of two installed versions for the result. rpm replaces both.
            self.reinstall(&changes.iter().filter_map(Change::new_pin).collect::<Vec<_>>(), shelf, scripts)?;
        } else if !request.install.is_empty() {
            let mut command = self.install_command(&request, shelf);
            command.args(["-y", "--cacheonly", "--setopt=clean_requirements_on_remove=False"]);
            change(command)?;
        }
        let after = self.installed()?;
        let left: Vec<&String> = request.remove.iter().filter(|name| after.0.contains_key(*name)).collect();
        if !left.is_empty() {
            change(tool("rpm", ["--erase", "--"].into_iter().chain(left.iter().map(|name| name.as_str()))))?;
        }
        // dnf takes each file on its command line as wanted by the user.
        let is_dependency =
            |name: &&String| !before.0.contains_key(*name) && !pins.iter().any(|pin| pin.name == **name);
        let dependencies: Vec<&String> = request.install.iter().map(|pin| &pin.name).filter(is_dependency).collect();
        if !dependencies.is_empty() {
            let _turn = turn::take();
            let mark = Generation::installed().dependency_mark();
            run(dnf(["-qy", "--cacheonly", "--disablerepo=*", "mark", mark]).args(dependencies))?;
        }
        Ok(())
    }

    fn reinstall(&self, pins: &[Pin], shelf: &Shelf, scripts: &Scripts<'_>) -> Result<()> {
        let files = pins.iter().filter_map(|pin| shelf.find(&self.file_names(pin)));
        // An upgrade would remove the other kernels.
        let (kernels, others): (Vec<PathBuf>, Vec<PathBuf>) = files.partition(|it| side_by_side::is_such_a_file(it));
        for (mode, files) in [("--upgrade", others), ("--install", kernels)] {
            if !files.is_empty() {
                let mut command = tool("rpm", [mode, "--oldpackage", "--replacepkgs", "--replacefiles"]);
                command.args(files);
                run_with_scripts(command, &listed(pins), scripts)?;
            }
        }
        Ok(())
    }
}
