//! A setting of a pack: a comment line, followed by an assignment with a quoted default.

use rollcall_ident::Millis;
use rollcall_toml::ValueType;
use serde::Serialize;

/// The manifest's tables whose `timeout` is a setting, each with that setting's name.
const TIME_LIMITS: [(&str, &str); 2] = [("hooks.install", "install_timeout"), ("hooks.health-check", "check_timeout")];

/// A value that `--set` can change, in `settings.sh` or in the manifest.
#[derive(Debug, Serialize)]
pub struct Setting<'a> {
    /// Its name.
    pub key: &'a str,
    /// Its value unless somebody sets another.
    pub default: &'a str,
    /// The comment above it.
    pub meaning: &'a str,
    /// The assignment as the pack has it.
    #[serde(skip)]
    pub line: &'a str,
    /// Its table and its key there, if the manifest holds it.
    #[serde(skip)]
    pub in_manifest: Option<(&'a str, &'a str)>,
}

impl<'a> Setting<'a> {
    /// The settings in a pack's `settings.sh` or manifest. Only a manifest has tables.
    pub fn all_in(text: &'a str) -> impl Iterator<Item = Self> {
        let mut table = None;
        text.lines().zip(text.lines().skip(1)).filter_map(move |(comment, line)| {
            table = comment.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).or(table);
            let (name, value) = line.split_once('=')?;
            let is_name =
                |name: &&str| name.chars().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '_');
            let name = Some(name.trim()).filter(is_name)?;
            let limit = TIME_LIMITS.iter().find(|(of, _)| table == Some(*of) && name == "timeout");
            Some(Self {
                key: limit.map_or(name, |(_, key)| key),
                default: value.split(['\'', '"']).nth(1)?,
                meaning: comment.strip_prefix("# ")?,
                line,
                in_manifest: table.map(|table| (table, name)),
            })
        })
    }

    /// The value as a hook gets it. The error says what the value must be.
    pub fn check(&self, value: &str, expected: ValueType) -> Result<String, String> {
        let value = expected.text_of(&value.into()).ok_or_else(|| expected.to_string())?;
        let duration = value.parse::<Millis>().ok();
        match self.key {
            "stop_timeout" if duration.is_none() && value != "infinity" => {
                Err("a duration like 10m, or infinity".to_owned())
            }
            "install_timeout" | "check_timeout" if duration.is_none_or(|limit| limit == Millis::default()) => {
                Err("a duration above zero, like 30m".to_owned())
            }
            _ => Ok(value),
        }
    }

    /// Its assignment in `settings.sh`, with another value.
    pub fn line_with(&self, value: &str) -> String {
        self.line.replacen(&shell_quoted(self.default), &shell_quoted(value), 1)
    }

    /// Whether the service configuration can override it.
    pub fn is_configurable(&self) -> bool {
        self.line.contains("${ROLLCALL_CONFIG_")
    }
}

pub fn shell_quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
