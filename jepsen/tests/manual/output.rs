//! Compares the output that a page shows with the real output.

/// Whether every line of `shown` occurs in `real`, in order. A page may leave out lines, and `…` stands for any words.
/// Spacing is ignored, and so are values that differ from run to run: ids, revisions, fences, dates and durations.
pub fn matches(shown: &str, real: &str) -> bool {
    let real = words(real);
    let mut rest = &real[..];
    for part in shown.split(['\n', '…']).map(words).filter(|part| !part.is_empty()) {
        let Some(start) = rest.windows(part.len()).position(|window| window == part) else { return false };
        rest = &rest[start + part.len()..];
    }
    true
}

fn words(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let split = text.split(|c: char| c.is_whitespace() || "(),;=`\"".contains(c));
    for word in split.map(|word| word.trim_end_matches([':', '.'])).filter(|word| !word.is_empty()) {
        words.push(placeholder(words.last().copied(), word).unwrap_or(word));
    }
    words
}

fn placeholder(previous: Option<&str>, word: &str) -> Option<&'static str> {
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    let is_digits_and = |others: &str| {
        word.starts_with(|c: char| c.is_ascii_digit()) && word.chars().all(|c| c.is_ascii_digit() || others.contains(c))
    };
    if is_number(word) {
        matches!(previous, Some("revision" | "fence")).then_some("<number>")
    } else if word.strip_prefix(['r', 'f']).is_some_and(is_number) {
        Some("<id>")
    } else if is_digits_and("dhms") {
        Some("<duration>")
    } else {
        is_digits_and("-:TZ").then_some("<time>")
    }
}

#[test]
fn ids_times_and_spacing_may_differ() {
    assert!(matches("r7 paused at revision 9 (for 2s)", "r41 paused at\n  revision 57 (for 1m3s)"));
    assert!(matches("a … d\nf", "a b c d\ne\nf"));
}

#[test]
fn words_counts_versions_and_order_must_agree() {
    for (shown, real) in [("healthy", "unhealthy"), ("3 of 3", "2 of 3"), ("1.1.0", "1.0.0"), ("a\nb", "b\na")] {
        assert!(!matches(shown, real), "{shown:?} matches {real:?}");
    }
}
