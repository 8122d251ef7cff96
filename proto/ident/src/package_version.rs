//! How the versions of system packages are named.

/// A package's version as part of an ident. That has no epoch, and fewer kinds of characters.
#[must_use]
pub fn ident_version(version: &str) -> String {
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "._-+~".contains(character);
    let without_epoch = version.split_once(':').map_or(version, |(_, rest)| rest);
    without_epoch.chars().map(|character| if is_allowed(character) { character } else { '_' }).collect()
}

/// Whether `wanted` names `version`: in full, without its epoch, or by its beginning, as `7.0` names `7.0.15-1`.
#[must_use]
pub fn is_named(version: &str, wanted: &str) -> bool {
    let rest = ident_version(version).strip_prefix(&ident_version(wanted)).map(str::to_owned);
    let has_other_epoch = wanted.contains(':') && version.split(':').next() != wanted.split(':').next();
    !has_other_epoch && rest.is_some_and(|rest| !rest.starts_with(|next: char| next.is_ascii_alphanumeric()))
}
