//! Tells whether anything has changed that the choice of a patch's updates depends on.
//!
//! Asking the package manager takes seconds, and a turn would spend them while the other machines wait.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use super::wish::PatchWish;
use crate::error::Result;
use crate::store::{entries_of, metadata_of};

/// The managers' settings, sources and priorities.
const SETTINGS: [&str; 3] = ["/etc/apt", "/etc/dnf", "/etc/yum.repos.d"];

/// BOUND: the levels of folders below each path. A link may lead in a circle.
const MAX_DEPTH: u32 = 3;

/// A digest of the wish, and of the times of the manager's settings and `state_paths`.
pub(super) fn basis_of(wish: &PatchWish, state_paths: Vec<PathBuf>) -> Result<String> {
    let mut hasher = blake3::Hasher::new();
    hasher.update(format!("{:?}\n", PatchWish { keeps_lists: true, ..wish.clone() }).as_bytes());
    for path in state_paths.into_iter().chain(SETTINGS.map(PathBuf::from)) {
        add_times(&mut hasher, &path, MAX_DEPTH)?;
    }
    Ok(hasher.finalize().to_string())
}

fn add_times(hasher: &mut blake3::Hasher, path: &Path, depth: u32) -> Result<()> {
    let Some(file) = metadata_of(path)? else { return Ok(()) };
    // No program can set the time of a change of status.
    hasher
        .update(format!("{path:?} {} {} {}.{}\n", file.ino(), file.len(), file.ctime(), file.ctime_nsec()).as_bytes());
    if file.is_dir() && depth > 0 {
        entries_of(path)?.iter().try_for_each(|entry| add_times(hasher, entry, depth - 1))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn basis_changes_with_the_wish_and_each_file() {
        let folder = tempfile::tempdir().unwrap();
        let (lists, pin) = (folder.path().join("lists"), folder.path().join("preferences"));
        fs::create_dir(&lists).unwrap();
        fs::write(lists.join("main"), "1").unwrap();
        let basis = |wish: &PatchWish| basis_of(wish, vec![lists.clone(), pin.clone()]).unwrap();
        let wish = PatchWish::default();
        let mut seen = vec![basis(&wish)];
        assert_eq!(basis(&PatchWish { keeps_lists: true, ..wish.clone() }), seen[0]);

        seen.push(basis(&PatchWish { exclude: vec!["vim".to_owned()], ..wish.clone() }));
        for (file, text) in [(lists.join("main"), "22"), (lists.join("security"), "1"), (pin.clone(), "1")] {
            fs::write(file, text).unwrap();
            seen.push(basis(&wish));
        }
        assert_eq!(std::collections::BTreeSet::from_iter(&seen).len(), seen.len());
    }
}
