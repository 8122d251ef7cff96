//! Finds the services that use a package's files: by the programs and libraries that their processes have mapped, and for
//! an interpreter by the paths of its modules. It leaves out containers and user sessions.

mod exit;
mod interpreters;
mod owned;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::time::{Duration, Instant, SystemTime};

pub use exit::{has_pidfds, watch_exit};
use interpreters::Interpreter;
use owned::OwnedFiles;
use procfs::process::{MMPermissions, MMapPath, MemoryMaps};
use rollcall_ident::StableSort as _;
use rollcall_os::proc;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::manager::Manager;

/// The folders in which packages have programs and libraries. Temporary and generated code lies elsewhere.
const PACKAGE_FOLDERS: [&str; 5] = ["/usr/", "/lib", "/bin/", "/sbin/", "/opt/"];

/// Only packages write to these. Elsewhere, a deleted file may be one that its program has unpacked for itself.
const SYSTEM_FOLDERS: [&str; 3] = ["/lib", "/bin/", "/sbin/"];

/// BOUND: the error in a process's start time. A package's script starts its service soon after the files are written.
pub(crate) const START_TIME_ERROR: Duration = Duration::from_millis(500);

/// The path of a program that a sandbox had mounted, after its replacement.
const DETACHED: &str = "/";

/// A running service that uses a file which has been replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StaleUnit {
    /// Its name.
    pub unit: String,
    /// One of the processes that use such a file.
    pub pid: u32,
    /// The others.
    #[serde(default)]
    pub further_pids: Vec<u32>,
}

/// A file with code that a process has mapped.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Mapped {
    pub path: String,
    pub is_replaced: bool,
}

/// Debian's packages name `/lib` or `/usr/lib`, which are the same folder.
pub(crate) fn without_usr(path: &str) -> &str {
    path.strip_prefix("/usr").unwrap_or(path)
}

fn is_in_system_folder(path: &str) -> bool {
    SYSTEM_FOLDERS.iter().any(|folder| without_usr(path).starts_with(folder))
}

impl Mapped {
    pub fn is_detached(&self) -> bool {
        self.path == DETACHED
    }
}

/// Tells a container's process from one of the machine.
struct Surroundings {
    root: (u64, u64),
    pid_namespace: (u64, u64),
    /// It has called `chroot`. A container's root shows as `/`.
    is_jailed: bool,
}

impl Surroundings {
    fn of(process: &str) -> io::Result<Self> {
        let inode = |link: &str| fs::metadata(format!("/proc/{process}/{link}")).map(|it| (it.dev(), it.ino()));
        let is_jailed = fs::read_link(format!("/proc/{process}/root"))?.parent().is_some();
        Ok(Self { root: inode("root")?, pid_namespace: inode("ns/pid")?, is_jailed })
    }

    /// Whether the paths in its maps mean the same files as in `other`. A jail's own files show below the jail's path.
    fn has_files_of(&self, other: &Self) -> bool {
        self.root == other.root || (self.is_jailed && self.pid_namespace == other.pid_namespace)
    }
}

/// By process id, the replaced files that it uses.
pub(crate) type ReplacedFiles = BTreeMap<u32, Vec<String>>;

/// The processes that use some files.
#[derive(Debug, Default)]
pub(crate) struct Users {
    /// Also those of no service.
    pub pids: Vec<u32>,
    pub by_unit: BTreeMap<String, Vec<u32>>,
}

impl Users {
    pub fn has_init(&self) -> bool {
        self.pids.contains(&1)
    }

    /// Leaves out the agent's `unit` unless its `worker` is a user. The agent's hooks and checks end by themselves.
    pub fn without_hooks(mut self, unit: Option<&str>, worker: u32) -> Self {
        self.by_unit.retain(|name, pids| Some(name.as_str()) != unit || pids.contains(&worker));
        self
    }

