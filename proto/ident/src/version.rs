//! The versions of Rollcall's own programs.

use crate::FEATURE_LEVEL;

/// The oldest release whose programs work beside this one's.
pub const PREVIOUS_RELEASE: &str = "0.7";

/// Whether a program of this version is older than [`PREVIOUS_RELEASE`]. Every release has a version of numbers, so
/// any other text is no release.
#[must_use]
pub fn is_before_previous_release(version: &str) -> bool {
    major_and_minor(version).is_some_and(|found| Some(found) < major_and_minor(PREVIOUS_RELEASE))
}

fn major_and_minor(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??))
}

/// The text of `--version`, after the program's name.
#[must_use]
pub fn version_text() -> &'static str {
    static TEXT: std::sync::OnceLock<String> = std::sync::OnceLock::new();
    TEXT.get_or_init(|| format!("{} (feature level {FEATURE_LEVEL})", env!("CARGO_PKG_VERSION")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_compare_as_numbers() {
        for older in ["0.1.0", "0.6.0", "0.6.12-rc1"] {
            assert!(is_before_previous_release(older), "{older}");
        }
        for supported in ["0.7.0", "0.10.0", "1.0.0", env!("CARGO_PKG_VERSION"), "", "custom"] {
            assert!(!is_before_previous_release(supported), "{supported}");
        }
    }
}
