//! Checks references: links between pages, pages named in the code, and source files named in pages.

use std::path::Path;

use crate::page::{Page, anchor};
use crate::tree;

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
    assert!(missing.is_empty(), "{INDEX} has no link to {missing:?}");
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
