//! The packages of Debian's and Ubuntu's kernels.

use std::collections::BTreeSet;

use rollcall_ident::{StableSort as _, compare_dpkg_with_epochs};

use super::{Apt, FRESH_STATUS, parse};
use crate::error::Result;
use crate::manager::Installed;
use crate::tool::{read, tool};

/// apt keeps this many of the newest kernels, whether or not anything needs them.
const KERNELS_THAT_APT_KEEPS: usize = 2;

/// The release of the kernel in a package such as `linux-image-6.1.0-28-amd64`.
pub(crate) fn kernel_in(name: &str) -> Option<&str> {
    let release = name.strip_prefix("linux-image-")?.trim_start_matches("unsigned-").trim_end_matches("-unsigned");
    let is_image = release.starts_with(|first: char| first.is_ascii_digit()) && !release.contains("-dbg");
    is_image.then_some(release)
}

/// The part that a release shares with the names of its headers and modules, such as `6.1.0-28`.
fn abi_in(name: &str) -> Option<String> {
    let starts_with_digit = |part: &&str| part.starts_with(|first: char| first.is_ascii_digit());
    let mut parts = name.split('-').skip_while(|part| !starts_with_digit(part) || !part.contains('.'));
    let version = parts.next()?;
    let number = parts.next().filter(|part| part.bytes().all(|byte| byte.is_ascii_digit()));
    Some(number.map_or_else(|| version.to_owned(), |number| format!("{version}-{number}")))
}

/// The packages of each kernel that `apt-get autoremove` would remove, or keeps only for a package such as a driver.
pub(super) fn old_kernels(apt: &Apt, installed: &Installed, kept: &[String]) -> Result<Vec<Vec<String>>> {
    let mut old = by_kernel(&removals(apt, ["autoremove"])?, kept);
    let all: Vec<String> = installed.0.keys().cloned().collect();
    let mut images: Vec<&String> = all.iter().filter(|name| kernel_in(name).is_some()).collect();
    images.stable_sort_by(|left, right| {
        compare_dpkg_with_epochs(&installed.0[*right].version, &installed.0[*left].version)
    });
    images.truncate(KERNELS_THAT_APT_KEEPS);
    for mut packages in by_kernel(&all, kept) {
        // What keeps the image may be among the kernel's own packages, as its headers are.
        packages.truncate(1);
        let is_known = images.contains(&&packages[0]) || old.iter().any(|known| known[0] == packages[0]);
        if !is_known
            && !read(&mut tool("apt-mark", ["showauto", &packages[0]]))?.is_empty()
            && dependents_of(apt, &packages)?.iter().any(|name| !is_metapackage(name))
        {
            old.push(packages);
        }
    }
    Ok(old)
}

pub(super) fn dependents_of(apt: &Apt, names: &[String]) -> Result<Vec<String>> {
    let command = ["--allow-change-held-packages", "-o", "APT::Get::AutomaticRemove=false", "remove", "--"];
    let mut changed = removals(apt, command.into_iter().chain(names.iter().map(String::as_str)))?;
    changed.retain(|name| !names.contains(name));
    Ok(changed)
}

fn removals<'a>(apt: &Apt, arguments: impl IntoIterator<Item = &'a str>) -> Result<Vec<String>> {
    let simulation = read(tool("apt-get", [FRESH_STATUS, "--simulate"]).args(arguments))?;
    let removed = parse::simulation(&simulation, &apt.architecture).into_iter().filter(|change| change.to.is_none());
    Ok(removed.map(|change| change.name).collect())
}

/// Such as `linux-image-cloud-amd64`, which keeps the newest kernel of its flavour.
fn is_metapackage(name: &str) -> bool {
    name.starts_with("linux-") && abi_in(name).is_none()
}

/// The packages of each kernel whose image is among `names`, with an image first, except for the `kept` releases.
fn by_kernel(names: &[String], kept: &[String]) -> Vec<Vec<String>> {
    let kept: Vec<String> = kept.iter().filter_map(|release| abi_in(release)).collect();
    let old: BTreeSet<String> = names.iter().filter_map(|name| abi_in(kernel_in(name)?)).collect();
    let packages_of = |abi: &String| {
        let own = names.iter().filter(|name| name.starts_with("linux-") && abi_in(name).as_ref() == Some(abi));
        let (images, others): (Vec<String>, Vec<String>) = own.cloned().partition(|name| kernel_in(name).is_some());
        [images, others].concat()
    };
    old.iter().filter(|abi| !kept.contains(abi)).map(packages_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_image_is_a_kernel() {
        for (name, expected) in [
            ("linux-image-6.1.0-28-amd64", Some("6.1.0-28-amd64")),
            ("linux-image-6.1.0-28-amd64-unsigned", Some("6.1.0-28-amd64")),
            ("linux-image-unsigned-6.8.0-51-generic", Some("6.8.0-51-generic")),
            ("linux-image-6.1.0-28-amd64-dbg", None),
            ("linux-image-amd64", None),
        ] {
            assert_eq!(kernel_in(name), expected);
        }
    }

    #[test]
    fn old_kernel_goes_with_its_headers_and_nothing_else() {
        let old = ["linux-image-6.1.0-2-amd64", "linux-headers-6.1.0-2-common", "linux-image-6.12.9+deb13-amd64"];
        let others =
            ["linux-image-6.1.0-28-amd64", "linux-headers-6.1.0-28-common", "linux-kbuild-6.1", "libold-6.1.0-2"];
        let unneeded: Vec<String> = old.iter().chain(&others).map(ToString::to_string).collect();
        assert_eq!(by_kernel(&unneeded, &["6.1.0-28-amd64".to_owned()]), [&old[..2], &old[2..]]);
    }
}
