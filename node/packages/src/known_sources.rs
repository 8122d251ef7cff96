//! Remembers which sources have had a package. A source that is down may have no list on the machine that could tell.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::Result;
use crate::store::{load_json, store_text};

const FILE: &str = "sources.json";

/// Adds the sources that have the package now, and returns all that have ever had it.
pub(crate) fn remember<S>(folder: &Path, package: &str, present: impl IntoIterator<Item = S>) -> Result<BTreeSet<S>>
where
    S: Ord + Serialize + DeserializeOwned,
{
    let file = folder.join(FILE);
    let mut known: BTreeMap<String, BTreeSet<S>> =
        load_json(&file, "the list of the sources that have had each package")?.unwrap_or_default();
    let sources = known.entry(package.to_owned()).or_default();
    let count_before = sources.len();
    sources.extend(present);
    if sources.len() > count_before {
        // Without the record, only the present lists count.
        // FORMAT: each key is a package, so version 0.4 would not read a checksum.
        let _ = store_text(&file, &serde_json::to_string_pretty(&known).expect("its keys are text"));
    }
    Ok(known.remove(package).unwrap_or_default())
}
