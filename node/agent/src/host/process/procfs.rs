//! Reads process information from `/proc`.

use std::fs;

/// From `/proc/PID/stat`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProcessStat {
    /// The parent's pid.
    pub parent: u32,
    /// The process group id.
    pub group: u32,
    /// The session id. It equals the pid for a session leader, such as a daemon.
    pub session: u32,
    /// The start time, in clock ticks since boot.
    pub start_time: u64,
    /// The process has exited but is not reaped yet.
    pub is_zombie: bool,
}

impl ProcessStat {
    /// Whether the group's leader also leads the session, as after `setsid`.
    #[must_use]
    pub fn is_of_daemon(self) -> bool {
        self.group == self.session
    }
}

/// Reads the status of a process. Returns `None` if it does not exist.
#[must_use]
pub fn read_stat(pid: u32) -> Option<ProcessStat> {
    // The kernel may cut the command name in the middle of a character.
    parse_stat(&String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/stat")).ok()?))
}

/// Counts fields from the last `)`, because the command name may itself contain parentheses and spaces.
fn parse_stat(text: &str) -> Option<ProcessStat> {
    let fields: Vec<&str> = text.rsplit_once(')')?.1.split_ascii_whitespace().collect();
    // proc(5): state is field 3, ppid 4, pgrp 5, session 6, starttime 22.
    let field = |number: usize| fields.get(number - 3).copied();
    Some(ProcessStat {
        parent: field(4)?.parse().ok()?,
        group: field(5)?.parse().ok()?,
        session: field(6)?.parse().ok()?,
        start_time: field(22)?.parse().ok()?,
        is_zombie: matches!(field(3)?, "Z" | "X" | "x"),
    })
}

/// Pids of live processes in a process group.
#[must_use]
pub fn members_of_group(group: u32) -> Vec<u32> {
    let is_member = |pid: &u32| read_stat(*pid).is_some_and(|stat| stat.group == group && !stat.is_zombie);
    all_pids().filter(is_member).collect()
}

/// Whether the process has set this signal to be ignored.
pub(crate) fn ignores_signal(pid: u32, signal: rustix::process::Signal) -> bool {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (signal.as_raw() - 1) & 1 == 1)
}

pub(crate) fn all_pids() -> impl Iterator<Item = u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok())
}

/// Finds live processes whose `variable` starts with `prefix`. Returns each pid with the rest of the value.
///
/// A process can overwrite its environment, so an empty result does not prove that none exists.
#[must_use]
pub fn find_by_environment(variable: &str, prefix: &str) -> Vec<(u32, String)> {
    let wanted = format!("{variable}={prefix}");
    all_pids()
        .filter(|pid| *pid > 1 && *pid != std::process::id())
        .filter_map(|pid| {
            let environment = fs::read(format!("/proc/{pid}/environ")).ok()?;
            let found = environment.split(|byte| *byte == 0).find(|entry| entry.starts_with(wanted.as_bytes()))?;
            Some((pid, String::from_utf8_lossy(&found[wanted.len()..]).into_owned()))
        })
        .collect()
}

/// Reads `variable` from a process's initial environment. Returns `None` if it is unset or unreadable.
#[must_use]
pub fn environment_value(pid: u32, variable: &str) -> Option<String> {
    let environment = fs::read(format!("/proc/{pid}/environ")).ok()?;
    let prefix = format!("{variable}=");
    let entry = environment.split(|byte| *byte == 0).find_map(|entry| entry.strip_prefix(prefix.as_bytes()))?;
    Some(String::from_utf8_lossy(entry).into_owned())
}

/// Whether the process was started with `variable` set to exactly `value`.
pub(super) fn has_in_environment(pid: u32, variable: &str, value: &str) -> bool {
    environment_value(pid, variable).is_some_and(|found| found == value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stat_fields_are_counted_after_the_command_name() {
        let line = "42 (a) b (c)) S 1 40 39 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 1 0 98765 1000 10";
        let stat = parse_stat(line).unwrap();
        assert_eq!(stat, ProcessStat { parent: 1, group: 40, session: 39, start_time: 98765, is_zombie: false });
        assert!(parse_stat("42 (x").is_none());
    }

    #[test]
    fn our_own_process_has_a_stat() {
        assert!(!read_stat(std::process::id()).unwrap().is_zombie);
    }
}
