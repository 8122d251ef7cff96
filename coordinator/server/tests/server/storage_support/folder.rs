//! Test folders, and copies that simulate a crash.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use tempfile::TempDir;

/// Creates a temporary folder, in memory if possible, because real syncs would only slow these tests.
pub fn scratch() -> TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

/// Copies the folder as a killed process would leave it, without closing or flushing anything.
pub fn as_if_killed(dir: &Path) -> TempDir {
    loop {
        let copy = scratch();
        // Background threads may be writing. Retry until the copy shows a single moment.
        match copied_at_rest(dir, copy.path()) {
            Ok(true) => return copy,
            Ok(false) => {}
            // A file was unlinked during the copy.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => panic!("{} can't be copied: {error}", dir.display()),
        }
    }
}

/// Copies the folder and returns whether it stayed unchanged meanwhile.
fn copied_at_rest(from: &Path, to: &Path) -> io::Result<bool> {
    let before = listing(from)?;
    copy_folder(from, to)?;
    Ok(listing(from)? == before)
}

/// Lists all files below a folder with their sizes and modification times.
fn listing(dir: &Path) -> io::Result<Vec<(PathBuf, u64, SystemTime)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let metadata = fs::metadata(&path)?;
        if metadata.is_dir() {
            found.extend(listing(&path)?);
        } else {
            found.push((path, metadata.len(), metadata.modified()?));
        }
    }
    found.sort();
    Ok(found)
}

pub fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), &target)?;
        }
    }
    Ok(())
}

/// The files in a folder with this extension, in order.
pub fn files_with(dir: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|found| found == extension))
        .collect();
    found.sort();
    found
}

/// Every `step`-th number up to `end`, or every `full_step`-th if `ROLLCALL_FULL` is set.
pub fn sampled(end: u64, step: usize, full_step: usize) -> impl Iterator<Item = u64> {
    let full = std::env::var_os("ROLLCALL_FULL").is_some();
    (0..end).step_by(if full { full_step } else { step })
}
