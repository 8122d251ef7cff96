//! Finds what would make the next boot wait for a person. It mounts and unlocks nothing, and what it can't tell is no obstacle.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::store::text_of;
use crate::tool::{find_program, read, tool};

/// The types of file systems whose source is a local device or file.
const ON_DISK: [&str; 16] = [
    "auto", "ext2", "ext3", "ext4", "xfs", "btrfs", "f2fs", "jfs", "vfat", "exfat", "ntfs", "ntfs3", "ntfs-3g",
    "iso9660", "udf", "squashfs",
];

/// With one of these options, the boot does not wait for a mount, or the source appears only with the network.
const OPTIONS_WITHOUT_WAIT: [&str; 6] = ["nofail", "noauto", "_netdev", "x-systemd.automount", "bind", "rbind"];

/// With one of these options, a volume gets its key without a person.
const KEY_OPTIONS: [&str; 5] = ["keyscript", "tpm2-device", "fido2-device", "pkcs11-uri", "try-empty-password"];

/// These programs answer the boot's question for a passphrase.
const UNLOCKERS: [&str; 2] = ["clevis", "mandos-keygen"];

/// Why the next boot would wait for a person.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BootObstacle {
    /// `fstab` requires a device or file that does not exist.
    MissingSource {
        /// As `fstab` names it.
        source: String,
        /// Its mount point.
        target: String,
    },
    /// The root lies on the encrypted volume with this name, which only a passphrase opens.
    Passphrase(String),
}

/// What `findmnt --json` prints.
#[derive(Debug, Deserialize)]
struct MountTable {
    filesystems: Vec<Mount>,
}

#[derive(Debug, Deserialize)]
struct Mount {
    source: Option<String>,
    target: String,
    fstype: Option<String>,
    options: Option<String>,
}

/// Looks at `fstab` and at the root's encryption.
#[must_use]
pub fn boot_obstacles() -> Vec<BootObstacle> {
    let crypttab = text_of("/etc/crypttab").unwrap_or_default();
    let mut obstacles = missing_sources(&crypttab).unwrap_or_default();
    obstacles.extend(volume_with_passphrase(&crypttab).map(BootObstacle::Passphrase));
    obstacles
}

fn missing_sources(crypttab: &str) -> Option<Vec<BootObstacle>> {
    let is_missing = |device: Option<&str>| match device {
        // Only root can search the disks for a tag.
        None => rustix::process::geteuid().is_root(),
        // The boot opens it.
        Some(path) if path.strip_prefix("/dev/mapper/").is_some_and(|name| entry_of(crypttab, name).is_some()) => false,
        Some(path) => path.starts_with('/') && matches!(Path::new(path).try_exists(), Ok(false)),
    };
    // That option replaces each tag such as `UUID=` with its device, or with nothing if no device has it.
    let mounts = read_fstab(None)?.into_iter().zip(read_fstab(Some("--evaluate"))?);
    let missing = mounts.filter(|(mount, found)| mount.is_awaited_by_boot() && is_missing(found.source.as_deref()));
    let obstacle = |Mount { source, target, .. }: Mount| Some(BootObstacle::MissingSource { source: source?, target });
    Some(missing.filter_map(|(mount, _)| obstacle(mount)).collect())
}

fn read_fstab(option: Option<&str>) -> Option<Vec<Mount>> {
    let mut findmnt = tool("findmnt", ["--fstab", "--list", "--json", "--output=SOURCE,TARGET,FSTYPE,OPTIONS"]);
    let table: MountTable = serde_json::from_str(&read(findmnt.args(option)).ok()?).ok()?;
    Some(table.filesystems)
}

impl Mount {
    /// The kernel's command line names the root, and the boot goes on without a swap device.
    fn is_awaited_by_boot(&self) -> bool {
        let mut options = self.options.as_deref().unwrap_or_default().split(',');
        self.target != "/"
            && ON_DISK.contains(&self.fstype.as_deref().unwrap_or("auto"))
            && !options.any(|option| OPTIONS_WITHOUT_WAIT.contains(&option))
    }
}

