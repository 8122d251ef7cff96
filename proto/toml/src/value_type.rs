//! The type of one setting.
//!
//! Only `text` and `lines` can begin with a dash, and only `lines` can have a line break. A `path` may contain quotes
//! and `$`, so a hook must still quote it.

use std::fmt;
use std::str::FromStr;

use serde::Deserialize;

/// A type such as `port` or `optional path`. It is displayed as what a value must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct ValueType {
    kind: Kind,
    /// Whether an empty string stands for "not set".
    is_optional: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Boolean,
    Integer,
    Port,
    Path,
    Host,
    Url,
    Name,
    Version,
    Words,
    Text,
    Lines,
}

const KINDS: [(&str, Kind); 11] = [
    ("boolean", Kind::Boolean),
    ("integer", Kind::Integer),
    ("port", Kind::Port),
    ("path", Kind::Path),
    ("host", Kind::Host),
    ("url", Kind::Url),
    ("name", Kind::Name),
    ("version", Kind::Version),
    ("words", Kind::Words),
    ("text", Kind::Text),
    ("lines", Kind::Lines),
];

impl ValueType {
    /// The value as a hook gets it, or `None` if it has another type. A string may hold a number or a boolean.
    #[must_use]
    pub fn text_of(self, value: &toml::Value) -> Option<String> {
        match value {
            toml::Value::String(text) if text.is_empty() && self.is_optional => Some(String::new()),
            toml::Value::String(text) => self.kind.normalize(text),
            toml::Value::Array(items) if self.kind == Kind::Words => {
                let words: Option<Vec<&str>> = items.iter().map(toml::Value::as_str).collect();
                self.kind.normalize(&words?.join(" "))
            }
            toml::Value::Array(_) | toml::Value::Table(_) => None,
            scalar => self.kind.normalize(&scalar.to_string()),
        }
    }

    /// The value that a file stores for `text`, or `None` if that has another type.
    #[must_use]
    pub fn value_of(self, text: &str) -> Option<toml::Value> {
        let text = self.text_of(&text.into())?;
        let typed = match self.kind {
            Kind::Boolean => text.parse().ok().map(toml::Value::Boolean),
            Kind::Integer | Kind::Port => text.parse().ok().map(toml::Value::Integer),
            _ => None,
        };
        Some(typed.unwrap_or(toml::Value::String(text)))
    }
}

impl Kind {
    fn normalize(self, text: &str) -> Option<String> {
        let is_one_line = !text.contains(char::is_control);
        let is_valid = match self {
            Self::Boolean => return text.to_ascii_lowercase().parse::<bool>().ok().map(|it| it.to_string()),
            // A shell reads a leading zero as octal, and computes with 64 bits and a sign.
            Self::Integer => return text.parse::<i64>().ok().filter(|it| *it >= 0).map(|it| it.to_string()),
            Self::Port => return text.parse::<u16>().ok().map(|it| it.to_string()),
            Self::Path => text.starts_with('/') && is_one_line,
            Self::Host => is_word(text, ":", ".-:%"),
            Self::Url => is_word(text, "[", ".-~:/?#[]@%+=&,") && text.contains(':'),
            Self::Name => is_word(text, "", ".-+:@/"),
            Self::Version => {
                text.strip_prefix('v').unwrap_or(text).starts_with(|first: char| first.is_ascii_digit())
                    && is_word(text, "", ".-+:~^")
            }
            Self::Words => {
                is_one_line && text.split([' ', ',']).all(|word| word.is_empty() || is_word(word, "", ".-+:~^=@/"))
            }
            Self::Text => is_one_line && !text.is_empty(),
            Self::Lines => !text.contains(|it: char| it.is_control() && !"\n\r\t".contains(it)),
        };
        is_valid.then(|| text.to_owned())
    }
}

/// Whether `text` has only letters, digits, underscores and the given signs, and is not empty.
fn is_word(text: &str, first_signs: &str, signs: &str) -> bool {
    let is_among =
        |character: char, signs: &str| character.is_alphanumeric() || character == '_' || signs.contains(character);
    text.starts_with(|first| is_among(first, first_signs)) && text.chars().all(|it| is_among(it, signs))
}

impl FromStr for ValueType {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.strip_prefix("optional ").unwrap_or(text);
        let Some((_, kind)) = KINDS.into_iter().find(|(known, _)| *known == name) else {
            let names = KINDS.map(|(name, _)| name).join(", ");
            return Err(format!("the types are {names}, each also after the word optional"));
        };
        Ok(Self { kind, is_optional: name != text })
    }
}

impl TryFrom<String> for ValueType {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl fmt::Display for ValueType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.kind {
            Kind::Boolean => "true or false",
            Kind::Integer => "a whole number",
            Kind::Port => "a port number",
            Kind::Path => "an absolute path",
            Kind::Host => "a host name or an IP address",
            Kind::Url => "a URL",
            Kind::Name => "a name of letters, digits and _.-+:@/",
            Kind::Version => "a version such as 1.2.3",
            Kind::Words => "words of letters, digits and _.-+:~^=@/",
            Kind::Text => "one line of text",
            Kind::Lines => "lines of text",
        })
    }
}
