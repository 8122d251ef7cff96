//! Gives paths their earlier states.
//!
//! INVARIANT: it keeps a copy of each file that it overwrites or removes, removes no folder with content, and follows no
//! link.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Permissions};
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _, fchown, lchown, symlink};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::fs::XattrFlags;

use super::scan::{Disk, MAX_READ_BYTES, attributes_of, create_private, open_without_link};
use super::state::{Class, Kind, PathState, Tree, class_of, is_in_roots};

/// The state that each path must get. `None` removes it.
pub(super) type Targets = BTreeMap<String, Option<PathState>>;

/// One rollback's changes to the files.
pub(super) struct Restorer<'a> {
    pub disk: &'a Disk,
    /// Gets what is overwritten.
    pub overwritten: PathBuf,
}

/// A path whose parent is open, so that no link can take that parent's place.
struct Place {
    parent: File,
    path: PathBuf,
}

impl Restorer<'_> {
    /// Goes on after a failure, and returns the failures by path.
    pub fn restore(&self, targets: &Targets, now: &Tree) -> BTreeMap<String, io::Error> {
        let mut failures = BTreeMap::new();
        let possible =
            Vec::from_iter(targets.iter().filter(|(path, to)| is_allowed(path, now.get(*path), to.as_ref())));
        // ORDER: a folder's content goes before it, and comes after it.
        for (path, wanted) in possible.iter().rev() {
            let is_folder = |state: &PathState| state.kind == Kind::Folder;
            let is_in_the_way =
                |present: &&PathState| wanted.as_ref().is_none_or(|it| is_folder(it) != is_folder(present));
            if let Some(present) = now.get(*path).filter(is_in_the_way) {
                failures.extend(self.remove(path, present, wanted.as_ref()).err().map(|it| ((*path).clone(), it)));
            }
        }
        for (path, wanted) in possible {
            if let Some(wanted) = wanted.as_ref().filter(|_| !failures.contains_key(path)) {
                failures.extend(self.put(path, now.get(path), wanted).err().map(|error| (path.clone(), error)));
            }
        }
        failures
    }

    /// Keeps those of the packages' files outside `/etc` that were written after `since`, because the package manager will
    /// replace them. Returns a sentence for each.
    pub fn keep_edited(&self, owned: &BTreeSet<String>, since: SystemTime) -> BTreeMap<String, String> {
        let outside = Vec::from_iter(owned.iter().filter(|path| !is_in_roots(path)).cloned());
        let keep = |path: String| {
            let found = self.disk.on_machine(&path).symlink_metadata().ok()?;
            if !found.is_file() || found.modified().ok()? <= since {
                return None;
            }
            let kept = match found.len() {
                ..=MAX_READ_BYTES => self.place_of(&path).and_then(|place| self.keep_file(&path, &place)),
                _ => Err(io::ErrorKind::FileTooLarge.into()),
            };
            let copy = match kept {
                Ok(()) => format!("{} has a copy", self.overwritten.display()),
                Err(error) => format!("it has no copy: {error}"),
            };
            let sentence = format!("{path} was changed after the update, and the downgrade has replaced it ({copy})");
            Some((path, sentence))
        };
        self.disk.real_paths(&outside).into_iter().filter_map(keep).collect()
    }

    fn place_of(&self, path: &str) -> io::Result<Place> {
        let full = self.disk.on_machine(path);
        let (folder, name) = full.parent().zip(full.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
        let parent = open_without_link(folder)?;
        let opened = PathBuf::from(format!("/proc/self/fd/{}", parent.as_raw_fd()));
        if opened.read_link()? != folder {
            return Err(io::Error::other("a link has replaced one of its folders"));
        }
        Ok(Place { parent, path: opened.join(name) })
    }

    fn remove(&self, path: &str, present: &PathState, wanted: Option<&PathState>) -> io::Result<()> {
        if let Some(file) = wanted.filter(|wanted| matches!(wanted.kind, Kind::File { .. })) {
            self.content_of(file)?;
        }
        let place = self.place_of(path)?;
        if present.kind == Kind::Folder {
            return fs::remove_dir(&place.path);
        }
        self.keep(path, &place, present)?;
        fs::remove_file(&place.path)
    }

    fn put(&self, path: &str, present: Option<&PathState>, wanted: &PathState) -> io::Result<()> {
        let place = self.place_of(path)?;
        if present.is_some_and(|present| present.kind.is_same_as(&wanted.kind)) {
            return set_attributes(&place.path, wanted);
        }
        let new = place.path.with_file_name(".rollcall-restored");
        let _ = fs::remove_file(&new);
        match &wanted.kind {
            Kind::Folder => return create_private(&place.path).and_then(|()| set_attributes(&place.path, wanted)),
            Kind::Link(target) => symlink(target, &new)?,
            Kind::File { .. } => write_private(&new, &self.content_of(wanted)?)?,
        }
        let replace = || {
            set_attributes(&new, wanted)?;
            present.map_or(Ok(()), |present| self.keep(path, &place, present))?;
            fs::rename(&new, &place.path)?;
            place.parent.sync_all()
        };
        replace().inspect_err(|_| drop(fs::remove_file(&new)))
    }

    fn content_of(&self, file: &PathState) -> io::Result<Vec<u8>> {
        self.disk.content_of(file).ok_or_else(|| io::Error::other("the record has no copy of it"))
    }

    /// A link becomes a file with its target.
    fn keep(&self, path: &str, place: &Place, present: &PathState) -> io::Result<()> {
        match &present.kind {
            Kind::Folder => Ok(()),
            Kind::Link(target) => self.keep_bytes(path, format!("link to {target}\n").as_bytes()),
            Kind::File { .. } => self.keep_file(path, place),
        }
    }

    fn keep_file(&self, path: &str, place: &Place) -> io::Result<()> {
        let mut bytes = Vec::new();
        open_without_link(&place.path)?.read_to_end(&mut bytes)?;
        self.keep_bytes(path, &bytes)
    }

    /// A path that is overwritten again gets a number.
    fn keep_bytes(&self, path: &str, bytes: &[u8]) -> io::Result<()> {
        // The names are flat, because one path may have been both a file and a folder.
        let name = path.trim_start_matches('/').replace('%', "%25").replace('/', "%2F");
        create_private(&self.overwritten)?;
        let numbered = (2..).map(|number| format!("{name}.{number}"));
        let mut copies = [name.clone()].into_iter().chain(numbered).map(|name| self.overwritten.join(name));
        match copies.find(|copy| !fs::read(copy).is_ok_and(|kept| kept != bytes)) {
            Some(copy) if !copy.exists() => write_private(&copy, bytes),
            _ => Ok(()),
        }
    }
}

