//! The order of package versions, after the Debian Policy Manual (5.6.12) and `rpm-version(7)`.
//!
//! DETERMINISM: `apply` decides with this order from feature level 7 on. Changing it needs a new level.

use std::cmp::Ordering;

/// Compares two versions without epochs as dpkg does.
#[must_use]
pub fn compare_dpkg_versions(left: &str, right: &str) -> Ordering {
    compare_parts(left, right, compare_as_dpkg)
}

/// Compares two versions without epochs as rpm does.
#[must_use]
pub fn compare_rpm_versions(left: &str, right: &str) -> Ordering {
    compare_parts(left, right, compare_as_rpm)
}

/// Compares two versions as dpkg does. A missing epoch is 0.
#[must_use]
pub fn compare_dpkg_with_epochs(left: &str, right: &str) -> Ordering {
    compare_with_epochs(left, right, compare_dpkg_versions)
}

/// Compares two versions as rpm does. A missing epoch is 0.
#[must_use]
pub fn compare_rpm_with_epochs(left: &str, right: &str) -> Ordering {
    compare_with_epochs(left, right, compare_rpm_versions)
}

fn compare_with_epochs(left: &str, right: &str, compare: fn(&str, &str) -> Ordering) -> Ordering {
    let (left_epoch, left) = split_epoch(left);
    let (right_epoch, right) = split_epoch(right);
    left_epoch.cmp(&right_epoch).then_with(|| compare(left, right))
}

fn split_epoch(version: &str) -> (u32, &str) {
    version.split_once(':').map_or((0, version), |(epoch, rest)| (epoch.parse().unwrap_or(0), rest))
}

fn compare_parts(left: &str, right: &str, compare: fn(&str, &str) -> Ordering) -> Ordering {
    let (left_upstream, left_revision) = split_revision(left);
    let (right_upstream, right_revision) = split_revision(right);
    compare(left_upstream, right_upstream).then_with(|| compare(left_revision, right_revision))
}

/// The revision follows the last hyphen.
fn split_revision(version: &str) -> (&str, &str) {
    version.rsplit_once('-').unwrap_or((version, ""))
}

/// Text and numbers alternate. Both are compared until one differs.
fn compare_as_dpkg(mut left: &str, mut right: &str) -> Ordering {
    let mut order = Ordering::Equal;
    while order.is_eq() && !(left.is_empty() && right.is_empty()) {
        order = dpkg_text(&mut left).cmp(&dpkg_text(&mut right));
        order = order.then(number(&mut left).cmp(&number(&mut right)));
    }
    order
}

/// One character of the text between two numbers, or its end. The variants are in ascending order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum DpkgCharacter {
    Tilde,
    End,
    Letter(char),
    Other(char),
}

/// Removes the text before the next digit from `rest`, and returns its sort key.
fn dpkg_text(rest: &mut &str) -> Vec<DpkgCharacter> {
    let characters = take_while(rest, |character| !character.is_ascii_digit()).chars();
    let key = characters.map(|character| match character {
        '~' => DpkgCharacter::Tilde,
        letter if letter.is_ascii_alphabetic() => DpkgCharacter::Letter(letter),
        other => DpkgCharacter::Other(other),
    });
    key.chain([DpkgCharacter::End]).collect()
}

/// Segments are compared until one differs.
fn compare_as_rpm(mut left: &str, mut right: &str) -> Ordering {
    let mut order = Ordering::Equal;
    while order.is_eq() && !(left.is_empty() && right.is_empty()) {
        order = rpm_segment(&mut left).cmp(&rpm_segment(&mut right));
    }
    order
}

/// One segment of a version, or its end. The variants are in ascending order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum RpmSegment<'a> {
    Tilde,
    End,
    Caret,
    Letters(&'a str),
    Number((usize, &'a str)),
}

/// Removes the next segment from `rest`, with the separators before it.
fn rpm_segment<'a>(rest: &mut &'a str) -> RpmSegment<'a> {
    take_while(rest, |character| !character.is_ascii_alphanumeric() && !matches!(character, '~' | '^'));
    match rest.chars().next() {
        None => RpmSegment::End,
        Some(mark @ ('~' | '^')) => {
            *rest = &rest[1..];
            if mark == '~' { RpmSegment::Tilde } else { RpmSegment::Caret }
        }
        Some('0'..='9') => RpmSegment::Number(number(rest)),
        Some(_) => RpmSegment::Letters(take_while(rest, |character| character.is_ascii_alphabetic())),
    }
}

/// Removes the leading digits from `rest`. Returns their count and their text without leading zeros, which sort as the
/// number does and can't overflow.
fn number<'a>(rest: &mut &'a str) -> (usize, &'a str) {
    let digits = take_while(rest, |character| character.is_ascii_digit()).trim_start_matches('0');
    (digits.len(), digits)
}

fn take_while<'a>(rest: &mut &'a str, matches: impl Fn(char) -> bool) -> &'a str {
    let (taken, after) = rest.split_at(rest.find(|character| !matches(character)).unwrap_or(rest.len()));
    *rest = after;
    taken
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
        assert_ascending(compare_dpkg_with_epochs, versions);
        assert_eq!(compare_dpkg_with_epochs("0:1.01-0", "1.1"), Ordering::Equal);
    }

    /// rpm's own `vercmp` gives this order.
    #[test]
    fn rpm_versions_have_the_order_of_rpm() {
        let versions = "1.0~rc1-1 1.0-1 1.0-1.el9 1.0-1.el9_3 1.0-1.1 1.0-10 1.0^git1-1 1.0a-1 1.0.1-1 1.9-1 1.10-1";
        assert_ascending(compare_rpm_with_epochs, versions);
        assert_eq!(compare_rpm_with_epochs("1.01-1", "1_1-1"), Ordering::Equal);
    }
}
