//! Generates the pages of `docs/reference` that describe the code, and fails if one is stale. To write them again:
//!
//! ```text
//! UPDATE_GOLDEN=1 scripts/test manual -- reference
//! ```
//!
//! These modules supply only headings. All other text comes from `--help`, doc comments and the metrics' help. A comment may
//! end with a labelled part, such as `Default: 10s.`, which gets a column of its own.

mod checks;
mod commands;
mod comments;
mod metrics;
mod reasons;
mod settings;

use std::collections::BTreeSet;
use std::fs;

use self::comments::Entry;
use crate::page::GENERATED_MARK;
use crate::tree;

const REGENERATE: &str = "UPDATE_GOLDEN=1 scripts/test manual -- reference";

/// The labels that get a column.
const LABELS: [&str; 5] = ["Remedy", "Default", "Severity", "Labels", "Type"];

fn keep(name: &str, title: &str, body: &str) {
    let path = format!("docs/reference/{name}.md");
    let page = format!("{GENERATED_MARK} Edit the code, and run: {REGENERATE} -->\n\n# {title}\n{body}");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(tree::root().join(&path), &page).unwrap();
    }
    let stored = tree::read(&path);
    let difference = stored.lines().zip(page.lines()).find(|(stored, current)| stored != current);
    assert!(stored == page, "{path} is stale: {difference:#?}\nRun `{REGENERATE}`.");
}

/// A heading, an introduction that may be empty, and a table. Of several entries with one name, it has the first.
fn section(heading: &str, introduction: &str, entries: &[Entry]) -> String {
    assert!(!entries.is_empty(), "the code has nothing for {heading:?}");
    let is_used = |label: &&str| entries.iter().any(|entry| entry.text.contains(&format!(" {label}: ")));
    let labels: Vec<&str> = LABELS.into_iter().filter(is_used).collect();
    let header = [&["Name", "Meaning"], &labels[..]].concat();
    let mut table = row(&header) + &row(&vec!["---"; header.len()]);
    let mut seen = BTreeSet::new();
    for entry in entries.iter().filter(|entry| seen.insert(&entry.name)) {
        let mut meaning = entry.text.as_str();
        let mut cells = Vec::new();
        for label in labels.iter().rev() {
            let (rest, value) = meaning.split_once(&format!(" {label}: ")).unwrap_or((meaning, ""));
            meaning = rest;
            cells.insert(0, if *label == "Remedy" { value } else { value.trim_end_matches('.') });
        }
        table += &row(&[&[format!("`{}`", entry.name).as_str(), meaning], &cells[..]].concat());
    }
    let gap = if introduction.is_empty() { "" } else { "\n\n" };
    format!("\n## {heading}\n\n{introduction}{gap}{table}")
}

fn row(cells: &[&str]) -> String {
    let cells: Vec<String> = cells.iter().map(|cell| cell.replace('|', "\\|")).collect();
    format!("| {} |\n", cells.join(" | "))
}
