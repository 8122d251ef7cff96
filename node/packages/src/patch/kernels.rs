//! Which kernel runs, which one the next boot takes, and whether `/boot` has room for another.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use super::boot_loader::{Choice, place_in};
use super::pending::UnbootedKernel;
use super::trial::{KernelTrials, Trial};
use crate::error::{Error, Result};
use crate::store::{entries_of, load_json, metadata_of, store_json, text_of};
use crate::transaction::Folders;

pub(super) const BOOT: &str = "/boot";

/// Has the release that a patch's reboot has failed to start.
const FAILED_FILE: &str = "failed-kernel.json";

/// Has the last two releases that a patch has seen running, the earlier one first.
const BOOTED_FILE: &str = "booted-kernels.json";

/// systemd, Podman and Docker leave these in a container.
const CONTAINER_SIGNS: [&str; 3] = ["/run/systemd/container", "/run/.containerenv", "/.dockerenv"];

/// The room for a kernel with its initial file system, if the machine has none to compare with.
const USUAL_KERNEL_BYTES: u64 = 100 << 20;

#[derive(Debug, Clone, Copy, Default)]
struct Image {
    /// The image was written after the boot.
    is_new: bool,
    /// Its initial file system was.
    has_new_initrd: bool,
    has_initrd: bool,
    bytes: u64,
}

/// The machine's kernels, by release.
#[derive(Debug, Default)]
pub(super) struct Kernels {
    pub running: String,
    images: BTreeMap<String, Image>,
    choice: Choice,
    is_container: bool,
    failed: Option<String>,
    trial: Option<Trial>,
    /// The newer kernel must not run.
    is_withheld: bool,
}

impl Folders {
    /// Notes that a reboot has not started this kernel, so that no later patch reboots for it.
    ///
    /// # Errors
    /// The note can't be written.
    pub fn note_failed_kernel(&self, release: &str) -> Result<()> {
        store_json(&self.records.join(FAILED_FILE), &release)
    }
}

/// The release that the next boot takes, if it has no initial file system although the running one has one.
///
/// # Errors
/// `/boot` or the boot loader's settings can't be read.
pub fn kernel_without_initramfs() -> Result<Option<String>> {
    Ok(Kernels::of_machine()?.without_initrd().cloned())
}

impl Kernels {
    pub fn load(records: &Path) -> Result<Self> {
        let failed = load_json(&records.join(FAILED_FILE), "the name of the kernel that has failed to boot")?;
        let trial = KernelTrials::with_records(records.to_owned()).load()?;
        Ok(Self { failed, trial, ..Self::of_machine()? })
    }

    fn of_machine() -> Result<Self> {
        // `procfs` refuses the whole file for one odd counter, and some kernels print a negative `procs_blocked`.
        let booted_at = text_of("/proc/stat")?.lines().find_map(|line| line.strip_prefix("btime ")?.parse().ok());
        Ok(Self {
            running: rustix::system::uname().release().to_string_lossy().into_owned(),
            images: images_in(Path::new(BOOT), booted_at.unwrap_or(i64::MAX))?,
            choice: Choice::load()?,
            is_container: CONTAINER_SIGNS.iter().any(|sign| Path::new(sign).exists()),
            ..Self::default()
        })
    }

    /// Notes the running release. Returns those that must stay: that one, the last other that has booted, and the one
    /// that the boot loader takes. After a fallback, the pinned one replaces the other, so `/boot` needs no more room than usual.
    pub fn note_running(&self, records: &Path) -> Result<Vec<String>> {
        let file = records.join(BOOTED_FILE);
        let mut booted: Vec<String> =
            load_json(&file, "the name of the last kernel that has booted")?.unwrap_or_default();
        if booted.last() != Some(&self.running) {
            booted = booted.pop().into_iter().chain([self.running.clone()]).collect();
            store_json(&file, &booted)?;
        }
        if let Some(trial) = self.trial.as_ref().filter(|_| self.failed_newer().is_some()) {
            booted = vec![trial.pinned.clone(), self.running.clone()];
        }
        booted.extend(self.expected().cloned());
        Ok(booted)
    }

    /// The state after the installation of these releases.
    pub fn with(mut self, releases: &[String]) -> Self {
        for release in releases {
            self.images.entry(release.clone()).or_default().is_new = true;
            if let Choice::LastInstalled(entry) = &mut self.choice
                && variant_of(release) == variant_of(&self.running)
            {
                entry.clone_from(release);
            }
        }
        self
    }