    /// Adds those that it lacks.
    pub fn with(mut self, others: &Self) -> Self {
        let add = |own: &mut Vec<u32>, pids: &[u32]| {
            *own = Vec::from_iter(BTreeSet::from_iter(own.iter().chain(pids).copied()))
        };
        add(&mut self.pids, &others.pids);
        others.by_unit.iter().for_each(|(unit, pids)| add(self.by_unit.entry(unit.clone()).or_default(), pids));
        self
    }
}

struct Process {
    pid: u32,
    unit: Option<String>,
    mapped: BTreeSet<Mapped>,
    interpreters: Vec<Interpreter>,
}

/// The machine's own processes at one moment.
pub(crate) struct Processes(Vec<Process>);

impl Process {
    /// `None` for a process of a container.
    fn read(pid: u32, own: &Surroundings) -> io::Result<Option<Self>> {
        let unit = unit_of(&proc::cgroups_of(pid)?).map(str::to_owned);
        let mapped =
            Surroundings::of(&pid.to_string()).and_then(|it| it.has_files_of(own).then(|| maps_of(pid)).transpose());
        match mapped {
            // Only root can look into the services, and nobody into everything.
            Err(error) if error.kind() == ErrorKind::PermissionDenied && (unit.is_none() || !is_root()) => Ok(None),
            mapped => Ok(mapped?.map(|mapped| {
                let interpreters = mapped.iter().filter_map(|file| Interpreter::in_file(&file.path)).collect();
                Self { pid, unit, mapped, interpreters }
            })),
        }
    }

    fn may_have_loaded(&self, file: &str) -> bool {
        self.interpreters.iter().any(|interpreter| interpreter.loads(file))
    }
}

pub(crate) fn all_pids() -> Result<Vec<u32>> {
    proc::all_pids().map_err(Error::at("/proc".as_ref()))
}

