//! What the programs report about their own release.

use crate::FEATURE_LEVEL;

/// The text of `--version`, after the program's name.
#[must_use]
pub fn version_text() -> &'static str {
    static TEXT: std::sync::OnceLock<String> = std::sync::OnceLock::new();
    TEXT.get_or_init(|| format!("{} (feature level {FEATURE_LEVEL})", env!("CARGO_PKG_VERSION")))
}
