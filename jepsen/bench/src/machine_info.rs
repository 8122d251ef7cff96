//! Describes the machine and its load.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde::Serialize;

/// The machine that the results were measured on.
#[derive(Debug, Clone, Serialize)]
pub struct MachineInfo {
    pub cpu_model: String,
    pub cores: usize,
    pub memory_bytes: u64,
    pub kernel: String,
    /// The type of the file system that holds the data.
    pub file_system: String,
    /// Load averages over 1, 5 and 15 minutes.
    pub load_before: String,
    pub load_after: String,
    pub etcd: String,
}

impl MachineInfo {
    /// Describes this machine before the benchmarks.
    pub fn detect() -> Self {
        let memory_kib = field("/proc/meminfo", "MemTotal").and_then(|text| text.split(' ').next()?.parse().ok());
        Self {
            cpu_model: field("/proc/cpuinfo", "model name").unwrap_or_else(|| "unknown processor".to_owned()),
            cores: std::thread::available_parallelism().map_or(0, std::num::NonZeroUsize::get),
            memory_bytes: memory_kib.unwrap_or(0_u64) * 1_024,
            kernel: fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default().trim().to_owned(),
            file_system: file_system(&std::env::temp_dir()).unwrap_or_else(|| "unknown file system".to_owned()),
            load_before: load(),
            load_after: String::new(),
            etcd: etcd_version().unwrap_or_else(|| "none".to_owned()),
        }
    }

    /// Records the load after the benchmarks.
    pub fn record_final_load(&mut self) {
        self.load_after = load();
    }

    /// A one-line summary.
    pub fn line(&self) -> String {
        let Self { cpu_model, cores, memory_bytes, kernel, file_system, load_before, load_after, etcd } = self;
        let memory = memory_bytes >> 30;
        let after = if load_after.is_empty() { String::new() } else { format!(", after {load_after}") };
        format!(
            "{cores} × {cpu_model}, {memory} GiB, Linux {kernel}, {file_system}, etcd {etcd}; load {load_before}{after}"
        )
    }
}

fn load() -> String {
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    load.split(' ').take(3).collect::<Vec<_>>().join(" ")
}

fn field(file: &str, name: &str) -> Option<String> {
    let text = fs::read_to_string(file).ok()?;
    let line = text.lines().find(|line| line.starts_with(name))?;
    Some(line.split_once(':')?.1.trim().to_owned())
}

/// The file system type of the innermost mount that contains `folder`.
fn file_system(folder: &Path) -> Option<String> {
    let mounts = fs::read_to_string("/proc/self/mounts").ok()?;
    let mounted = |line: &str| {
        let mut words = line.split(' ').skip(1);
        let (point, kind) = (words.next()?.to_owned(), words.next()?.to_owned());
        folder.starts_with(&point).then_some((point.len(), kind))
    };
    // If two mounts share a mount point, the later one is visible.
    mounts.lines().filter_map(mounted).max_by_key(|(length, _)| *length).map(|(_, kind)| kind)
}

fn etcd_version() -> Option<String> {
    let output = Command::new("etcd").arg("--version").output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    text.lines().find_map(|line| line.strip_prefix("etcd Version: ")).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_machine_is_described() {
        let machine = MachineInfo::detect();
        assert!(machine.cores > 0 && machine.memory_bytes > 1 << 20, "{machine:?}");
        assert!(!machine.kernel.is_empty() && !machine.file_system.starts_with("unknown"), "{machine:?}");
    }
}
