//! Small files that survive a power cut.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Error, Result};

/// CRASH: the file has its old or its new content.
pub(crate) fn store_text(path: &Path, text: &str) -> Result<()> {
    let folder = path.parent().expect("a file has a folder");
    let write = || -> io::Result<()> {
        fs::create_dir_all(folder)?;
        let new = path.with_added_extension("new");
        let mut file = File::create(&new)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&new, path)?;
        File::open(folder)?.sync_all()
    };
    write().map_err(Error::at(path))
}

pub(crate) fn store_json(path: &Path, value: &impl Serialize) -> Result<()> {
    let text = serde_json::to_string_pretty(value).map_err(io::Error::other).map_err(Error::at(path))?;
    store_text(path, &text)
}

/// `None` if the file is missing or damaged.
pub(crate) fn load_json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

pub(crate) fn digest_of(path: &Path) -> Result<String> {
    let digest = || Ok(blake3::Hasher::new().update_reader(File::open(path)?)?.finalize().to_string());
    digest().map_err(Error::at(path))
}
