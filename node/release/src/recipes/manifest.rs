//! Changes single values of a release's manifest, and keeps its author's comments where it can.

use crate::PackagePin;
use serde::Deserialize;
use toml::{Table, Value};

/// Precedes `rollback = false` in a release of a pack without hops.
const ONLY_THIS_RELEASE: &str = "# This upgrade takes another group over a one-way hop.\n";

/// The text of a manifest that is valid TOML and has an ident.
#[derive(Debug, Clone)]
pub struct ManifestText {
    text: String,
    values: Table,
}

#[derive(Deserialize)]
struct Named {
    ident: toml::Spanned<String>,
}

impl ManifestText {
    pub fn parse(text: String) -> Result<Self, toml::de::Error> {
        toml::from_str::<Named>(&text)?;
        Ok(Self { values: text.parse()?, text })
    }

    /// A pack's manifest, which lacks the ident.
    pub fn of_pack(text: &str) -> Result<Self, toml::de::Error> {
        Self::parse(format!("ident = \"\"\n\n{text}"))
    }

    /// A string in a table such as `hooks.install`, or an empty one.
    pub fn get(&self, table: &str, key: &str) -> &str {
        let table = table.split('.').try_fold(&self.values, |outer, name| outer.get(name)?.as_table());
        table.and_then(|table| table.get(key)?.as_str()).unwrap_or_default()
    }

    pub fn has_packages(&self) -> bool {
        self.values.contains_key("packages")
    }

    pub fn names_rollback(&self) -> bool {
        self.values.contains_key("rollback")
    }

    pub fn is_one_way(&self) -> bool {
        self.values.get("rollback") == Some(&false.into())
    }

    /// Adds or removes `rollback = false`.
    pub fn set_one_way(&mut self, is_one_way: bool) {
        const LINE: &str = "rollback = false\n";
        let others = self.text.replacen(ONLY_THIS_RELEASE, "", 1).replacen(LINE, "", 1);
        self.values.remove("rollback");
        self.values.extend(is_one_way.then(|| ("rollback".to_owned(), false.into())));
        self.take_text(format!("{}{}", if is_one_way { LINE } else { "" }, others));
    }

    /// Marks the `rollback = false` that [`Self::set_one_way`] has added, so that nobody takes it for the author's.
    pub fn limit_to_this_release(&mut self) {
        self.take_text(format!("{ONLY_THIS_RELEASE}{}", self.text));
    }

    pub fn is_limited_to_this_release(&self) -> bool {
        self.text.contains(ONLY_THIS_RELEASE)
    }

    /// An empty value removes the key.
    pub fn set(&mut self, table: &str, key: &str, value: &str) {
        if self.get(table, key) == value {
            return;
        }
        let values = table.split('.').try_fold(&mut self.values, |outer, name| {
            outer.entry(name).or_insert_with(|| Table::new().into()).as_table_mut()
        });
        match values {
            Some(values) if value.is_empty() => drop(values.remove(key)),
            Some(values) => drop(values.insert(key.to_owned(), value.into())),
            None => {}
        }
        let line = format!("{}{key} = {}", if value.is_empty() { "# " } else { "" }, Value::from(value));
        self.take_text(with_line(&self.text, &format!("[{table}]"), key, &line));
    }

    /// The text with this ident and exactly these packages.
    pub fn render(mut self, ident: &str, packages: &[PackagePin]) -> String {
        if self.values.remove("packages").is_some() {
            self.take_text(without_packages(&self.text));
        }
        let span = toml::from_str::<Named>(&self.text).expect("no change removes the ident").ident.span();
        self.text.replace_range(span, &format!("\"{ident}\""));
        if packages.is_empty() {
            return self.text;
        }
        let packages = Table::from_iter([("packages".to_owned(), Value::try_from(packages).expect("pins are TOML"))]);
        format!("{}\n\n{packages}", self.text.trim_end())
    }

    /// An edit by lines misses other spellings of a table. The values are then written anew.
    fn take_text(&mut self, edited: String) {
        self.text = if edited.parse::<Table>().as_ref() == Ok(&self.values) { edited } else { self.values.to_string() };
    }
}

fn with_line(text: &str, header: &str, key: &str, line: &str) -> String {
    let mut lines: Vec<&str> = text.lines().collect();
    let Some(start) = lines.iter().position(|other| other.trim() == header).map(|index| index + 1) else {
        return format!("{}\n\n{header}\n{line}\n", text.trim_end());
    };
    let assigns = |other: &&str| other.split_once('=').is_some_and(|(name, _)| name.trim_matches(['#', ' ']) == key);
    match lines[start..].iter().take_while(|other| !other.starts_with('[')).position(assigns) {
        Some(offset) => lines[start + offset] = line,
        None => lines.insert(start, line),
    }
    lines.join("\n") + "\n"
}

fn without_packages(text: &str) -> String {
    let mut is_package = false;
    let mut lines: Vec<&str> = text.lines().collect();
    lines.retain(|line| {
        if line.starts_with('[') {
            is_package = line.trim_start_matches('[').starts_with("packages");
        }
        !is_package
    });
    format!("{}\n", lines.join("\n").trim_end())
}
