//! Defines what a sync makes durable.
//!
//! - Syncing a file persists its content, length and attributes. It persists the name only on a `Journaled` disk.
//! - Syncing a folder persists its added and removed entries.
//! - A rename is persisted atomically when either of its folders is synced. Common file systems guarantee this,
//!   although POSIX does not.

use std::ffi::OsString;

use crate::power::disk::{Body, Disk, Durability, Ino, Inode, Place, Refusal};

impl Disk {
    /// Simulates fsync or fdatasync on any inode.
    pub fn sync(&mut self, ino: Ino) -> Result<(), Refusal> {
        let inode = self.inode_mut(ino)?;
        inode.attributes.kept = inode.attributes.now;
        let mut changed: Vec<OsString> = Vec::new();
        match &mut inode.body {
            Body::File(bytes) => bytes.keep(),
            Body::Folder(names) => {
                let all = names.now.keys().chain(names.kept.keys());
                changed.extend(all.filter(|name| names.now.get(*name) != names.kept.get(*name)).cloned());
            }
            Body::Link(_) | Body::Special(_) => {}
        }
        for name in changed {
            self.keep_name(&(ino, name));
        }
        if self.durability == Durability::Journaled {
            self.keep_path_to(ino);
        }
        Ok(())
    }

    /// Simulates a failed fsync. The unsynced data is lost once the kernel drops its cached pages.
    pub fn fail_sync(&mut self, ino: Ino) {
        if let Ok(Inode { body: Body::File(bytes), .. }) = self.inode_mut(ino) {
            bytes.give_up();
        }
    }

    /// Persists the directory entries on the path from the root to `ino`.
    fn keep_path_to(&mut self, ino: Ino) {
        let mut open = vec![ino];
        while let Some(ino) = open.pop() {
            let Ok(inode) = self.inode(ino) else { continue };
            let places: Vec<Place> = inode.places.now.iter().cloned().collect();
            let gone = inode.places.kept.difference(&inode.places.now).cloned().collect::<Vec<Place>>();
            open.extend(places.iter().map(|(folder, _)| *folder));
            for place in places.iter().chain(&gone) {
                self.keep_name(place);
            }
        }
    }

    /// Persists one directory entry, and the other half of its rename if there is one.
    fn keep_name(&mut self, place: &Place) {
        let Some(names) = self.names_mut(place.0) else { return };
        let (now, before) = (names.now.get(&place.1).copied(), names.kept.get(&place.1).copied());
        if now == before {
            return;
        }
        match now {
            Some(ino) => names.kept.insert(place.1.clone(), ino),
            None => names.kept.remove(&place.1),
        };
        if let Some(inode) = before.and_then(|ino| self.inodes.get_mut(&ino)) {
            inode.places.kept.remove(place);
        }
        if let Some(inode) = now.and_then(|ino| self.inodes.get_mut(&ino)) {
            inode.places.kept.insert(place.clone());
            // A durable entry needs a durable inode, even if the content is not durable.
            inode.attributes.kept = inode.attributes.kept.or(inode.attributes.now);
        }
        // ORDER: this entry is already persisted, so the recursion through renames terminates.
        for ino in [now, before].into_iter().flatten() {
            self.keep_other_names(ino);
            self.collect(ino);
        }
    }

    /// Completes a rename: persists the inode's new entry and the removal of its old one.
    fn keep_other_names(&mut self, ino: Ino) {
        let Ok(inode) = self.inode(ino) else { return };
        let places = &inode.places;
        // An added hard link is not a rename and needs its own sync.
        let moved = places.kept.is_empty() && !places.now.is_empty();
        let stale: Vec<Place> = places.kept.difference(&places.now).cloned().collect();
        for place in stale {
            self.keep_name(&place);
        }
        if moved {
            self.keep_path_to(ino);
        }
    }
}