/// Outside the configuration, the record has no content, and a folder may hold data.
fn is_allowed(path: &str, present: Option<&PathState>, wanted: Option<&PathState>) -> bool {
    let is_same_kind = present.zip(wanted).is_some_and(|(present, wanted)| present.kind.is_same_as(&wanted.kind));
    let is_file = |state: &PathState| matches!(state.kind, Kind::File { .. });
    match class_of(path) {
        Class::Configuration => true,
        Class::Program => is_same_kind || (wanted.is_some() && !present.into_iter().chain(wanted).any(is_file)),
        Class::Data => is_same_kind,
        Class::Account | Class::Cache | Class::ToolRecord => false,
    }
}

fn write_private(file: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut new = File::options().write(true).create_new(true).mode(0o600).open(file)?;
    new.write_all(bytes).and_then(|()| new.sync_all()).inspect_err(|_| drop(fs::remove_file(file)))
}

/// ORDER: a change of the owner clears the setuid bit and the capabilities.
fn set_attributes(place: &Path, wanted: &PathState) -> io::Result<()> {
    let (user, group) = (Some(wanted.owner.0), Some(wanted.owner.1));
    if matches!(wanted.kind, Kind::Link(_)) {
        lchown(place, user, group)?;
    } else {
        let opened = open_without_link(place)?;
        fchown(&opened, user, group)?;
        opened.set_permissions(Permissions::from_mode(wanted.mode))?;
    }
    let present = attributes_of(place);
    for name in present.keys().filter(|name| !wanted.attributes.contains_key(*name) && *name != "security.selinux") {
        rustix::fs::lremovexattr(place, name)?;
    }
    for (name, value) in wanted.attributes.iter().filter(|(name, value)| present.get(*name) != Some(value)) {
        rustix::fs::lsetxattr(place, name, value, XattrFlags::empty())?;
    }
    Ok(())
}