fn volume_with_passphrase(crypttab: &str) -> Option<String> {
    if crypttab.is_empty() || UNLOCKERS.iter().any(|program| find_program(program).is_some()) {
        return None;
    }
    let kernel_arguments = text_of("/proc/cmdline").ok()?;
    if ["luks.key=", "luks.options=", "cryptopts="].iter().any(|argument| kernel_arguments.contains(argument)) {
        return None;
    }
    let root = read(&mut tool("findmnt", ["--noheadings", "--nofsroot", "--output=SOURCE", "/"])).ok()?;
    let arguments = ["--inverse", "--noheadings", "--raw", "--paths", "--output=TYPE,NAME", root.trim()];
    let stack = read(&mut tool("lsblk", arguments)).ok()?;
    let needs_passphrase = |(name, device): &(&str, &str)| {
        entry_of(crypttab, name).is_some_and(|entry| has_no_key(&entry))
            && !Path::new(&format!("/etc/cryptsetup-keys.d/{name}.key")).exists()
            && read(&mut tool("cryptsetup", ["luksDump", device])).is_ok_and(|header| !has_token(&header))
    };
    encrypted_volumes_in(&stack).into_iter().find(needs_passphrase).map(|(name, _)| name.to_owned())
}

/// The name and the device of each encrypted volume. `lsblk --inverse` prints a volume's device below it.
fn encrypted_volumes_in(stack: &str) -> Vec<(&str, &str)> {
    let rows = stack.lines().zip(stack.lines().skip(1));
    rows.filter_map(|(upper, lower)| Some((upper.strip_prefix("crypt /dev/mapper/")?, lower.split_once(' ')?.1)))
        .collect()
}

/// The volume's name, device, key file and options, as far as its line has them.
fn entry_of<'a>(crypttab: &'a str, name: &str) -> Option<Vec<&'a str>> {
    crypttab.lines().map(|line| Vec::from_iter(line.split_whitespace())).find(|fields| fields.first() == Some(&name))
}

fn has_no_key(entry: &[&str]) -> bool {
    let mut options = entry.get(3).into_iter().flat_map(|options| options.split([',', '=']));
    entry.get(2).is_none_or(|file| ["none", "-"].contains(file)) && !options.any(|option| KEY_OPTIONS.contains(&option))
}

/// A recovery key is a token too, but a person types it.
fn has_token(header: &str) -> bool {
    let section = header.lines().skip_while(|line| *line != "Tokens:").skip(1);
    let mut details = section.take_while(|line| line.starts_with(char::is_whitespace));
    details.any(|line| line.starts_with("  ") && !line.ends_with("systemd-recovery"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boot_waits_only_for_local_mounts_that_are_required() {
        for (target, fstype, options, expected) in [
            ("/data", "ext4", "defaults", true),
            ("/data", "auto", "loop,ro", true),
            ("/data", "xfs", "noatime,nofail", false),
            ("/media/cdrom", "iso9660", "user,noauto", false),
            ("/data", "ext4", "_netdev", false),
            ("/data", "nfs4", "defaults", false),
            ("/data", "none", "bind", false),
            ("none", "swap", "sw", false),
            ("/", "ext4", "errors=remount-ro", false),
        ] {
            let mount = Mount {
                source: None,
                target: target.to_owned(),
                fstype: Some(fstype.to_owned()),
                options: Some(options.to_owned()),
            };
            assert_eq!(mount.is_awaited_by_boot(), expected, "{target} {fstype} {options}");
        }
    }

    #[test]
    fn encrypted_volume_is_found_below_the_root() {
        let stack = "lvm /dev/mapper/vg-root\ncrypt /dev/mapper/sda3_crypt\npart /dev/sda3\ndisk /dev/sda\n";
        assert_eq!(encrypted_volumes_in(stack), [("sda3_crypt", "/dev/sda3")]);
        assert_eq!(encrypted_volumes_in("part /dev/sda1\ndisk /dev/sda\n"), []);
    }

    #[test]
    fn key_file_key_script_or_device_replaces_the_passphrase() {
        for (line, expected) in [
            ("root UUID=1", true),
            ("root UUID=1 none luks,discard", true),
            ("root\tUUID=1\t-\tx-initrd.attach", true),
            ("root UUID=1 /boot/key luks", false),
            ("root UUID=1 none luks,keyscript=/bin/ask", false),
            ("root UUID=1 none tpm2-device=auto", false),
        ] {
            let crypttab = format!("# root\nother UUID=2 none\n{line}\n");
            assert_eq!(has_no_key(&entry_of(&crypttab, "root").unwrap()), expected, "{line}");
        }
    }

    #[test]
    fn recovery_key_is_no_token_that_unlocks() {
        let header = |tokens: &str| format!("Keyslots:\n  0: luks2\nTokens:\n{tokens}Digests:\n  0: pbkdf2\n");
        let tokens = ["", "  0: systemd-recovery\n\tKeyslot:    1\n", "  0: systemd-tpm2\n\tKeyslot:    1\n"];
        assert_eq!(tokens.map(|tokens| has_token(&header(tokens))), [false, false, true]);
    }
}
