//! Reads the states of paths, and keeps the contents of configuration files under their digests.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use rustix::fs::{OFlags, lgetxattr, lgetxattr_query, llistxattr, llistxattr_query};

use super::state::{Class, Kind, PathState, ROOTS, Tree, class_of, is_in_roots};
use crate::error::{Error, Result};
use crate::store::{entries_of, remove_file};

/// BOUND: the paths in the roots. With more, the machine keeps no record.
const MAX_PATHS: usize = 100_000;

/// BOUND: a larger file is only compared by its size.
pub(super) const MAX_READ_BYTES: u64 = 64 << 20;

/// BOUND: a larger file gets no copy.
const MAX_COPY_BYTES: u64 = 4 << 20;

/// BOUND: the copies that one scan adds.
const MAX_ADDED_BYTES: u64 = 128 << 20;

/// The copies leave this much free, so that they can't fail an installation.
const LEAST_FREE_BYTES: u64 = 64 << 20;

/// A file that is younger may change again without a new stamp, because file systems round their times.
const SETTLED_SECONDS: i64 = 2;

/// The kernel keeps these up to date itself.
const DERIVED_ATTRIBUTES: [&str; 2] = ["security.ima", "security.evm"];

/// The machine's files, and the private folder with their records.
pub(super) struct Disk {
    /// dpkg's root folder, without links and without a slash at its end.
    root: String,
    pub folder: PathBuf,
}

/// What a scan reads beside the paths' attributes.
#[derive(Clone, Copy)]
pub(super) struct Depth<'a> {
    /// Whether it reads this file outside the roots.
    pub reads_program: &'a dyn Fn(&str) -> bool,
    pub keeps_copies: bool,
}

struct Scan<'a> {
    disk: &'a Disk,
    known: &'a Tree,
    depth: Depth<'a>,
    now_seconds: i64,
    /// The bytes that further copies may take.
    room: Cell<u64>,
}

impl Disk {
    pub fn open(root: &Path, folder: PathBuf) -> Result<Self> {
        let real_root = root.canonicalize().map_err(Error::at(root))?;
        let disk = Self { root: real_root.to_string_lossy().trim_end_matches('/').to_owned(), folder };
        create_private(&disk.contents()).map_err(Error::at(&disk.folder))?;
        Ok(disk)
    }

    pub fn is_whole_machine(&self) -> bool {
        self.root.is_empty()
    }

    pub fn on_machine(&self, path: &str) -> PathBuf {
        format!("{}{path}", self.root).into()
    }

    fn contents(&self) -> PathBuf {
        self.folder.join("contents")
    }

    /// The paths without the links in their parents, such as `/lib`. It leaves out those whose parent is missing.
    pub fn real_paths(&self, paths: &[String]) -> BTreeSet<String> {
        let mut parents: BTreeMap<&str, Option<String>> = BTreeMap::new();
        let real_parent = |parent: &str| {
            let real = self.on_machine(&format!("{parent}/")).canonicalize().ok()?;
            Some(real.to_str()?.trim_end_matches('/').strip_prefix(&self.root)?.to_owned())
        };
        let named =
            paths.iter().filter_map(|path| path.rsplit_once('/')).filter(|(_, name)| !matches!(*name, "" | "."));
        let real = named.filter_map(|(parent, name)| {
            Some(format!("{}/{name}", parents.entry(parent).or_insert_with(|| real_parent(parent)).as_ref()?))
        });
        real.collect()
    }

    /// Reads the roots and the `others`. It takes a file from `known` if its stamp is the same.
    pub fn scan<'a>(
        &self,
        others: impl IntoIterator<Item = &'a String>,
        known: &Tree,
        depth: Depth<'_>,
    ) -> Result<Tree> {
        let free = rustix::fs::statvfs(&self.folder).map_or(0, |it| it.f_bavail.saturating_mul(it.f_frsize));
        let room = free.saturating_sub(LEAST_FREE_BYTES).min(MAX_ADDED_BYTES);
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now_seconds = now.as_secs().try_into().unwrap_or(i64::MAX);
        let scan = Scan { disk: self, known, depth, now_seconds, room: room.into() };
        let mut tree = Tree::new();
        for root in ROOTS {
            scan.walk(root, &mut tree)?;
        }
        for path in others.into_iter().filter(|path| !is_in_roots(path)) {
            let found = scan.read(path)?.map(|(state, _)| state);
            let is_recorded = |state: &PathState| state.kind == Kind::Folder || class_of(path) == Class::Program;
            tree.extend(found.filter(is_recorded).map(|state| (path.clone(), state)));
        }
        if scan.room.get() != room {
            // CRASH: the copies are on disk before a record names them.
            File::open(&self.folder).and_then(|it| Ok(rustix::fs::syncfs(it)?)).map_err(Error::at(&self.folder))?;
        }
        Ok(tree)
    }

    /// The copy of a file, if it has one that is whole.
    pub fn content_of(&self, state: &PathState) -> Option<Vec<u8>> {
        let digest = state.digest()?;
        fs::read(self.contents().join(digest)).ok().filter(|bytes| blake3::hash(bytes).to_string() == *digest)
    }

    /// Keeps a copy of a file that is no longer in its place.
    pub fn adopt(&self, file: &Path) -> io::Result<PathState> {
        let (metadata, bytes) = (file.metadata()?, fs::read(file)?);
        let digest = blake3::hash(&bytes).to_string();
        fs::write(self.contents().join(&digest), &bytes)?;
        Ok(state_of(Kind::File { size: metadata.len(), digest: Some(digest) }, &metadata, file))
    }

    /// Takes over the copies of a record that another group's folder has. A copy that is missing shows as a difference.
    pub fn take_copies_from(&self, other: &Self, tree: &Tree) {
        for digest in tree.values().filter_map(PathState::digest).filter(|_| other.folder != self.folder) {
            let _ = fs::hard_link(other.contents().join(digest), self.contents().join(digest));
        }
    }

    /// Removes the copies that have none of these digests.
    pub fn keep_only(&self, digests: &BTreeSet<String>) -> Result<()> {
        let is_needed = |file: &&PathBuf| file.file_name().is_some_and(|it| digests.contains(&*it.to_string_lossy()));
        entries_of(self.contents())?.iter().filter(|file| !is_needed(file)).try_for_each(|file| remove_file(file))
    }
}

