//! Simulates a power cut, which discards everything that is not durable.

use std::collections::BTreeSet;

#[cfg(doc)]
use crate::power::disk::Bytes;
use crate::power::disk::{Body, Disk, ROOT};

/// The data lost in a power cut.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Loss {
    /// Unsynced bytes. This excludes the synced content of files that lost their directory entry.
    pub bytes: usize,
    /// Directory entries with unsynced changes.
    pub names: usize,
}

impl Disk {
    /// Simulates background write-back (see [`Bytes::write_back`]). Returns the number of bytes written.
    pub fn write_back(&mut self, mut is_written: impl FnMut() -> bool) -> usize {
        let files = self.inodes.values_mut().filter_map(|inode| match &mut inode.body {
            Body::File(bytes) => Some(bytes),
            Body::Folder(_) | Body::Link(_) | Body::Special(_) => None,
        });
        files.map(|bytes| bytes.write_back(&mut is_written)).sum()
    }

    /// Discards everything that is not durable and returns the loss.
    pub fn cut(&mut self) -> Loss {
        let mut loss = Loss::default();
        for inode in self.inodes.values_mut() {
            inode.looked_up = 0;
            inode.attributes.now = inode.attributes.kept;
            inode.places.now.clone_from(&inode.places.kept);
            match &mut inode.body {
                Body::File(bytes) => loss.bytes += bytes.forget(),
                Body::Folder(names) => {
                    let all: BTreeSet<_> = names.now.keys().chain(names.kept.keys()).collect();
                    loss.names += all.iter().filter(|name| names.now.get(**name) != names.kept.get(**name)).count();
                    names.now.clone_from(&names.kept);
                }
                Body::Link(_) | Body::Special(_) => {}
            }
        }
        self.drop_unreachable();
        loss
    }

    /// Drops unreachable inodes. A synced folder whose own entry is not durable is lost with all its content.
    fn drop_unreachable(&mut self) {
        let (mut reached, mut open) = (BTreeSet::new(), vec![ROOT]);
        while let Some(ino) = open.pop() {
            if reached.insert(ino)
                && let Ok(names) = self.names(ino)
            {
                open.extend(names.now.values());
            }
        }
        self.inodes.retain(|ino, _| reached.contains(ino));
        for inode in self.inodes.values_mut() {
            for places in [&mut inode.places.now, &mut inode.places.kept] {
                places.retain(|(folder, _)| reached.contains(folder));
            }
        }
    }
}
