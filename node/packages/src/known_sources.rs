//! Remembers which sources have had a package. A source that is down may have no list on the machine that could tell.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::store::{load_json, store_json};

const FILE: &str = "sources.json";

/// Adds the sources that have the package now, and returns all that have ever had it.
pub(crate) fn remember<S>(folder: &Path, package: &str, present: impl IntoIterator<Item = S>) -> BTreeSet<S>
where
    S: Ord + Serialize + DeserializeOwned,
{
    let file = folder.join(FILE);
    let mut known: BTreeMap<String, BTreeSet<S>> = load_json(&file).unwrap_or_default();
    let sources = known.entry(package.to_owned()).or_default();
    let count_before = sources.len();
    sources.extend(present);
    if sources.len() > count_before {
        // Without the record, only the present lists count.
        let _ = store_json(&file, &known);
    }
    known.remove(package).unwrap_or_default()
}
