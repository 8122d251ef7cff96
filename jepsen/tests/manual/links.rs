//! Checks references: links between pages, pages named in the code, and source files named in pages.

use std::path::Path;

use crate::page::{Page, anchor};
use crate::tree;

/// Released programs name these pages of `docs`, in a message or in a pack's README. Each leads to the present place.
const FORMER_PAGES: [&str; 14] = [
    "docs/discover.md",
    "docs/facts.md",
    "docs/groups.md",
    "docs/hooks.md",
    "docs/install.md",
    "docs/logs.md",
    "docs/major-upgrades.md",
    "docs/monitoring.md",
    "docs/own-packs.md",
    "docs/packs.md",
    "docs/rollouts.md",
    "docs/site-checks.md",
    "docs/system-packages.md",
    "docs/trial.md",
];

fn all_pages() -> Vec<Page> {
    tree::files("").iter().filter(|path| path.ends_with(".md")).map(|path| Page::load(path)).collect()
}

#[test]
fn links_lead_to_existing_files_and_headings() {
    let mut broken = Vec::new();
    for page in all_pages() {
        for link in page.links.iter().filter(|link| !link.contains("://")) {
            let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
            let here = Path::new(&page.path);
            let target = if file.is_empty() { here.to_owned() } else { here.with_file_name(file) };
            let has_heading = || Page::load(target.to_str().unwrap()).headings.iter().any(|h| anchor(h) == fragment);
            if !(tree::root().join(&target).exists() && (fragment.is_empty() || has_heading())) {
                broken.push(format!("{}: {link}", page.path));
            }
        }
    }
    assert!(broken.is_empty(), "broken links: {broken:#?}");
}

#[test]
fn index_links_to_every_page() {
    const INDEX: &str = "docs/README.md";
    assert!(Page::load("README.md").links.iter().any(|link| link == INDEX));
    let links: Vec<String> = Page::load(INDEX).links.iter().map(|link| format!("docs/{link}")).collect();
    let mut missing = tree::files("docs");
    missing.retain(|path| {
        path.ends_with(".md") && !path.starts_with("docs/adr/") && path != INDEX && !links.contains(path)
    });
    missing.retain(|path| !FORMER_PAGES.contains(&path.as_str()));
    assert!(missing.is_empty(), "{INDEX} has no link to {missing:?}");
}

#[test]
fn pages_that_released_programs_name_lead_on() {
    for path in FORMER_PAGES {
        assert!(!Page::load(path).links.is_empty(), "{path} leads nowhere");
    }
}

#[test]
fn pages_named_in_the_code_exist() {
    let mut missing = Vec::new();
    for file in tree::files("").iter().filter(|path| path.ends_with(".rs") || path.starts_with("scripts/")) {
        let text = tree::read(file);
        let words = text.split(|c: char| !c.is_alphanumeric() && !"/-.".contains(c));
        for word in words.map(|word| word.trim_end_matches('.')) {
            if word.starts_with("docs/") && word.ends_with(".md") && !tree::root().join(word).exists() {
                missing.push(format!("{file}: {word}"));
            }
        }
    }
    assert!(missing.is_empty(), "no such page: {missing:#?}");
}

/// A page names a source file by the end of its path, and an item in it as `file.rs::item`.
#[test]
fn source_files_and_items_named_in_pages_exist() {
    let files = tree::files("");
    let mut missing = Vec::new();
    for page in all_pages() {
        for code in &page.inline_code {
            let (name, item) = code.split_once("::").unwrap_or((code, ""));
            if !name.ends_with(".rs") || name.contains(['*', ' ', '{']) {
                continue;
            }
            if !files.iter().any(|file| Path::new(file).ends_with(name) && tree::read(file).contains(item)) {
                missing.push(format!("{}: {code}", page.path));
            }
        }
    }
    assert!(missing.is_empty(), "not in the source: {missing:#?}");
}
