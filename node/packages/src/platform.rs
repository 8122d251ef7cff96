//! Names the kind of machine. Machines of one kind are offered the same versions.

/// What `os-release` prescribes for a system without an `ID`.
const UNKNOWN_ID: &str = "linux";

/// The distribution, its release and the architecture, such as `debian-12/amd64`. It changes with a release upgrade.
#[must_use]
pub fn platform() -> String {
    platform_in(&os_release())
}

/// The real path of `os-release`.
pub(crate) fn os_release_file() -> String {
    std::fs::canonicalize("/etc/os-release").map_or("/usr/lib/os-release".to_owned(), |path| path.display().to_string())
}

pub(crate) fn os_release() -> String {
    std::fs::read_to_string(os_release_file()).unwrap_or_default()
}

/// A value of `os-release`, with only the characters of a name.
pub(crate) fn value_in(os_release: &str, key: &str) -> Option<String> {
    let value = os_release.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='))?;
    Some(value.chars().filter(|it| it.is_ascii_alphanumeric() || "._-".contains(*it)).collect())
}

/// The platform for which this machine's packages are built. Oracle Linux has a platform for each minor release, but their
/// packages are the same.
pub(crate) fn platform_of_packages() -> String {
    let platform = platform();
    match platform.split_once('.').zip(platform.split_once('/')) {
        Some(((major, _), (_, architecture))) if major.starts_with("ol-") => format!("{major}/{architecture}"),
        _ => platform,
    }
}

/// The platform of this machine with that `os-release`.
pub(crate) fn platform_in(os_release: &str) -> String {
    name(os_release, std::env::consts::ARCH)
}

/// Whether `other` is another release of this machine's distribution. A derivative may keep its parent's `base-files`.
/// On a machine that does not name its distribution, any release may be another.
pub(crate) fn is_other_release(other: &str) -> bool {
    let own = platform();
    let [own_id, other_id] = [own.as_str(), other].map(|platform| platform.rsplit_once('-').map(|(id, _)| id));
    (own_id == other_id || own_id == Some(UNKNOWN_ID)) && other != own
}

fn name(os_release: &str, architecture: &str) -> String {
    let value = |key: &str| value_in(os_release, key);
    let id = value("ID").unwrap_or_else(|| UNKNOWN_ID.to_owned());
    let mut release = value("VERSION_ID").or_else(|| value("VERSION_CODENAME")).unwrap_or_default();
    // The minor releases of these distributions share their repositories.
    if id == "rhel" || value("ID_LIKE").is_some_and(|like| like.contains("rhel")) {
        release.truncate(release.find('.').unwrap_or(release.len()));
    }
    let architecture = match architecture {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    format!("{id}-{release}/{architecture}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_platform_is_a_release_with_its_own_repositories() {
        for (os_release, expected) in [
            ("VERSION_ID=\"12\"\nVERSION_CODENAME=bookworm\nID=debian\n", "debian-12/amd64"),
            ("ID=debian\nVERSION_CODENAME=forky\n", "debian-forky/amd64"),
            ("ID_LIKE=debian\nID=ubuntu\nVERSION_ID=\"24.04\"\n", "ubuntu-24.04/amd64"),
            ("ID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"\nVERSION_ID=\"9.4\"\n", "rocky-9/amd64"),
        ] {
            assert_eq!(name(os_release, "x86_64"), expected);
        }
    }
}
