//! Removes the cgroups that remain when an agent is killed together with its services.

use std::fs;
use std::path::Path;

/// Removes the service cgroups below this process's own. The kernel refuses to remove those that are in use.
pub fn remove_empty() {
    let own = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let Some(own) = own.lines().find_map(|line| line.strip_prefix("0::/")) else { return };
    for root in ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"] {
        for entry in fs::read_dir(Path::new(root).join(own)).into_iter().flatten().flatten() {
            // The name ends in a release, written with colons.
            if entry.file_name().to_str().is_some_and(|name| name.starts_with("rollcall-") && name.contains(':')) {
                let _ = fs::remove_dir(entry.path());
            }
        }
    }
}
