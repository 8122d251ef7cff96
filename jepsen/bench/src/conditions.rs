//! The circumstances of a run, which decide what it can judge.

use std::path::Path;

use serde::Serialize;

/// How a run was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Conditions {
    /// Whether `--quick` was set.
    pub quick: bool,
    /// Whether the programs were built as for the packages.
    pub dist: bool,
}

impl Conditions {
    /// The conditions of a run with the programs in `folder`. Cargo names that folder after the profile.
    pub fn of(quick: bool, folder: &Path) -> Self {
        Self { quick, dist: folder.ends_with("dist") }
    }

    /// Whether the run has the sizes and the build for which the guards on speed and size are set.
    pub fn is_standard(self) -> bool {
        self.dist && !self.quick
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_full_run_of_dist_programs_is_standard() {
        let is_standard = |quick, folder| Conditions::of(quick, Path::new(folder)).is_standard();
        assert!(is_standard(false, "target/dist"));
        assert!(!is_standard(true, "target/dist"));
        assert!(!is_standard(false, "target/release"));
        assert!(!is_standard(false, "dist/target/light"));
    }
}
