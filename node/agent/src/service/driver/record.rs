//! Identifies a service's process across agent restarts, by a record on disk, its container, and a mark in its
//! environment.
//!
//! A record is valid only in the boot that wrote it, for a process with the same pid and start time. It needs no sync,
//! because a power cut also ends the process.
//!
//! The container covers a crash between the start and the record, and a restored data folder. The mark does the same for
//! services of older agents. Children inherit it, so each start gets a unique mark. If
//! the recorded process has exited, any process with its mark is a leftover and is not adopted.

use std::path::Path;

use rollcall_ident::{BootId, GroupName, NodeId, ReleaseIdent};
use rollcall_steps::{Instance, RunToken};
use serde::{Deserialize, Serialize};

use crate::host::disk::{ServiceLayout, read_sealed_text, seal_text, write_volatile};
use crate::host::marks::INSTANCE_MARK;
use crate::host::process::{Process, environment_value, find_by_environment, read_stat};
use crate::tools::contain::Containers;
use crate::tools::parsed::parsed;

#[derive(Debug, Serialize)]
struct Written {
    pid: u32,
    start_time: u64,
    boot_id: String,
    release: String,
    start: String,
}

#[derive(Debug, Deserialize)]
struct Read {
    pid: u32,
    start_time: u64,
    #[serde(deserialize_with = "parsed")]
    boot_id: BootId,
    #[serde(deserialize_with = "parsed")]
    release: ReleaseIdent,
    #[serde(default)]
    start: String,
}

/// A recorded process.
struct Record {
    instance: Instance,
    /// The token of the start, or empty if unknown.
    start: String,
}

/// A running process that a previous agent run started.
#[derive(Debug)]
pub struct Found {
    /// The process.
    pub process: Process,
    /// Its identity and release.
    pub instance: Instance,
    /// The start token in its mark, or empty if unknown.
    pub start: String,
}

/// The prefix that the marks of all of a group's processes on this node share.
pub(super) fn mark_prefix(node_id: NodeId, group: &GroupName) -> String {
    format!("{node_id}/{group}/")
}

/// The mark of one start of a release.
pub(super) fn mark_of(prefix: &str, release: &ReleaseIdent, start: RunToken) -> String {
    format!("{prefix}{release}#{start}")
}

/// Records the process. A write error is only logged, because the mark also identifies the process.
pub(super) fn store_record(layout: &ServiceLayout, instance: &Instance, start: &str) {
    let written = Written {
        pid: instance.pid,
        start_time: instance.start_time,
        boot_id: instance.boot_id.to_string(),
        release: instance.release.to_string(),
        start: start.to_owned(),
    };
    let text = toml::to_string(&written).expect("numbers and strings always serialise");
    for path in layout.instance() {
        if let Err(error) = write_volatile(&path, seal_text(&text).as_bytes()) {
            tracing::warn!(%error, "could not record the running process");
        }
    }
}

fn load_record(path: &Path) -> Option<Record> {
    let Read { pid, start_time, boot_id, release, start } = toml::from_str(&read_sealed_text(path).ok()??).ok()?;
    Some(Record { instance: Instance { pid, start_time, boot_id, release }, start })
}

/// Finds the service's process from a previous agent run. Tries the record, its copy, the journal's instance
/// (`last_known`), the container and the mark, in that order.
#[must_use]
pub fn find_running(
    layout: &ServiceLayout,
    node_id: NodeId,
    group: &GroupName,
    boot_id: BootId,
    last_known: Option<Instance>,
) -> Option<Found> {
    let known = last_known.map(|instance| Record { instance, start: String::new() });
    let records: Vec<Record> = layout.instance().iter().filter_map(|path| load_record(path)).chain(known).collect();
    let of_this_boot = records.into_iter().filter(|record| record.instance.boot_id == boot_id);
    let mut gone = Vec::new();
    for Record { instance, start } in of_this_boot {
        match Process::adopt(instance.pid, instance.start_time) {
            Some(process) => {
                let start = if start.is_empty() { start_in_mark(instance.pid) } else { start };
                return Some(Found { process, instance, start });
            }
            None => gone.push(start),
        }
    }
    if let Some((key, release)) = Containers::of(node_id, group).find_main()
        && let Some(process) = Process::adopt(key.pid, key.start_time)
    {
        let instance = Instance { pid: key.pid, start_time: key.start_time, boot_id, release };
        return Some(Found { process, instance, start: start_in_mark(key.pid) });
    }
    gone.retain(|start| !start.is_empty());
    find_marked(node_id, group, boot_id, &gone)
}

/// Reads the start token from a process's mark. Returns an empty string if it has no mark.
fn start_in_mark(pid: u32) -> String {
    let mark = environment_value(pid, INSTANCE_MARK).unwrap_or_default();
    mark.rsplit_once('#').map(|(_, start)| start.to_owned()).unwrap_or_default()
}

/// Finds an unrecorded process by its mark. The agent crashed before it stored the record, or the records were lost.
fn find_marked(node_id: NodeId, group: &GroupName, boot_id: BootId, gone: &[String]) -> Option<Found> {
    let marked = find_by_environment(INSTANCE_MARK, &mark_prefix(node_id, group));
    let leaders = marked.into_iter().filter_map(|(pid, rest)| {
        let (release, start) = rest.split_once('#').unwrap_or((&rest, ""));
        if gone.iter().any(|gone| gone == start) {
            return None;
        }
        // Children inherit the mark. The service leads a process group but, unlike a daemon, not a session.
        let stat = read_stat(pid).filter(|stat| stat.group == pid && stat.session != pid && !stat.is_zombie)?;
        Some((stat.start_time, pid, release.parse().ok()?, start.to_owned()))
    });
    // The oldest candidate is the service.
    let (start_time, pid, release, start) =
        leaders.min_by_key(|(start_time, pid, _, _): &(u64, u32, ReleaseIdent, String)| (*start_time, *pid))?;
    let process = Process::adopt(pid, start_time)?;
    Some(Found { process, instance: Instance { pid, start_time, boot_id, release }, start })
}
