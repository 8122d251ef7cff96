//! Finds the processes in a service's containers.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;

use rollcall_ident::ReleaseIdent;
use rollcall_os::proc;

use super::launcher::{NAME, TITLE};
use super::{Containers, cgroup};
use crate::host::marks::WRITER_MARK;
use crate::host::process::{ProcessKey, all_pids, environment_value, read_stat};

impl Containers {
    /// The service's live processes. The log writer and a subreaper do not count.
    #[must_use]
    pub fn members(&self) -> Vec<ProcessKey> {
        self.scan().into_iter().map(|(member, _)| member).collect()
    }

    /// The process that an agent started as the service, if it is alive, and its release.
    #[must_use]
    pub fn find_main(&self) -> Option<(ProcessKey, ReleaseIdent)> {
        self.scan().into_iter().find_map(|(member, name)| {
            self.parse(&name).filter(|(main, _)| *main == member.pid).map(|(_, release)| (member, release))
        })
    }

    /// Each member with the name of its container.
    fn scan(&self) -> Vec<(ProcessKey, String)> {
        let tree = ProcessTree::read();
        let reapers: BTreeMap<u32, String> =
            tree.0.iter().filter_map(|(pid, (_, title))| Some((*pid, self.name_of_reaper(*pid, title)?))).collect();
        // If a service has started this agent, the agent's hooks are still not part of that service.
        let own = cgroup::path_of(std::process::id());
        let by_cgroup = |pid| {
            let path = cgroup::path_of(pid).filter(|path| Some(path) != own.as_ref())?;
            cgroup::container_in(&path).filter(|name| name.starts_with(&self.prefix)).map(str::to_owned)
        };
        let member = |&pid: &u32| {
            let name = tree.ancestors(pid).find_map(|pid| reapers.get(&pid).cloned()).or_else(|| by_cgroup(pid))?;
            let stat = read_stat(pid).filter(|stat| !stat.is_zombie)?;
            let is_writer = environment_value(stat.group, WRITER_MARK).is_some();
            (!is_writer).then_some((ProcessKey { pid, start_time: stat.start_time }, name))
        };
        tree.0.keys().filter_map(member).collect()
    }

    /// The container's name, if this process is a subreaper of the service.
    fn name_of_reaper(&self, pid: u32, title: &str) -> Option<String> {
        let main = title.strip_prefix(TITLE)?.parse().ok()?;
        let is_own = fs::metadata(format!("/proc/{pid}")).ok()?.uid() == rustix::process::geteuid().as_raw();
        let arguments = proc::arguments_of(pid);
        let [name, prefix, release, ..] = arguments.as_slice() else { return None };
        if !is_own || name != NAME || *prefix != self.prefix {
            return None;
        }
        Some(self.name(main, &release.parse().ok()?))
    }
}

/// The descendants of `main`, and the other members of its process group.
pub(crate) fn relatives_of(main: u32) -> Vec<u32> {
    let tree = ProcessTree::read();
    let is_related =
        |pid| tree.ancestors(pid).any(|pid| pid == main) || read_stat(pid).is_some_and(|stat| stat.group == main);
    tree.0.keys().copied().filter(|pid| *pid != main && is_related(*pid)).collect()
}

/// The parent and the name of every process but this one.
struct ProcessTree(BTreeMap<u32, (u32, String)>);

impl ProcessTree {
    fn read() -> Self {
        let entry = |pid| {
            let stat = proc::stat_of(pid).ok()?;
            Some((pid, (stat.ppid.try_into().ok()?, stat.comm)))
        };
        Self(all_pids().filter(|pid| *pid != std::process::id()).filter_map(entry).collect())
    }

    fn ancestors(&self, pid: u32) -> impl Iterator<Item = u32> {
        // BOUND: a pid that was reused during the reading could form a cycle.
        std::iter::successors(Some(pid), |pid| Some(self.0.get(pid)?.0)).skip(1).take(self.0.len())
    }
}
