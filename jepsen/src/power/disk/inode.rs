//! The current and the durable state of a file, folder or link.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::SystemTime;

use crate::power::disk::bytes::Bytes;

/// An inode's number.
pub type Ino = u64;

/// A directory entry: the folder and the name.
pub type Place = (Ino, OsString);

/// A value's current and durable versions.
#[derive(Debug, Clone, Default)]
pub struct Kept<T> {
    /// The version that programs see.
    pub now: T,
    /// The version that survives a power cut.
    pub kept: T,
}

/// Ownership, permissions and timestamps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attributes {
    /// Permission bits, without the file type.
    pub mode: u16,
    /// The owner.
    pub uid: u32,
    /// The group.
    pub gid: u32,
    /// The access time. Only explicit updates change it.
    pub read_at: SystemTime,
    /// The last change of the content.
    pub written_at: SystemTime,
    /// The last change of the content or the attributes.
    pub changed_at: SystemTime,
}

/// What an inode holds.
#[derive(Debug, Clone)]
pub enum Body {
    /// A regular file.
    File(Bytes),
    /// A folder's entries.
    Folder(Kept<BTreeMap<OsString, Ino>>),
    /// A symbolic link's target.
    Link(PathBuf),
    /// A named pipe or a socket, which stores no data.
    Special(Special),
}

/// The type of a special file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Special {
    /// A named pipe.
    Pipe,
    /// A socket.
    Socket,
}

/// One inode.
#[derive(Debug, Clone)]
pub struct Inode {
    /// `kept` is `None` until the inode first becomes durable.
    pub attributes: Kept<Option<Attributes>>,
    /// The inode's content.
    pub body: Body,
    /// The directory entries that point to the inode. A folder has at most one.
    pub places: Kept<BTreeSet<Place>>,
    /// The FUSE lookup count: the references that the kernel holds.
    pub looked_up: u64,
}

impl Inode {
    /// Creates an inode without a directory entry.
    pub fn new(body: Body, attributes: Attributes) -> Self {
        let attributes = Kept { now: Some(attributes), kept: None };
        Self { attributes, body, places: Kept::default(), looked_up: 0 }
    }

    /// The current attributes.
    pub fn attributes(&self) -> Attributes {
        self.attributes.now.expect("every inode is made with attributes, and a cut removes those without")
    }

    /// Whether the inode is unreachable both now and after a power cut.
    pub fn is_garbage(&self) -> bool {
        self.looked_up == 0 && self.places.now.is_empty() && self.places.kept.is_empty()
    }
}
