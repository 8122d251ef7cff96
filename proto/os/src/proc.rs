//! Reads `/proc` with the parsers of the crate `procfs`.
//!
//! Most of those refuse a file that is not UTF-8. But a path can have any bytes, and the kernel cuts a process's name even
//! within a character. These functions therefore replace such bytes first. They open one file each, and keep the error of
//! the system call, by which a caller tells a process that has ended from one that it may not read.

use std::time::Duration;
use std::{fs, io};

use procfs::process::{MemoryMaps, Stat, Status};
use procfs::{Current as _, FromBufRead, FromRead as _, ProcessCGroups, Uptime};

/// The ids of all processes.
///
/// # Errors
/// `/proc` can't be listed.
pub fn all_pids() -> io::Result<Vec<u32>> {
    let mut pids = Vec::new();
    for entry in fs::read_dir("/proc")? {
        pids.extend(entry?.file_name().to_str().and_then(|name| name.parse::<u32>().ok()));
    }
    Ok(pids)
}

/// A process's `stat`.
///
/// # Errors
/// The process has ended, or the file can't be read.
pub fn stat_of(pid: u32) -> io::Result<Stat> {
    Stat::from_read(text_of(&format!("{pid}/stat"))?.as_bytes()).map_err(io::Error::other)
}

/// A process's `status`.
///
/// # Errors
/// As for [`stat_of`].
pub fn status_of(pid: u32) -> io::Result<Status> {
    load(&format!("{pid}/status"))
}

/// The files and the memory that a process has mapped, without System V's shared memory.
///
/// # Errors
/// As for [`stat_of`].
pub fn maps_of(pid: u32) -> io::Result<MemoryMaps> {
    parse_maps(&text_of(&format!("{pid}/maps"))?)
}

/// `procfs` takes each path that begins with `/SYSV` for shared memory, and panics if it is a short one.
fn parse_maps(text: &str) -> io::Result<MemoryMaps> {
    let is_kept = |line: &&str| !line.find('/').is_some_and(|start| line[start..].starts_with("/SYSV"));
    parse(&text.split_inclusive('\n').filter(is_kept).collect::<String>())
}

/// A process's cgroups in the hierarchies that systemd uses: that of version 2 first, and then its own of version 1.
///
/// # Errors
/// As for [`stat_of`].
pub fn cgroups_of(pid: u32) -> io::Result<Vec<String>> {
    load(&format!("{pid}/cgroup")).map(paths_of_systemd)
}

fn paths_of_systemd(ProcessCGroups(cgroups): ProcessCGroups) -> Vec<String> {
    let unified = cgroups.iter().filter(|cgroup| cgroup.hierarchy == 0);
    let named = cgroups.iter().filter(|cgroup| cgroup.controllers == ["name=systemd"]);
    unified.chain(named).map(|cgroup| cgroup.pathname.clone()).collect()
}

/// A process's program and arguments. Empty if it has ended. `procfs` would drop the arguments that are empty.
#[must_use]
pub fn arguments_of(pid: u32) -> Vec<String> {
    text_of(&format!("{pid}/cmdline")).unwrap_or_default().split_terminator('\0').map(str::to_owned).collect()
}

/// The time since the boot.
#[must_use]
pub fn uptime() -> Option<Duration> {
    Duration::try_from_secs_f64(Uptime::current().ok()?.uptime).ok()
}

/// Parses another file, such as `self/mountinfo`.
///
/// # Errors
/// It can't be read, or is malformed.
pub fn load<T: FromBufRead>(file: &str) -> io::Result<T> {
    parse(&text_of(file)?)
}

fn parse<T: FromBufRead>(text: &str) -> io::Result<T> {
    T::from_buf_read(text.as_bytes()).map_err(io::Error::other)
}

fn text_of(file: &str) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(format!("/proc/{file}"))?).into_owned())
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::io::Read as _;
    use std::os::unix::ffi::OsStrExt as _;
    use std::process::{Command, Stdio};

    use procfs::process::MMapPath;

    use super::*;

    #[test]
    fn process_with_an_odd_name_is_read_until_it_has_ended() {
        let folder = tempfile::tempdir().expect("a folder");
        let program = folder.path().join(OsStr::from_bytes(b"a) S 1 (b\xff"));
        assert!(Command::new("cp").arg("/bin/sh").arg(&program).status().expect("cp").success());
        let mut command = Command::new(&program);
        command.args(["-c", "echo; read line", "", "last"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().expect("a shell");
        child.stdout.as_mut().expect("a pipe").read_exact(&mut [0]).expect("its first line");
        fs::remove_file(&program).expect("its file");
        let pid = child.id();

        let stat = stat_of(pid).expect("its stat");
        assert_eq!(stat.comm, "a) S 1 (b\u{fffd}");
        assert_eq!(stat.ppid.cast_unsigned(), std::process::id());
        assert_eq!(status_of(pid).expect("its status").ppid, stat.ppid);
        assert_eq!(arguments_of(pid)[3..], ["", "last"]);
        let deleted = MMapPath::Path(format!("{} (deleted)", program.display()).into());
        assert!(maps_of(pid).expect("its maps").iter().any(|map| map.pathname == deleted));
        assert!(all_pids().expect("the processes").contains(&pid));

        child.wait().expect("its end");
        assert_eq!(stat_of(pid).expect_err("it has ended").kind(), io::ErrorKind::NotFound);
        assert!(arguments_of(pid).is_empty());
    }

    #[test]
    fn file_that_is_named_like_shared_memory_is_left_out() {
        let maps = "7f00-7f01 r-xp 00000000 fe:00 13   /SYSV\n7f02-7f03 r-xp 00000000 fe:00 14   /opt/SYSV\n";
        let paths = Vec::from_iter(parse_maps(maps).expect("two lines").into_iter().map(|map| map.pathname));
        assert_eq!(paths, [MMapPath::Path("/opt/SYSV".into())]);
    }

    #[test]
    fn only_the_cgroups_of_systemd_count() {
        let cgroups =
            parse("2:cpu,cpuacct:/other\n1:name=systemd:/system.slice/a:b.service\n0::/\n").expect("three lines");
        assert_eq!(paths_of_systemd(cgroups), ["/", "/system.slice/a:b.service"]);
    }
}
