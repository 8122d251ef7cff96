//! What the programs report about their own release.

/// The highest feature level of this release.
pub const FEATURE_LEVEL: u32 = 5;

/// The text of `--version`, after the program's name.
#[must_use]
pub fn version_text() -> &'static str {
    static TEXT: std::sync::OnceLock<String> = std::sync::OnceLock::new();
    TEXT.get_or_init(|| format!("{} (feature level {FEATURE_LEVEL})", env!("CARGO_PKG_VERSION")))
}
