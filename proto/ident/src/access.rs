//! The ids of keys and secrets, the names of people and schedules, and name patterns.

use std::fmt;
use std::str::FromStr;

use bincode::{Decode, Encode};

use crate::ParseError;
use crate::id::write_hex;
use crate::text::Text;

macro_rules! hash {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        ///
        /// It prints as its first 16 hexadecimal digits.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
        pub struct $name(pub [u8; 32]);

        impl $name {
            /// Whether its hexadecimal form begins with `digits`, in either case. An empty prefix matches nothing.
            #[must_use]
            pub fn has_prefix(&self, digits: &str) -> bool {
                let mut own = self.0.iter().flat_map(|byte| [byte >> 4, byte & 15]).map(u32::from);
                !digits.is_empty() && digits.chars().all(|digit| own.next().is_some_and(|own| digit.to_digit(16) == Some(own)))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write_hex(f, &self.0[..8])
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
    };
}

hash! {
    /// SHA-256 of a public key, or of a bearer key's secret.
    KeyId
}
hash! {
    /// SHA-256 of an invitation's secret.
    SecretHash
}

macro_rules! name {
    ($(#[$doc:meta])* $name:ident, $what:literal) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
        pub struct $name(Text);

        impl $name {
            /// The name as text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl FromStr for $name {
            type Err = ParseError;

            fn from_str(text: &str) -> Result<Self, ParseError> {
                parse_name($what, text).map(Self)
            }
        }
    };
}

name! {
    /// The name of a person or a bearer key. Parsing makes it lower case, so that `Ann` and `ann` are one person.
    UserName, "user or key name"
}

name! {
    /// The name of a schedule. It has the form of a [`UserName`].
    ScheduleName, "schedule name"
}

fn parse_name(what: &'static str, text: &str) -> Result<Text, ParseError> {
    let name = text.trim().to_ascii_lowercase();
    let refuse = |expected| Err(ParseError::new(what, text, expected));
    if name.len() > 64 || !name.starts_with(|c: char| c.is_ascii_alphanumeric()) || !has_only(&name, "-_.@") {
        return refuse("letters, digits, '-', '_', '.' and '@', at most 64, beginning with a letter or digit");
    }
    if name == "rollcall" {
        return refuse("this name is reserved for the coordinator");
    }
    Ok(name.as_str().into())
}

fn has_only(text: &str, punctuation: &str) -> bool {
    text.chars().all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c))
}

/// A node or group name in which `*` stands for any text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct Pattern(Text);

impl Pattern {
    /// Whether the pattern matches all of `name`. Takes linear time.
    #[must_use]
    pub fn matches(&self, name: &str) -> bool {
        let Some((first, rest)) = self.0.split_once('*') else { return *self.0 == *name };
        let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
        let inner = name.strip_prefix(first).and_then(|name| name.strip_suffix(last));
        inner.and_then(|inner| middle.split('*').try_fold(inner, |left, part| Some(left.split_once(part)?.1))).is_some()
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl FromStr for Pattern {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let pattern = text.trim();
        if (1..=201).contains(&pattern.len()) && has_only(pattern, "-_.*") {
            Ok(Self(pattern.into()))
        } else {
            Err(ParseError::new("pattern", text, "a name in which '*' stands for any text, like 'redis.*'"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pattern_matches_whole_names() {
        for (pattern, matching, other) in
            [("a.b", "a.b", "a.bc"), ("a.*", "a.b", "ba.b"), ("a*a", "aa", "a"), ("*b**c*", "abcd", "acbd")]
        {
            let pattern: Pattern = pattern.parse().unwrap();
            assert!(pattern.matches(matching) && !pattern.matches(other), "{pattern}");
        }
    }

    #[test]
    fn user_names_are_lower_case_and_differ_from_other_actors() {
        assert_eq!(" Ann@Example.org\r\n".parse::<UserName>().unwrap().as_str(), "ann@example.org");
        for bad in ["", "Rollcall", "key:ci", "local:root", "-x", "a b"] {
            assert!(bad.parse::<UserName>().is_err(), "{bad}");
        }
    }

    #[test]
    fn key_id_is_found_by_a_prefix() {
        let id = KeyId([0xab; 32]);
        assert!(id.has_prefix("ABa") && id.has_prefix(&id.to_string()) && id.has_prefix(&"ab".repeat(32)));
        assert!(!id.has_prefix("") && !id.has_prefix("b") && !id.has_prefix(&("ab".repeat(32) + "x")));
    }
}
