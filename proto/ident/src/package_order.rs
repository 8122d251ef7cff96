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