/// The processes of each service, by ascending id.
pub(crate) fn processes_by_unit() -> Result<BTreeMap<String, Vec<u32>>> {
    let mut by_unit: BTreeMap<String, Vec<u32>> = BTreeMap::new();
    for pid in BTreeSet::from_iter(all_pids()?) {
        let cgroups = proc::cgroups_of(pid).unwrap_or_default();
        if let Some(unit) = unit_of(&cgroups) {
            by_unit.entry(unit.to_owned()).or_default().push(pid);
        }
    }
    Ok(by_unit)
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// `None` if the process has ended.
fn unless_gone<T>(pid: u32, read: io::Result<T>) -> Result<Option<T>> {
    match read {
        Err(error) if error.kind() == ErrorKind::NotFound || error.raw_os_error() == Some(nix::libc::ESRCH) => Ok(None),
        read => read.map(Some).map_err(|error| Error::Failed(format!("can't look into process {pid}: {error}"))),
    }
}

impl Processes {
    pub fn scan() -> Result<Self> {
        let own = Surroundings::of("self").map_err(Error::at("/proc/self".as_ref()))?;
        let mut processes = Vec::new();
        for pid in all_pids()? {
            processes.extend(unless_gone(pid, Process::read(pid, &own))?.flatten());
        }
        processes.stable_sort_by_key(|process| process.pid);
        Ok(Self(processes))
    }

    pub fn without(mut self, pids: &[u32]) -> Self {
        self.0.retain(|process| !pids.contains(&process.pid));
        self
    }

    fn users(&self, is_user: impl Fn(&Process) -> bool) -> Users {
        let mut users = Users::default();
        for process in self.0.iter().filter(|process| is_user(process)) {
            users.pids.push(process.pid);
            if let Some(unit) = &process.unit {
                users.by_unit.entry(unit.clone()).or_default().push(process.pid);
            }
        }
        users
    }

    fn mapped_outside_system_folders(&self) -> impl Iterator<Item = &Mapped> {
        let mapped = self.0.iter().flat_map(|process| &process.mapped);
        mapped.filter(|file| !file.is_detached() && !is_in_system_folder(&file.path))
    }

    /// Those that use these files of packages. It remembers which mapped files are among them, for [`Self::stale`].
    pub fn users_of(&self, files: &[String], manager: &dyn Manager) -> Result<Users> {
        let paths: BTreeSet<&str> = files.iter().map(|file| without_usr(file)).collect();
        let is_among_them = |file: &Mapped| paths.contains(without_usr(&file.path));
        let known = OwnedFiles::load(manager)?;
        let owned =
            self.mapped_outside_system_folders().filter(|it| is_among_them(it) || known.paths.contains(&it.path));
        let owned = OwnedFiles { paths: owned.map(|file| file.path.clone()).collect() };
        if owned != known {
            owned.store(manager)?;
        }
        Ok(self.users(|it| it.mapped.iter().any(is_among_them) || files.iter().any(|file| it.may_have_loaded(file))))
    }

    /// The units with a process that has loaded one of these files, or that runs it as a script.
    pub fn units_using(&self, files: &[String]) -> Vec<String> {
        let paths: BTreeSet<&str> = files.iter().map(|file| without_usr(file)).collect();
        let runs_one = |process: &Process| {
            let words = proc::arguments_of(process.pid);
            words.iter().any(|word| paths.contains(without_usr(word)) && std::path::Path::new(word).is_file())
        };
        let is_user = |process: &Process| {
            process.mapped.iter().any(|file| paths.contains(without_usr(&file.path)))
                || files.iter().any(|file| process.may_have_loaded(file))
                || runs_one(process)
        };
        self.users(|process| process.unit.is_some() && is_user(process)).by_unit.into_keys().collect()
    }

    /// Those that use a file which a package has replaced. Without a manager, only the system's folders count.
    pub fn stale(&self, manager: Option<&dyn Manager>) -> Result<Users> {
        Ok(self.users_among(&self.replaced_files(manager)?))
    }

    pub fn users_among(&self, replaced: &ReplacedFiles) -> Users {
        self.users(|process| replaced.contains_key(&process.pid))
    }

    /// The files behind [`Self::stale`].
    pub fn replaced_files(&self, manager: Option<&dyn Manager>) -> Result<ReplacedFiles> {
        let (owned, mut files) = match manager {
            Some(manager) => (self.replaced_files_of_packages(manager)?, self.changed_modules(manager)?),
            None => Default::default(),
        };
        let is_of_package =
            |file: &Mapped| file.is_detached() || is_in_system_folder(&file.path) || owned.contains(&file.path);
        for process in &self.0 {
            for file in process.mapped.iter().filter(|file| file.is_replaced && is_of_package(file)) {
                files.entry(process.pid).or_default().push(file.path.clone());
            }
        }
        Ok(files)
    }

    /// The deleted files outside the system's folders that a package owns or has owned.
    fn replaced_files_of_packages(&self, manager: &dyn Manager) -> Result<BTreeSet<String>> {
        let mut owned = OwnedFiles::load(manager)?.paths;
        let deleted = self.mapped_outside_system_folders().filter(|file| file.is_replaced).map(|file| &file.path);
        for path in deleted.collect::<BTreeSet<&String>>() {
            if !owned.contains(path) && manager.owner_of(path)?.is_some() {
                owned.insert(path.clone());
            }
        }
        Ok(owned)
    }

    /// The modules that are newer than an interpreter which may have loaded them.
    fn changed_modules(&self, manager: &dyn Manager) -> Result<ReplacedFiles> {
        let interpreters = self.0.iter().filter(|process| !process.interpreters.is_empty());
        let starts: Vec<(&Process, SystemTime)> =
            interpreters.filter_map(|process| Some((process, started_at(process.pid)? + START_TIME_ERROR))).collect();
        let Some(oldest) = starts.iter().map(|(_, start)| *start).min() else { return Ok(ReplacedFiles::new()) };
        let mut files = manager.files_installed_since(oldest)?;
        // After the clock was set back, no restart would help.
        let now = SystemTime::now();
        files.retain(|(installed_at, _)| *installed_at <= now);
        let modules_of = |(process, start): &(&Process, SystemTime)| {
            let newer =
                files.iter().filter(|(installed_at, file)| installed_at > start && process.may_have_loaded(file));
            (process.pid, newer.map(|(_, file)| file.clone()).collect::<Vec<String>>())
        };
        Ok(starts.iter().map(modules_of).filter(|(_, modules)| !modules.is_empty()).collect())
    }
}

pub(crate) fn stale_units(manager: Option<&dyn Manager>) -> Result<Vec<StaleUnit>> {
    let stale = Processes::scan()?.stale(manager)?;
    Ok(stale
        .by_unit
        .into_iter()
        .map(|(unit, pids)| StaleUnit { unit, pid: pids[0], further_pids: pids[1..].to_vec() })
        .collect())
}

/// Returns when all of the processes have ended, or after `limit`.
pub(crate) fn await_exits(pids: &[u32], limit: Duration) {
    let deadline = Instant::now() + limit;
    for process in pids.iter().filter_map(|pid| watch_exit(*pid).ok()) {
        let left = deadline.saturating_duration_since(Instant::now()).try_into().unwrap_or_default();
        let _ = poll(&mut [PollFd::new(&process, PollFlags::IN)], Some(&left));
    }
}

/// The service that this process belongs to.
pub(crate) fn own_unit() -> Option<String> {
    unit_of(&proc::cgroups_of(std::process::id()).ok()?).map(str::to_owned)
}

fn unit_of(cgroups: &[String]) -> Option<&str> {
    cgroups.iter().find_map(|path| {
        let unit = path.split('/').skip(1).find(|part| !part.ends_with(".slice"))?;
        let is_system = !path.starts_with("/user.slice") && !path.starts_with("/machine.slice");
        (is_system && unit.ends_with(".service")).then_some(unit)
    })
}

/// Empty if the process has ended.
pub(crate) fn mapped_by(pid: u32) -> Result<BTreeSet<Mapped>> {
    Ok(unless_gone(pid, maps_of(pid))?.unwrap_or_default())
}

fn maps_of(pid: u32) -> io::Result<BTreeSet<Mapped>> {
    Ok(code_in(&proc::maps_of(pid)?))
}

fn code_in(maps: &MemoryMaps) -> BTreeSet<Mapped> {
    let mapped = maps.iter().filter(|map| map.perms.contains(MMPermissions::EXECUTE)).filter_map(|map| {
        let MMapPath::Path(name) = &map.pathname else { return None };
        let name = name.to_str()?;
        let path = name.strip_suffix(" (deleted)").unwrap_or(name);
        let is_of_package = path == DETACHED || PACKAGE_FOLDERS.iter().any(|folder| path.starts_with(folder));
        // dpkg and rpm rename a file before they remove it.
        let original = path.strip_suffix(".dpkg-new").or(path.split(';').next())?;
        is_of_package.then(|| Mapped { path: original.to_owned(), is_replaced: path != name })
    });
    mapped.collect()
}

/// The parent of this process, its parent, and so on.
pub(crate) fn ancestors() -> Vec<u32> {
    std::iter::successors(parent_of(std::process::id()), |pid| parent_of(*pid)).collect()
}

pub(crate) fn parent_of(pid: u32) -> Option<u32> {
    proc::stat_of(pid).ok()?.ppid.try_into().ok().filter(|parent| *parent > 0)
}

/// Whether the process is one of the machine itself, and not of a container.
pub(crate) fn is_of_machine(pid: u32) -> bool {
    let namespace = |process: &str| fs::read_link(format!("/proc/{process}/ns/pid")).ok();
    namespace(&pid.to_string()) == namespace("self")
}

/// How long after the boot the process started.
pub(crate) fn started_after_boot(pid: u32) -> Option<Duration> {
    Some(Duration::from_millis(proc::stat_of(pid).ok()?.starttime * 1000 / procfs::ticks_per_second()))
}

/// How long the process has run.
pub(crate) fn age_of(pid: u32) -> Option<Duration> {
    let uptime: Duration = clock_gettime(ClockId::Boottime).try_into().ok()?;
    Some(uptime.saturating_sub(started_after_boot(pid)?))
}

/// The first 15 bytes of the name of its program. `None` if the process has ended.
pub(crate) fn name_of(pid: u32) -> Option<String> {
    Some(fs::read_to_string(format!("/proc/{pid}/comm")).ok()?.trim_end().to_owned())
}

/// Its arguments, separated by spaces. Empty if the process has ended.
pub(crate) fn command_of(pid: u32) -> String {
    proc::arguments_of(pid).join(" ")
}

/// When the process started, by today's wall clock.
pub(crate) fn started_at(pid: u32) -> Option<SystemTime> {
    let after_boot = started_after_boot(pid)?;
    SystemTime::now().checked_sub(proc::uptime()?.saturating_sub(after_boot))
}

#[cfg(test)]
mod tests {
    use procfs::FromBufRead as _;

    use super::*;

    #[test]
    fn hook_that_uses_a_library_is_no_reason_to_restart_the_agent() {
        let units_with = |in_agent: Vec<u32>| {
            let by_unit = [("agent.service".to_owned(), in_agent), ("web.service".to_owned(), vec![3])].into();
            let users = Users { pids: Vec::new(), by_unit }.without_hooks(Some("agent.service"), 7);
            Vec::from_iter(users.by_unit.into_keys())
        };
        assert_eq!(units_with(vec![8]), ["web.service"]);
        assert_eq!(units_with(vec![7, 8]), ["agent.service", "web.service"]);
    }

    #[test]
    fn only_code_from_packages_counts_as_replaced() {
        let maps = "\
55d0-55d1 r-xp 00001000 fe:00 12   / (deleted)
7f00-7f01 r-xp 00001000 fe:00 13   /usr/lib/x86_64-linux-gnu/libssl.so.3 (deleted)
7f02-7f03 r-xp 00001000 fe:00 14   /usr/lib/two words.so
7f04-7f05 r--p 00000000 fe:00 15   /usr/lib/locale/locale-archive (deleted)
7f06-7f07 r-xs 00000000 00:01 16   /memfd:jit (deleted)
7f08-7f09 r-xp 00000000 fe:00 17   /tmp/ffi1x (deleted)
7f0a-7f0b r-xp 00000000 00:00 0    [vdso]";
        let maps = MemoryMaps::from_buf_read(maps.as_bytes()).expect("its lines are whole");
        let mapped = code_in(&maps).into_iter().map(|mapped| format!("{} {}", mapped.path, mapped.is_replaced));
        assert_eq!(
            mapped.collect::<Vec<_>>(),
            ["/ true", "/usr/lib/two words.so false", "/usr/lib/x86_64-linux-gnu/libssl.so.3 true"]
        );
    }

    #[test]
    fn containers_and_sessions_belong_to_no_service() {
        for (cgroups, expected) in [
            ("/system.slice/system-db.slice/db@a.service/workers", Some("db@a.service")),
            ("/ /system.slice/web.service", Some("web.service")),
            ("/system.slice/docker-1f.scope/system.slice/web.service", None),
            ("/user.slice/user-0.slice/user@0.service/init.scope", None),
            ("/machine.slice/systemd-nspawn@m1.service/payload", None),
        ] {
            let paths = Vec::from_iter(cgroups.split(' ').map(str::to_owned));
            assert_eq!(unit_of(&paths), expected, "{cgroups}");
        }
    }
}
