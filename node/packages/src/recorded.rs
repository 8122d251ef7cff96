//! Checks that today's code reads the records of released agents. The agent's unit tests include this file too.
//!
//! Each crate has the records in `tests/records/VERSION`, as `NAME` or `CASE.NAME`. Version 0.7.0 has them all.
//! Another version has those that it writes differently. Never edit one; `docs/internals/formats.md` says what to do.

use std::fs;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde_json::Value;

/// Asserts that `load` loses nothing of any recorded JSON file with this name.
pub(crate) fn assert_json_is_kept<T: Serialize>(name: &str, load: impl Fn(&Path) -> T) {
    for file in files_named(name) {
        let text = fs::read_to_string(&file).unwrap();
        // A seal may follow the value.
        let mut recorded: Value = serde_json::Deserializer::from_str(&text).into_iter().next().unwrap().unwrap();
        if let Some(members) = recorded.as_object_mut() {
            members.remove("blake3 checksum");
        }
        assert_is_kept(&file, &recorded, &load(&file));
    }
}

/// The recorded files with this name, of all versions.
pub(crate) fn files_named(name: &str) -> Vec<PathBuf> {
    let entries_of = |folder: PathBuf| fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let ending = format!(".{name}");
    let versions = entries_of(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/records"));
    let mut files: Vec<PathBuf> = versions.flat_map(entries_of).collect();
    files.retain(|file| file.ends_with(name) || file.to_string_lossy().ends_with(&ending));
    assert!(!files.is_empty(), "no recorded file is named {name}");
    files
}

/// Asserts that `loaded` has each name and value of `recorded`. It may have further fields.
pub(crate) fn assert_is_kept(file: &Path, recorded: &Value, loaded: &impl Serialize) {
    assert_contains(&serde_json::to_value(loaded).unwrap(), recorded, &format!("{}: ", file.display()));
}

fn assert_contains(loaded: &Value, recorded: &Value, place: &str) {
    match (loaded, recorded) {
        (Value::Object(loaded), Value::Object(recorded)) => {
            for (key, value) in recorded {
                let place = format!("{place}.{key}");
                assert_contains(loaded.get(key).unwrap_or_else(|| panic!("{place} is lost")), value, &place);
            }
        }
        (Value::Array(loaded), Value::Array(recorded)) if loaded.len() == recorded.len() => {
            for (index, value) in recorded.iter().enumerate() {
                assert_contains(&loaded[index], value, &format!("{place}[{index}]"));
            }
        }
        _ => assert_eq!(loaded, recorded, "{place} has changed"),
    }
}
