//! Small files that survive a power cut. A missing file or folder is empty, and one that can't be read is an error.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use rollcall_ident::StableSort as _;
use rollcall_os::{AtomicWriter, folder_of, sync_folder};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::error::{Error, Result};

/// FORMAT: a JSON object has the hash of its other members under this key. A record of version 0.4 has none.
const CHECKSUM_KEY: &str = "blake3 checksum";

/// CRASH: the file has its old or its new content.
pub(crate) fn store_text(path: &Path, text: &str) -> Result<()> {
    let writer = AtomicWriter::new(path, path.with_added_extension("new"));
    fs::create_dir_all(folder_of(path)).and_then(|()| writer.write(text.as_bytes())).map_err(Error::at(path))
}

/// CRASH: the lines are on disk when this returns.
pub(crate) fn append_lines(path: &Path, lines: impl IntoIterator<Item = String>) -> Result<()> {
    let text: String = lines.into_iter().map(|line| line + "\n").collect();
    let folder = path.parent().expect("a file has a folder");
    let append = || -> io::Result<()> {
        fs::create_dir_all(folder)?;
        let mut file = File::options().create(true).append(true).open(path)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        sync_folder(folder)
    };
    if text.is_empty() { Ok(()) } else { append().map_err(Error::at(path)) }
}

pub(crate) fn store_json(path: &Path, value: &impl Serialize) -> Result<()> {
    let mut json = serde_json::to_value(value).map_err(io::Error::other).map_err(Error::at(path))?;
    let checksum = checksum_of(&json);
    if let Some(members) = json.as_object_mut() {
        members.insert(CHECKSUM_KEY.to_owned(), checksum);
    }
    store_text(path, &format!("{json:#}"))
}

/// `None` if the file is missing. `loss` tells an operator what the removal of a damaged file forgets.
pub(crate) fn load_json<T: DeserializeOwned>(path: &Path, loss: &str) -> Result<Option<T>> {
    let Some(bytes) = unless_missing(fs::read(path)).map_err(Error::at(path))? else { return Ok(None) };
    let file = path.display();
    let damaged =
        |cause: String| Error::Failed(format!("{file} is damaged ({cause}). To go on without {loss}, run `rm {file}`"));
    let mut json: Value = serde_json::from_slice(&bytes).map_err(|error| damaged(error.to_string()))?;
    let stored = json.as_object_mut().and_then(|members| members.remove(CHECKSUM_KEY));
    if stored.is_some_and(|stored| stored != checksum_of(&json)) {
        return Err(damaged("its checksum is wrong".to_owned()));
    }
    serde_json::from_value(json).map(Some).map_err(|error| damaged(error.to_string()))
}

/// Asserts that each recorded file with this name loads as a `T`, and loses nothing.
#[cfg(test)]
pub(crate) fn assert_records_load<T: Serialize + DeserializeOwned>(name: &str) {
    crate::recorded::assert_json_is_kept(name, |file| load_json::<T>(file, "it").unwrap());
}

fn checksum_of(json: &Value) -> Value {
    let mut sorted = json.clone();
    sorted.sort_all_objects();
    blake3::hash(sorted.to_string().as_bytes()).to_string().into()
}

/// Empty if the file is missing.
pub(crate) fn text_of(path: impl AsRef<Path>) -> Result<String> {
    let bytes = unless_missing(fs::read(&path)).map_err(Error::at(path.as_ref()))?;
    Ok(String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned())
}

/// The folder's entries, sorted. Empty if it is missing.
pub(crate) fn entries_of(folder: impl AsRef<Path>) -> Result<Vec<PathBuf>> {
    let list = || fs::read_dir(&folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<PathBuf>>>();
    let mut paths = unless_missing(list()).map_err(Error::at(folder.as_ref()))?.unwrap_or_default();
    paths.stable_sort();
    Ok(paths)
}

/// `None` if the file is missing.
pub(crate) fn metadata_of(path: &Path) -> Result<Option<fs::Metadata>> {
    unless_missing(path.metadata()).map_err(Error::at(path))
}

pub(crate) fn remove_file(path: &Path) -> Result<()> {
    unless_missing(fs::remove_file(path)).map(drop).map_err(Error::at(path))
}

fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        result => result.map(Some),
    }
}

pub(crate) fn digest_of(path: &Path) -> Result<String> {
    let digest = || Ok(blake3::Hasher::new().update_reader(File::open(path)?)?.finalize().to_string());
    digest().map_err(Error::at(path))
}