    /// A machine whose kernel is not in `/boot` gets it from its host.
    pub fn is_from_host(&self) -> bool {
        self.is_container || !self.images.contains_key(&self.running)
    }

    /// Whether any initramfs is younger than the boot.
    pub fn has_new_initrd(&self) -> bool {
        self.images.values().any(|image| image.has_new_initrd)
    }

    pub fn releases(&self) -> impl Iterator<Item = &String> {
        self.images.keys()
    }

    /// Whether another build of the running release was installed after the boot.
    pub fn is_running_replaced(&self) -> bool {
        self.images.get(&self.running).is_some_and(|image| image.is_new)
    }

    /// Whether a person has chosen the boot loader's entry.
    pub fn has_own_default(&self) -> bool {
        !matches!(self.choice, Choice::Newest(_))
    }

    /// The release that the boot loader takes without a trial's pin.
    pub fn expected(&self) -> Option<&String> {
        if self.is_from_host() {
            return None;
        }
        let releases = self.images.keys();
        match &self.choice {
            Choice::Newest(flavours) => releases.max_by_key(|it| {
                (Reverse(place_in(flavours, it)), numbers_in(it), flavour_of(it) == flavour_of(&self.running))
            }),
            Choice::LastInstalled(entry) | Choice::Pinned(entry) => {
                releases.filter(|release| entry.contains(*release)).max_by_key(|release| release.len())
            }
        }
    }

    /// The expected release, if it comes before the running one.
    pub fn newer(&self) -> Option<&String> {
        self.expected()
            .filter(|release| numbers_in(release) > numbers_in(&self.running) || self.has_preferred_flavour(release))
    }

    /// That release, as the machine lacks it.
    pub fn unbooted(&self) -> Option<UnbootedKernel> {
        self.newer()
            .map(|release| UnbootedKernel { release: release.clone(), is_passed_over: !self.images[release].is_new })
    }

    /// That release, if it must not run.
    pub fn withheld(&self) -> Option<&String> {
        self.newer().filter(|_| self.is_withheld)
    }

    pub fn withholding(self) -> Self {
        Self { is_withheld: true, ..self }
    }

    /// The newer release, if the machine has fallen back from it.
    pub fn failed_newer(&self) -> Option<&String> {
        self.newer().filter(|release| self.trial.as_ref().is_some_and(|trial| trial.failure_of(release).is_some()))
    }

    /// Withholds a kernel from which the machine has fallen back.
    pub fn without_second_trial(self) -> Self {
        Self { is_withheld: self.failed_newer().is_some(), ..self }
    }

    /// The expected release, if it is worth a reboot. One that the last boot has passed over would fail again, unless a
    /// trial's pin was the cause.
    pub fn awaiting_boot(&self) -> Option<&String> {
        let Some(release) = self.newer() else {
            return self.expected().filter(|release| **release == self.running && self.images[*release].is_new);
        };
        let image = self.images[release];
        let was_pinned = self.trial.as_ref().is_some_and(|trial| trial.release == *release);
        // The update of any package may rebuild an initial file system.
        let may_boot_now = (image.has_new_initrd || was_pinned) && self.failed.as_ref() != Some(release);
        ((image.is_new || may_boot_now) && !self.is_withheld).then_some(release)
    }

    /// Whether the expected release has an initial file system, or needs none.
    pub fn has_next_initrd(&self) -> bool {
        self.without_initrd().is_none()
    }

    fn without_initrd(&self) -> Option<&String> {
        self.expected().filter(|release| !self.images[*release].has_initrd && self.images[&self.running].has_initrd)
    }

    /// Whether the next boot takes neither the `planned` release nor a later one.
    pub fn passes_over(&self, planned: &str) -> bool {
        let is_other = |expected: &String| expected != planned && numbers_in(expected) <= numbers_in(planned);
        self.running != planned
            && variant_of(planned) == variant_of(&self.running)
            && self.expected().is_some_and(is_other)
    }

    /// The release that should run: an installed one that an earlier patch has `planned` in vain, or the expected one.
    pub fn wanted(&self, planned: Option<String>) -> Option<String> {
        planned.filter(|it| self.images.contains_key(it) && self.passes_over(it)).or_else(|| self.expected().cloned())
    }

