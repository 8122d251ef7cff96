//! Keeps the manual short. Words are counted as by `wc -w`, so markup and test comments count too.

use crate::page::Page;
use crate::tree;

const MAX_WORDS: usize = 45_000;
const MAX_WORDS_TO_THE_FIRST_NIGHT: usize = 2_500;
const MAX_CONCEPTS: usize = 15;

/// The READMEs of the packs, the API, the CLI's output and the alert rules may have this many words. Any more count as manual.
const FREE_README_WORDS: usize = 18_200;

fn word_count(text: &str) -> usize {
    text.split_whitespace().count()
}

fn words_in(paths: impl IntoIterator<Item = String>) -> usize {
    paths.into_iter().map(|path| word_count(&tree::read(&path))).sum()
}

#[test]
fn written_pages_are_short() {
    let pages = words_in(Page::manual().into_iter().map(|page| page.path));
    let files = ["coordinator/cli", "coordinator/monitoring", "node", "proto"].into_iter().flat_map(tree::files);
    let readmes = words_in(files.filter(|path| path.ends_with("/README.md")));
    let words = pages + readmes.saturating_sub(FREE_README_WORDS);
    println!("{words} words: {pages} in the pages, and {readmes} in other READMEs");
    assert!(words <= MAX_WORDS, "the manual has {words} words; move edge cases to `--help` or a reason's comment");
}

/// The way leads through the README's first screen and the folder `start`.
#[test]
fn way_to_the_first_night_is_short() {
    let readme = tree::read("README.md");
    let words = word_count(readme.split("\n## ").next().unwrap()) + words_in(tree::files("docs/start"));
    println!("{words} words");
    assert!(words <= MAX_WORDS_TO_THE_FIRST_NIGHT, "the way to the first night has {words} words");
}

/// The page sets each term in bold.
#[test]
fn concepts_have_few_terms() {
    let page = tree::read("docs/start/concepts.md");
    let terms: Vec<&str> = page.split("**").skip(1).step_by(2).collect();
    assert!((1..=MAX_CONCEPTS).contains(&terms.len()), "{terms:?}");
}
