//! The packages of Debian's and Ubuntu's kernels.

use super::{Apt, FRESH_STATUS, parse};
use crate::error::Result;
use crate::tool::{read, tool};

/// The release of the kernel in a package such as `linux-image-6.1.0-28-amd64`.
pub(super) fn kernel_in(name: &str) -> Option<&str> {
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

/// The packages of whole kernels among those that `apt-get autoremove` would remove, except for the `kept` releases.
pub(super) fn old_kernels(apt: &Apt, kept: &[String]) -> Result<Vec<String>> {
    let simulation = read(&mut tool("apt-get", [FRESH_STATUS, "--simulate", "autoremove"]))?;
    let unneeded = parse::simulation(&simulation, &apt.architecture).into_iter().filter(|change| change.to.is_none());
    Ok(of_old_kernels(unneeded.map(|change| change.name).collect(), kept))
}

fn of_old_kernels(mut unneeded: Vec<String>, kept: &[String]) -> Vec<String> {
    let kept: Vec<String> = kept.iter().filter_map(|release| abi_in(release)).collect();
    let old: Vec<String> = unneeded.iter().filter_map(|name| abi_in(kernel_in(name)?)).collect();
    let is_old = |abi: String| old.contains(&abi) && !kept.contains(&abi);
    unneeded.retain(|name| name.starts_with("linux-") && abi_in(name).is_some_and(is_old));
    unneeded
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
        let unneeded = old.iter().chain(&others).map(ToString::to_string).collect();
        assert_eq!(of_old_kernels(unneeded, &["6.1.0-28-amd64".to_owned()]), old);
    }
}
