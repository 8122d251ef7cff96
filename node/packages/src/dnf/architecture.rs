//! The architectures of rpm's packages. A package for a level of the machine's own, such as `x86_64_v2`, is not foreign.

/// The architectures that a machine can have beside its own.
const FOREIGN_ARCHITECTURES: [&str; 4] = ["i686", "i386", "s390", "ppc"];

/// The suffixes of the levels of an architecture.
const LEVELS: [&str; 3] = ["_v2", "_v3", "_v4"];

/// The name and any foreign architecture.
pub(crate) fn split_name(name: &str) -> (&str, Option<&str>) {
    let foreign = name.rsplit_once('.').filter(|(_, suffix)| FOREIGN_ARCHITECTURES.contains(suffix));
    foreign.map_or((name, None), |(name, architecture)| (name, Some(architecture)))
}

pub(super) fn without_level(architecture: &str) -> &str {
    LEVELS.iter().find_map(|level| architecture.strip_suffix(level)).unwrap_or(architecture)
}

/// The architectures that the file of a package may have.
pub(super) fn of_files(foreign: Option<&str>, native: &str) -> Vec<String> {
    let levels = LEVELS.iter().filter(|_| foreign.is_none()).map(|level| format!("{native}{level}"));
    [foreign.unwrap_or(native), "noarch"].map(str::to_owned).into_iter().chain(levels).collect()
}

/// The architecture in the release of a kernel. A new kernel has the level of the running one.
pub(super) fn of_kernels<'a>(running_release: &'a str, native: &'a str) -> &'a str {
    running_release.split(['.', '+']).find(|part| without_level(part) == native).unwrap_or(native)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_kernel_has_the_level_of_the_running_one() {
        assert_eq!(of_kernels("6.12.0-55.el10_0.x86_64_v2+rt", "x86_64"), "x86_64_v2");
        assert_eq!(of_kernels("6.1.0-28-amd64", "x86_64"), "x86_64");
    }
}
