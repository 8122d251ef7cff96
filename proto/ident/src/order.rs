//! Natural order: digits in names, labels and versions compare as numbers.
//!
//! DETERMINISM: `apply` uses both orders from feature level 3 on and stores the keys. Changing either needs a new level.

use std::cmp::Ordering;

/// Returns a key that sorts `text` in natural order: `redis-2` before `redis-10`.
///
/// Texts that differ only in leading zeros have the same key.
#[must_use]
pub fn natural_key(text: &str) -> String {
    let mut key = String::with_capacity(text.len() + 4);
    let mut rest = text;
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        key.push_str(&rest[..start]);
        let (digits, after) = split_while(&rest[start..], |c| c.is_ascii_digit());
        let digits = digits.trim_start_matches('0');
        // The length comes first, so a longer number sorts later: a 9 for every nine digits, then the remainder.
        key.extend(std::iter::repeat_n('9', digits.len() / 9));
        key.push(char::from(b"012345678"[digits.len() % 9]));
        key.push_str(digits);
        rest = after;
    }
    key + rest
}

/// Compares versions by the rules of [`crate::ReleaseIdent::cmp_by_version`].
pub(crate) fn compare_versions(a: &str, b: &str) -> Ordering {
    Version::parse(a).cmp(&Version::parse(b))
}

/// A parsed version. The fields compare in their order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Version<'a> {
    is_numeric: bool,
    main: Segment<'a>,
    has_no_suffix: bool,
    suffix: Vec<Segment<'a>>,
}

impl<'a> Version<'a> {
    fn parse(text: &'a str) -> Self {
        let without_v = text.strip_prefix(['v', 'V']).filter(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
        let mut rest = without_v.unwrap_or(text);
        let main = Segment::take(&mut rest);
        let suffix: Vec<_> = std::iter::from_fn(|| (!rest.is_empty()).then(|| Segment::take(&mut rest))).collect();
        Self { is_numeric: main.word.is_empty(), main, has_no_suffix: suffix.is_empty(), suffix }
    }
}

/// A word and the dotted numbers that follow it, such as `rc1.2`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Segment<'a> {
    word: &'a str,
    /// The length and digits of each number, so no number overflows. Trailing zero parts are dropped.
    numbers: Vec<(usize, &'a str)>,
}

impl<'a> Segment<'a> {
    /// Removes one segment from the front of `rest`.
    fn take(rest: &mut &'a str) -> Self {
        let (word, after) = split_while(rest, |c| !c.is_ascii_digit());
        let (dotted, after) = split_while(after, |c| c.is_ascii_digit() || c == '.');
        *rest = after;
        let parts = dotted.split('.').map(|part| part.trim_start_matches('0'));
        let mut numbers: Vec<_> = parts.map(|digits| (digits.len(), digits)).collect();
        while numbers.pop_if(|(length, _)| *length == 0).is_some() {}
        Self { word: word.trim_matches(['-', '_', '.', '~']), numbers }
    }
}

fn split_while(text: &str, matches: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !matches(c)).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_ascending(texts: &str, compare: impl Fn(&str, &str) -> Ordering) {
        for (i, a) in texts.split(' ').enumerate() {
            for (j, b) in texts.split(' ').enumerate() {
                assert_eq!(compare(a, b), i.cmp(&j), "{a} and {b}");
            }
        }
    }

    #[test]
    fn digits_anywhere_in_a_version_are_numbers() {
        for versions in [
            "v1.9.0 v1.9.1 v1.10.0-rc9 v1.10.0-rc10 v1.10.0 1.10.1 v2",
            "master rc9 rc10 release-9 release-10-rc1 release-10 release-10.1 0.1",
            "1.0-alpha 1.0-alpha.1 1.0-beta.2 1.0-beta.11 1.0rc1 1.0-rc2 1.0-rc.3 1.0 1.0.0.1",
            "2026-9-30 2026-10-2 2026-10-11 99999999999999999999999 100000000000000000000000",
        ] {
            assert_ascending(versions, compare_versions);
        }
    }

    #[test]
    fn missing_parts_count_as_zero() {
        for (a, b) in [("1.0", "1.0.0"), ("1", "v1.00"), ("v1.0-rc1", "v1.0.0-rc01"), ("0", "0.0")] {
            assert_eq!(compare_versions(a, b), Ordering::Equal, "{a} and {b}");
        }
    }

    #[test]
    fn names_sort_naturally() {
        for names in [
            "redis redis-0 redis-2 redis-03 redis-10 redis-10a redis-a redis1 zoné9 zoné10",
            "r2-n9 r2-n10 r10-n1",
            "99999999 100000000 999999999 1000000000 99999999999999999 100000000000000000",
        ] {
            assert_ascending(names, |a, b| natural_key(a).cmp(&natural_key(b)));
        }
    }
}
