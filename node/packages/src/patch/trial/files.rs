//! The files of a pin and of a trial. All of them work without Rollcall's programs.
//!
//! CRASH: the kernel hook is written first and removed last, so it can always remove the others.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use rollcall_os::{AtomicWriter, folder_of};

use super::menu::{FLAG, FLAG_FILE, FlagPlace, MARKER, TRIAL_SCRIPT};
use super::record::Flag;
use crate::error::{Error, Result};
use crate::store::{append_lines, remove_file, store_text, text_of};
use crate::tool::{SYSTEM_PATH, read, tool};

/// It reboots the machine when the trial's deadline has passed.
pub(super) const DEADLINE_UNIT: &str = "rollcall-kernel-trial.service";

const PIN_SCRIPT: &str = "rollcall-pin.cfg";

/// The deadline puts this value into the flag if the system has started, and no network card has a link.
const WITHOUT_LINK: &str = "no_link";

/// systemd remembers the deadline's unit until its next reload, and would start it again with `sysinit.target`.
const END_MARK: &str = "run/rollcall-trial-ended";

/// The size of GRUB's environment block.
const BLOCK_BYTES: usize = 1024;

/// The files below a root folder.
#[derive(Debug, Clone)]
pub(super) struct BootFiles(pub PathBuf);

impl BootFiles {
    pub fn in_grub_folder(&self, name: &str) -> PathBuf {
        self.0.join("boot/grub").join(name)
    }

    /// Its name sorts after `zz-update-grub`, so the menu has the newer kernel when the pin ends.
    pub fn hook(&self) -> PathBuf {
        self.0.join("etc/kernel/postinst.d/zzz-rollcall")
    }

    /// While the new kernel runs, apt would take the pinned one for unneeded if a failed one lies between them.
    fn apt_rule(&self) -> PathBuf {
        self.0.join("etc/apt/apt.conf.d/01rollcall-pin")
    }

    fn flag(&self, place: &FlagPlace) -> PathBuf {
        match place {
            FlagPlace::GrubFolder => self.in_grub_folder(FLAG_FILE),
            FlagPlace::EfiPartition(_) => self.0.join("boot/efi").join(FLAG_FILE),
        }
    }

    fn flags(&self) -> [PathBuf; 2] {
        [FlagPlace::GrubFolder, FlagPlace::EfiPartition(String::new())].map(|place| self.flag(&place))
    }

    /// The unit, and the link that starts it.
    fn unit_files(&self) -> [PathBuf; 2] {
        ["", "sysinit.target.wants"].map(|folder| self.0.join("etc/systemd/system").join(folder).join(DEADLINE_UNIT))
    }

    /// ORDER: the script comes first, so that no trial starts without its deadline.
    fn of_trial(&self) -> impl Iterator<Item = PathBuf> {
        [self.in_grub_folder(TRIAL_SCRIPT)].into_iter().chain(self.flags()).chain(self.unit_files())
    }

    pub fn is_pinned(&self) -> bool {
        self.in_grub_folder(PIN_SCRIPT).exists()
    }

    pub fn read_flag(&self) -> Result<Flag> {
        let texts = self.flags().into_iter().map(text_of).collect::<Result<Vec<String>>>()?;
        let says = |value: &str| texts.iter().any(|text| text.contains(&format!("\n{FLAG}={value}\n")));
        let values = [(WITHOUT_LINK, Flag::NoLink), ("used", Flag::Used), ("armed", Flag::Unused)];
        let otherwise = if self.is_pinned() { Flag::Missing } else { Flag::Unused };
        Ok(values.into_iter().find(|(value, _)| says(value)).map_or(otherwise, |(_, flag)| flag))
    }

    /// Keeps the deadline from starting again in this boot.
    pub fn mark_end_of_deadline(&self) -> Result<()> {
        store_text(&self.0.join(END_MARK), "")
    }

    /// The script makes `release` the default, until a kernel is installed that is newer than `passed_over`.
    pub fn pin(&self, release: &str, script: &str, passed_over: &str) -> Result<()> {
        self.write_hook(passed_over)?;
        self.disarm()?;
        let pattern = release.replace('.', "[.]").replace('+', "[+]");
        let rule = format!("// Written by rollcall-node.\nAPT::NeverAutoRemove {{ \"^linux-image-{pattern}\"; }};\n");
        store_text(&self.apt_rule(), &rule)?;
        store_text(&self.in_grub_folder(PIN_SCRIPT), script)?;
        let custom = self.in_grub_folder("custom.cfg");
        let line = format!("if [ -f $prefix/{PIN_SCRIPT} ]; then source $prefix/{PIN_SCRIPT}; fi");
        let text = text_of(&custom)?;
        if !text.lines().any(|present| present == line) {
            let start = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
            append_lines(&custom, [format!("{start}{line}")])?;
        }
        flush(&custom)
    }

