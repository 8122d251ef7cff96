//! The packages that rpm installs beside their older versions, as it does with kernels.

use std::collections::BTreeSet;
use std::path::Path;

use rollcall_ident::{StableSort as _, compare_rpm_with_epochs};

use super::parse;
use crate::error::Result;
use crate::manager::Installed;
use crate::plan::Change;
use crate::store::text_of;
use crate::tool::{read, tool};

/// dnf's default for `installonly_limit`.
const USUAL_LIMIT: usize = 3;

fn is_side_by_side(provided: &str) -> bool {
    let is_sign = |it: &str| it.starts_with("installonlypkg(") || ["kernel", "multiversion(kernel)"].contains(&it);
    provided.lines().any(is_sign)
}

pub(super) fn is_such_a_file(file: &Path) -> bool {
    read(tool("rpm", ["-qp", "--nosignature", "--qf", "[%{PROVIDENAME}\n]"]).arg(file))
        .is_ok_and(|provided| is_side_by_side(&provided))
}

/// Lets each such package count as complete, in its highest version, and adds the others as `NAME-VERSION`.
/// `table` is what `installed` was read from.
pub(super) fn settle(installed: &mut Installed, table: &str, native: &str) -> Result<()> {
    let doubled: BTreeSet<String> =
        installed.0.iter().filter(|(_, package)| !package.is_complete).map(|(name, _)| name.clone()).collect();
    for name in doubled {
        if !is_side_by_side(&read(&mut tool("rpm", ["-q", "--qf", "[%{PROVIDENAME}\n]", "--", &name]))?) {
            continue;
        }
        let mut each: Vec<_> =
            table.lines().filter_map(|line| parse::installed(line, native).0.remove(&name)).collect();
        each.stable_sort_by(|left, right| compare_rpm_with_epochs(&left.version, &right.version));
        installed.0.extend(each.pop().map(|highest| (name.clone(), highest)));
        installed.0.extend(each.into_iter().map(|older| (format!("{name}-{}", older.version), older)));
    }
    Ok(())
}

/// The name of an installed package, without the version that an older one has in it.
pub(super) fn plain_name<'a>(name: &'a str, version: &str) -> &'a str {
    name.strip_suffix(version).and_then(|rest| rest.strip_suffix('-')).unwrap_or(name)
}

/// Whether the change removes such an older version.
pub(super) fn is_removal(change: &Change) -> bool {
    change.to.is_none() && change.from.as_ref().is_some_and(|from| plain_name(&change.name, from) != change.name)
}

/// How many versions of a kernel dnf keeps. Zero stands for all.
pub(super) fn limit() -> Result<usize> {
    let settings = text_of("/etc/dnf/dnf.conf")?;
    let mut values = settings.lines().rev().filter_map(|line| line.trim().strip_prefix("installonly_limit"));
    // Anything but a number switches the limit off.
    Ok(values.next().map_or(USUAL_LIMIT, |value| value.trim_start_matches([' ', '=']).parse().unwrap_or(0)))
}

/// The oldest versions of each package that exceed the limit after these changes, except those of the `kept` releases.
pub(super) fn beyond_limit(installed: &Installed, changes: &[Change], kept: &[String], limit: usize) -> Vec<String> {
    let versions = || installed.0.iter().map(|(name, it)| (name, plain_name(name, &it.version), &it.version));
    let is_beyond = |(name, plain, version): &(&String, &str, &String)| {
        let newer =
            versions().filter(|(_, other, newer)| other == plain && compare_rpm_with_epochs(newer, version).is_gt());
        let coming = changes.iter().filter(|change| change.name == *plain && change.to.is_some());
        let is_kept = || kept.iter().any(|release| release.starts_with(&format!("{version}.")) || release == *version);
        name != plain && limit > 0 && newer.count() + coming.count() >= limit && !is_kept()
    };
    versions().filter(is_beyond).map(|(name, ..)| name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_kernels_beyond_the_limit_go_unless_they_are_kept() {
        let table = "kernel-1-1 noarch 1-1 s\nkernel-9-1 noarch 9-1 s\nkernel-10-1 noarch 10-1 s\nkernel noarch 11-1 s";
        let installed = parse::installed(table, "x86_64");
        let coming = [Change { name: "kernel".to_owned(), from: Some("11-1".to_owned()), to: Some("12-1".to_owned()) }];
        assert_eq!(beyond_limit(&installed, &[], &[], 3), ["kernel-1-1"]);
        assert_eq!(beyond_limit(&installed, &coming, &["1-1.x86_64".to_owned()], 3), ["kernel-9-1"]);
        assert_eq!(beyond_limit(&installed, &coming, &[], 0), [""; 0]);
    }
}
