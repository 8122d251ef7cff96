//! A disk as a FUSE file system, with a power switch.
//!
//! A power cut first calls [`PoweredDisk::silence`], which blocks all requests. Then the machine's processes are
//! killed, and [`PoweredDisk::lose`] discards the unsynced data. A disk that kept responding during the cut could
//! acknowledge data and then lose it, which would make a correct program look faulty.
//!
//! The kernel handles locks (flock, fcntl) and memory maps, because no other machine shares the disk.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use anyhow::{Context, Result, anyhow, bail};
use fuser::{BackgroundSession, Config, MountOption, SessionACL};

use crate::power::ailment::Ailment;
use crate::power::disk::{Attributes, Body, Disk, Durability, Kept, Loss, ROOT};
use crate::power::files::Files;

/// A disk and where it is mounted.
#[derive(Debug)]
pub struct PoweredDisk {
    switched: Arc<Switched>,
    place: PathBuf,
    session: Option<BackgroundSession>,
}

/// Whether the disk answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Power {
    On,
    Silent,
    Off,
}

/// A disk and its power state.
#[derive(Debug)]
pub(crate) struct Switched {
    state: Mutex<(Power, Disk)>,
    changed: Condvar,
    /// The disk's error injection.
    pub(crate) ailment: Ailment,
}

impl Switched {
    /// Locks the disk. Blocks while it is silenced, and returns `None` if it is off.
    pub(crate) fn powered(&self) -> Option<PoweredGuard<'_>> {
        let mut state = self.lock();
        while state.0 == Power::Silent {
            state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        (state.0 == Power::On).then(|| PoweredGuard(state))
    }

    fn lock(&self) -> MutexGuard<'_, (Power, Disk)> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn switch(&self, power: Power) {
        self.lock().0 = power;
        self.changed.notify_all();
    }
}

/// Access to the disk. The power state cannot change while this is held.
#[derive(Debug)]
pub(crate) struct PoweredGuard<'a>(MutexGuard<'a, (Power, Disk)>);

impl std::ops::Deref for PoweredGuard<'_> {
    type Target = Disk;

    fn deref(&self) -> &Disk {
        &self.0.1
    }
}

impl std::ops::DerefMut for PoweredGuard<'_> {
    fn deref_mut(&mut self) -> &mut Disk {
        &mut self.0.1
    }
}

impl PoweredDisk {
    /// Creates an empty, unmounted disk with the mount point `place`.
    pub fn new(place: PathBuf, durability: Durability) -> Self {
        let disk = Disk::new(durability, SystemTime::now());
        let switched = Arc::new(Switched {
            state: Mutex::new((Power::Off, disk)),
            changed: Condvar::new(),
            ailment: Ailment::default(),
        });
        Self { switched, place, session: None }
    }

    /// The mount point.
    pub fn place(&self) -> &Path {
        &self.place
    }

    /// The disk's error injection.
    pub fn ailment(&self) -> &Ailment {
        &self.switched.ailment
    }

    /// Creates a durable folder in the disk's root.
    pub fn lay_folder(&self, name: &str) -> Result<()> {
        let at = SystemTime::now();
        let attributes = Attributes { mode: 0o755, uid: 0, gid: 0, read_at: at, written_at: at, changed_at: at };
        let mut state = self.switched.lock();
        let made = state.1.create((ROOT, name.into()), Body::Folder(Kept::default()), attributes);
        made.and_then(|_| state.1.sync(ROOT)).map_err(|refusal| anyhow!("{name}: {refusal:?}"))
    }

    /// Mounts the disk. This requires root and `/dev/fuse`.
    pub fn power_on(&mut self) -> Result<()> {
        if self.session.is_some() {
            bail!("the disk at {} has power already", self.place.display());
        }
        std::fs::create_dir_all(&self.place)?;
        self.switched.switch(Power::On);
        let mut config = Config::default();
        config.mount_options =
            vec![MountOption::FSName("rollcall-power".into()), MountOption::DefaultPermissions, MountOption::NoAtime];
        config.acl = SessionACL::All;
        let session = fuser::spawn_mount(Files::new(self.switched.clone()), &self.place, &config);
        self.session = Some(session.with_context(|| {
            format!("can't mount a FUSE file system at {} (this needs root and /dev/fuse)", self.place.display())
        })?);
        Ok(())
    }

    /// Blocks all further requests to the disk.
    pub fn silence(&self) {
        self.switched.switch(Power::Silent);
    }

    /// Discards unsynced data and fails the blocked requests. Send SIGKILL to all users of the disk first, so that none
    /// sees those errors.
    pub fn lose(&self) -> Loss {
        let loss = {
            let mut state = self.switched.lock();
            state.0 = Power::Off;
            state.1.cut()
        };
        self.switched.changed.notify_all();
        loss
    }

    /// Writes back the unsynced sectors that `is_written` selects. Returns the number of bytes.
    pub fn write_back(&self, is_written: impl FnMut() -> bool) -> usize {
        self.switched.lock().1.write_back(is_written)
    }

    /// Unmounts the unused disk, which also drops the kernel's cache of it.
    pub fn unmount(&mut self) -> Result<()> {
        let Some(session) = self.session.take() else { return Ok(()) };
        let unmounted = session.umount_and_join();
        unmounted.with_context(|| format!("can't unmount {}", self.place.display()))
    }
}

impl Drop for PoweredDisk {
    fn drop(&mut self) {
        self.switched.switch(Power::Off);
        if let Err(error) = self.unmount() {
            eprintln!("{error:#}");
        }
    }
}