    /// The same release does not end the pin, because `dpkg-reconfigure` runs the hook for the build that has failed.
    pub fn write_hook(&self, passed_over: &str) -> Result<()> {
        let word = |path: PathBuf| format!("'{}'", path.display());
        let removed =
            Vec::from_iter(self.of_trial().chain([self.in_grub_folder(PIN_SCRIPT), self.apt_rule()]).map(word))
                .join(" ");
        let [custom, folder, hook] =
            [self.in_grub_folder("custom.cfg"), self.in_grub_folder(""), self.hook()].map(word);
        let text = format!(
            r#"#!/bin/sh
# Written by rollcall-node. Ends the pin of the old kernel when the next one is installed, or if you run it by hand.
[ $# = 0 ] || dpkg --compare-versions "$1" gt '{passed_over}' || exit 0
rm -f {removed}
if grep -qsF '/{PIN_SCRIPT}' {custom}; then
    sed -i --follow-symlinks '\|/{PIN_SCRIPT}|d' {custom}
    [ -s {custom} ] || rm -f {custom}
fi
sync -f {folder} && rm -f {hook}
exit 0
"#
        );
        let hook = self.hook();
        let writer = AtomicWriter::new(&hook, hook.with_added_extension("new"));
        let make_executable = |file: &File| file.set_permissions(Permissions::from_mode(0o755));
        let write = |()| writer.write_after(make_executable, text.as_bytes());
        fs::create_dir_all(folder_of(&hook)).and_then(write).map_err(Error::at(&hook))
    }

    /// Lets the next boot, and only that, run the script's kernel. It needs the pin.
    pub fn arm(&self, script: &str, place: &FlagPlace, deadline_seconds: u64) -> Result<()> {
        let [unit, link] = self.unit_files();
        store_text(&unit, &deadline_unit(deadline_seconds, &self.flag(place)))?;
        remove_file(&link)?;
        let enable = |()| symlink(Path::new("..").join(DEADLINE_UNIT), &link);
        fs::create_dir_all(folder_of(&link)).and_then(enable).map_err(Error::at(&link))?;
        flush(&link)?;
        let block = format!("# GRUB Environment Block\n{FLAG}=armed\n");
        store_text(&self.flag(place), &format!("{block:#<BLOCK_BYTES$}"))?;
        flush(&self.flag(place))?;
        store_text(&self.in_grub_folder(TRIAL_SCRIPT), script)?;
        flush(&self.in_grub_folder(TRIAL_SCRIPT))
    }

    /// Leaves only the pin.
    pub fn disarm(&self) -> Result<()> {
        for file in self.of_trial().filter(|file| file.symlink_metadata().is_ok()) {
            remove_file(&file)?;
            flush(&file)?;
        }
        Ok(())
    }

    /// Removes all files.
    pub fn unpin(&self) -> Result<()> {
        if self.hook().exists() {
            read(tool("sh", [self.hook()]).env("PATH", SYSTEM_PATH))?;
        }
        if self.is_pinned() {
            return Err(Error::Failed(format!("can't remove {}", self.in_grub_folder(PIN_SCRIPT).display())));
        }
        Ok(())
    }
}

/// GRUB does not replay a file system's journal, so the sync of one file is not enough for it.
fn flush(file: &Path) -> Result<()> {
    let folder = folder_of(file);
    File::open(folder).and_then(|folder| Ok(rustix::fs::syncfs(folder)?)).map_err(Error::at(folder))
}

/// It also runs in emergency mode. The time begins anew while a file system is checked.
/// It notes a missing link, because systemd may wait for the network for so long that the agent never starts.
fn deadline_unit(seconds: u64, flag: &Path) -> String {
    let flag = flag.display();
    let countdown = format!(
        "left={seconds}; while [ $left -gt 0 ]; do sleep 5; left=$((left - 5)); \
         if grep -qs ^fsck /proc/[0-9]*/comm; then left={seconds}; fi; done; \
         if systemctl -q is-active local-fs.target && ! grep -qs 1 /sys/class/net/*/device/net/*/carrier; \
         then timeout 10 grub-editenv {flag} set {FLAG}={WITHOUT_LINK}; fi; \
         systemctl start --no-block --job-mode=replace-irreversibly reboot.target || systemctl reboot -ff"
    );
    format!(
        "# Written by rollcall-node, which stops this unit once the new kernel has a network.\n\
         [Unit]\nDescription=Deadline of a new kernel's trial\nConditionKernelCommandLine={MARKER}\n\
         ConditionPathExists=!/{END_MARK}\n\
         DefaultDependencies=no\nIgnoreOnIsolate=yes\nConflicts=shutdown.target\nBefore=shutdown.target\n\
         [Service]\nExecStart=/bin/sh -c '{}'\n",
        countdown.replace('$', "$$")
    )
}