    /// Whether the boot loader puts this release's flavour before that of the running one, whatever their versions.
    fn has_preferred_flavour(&self, release: &str) -> bool {
        matches!(&self.choice, Choice::Newest(flavours) if place_in(flavours, release) < place_in(flavours, &self.running))
    }

    /// Refuses `count` new kernels that do not fit, once the `removed` releases are gone.
    pub fn check_room(&self, count: usize, removed: &[String], advice: &str) -> Result<()> {
        if count == 0 || metadata_of(Path::new(BOOT))?.is_none() {
            return Ok(());
        }
        let space = rustix::fs::statvfs(BOOT).map_err(|error| Error::at(Path::new(BOOT))(error.into()))?;
        let largest = self.images.values().map(|image| image.bytes).max().unwrap_or(USUAL_KERNEL_BYTES);
        // A kernel grows, and an initial file system is written beside the one that it replaces.
        let needed = largest * count as u64 + largest / 2;
        let free = space.f_bavail.saturating_mul(space.f_frsize);
        let freed: u64 = removed.iter().filter_map(|release| self.images.get(release)).map(|image| image.bytes).sum();
        if free.saturating_add(freed) >= needed {
            return Ok(());
        }
        Err(Error::Failed(format!(
            "{BOOT} has {} MiB free, but the new kernel needs about {} MiB: {advice}",
            free >> 20,
            needed.div_ceil(1 << 20)
        )))
    }
}

fn images_in(boot: &Path, booted_at: i64) -> Result<BTreeMap<String, Image>> {
    let mut images = BTreeMap::new();
    for file in entries_of(boot)? {
        let Some(release) = file.file_name().and_then(|name| release_of(name.to_str()?)) else { continue };
        let Some(kernel) = metadata_of(&file)? else { continue };
        let [of_debian, of_red_hat] = [format!("initrd.img-{release}"), format!("initramfs-{release}.img")];
        let initrd = metadata_of(&boot.join(of_debian))?.or(metadata_of(&boot.join(of_red_hat))?);
        // A file's time of modification is that of its build.
        let image = Image {
            is_new: kernel.ctime() > booted_at,
            has_new_initrd: initrd.as_ref().is_some_and(|initrd| initrd.ctime() > booted_at),
            has_initrd: initrd.as_ref().is_some_and(|initrd| initrd.len() > 0),
            bytes: kernel.len() + initrd.map_or(0, |initrd| initrd.len()),
        };
        images.insert(release.to_owned(), image);
    }
    Ok(images)
}

fn release_of(file: &str) -> Option<&str> {
    let release = file.strip_prefix("vmlinuz-").or(file.strip_prefix("vmlinux-"))?;
    let is_other = ["rescue", ".dpkg-", ".old", ".bak", ".sig", ".rpm", ";"].iter().any(|it| release.contains(it));
    (release.starts_with(|first: char| first.is_ascii_digit()) && !is_other).then_some(release)
}

/// These order the releases of one distribution.
fn numbers_in(release: &str) -> Vec<u64> {
    release.split(['.', '-', '+', '~']).filter_map(|part| part.parse().ok()).collect()
}

/// Only the kernels of one variant move the default entry of a machine with rpm.
fn variant_of(release: &str) -> Option<&'static str> {
    ["+debug", "+rt", ".rt", "+64k", "uek"].into_iter().find(|sign| release.contains(sign))
}

