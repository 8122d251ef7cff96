//! Chooses the package version of an upgrade from what each member has and is offered.

use rollcall_proto::v1::InstalledPackage;

use crate::commands::pack::ident_version;

/// The versions that a node can keep or be upgraded to, newest first.
fn upgrades(package: &InstalledPackage) -> impl Iterator<Item = &String> {
    package.offered.iter().chain([&package.version])
}

/// The newest version that every node has installed or is offered.
pub fn newest_common<'a>(nodes: &[&'a InstalledPackage]) -> Option<&'a String> {
    upgrades(nodes.first()?).find(|version| nodes.iter().all(|node| upgrades(node).any(|own| own == *version)))
}

/// Whether `wanted` names `version`: in full, without its epoch, or by its beginning, as `7.0` names `7.0.15-1`.
pub fn is_named(version: &str, wanted: &str) -> bool {
    let rest = ident_version(version).strip_prefix(&ident_version(wanted)).map(str::to_owned);
    let has_other_epoch = wanted.contains(':') && version.split(':').next() != wanted.split(':').next();
    !has_other_epoch && rest.is_some_and(|rest| !rest.starts_with(|next: char| next.is_ascii_alphanumeric()))
}

/// The version that `wanted` names and every node can install. Of several, an exact match or else the newest wins.
pub fn named<'a>(nodes: &[&'a InstalledPackage], wanted: &str) -> Option<&'a String> {
    let known = |node: &'a InstalledPackage| upgrades(node).chain(&node.available);
    let mut common =
        known(nodes.first()?).filter(|version| nodes.iter().all(|node| known(node).any(|own| own == *version)));
    let candidates: Vec<&String> = common.by_ref().filter(|version| is_named(version, wanted)).collect();
    candidates.iter().find(|version| ident_version(version) == ident_version(wanted)).or(candidates.first()).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(version: &str, offered: &str, available: &str) -> InstalledPackage {
        let words = |text: &str| text.split_whitespace().map(str::to_owned).collect();
        InstalledPackage {
            name: "a".into(),
            version: version.into(),
            offered: words(offered),
            available: words(available),
            ..InstalledPackage::default()
        }
    }

    #[test]
    fn newest_version_of_all_members_is_chosen() {
        let newest = |nodes: &[InstalledPackage]| newest_common(&nodes.iter().collect::<Vec<_>>()).cloned();
        assert_eq!(newest(&[node("1", "3 2", ""), node("1", "2", "3")]).unwrap(), "2", "one mirror is behind");
        assert_eq!(newest(&[node("1", "2", ""), node("2", "", "1")]).unwrap(), "2", "one member has it already");
        assert_eq!(newest(&[node("1", "2", ""), node("1", "", "")]).unwrap(), "1");
        assert_eq!(newest(&[node("1", "", ""), node("2", "", "1")]), None, "no member is downgraded");
    }

    #[test]
    fn a_version_is_named_in_full_or_by_its_beginning() {
        let nodes =
            [node("5:7.0.1-1", "5:7.0.15-1+u1 5:7.0.15-1", "5:6.2-1"), node("5:7.0.15-1", "5:7.0.15-1+u1", "5:6.2-1")];
        let named = |wanted| named(&nodes.iter().collect::<Vec<_>>(), wanted).map(String::as_str);
        assert_eq!(named("7.0"), Some("5:7.0.15-1+u1"));
        assert_eq!(named("7.0.15-1"), Some("5:7.0.15-1"));
        assert_eq!(named("5:6.2-1"), Some("5:6.2-1"));
        for wanted in ["7.0.1", "4:7.0.15-1", "8"] {
            assert_eq!(named(wanted), None, "{wanted}");
        }
    }
}
