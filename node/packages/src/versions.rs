//! The order of versions. Both algorithms are fixed by their specifications, and a comparison can't fail.

use std::cmp::Ordering;

/// Splits `text` after its first characters that match.
fn split_while(text: &str, matches: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|character| !matches(character)).unwrap_or(text.len()))
}

fn compare_numbers(left: &str, right: &str) -> Ordering {
    let [left, right] = [left, right].map(|digits| digits.trim_start_matches('0'));
    (left.len(), left).cmp(&(right.len(), right))
}

/// `[EPOCH:]VERSION[-REVISION]`
fn parts_of(version: &str) -> [&str; 3] {
    let (epoch, rest) = version.split_once(':').unwrap_or(("0", version));
    let (upstream, revision) = rest.rsplit_once('-').unwrap_or((rest, ""));
    [epoch, upstream, revision]
}

fn compare_parts(left: &str, right: &str, compare: fn(&str, &str) -> Ordering) -> Ordering {
    let orders = parts_of(left).into_iter().zip(parts_of(right)).map(|(left, right)| compare(left, right));
    orders.fold(Ordering::Equal, Ordering::then)
}

/// As in the Debian Policy Manual, section 5.6.12.
pub(crate) fn compare_deb(left: &str, right: &str) -> Ordering {
    compare_parts(left, right, compare_deb_part)
}

fn compare_deb_part(left: &str, right: &str) -> Ordering {
    let (mut left, mut right) = (left, right);
    // A tilde comes before the end, the end before letters, and letters before all else.
    let weights = |text: &str| {
        let weight = |byte: u8| match byte {
            b'~' => -1,
            letter if letter.is_ascii_alphabetic() => i32::from(letter),
            other => i32::from(other) + 256,
        };
        text.bytes().map(weight).chain([0]).collect::<Vec<i32>>()
    };
    let mut order = Ordering::Equal;
    while order.is_eq() && !(left.is_empty() && right.is_empty()) {
        let [(left_text, left_rest), (right_text, right_rest)] =
            [left, right].map(|part| split_while(part, |character| !character.is_ascii_digit()));
        let [(left_number, left_rest), (right_number, right_rest)] =
            [left_rest, right_rest].map(|part| split_while(part, |character| character.is_ascii_digit()));
        order = weights(left_text).cmp(&weights(right_text)).then(compare_numbers(left_number, right_number));
        (left, right) = (left_rest, right_rest);
    }
    order
}

/// As in rpm-version(7).
pub(crate) fn compare_rpm(left: &str, right: &str) -> Ordering {
    compare_parts(left, right, compare_rpm_part)
}

fn compare_rpm_part(left: &str, right: &str) -> Ordering {
    segments_of(left).cmp(&segments_of(right))
}

/// A piece of an rpm version. The variants are in ascending order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Segment<'a> {
    Tilde,
    End,
    Caret,
    Letters(&'a str),
    /// The count of its digits without leading zeros, and those digits.
    Number(usize, &'a str),
}

fn segments_of(mut rest: &str) -> Vec<Segment<'_>> {
    let mut segments = Vec::new();
    while let Some(first) = rest.chars().next() {
        let length = if first.is_ascii_digit() {
            let digits = split_while(rest, |character| character.is_ascii_digit()).0;
            let significant = digits.trim_start_matches('0');
            segments.push(Segment::Number(significant.len(), significant));
            digits.len()
        } else if first.is_ascii_alphabetic() {
            let letters = split_while(rest, |character| character.is_ascii_alphabetic()).0;
            segments.push(Segment::Letters(letters));
            letters.len()
        } else {
            segments.extend((first == '~').then_some(Segment::Tilde).or((first == '^').then_some(Segment::Caret)));
            first.len_utf8()
        };
        rest = &rest[length..];
    }
    segments.push(Segment::End);
    segments
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_ascending(compare: fn(&str, &str) -> Ordering, versions: &str) {
        let versions: Vec<&str> = versions.split_whitespace().collect();
        for (left_place, left) in versions.iter().enumerate() {
            for (right_place, right) in versions.iter().enumerate() {
                assert_eq!(compare(left, right), left_place.cmp(&right_place), "{left} and {right}");
            }
        }
    }

    /// `dpkg --compare-versions` gives this order.
    #[test]
    fn debian_versions_have_the_order_of_dpkg() {
        let versions = "1.0~~ 1.0~rc1 1.0 1.0-1~deb12u1 1.0-1 1.0-1+deb12u2 1.0-1+deb12u10 1.0a 1.0+dfsg 1.0-2-1 1.0.1 1.9 \
                        1.10 99999999999999999999 1:0.1";
        assert_ascending(compare_deb, versions);
        assert_eq!(compare_deb("0:1.01-0", "1.1"), Ordering::Equal);
    }

    /// rpm's own `vercmp` gives this order.
    #[test]
    fn rpm_versions_have_the_order_of_rpm() {
        let versions = "1.0~rc1-1 1.0-1 1.0-1.el9 1.0-1.el9_3 1.0-1.1 1.0-10 1.0^git1-1 1.0a-1 1.0.1-1 1.9-1 1.10-1";
        assert_ascending(compare_rpm, versions);
        assert_eq!(compare_rpm("1.01-1", "1_1-1"), Ordering::Equal);
    }
}
