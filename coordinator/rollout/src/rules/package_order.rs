//! The order of package versions, after the Debian Policy Manual (5.6.12) and `rpm-version(7)`.
//!
//! DETERMINISM: `apply` decides with this order from feature level 7 on. Changing it needs a new level.

use std::cmp::Ordering;

use crate::model::state::{PackageManager, PackageVersion};

/// Compares two versions by the rules of the first one's package manager. Epochs count if both are known.
pub(crate) fn compare_versions(left: &PackageVersion, right: &PackageVersion) -> Ordering {
    let by_epoch = left.epoch.zip(right.epoch).map_or(Ordering::Equal, |(left, right)| left.cmp(&right));
    let compare_part = match left.manager {
        PackageManager::Dpkg => compare_as_dpkg,
        PackageManager::Rpm => compare_as_rpm,
    };
    let (left_upstream, left_revision) = split_revision(&left.version);
    let (right_upstream, right_revision) = split_revision(&right.version);
    by_epoch
        .then_with(|| compare_part(left_upstream, right_upstream))
        .then_with(|| compare_part(left_revision, right_revision))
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

    fn version(manager: PackageManager, text: &str) -> PackageVersion {
        let (epoch, version) = text.split_once(':').unwrap_or(("0", text));
        PackageVersion { manager, epoch: epoch.parse().ok(), version: version.to_owned() }
    }

    /// Spaces separate ascending versions, and `=` joins equal ones.
    fn assert_ascending(manager: PackageManager, versions: &str) {
        let ranks = versions.split(' ').enumerate();
        let ranked: Vec<_> = ranks.flat_map(|(rank, equal)| equal.split('=').map(move |text| (rank, text))).collect();
        for (left_rank, left) in &ranked {
            for (right_rank, right) in &ranked {
                let order = compare_versions(&version(manager, left), &version(manager, right));
                assert_eq!(order, left_rank.cmp(right_rank), "{left} and {right}");
            }
        }
    }

    #[test]
    fn debian_versions_have_the_order_of_dpkg() {
        for versions in [
            "1~~ 1~~a 1~ 1=1-0=01=0:1 1a 1+b1 1.0 1.0.0 1.2 1.10",
            "7.0.15-1~deb12u7 7.0.15-1~deb12u11 7.0.15-1 7.0.15-1ubuntu1 7.0.15-1+b1 7.0.15-2 7.0.15-1-1",
            "9.9-9 99999999999999999999 100000000000000000000 1:0.1-1 2:0.0 10:0~",
        ] {
            assert_ascending(PackageManager::Dpkg, versions);
        }
    }

    #[test]
    fn rpm_versions_have_the_order_of_rpm() {
        for versions in [
            "1.0~rc1-1 1.0~rc2-1 1.0-1=1_0-1=1+00-1 1.0^git1-1 1.0^git2-1 1.0a-1=1.0.a-1 1.0.0-1 1.0.1-1 1.10-1",
            "2-3.el9 2-3.el9_4 2-3.1.el9 2-10.el9 1:0.1-1",
        ] {
            assert_ascending(PackageManager::Rpm, versions);
        }
    }

    #[test]
    fn unknown_epoch_is_not_compared() {
        let known = version(PackageManager::Dpkg, "5:7.0-1");
        let unknown = version(PackageManager::Dpkg, "?:7.2-1");
        assert!(compare_versions(&known, &unknown).is_lt());
    }
}
