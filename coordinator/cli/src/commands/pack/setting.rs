//! A setting of a pack: a comment line, followed by an assignment with a quoted default.

use rollcall_ident::Millis;
use serde::Serialize;

use super::catalog::MANIFEST;

/// A value that `--set` can change, in `settings.sh` or in the manifest.
#[derive(Debug, Serialize)]
pub struct Setting {
    pub key: &'static str,
    pub default: &'static str,
    pub meaning: &'static str,
    /// The assignment as the pack has it.
    #[serde(skip)]
    pub line: &'static str,
    #[serde(skip)]
    pub file: &'static str,
}

impl Setting {
    pub fn all_in(file: &'static str, text: &'static str) -> impl Iterator<Item = Self> {
        text.lines().zip(text.lines().skip(1)).filter_map(move |(comment, line)| {
            let (key, value) = line.split_once('=')?;
            let default = value.split(['\'', '"']).nth(1)?;
            Some(Self { key: key.trim(), default, meaning: comment.strip_prefix("# ")?, line, file })
        })
    }

    /// The assignment with another value. The error says what the value must be.
    pub fn line_with(&self, value: &str) -> Result<String, &'static str> {
        let value = self.check(value)?;
        Ok(match (self.file, value.as_str()) {
            (MANIFEST, "") => format!("# {}", self.line),
            (MANIFEST, _) => format!("{} = {}", self.key, toml::Value::String(value)),
            _ => self.line.replacen(&shell_quoted(self.default), &shell_quoted(&value), 1),
        })
    }

    /// The default or the key gives the type.
    fn check(&self, value: &str) -> Result<String, &'static str> {
        if self.default.parse::<bool>().is_ok() {
            value.to_ascii_lowercase().parse::<bool>().map(|value| value.to_string()).or(Err("true or false"))
        } else if self.key == "port" {
            value.parse::<u16>().map(|value| value.to_string()).or(Err("a port number"))
        } else if self.default.parse::<u64>().is_ok() {
            value.parse::<u64>().map(|value| value.to_string()).or(Err("a whole number"))
        } else if self.key == "stop_timeout" && value != "infinity" && value.parse::<Millis>().is_err() {
            Err("a duration like 10m, or infinity")
        } else if self.key.ends_with("_file") && !value.is_empty() && !value.starts_with('/') {
            Err("an absolute path on the nodes")
        } else {
            Ok(value.to_owned())
        }
    }
}

fn shell_quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
