//! Judges the text after `=>` in a scenario.
//!
//! `? QUERY => not TEXT` would pass forever once the product has other words for `TEXT`. It therefore also needs a check
//! `? QUERY => … TEXT …` in some scenario, which shows that this query can give that text. A rewording fails that check,
//! and its correction then fails each `not` that still has the old words.

#![allow(clippy::disallowed_methods, reason = "the test reads the scenarios, the crate may not")]

use std::path::Path;
use std::sync::LazyLock;

/// The name of the query and the expected text of each check without `not`, in all scenarios.
static SHOWN_TEXTS: LazyLock<Vec<(String, String)>> = LazyLock::new(|| {
    let mut shown = Vec::new();
    collect_shown_texts(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests"), &mut shown);
    shown
});

/// Whether `answer` is as expected. `asked` is the text before `=>`.
pub fn holds(asked: &str, answer: &str, expected: &str) -> bool {
    let Some(absent) = expected.strip_prefix("not ") else { return answer.contains(expected) };
    let query = name_of_query(asked);
    assert!(
        SHOWN_TEXTS.iter().any(|(shown_by, text)| *shown_by == query && text.contains(absent)),
        "`{asked} => {expected}` proves nothing: no scenario shows that `{query}` can give this text. \
         Use today's words, or add a check `{query} => {absent}`."
    );
    !answer.contains(absent)
}

/// Leaves out the arguments, such as a node's name.
fn name_of_query(asked: &str) -> String {
    let word_count = if asked.starts_with("? task ") || asked.starts_with("? schedule ") { 3 } else { 2 };
    asked.split(' ').take(word_count).collect::<Vec<_>>().join(" ")
}

fn collect_shown_texts(path: &Path, shown: &mut Vec<(String, String)>) {
    if path.is_dir() {
        for entry in path.read_dir().unwrap() {
            collect_shown_texts(&entry.unwrap().path(), shown);
        }
    } else if path.extension().is_some_and(|extension| extension == "txt") {
        shown.extend(shown_texts_in(&std::fs::read_to_string(path).unwrap()));
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        // Rust code has its scenarios in strings.
        let lines = std::fs::read_to_string(path).unwrap().replace("\\n", "\n").replace(['"', '\\'], ";");
        shown.extend(shown_texts_in(&lines));
    }
}

fn shown_texts_in(source: &str) -> impl Iterator<Item = (String, String)> {
    let is_comment = |line: &str| line.starts_with('#') || line.starts_with("//");
    let lines = source.lines().map(str::trim_start).filter(move |line| !is_comment(line));
    let checks = lines.flat_map(|line| line.split(';')).filter_map(|part| part.trim().split_once(" => "));
    checks
        .filter(|(asked, expected)| asked.starts_with("? ") && !expected.starts_with("not "))
        .map(|(asked, expected)| (name_of_query(asked), expected.to_owned()))
}

#[test]
fn absent_text_is_judged_if_a_scenario_shows_it() {
    assert!(holds("? rollout", "update running", "not paused"));
    assert!(!holds("? rollout", "update paused", "not paused"));
}

#[test]
#[should_panic(expected = "proves nothing")]
fn absent_text_that_the_product_cannot_say_fails() {
    holds("? rollout", "update running", "not suspended");
}

#[test]
#[should_panic(expected = "proves nothing")]
fn absent_text_that_only_another_query_gives_fails() {
    holds("? versions", "1 1 1 1", "not paused");
}

#[test]
fn comments_rejections_and_absent_texts_show_nothing() {
    let source = "# ? first => a\n  // ? second => b\nthird => c; ? fourth => not d; ? task fifth on-a => e f";
    assert_eq!(Vec::from_iter(shown_texts_in(source)), [("? task fifth".to_owned(), "e f".to_owned())]);
}
