//! Lets further users and groups read a file or a folder, through its access control list.
//!
//! The file stays the agent's. As its owner, a user could change a script that a hook runs as root.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::sync::{Mutex, PoisonError};

use rustix::fs::{XattrFlags, fgetxattr, fsetxattr};
use rustix::io::Errno;

use crate::host::process::Account;

/// The attribute in which Linux keeps the list: a version, and then entries that are sorted by tag and id.
const ACL_ATTRIBUTE: &str = "system.posix_acl_access";
const ACL_VERSION: [u8; 4] = 2_u32.to_le_bytes();
const ACL_ENTRY_BYTES: usize = 8;

/// The tags of its entries.
const OWNER: u16 = 0x01;
const NAMED_USER: u16 = 0x02;
const GROUP: u16 = 0x04;
const NAMED_GROUP: u16 = 0x08;
const MASK: u16 = 0x10;
const OTHERS: u16 = 0x20;

/// BOUND: the list that is read. It has one entry for each reader.
const MAX_ACL_BYTES: usize = 4_096;

/// Two services may share a release, and each adds its readers to the list that it has read.
static CHANGING: Mutex<()> = Mutex::new(());

/// A user or a group that may read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reader {
    /// `None` for a group.
    uid: Option<u32>,
    /// The group, or the user's primary one.
    gid: u32,
}

impl Reader {
    /// Marks a group among a manifest's `readers`.
    pub const GROUP_PREFIX: &str = "group:";

    /// Looks up an entry of a manifest's `readers`.
    #[must_use]
    pub fn find(name: &str) -> Option<Self> {
        match name.strip_prefix(Self::GROUP_PREFIX) {
            Some(group) => Some(Self { uid: None, gid: nix::unistd::Group::from_name(group).ok()??.gid.as_raw() }),
            None => Account::find_lasting(name).map(|user| Self { uid: Some(user.uid), gid: user.gid }),
        }
    }
}

/// Gives `file` this `mode`, and lets `readers` and its earlier readers read and run what the owner can. Blocks.
///
/// CRASH: both happen in one step, so no reader is ever locked out.
pub(super) fn grant(file: &File, mode: u32, readers: &[Reader]) -> io::Result<()> {
    let _one_at_a_time = CHANGING.lock().unwrap_or_else(PoisonError::into_inner);
    let found = file.metadata()?;
    let needs_entry = |reader: &&Reader| reader.uid.is_none_or(|uid| uid != 0 && uid != found.uid());
    let readers: Vec<Reader> = readers.iter().filter(needs_entry).copied().collect();
    let mut stored = [0; MAX_ACL_BYTES];
    let stored = fgetxattr(file, ACL_ATTRIBUTE, &mut stored[..]).map_or(&[][..], |bytes| &stored[..bytes]);
    let wanted = with_readers(stored, mode, &readers);
    if wanted == stored || (stored.is_empty() && wanted == with_readers(&[], found.mode(), &[])) {
        return Ok(());
    }
    match fsetxattr(file, ACL_ATTRIBUTE, &wanted, XattrFlags::empty()) {
        Err(Errno::OPNOTSUPP) => grant_to_one_group(file, mode, &readers)?,
        other => other?,
    }
    file.sync_all()
}

/// For a file system without such lists.
fn grant_to_one_group(file: &File, mode: u32, readers: &[Reader]) -> io::Result<()> {
    let found = file.metadata()?;
    let earlier = (found.mode() & 0o044 == 0o040).then_some(found.gid());
    let mut groups: BTreeSet<u32> = readers.iter().map(|reader| reader.gid).chain(earlier).collect();
    let Some(gid) = groups.pop_first() else { return file.set_permissions(Permissions::from_mode(mode)) };
    if !groups.is_empty() {
        return Err(io::Error::other(
            "its file system has no access control lists, so only one group can read it; turn them on, or name only \
             the primary group of the service's user in `readers`",
        ));
    }
    fchown(file, None, Some(gid))?;
    file.set_permissions(Permissions::from_mode(mode | mode >> 3 & 0o050))
}

/// The list that `mode` stands for, with the readers of the `stored` list and with `readers`.
fn with_readers(stored: &[u8], mode: u32, readers: &[Reader]) -> Vec<u8> {
    const NO_ID: u32 = u32::MAX;
    let rights_at = |shift: u32| (mode >> shift & 0o7) as u16;
    let granted = rights_at(6) & 0o5;
    let mut group_rights = rights_at(3);
    let mut entries = BTreeMap::<(u16, u32), u16>::new();
    for entry in stored.get(ACL_VERSION.len()..).unwrap_or_default().as_chunks::<ACL_ENTRY_BYTES>().0 {
        let tag = u16::from_le_bytes([entry[0], entry[1]]);
        let rights = u16::from_le_bytes([entry[2], entry[3]]);
        let id = u32::from_le_bytes([entry[4], entry[5], entry[6], entry[7]]);
        if tag == GROUP {
            // With a list, the mode's group bits are only the mask.
            group_rights &= rights;
        } else if tag == NAMED_USER || tag == NAMED_GROUP {
            entries.insert((tag, id), rights);
        }
    }
    for reader in readers {
        *entries.entry(reader.uid.map_or((NAMED_GROUP, reader.gid), |uid| (NAMED_USER, uid))).or_default() |= granted;
    }
    if !entries.is_empty() {
        entries.insert((MASK, NO_ID), rights_at(3) | granted);
    }
    entries.extend([((OWNER, NO_ID), rights_at(6)), ((GROUP, NO_ID), group_rights), ((OTHERS, NO_ID), rights_at(0))]);
    let encode = |((tag, id), rights): ((u16, u32), u16)| {
        [&tag.to_le_bytes()[..], &rights.to_le_bytes(), &id.to_le_bytes()].concat()
    };
    ACL_VERSION.into_iter().chain(entries.into_iter().flat_map(encode)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn second_reader_keeps_the_first_and_the_group_gains_nothing() {
        let user = |uid| [Reader { uid: Some(uid), gid: 9 }];
        let first = with_readers(&[], 0o600, &user(7));
        // The mode's group bits now show the mask.
        let both = with_readers(&first, 0o640, &user(5));
        let entries: Vec<_> = both[4..].chunks(8).map(|entry| (entry[0], entry[4], entry[2])).collect();
        assert_eq!(entries, [(1, 255, 6), (2, 5, 4), (2, 7, 4), (4, 255, 0), (16, 255, 4), (32, 255, 0)]);
        assert_eq!(with_readers(&both, 0o640, &user(7)), both);
    }
}
