//! The names of the replica sets that a member belongs to.

use std::sync::Arc;

use bincode::{Decode, Encode};

/// BOUND: sets of one member. A member with more counts as unknown.
pub const MAX_SETS: usize = 4_096;

/// BOUND: bytes in one name.
const MAX_NAME_BYTES: usize = 255;

/// BOUND: bytes in all names of one member, so that its report fits into one log entry.
const MAX_TOTAL_BYTES: usize = 256 << 10;

/// Sorted names without duplicates, within the limits. A clone is cheap.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct SetNames(Arc<Vec<String>>);

/// Why a list of sets is not accepted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SetNamesError {
    /// More than [`MAX_SETS`].
    #[error("it names {0} sets, and the limit is {MAX_SETS}")]
    TooMany(usize),
    /// One name is too long.
    #[error("a set's name has {0} bytes, and the limit is {MAX_NAME_BYTES}")]
    NameTooLong(usize),
    /// All names together are too long.
    #[error("the names of its sets have {0} bytes, and the limit is {MAX_TOTAL_BYTES}")]
    TooLong(usize),
    /// A name is empty or has a control character.
    #[error("a set's name is empty or has a control character")]
    Unprintable,
}

impl SetNames {
    /// Trims, sorts and checks the names.
    ///
    /// # Errors
    /// The first limit that they exceed.
    pub fn new(names: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self, SetNamesError> {
        let mut names: Vec<String> = names.into_iter().map(|name| name.as_ref().trim().to_owned()).collect();
        names.sort_unstable();
        names.dedup();
        let lengths = || names.iter().map(String::len);
        if names.len() > MAX_SETS {
            Err(SetNamesError::TooMany(names.len()))
        } else if let Some(length) = lengths().find(|length| *length > MAX_NAME_BYTES) {
            Err(SetNamesError::NameTooLong(length))
        } else if lengths().sum::<usize>() > MAX_TOTAL_BYTES {
            Err(SetNamesError::TooLong(lengths().sum()))
        } else if names.iter().any(|name| name.is_empty() || name.contains(char::is_control)) {
            Err(SetNamesError::Unprintable)
        } else {
            Ok(Self(Arc::new(names)))
        }
    }

    /// Reads names that commas, semicolons or spaces separate. Brackets and quotes around them are ignored.
    ///
    /// # Errors
    /// As for [`Self::new`].
    pub fn from_list(text: &str) -> Result<Self, SetNamesError> {
        let text = text.trim();
        let text = text.strip_prefix('[').and_then(|inner| inner.strip_suffix(']')).unwrap_or(text);
        let names = text.split(|c: char| c == ',' || c == ';' || c.is_whitespace());
        Self::new(names.map(|name| name.trim_matches(['"', '\''])).filter(|name| !name.is_empty()))
    }

    /// The names, in byte order.
    #[must_use]
    pub fn as_slice(&self) -> &[String] {
        &self.0
    }

    /// Whether `name` is one of them.
    #[must_use]
    pub fn contains(&self, name: &str) -> bool {
        self.0.binary_search_by(|known| known.as_str().cmp(name)).is_ok()
    }

    /// The names that `other` lacks.
    pub fn without<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a String> {
        let names = if self == other { &[] } else { self.as_slice() };
        names.iter().filter(|name| !other.contains(name))
    }

    /// The names of both.
    ///
    /// # Errors
    /// Together they exceed a limit.
    pub fn union(&self, other: &Self) -> Result<Self, SetNamesError> {
        let added: Vec<&String> = other.without(self).collect();
        if added.is_empty() { Ok(self.clone()) } else { Self::new(self.0.iter().chain(added)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_read_as_people_type_them() {
        let expected = SetNames::new(["a", "b-1"]);
        for text in ["a,b-1", " b-1, a, a,", "a; b-1\r", "a\tb-1", "[\"a\", 'b-1']"] {
            assert_eq!(SetNames::from_list(text), expected, "{text:?}");
        }
        assert_eq!(SetNames::from_list(" "), Ok(SetNames::default()));
    }

    #[test]
    fn each_limit_is_named() {
        let numbered = |count: usize, width: usize| {
            SetNames::new((0..count).map(|number| format!("{number:width$}x").replace(' ', "0")))
        };
        assert!(numbered(MAX_SETS, 10).is_ok());
        assert_eq!(numbered(MAX_SETS + 1, 10), Err(SetNamesError::TooMany(MAX_SETS + 1)));
        assert_eq!(numbered(1, 255), Err(SetNamesError::NameTooLong(256)));
        assert_eq!(numbered(2_000, 199), Err(SetNamesError::TooLong(400_000)));
        assert_eq!(SetNames::new(["a\u{1b}b"]), Err(SetNamesError::Unprintable));
    }
}
