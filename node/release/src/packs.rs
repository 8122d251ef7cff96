//! The files of the built-in packs. Each folder of `node/packs` with a manifest is one.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use tempfile::TempDir;

use crate::contents::MANIFEST;

/// Each file's path below `node/packs` and its text, sorted by path.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/packs.rs"));

/// The names of the built-in packs, sorted.
pub fn built_in_packs() -> impl Iterator<Item = &'static str> {
    FILES.iter().filter_map(|(path, _)| path.strip_suffix(MANIFEST)?.strip_suffix('/'))
}

/// The files below a folder of `node/packs`, by their paths in it.
pub fn built_in_folder(name: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    FILES.iter().filter_map(move |&(path, text)| Some((path.strip_prefix(name)?.strip_prefix('/')?, text)))
}

/// The file with this path below `node/packs`.
///
/// # Panics
/// If there is none.
#[must_use]
pub fn built_in_text(path: &str) -> &'static str {
    FILES.iter().find(|(other, _)| *other == path).expect("this file is built in").1
}

/// A built-in pack with its default settings, in a folder that every user can read. Dropping it removes the folder.
#[derive(Debug)]
pub struct UnpackedPack(TempDir);

impl UnpackedPack {
    /// Writes it into a new folder in `parent`.
    ///
    /// # Errors
    /// A file can't be written.
    pub fn write(name: &str, parent: &Path) -> io::Result<Self> {
        let folder = tempfile::Builder::new().prefix(".pack-").tempdir_in(parent)?;
        let common = built_in_folder("common").map(|(path, text)| (Path::new("common").join(path), text));
        for (path, text) in built_in_folder(name).map(|(path, text)| (path.into(), text)).chain(common) {
            for inner in path.ancestors().skip(1).map(|inner| folder.path().join(inner)) {
                fs::create_dir_all(&inner)?;
                fs::set_permissions(inner, Permissions::from_mode(0o755))?;
            }
            let file = folder.path().join(path);
            fs::write(&file, text)?;
            fs::set_permissions(file, Permissions::from_mode(if text.starts_with("#!") { 0o755 } else { 0o644 }))?;
        }
        Ok(Self(folder))
    }

    /// The folder.
    #[must_use]
    pub fn path(&self) -> &Path {
        self.0.path()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use ring::digest::{Context, SHA256};
    use rollcall_ident::{SHARED_FUNCTIONS, pack_revision, pack_revisions};

    use super::*;

    /// Each line has a pack, its revision, and the digest of its code at that revision.
    const RECORDED: &str = include_str!("../pack-digests.txt");

    fn digest_of(pack: &str) -> String {
        let files = built_in_folder(pack).chain(built_in_folder(SHARED_FUNCTIONS));
        let code = files.filter(|(path, _)| !["README.md", "adopt.toml"].contains(path));
        let mut hash = Context::new(&SHA256);
        code.flat_map(|(path, text)| [path, text]).for_each(|part| hash.update(part.as_bytes()));
        // A release keeps the hops that were logged with it, so only a new revision brings others to a group.
        let hops = crate::recipes::Pack::find(pack).map(|pack| pack.hops()).unwrap_or_default();
        hops.iter().for_each(|hop| hash.update(format!("{hop:?}").as_bytes()));
        hash.finish().as_ref()[..6].iter().map(|byte| format!("{byte:02x}")).collect()
    }

    #[test]
    fn peers_know_the_units_of_the_packs_that_hold_data() {
        for rules in crate::recipes::Pack::all().map(|pack| pack.adoption_rules()) {
            for unit in &rules.units {
                assert_eq!(
                    rollcall_ident::has_database_pack(&unit.replace("[1-9][0-9]", "17")),
                    rules.holds_data,
                    "{unit}"
                );
            }
        }
    }

    #[test]
    fn changed_pack_has_a_new_revision() {
        let packs: BTreeMap<_, _> = built_in_packs().chain([SHARED_FUNCTIONS]).map(|it| (it, digest_of(it))).collect();
        assert!(packs.keys().eq(BTreeMap::from_iter(pack_revisions()).keys()));
        let lines: String =
            packs.iter().map(|(pack, digest)| format!("{pack} {} {digest}\n", pack_revision(pack))).collect();
        assert!(
            lines == RECORDED,
            "if the changed pack is released, raise its revision; write into pack-digests.txt:\n{lines}"
        );
    }
}
