//! The circumstances of a run, which decide what it can judge.

use std::path::Path;

use serde::Serialize;

/// How a run was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Conditions {
    /// Whether `--quick` was set.
    pub quick: bool,
    /// Whether the programs were built as for the packages.
    pub release: bool,
}

impl Conditions {
    /// The conditions of a run with the programs in `folder`. Cargo names that folder after the profile.
    pub fn of(quick: bool, folder: &Path) -> Self {
        Self { quick, release: folder.ends_with("release") }
    }

    /// Whether the run has the sizes and the build for which the guards on speed and size are set.
    pub fn is_standard(self) -> bool {
        self.release && !self.quick
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_full_run_of_release_programs_is_standard() {
        let is_standard = |quick, folder| Conditions::of(quick, Path::new(folder)).is_standard();
        assert!(is_standard(false, "target/release"));
        assert!(!is_standard(true, "target/release"));
        assert!(!is_standard(false, "target/debug"));
        assert!(!is_standard(false, "release/target/light"));
    }
}
