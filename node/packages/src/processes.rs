//! Finds the services that use a package's files, by the programs and libraries that their processes have mapped.
//!
//! It inspects no interpreter, so it misses scripts. It leaves out containers and user sessions.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::time::{Duration, Instant, SystemTime};

use rustix::event::{PollFd, PollFlags, poll};
use rustix::process::{Pid, PidfdFlags, pidfd_open};
use serde::{Deserialize, Serialize};

/// The folders in which packages have programs and libraries. Temporary and generated code lies elsewhere.
const PACKAGE_FOLDERS: [&str; 5] = ["/usr/", "/lib", "/bin/", "/sbin/", "/opt/"];

/// The path of a program that a sandbox had mounted, after its replacement.
const DETACHED: &str = "/";

/// A running service that uses a file which has been replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StaleUnit {
    /// Its name.
    pub unit: String,
    /// One of the processes that use such a file.
    pub pid: u32,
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

impl Mapped {
    pub fn is_detached(&self) -> bool {
        self.path == DETACHED
    }
}

/// Tells a container's process from one of the machine.
struct Surroundings {
    root: Option<(u64, u64)>,
    pid_namespace: Option<(u64, u64)>,
    /// It has called `chroot`. A container's root shows as `/`.
    is_jailed: bool,
}

impl Surroundings {
    fn of(process: &str) -> Self {
        let inode = |link: &str| fs::metadata(format!("/proc/{process}/{link}")).map(|it| (it.dev(), it.ino())).ok();
        let is_jailed = fs::read_link(format!("/proc/{process}/root")).is_ok_and(|root| root.parent().is_some());
        Self { root: inode("root"), pid_namespace: inode("ns/pid"), is_jailed }
    }

    /// Whether the paths in its maps mean the same files as in `other`. A jail's own files show below the jail's path.
    fn has_files_of(&self, other: &Self) -> bool {
        self.root == other.root || (self.is_jailed && self.pid_namespace == other.pid_namespace)
    }
}

/// The processes that use some files.
#[derive(Debug, Default)]
pub(crate) struct Users {
    /// Also those of no service.
    pub pids: Vec<u32>,
    pub by_unit: BTreeMap<String, Vec<u32>>,
}

impl Users {
    pub fn of(files: &[String]) -> Self {
        if files.is_empty() { Self::default() } else { Self::find(files, false) }
    }

    pub fn of_replaced_files() -> Self {
        Self::find(&[], true)
    }

    pub fn of_these_or_replaced(files: &[String]) -> Self {
        Self::find(files, true)
    }

    pub fn has_init(&self) -> bool {
        self.pids.contains(&1)
    }

    fn find(files: &[String], with_replaced: bool) -> Self {
        let files: BTreeSet<&str> = files.iter().map(|file| without_usr(file)).collect();
        let is_wanted = |it: &Mapped| (with_replaced && it.is_replaced) || files.contains(without_usr(&it.path));
        let own = Surroundings::of("self");
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let mut users = Self::default();
        for pid in entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok()) {
            let cgroups = fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
            if Surroundings::of(&pid.to_string()).has_files_of(&own) && mapped_by(pid).iter().any(is_wanted) {
                users.pids.push(pid);
                if let Some(unit) = unit_of(&cgroups) {
                    users.by_unit.entry(unit.to_owned()).or_default().push(pid);
                }
            }
        }
        users
    }
}

pub(crate) fn stale_units() -> Vec<StaleUnit> {
    Users::of_replaced_files().by_unit.into_iter().map(|(unit, pids)| StaleUnit { unit, pid: pids[0] }).collect()
}

/// Returns when all of the processes have ended, or after `limit`.
pub(crate) fn await_exits(pids: &[u32], limit: Duration) {
    let deadline = Instant::now() + limit;
    let open = |pid: &u32| pidfd_open(Pid::from_raw((*pid).try_into().ok()?)?, PidfdFlags::empty()).ok();
    for process in pids.iter().filter_map(open) {
        let left = deadline.saturating_duration_since(Instant::now()).try_into().unwrap_or_default();
        let _ = poll(&mut [PollFd::new(&process, PollFlags::IN)], Some(&left));
    }
}

/// The service that this process belongs to.
pub(crate) fn own_unit() -> Option<String> {
    unit_of(&fs::read_to_string("/proc/self/cgroup").ok()?).map(str::to_owned)
}

fn unit_of(cgroups: &str) -> Option<&str> {
    let mut paths = cgroups.lines().filter_map(|line| line.strip_prefix("0::").or(line.split(":name=systemd:").nth(1)));
    paths.find_map(|path| {
        let unit = path.split('/').skip(1).find(|part| !part.ends_with(".slice"))?;
        let is_system = !path.starts_with("/user.slice") && !path.starts_with("/machine.slice");
        (is_system && unit.ends_with(".service")).then_some(unit)
    })
}

pub(crate) fn mapped_by(pid: u32) -> BTreeSet<Mapped> {
    parse_maps(&String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/maps")).unwrap_or_default()))
}

fn parse_maps(maps: &str) -> BTreeSet<Mapped> {
    let mapped = maps.lines().filter_map(|line| {
        let is_code = line.split(' ').nth(1)?.contains('x');
        let name = &line[line.find(" /")? + 1..];
        let path = name.strip_suffix(" (deleted)").unwrap_or(name);
        let is_of_package = path == DETACHED || PACKAGE_FOLDERS.iter().any(|folder| path.starts_with(folder));
        // dpkg and rpm rename a file before they remove it.
        let original = path.strip_suffix(".dpkg-new").or(path.split(';').next())?;
        (is_code && is_of_package).then(|| Mapped { path: original.to_owned(), is_replaced: path != name })
    });
    mapped.collect()
}

/// When the process started, by today's wall clock.
pub(crate) fn started_at(pid: u32) -> Option<SystemTime> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let ticks: u64 = stat.rsplit_once(") ")?.1.split(' ').nth(19)?.parse().ok()?;
    let after_boot = Duration::from_millis(ticks * 1000 / rustix::param::clock_ticks_per_second());
    let uptime: f64 = fs::read_to_string("/proc/uptime").ok()?.split(' ').next()?.parse().ok()?;
    SystemTime::now().checked_sub(Duration::from_secs_f64(uptime).saturating_sub(after_boot))
}

#[cfg(test)]
mod tests {
    use super::*;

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
        let mapped = parse_maps(maps).into_iter().map(|mapped| format!("{} {}", mapped.path, mapped.is_replaced));
        assert_eq!(
            mapped.collect::<Vec<_>>(),
            ["/ true", "/usr/lib/two words.so false", "/usr/lib/x86_64-linux-gnu/libssl.so.3 true"]
        );
    }

    #[test]
    fn containers_and_sessions_belong_to_no_service() {
        for (cgroups, expected) in [
            ("0::/system.slice/system-db.slice/db@a.service/workers\n", Some("db@a.service")),
            ("1:name=systemd:/system.slice/web.service\n0::/\n", Some("web.service")),
            ("0::/system.slice/docker-1f.scope/system.slice/web.service\n", None),
            ("0::/user.slice/user-0.slice/user@0.service/init.scope\n", None),
            ("0::/machine.slice/systemd-nspawn@m1.service/payload\n", None),
        ] {
            assert_eq!(unit_of(cgroups), expected, "{cgroups}");
        }
    }
}