impl Scan<'_> {
    /// It follows no link, and enters no other file system, such as Proxmox's `/etc/pve`.
    fn walk(&self, root: &str, tree: &mut Tree) -> Result<()> {
        let (mut open, mut root_device) = (vec![root.to_owned()], None);
        while let Some(path) = open.pop() {
            let Some((state, device)) = self.read(&path)? else { continue };
            if state.kind == Kind::Folder && device == *root_device.get_or_insert(device) && !path.ends_with("/.git") {
                let entries = entries_of(self.disk.on_machine(&path))?;
                open.extend(entries.iter().filter_map(|it| Some(format!("{path}/{}", it.file_name()?.to_str()?))));
            }
            tree.insert(path, state);
            if tree.len() > MAX_PATHS {
                return Err(Error::Failed(format!("{root} has more than {MAX_PATHS} files")));
            }
        }
        Ok(())
    }

    /// The state of a path, and its device. `None` if it is missing, or is no file, folder or link.
    fn read(&self, path: &str) -> Result<Option<(PathState, u64)>> {
        let place = self.disk.on_machine(path);
        let read = || -> io::Result<Option<(PathState, u64)>> {
            let metadata = place.symlink_metadata()?;
            let state = if metadata.is_file() {
                self.read_file(path, &place, &metadata)?
            } else if metadata.is_dir() {
                state_of(Kind::Folder, &metadata, &place)
            } else if metadata.is_symlink() {
                state_of(Kind::Link(place.read_link()?.to_string_lossy().into_owned()), &metadata, &place)
            } else {
                return Ok(None);
            };
            Ok(Some((state, metadata.dev())))
        };
        match read() {
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => Ok(None),
            result => result.map_err(Error::at(&place)),
        }
    }

    fn read_file(&self, path: &str, place: &Path, metadata: &Metadata) -> io::Result<PathState> {
        let (size, class) = (metadata.len(), class_of(path));
        let wants_copy = self.depth.keeps_copies
            && size <= MAX_COPY_BYTES
            && matches!(class, Class::Configuration | Class::ToolRecord);
        let copy_of = |digest: &String| self.disk.contents().join(digest);
        let has_copy = |digest: &String| copy_of(digest).metadata().is_ok_and(|copy| copy.len() == size);
        let stamp = Some((metadata.ino(), metadata.ctime(), metadata.ctime_nsec()));
        let known = self.known.get(path).filter(|known| known.stamp == stamp);
        if let Some(known) = known.filter(|it| it.digest().is_some_and(|digest| !wants_copy || has_copy(digest))) {
            return Ok(known.clone());
        }
        let is_read = match class {
            Class::Data => false,
            Class::Program => (self.depth.reads_program)(path),
            _ => true,
        };
        if !is_read || size > MAX_READ_BYTES {
            return Ok(state_of(Kind::File { size, digest: None }, metadata, place));
        }
        // The owner and the content must be those of one file, although somebody may replace it meanwhile.
        let file = open_without_link(place)?;
        let (opened, mut bytes) = (file.metadata()?, Vec::new());
        file.take(MAX_READ_BYTES).read_to_end(&mut bytes)?;
        let (size, digest) = (bytes.len() as u64, blake3::hash(&bytes).to_string());
        if wants_copy && !has_copy(&digest) && size < self.room.get() {
            self.room.update(|room| room - size - 1);
            fs::write(copy_of(&digest), &bytes).inspect_err(|_| drop(fs::remove_file(copy_of(&digest))))?;
        }
        let stamp = stamp.filter(|_| metadata.ctime() + SETTLED_SECONDS < self.now_seconds);
        Ok(PathState { stamp, ..state_of(Kind::File { size, digest: Some(digest) }, &opened, place) })
    }
}

fn state_of(kind: Kind, metadata: &Metadata, place: &Path) -> PathState {
    let (mode, owner) = (metadata.mode() & 0o7777, (metadata.uid(), metadata.gid()));
    PathState { kind, mode, owner, attributes: attributes_of(place), stamp: None }
}

/// Empty on a file system without any.
pub(super) fn attributes_of(place: &Path) -> BTreeMap<String, Vec<u8>> {
    let read = |size: rustix::io::Result<usize>, ask: &dyn Fn(&mut [u8]) -> rustix::io::Result<usize>| {
        let mut bytes = vec![0; size.ok()?];
        let length = if bytes.is_empty() { 0 } else { ask(&mut bytes).ok()? };
        bytes.truncate(length);
        Some(bytes)
    };
    let names = read(llistxattr_query(place), &|bytes| llistxattr(place, bytes)).unwrap_or_default();
    let value_of = |name: &str| read(lgetxattr_query(place, name), &|bytes| lgetxattr(place, name, bytes));
    let names = names.split(|byte| *byte == 0).filter_map(|name| str::from_utf8(name).ok());
    let own = names.filter(|name| !name.is_empty() && !DERIVED_ATTRIBUTES.contains(name));
    own.filter_map(|name| Some((name.to_owned(), value_of(name)?))).collect()
}

pub(super) fn open_without_link(place: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags((OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed()).open(place)
}

/// Only root may enter the new folders.
pub(super) fn create_private(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}
