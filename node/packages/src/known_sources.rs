//! Remembers which sources have had a package. A source that is down may have no list on the machine that could tell.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::Result;
use crate::store::{load_json, remove_file, store_text};

const FILE: &str = "sources.json";

/// Adds the sources that have the package now, and returns all that have ever had it.
pub(crate) fn remember<S>(folder: &Path, package: &str, present: impl IntoIterator<Item = S>) -> Result<BTreeSet<S>>
where
    S: Ord + Serialize + DeserializeOwned,
{
    Ok(remember_all(folder, [(package, present)])?.remove(package).unwrap_or_default())
}

/// The same for many packages. Returns the whole record.
pub(crate) fn remember_all<'a, S>(
    folder: &Path,
    packages: impl IntoIterator<Item = (&'a str, impl IntoIterator<Item = S>)>,
) -> Result<BTreeMap<String, BTreeSet<S>>>
where
    S: Ord + Serialize + DeserializeOwned,
{
    let file = folder.join(FILE);
    let mut known: BTreeMap<String, BTreeSet<S>> =
        load_json(&file, "the list of the sources that have had each package")?.unwrap_or_default();
    let mut has_grown = false;
    for (package, present) in packages {
        for source in present {
            has_grown |= known.entry(package.to_owned()).or_default().insert(source);
        }
    }
    if has_grown {
        // Without the record, only the present lists count.
        // FORMAT: each key is a package, so the file has no checksum.
        let _ = store_text(&file, &serde_json::to_string_pretty(&known).expect("its keys are text"));
    }
    Ok(known)
}

/// This file exists while the last patch has done without a source. The lists alone would look fresh.
pub(crate) fn dead_source_mark(folder: &Path) -> PathBuf {
    folder.join(".dead-source")
}

pub(crate) fn note_dead_source(folder: &Path, has_dead_source: bool) -> Result<()> {
    let mark = dead_source_mark(folder);
    match (has_dead_source, mark.exists()) {
        (true, false) => store_text(&mark, ""),
        (false, true) => remove_file(&mark),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<BTreeMap<String, BTreeSet<String>>>(&format!("dnf.{FILE}"));
    }
}
