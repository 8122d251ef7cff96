//! Finds the configuration files that a patch has not installed, because the machine has changed its own.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::store::{load_json, store_json};
use crate::transaction::Folders;

const FILE: &str = "config-files.json";

/// dpkg, ucf and rpm add these to the name of the package's file.
const SUFFIXES: [&str; 3] = [".dpkg-dist", ".ucf-dist", ".rpmnew"];

/// BOUND: the levels of folders below `/etc`.
const MAX_DEPTH: u32 = 8;

/// The inode and the time of the last change of each such file, by its path.
type SideFiles = BTreeMap<String, (u64, i64)>;

#[derive(Serialize, Deserialize)]
struct BeforePatch {
    rollout: String,
    files: SideFiles,
}

impl Folders {
    /// Records those that exist before the first installation of `rollout`.
    pub(super) fn note_config_files(&self, rollout: &str) -> Result<()> {
        if self.config_files_before(rollout).is_some() {
            return Ok(());
        }
        store_json(&self.records.join(FILE), &BeforePatch { rollout: rollout.to_owned(), files: side_files() })
    }

    /// Those that have appeared or were replaced since.
    pub(super) fn new_config_files(&self, rollout: &str) -> Vec<String> {
        let Some(before) = self.config_files_before(rollout) else { return Vec::new() };
        side_files().into_iter().filter(|(path, file)| before.get(path) != Some(file)).map(|(path, _)| path).collect()
    }

    /// A damaged record stops no patch, because only the summary needs it.
    fn config_files_before(&self, rollout: &str) -> Option<SideFiles> {
        let before: BeforePatch = load_json(&self.records.join(FILE), "the list of configuration files").ok()??;
        (before.rollout == rollout).then_some(before.files)
    }
}

fn side_files() -> SideFiles {
    let mut files = SideFiles::new();
    add_side_files(Path::new("/etc"), MAX_DEPTH, &mut files);
    files
}

/// It follows no link, and passes over what it can't read.
fn add_side_files(folder: &Path, depth: u32, files: &mut SideFiles) {
    for entry in folder.read_dir().into_iter().flatten().flatten() {
        let path = entry.path().to_string_lossy().into_owned();
        if SUFFIXES.iter().any(|suffix| path.ends_with(suffix)) {
            files.extend(entry.metadata().map(|file| (path, (file.ino(), file.mtime()))));
        } else if depth > 0 && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            add_side_files(&entry.path(), depth - 1, files);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<BeforePatch>(FILE);
    }
}
