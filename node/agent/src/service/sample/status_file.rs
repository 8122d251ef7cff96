//! Reads the file in which a service reports its role and its replica sets.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

use serde_json::{Map, Value};

/// BOUND: the longest list of sets fits, with one indented name in each line.
const STATUS_FILE_BYTES: u64 = 1 << 20;

/// A status file, as one sample has found it.
#[derive(Debug)]
pub(super) struct StatusFile {
    pub path: PathBuf,
    pub content: Content,
}

#[derive(Debug)]
pub(super) enum Content {
    Missing,
    /// It was never written, or is being rewritten.
    Empty,
    /// TOML or JSON.
    Table(Map<String, Value>),
    /// Other text, whose lines may still be understood. Neither `primary = True` nor a repeated key is valid TOML.
    Lines {
        text: String,
        problem: String,
    },
    Unreadable(String),
}

impl StatusFile {
    pub fn load(path: &Path) -> Self {
        let content = match read_bytes(path) {
            Ok(bytes) => Content::parse(&bytes),
            Err(error) if error.kind() == ErrorKind::NotFound => Content::Missing,
            Err(error) => Content::Unreadable(error.to_string()),
        };
        Self { path: path.to_owned(), content }
    }

    /// Its name in messages.
    pub fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    #[cfg(test)]
    pub fn of(text: &str) -> Self {
        Self { path: "status.toml".into(), content: Content::parse(text.as_bytes()) }
    }
}

impl Content {
    fn parse(bytes: &[u8]) -> Self {
        let (text, is_malformed) = encoding_rs::UTF_8.decode_with_bom_removal(bytes);
        let text = text.trim_start();
        if is_malformed {
            Self::Unreadable("it is not UTF-8".to_owned())
        } else if text.is_empty() {
            Self::Empty
        } else if text.starts_with('{') {
            serde_json::from_str(text).map_or_else(|error| Self::Unreadable(format!("not JSON: {error}")), Self::Table)
        } else {
            match toml::from_str(text.trim_end()) {
                Ok(table) => Self::Table(table),
                Err(error) => Self::Lines { text: text.to_owned(), problem: format!("not TOML: {}", error.message()) },
            }
        }
    }
}

fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    // Opening a named pipe would block.
    let found = fs::metadata(path)?;
    if !found.is_file() {
        return Err(io::Error::other("it is no regular file"));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(STATUS_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > STATUS_FILE_BYTES {
        let length = found.len().max(STATUS_FILE_BYTES + 1);
        return Err(io::Error::other(format!("it has {length} bytes, and {STATUS_FILE_BYTES} are allowed")));
    }
    Ok(bytes)
}

/// The text from the value of the last line `KEY = VALUE` or `KEY: VALUE` on. Lines below a `[table]` do not count.
pub(super) fn from_last_value(text: &str, is_key: impl Fn(&str) -> bool) -> Option<&str> {
    let (mut found, mut start) = (None, 0);
    for line in text.split_inclusive('\n').take_while(|line| !line.trim_start().starts_with('[')) {
        if let Some((key, _)) =
            line.split_once(['=', ':']).filter(|(key, _)| is_key(key.trim().trim_matches(['"', '\''])))
        {
            found = Some(&text[start + key.len() + 1..]);
        }
        start += line.len();
    }
    found
}

/// The first line, without its comment.
pub(super) fn first_line(text: &str) -> &str {
    text.split(['\n', '#']).next().unwrap_or_default().trim()
}