fn flavour_of(release: &str) -> String {
    release.chars().filter(char::is_ascii_alphabetic).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const OLD: &str = "6.1.0-9-cloud-amd64";
    const NEW: &str = "6.1.0-28-cloud-amd64";

    /// It runs `OLD`, and has had these files since before its boot.
    fn machine(files: &[&str], settings: &str) -> Kernels {
        let boot = tempfile::tempdir().unwrap();
        files.iter().for_each(|release| std::fs::write(boot.path().join(format!("vmlinuz-{release}")), "").unwrap());
        let images = images_in(boot.path(), i64::MAX).unwrap();
        Kernels { running: OLD.to_owned(), images, choice: Choice::parse(settings), ..Kernels::default() }
    }

    fn outlook(kernels: &Kernels) -> (Option<&str>, bool) {
        (kernels.expected().map(String::as_str), kernels.awaiting_boot().is_some())
    }

    #[test]
    fn the_boot_loader_decides_whether_a_new_kernel_is_expected() {
        let saved = format!("GRUB_DEFAULT=saved\nsaved_entry=4f2a-{OLD}\n");
        for (settings, expected) in [
            ("GRUB_DEFAULT=0\n#GRUB_DEFAULT=2", (Some(NEW), true)),
            ("GRUB_DEFAULT=saved", (Some(NEW), true)),
            (&format!("GRUB_DEFAULT=0\nGRUB_DEFAULT=\"Advanced>Debian, with Linux {OLD}\""), (Some(OLD), false)),
            (&format!("GRUB_TOP_LEVEL=/boot/vmlinuz-{OLD}"), (Some(OLD), false)),
            ("GRUB_DEFAULT='1>2'", (None, false)),
            (&saved, (Some(OLD), false)),
            (&format!("{saved}UPDATEDEFAULT=yes"), (Some(NEW), true)),
        ] {
            let kernels = machine(&[OLD, "6.1.0-28-rt-amd64", "9-rescue-4f2a", "7.0.0.dpkg-new"], settings);
            assert_eq!(outlook(&kernels.with(&[NEW.to_owned()])), expected, "{settings}");
        }
    }

    #[test]
    fn order_of_flavours_goes_before_the_version() {
        const RUNNING: &str = "6.8.0-50-lowlatency";
        let first = "GRUB_FLAVOUR_ORDER=lowlatency";
        let extended = format!("{first}\nGRUB_FLAVOUR_ORDER=\"realtime $GRUB_FLAVOUR_ORDER\"");
        for (settings, new, expected) in [
            ("", "6.8.0-59-generic", "6.8.0-59-generic"),
            (first, "6.8.0-59-generic", RUNNING),
            (first, "6.8.0-59-lowlatency-64k", RUNNING),
            (first, "6.8.0-59-lowlatency", "6.8.0-59-lowlatency"),
            (&extended, "6.8.0-59-generic", RUNNING),
            (&extended, "6.8.0-40-realtime", "6.8.0-40-realtime"),
            ("GRUB_FLAVOUR_ORDER=oem", "6.8.0-59-generic", "6.8.0-59-generic"),
        ] {
            let kernels = Kernels { running: RUNNING.to_owned(), ..machine(&[RUNNING], settings) };
            assert_eq!(
                outlook(&kernels.with(&[new.to_owned()])),
                (Some(expected), expected == new),
                "{settings}: {new}"
            );
        }
    }

    #[test]
    fn a_kernel_that_a_boot_has_passed_over_causes_no_second_reboot() {
        assert_eq!(outlook(&machine(&[OLD, NEW], "")), (Some(NEW), false));
    }

    #[test]
    fn kernel_behind_a_pin_stays_due_across_boots_unless_it_is_withheld() {
        let trial = Some(Trial { release: NEW.to_owned(), ..Trial::default() });
        let kernels = Kernels { trial, ..machine(&[OLD, NEW], "") };
        assert_eq!(outlook(&kernels), (Some(NEW), true));
        let kernels = kernels.withholding();
        assert_eq!(outlook(&kernels), (Some(NEW), false));
        assert_eq!(kernels.unbooted(), Some(UnbootedKernel { release: NEW.to_owned(), is_passed_over: true }));
        let own_default = format!("GRUB_TOP_LEVEL=/boot/vmlinuz-{OLD}");
        assert_eq!(machine(&[OLD, NEW], &own_default).unbooted(), None);
    }

    #[test]
    fn a_rebuilt_initrd_causes_a_reboot_unless_that_kernel_has_failed() {
        let records = tempfile::tempdir().unwrap();
        let mut kernels = machine(&[OLD, NEW], "");
        kernels.images.get_mut(NEW).unwrap().has_new_initrd = true;
        assert_eq!(outlook(&kernels), (Some(NEW), true));
        Folders::for_patches(records.path().to_owned()).note_failed_kernel(NEW).unwrap();
        kernels.failed = Kernels::load(records.path()).unwrap().failed;
        assert_eq!(outlook(&kernels), (Some(NEW), false));
        assert_eq!(outlook(&kernels.with(&[NEW.to_owned()])), (Some(NEW), true));
    }

    #[test]
    fn next_kernel_needs_an_initrd_only_if_the_running_one_has_one() {
        for (with_initrd, expected) in [(&[][..], None), (&[OLD], Some(NEW)), (&[OLD, NEW], None), (&[NEW], None)] {
            let mut kernels = machine(&[OLD, NEW], "");
            with_initrd.iter().for_each(|release| kernels.images.get_mut(*release).unwrap().has_initrd = true);
            assert_eq!(kernels.without_initrd().map(String::as_str), expected, "{with_initrd:?}");
        }
    }

    #[test]
    fn default_entry_that_has_not_moved_passes_over_the_planned_kernel() {
        let saved = |release| format!("GRUB_DEFAULT=saved\nsaved_entry=4f2a-{release}\nUPDATEDEFAULT=yes");
        assert!(machine(&[OLD, NEW], &saved(OLD)).passes_over(NEW));
        assert!(machine(&[OLD], "").passes_over(NEW), "its image is missing");
        assert!(!machine(&[OLD, NEW], &saved(NEW)).passes_over(NEW));
        assert!(!machine(&[OLD, NEW, "6.1.0-30-cloud-amd64"], "").passes_over(NEW));
        assert_eq!(machine(&[OLD, NEW], &saved(OLD)).wanted(Some(NEW.to_owned())).as_deref(), Some(NEW));
        assert_eq!(machine(&[OLD], "").wanted(Some(NEW.to_owned())).as_deref(), Some(OLD), "somebody has removed it");
    }

    #[test]
    fn kernel_of_another_variant_does_not_become_the_default() {
        let settings = format!("GRUB_DEFAULT=saved\nsaved_entry=4f2a-{OLD}\nUPDATEDEFAULT=yes");
        let kernels = machine(&[OLD], &settings).with(&[NEW.to_owned(), "6.9.0-1.el9uek.x86_64".to_owned()]);
        assert_eq!(outlook(&kernels), (Some(NEW), true));
    }

    #[test]
    fn running_kernel_and_the_one_before_it_stay() {
        let records = tempfile::tempdir().unwrap();
        let kept_with = |running: &str| {
            Kernels { running: running.to_owned(), ..Kernels::default() }
                .note_running(records.path())
                .unwrap()
                .join(" ")
        };
        assert_eq!(["1", "2", "2", "3", "1"].map(kept_with), ["1", "1 2", "1 2", "2 3", "3 1"]);
    }

    #[test]
    fn pinned_machine_keeps_only_its_old_and_its_failed_kernel() {
        let records = tempfile::tempdir().unwrap();
        Kernels { running: "1".to_owned(), ..Kernels::default() }.note_running(records.path()).unwrap();
        let json = format!(r#"{{"pinned": "{OLD}", "fallbacks": [{{"release": "{NEW}", "failure": "no_boot"}}]}}"#);
        let kernels = Kernels { trial: serde_json::from_str(&json).unwrap(), ..machine(&[OLD, NEW], "") };
        assert_eq!(kernels.note_running(records.path()).unwrap(), [OLD, OLD, NEW]);
    }

    #[test]
    fn a_new_build_of_the_running_release_needs_a_reboot() {
        assert_eq!(outlook(&machine(&[OLD], "")), (Some(OLD), false));
        assert_eq!(outlook(&machine(&[OLD], "").with(&[OLD.to_owned()])), (Some(OLD), true));
    }

    #[test]
    fn no_kernel_is_expected_where_the_host_supplies_it() {
        let container = Kernels { is_container: true, ..machine(&[OLD], "") };
        assert_eq!(outlook(&container.with(&[NEW.to_owned()])), (None, false));
        assert_eq!(outlook(&machine(&[], "").with(&[NEW.to_owned()])), (None, false));
    }

    proptest! {
        #[test]
        fn releases_are_ordered_by_their_numbers(left in any::<[u16; 4]>(), right in any::<[u16; 4]>(), rest in "-amd64|\\.el9_3\\.x86_64") {
            let numbers = |[a, b, c, d]: [u16; 4]| numbers_in(&format!("{a}.{b}.{c}-{d}{rest}"));
            prop_assert_eq!(numbers(left).cmp(&numbers(right)), left.cmp(&right));
        }
    }

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<String>(FAILED_FILE);
        crate::store::assert_records_load::<Vec<String>>(BOOTED_FILE);
    }
}
