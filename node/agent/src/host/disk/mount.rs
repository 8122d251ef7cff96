//! Finds the mount that contains a file, for "disk full" messages.

use std::path::{Path, PathBuf};

use procfs::process::MountInfos;

/// A mounted file system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mount {
    /// The mount point.
    folder: PathBuf,
    /// The mount source, usually a device.
    source: String,
    /// The file system has free blocks but no free inodes.
    lacks_inodes: bool,
}

impl Mount {
    /// Finds the mount for `path`, which need not exist. Returns `None` if `/proc` does not list one.
    pub fn of(path: &Path) -> Option<Self> {
        let table = rollcall_os::proc::load("self/mountinfo").ok()?;
        let (folder, source) = find(&table, &std::path::absolute(path).ok()?)?;
        let lacks_inodes =
            rustix::fs::statvfs(&folder).is_ok_and(|stat| stat.f_files > 0 && stat.f_favail == 0 && stat.f_bavail > 0);
        Some(Self { folder, source, lacks_inodes })
    }

    /// Advice for the operator when this file system is full.
    pub fn advice_when_full(&self) -> String {
        let Self { folder, source, lacks_inodes } = self;
        let folder = folder.display();
        if *lacks_inodes {
            format!(
                ". The disk at {folder} ({source}) has no inode left. Remove files there: `du --inodes -xd2 {folder} | sort \
                 -n` shows where most are. Nothing that was stored is lost"
            )
        } else {
            format!(
                ". The disk at {folder} ({source}) is full. Free some space there: `du -xhd2 {folder} | sort -h` shows what \
                 takes it up. Nothing that was stored is lost"
            )
        }
    }
}

/// The mount point and source for `path`.
fn find(table: &MountInfos, path: &Path) -> Option<(PathBuf, String)> {
    let mounts = table.iter().filter_map(|mount| {
        let folder = PathBuf::from(unescape(mount.mount_point.to_str()?));
        path.starts_with(&folder).then(|| (folder, unescape(mount.mount_source.as_deref().unwrap_or("none"))))
    });
    // If several mounts share a mount point, the last one is visible.
    mounts.max_by_key(|(folder, _)| folder.components().count())
}

/// Decodes the octal escapes for space, tab, newline and backslash, which `procfs` leaves as they are.
fn unescape(text: &str) -> String {
    [("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")]
        .iter()
        .fold(text.to_owned(), |text, (escaped, plain)| text.replace(escaped, plain))
}

#[cfg(test)]
mod tests {
    use procfs::FromBufRead as _;

    use super::*;

    const TABLE: &str = "\
22 1 253:0 / / rw,relatime - ext4 /dev/vda1 rw
30 22 253:16 / /var/lib rw,relatime shared:1 - xfs /dev/vdb rw
31 22 253:32 / /srv/my\\040data rw - xfs /dev/vdc rw
32 30 0:40 / /var/lib rw - tmpfs tmpfs rw
";

    #[test]
    fn the_innermost_and_topmost_mount_is_found() {
        let table = MountInfos::from_buf_read(TABLE.as_bytes()).unwrap();
        let mount = |path: &str| {
            let (folder, source) = find(&table, Path::new(path)).unwrap();
            (folder.display().to_string(), source)
        };
        assert_eq!(mount("/var/lib/rollcall-node/svc"), ("/var/lib".to_owned(), "tmpfs".to_owned()));
        assert_eq!(mount("/srv/my data/journal"), ("/srv/my data".to_owned(), "/dev/vdc".to_owned()));
        assert_eq!(mount("/var/library"), ("/".to_owned(), "/dev/vda1".to_owned()));
    }

    #[test]
    fn full_disk_advice_names_the_mount_and_a_command() {
        let mount = Mount { folder: "/var/lib".into(), source: "/dev/vdb".to_owned(), lacks_inodes: false };
        let text = mount.advice_when_full();
        assert!(text.contains("/var/lib (/dev/vdb) is full") && text.contains("du -xhd2 /var/lib"), "{text}");
        let text = Mount { lacks_inodes: true, ..mount }.advice_when_full();
        assert!(text.contains("no inode left") && text.contains("--inodes"), "{text}");
    }
}
